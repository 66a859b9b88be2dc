//! One client for all client ports, for the rules that hold on each of them. It writes bytes by hand, so it can
//! stop anywhere and need not read.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::clients::raw_connection::{self, RawConnector};
use crate::servers::nacos_server::GRPC_PORT_OFFSET;
use crate::servers::protocol_cluster::ProtocolPorts;

const TIMEOUT: Duration = Duration::from_secs(20);
/// The preface of HTTP/2, and empty settings.
pub const HTTP2_START: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// The path of the stream of a Nacos client.
pub const NACOS_STREAM: &str = "/BiRequestStream/requestBiStream";
const DUBBO_HEARTBEAT: &[u8] = b"\xda\xbb\xe2\0\0\0\0\0\0\0\0\x01\0\0\0\x01N";
const MAX_FRAME_BYTES: usize = 16 << 10;
const DATA_FRAME: u8 = 0;
const HEADERS_FRAME: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// A port with its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant has the name of its setting")]
pub enum TestedPort {
    ZooKeeper,
    Dubbo,
    Http,
    Nacos,
    NacosGrpc,
    Eureka,
}

/// One connection.
#[derive(Debug)]
pub struct PortClient {
    port: TestedPort,
    stream: TcpStream,
}

impl TestedPort {
    /// All of them.
    pub const ALL: [TestedPort; 6] = [
        TestedPort::ZooKeeper,
        TestedPort::Dubbo,
        TestedPort::Http,
        TestedPort::Nacos,
        TestedPort::NacosGrpc,
        TestedPort::Eureka,
    ];

    /// Its number at one member.
    pub fn number(self, ports: ProtocolPorts) -> u16 {
        match self {
            TestedPort::ZooKeeper => ports.zookeeper,
            TestedPort::Dubbo => ports.dubbo,
            TestedPort::Http => ports.http,
            TestedPort::Nacos => ports.nacos,
            TestedPort::NacosGrpc => ports.nacos + GRPC_PORT_OFFSET,
            TestedPort::Eureka => ports.eureka,
        }
    }

    /// For a port with HTTP/1.1: a path that a viewer may read.
    pub fn path(self) -> Option<&'static str> {
        match self {
            TestedPort::Http => Some("/v1/instances/shop"),
            TestedPort::Nacos => Some("/nacos/v1/ns/instance/list?serviceName=shop"),
            TestedPort::Eureka => Some("/eureka/apps"),
            TestedPort::ZooKeeper | TestedPort::Dubbo | TestedPort::NacosGrpc => None,
        }
    }

    /// What a client sends first.
    pub fn first_request(self) -> Vec<u8> {
        match self {
            TestedPort::ZooKeeper => raw_connection::connect_request(20_000, None).to_vec(),
            TestedPort::Dubbo => DUBBO_HEARTBEAT.to_vec(),
            TestedPort::NacosGrpc => [HTTP2_START, &http2_call(1, NACOS_STREAM)].concat(),
            _ => format!("GET {} HTTP/1.1\r\n\r\n", self.path().unwrap_or_default()).into_bytes(),
        }
    }

    /// The first `length` bytes of a larger request, after [`first_request`](Self::first_request).
    pub fn incomplete_request(self, length: u16) -> Vec<u8> {
        let filler = "a".repeat(length.into());
        let announced = i32::from(length) + 1000;
        let body = raw_connection::frame(announced, filler.as_bytes());
        match self {
            TestedPort::ZooKeeper => body,
            TestedPort::Dubbo => [b"\xda\xbb\xc2\0\0\0\0\0\0\0\0\x02", &body[..]].concat(),
            TestedPort::NacosGrpc => {
                let message = [&[0], &body[..]].concat();
                [http2_call(3, "/Request/request"), http2_data(3, &message, false)].concat()
            }
            _ => format!("GET / HTTP/1.1\r\nFiller: {filler}").into_bytes(),
        }
    }
}

impl PortClient {
    /// Connects from the address `127.9.0.HOST`, and sends nothing.
    pub fn connect(port: TestedPort, ports: ProtocolPorts, host: u8) -> Result<PortClient> {
        PortClient::connect_to(port, port.number(ports), host)
    }

    /// The same with another number, such as that of a proxy.
    pub fn connect_to(port: TestedPort, number: u16, host: u8) -> Result<PortClient> {
        let connection = RawConnector::new(number)?.connect_from(Ipv4Addr::new(127, 9, 0, host))?;
        let stream = connection.into_stream();
        stream.set_read_timeout(Some(TIMEOUT))?;
        Ok(PortClient { port, stream })
    }

    /// Sends the first request, and fails unless the port serves it.
    pub fn greet(mut self) -> Result<PortClient> {
        self.send(&self.port.first_request());
        if self.port == TestedPort::NacosGrpc {
            while self.read_http2_frame()? != HEADERS_FRAME {}
            return Ok(self);
        }
        let start = self.read(12)?;
        ensure!(
            !start.starts_with(b"HTTP/1.1 5"),
            "{:?} has refused the request",
            self.port
        );
        Ok(self)
    }

    /// Sends bytes. A connection that the server has closed is no error.
    pub fn send(&mut self, bytes: &[u8]) {
        let _ = self.stream.write_all(bytes);
    }

    /// Reads so many bytes.
    pub fn read(&mut self, length: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.stream.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    /// Returns the type of the frame.
    fn read_http2_frame(&mut self) -> Result<u8> {
        let head = self.read(9)?;
        self.read(usize::from(u16::from_be_bytes([head[1], head[2]])))?;
        Ok(head[3])
    }

    /// Drops what has arrived, and tells whether the server has closed the connection.
    pub fn is_closed(&mut self) -> bool {
        let _ = self.stream.set_nonblocking(true);
        let drained = std::io::copy(&mut self.stream, &mut std::io::sink());
        let _ = self.stream.set_nonblocking(false);
        !drained.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    }
}

fn http2_frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Each name and each value has fewer than 127 bytes.
fn http2_head(stream: u32, flags: u8, method: &str, path: &str, others: &[(&str, &str)]) -> Vec<u8> {
    let pseudo = [
        (":method", method),
        (":scheme", "http"),
        (":authority", "localhost"),
        (":path", path),
    ];
    let mut block = Vec::new();
    for (name, value) in pseudo.iter().chain(others) {
        block.extend(
            [
                &[0, name.len() as u8],
                name.as_bytes(),
                &[value.len() as u8],
                value.as_bytes(),
            ]
            .concat(),
        );
    }
    http2_frame(HEADERS_FRAME, flags | END_HEADERS, stream, &block)
}

/// A complete `GET`.
pub fn http2_get(stream: u32, path: &str) -> Vec<u8> {
    http2_head(stream, END_STREAM, "GET", path, &[])
}

/// The head of a gRPC call.
pub fn http2_call(stream: u32, path: &str) -> Vec<u8> {
    http2_head(
        stream,
        0,
        "POST",
        path,
        &[("content-type", "application/grpc"), ("te", "trailers")],
    )
}

/// A part of a body.
pub fn http2_data(stream: u32, bytes: &[u8], is_last: bool) -> Vec<u8> {
    let last = bytes.len().saturating_sub(1) / MAX_FRAME_BYTES;
    let parts = bytes.chunks(MAX_FRAME_BYTES).enumerate();
    let frames = parts.flat_map(|(index, part)| {
        let flags = if is_last && index == last { END_STREAM } else { 0 };
        http2_frame(DATA_FRAME, flags, stream, part)
    });
    frames.collect()
}
