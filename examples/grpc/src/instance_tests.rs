//! The same generated code without Dubbo's interfaces: the server is an instance of a plain service, and the client
//! balances over the instances.

use std::error::Error;
use std::time::Duration;

use orana::Application;
use orana::instance::{InstanceWatch, ServiceInstance};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tonic::service::Routes;
use tonic::transport::Endpoint;
use tonic::{Code, Request, Status};

use crate::NoteEcho;
use crate::generated::Note;
use crate::generated::echo_client::EchoClient;
use crate::generated::echo_server::EchoServer;

const WAIT_LIMIT: Duration = Duration::from_secs(60);

fn note(text: &str) -> Note {
    Note { text: text.into() }
}

async fn wait_for_instances(watch: &mut InstanceWatch, count: usize) -> Result<(), Box<dyn Error>> {
    while watch.current().len() != count {
        tokio::time::timeout(WAIT_LIMIT, watch.changed()).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_client_balances_over_servers_by_weight() -> Result<(), Box<dyn Error>> {
    let app = Application::new("notes").registry("memory://weights")?;
    let mut notes = app.instances("notes").await?;

    let channel = notes.balance_with(|instance: &ServiceInstance| {
        Endpoint::from_shared(instance.grpc_url()).map(|endpoint| endpoint.connect_lazy())
    });
    let mut client = EchoClient::new(channel);

    let status = client.one(note("a")).await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status}");
    assert!(status.message().contains("no instance of `notes`"), "{status}");

    let listener = TcpListener::bind("127.0.0.1:0").await?;

    let routes = Routes::new(EchoServer::new(NoteEcho));
    let server = app.serve(listener, routes);

    tokio::spawn(server.weight(3.0).into_future());
    let reject = |_: Request<()>| Err(Status::aborted("the light instance"));
    let rejecting = EchoServer::with_interceptor(NoteEcho, reject);
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    tokio::spawn(app.serve(listener, Routes::new(rejecting)).into_future());
    wait_for_instances(&mut notes, 2).await?;

    let mut answered_by_heavy = 0_u32;
    for _ in 0..100 {
        match client.one(note("a")).await {
            Ok(_) => answered_by_heavy += 1,
            Err(status) => assert_eq!(status.code(), Code::Aborted, "{status}"),
        }
    }
    assert!(answered_by_heavy.abs_diff(75) <= 4, "{answered_by_heavy}");
    Ok(())
}

#[tokio::test]
async fn a_stream_outlasts_the_stop_of_its_server() -> Result<(), Box<dyn Error>> {
    let app = Application::new("notes").registry("memory://stop")?;
    let (stop, stopped) = oneshot::channel::<()>();
    let server = app
        .serve(TcpListener::bind("127.0.0.1:0").await?, EchoServer::new(NoteEcho))
        .shutdown_on(async { stopped.await.unwrap_or_default() })
        .drain_time(Duration::ZERO)
        .stop_limit(WAIT_LIMIT);
    let server = tokio::spawn(server.into_future());
    let mut notes = app.instances("notes").await?;
    wait_for_instances(&mut notes, 1).await?;
    let channel = Endpoint::from_shared(notes.choose()?.grpc_url())?.connect_lazy();
    let (send, mut sent) = tokio::sync::mpsc::channel(1);
    let requests = futures_util::stream::poll_fn(move |context| sent.poll_recv(context));
    let mut responses = EchoClient::new(channel).many(requests).await?.into_inner();

    drop(stop);
    wait_for_instances(&mut notes, 0).await?;

    send.send(note("late")).await?;
    assert_eq!(responses.message().await?, Some(note("late")));
    drop(send);
    assert_eq!(responses.message().await?, None);
    Ok(server.await??)
}
