//! Lifetime of sessions: at least the timeout and at most a tick longer, with the full timeout after
//! a restart, and not shortened by a pause of the server. Also resuming, rejecting and closing sessions.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use orana_tests::clients::{
    raw_client::{ConnectOptions, RawClient, RawError, ReceivedFrame, SessionKey, WAIT_TIMEOUT},
    raw_connection::{RawConnector, connect_request},
    requests::{self, NodeMode},
};
use orana_tests::{
    ServerProduct, ServerSetup, TestScenario, TestServer, run_scenario, scenario::eventually, scenario_size, tier,
};
use orana_wire::zookeeper::{ClientRequest, ConnectRequest, ConnectResponse, ErrorCode, EventKind};

const TICK: Duration = Duration::from_millis(500);
/// Tolerance below the promised time, for differences between two clocks.
const SLACK: Duration = Duration::from_millis(400);
/// Tolerance above the promised time on a busy host. The tests of `LeaseDeadlines` check the exact times.
const MAX_DELAY: Duration = Duration::from_secs(5);
const SHORT_MS: i32 = 1_500;
const SHORT: Duration = Duration::from_millis(SHORT_MS as u64);
const LONG_MS: i32 = 10_000;

fn server(scenario: &TestScenario, product: ServerProduct) -> Result<TestServer> {
    scenario.start_server(ServerSetup::new(product).tick(TICK))
}

/// Opens a session with an ephemeral node.
fn owner(port: u16, timeout_ms: i32, path: &str) -> Result<RawClient> {
    let mut client = RawClient::connect(port, timeout_ms)?;
    ensure!(client.connected().timeout_ms == timeout_ms, "{:?}", client.connected());
    ensure!(client.call(&requests::create(path, b"", NodeMode::Ephemeral))?.is_ok());
    Ok(client)
}

fn is_there(client: &mut RawClient, path: &str) -> Result<bool> {
    Ok(client.call(&requests::exists(path))?.is_ok())
}

