//! Clients that do not read, very large replies, sessions with very many nodes, and nodes with very
//! many watchers. Meanwhile the pings of other clients are answered in time and memory stays bounded. A
//! client that does not read is disconnected and logged.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use orana_tests::clients::{
    bystander::Bystanders,
    raw_client::{ConnectOptions, RawClient, RawError, ReceivedFrame, WAIT_TIMEOUT},
    raw_connection::{RawConnection, RawConnector, allow_many_descriptors, request},
    requests::{self, NodeMode},
};
use orana_tests::servers::health;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TestServer, run_scenario, scenario::eventually, tier};
use orana_wire::zookeeper::{ClientRequest, EventKind, OpCode, ServerReply, request::AddWatchRequest};

const MEGABYTE: usize = 1_000_000;
/// The server disconnects a client that accepts no data for half a minute.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
const WAIT_LIMIT: Duration = Duration::from_secs(10);

/// A server, with a client beside the misbehaving ones.
struct SlowClientScenario {
    server: TestServer,
    /// The process id of the server.
    process: u32,
    client: RawClient,
}

impl SlowClientScenario {
    fn new(scenario: &TestScenario) -> Result<SlowClientScenario> {
        SlowClientScenario::with(scenario, ServerSetup::new(ServerProduct::Orana))
    }

    fn with(scenario: &TestScenario, setup: ServerSetup) -> Result<SlowClientScenario> {
        let mut server = scenario.start_server(setup)?;
        let process = server.process()?.id();
        let client = RawClient::connect(server.port(), 40_000)?;
        Ok(SlowClientScenario {
            server,
            process,
            client,
        })
    }

    /// Creates `/large`, a node of one megabyte.
    fn create_large(&mut self) -> Result<()> {
        self.create("/large", &vec![7; MEGABYTE])
    }

    fn create(&mut self, path: &str, data: &[u8]) -> Result<()> {
        let response = self.client.call(&requests::create(path, data, NodeMode::Persistent))?;
        ensure!(response.is_ok(), "{path} was rejected with {}", response.header.err);
        Ok(())
    }

    /// A raw connection from this address with a session.
    fn connection(&self, address: Ipv4Addr) -> Result<RawConnection> {
        let mut connection = RawConnector::new(self.server.port())?.connect_from(address)?;
        connection.open_session(40_000)?;
        Ok(connection)
    }

    /// Waits for the log line about the disconnected client with this address.
    fn wait_disconnected(&self, address: Ipv4Addr, timeout: Duration) -> Result<String> {
        let peer = format!("peer={address}:");
        health::wait_for_line(self.server.log(), 0, &["WARN", "disconnected", &peer], timeout)
    }

    /// Stops the bystanders and checks that they were served.
    fn check_bystanders(&self, bystanders: Bystanders, what: impl std::fmt::Display) -> Result<()> {
        eprintln!("{what}; {}", bystanders.ensure_undisturbed()?);
        Ok(())
    }
}

/// The record of a read without a watch.
fn read_record(path: &str) -> Vec<u8> {
    let length = u32::try_from(path.len()).unwrap_or(u32::MAX).to_be_bytes();
    [&length[..], path.as_bytes(), b"\0"].concat()
}

/// Sends the same request `count` times at once.
fn send_repeatedly(connection: &mut RawConnection, count: usize, op: OpCode, record: &[u8]) -> Result<()> {
    let one = |number: usize| request(i32::try_from(number).unwrap_or(1), op.as_i32(), record);
    let all: Vec<u8> = (1..=count).flat_map(one).collect();
    connection.send(&all)
}

/// Sends writes with many in flight. All must succeed.
fn write_many(client: &mut RawClient, count: usize, mut one: impl FnMut(usize, &mut RawClient)) -> Result<()> {
    let (mut sent, mut answered) = (0, 0);
    while answered < count {
        while sent < count && sent - answered < 500 {
            one(sent, client);
            sent += 1;
        }
        client.flush()?;
        match client.receive(WAIT_TIMEOUT)? {
            ReceivedFrame::Reply(response) => {
                ensure!(
                    response.is_ok(),
                    "write {answered} was rejected with {}",
                    response.header.err
                );
                answered += 1;
            }
            ReceivedFrame::Event(event) => bail!("unexpected event: {event:?}"),
        }
    }
    Ok(())
}

