//! Many ZooKeeper clients connect at the same moment, as they do after the loss of a member.

mod running;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use running::Server;

/// Several times the number of sessions from which the fan-out pool sends the responses.
const CLIENTS: usize = 400;

/// Sends one frame on each connection.
fn send(streams: &mut [TcpStream], body: &[u8]) {
    let frame = [&(body.len() as u32).to_be_bytes(), body].concat();
    for stream in streams {
        stream.write_all(&frame).expect("an open connection");
    }
}

/// Receives one frame from each connection.
fn receive(streams: &mut [TcpStream]) {
    for stream in streams {
        let mut length = [0; 4];
        stream.set_read_timeout(Some(Duration::from_secs(5))).expect("a socket");
        stream.read_exact(&mut length).expect("a response");
        let mut body = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut body).expect("a complete response");
    }
}

#[test]
fn the_first_request_of_each_new_session_is_answered_at_once() {
    let server = Server::start("session-burst", &["--http", "off"]);
    // Version and zxid, time-out, session id, and a password of 16 bytes.
    let connect = [
        &[0; 12][..],
        &10_000_i32.to_be_bytes(),
        &[0; 8],
        &16_i32.to_be_bytes(),
        &[0; 16],
    ]
    .concat();
    let ping = [(-2_i32).to_be_bytes(), 11_i32.to_be_bytes()].concat();
    let round = |_| {
        // The stopped server finds all requests at once, and writes them to few log entries.
        server.signal("STOP");
        let open = |_| TcpStream::connect(server.address("zookeeper")).expect("a connection");
        let mut streams: Vec<_> = (0..CLIENTS).map(open).collect();
        send(&mut streams, &connect);
        server.signal("CONT");
        receive(&mut streams);
        let started = Instant::now();
        send(&mut streams, &ping);
        receive(&mut streams);
        started.elapsed()
    };
    // A connection that is not woken waits for a timer of 500 ms. A busy machine can delay a single round.
    let times: Vec<_> = (0..3).map(round).collect();
    assert!(times.iter().any(|time| *time < Duration::from_millis(250)), "{times:?}");
}
