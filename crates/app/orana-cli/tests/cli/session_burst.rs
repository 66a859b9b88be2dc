//! One log entry has output for many ZooKeeper clients, as after the loss of a member. The fan-out pool sends
//! it, and each connection must go on reading.

use std::io::{Read, Write};
use std::net::TcpStream;

use rustix::process::Signal;

use crate::running::{Server, WAIT_LIMIT};

/// Several times the number of sessions from which the fan-out pool sends the responses.
const CLIENTS: usize = 200;

/// The xid and the operation code of a ping.
const PING: [u8; 8] = [0xff, 0xff, 0xff, 0xfe, 0, 0, 0, 11];

/// Sends these frames on each connection.
fn send(streams: &mut [TcpStream], bodies: &[&[u8]]) {
    let frame = |body: &&[u8]| [&(body.len() as u32).to_be_bytes(), *body].concat();
    let frames: Vec<u8> = bodies.iter().flat_map(frame).collect();
    for stream in streams {
        stream.write_all(&frames).expect("an open connection");
    }
}

/// Receives one frame from each connection.
fn receive(streams: &mut [TcpStream]) {
    for stream in streams {
        let mut length = [0; 4];
        stream.set_read_timeout(Some(WAIT_LIMIT)).expect("a socket");
        stream.read_exact(&mut length).expect("a response");
        let mut body = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut body).expect("a complete response");
    }
}

/// Opens a session for each client. The stopped server finds all requests at once, and writes them to few
/// log entries.
fn open_sessions(server: &Server) -> Vec<TcpStream> {
    // Version and zxid, timeout, session id, and a password of 16 bytes.
    let connect = [
        &[0; 12][..],
        &40_000_i32.to_be_bytes(),
        &[0; 8],
        &16_i32.to_be_bytes(),
        &[0; 16],
    ]
    .concat();
    server.signal(Signal::STOP);
    let open = |_| TcpStream::connect(server.address("zookeeper")).expect("a connection");
    let mut streams: Vec<_> = (0..CLIENTS).map(open).collect();
    send(&mut streams, &[&connect]);
    server.signal(Signal::CONT);
    receive(&mut streams);
    streams
}

#[test]
fn the_first_request_of_each_new_session_is_answered() {
    let server = Server::start("session-burst", &["--http", "off"]);
    for _ in 0..3 {
        let mut streams = open_sessions(&server);
        send(&mut streams, &[&PING]);
        receive(&mut streams);
    }
}

#[test]
fn a_connection_reads_again_when_the_requests_behind_its_write_are_answered() {
    let server = Server::start("write-burst", &["--http", "off"]);
    let mut streams = open_sessions(&server);
    let (writer, watchers) = streams.split_at_mut(1);
    // Xid and operation code, and the path `/`.
    let request = |operation: u8, rest: &[u8]| [&[0, 0, 0, 1, 0, 0, 0, operation, 0, 0, 0, 1, b'/'], rest].concat();
    let get_data_and_watch = request(4, &[1]);
    let set_data = request(5, &[0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff]);
    // The server stops reading a connection that has 64 requests behind a write.
    let mut requests = vec![&PING[..]; 70];
    requests.insert(0, &set_data);
    for _ in 0..3 {
        // With this many events, the fan-out pool also sends the replies to the writer.
        send(watchers, &[&get_data_and_watch]);
        receive(watchers);
        send(writer, &requests);
        requests.iter().for_each(|_| receive(writer));
        receive(watchers);
    }
}
