//! Malformed and hostile input only affects its sender. The sender gets an error or the end of its
//! connection, the server logs one line with its address, and other clients do not notice.

use std::{
    net::Ipv4Addr,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::{
    bystander::Bystanders,
    raw_client::RawClient,
    raw_connection::{RawConnector, allow_many_descriptors, connect_request, frame, request},
    requests::{self, NodeMode},
};
use orana_tests::faults::malformed::{ExpectedReaction, bad_first_frames, bad_requests};
use orana_tests::servers::health;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TestServer, run_scenario, tier};
use orana_wire::zookeeper::{ConnectResponse, ErrorCode, OpCode};

/// Limit until the server closes a connection.
const REACTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The handshake timeout of the server.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of the server for incomplete requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum resident memory of the server in MiB.
const MAX_MEMORY_MIB: u64 = 96;

fn server(scenario: &TestScenario) -> Result<TestServer> {
    let handshake = format!("{}s", HANDSHAKE_TIMEOUT.as_secs());
    scenario.start_server(ServerSetup::new(ServerProduct::Orana).setting(
        ServerProduct::Orana,
        "handshake-timeout",
        &handshake,
    ))
}

fn address(number: usize) -> Ipv4Addr {
    let [high, low] = u16::try_from(number).unwrap_or(u16::MAX).to_be_bytes();
    Ipv4Addr::new(127, 7, high, low)
}

fn wait_for_warning(server: &TestServer, address: Ipv4Addr) -> Result<()> {
    let peer = format!("peer={address}:");
    health::wait_for_line(server.log(), 0, &["WARN", &peer], REACTION_TIMEOUT).map(drop)
}

#[tier(interop)]
fn malformed_input_is_answered_with_an_error_or_a_close_and_logged_with_the_address() {
    run_scenario("hostile-malformed", 0, |scenario| {
        let mut server = server(scenario)?;
        let process = server.process()?.id();
        let bystanders = Bystanders::start(&server)?;
        let connector = RawConnector::new(server.port())?;
        let mut number = 0;
        for (what, bytes) in bad_first_frames() {
            number += 1;
            let mut connection = connector.connect_from(address(number))?;
            connection.send(&bytes)?;
            let frames = connection
                .read_until_closed(REACTION_TIMEOUT)
                .with_context(|| format!("{what}, before a session"))?;
            ensure!(
                frames.is_empty(),
                "{what}, before a session, was answered with {frames:?}"
            );
            wait_for_warning(&server, address(number)).with_context(|| format!("{what}, before a session"))?;
        }
        for (what, bytes, reaction) in bad_requests() {
            number += 1;
            let mut connection = connector.connect_from(address(number))?;
            connection.open_session(4000)?;
            connection.send(&bytes)?;
            connection.send(&request(-2, OpCode::Ping.as_i32(), b""))?;
            let check_reaction = || -> Result<()> {
                match reaction {
                    ExpectedReaction::Error(code) | ExpectedReaction::PlainError(code) => {
                        let response = connection.read_frame(REACTION_TIMEOUT)?;
                        ensure!(error_of(&response) == Some(code), "responded with {response:?}");
                        let ping = connection.read_frame(REACTION_TIMEOUT)?;
                        ensure!(error_of(&ping) == Some(ErrorCode::Ok), "the ping after it: {ping:?}");
                    }
                    ExpectedReaction::ErrorAndClose(code) => {
                        let frames = connection.read_until_closed(REACTION_TIMEOUT)?;
                        ensure!(frames.len() == 1, "{} answers", frames.len());
                        ensure!(
                            frames.first().and_then(|frame| error_of(frame)) == Some(code),
                            "{frames:?}"
                        );
                    }
                    ExpectedReaction::Close => {
                        let frames = connection.read_until_closed(REACTION_TIMEOUT)?;
                        ensure!(frames.is_empty(), "responded with {frames:?}");
                    }
                }
                match reaction {
                    ExpectedReaction::PlainError(_) => Ok(()),
                    _ => wait_for_warning(&server, address(number)),
                }
            };
            let mut check_reaction = check_reaction;
            check_reaction().with_context(|| format!("{what}, within a session"))?;
        }
        eprintln!("{number} kinds of bad input; {}", bystanders.ensure_undisturbed()?);
        ensure!(
            health::peak_mib(process)? < MAX_MEMORY_MIB,
            "the server used {} MiB",
            health::peak_mib(process)?
        );
        health::ensure_healthy(&mut server)
    });
}

