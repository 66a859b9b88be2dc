//! Serves an HTTP/1.1 connection as long as its requests are simple: each read contains exactly one complete
//! request of a Nacos client. Beats, lists and registrations arrive in this form. The first other read passes
//! the connection to hyper, which therefore handles all partial, chunked, pipelined and invalid requests.
//!
//! A simple request needs no state between two reads, so an idle or waiting connection has no buffers.
//! `docs/decisions/0005-simple-requests.md` has the measurements.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::{Duration, SystemTime};

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::Response;
use bytes::{Buf, Bytes};
use futures_util::FutureExt;
use tokio::io::{AsyncRead, AsyncWriteExt, ReadBuf};

use super::listener::HttpStream;

/// All answers below this path are complete when their handler returns; none is a stream.
const PATH_PREFIX: &str = "/nacos/";
const MAX_REQUEST_BYTES: usize = 8 << 10;
const MAX_HEADERS: usize = 32;

/// Why [`serve`] has returned.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SimpleRequestsOutcome {
    /// The client or the server has ended the connection.
    Closed,
    /// The stream begins with bytes that are not a simple request.
    OtherRequest,
}

/// Answers simple requests until `stop` completes. A running request is answered first.
pub(super) async fn serve<F: Future<Output = Response>>(
    stream: &mut HttpStream,
    answer: impl Fn(Request) -> F,
    mut stop: Pin<&mut impl Future<Output = ()>>,
) -> io::Result<SimpleRequestsOutcome> {
    loop {
        let received = tokio::select! {
            biased;
            received = poll_fn(|context| poll_receive(stream, context)) => received?,
            () = &mut stop => return Ok(SimpleRequestsOutcome::Closed),
        };
        if received.is_empty() {
            return Ok(SimpleRequestsOutcome::Closed);
        }
        let Some(request) = parse_request(&received) else {
            stream.unread(received);
            return Ok(SimpleRequestsOutcome::OtherRequest);
        };
        drop(received);
        let (mut response, mut pipelined) = (pin!(answer(request)), Bytes::new());
        // A long poll ends when its client leaves.
        let response = loop {
            tokio::select! {
                biased;
                response = &mut response => break response,
                received = poll_fn(|context| poll_receive(stream, context)), if pipelined.is_empty() => match received? {
                    received if received.is_empty() => return Ok(SimpleRequestsOutcome::Closed),
                    received => pipelined = received,
                },
            }
        };
        let is_last = poll_fn(|context| Poll::Ready(stop.as_mut().poll(context).is_ready())).await;
        stream.write_all_buf(&mut encode_response(response, is_last)?).await?;
        stream.flush().await?;
        if is_last {
            return Ok(SimpleRequestsOutcome::Closed);
        }
        if !pipelined.is_empty() {
            stream.unread(pipelined);
            return Ok(SimpleRequestsOutcome::OtherRequest);
        }
    }
}

/// The next bytes; empty at the end of the stream.
fn poll_receive(stream: &mut HttpStream, context: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
    let mut buffer = [MaybeUninit::uninit(); MAX_REQUEST_BYTES];
    let mut buffer = ReadBuf::uninit(&mut buffer);
    ready!(Pin::new(stream).poll_read(context, &mut buffer))?;
    Poll::Ready(Ok(Bytes::copy_from_slice(buffer.filled())))
}

