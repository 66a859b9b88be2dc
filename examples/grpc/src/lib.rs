//! A service that tonic generates from `echo.proto`, exported and called through a registry.

use futures_util::stream::{BoxStream, StreamExt};
use orana::grpc::{TonicChannel, TonicService};
use orana::{Application, Provider};
use tonic::{Request, Response, Status, Streaming};

use generated::Note;
use generated::echo_client::EchoClient;
use generated::echo_server::{Echo, EchoServer, SERVICE_NAME};

/// The messages, the client and the server.
#[allow(missing_docs, unreachable_pub, reason = "generated code")]
pub mod generated {
    tonic::include_proto!("org.example");
}

#[cfg(test)]
mod instance_tests;

const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/echo.binpb"));

/// An ordinary implementation for tonic.
pub struct NoteEcho;

#[tonic::async_trait]
impl Echo for NoteEcho {
    type ManyStream = BoxStream<'static, Result<Note, Status>>;

    async fn one(&self, request: Request<Note>) -> Result<Response<Note>, Status> {
        let author = request.metadata().get("author").cloned();
        let mut response = Response::new(check(request.into_inner())?);
        if let Some(author) = author {
            response.metadata_mut().insert("reply-to", author);
        }
        Ok(response)
    }

    async fn many(&self, request: Request<Streaming<Note>>) -> Result<Response<Self::ManyStream>, Status> {
        Ok(Response::new(request.into_inner().map(|note| check(note?)).boxed()))
    }
}

fn check(note: Note) -> Result<Note, Status> {
    match note.text.is_empty() {
        true => Err(Status::invalid_argument("the note is empty")),
        false => Ok(note),
    }
}

/// Exports the service on a free port, and registers it.
pub async fn provide(application: &Application) -> orana::Result<Provider> {
    let service = TonicService::new(EchoServer::new(NoteEcho), DESCRIPTORS)?;
    let provider = application
        .provider()
        .protocol(orana::Protocol::Triple)
        .listen("127.0.0.1:0");
    Ok(provider.export(service).start().await?)
}

/// A client whose calls go to the providers in the registry.
pub async fn refer(application: &Application) -> orana::Result<EchoClient<TonicChannel>> {
    let channel = application.consumer().refer_grpc(SERVICE_NAME, DESCRIPTORS)?.await?;
    Ok(EchoClient::new(channel))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn an_http_client_calls_a_method_with_json() -> Result<(), Box<dyn std::error::Error>> {
        let provider = provide(&Application::new("notes").registry("memory://json")?).await?;
        for (method, body, status, expected) in [
            ("One", r#"{"text":"a"}"#, 200, r#"{"text":"a"}"#),
            ("one", r#"[{"text":"b"}]"#, 200, r#"{"text":"b"}"#),
            ("One", "{}", 400, "the note is empty"),
            (
                "One",
                r#"{"text":7}"#,
                400,
                "the body is not a valid `org.example.Note`",
            ),
            ("Many", "{}", 400, "call it with gRPC"),
        ] {
            let mut stream = tokio::net::TcpStream::connect(provider.address().to_string()).await?;
            let request = format!(
                "POST /org.example.Echo/{method} HTTP/1.1\r\nconnection: close\r\ncontent-type: application/json\r\n\
                 content-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(request.as_bytes()).await?;
            let mut response = String::new();
            stream.read_to_string(&mut response).await?;
            let has_status = response.starts_with(&format!("HTTP/1.1 {status}"));
            assert!(has_status && response.contains(expected), "{response}");
        }
        Ok(())
    }

    #[tokio::test]
    async fn a_generated_client_follows_generated_servers_through_the_registry()
    -> Result<(), Box<dyn std::error::Error>> {
        let application = Application::new("notes").registry("memory://grpc")?;
        let (first, _second) = (provide(&application).await?, provide(&application).await?);
        let mut client = refer(&application).await?;
        first.stop().await;

        let note = |text: &str| Note { text: text.into() };
        let mut request = Request::new(note("a"));
        request.metadata_mut().insert("author", "ann".parse()?);
        let response = client.one(request).await?;
        assert_eq!(response.metadata().get("reply-to"), Some(&"ann".parse()?));
        assert_eq!(response.into_inner(), note("a"));

        let mut notes = client
            .many(futures_util::stream::iter([note("b"), note("")]))
            .await?
            .into_inner();
        assert_eq!(notes.message().await?, Some(note("b")));
        for status in [
            notes.message().await.unwrap_err(),
            client.one(note("")).await.unwrap_err(),
        ] {
            assert_eq!(
                (status.code(), status.message()),
                (tonic::Code::InvalidArgument, "the note is empty")
            );
        }
        Ok(())
    }
}