/// One request that reads the same node `count` times.
fn repeated_read(path: &str, count: usize) -> Vec<u8> {
    let part = [&4i32.to_be_bytes()[..], b"\0\xff\xff\xff\xff", &read_record(path)].concat();
    let record = [&part.repeat(count)[..], b"\xff\xff\xff\xff\x01\xff\xff\xff\xff"].concat();
    request(1, OpCode::MultiRead.as_i32(), &record)
}

/// A value of `/metrics`.
fn metric(server: &TestServer, name: &str) -> Result<u64> {
    let mut stream = TcpStream::connect(server.admin())?;
    stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut page = String::new();
    stream.read_to_string(&mut page)?;
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    Ok(value
        .with_context(|| format!("no {name} in:\n{page}"))?
        .trim()
        .parse()?)
}

#[tier(interop)]
fn a_client_that_requests_a_gigabyte_and_does_not_read_is_disconnected() {
    run_scenario("slow-unread", 0, |scenario| {
        let mut setup = SlowClientScenario::new(scenario)?;
        setup.create_large()?;
        let bystanders = Bystanders::start(&setup.server)?;
        let addresses = (1..=4).map(|number| Ipv4Addr::new(127, 8, 0, number));
        let before = health::resident_mib(setup.process)?;
        let (peak, ()) = health::peak_while(setup.process, || {
            let mut slow = Vec::new();
            for address in addresses.clone() {
                let mut connection = setup.connection(address)?;
                send_repeatedly(&mut connection, 1000, OpCode::GetData, &read_record("/large"))?;
                slow.push(connection);
            }
            for address in addresses {
                eprintln!("{}", setup.wait_disconnected(address, READ_TIMEOUT + WAIT_LIMIT)?);
            }
            Ok(())
        })?;
        setup.check_bystanders(bystanders, format!("{peak} MiB at most"))?;
        ensure!(
            peak < before + 40,
            "from {before} to {peak} MiB for four clients that do not read"
        );
        health::ensure_healthy(&mut setup.server)
    });
}

#[tier(interop)]
fn a_client_that_reads_gets_all_replies_to_a_large_burst() {
    run_scenario("slow-reader", 0, |scenario| {
        let mut setup = SlowClientScenario::new(scenario)?;
        setup.create_large()?;
        let bystanders = Bystanders::start(&setup.server)?;
        let client = &mut setup.client;
        let (peak, ()) = health::peak_while(setup.process, || {
            // Writes between the reads: replies must stay in order, so reads after a write wait for it.
            let mut expected = Vec::new();
            for number in 0..300 {
                expected.push(client.queue(&requests::get_data("/large")));
                if number % 50 == 7 {
                    expected.push(client.queue(&requests::create("/small-", b"", NodeMode::PersistentSequential)));
                }
            }
            client.flush()?;
            for (nth, xid) in expected.into_iter().enumerate() {
                let ReceivedFrame::Reply(response) = client
                    .receive(WAIT_TIMEOUT)
                    .with_context(|| format!("after {nth} answers"))?
                else {
                    bail!("unexpected event");
                };
                ensure!(
                    response.is_ok() && response.header.xid == xid,
                    "{:?} instead of {xid}",
                    response.header
                );
                // A moderately slow reader.
                thread::sleep(Duration::from_millis(1));
            }
            Ok(())
        })?;
        ensure!(peak < 128, "{peak} MiB");
        // The end of the session must not overtake earlier replies.
        let mut expected: Vec<i32> = (0..100).map(|_| client.queue(&requests::get_data("/large"))).collect();
        expected.push(client.queue(&ClientRequest::CloseSession));
        client.flush()?;
        thread::sleep(Duration::from_millis(300));
        for (nth, xid) in expected.into_iter().enumerate() {
            let response = client
                .receive(WAIT_TIMEOUT)
                .with_context(|| format!("after {nth} answers"))?;
            ensure!(
                matches!(&response, ReceivedFrame::Reply(response) if response.header.xid == xid),
                "not {xid}: {response:.60?}"
            );
        }
        ensure!(matches!(client.receive(WAIT_TIMEOUT), Err(RawError::Closed)));
        setup.check_bystanders(bystanders, format!("{peak} MiB at most"))?;
        health::ensure_healthy(&mut setup.server)
    });
}

#[tier(interop)]
fn a_request_for_the_same_megabyte_ten_thousand_times_costs_its_sender_the_connection() {
    run_scenario("slow-multi", 0, |scenario| {
        let mut setup = SlowClientScenario::new(scenario)?;
        setup.create_large()?;
        let bystanders = Bystanders::start(&setup.server)?;
        let address = Ipv4Addr::new(127, 8, 3, 1);
        let mut slow = setup.connection(address)?;
        slow.send(&repeated_read("/large", 10_000))?;
        setup.wait_disconnected(address, WAIT_LIMIT)?;
        let peak = health::peak_mib(setup.process)?;
        setup.check_bystanders(bystanders, format!("{peak} MiB at most"))?;
        ensure!(peak < 300, "{peak} MiB");
        health::ensure_healthy(&mut setup.server)
    });
}