/// `None` unless the bytes are exactly one simple request.
fn parse_request(bytes: &Bytes) -> Option<Request> {
    let mut headers = [const { MaybeUninit::uninit() }; MAX_HEADERS];
    let mut head = httparse::Request::new(&mut []);
    let httparse::Status::Complete(head_length) = head.parse_with_uninit_headers(bytes, &mut headers).ok()? else {
        return None;
    };
    let target = head
        .path
        .filter(|path| path.starts_with(PATH_PREFIX) && head.version == Some(1))?;
    let body = bytes.get(head_length..)?;
    let mut request = Request::new(match body {
        [] => Body::empty(),
        body => bytes.slice_ref(body).into(),
    });
    *request.method_mut() = match head.method? {
        "GET" => Method::GET,
        "PUT" => Method::PUT,
        "POST" => Method::POST,
        "DELETE" => Method::DELETE,
        _ => return None,
    };
    *request.uri_mut() = Uri::from_maybe_shared(bytes.slice_ref(target.as_bytes())).ok()?;
    request.headers_mut().reserve(head.headers.len());
    let mut has_length = false;
    for httparse::Header { name, value } in &*head.headers {
        let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
        match name {
            header::CONTENT_LENGTH if *value == itoa::Buffer::new().format(body.len()).as_bytes() => has_length = true,
            header::CONNECTION if value.eq_ignore_ascii_case(b"keep-alive") => {}
            header::CONTENT_LENGTH
            | header::CONNECTION
            | header::TRANSFER_ENCODING
            | header::EXPECT
            | header::UPGRADE => return None,
            _ => drop(
                request
                    .headers_mut()
                    .append(name, HeaderValue::from_maybe_shared(bytes.slice_ref(value)).ok()?),
            ),
        }
    }
    (has_length || body.is_empty()).then_some(request)
}

fn encode_response(response: Response, is_last: bool) -> io::Result<impl Buf> {
    let (head, mut body) = response.into_parts();
    let mut content = Bytes::new();
    while let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context))
        .now_or_never()
        .ok_or_else(|| io::Error::other("the answer to a simple request is a stream"))?
    {
        let data = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
        content = if content.is_empty() {
            data
        } else {
            [content, data].concat().into()
        };
    }
    let mut text = Vec::with_capacity(256);
    let mut add = |parts: &[&[u8]]| parts.iter().for_each(|part| text.extend_from_slice(part));
    let reason = head.status.canonical_reason().unwrap_or_default();
    add(&[
        b"HTTP/1.1 ",
        head.status.as_str().as_bytes(),
        b" ",
        reason.as_bytes(),
        b"\r\n",
    ]);
    for (name, value) in head.headers.iter().filter(|(name, _)| **name != header::CONTENT_LENGTH) {
        add(&[name.as_ref(), b": ", value.as_bytes(), b"\r\n"]);
    }
    match head.status {
        StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED => content.clear(),
        _ => add(&[
            b"content-length: ",
            itoa::Buffer::new().format(content.len()).as_bytes(),
            b"\r\n",
        ]),
    }
    if is_last {
        add(&[b"connection: close\r\n"]);
    }
    with_date(SystemTime::now(), |date| {
        add(&[b"date: ", date.as_bytes(), b"\r\n\r\n"])
    });
    Ok(io::Cursor::new(text).chain(content))
}