fn error_of(reply: &[u8]) -> Option<ErrorCode> {
    let code = reply.get(12..16)?.try_into().ok()?;
    ErrorCode::from_i32(i32::from_be_bytes(code))
}

#[tier(interop)]
fn a_wrong_password_gets_no_session_and_does_not_disturb_the_owner() {
    run_scenario("hostile-password", 0, |scenario| {
        let mut server = server(scenario)?;
        let mut owner = RawClient::connect(server.port(), 10_000)?;
        ensure!(
            owner
                .call(&requests::create("/mine", b"", NodeMode::Ephemeral))?
                .is_ok()
        );
        let connector = RawConnector::new(server.port())?;
        for number in 1..=20 {
            let mut key = owner.session();
            key.password[number % 16] ^= 1;
            let mut connection = connector.connect_from(address(number))?;
            connection.send(&connect_request(10_000, Some(key)))?;
            let frames = connection.read_until_closed(REACTION_TIMEOUT)?;
            let rejection = ConnectResponse::decode(frames.first().context("no response")?)?;
            ensure!(rejection.is_rejected() && frames.len() == 1, "{rejection:?}");
            wait_for_warning(&server, address(number))?;
            ensure!(
                owner.call(&requests::exists("/mine"))?.is_ok(),
                "the node of the owner is missing"
            );
        }
        health::ensure_healthy(&mut server)
    });
}

#[tier(interop)]
fn a_client_that_sends_one_byte_per_second_is_disconnected_after_the_handshake_timeout() {
    run_scenario("hostile-slow", 0, |scenario| {
        let mut server = server(scenario)?;
        let connector = RawConnector::new(server.port())?;
        let mut slow = connector.connect_from(address(1))?;
        let mut half = connector.connect_from(address(2))?;
        let mut silent = connector.connect_from(address(3))?;
        let start = Instant::now();
        let hello = connect_request(4000, None);
        half.send(hello.get(..20).context("half of the request")?)?;
        for byte in &hello {
            slow.send(&[*byte])?;
            if start.elapsed() > HANDSHAKE_TIMEOUT + Duration::from_secs(1) {
                break;
            }
            thread::sleep(Duration::from_secs(1));
        }
        for (number, connection) in [(1, &mut slow), (2, &mut half), (3, &mut silent)] {
            ensure!(
                connection.read_until_closed(REACTION_TIMEOUT)?.is_empty(),
                "connection {number} received a reply"
            );
            wait_for_warning(&server, address(number))?;
        }
        ensure!(
            start.elapsed() < HANDSHAKE_TIMEOUT + REACTION_TIMEOUT,
            "they were disconnected only after {:?}",
            start.elapsed()
        );
        health::ensure_healthy(&mut server)
    });
}

#[tier(interop)]
fn ten_thousand_unresponsive_connections_do_not_affect_other_clients() {
    run_scenario("hostile-unresponsive", 0, |scenario| {
        const CONNECTIONS: usize = 10_000;
        const ADDRESSES: usize = 50;
        allow_many_descriptors(CONNECTIONS as u64 + 200)?;
        let mut server = server(scenario)?;
        let process = server.process()?.id();
        let (before, open) = (health::resident_mib(process)?, health::descriptors(process)?);
        let bystanders = Bystanders::start(&server)?;
        let connector = RawConnector::new(server.port())?;
        let silent = (0..CONNECTIONS).map(|number| connector.connect_from(address(number % ADDRESSES)));
        let mut silent = silent.collect::<Result<Vec<_>>>()?;
        let mut guest = RawClient::connect(server.port(), 10_000).context("among 10,000 silent connections")?;
        ensure!(guest.call(&requests::exists("/"))?.is_ok());
        let during = health::resident_mib(process)?;
        for connection in &mut silent {
            ensure!(
                connection
                    .read_until_closed(HANDSHAKE_TIMEOUT + REACTION_TIMEOUT)?
                    .is_empty()
            );
        }
        health::wait_for_descriptors(process, open + 10, REACTION_TIMEOUT)?;
        eprintln!(
            "{before} MiB before, {during} MiB with {CONNECTIONS}; {}",
            bystanders.ensure_undisturbed()?
        );
        ensure!(
            during < before + MAX_MEMORY_MIB,
            "{before} MiB before, {during} MiB with {CONNECTIONS}"
        );
        // The log names only some of so many addresses.
        health::wait_for_line(server.log(), 0, &["WARN", "handshake-timeout"], REACTION_TIMEOUT)?;
        let lines = health::lines(server.log(), 0, &["WARN"]).len();
        ensure!(lines <= 3 * ADDRESSES, "{lines} lines about {ADDRESSES} addresses");
        health::ensure_healthy(&mut server)
    });
}