#[tier(interop)]
fn clients_that_do_not_read_are_disconnected_at_the_total_limit() {
    run_scenario("slow-together", 0, |scenario| {
        const READERS: usize = 50;
        const LIMIT: u64 = 64 << 20;
        let setup = ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "max-unread-bytes", "64MiB");
        let mut setup = SlowClientScenario::with(scenario, setup)?;
        setup.create_large()?;
        let before = health::resident_mib(setup.process)?;
        let bystanders = Bystanders::start(&setup.server)?;
        let wait_disconnected = |setup: &SlowClientScenario| {
            health::lines(setup.server.log(), 0, &["`max-unread-bytes`", "127.8.4."]).len()
        };
        let (peak, slow) = health::peak_while(setup.process, || {
            let mut slow = Vec::new();
            for number in 1..=READERS {
                let mut connection = setup.connection(Ipv4Addr::new(127, 8, 4, u8::try_from(number)?))?;
                // Each client is far below the limit of a connection, and the sockets hold a part of
                // the data.
                connection.send(&repeated_read("/large", 12))?;
                slow.push(connection);
            }
            eventually(WAIT_LIMIT, || {
                let answered = metric(&setup.server, "orana_zookeeper_requests_total")?;
                ensure!(answered > 2 * READERS as u64, "only {answered} requests so far");
                let unread = metric(&setup.server, "orana_zookeeper_unread_bytes")?;
                ensure!(unread <= LIMIT, "{unread} bytes are unread");
                ensure!(wait_disconnected(&setup) > 0, "no client was disconnected");
                Ok(())
            })?;
            Ok(slow)
        })?;
        let unread = metric(&setup.server, "orana_zookeeper_unread_bytes")?;
        let gone = wait_disconnected(&setup);
        setup.check_bystanders(
            bystanders,
            format!("{gone} of {READERS} clients were disconnected, {unread} bytes wait for the others, {before} MiB before, {peak} MiB at most"),
        )?;
        // As many clients as possible stay connected: memory that other clients have released must not
        // count.
        ensure!(
            gone < READERS && unread > LIMIT / 2,
            "{gone} clients were disconnected, {unread} bytes remain"
        );
        ensure!(peak < before + 220, "{before} MiB before, {peak} MiB at most");
        drop(slow);
        eventually(WAIT_LIMIT, || {
            let unread = metric(&setup.server, "orana_zookeeper_unread_bytes")?;
            ensure!(unread == 0, "{unread} unread bytes remain without a client");
            Ok(())
        })?;
        health::ensure_healthy(&mut setup.server)
    });
}

#[tier(interop)]
fn a_very_long_list_of_children_is_encoded_once_and_delays_no_client() {
    run_scenario("slow-children", 0, |scenario| {
        const CHILDREN: usize = 50_000;
        let mut setup = SlowClientScenario::new(scenario)?;
        setup.create("/many", b"")?;
        write_many(&mut setup.client, CHILDREN, |number, client| {
            let path = format!("/many/{number:0300}");
            client.queue(&requests::create(&path, b"", NodeMode::Persistent));
        })?;
        let before = health::resident_mib(setup.process)?;
        let bystanders = Bystanders::start(&setup.server)?;
        let addresses = (1..=20).map(|number| Ipv4Addr::new(127, 8, 1, number));
        let (peak, ()) = health::peak_while(setup.process, || {
            let mut slow = Vec::new();
            for address in addresses.clone() {
                let mut connection = setup.connection(address)?;
                send_repeatedly(&mut connection, 10, OpCode::GetChildren2, &read_record("/many"))?;
                slow.push(connection);
            }
            for _ in 0..5 {
                let request = requests::get_children("/many");
                let response = setup.client.call(&request)?;
                let ServerReply::ChildrenStat(names, stat) = response.reply(request.op())? else {
                    bail!("another answer")
                };
                ensure!(
                    names.len() == CHILDREN && stat.num_children == 50_000,
                    "{} names",
                    names.len()
                );
                // Each change invalidates the encoded list.
                ensure!(setup.client.call(&requests::set_data("/many", b"touched"))?.is_ok());
            }
            for address in addresses {
                setup.wait_disconnected(address, READ_TIMEOUT + WAIT_LIMIT)?;
            }
            Ok(())
        })?;
        setup.check_bystanders(bystanders, format!("{before} MiB before, {peak} MiB at most"))?;
        ensure!(peak < before + 200, "{before} MiB before, {peak} MiB at most");
        health::ensure_healthy(&mut setup.server)
    });
}

