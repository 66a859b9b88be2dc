//! Providers that violate the protocol, each in its own way.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use anyhow::Result;

/// The length of a frame header.
const HEADER: usize = 16;
/// The bit of the third byte that marks an event instead of a call.
const EVENT: u8 = 0x20;

/// The kind of violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProtocolFault {
    /// Replies with bytes that are not a frame.
    Garbage,
    /// Replies with another request id.
    WrongId,
    /// Replies with the beginning of a frame.
    HalfAFrame,
    /// Replies with a header that announces two gigabytes.
    Huge,
    /// Never replies.
    Silence,
    /// Closes the connection.
    HangingUp,
    /// Replies to heartbeats but not to calls, like a provider whose threads are all blocked.
    Mute,
}

/// A running provider that violates the protocol.
#[derive(Debug, Clone)]
pub struct FaultyProvider {
    /// The kind of violation.
    pub fault: ProtocolFault,
    /// Its address.
    pub address: SocketAddr,
    calls: Arc<AtomicUsize>,
}

impl FaultyProvider {
    /// Number of received calls.
    pub fn calls(&self) -> usize {
        self.calls.load(Ordering::Relaxed)
    }
}

impl ProtocolFault {
    /// All kinds.
    pub const ALL: [ProtocolFault; 7] = [
        ProtocolFault::Garbage,
        ProtocolFault::WrongId,
        ProtocolFault::HalfAFrame,
        ProtocolFault::Huge,
        ProtocolFault::Silence,
        ProtocolFault::HangingUp,
        ProtocolFault::Mute,
    ];

    /// Starts a provider on loopback. It runs until the process ends.
    pub fn start_provider(self) -> Result<FaultyProvider> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let calls = Arc::<AtomicUsize>::default();
        let flags = Arc::clone(&calls);
        thread::Builder::new().name(format!("{self:?}")).spawn(move || {
            for stream in listener.incoming().flatten() {
                let flags = Arc::clone(&flags);
                // The client may close the connection at any time.
                thread::spawn(move || drop(self.serve(stream, &flags)));
            }
        })?;
        Ok(FaultyProvider {
            fault: self,
            address,
            calls,
        })
    }

    fn serve(self, mut stream: TcpStream, calls: &AtomicUsize) -> Result<()> {
        loop {
            let mut header = [0; HEADER];
            stream.read_exact(&mut header)?;
            let length = u32::from_be_bytes([header[12], header[13], header[14], header[15]]);
            std::io::copy(&mut Read::by_ref(&mut stream).take(length.into()), &mut std::io::sink())?;
            let event = header[2] & EVENT != 0;
            calls.fetch_add(usize::from(!event), Ordering::Relaxed);
            let response = |id: u8, length: u32, body: &[u8]| {
                // Magic, Hessian response with status 20, request id, length.
                let mut frame = vec![0xda, 0xbb, 0x02, 20];
                frame.extend_from_slice(&header[4..11]);
                frame.push(header[11].wrapping_add(id));
                frame.extend_from_slice(&length.to_be_bytes());
                frame.extend_from_slice(body);
                frame
            };
            match self {
                ProtocolFault::Garbage => stream.write_all(&b"HTTP/1.1 400 Bad Request\r\n".repeat(2000))?,
                ProtocolFault::WrongId => stream.write_all(&response(100, 3, b"\x91\x01x"))?,
                ProtocolFault::HalfAFrame => stream.write_all(&response(0, 100, b"\x91\x05Hel"))?,
                ProtocolFault::Huge => stream.write_all(&response(0, i32::MAX.cast_unsigned(), &[b'x'; 4096]))?,
                ProtocolFault::Silence => {}
                ProtocolFault::HangingUp => return Ok(()),
                ProtocolFault::Mute if event => {
                    let mut frame = response(0, 1, b"N");
                    frame[2] |= EVENT;
                    stream.write_all(&frame)?;
                }
                ProtocolFault::Mute => {}
            }
        }
    }
}
