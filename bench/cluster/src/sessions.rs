//! Measures how soon the sessions of a killed member continue at the others, if all clients return at once.
//! The killed member was the leader.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use bench_zookeeper::{benchmark::RoundResult, product::MeasuredProduct, setup, usage::UsageMeter};
use bytes::BytesMut;
use orana_tests::{
    raw_client::{RawClient, SessionKey, WAIT_TIMEOUT},
    requests::{self, NodeMode},
};
use orana_wire::zookeeper::{ClientRequest, ConnectRequest, ConnectResponse, ServerReply};
use rustix::process::{Resource, getrlimit, setrlimit};

use crate::failover::wait_for_leader;

const DIRECTORY: &str = "/sessions";
const SESSION_MS: i32 = 10_000;
/// Interval of the pings after the sessions have continued.
const PING_INTERVAL: Duration = Duration::from_secs(3);
/// Maximum number of handshakes without a response while the sessions are opened.
const MAX_HANDSHAKES: usize = 500;
/// Delay before sessions that were not accepted are tried at the next member.
const RETRY_DELAY: Duration = Duration::from_millis(20);
const RETURN_TIMEOUT: Duration = Duration::from_secs(60);

/// Opens the sessions at the leader, kills it, and resumes them at the others.
///
/// # Errors
/// If a session can neither be resumed nor has ended.
pub(crate) fn run(product: &mut MeasuredProduct) -> Result<RoundResult> {
    let count = if product.is_quick() { 1_000 } else { 10_000 };
    allow_connections()?;
    let mut ports = product.running()?.ports;
    setup::create_nodes(&ports, &[DIRECTORY.to_owned()], b"")?;
    let leader = wait_for_leader(product)?;
    let port = ports.remove(leader);
    let (mut sessions, mut streams) = (Vec::with_capacity(count), Vec::with_capacity(count));
    while streams.len() < count {
        let opening = (0..MAX_HANDSHAKES.min(count - streams.len())).map(|_| request_session(port, None));
        for mut stream in opening.collect::<Result<Vec<_>>>()? {
            sessions.push(receive_session(&mut stream)?.context("the server refused a session")?);
            streams.push(stream);
        }
    }
    for (nth, stream) in streams.iter_mut().enumerate() {
        let path = format!("{DIRECTORY}/{nth}");
        send(stream, &requests::create(&path, b"", NodeMode::Ephemeral))?;
    }
    for stream in &mut streams {
        receive_frame(stream)?;
    }

    let load = UsageMeter::start(&[])?;
    product.kill(leader)?;
    let killed_at = Instant::now();
    drop(streams);
    let streams = resume(sessions, &ports)?;
    let time = killed_at.elapsed();
    let others = load.stop()?.others;

    // A session that the new leader has forgotten would end in this time.
    let until = Instant::now() + Duration::from_millis(SESSION_MS as u64) * 2;
    while Instant::now() < until {
        for mut stream in &streams {
            send(&mut stream, &ClientRequest::Ping)?;
        }
        thread::sleep(PING_INTERVAL);
    }
    let mut client = RawClient::connect(ports[0], SESSION_MS)?;
    let request = requests::get_children(DIRECTORY);
    let answer = client.call(&request)?;
    let ServerReply::ChildrenStat(nodes, _) = answer.reply(request.op())? else {
        anyhow::bail!("an unexpected reply");
    };
    Ok(RoundResult {
        figures: vec![time.as_secs_f64(), (count - nodes.len()) as f64, count as f64],
        others,
    })
}

/// Resumes all sessions that have not ended, and returns their connections.
fn resume(mut sessions: Vec<SessionKey>, ports: &[u16]) -> Result<Vec<TcpStream>> {
    let deadline = Instant::now() + RETURN_TIMEOUT;
    let mut resumed = Vec::with_capacity(sessions.len());
    for attempt in 0.. {
        let at = |nth: usize| ports[(nth + attempt) % ports.len()];
        let requested = sessions.iter().enumerate();
        let requested: Vec<_> = requested
            .map(|(nth, session)| request_session(at(nth), Some(session)))
            .collect();
        let mut refused = Vec::new();
        for (session, stream) in sessions.into_iter().zip(requested) {
            // An error means that the member cannot resume sessions at the moment.
            let continued = stream.and_then(|mut stream| Ok(receive_session(&mut stream)?.map(|_| stream)));
            match continued {
                Ok(stream) => resumed.extend(stream),
                Err(_) => refused.push(session),
            }
        }
        if refused.is_empty() {
            break;
        }
        ensure!(Instant::now() < deadline, "{} sessions cannot continue", refused.len());
        sessions = refused;
        thread::sleep(RETRY_DELAY);
    }
    Ok(resumed)
}

/// Connects and asks for a session. Does not wait for the response.
fn request_session(port: u16, session: Option<&SessionKey>) -> Result<TcpStream> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(WAIT_TIMEOUT))?;
    let mut request = BytesMut::new();
    ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: 0,
        timeout_ms: SESSION_MS,
        session_id: session.map_or(0, |session| session.id),
        password: Some(session.map_or(&[0; 16], |session| &session.password)),
        read_only: Some(false),
    }
    .encode(&mut request);
    stream.write_all(&request)?;
    Ok(stream)
}

/// Receives the session. `None` if it has ended.
fn receive_session(stream: &mut TcpStream) -> Result<Option<SessionKey>> {
    let frame = receive_frame(stream)?;
    let response = ConnectResponse::decode(&frame)?;
    Ok((!response.is_refused()).then_some(SessionKey {
        id: response.session_id,
        password: response.password,
    }))
}

fn receive_frame(stream: &mut TcpStream) -> Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; usize::try_from(u32::from_be_bytes(length))?];
    stream.read_exact(&mut frame)?;
    Ok(frame)
}

fn send(stream: &mut impl Write, request: &ClientRequest<'_>) -> Result<()> {
    let mut bytes = BytesMut::new();
    request.encode(1, &mut bytes);
    Ok(stream.write_all(&bytes)?)
}

/// Each session needs a file descriptor. Many systems allow 1,024 unless a program asks for more.
fn allow_connections() -> Result<()> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    Ok(setrlimit(Resource::Nofile, limit)?)
}