#[tier(interop)]
fn a_session_with_twenty_thousand_nodes_ends_without_delaying_others_and_before_a_restart() {
    run_scenario("slow-ephemerals", 0, |scenario| {
        const NODES: usize = 20_000;
        let mut setup = SlowClientScenario::new(scenario)?;
        let port = setup.server.port();
        setup.create("/own", b"")?;
        for (round, closes) in [(0, true), (1, false)] {
            let mut owner = RawClient::connect(port, 4_000)?;
            write_many(&mut owner, NODES, |number, client| {
                let path = format!("/own/{number:0200}");
                client.queue(&requests::create(&path, b"owned", NodeMode::Ephemeral));
            })?;
            ensure!(count(&mut setup.client)? == NODES as i32);
            let watch = ClientRequest::AddWatch(AddWatchRequest {
                path: Some("/own".into()),
                mode: 1,
            });
            ensure!(setup.client.call(&watch)?.is_ok());
            let bystanders = Bystanders::start(&setup.server)?;
            let start = Instant::now();
            if closes {
                owner.close()?;
            } else {
                drop(owner);
            }
            for number in 0..NODES {
                let event = setup
                    .client
                    .next_event(WAIT_TIMEOUT)
                    .with_context(|| format!("after {number} events"))?;
                ensure!(event.kind == EventKind::NodeDeleted, "{event:?}");
            }
            setup.check_bystanders(
                bystanders,
                format!("{NODES} ephemerals went within {:.1?}", start.elapsed()),
            )?;
            ensure!(count(&mut setup.client)? == 0);
            let again = setup.client.session();
            if round == 0 {
                setup.server.kill()?;
            } else {
                setup.server.terminate()?;
            }
            let took = setup.server.restart()?;
            setup.client = RawClient::open(port, &ConnectOptions::resume(20_000, again))?;
            eprintln!("started again in {took:.0?}");
            ensure!(
                count(&mut setup.client)? == 0,
                "the nodes exist again after the restart"
            );
        }
        health::ensure_healthy(&mut setup.server)
    });
}

fn count(client: &mut RawClient) -> Result<i32> {
    let request = requests::exists("/own");
    match client.call(&request)?.reply(request.op())? {
        ServerReply::Stat(stat) => Ok(stat.num_children),
        other => bail!("{other:?}"),
    }
}

#[tier(interop)]
fn a_thousand_watchers_of_one_node_do_not_delay_other_clients() {
    run_scenario("slow-watchers", 0, |scenario| {
        const WATCHERS: usize = 1000;
        allow_many_descriptors(WATCHERS as u64 + 200)?;
        let mut setup = SlowClientScenario::new(scenario)?;
        let port = setup.server.port();
        setup.create("/hot", b"0")?;
        let watchers = (0..WATCHERS).map(|_| RawClient::connect(port, 40_000));
        let mut watchers = watchers.collect::<Result<Vec<_>, _>>()?;
        let bystanders = Bystanders::start(&setup.server)?;
        let mut slowest = Duration::ZERO;
        for round in 0..10u8 {
            for watcher in &mut watchers {
                watcher.send(&ClientRequest::GetData(requests::with_watch("/hot")))?;
            }
            for watcher in &mut watchers {
                let ReceivedFrame::Reply(response) = watcher.receive(WAIT_TIMEOUT)? else {
                    bail!("unexpected event")
                };
                ensure!(response.is_ok());
            }
            let start = Instant::now();
            ensure!(setup.client.call(&requests::set_data("/hot", &[round]))?.is_ok());
            for watcher in &mut watchers {
                let event = watcher.next_event(WAIT_TIMEOUT)?;
                ensure!(
                    event.kind == EventKind::NodeDataChanged && event.path == "/hot",
                    "{event:?}"
                );
            }
            slowest = slowest.max(start.elapsed());
        }
        let resident = health::resident_mib(setup.process)?;
        setup.check_bystanders(
            bystanders,
            format!("{WATCHERS} watchers were notified within {slowest:.1?}, {resident} MiB"),
        )?;
        let peak = health::peak_mib(setup.process)?;
        ensure!(peak < 128, "{peak} MiB");
        health::ensure_healthy(&mut setup.server)
    });
}