#[tier(interop)]
fn a_flood_of_malformed_frames_neither_fills_the_log_nor_slows_the_server() {
    run_scenario("hostile-flood", 0, |scenario| {
        let mut server = server(scenario)?;
        let process = server.process()?.id();
        let port = server.port();
        let bystanders = Bystanders::start(&server)?;
        let (over, sent) = (AtomicBool::new(false), AtomicUsize::new(0));
        thread::scope(|scope| -> Result<()> {
            let floods: Vec<_> = (0..2)
                .map(|number| {
                    let (over, sent) = (&over, &sent);
                    scope.spawn(move || -> Result<()> {
                        let connector = RawConnector::new(port)?;
                        while !over.load(Ordering::Relaxed) {
                            let mut connection = connector.connect_from(address(number))?;
                            if number == 0 {
                                connection.send(&frame(-1, &[0x41; 2000]))?;
                            } else {
                                connection.open_session(4000)?;
                                connection.send(&request(1, 12345, &[0; 500]).repeat(100))?;
                            }
                            connection.read_until_closed(REACTION_TIMEOUT)?;
                            sent.fetch_add(1, Ordering::Relaxed);
                        }
                        Ok(())
                    })
                })
                .collect();
            thread::sleep(Duration::from_secs(4));
            over.store(true, Ordering::Relaxed);
            floods
                .into_iter()
                .try_for_each(|flood| flood.join().unwrap_or_else(|_| Ok(())))
        })?;
        let lines = health::lines(server.log(), 0, &["WARN", "peer="]).len();
        let sent = sent.into_inner();
        eprintln!(
            "{sent} bad connections, {lines} lines; {}",
            bystanders.ensure_undisturbed()?
        );
        ensure!(sent > 100, "only {sent} bad connections");
        ensure!(
            (2..=6).contains(&lines),
            "{lines} lines about {sent} bad connections of two addresses"
        );
        ensure!(
            health::peak_mib(process)? < MAX_MEMORY_MIB,
            "the server used {} MiB",
            health::peak_mib(process)?
        );
        health::ensure_healthy(&mut server)
    });
}

#[tier(interop)]
fn requests_of_the_maximum_size_do_not_delay_other_clients() {
    run_scenario("hostile-large", 0, |scenario| {
        let mut server = server(scenario)?;
        let process = server.process()?.id();
        let connector = RawConnector::new(server.port())?;
        let room = 1_000_000;
        let many_watches = {
            let paths = b"\0\0\0\x02/x".repeat(room / 6);
            let count = i32::try_from(room / 6)?.to_be_bytes();
            [&[0; 8][..], &count, &paths, &[0; 8]].concat()
        };
        let many_checks = {
            let one = [
                &13i32.to_be_bytes()[..],
                b"\0\xff\xff\xff\xff",
                b"\0\0\0\x01/",
                b"\xff\xff\xff\xff",
            ]
            .concat();
            [
                one.repeat(room / one.len()),
                b"\xff\xff\xff\xff\x01\xff\xff\xff\xff".to_vec(),
            ]
            .concat()
        };
        let long_path = [&i32::try_from(room)?.to_be_bytes()[..], &b"/a".repeat(room / 2), b"\0"].concat();
        for (op, record) in [
            (OpCode::SetWatches, &many_watches),
            (OpCode::Multi, &many_checks),
            (OpCode::Exists, &long_path),
            (OpCode::GetChildren2, &long_path),
        ] {
            let mut all = request(5, op.as_i32(), record).repeat(10);
            all.extend(request(6, OpCode::CloseSession.as_i32(), b""));
            let bystanders = Bystanders::start(&server)?;
            let start = Instant::now();
            let mut connection = connector.connect_from(address(1))?;
            connection.open_session(10_000)?;
            let frames = connection
                .exchange(&all, Duration::from_secs(30))
                .with_context(|| format!("{op:?}"))?;
            ensure!(frames.len() >= 11, "{op:?}: {} answers", frames.len());
            let took = start.elapsed();
            let report = bystanders.ensure_undisturbed().with_context(|| format!("{op:?}"))?;
            eprintln!("ten of {op:?} took {took:.1?}; {report}");
        }
        ensure!(
            health::peak_mib(process)? < 2 * MAX_MEMORY_MIB,
            "the server used {} MiB",
            health::peak_mib(process)?
        );
        health::ensure_healthy(&mut server)
    });
}