/// Calls `use_date` with the value of the header `Date`, which each thread formats once per second.
fn with_date(now: SystemTime, use_date: impl FnOnce(&str)) {
    thread_local!(static DATE: RefCell<(Option<u64>, String)> = const { RefCell::new((None, String::new())) });
    let seconds = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
    DATE.with_borrow_mut(|(formatted, date)| {
        if formatted.replace(seconds) != Some(seconds) {
            *date = httpdate::fmt_http_date(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        }
        use_date(date);
    });
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;
    use tokio::io::AsyncReadExt;
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::{mpsc, oneshot};

    use super::*;
    use crate::http::HttpListener;

    const GET: &str = "GET /nacos/a?b=c HTTP/1.1\r\nHost: h\r\n\r\n";

    #[test]
    fn only_one_complete_request_without_special_headers_is_simple() {
        let parse = |text: &str| parse_request(&Bytes::from(text.to_owned()));
        let post = |headers: &str, body: &str| format!("POST /nacos/a HTTP/1.1\r\n{headers}\r\n{body}");
        let request = parse(GET).unwrap();
        assert_eq!(
            (request.uri().query(), &request.headers()["host"]),
            (Some("b=c"), &HeaderValue::from_static("h"))
        );
        let request = parse(&post("Connection: Keep-Alive\r\nContent-Length: 3\r\n", "a=1")).unwrap();
        assert_eq!(request.body().size_hint().exact(), Some(3));
        for other in [
            GET.repeat(2),
            GET.trim_end().to_owned(),
            GET.replace("1.1", "1.0"),
            GET.replace("GET", "HEAD"),
            GET.replace("nacos", "v1"),
            post("", "a=1"),
            post("Content-Length: 4\r\n", "a=1"),
            post("Content-Length: 2\r\n", "a=1"),
            post("Content-Length: +3\r\n", "a=1"),
            post("Content-Length: 3\r\nContent-Length: 0\r\n", "a=1"),
            post("Content-Length: 5\r\nTransfer-Encoding: chunked\r\n", "0\r\n\r\n"),
            post("Transfer-Encoding : chunked\r\n", ""),
            post("Expect: 100-continue\r\n", ""),
            post("Connection: close\r\n", ""),
            post(&"A: b\r\n".repeat(MAX_HEADERS + 1), ""),
        ] {
            assert!(parse(&other).is_none(), "{other}");
        }
    }

    /// A connection whose requests wait until the test answers them.
    struct TestConnection {
        client: TcpStream,
        requests: mpsc::Receiver<oneshot::Sender<&'static str>>,
        stop: oneshot::Sender<()>,
        served: tokio::task::JoinHandle<(SimpleRequestsOutcome, HttpStream)>,
    }

    async fn connect() -> TestConnection {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut stream = HttpListener::new(listener, None).accept().await;
        let ((sender, requests), (stop, stopped)) = (mpsc::channel(1), oneshot::channel());
        let served = tokio::spawn(async move {
            let answer = |_| async {
                let (reply, text) = oneshot::channel::<&str>();
                sender.send(reply).await.unwrap();
                text.await.unwrap().into_response()
            };
            let end = serve(&mut stream, answer, pin!(async { stopped.await.unwrap() })).await;
            (end.unwrap(), stream)
        });
        TestConnection {
            client,
            requests,
            stop,
            served,
        }
    }

    impl TestConnection {
        async fn send_request(&mut self) -> oneshot::Sender<&'static str> {
            self.client.write_all(GET.as_bytes()).await.unwrap();
            self.requests.recv().await.unwrap()
        }
    }

    async fn read_text(stream: &mut (impl AsyncRead + Unpin)) -> String {
        let mut bytes = Vec::with_capacity(1024);
        stream.read_buf(&mut bytes).await.unwrap();
        String::from_utf8(bytes).unwrap()
    }

    #[tokio::test]
    async fn bytes_that_arrive_during_a_request_stay_in_the_stream() {
        let mut connection = connect().await;
        let reply = connection.send_request().await;
        connection.client.write_all(b"GET /next").await.unwrap();
        tokio::task::yield_now().await;
        reply.send("first").unwrap();
        let response = read_text(&mut connection.client).await;
        assert!(response.starts_with("HTTP/1.1 200 OK\r\n"), "{response}");
        assert!(
            response.contains("content-length: 5\r\n") && response.ends_with(" GMT\r\n\r\nfirst"),
            "{response}"
        );
        let (end, mut stream) = connection.served.await.unwrap();
        assert_eq!(
            (end, &*read_text(&mut stream).await),
            (SimpleRequestsOutcome::OtherRequest, "GET /next")
        );
    }

    #[tokio::test]
    async fn a_waiting_request_ends_with_its_client() {
        let mut connection = connect().await;
        let reply = connection.send_request().await;
        drop(connection.client);
        assert_eq!(connection.served.await.unwrap().0, SimpleRequestsOutcome::Closed);
        assert!(reply.is_closed());
    }

    #[tokio::test]
    async fn a_stopping_server_answers_the_running_request_and_closes() {
        let mut connection = connect().await;
        connection.send_request().await.send("first").unwrap();
        assert!(!read_text(&mut connection.client).await.contains("connection: close"));
        let reply = connection.send_request().await;
        connection.stop.send(()).unwrap();
        tokio::task::yield_now().await;
        reply.send("last").unwrap();
        assert!(read_text(&mut connection.client).await.contains("connection: close"));
        assert_eq!(connection.served.await.unwrap().0, SimpleRequestsOutcome::Closed);
    }
}
