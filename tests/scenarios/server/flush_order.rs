//! The server flushes its log before it acknowledges a write. Its system calls prove it.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    path::Path,
    thread,
};

use anyhow::{Context, Result, anyhow, ensure};
use orana_tests::clients::{
    raw_client::{RawClient, ReceivedFrame, WAIT_TIMEOUT},
    requests::{self, NodeMode},
};
use orana_tests::host::syscall_trace::{SyscallEffect, SyscallRecord, SyscallTracer};
use orana_tests::{ServerProduct, ServerSetup, TestScenario, run_scenario, tier};

/// Length field and header of a reply. Length and request number are the first eight bytes.
const REPLY_HEADER_BYTES: usize = 8;

/// A write, and how its reply starts on the wire.
struct TracedWrite {
    token: Vec<u8>,
    port: u16,
    xid: i32,
}

#[tier(interop)]
fn each_of_many_single_writes_is_flushed_before_it_is_acknowledged() {
    run_scenario("flush-single", 0, |scenario| {
        trace_writes(scenario, |port| {
            let mut client = RawClient::connect(port, 20_000)?;
            let mut writes = Vec::new();
            for number in 0..50 {
                writes.extend(create_many(&mut client, &format!("single-{number}"), 1)?);
            }
            Ok(writes)
        })
    });
}

#[tier(interop)]
fn writes_that_share_a_flush_are_acknowledged_after_it() {
    run_scenario("flush-concurrent", 0, |scenario| {
        trace_writes(scenario, |port| {
            thread::scope(|scope| {
                let threads: Vec<_> = (0..8)
                    .map(|session| {
                        scope.spawn(move || -> Result<Vec<TracedWrite>> {
                            let mut client = RawClient::connect(port, 20_000)?;
                            let mut writes = Vec::new();
                            for number in 0..10 {
                                writes.extend(create_many(&mut client, &format!("many-{session}-{number}"), 16)?);
                            }
                            Ok(writes)
                        })
                    })
                    .collect();
                let writes = threads
                    .into_iter()
                    .map(|thread| thread.join().map_err(|_| anyhow!("a client thread panicked"))?);
                Ok(writes.collect::<Result<Vec<_>>>()?.into_iter().flatten().collect())
            })
        })
    });
}

#[tier(interop)]
fn the_test_detects_an_acknowledgement_before_the_flush() {
    let trace = |order: [&str; 4]| orana_tests::host::syscall_trace::parse(&order.join("\n")).expect("a trace");
    let received = "1 recvfrom(5<TCP:[127.0.0.1:9->127.0.0.1:7]>, \"\\x74\\x6f\\x6b\", 64, 0, NULL, NULL) = 3";
    let written = "2 write(6</d/log/0.jnl>, \"\\x74\\x6f\\x6b\", 3) = 3";
    let flushed = "2 fdatasync(6</d/log/0.jnl>) = 0";
    let sent =
        "1 sendto(5<TCP:[127.0.0.1:9->127.0.0.1:7]>, \"\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x04\", 8, 0, NULL, 0) = 8";
    let write = TracedWrite {
        token: b"tok".to_vec(),
        port: 7,
        xid: 4,
    };
    let log = Path::new("/d/log");
    assert!(check(&trace([received, written, flushed, sent]), &write, log).is_ok());
    for wrong in [
        [received, written, sent, flushed],
        [received, flushed, written, sent],
        [written, flushed, sent, received],
    ] {
        assert!(check(&trace(wrong), &write, log).is_err(), "{wrong:?}");
    }
    let elsewhere = flushed.replace("/d/log", "/d/keep");
    assert!(check(&trace([received, written, &elsewhere, sent]), &write, log).is_err());
}