#[tier(interop)]
fn connections_beyond_the_limits_are_rejected_and_logged() {
    run_scenario("hostile-limits", 0, |scenario| {
        let setup = ServerSetup::new(ServerProduct::Orana)
            .setting(ServerProduct::Orana, "max-connections", "20")
            .setting(ServerProduct::Orana, "max-connections-per-address", "5");
        let mut server = scenario.start_server(setup)?;
        let connector = RawConnector::new(server.port())?;
        let mut held = Vec::new();
        for number in 0..5 {
            let mut connection = connector.connect_from(address(1))?;
            connection
                .open_session(10_000)
                .with_context(|| format!("connection {number}"))?;
            held.push(connection);
        }
        ensure!(
            connector
                .connect_from(address(1))?
                .read_until_closed(REACTION_TIMEOUT)?
                .is_empty()
        );
        health::wait_for_line(
            server.log(),
            0,
            &["WARN", "`max-connections-per-address` (5)"],
            REACTION_TIMEOUT,
        )?;
        for number in 0..15 {
            let mut connection = connector.connect_from(address(2 + number))?;
            connection
                .open_session(10_000)
                .with_context(|| format!("connection of another address {number}"))?;
            held.push(connection);
        }
        ensure!(
            connector
                .connect_from(address(50))?
                .read_until_closed(REACTION_TIMEOUT)?
                .is_empty()
        );
        health::wait_for_line(server.log(), 0, &["WARN", "`max-connections` (20)"], REACTION_TIMEOUT)?;
        held.clear();
        orana_tests::scenario::eventually(REACTION_TIMEOUT, || {
            connector.connect_from(address(1))?.open_session(10_000).map(drop)
        })?;
        health::ensure_healthy(&mut server)
    });
}

#[tier(interop)]
fn incomplete_requests_cost_their_senders_the_connection_and_affect_no_other_client() {
    run_scenario("hostile-unfinished", 0, |scenario| {
        const SENDERS: usize = 150;
        let mut server = server(scenario)?;
        let process = server.process()?.id();
        let mut honest = RawClient::connect(server.port(), 10_000)?;
        let data = vec![7; 500_000];
        ensure!(
            honest
                .call(&requests::create("/large", &data, NodeMode::Persistent))?
                .is_ok()
        );
        let bystanders = Bystanders::start(&server)?;
        let connector = RawConnector::new(server.port())?;
        let mut senders = Vec::new();
        for number in 0..SENDERS {
            let mut sender = connector.connect_from(address(number))?;
            sender.open_session(40_000)?;
            sender.send(&frame(1_000_000, &vec![0; 900_000]))?;
            senders.push(sender);
            let response = honest.call(&requests::set_data("/large", &data));
            let response = response.with_context(|| format!("beside {} requests that never end", number + 1))?;
            ensure!(response.is_ok());
        }
        eprintln!(
            "{} MiB at most beside {SENDERS} requests that never end; {}",
            health::peak_mib(process)?,
            bystanders.ensure_undisturbed()?
        );
        ensure!(
            health::peak_mib(process)? < 2 * MAX_MEMORY_MIB,
            "the server used {} MiB",
            health::peak_mib(process)?
        );
        for (number, sender) in senders.iter_mut().enumerate() {
            sender
                .read_until_closed(REQUEST_TIMEOUT + REACTION_TIMEOUT)
                .with_context(|| format!("hog {number}"))?;
        }
        health::wait_for_line(server.log(), 0, &["WARN", "max-received-bytes"], REACTION_TIMEOUT)?;
        health::ensure_healthy(&mut server)
    });
}
