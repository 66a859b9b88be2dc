//! Scripted servers for one client, and a function that runs the binary.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use bytes::BytesMut;
use orana_wire::zookeeper::record::{Record, RecordReader};
use orana_wire::zookeeper::{ConnectRequest, ConnectResponse, ReplyHeader, RequestHeader, ServerReply};

/// The reaction of the scripted ZooKeeper server to the first request.
pub(crate) enum ScriptedReply {
    Reply(ServerReply<'static>),
    Error(i32),
    /// Send these bytes instead of a connect response.
    Bytes(&'static [u8]),
    /// Reject the session.
    Reject,
    /// Close the connection.
    Close,
}

/// Runs the binary without environment variables. Returns exit code, standard output and standard error.
pub(crate) fn orana(arguments: &[&str]) -> (i32, String, String) {
    orana_with(&[], arguments)
}

/// Like [`orana`], with only these environment variables.
pub(crate) fn orana_with(variables: &[(&str, &str)], arguments: &[&str]) -> (i32, String, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_orana"))
        .args(arguments)
        .env_clear()
        .envs(variables.iter().copied())
        .output()
        .expect("the binary runs");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    (
        output.status.code().expect("an exit code"),
        text(output.stdout),
        text(output.stderr),
    )
}

/// Starts a ZooKeeper server for one client and returns its address.
pub(crate) fn zookeeper(response: ScriptedReply) -> String {
    let (listener, address) = listener();
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("a client");
        let hello = frame(&mut stream).expect("a connect request");
        let hello = ConnectRequest::decode(&hello).expect("a connect request");
        let mut out = BytesMut::new();
        let granted = ConnectResponse {
            timeout_ms: hello.timeout_ms,
            session_id: 7,
            password: [1; 16],
            read_only: hello.read_only,
        };
        match response {
            ScriptedReply::Bytes(bytes) => out.extend_from_slice(bytes),
            ScriptedReply::Reject => ConnectResponse::rejected(hello.read_only).encode(&mut out),
            _ => granted.encode(&mut out),
        }
        stream.write_all(&out).expect("the client reads");
        while let Some(request) = frame(&mut stream) {
            let header: RequestHeader = RecordReader::new(&request).read().expect("a header");
            let mut out = BytesMut::new();
            match &response {
                ScriptedReply::Reply(reply) if header.op > 0 => reply.encode(header.xid, 9, &mut out),
                ScriptedReply::Error(err) => {
                    let mut header_bytes = BytesMut::new();
                    ReplyHeader {
                        xid: header.xid,
                        zxid: 9,
                        err: *err,
                    }
                    .write(&mut header_bytes);
                    out.extend_from_slice(&(header_bytes.len() as i32).to_be_bytes());
                    out.extend_from_slice(&header_bytes);
                }
                ScriptedReply::Reply(_) => ServerReply::Empty.encode(header.xid, 9, &mut out),
                _ => return,
            }
            if stream.write_all(&out).is_err() {
                return;
            }
        }
    });
    address
}

/// Starts an HTTP server that sends these responses, one per connection. Returns its address and the
/// received request lines.
pub(crate) fn http(responses: Vec<(u16, String)>) -> (String, Receiver<String>) {
    let (listener, address) = listener();
    let (sender, request_lines) = channel();
    thread::spawn(move || {
        for (status, body) in responses {
            let (stream, _) = listener.accept().expect("a client");
            let mut reader = BufReader::new(stream);
            let mut line = String::new();
            reader.read_line(&mut line).expect("a request line");
            sender.send(line.trim_end().to_owned()).ok();
            while line != "\r\n" {
                line.clear();
                reader.read_line(&mut line).expect("a header");
            }
            let head = format!(
                "HTTP/1.1 {status} Said\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
                body.len()
            );
            reader
                .get_mut()
                .write_all((head + &body).as_bytes())
                .expect("the client reads");
        }
    });
    (address, request_lines)
}

fn listener() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address").to_string();
    (listener, address)
}

/// Reads the body of the next frame. `None` if the client has closed the connection.
fn frame(stream: &mut TcpStream) -> Option<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).ok()?;
    let mut body = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut body).ok()?;
    Some(body)
}