/// Sends `count` create requests at once and reads their replies.
fn create_many(client: &mut RawClient, name: &str, count: usize) -> Result<Vec<TracedWrite>> {
    let port = client.stream().local_addr()?.port();
    let mut writes = Vec::new();
    for number in 0..count {
        let path = format!("/{name}-{number}");
        // The log compresses large entries, but the middle of random data stays as it is.
        let data = [0, 1, 2].map(|part| RandomState::new().hash_one(part).to_le_bytes());
        let token = data[1].to_vec();
        let xid = client.queue(&requests::create(&path, data.as_flattened(), NodeMode::Persistent));
        writes.push(TracedWrite { token, port, xid });
    }
    client.flush()?;
    for write in &writes {
        let ReceivedFrame::Reply(response) = client.receive(WAIT_TIMEOUT)? else {
            return Err(anyhow!("unexpected event"));
        };
        ensure!(
            response.is_ok() && response.header.xid == write.xid,
            "{:?}",
            response.header
        );
    }
    Ok(writes)
}

fn trace_writes(scenario: &TestScenario, work: impl FnOnce(u16) -> Result<Vec<TracedWrite>>) -> Result<()> {
    let mut server = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
    let tracer = SyscallTracer::attach(server.process()?.id(), &scenario.dir().join("trace.txt"))?;
    let writes = work(server.port());
    let calls = tracer.detach()?;
    let writes = writes?;
    // The trace has the path without symbolic links.
    let log = server.data().join("log").canonicalize()?;
    let mut flushes: BTreeMap<usize, usize> = BTreeMap::new();
    for write in &writes {
        *flushes.entry(check(&calls, write, &log)?).or_default() += 1;
    }
    eprintln!("{} writes in {} flushes", writes.len(), flushes.len());
    Ok(())
}

/// Checks the order: received, written to the log, flushed, acknowledged. Returns the line at which the
/// flush ended.
fn check(calls: &[SyscallRecord], write: &TracedWrite, log: &Path) -> Result<usize> {
    let name = format!("request {} from port {}", write.xid, write.port);
    let peer = format!("->127.0.0.1:{}]", write.port);
    let of_client = |call: &&SyscallRecord| call.target.ends_with(&peer);
    let holds = |bytes: &[u8]| bytes.windows(write.token.len()).any(|window| window == write.token);
    let received = calls
        .iter()
        .filter(of_client)
        .find(|call| matches!(&call.effect, SyscallEffect::Received(bytes) if holds(bytes)))
        .with_context(|| format!("{name} was never received"))?;
    let written = calls
        .iter()
        .filter(|call| Path::new(&call.target).starts_with(log) && call.started > received.ended)
        .find(|call| matches!(&call.effect, SyscallEffect::Sent(bytes) if holds(bytes)))
        .with_context(|| format!("{name} was not written to {} after it was received", log.display()))?;
    let flushed = calls
        .iter()
        .filter(|call| {
            call.effect == SyscallEffect::Flushed && call.target == written.target && call.started > written.ended
        })
        .min_by_key(|call| call.ended)
        .with_context(|| format!("{} was not flushed after {name} was written", written.target))?;
    let answered = calls
        .iter()
        .filter(of_client)
        .find(|call| matches!(&call.effect, SyscallEffect::Sent(bytes) if contains_reply(bytes, write.xid)))
        .with_context(|| format!("{name} was never answered"))?;
    ensure!(
        flushed.ended < answered.started,
        "{name} was answered in line {} of the trace, but its flush ended in line {}",
        answered.started,
        flushed.ended
    );
    Ok(flushed.ended)
}

/// Whether these complete frames contain the reply to the request.
fn contains_reply(mut bytes: &[u8], xid: i32) -> bool {
    while let Some((length, rest)) = bytes.split_first_chunk::<4>() {
        if rest
            .get(..REPLY_HEADER_BYTES - 4)
            .is_some_and(|number| number == xid.to_be_bytes())
        {
            return true;
        }
        let length = usize::try_from(i32::from_be_bytes(*length)).unwrap_or(usize::MAX);
        bytes = rest.get(length..).unwrap_or_default();
    }
    false
}