#[tier(interop)]
fn watchers_that_do_not_read_do_not_delay_other_watchers_of_the_node() {
    run_scenario("slow-mixed", 0, |scenario| {
        const READERS: usize = 80;
        const CHANGES: usize = 3000;
        allow_many_descriptors(2 * READERS as u64 + 200)?;
        let mut setup = SlowClientScenario::new(scenario)?;
        let path = format!("/{}", "x".repeat(2000));
        setup.create(&path, b"0")?;
        let watch = ClientRequest::AddWatch(AddWatchRequest {
            path: Some(path.as_str().into()),
            mode: 0,
        });
        let mut clients = Vec::new();
        for _ in 0..READERS + 8 {
            let mut client = RawClient::connect(setup.server.port(), 40_000)?;
            ensure!(client.call(&watch)?.is_ok());
            clients.push(client);
        }
        // These eight clients do not read. At first the sockets hold their events, then the queues of
        // the server.
        let slow = clients.split_off(READERS);
        let bystanders = Bystanders::start(&setup.server)?;
        let unread = thread::scope(|scope| {
            let read_record = clients.chunks_mut(READERS / 4).map(|part| {
                scope.spawn(move || -> Result<()> {
                    for change in 0..CHANGES {
                        for client in &mut *part {
                            let event = client
                                .next_event(WAIT_TIMEOUT)
                                .with_context(|| format!("after {change} events"))?;
                            ensure!(event.kind == EventKind::NodeDataChanged, "{event:?}");
                        }
                    }
                    Ok(())
                })
            });
            let read_record: Vec<_> = read_record.collect();
            write_many(&mut setup.client, CHANGES, |_, client| {
                client.queue(&requests::set_data(&path, b"x"));
            })?;
            for part in read_record {
                part.join()
                    .map_err(|_| anyhow::anyhow!("a reading thread panicked"))??;
            }
            metric(&setup.server, "orana_zookeeper_unread_bytes")
        })?;
        setup.check_bystanders(
            bystanders,
            format!("{CHANGES} changes, {unread} bytes wait for slow clients"),
        )?;
        ensure!(
            unread > MEGABYTE as u64,
            "the sockets of the slow clients hold all events"
        );
        // They receive all events in order once they read.
        for mut client in slow {
            for change in 0..CHANGES {
                client
                    .next_event(WAIT_TIMEOUT)
                    .with_context(|| format!("after {change} events"))?;
            }
            ensure!(client.call(&ClientRequest::Ping)?.is_ok());
        }
        health::ensure_healthy(&mut setup.server)
    });
}

#[tier(interop)]
fn a_watcher_that_does_not_read_its_events_is_disconnected_at_its_limit() {
    run_scenario("slow-events", 0, |scenario| {
        let setup = ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "max-out-queue-bytes", "1MiB");
        let mut setup = SlowClientScenario::with(scenario, setup)?;
        let before = health::peak_mib(setup.process)?;
        let address = Ipv4Addr::new(127, 8, 2, 1);
        let mut slow = setup.connection(address)?;
        let path = format!("/{}", "x".repeat(2000));
        let watch = [&read_record(&path)[..path.len() + 4], &0i32.to_be_bytes()].concat();
        slow.send(&request(1, OpCode::AddWatch.as_i32(), &watch))?;
        slow.read_frame(WAIT_TIMEOUT)?;
        setup.create(&path, b"")?;
        let bystanders = Bystanders::start(&setup.server)?;
        let start = Instant::now();
        let mut writes = 0;
        while health::lines(setup.server.log(), 0, &["WARN", &format!("peer={address}:")]).is_empty() {
            write_many(&mut setup.client, 500, |_, client| {
                client.queue(&requests::set_data(&path, b"x"));
            })?;
            writes += 500;
            ensure!(
                start.elapsed() < Duration::from_secs(20),
                "the client is still connected after {writes} events"
            );
        }
        setup.check_bystanders(bystanders, format!("disconnected after {writes} events"))?;
        slow.read_until_closed(WAIT_TIMEOUT)?;
        let peak = health::peak_mib(setup.process)?;
        ensure!(peak < before + 40, "from {before} to {peak} MiB");
        eventually(WAIT_LIMIT, || {
            ensure!(setup.server.four_letter_word("wchs")?.contains("Total watches:0"));
            Ok(())
        })?;
        health::ensure_healthy(&mut setup.server)
    });
}