/// Whether the server rejects the session as unknown.
fn is_unknown(port: u16, key: SessionKey) -> Result<bool> {
    match RawClient::open(port, &ConnectOptions::resume(LONG_MS, key)) {
        Ok(_) => Ok(false),
        Err(RawError::Rejected) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

#[tier(interop, upstream)]
fn a_session_expires_after_its_timeout_and_at_most_a_tick_later() {
    run_scenario("leases-expiry", 0, |scenario| {
        let server = server(scenario, ServerProduct::under_test())?;
        let port = server.port();
        let mut watcher = RawClient::connect(port, LONG_MS)?;
        let mut times = Vec::new();
        // With an open and with a closed connection. The timeout starts at the last request.
        for round in 0..3 {
            let path = format!("/mortal-{round}");
            let mut session_owner = owner(port, SHORT_MS, &path)?;
            ensure!(
                watcher
                    .call(&ClientRequest::Exists(requests::with_watch(&path)))?
                    .is_ok()
            );
            thread::sleep(Duration::from_millis(300 + 150 * round));
            let before = Instant::now();
            session_owner.call(&ClientRequest::Ping)?;
            let after = Instant::now();
            let mut kept = None;
            if round == 0 {
                drop(session_owner);
            } else {
                kept = Some(session_owner);
            }
            let event = watcher.next_event(WAIT_TIMEOUT)?;
            ensure!(event.kind == EventKind::NodeDeleted && event.path == path, "{event:?}");
            let (least, most) = (after.elapsed(), before.elapsed());
            ensure!(most >= SHORT, "the session expired {most:.0?} after its last request");
            ensure!(
                least <= SHORT + TICK + MAX_DELAY,
                "the session expired only {least:.0?} after its last request"
            );
            times.push(most);
            if let Some(mut session_owner) = kept {
                ensure!(
                    matches!(session_owner.receive(WAIT_TIMEOUT), Err(RawError::Closed)),
                    "the connection of the expired session is still open"
                );
                ensure!(is_unknown(port, session_owner.session())?);
            }
        }
        eprintln!("sessions of {SHORT:.1?} expired after {times:.2?}");
        Ok(())
    });
}

#[tier(interop, upstream)]
fn after_a_restart_each_session_has_its_full_timeout() {
    run_scenario("leases-restart", 0, |scenario| {
        let mut server = server(scenario, ServerProduct::under_test())?;
        let port = server.port();
        let abandoned = owner(port, SHORT_MS, "/left")?.session();
        let resumed = owner(port, SHORT_MS, "/taken")?;
        thread::sleep(SHORT * 2 / 3);
        let died = Instant::now();
        server.kill()?;
        thread::sleep(SHORT / 2);
        server.restart()?;
        let served = Instant::now();
        let mut watcher = RawClient::connect(port, LONG_MS)?;
        ensure!(
            is_there(&mut watcher, "/left")? && is_there(&mut watcher, "/taken")?,
            "the nodes are missing after the start"
        );
        ensure!(
            watcher
                .call(&ClientRequest::Exists(requests::with_watch("/left")))?
                .is_ok()
        );
        let mut resumed = RawClient::open(port, &ConnectOptions::resume(SHORT_MS, resumed.session()))?;
        loop {
            resumed.call(&ClientRequest::Ping)?;
            match watcher.next_event(Duration::from_millis(200)) {
                Ok(event) => break ensure!(event.path == "/left", "{event:?}"),
                Err(RawError::Silent(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        // The server may have started the timeout shortly before it was ready.
        let (since_kill, since_start) = (died.elapsed(), served.elapsed());
        ensure!(
            since_kill >= SHORT,
            "the session expired {since_kill:.0?} after the kill"
        );
        ensure!(
            since_start >= SHORT - SLACK,
            "the session expired {since_start:.0?} after the start"
        );
        ensure!(
            since_start <= SHORT + TICK + MAX_DELAY,
            "the session expired only {since_start:.0?} after the start"
        );
        ensure!(is_unknown(port, abandoned)?);
        ensure!(
            is_there(&mut watcher, "/taken")?,
            "a resumed session has expired although its client pings"
        );
        Ok(())
    });
}

#[tier(interop, upstream, endurance)]
fn a_paused_server_keeps_the_sessions_of_clients_that_ping_afterwards() {
    run_scenario("leases-pause", 0, |scenario| {
        let pause = Duration::from_secs(scenario_size("PAUSE", 10, 30)?.try_into()?);
        // The original ZooKeeper fails here.
        let mut server = server(scenario, ServerProduct::Orana)?;
        let port = server.port();
        let names = (0..20).map(|number| format!("/living-{number}"));
        let living = names.map(|name| owner(port, 4_000, &name).map(|client| (name, client)));
        let mut living = living.collect::<Result<Vec<_>>>()?;
        let mut watcher = RawClient::connect(port, LONG_MS)?;
        let silent = owner(port, 4_000, "/dead")?.session();
        thread::sleep(Duration::from_secs(1));
        server.process()?.pause()?;
        thread::sleep(pause);
        server.process()?.resume()?;
        let woke = Instant::now();
        // Half of the clients ping at once, the others later but within the rest of their timeout.
        let ping = |clients: &mut [(String, RawClient)]| -> Result<()> {
            for (name, client) in clients {
                let response = client.call(&ClientRequest::Ping);
                response.with_context(|| format!("the owner of {name} after a pause of {pause:?}"))?;
            }
            Ok(())
        };
        let (early, late) = living.split_at_mut(10);
        ping(early)?;
        thread::sleep(Duration::from_millis(1_800));
        ping(early)?;
        ping(late)?;
        for (name, client) in &mut living {
            ensure!(is_there(client, name)?, "{name} is gone after a pause of {pause:?}");
        }
        eventually(Duration::from_secs(4) + TICK + MAX_DELAY, || {
            ping(&mut living)?;
            ensure!(
                !is_there(&mut watcher, "/dead")?,
                "the session of a silent client still exists"
            );
            Ok(())
        })?;
        eprintln!(
            "after a pause of {pause:?} the silent session expired {:.1?} later",
            woke.elapsed()
        );
        ensure!(is_unknown(port, silent)?);
        ping(&mut living)
    });
}

#[tier(interop, upstream)]
fn a_resumed_session_closes_its_previous_connection() {
    run_scenario("leases-move", 0, |scenario| {
        let mut server = server(scenario, ServerProduct::under_test())?;
        let port = server.port();
        let mut first = owner(port, LONG_MS, "/mine")?;
        for round in 0..3 {
            let opening = ConnectOptions::resume(4_000, first.session());
            let mut second = RawClient::open(port, &opening)?;
            ensure!(second.session() == first.session(), "another session");
            ensure!(second.connected().timeout_ms == 4_000, "{:?}", second.connected());
            ensure!(
                matches!(first.receive(WAIT_TIMEOUT), Err(RawError::Closed)),
                "the connection before move {round} is still open"
            );
            ensure!(is_there(&mut second, "/mine")?);
            first = second;
        }
        if server.product() == ServerProduct::Orana {
            server.kill()?;
            server.restart()?;
            let mut again = RawClient::open(port, &ConnectOptions::resume(LONG_MS, first.session()))?;
            ensure!(is_there(&mut again, "/mine")?);
        }
        Ok(())
    });
}

#[tier(basic, upstream)]
fn sessions_that_do_not_exist_are_rejected_with_zeros() {
    run_scenario("leases-unknown", 0, |scenario| {
        let product = ServerProduct::under_test();
        let server = server(scenario, product)?;
        let port = server.port();
        let closed = RawClient::connect(port, LONG_MS)?;
        let key = closed.session();
        closed.close()?;
        let invented = SessionKey { id: key.id + 77, ..key };
        let connector = RawConnector::new(port)?;
        for key in [key, invented, SessionKey { id: -1, ..key }] {
            for read_only in [Some(false), Some(true), None] {
                let mut connection = connector.connect_from([127, 0, 0, 1].into())?;
                let mut bytes = bytes::BytesMut::new();
                ConnectRequest {
                    protocol_version: 0,
                    last_zxid_seen: 0,
                    timeout_ms: LONG_MS,
                    session_id: key.id,
                    password: Some(&key.password),
                    read_only,
                }
                .encode(&mut bytes);
                connection.send(&bytes)?;
                let frames = connection.read_until_closed(WAIT_TIMEOUT)?;
                let [body] = frames.as_slice() else {
                    bail!("{} frames", frames.len())
                };
                let length = if read_only.is_some() { 37 } else { 36 };
                ensure!(body.len() == length, "{} bytes with {read_only:?}", body.len());
                let rejection = ConnectResponse::decode(body)?;
                ensure!(
                    rejection.timeout_ms == 0 && rejection.session_id == 0 && rejection.password == [0; 16],
                    "{rejection:?}"
                );
            }
        }
        // The server closes the connection of a client that has seen a later transaction.
        let mut ahead = connector.connect_from([127, 0, 0, 1].into())?;
        let mut bytes = connect_request(LONG_MS, None);
        bytes[8..16].copy_from_slice(&i64::MAX.to_be_bytes());
        ahead.send(&bytes)?;
        ensure!(
            ahead.read_until_closed(WAIT_TIMEOUT)?.is_empty(),
            "the server has replied"
        );
        Ok(())
    });
}

#[tier(interop, upstream)]
fn closing_a_session_deletes_its_nodes_notifies_watchers_first_and_closes_the_connection() {
    run_scenario("leases-close", 0, |scenario| {
        let mut server = server(scenario, ServerProduct::under_test())?;
        let port = server.port();
        let mut other = RawClient::connect(port, LONG_MS)?;
        let mut closing = owner(port, LONG_MS, "/one")?;
        ensure!(
            closing
                .call(&requests::create("/two", b"", NodeMode::Ephemeral))?
                .is_ok()
        );
        ensure!(
            closing
                .call(&requests::create("/stays", b"", NodeMode::Persistent))?
                .is_ok()
        );
        for client in [&mut closing, &mut other] {
            ensure!(
                client
                    .call(&ClientRequest::Exists(requests::with_watch("/one")))?
                    .is_ok()
            );
            ensure!(
                client
                    .call(&ClientRequest::Exists(requests::with_watch("/two")))?
                    .is_ok()
            );
        }
        let before = closing.queue(&requests::create("/before", b"", NodeMode::Ephemeral));
        let close = closing.queue(&ClientRequest::CloseSession);
        closing.queue(&requests::create("/after", b"", NodeMode::Persistent));
        closing.queue(&ClientRequest::Ping);
        closing.flush()?;
        let expired = ErrorCode::SessionExpired.as_i32();
        let (mut events, mut responses) = (Vec::new(), Vec::new());
        loop {
            match closing.receive(WAIT_TIMEOUT) {
                Ok(ReceivedFrame::Event(event)) => {
                    ensure!(responses.len() == 1, "an event after {responses:?}");
                    events.push(event.path);
                }
                // ZooKeeper may reply to later requests before it closes the connection.
                Ok(ReceivedFrame::Reply(response)) if response.header.err == expired && responses.contains(&close) => {}
                Ok(ReceivedFrame::Reply(response)) => {
                    ensure!(response.is_ok(), "{:?}", response.header);
                    responses.push(response.header.xid);
                }
                Err(RawError::Closed) => break,
                Err(error) => return Err(error.into()),
            }
        }
        events.sort();
        ensure!(responses == [before, close], "answers {responses:?}");
        ensure!(events == ["/one", "/two"], "events {events:?}");
        let mut notified = [
            other.next_event(WAIT_TIMEOUT)?.path,
            other.next_event(WAIT_TIMEOUT)?.path,
        ];
        notified.sort();
        ensure!(
            notified == ["/one", "/two"],
            "another client received events for {notified:?}"
        );
        ensure!(is_unknown(port, closing.session())?);
        for restarted in [false, true] {
            if restarted {
                server.kill()?;
                server.restart()?;
                other = RawClient::open(port, &ConnectOptions::resume(LONG_MS, other.session()))?;
            }
            for path in ["/one", "/two", "/before", "/after"] {
                ensure!(
                    !is_there(&mut other, path)?,
                    "{path} is there (after a restart: {restarted})"
                );
            }
            ensure!(is_there(&mut other, "/stays")?);
        }
        Ok(())
    });
}

#[tier(interop, upstream)]
fn a_session_lives_while_its_client_pings_and_survives_gaps_between_connections() {
    run_scenario("leases-alive", 0, |scenario| {
        let server = server(scenario, ServerProduct::under_test())?;
        let port = server.port();
        // A longer timeout than in other tests, as a tolerance for a busy host.
        let mut client = owner(port, 2 * SHORT_MS, "/mine")?;
        let start = Instant::now();
        while start.elapsed() < 5 * SHORT {
            thread::sleep(2 * SHORT / 3);
            client.call(&ClientRequest::Ping)?;
            let key = client.session();
            drop(client);
            thread::sleep(SHORT / 2);
            client = RawClient::open(port, &ConnectOptions::resume(2 * SHORT_MS, key))?;
            ensure!(is_there(&mut client, "/mine")?, "gone after {:?}", start.elapsed());
        }
        Ok(())
    });
}
