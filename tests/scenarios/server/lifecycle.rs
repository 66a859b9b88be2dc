//! Start, rejected start and end of the server.

use std::{
    fs::{self, OpenOptions},
    io::{Seek, SeekFrom, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use orana_tests::clients::{
    raw_client::{RawClient, RawError, ReceivedFrame},
    raw_connection::{RawConnector, request},
    requests::{self, NodeMode},
};
use orana_tests::host::{paths, process::Signal};
use orana_tests::servers::health;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TestServer, run_scenario, tier};
use orana_wire::zookeeper::OpCode;

/// Limit for an orderly shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

fn orana() -> ServerSetup {
    ServerSetup::new(ServerProduct::Orana)
}

/// Creates nodes with many requests in flight until the connection ends. Returns the number of
/// acknowledged writes.
fn write_until_the_end(port: u16, name: &str) -> Result<usize> {
    let mut client = RawClient::connect(port, 20_000)?;
    let (mut sent, mut acknowledged) = (0, 0);
    loop {
        while sent - acknowledged < 64 {
            client.queue(&requests::create(
                &format!("/{name}-{sent}"),
                &[b'x'; 200],
                NodeMode::Persistent,
            ));
            sent += 1;
        }
        // Replies that arrived before a failure still count.
        let _ = client.flush();
        match client.receive(Duration::from_secs(10)) {
            Ok(ReceivedFrame::Reply(response)) => {
                ensure!(response.is_ok(), "{name}-{acknowledged}: {:?}", response.header);
                acknowledged += 1;
            }
            Ok(ReceivedFrame::Event(event)) => return Err(anyhow!("{event:?}")),
            Err(RawError::Closed) => return Ok(acknowledged),
            Err(error) => return Err(error.into()),
        }
    }
}

#[tier(interop)]
fn sigterm_ends_a_busy_server_within_seconds_and_no_acknowledged_write_is_lost() {
    run_scenario("life-term", 0, |scenario| {
        let mut server = scenario.start_server(orana())?;
        let port = server.port();
        let written = [const { AtomicUsize::new(0) }; 4];
        let took = thread::scope(|scope| -> Result<Duration> {
            let writers: Vec<_> = (0..4)
                .map(|number| {
                    let written = &written[number];
                    scope.spawn(move || -> Result<()> {
                        let acknowledged = write_until_the_end(port, &format!("w{number}"))?;
                        written.store(acknowledged, Ordering::Relaxed);
                        Ok(())
                    })
                })
                .collect();
            thread::sleep(Duration::from_millis(700));
            let start = Instant::now();
            server.process()?.signal(Signal::TERM)?;
            let status = server.wait(SHUTDOWN_TIMEOUT)?;
            let took = start.elapsed();
            ensure!(status.code() == Some(0), "the server ended with {status}");
            for writer in writers {
                writer.join().map_err(|_| anyhow!("a writer thread panicked"))??;
            }
            Ok(took)
        })?;
        let written = written.map(AtomicUsize::into_inner);
        ensure!(written.iter().all(|count| *count > 100), "{written:?}");
        eprintln!("ended {took:.1?} after the signal, {written:?} writes acknowledged");
        server.restart()?;
        let mut client = RawClient::connect(port, 20_000)?;
        for (number, count) in written.into_iter().enumerate() {
            for nth in 0..count {
                let path = format!("/w{number}-{nth}");
                client.queue(&requests::exists(&path));
                if nth % 200 == 199 || nth + 1 == count {
                    client.flush()?;
                    for _ in 0..nth % 200 + 1 {
                        let ReceivedFrame::Reply(response) = client.receive(SHUTDOWN_TIMEOUT)? else {
                            return Err(anyhow!("unexpected event"));
                        };
                        ensure!(response.is_ok(), "an acknowledged write up to {path} is missing");
                    }
                }
            }
        }
        health::ensure_no_panic(server.log())
    });
}

/// A server that has received SIGTERM and waits for a client that does not read its replies.
fn shutdown_with_unread_replies(
    scenario: &TestScenario,
) -> Result<(TestServer, orana_tests::clients::raw_connection::RawConnection)> {
    let mut server = scenario.start_server(orana())?;
    let mut client = RawClient::connect(server.port(), 20_000)?;
    ensure!(
        client
            .call(&requests::create("/large", &[7; 1_000_000], NodeMode::Persistent))?
            .is_ok()
    );
    let mut slow = RawConnector::new(server.port())?.connect_from([127, 0, 0, 1].into())?;
    slow.open_session(20_000)?;
    let read = request(1, OpCode::GetData.as_i32(), b"\0\0\0\x06/large\0");
    slow.send(&read.repeat(100))?;
    thread::sleep(Duration::from_millis(200));
    server.process()?.signal(Signal::TERM)?;
    Ok((server, slow))
}

#[tier(interop)]
fn a_client_that_does_not_read_cannot_prevent_the_shutdown() {
    run_scenario("life-held", 0, |scenario| {
        let start = Instant::now();
        let (mut server, slow) = shutdown_with_unread_replies(scenario)?;
        let status = server.wait(SHUTDOWN_TIMEOUT)?;
        eprintln!("ended {:.1?} after the start of all", start.elapsed());
        ensure!(status.code() == Some(0), "the server ended with {status}");
        drop(slow);
        health::ensure_no_panic(server.log())
    });
}

#[tier(interop)]
fn a_second_signal_ends_the_server_at_once() {
    run_scenario("life-twice", 0, |scenario| {
        let (mut server, slow) = shutdown_with_unread_replies(scenario)?;
        thread::sleep(Duration::from_millis(200));
        ensure!(
            server.process()?.exit_status()?.is_none(),
            "the server did not wait for the client"
        );
        let start = Instant::now();
        server.process()?.signal(Signal::TERM)?;
        let status = server.wait(SHUTDOWN_TIMEOUT)?;
        // A server that ends without the second signal exits with 0.
        ensure!(status.code() == Some(143), "the server ended with {status}");
        eprintln!("ended {:.1?} after the second signal", start.elapsed());
        drop(slow);
        server.restart()?;
        let mut client = RawClient::connect(server.port(), 20_000)?;
        ensure!(client.call(&requests::exists("/large"))?.is_ok());
        Ok(())
    });
}

#[tier(interop)]
fn a_second_process_on_the_same_data_names_the_first_one() {
    run_scenario("life-two", 0, |scenario| {
        let mut server = scenario.start_server(orana())?;
        let owner = server.process()?.id();
        let data = server.data();
        let rejected = rejection(scenario, &data)?;
        ensure!(
            rejected.contains(&format!("`{}` is in use by process {owner}", data.display())),
            "{rejected}"
        );
        // The first process is unaffected, and the lock of a dead process does not block a start.
        let mut client = RawClient::connect(server.port(), 20_000)?;
        ensure!(
            client
                .call(&requests::create("/still", b"", NodeMode::Persistent))?
                .is_ok()
        );
        server.kill()?;
        scenario.start_server(orana().data(&data))?.kill()
    });
}

#[tier(interop)]
fn an_address_in_use_is_named_in_the_error() {
    run_scenario("life-port", 0, |scenario| {
        let server = scenario.start_server(orana())?;
        let error = scenario
            .start_server(orana().port(server.port()))
            .err()
            .context("the server has started")?;
        let text = format!("{error:#}");
        ensure!(
            text.contains("exit status: 1") && text.contains(&server.address()),
            "{text}"
        );
        Ok(())
    });
}

/// Starts a server on this data directory, which must fail with exit code 1. Returns the error message.
fn rejection(scenario: &TestScenario, data: &Path) -> Result<String> {
    let rejected = scenario
        .start_server(orana().data(data))
        .err()
        .context("the server has started")?;
    let text = format!("{rejected:#}");
    ensure!(text.contains("exit status: 1"), "{text}");
    let line = text.lines().find(|line| line.starts_with("error: "));
    Ok(line.with_context(|| format!("no message in {text}"))?.to_owned())
}

fn newest_snapshot(data: &Path) -> Result<PathBuf> {
    let entries = fs::read_dir(data.join("snapshots"))?;
    let numbers = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse::<u64>().ok());
    let newest = numbers.max().context("no snapshot")?;
    Ok(data.join("snapshots").join(newest.to_string()))
}

/// Damages a data directory. Returns the file that the error message must name.
type CorruptionFn = fn(&Path) -> Result<PathBuf>;

#[tier(interop)]
fn a_corrupt_data_directory_is_rejected_with_the_file_and_the_next_step() {
    run_scenario("life-corruption", 0, |scenario| {
        let setup = orana()
            .setting(ServerProduct::Orana, "test-snapshot-log-bytes", "256KiB")
            .tick(Duration::from_millis(100));
        let mut server = scenario.start_server(setup)?;
        let data = server.data();
        let mut client = RawClient::connect(server.port(), 20_000)?;
        for number in 0..500 {
            let path = format!("/node-{number}");
            ensure!(
                client
                    .call(&requests::create(&path, &[number as u8; 2000], NodeMode::Persistent))?
                    .is_ok()
            );
        }
        health::wait_for_line(server.log(), 0, &["snapshot written"], SHUTDOWN_TIMEOUT)?;
        // Only the log has the writes after the snapshot.
        for number in 500..550 {
            let path = format!("/node-{number}");
            ensure!(
                client
                    .call(&requests::create(&path, b"after", NodeMode::Persistent))?
                    .is_ok()
            );
        }
        server.kill()?;
        let cases: [(&str, CorruptionFn); 6] = [
            ("no identity", |data| remove(data.join("identity"))),
            ("no log", |data| remove(data.join("log"))),
            ("no marker", |data| remove(data.join("marker"))),
            ("no snapshots", |data| remove(data.join("keep"))),
            ("a corrupt log", |data| {
                let journal = largest(&data.join("log"), "jnl")?;
                corrupt(&journal, 200)?;
                Ok(journal)
            }),
            ("all snapshots corrupt", |data| {
                let newest = newest_snapshot(data)?;
                for entry in fs::read_dir(data.join("snapshots"))? {
                    corrupt(&entry?.path(), 5000)?;
                }
                Ok(newest)
            }),
        ];
        for (nth, (what, corruption)) in cases.into_iter().enumerate() {
            let copy = scenario.dir().join(format!("copy-{nth}"));
            let copied = Command::new("cp").arg("-a").arg(&data).arg(&copy).status()?;
            ensure!(copied.success(), "no copy");
            let file = corruption(&copy).with_context(|| what.to_owned())?;
            for attempt in ["first", "second"] {
                let rejected = rejection(scenario, &copy).with_context(|| format!("{what}, at the {attempt} start"))?;
                ensure!(
                    rejected.contains(&*file.to_string_lossy()),
                    "{what}: the message does not name {}: {rejected}",
                    file.display()
                );
                ensure!(
                    rejected.contains("expected") && rejected.contains("restore the data directory from a backup"),
                    "{what}: {rejected}"
                );
            }
        }
        // With one corrupt snapshot, the previous one and the log since then have all data.
        corrupt(&newest_snapshot(&data)?, 5000)?;
        server.restart()?;
        health::wait_for_line(
            server.log(),
            0,
            &["WARN", "a corrupted snapshot was replaced"],
            SHUTDOWN_TIMEOUT,
        )?;
        let mut client = RawClient::connect(server.port(), 20_000)?;
        ensure!(
            client.call(&requests::exists("/node-0"))?.is_ok() && client.call(&requests::exists("/node-549"))?.is_ok()
        );
        health::ensure_no_panic(server.log())
    });
}

fn remove(path: PathBuf) -> Result<PathBuf> {
    if path.is_dir() {
        fs::remove_dir_all(&path)?;
    } else {
        fs::remove_file(&path)?;
    }
    Ok(path)
}

/// The largest file below a directory with this extension.
fn largest(dir: &Path, extension: &str) -> Result<PathBuf> {
    use std::os::unix::fs::MetadataExt;
    let mut found: Option<(u64, PathBuf)> = None;
    let mut left = vec![dir.to_owned()];
    while let Some(dir) = left.pop() {
        for entry in fs::read_dir(dir)? {
            let (path, metadata) = entry.and_then(|entry| Ok((entry.path(), entry.metadata()?)))?;
            if metadata.is_dir() {
                left.push(path);
            } else if path.extension().unwrap_or_default() == extension {
                found = found.max(Some((metadata.blocks(), path)));
            }
        }
    }
    found.map(|(_, path)| path).context("no file")
}

/// Overwrites some bytes, like a bad disk.
fn corrupt(path: &Path, at: u64) -> Result<()> {
    let mut file = OpenOptions::new().write(true).open(path)?;
    file.seek(SeekFrom::Start(at))?;
    file.write_all(&[0xa5; 64])?;
    Ok(())
}

#[tier(interop)]
fn remote_access_needs_a_setting_and_logs_a_warning() {
    run_scenario("life-remote", 0, |scenario| {
        let run = |arguments: &[&str]| -> Result<(Option<i32>, String)> {
            let data = scenario.dir().join("data");
            let mut command = Command::new(paths::orana_binary()?);
            command
                .env_clear()
                .args(["server", "--data"])
                .arg(&data)
                .args(arguments);
            let output = command.current_dir(scenario.dir()).output()?;
            Ok((
                output.status.code(),
                String::from_utf8_lossy(&output.stderr).into_owned(),
            ))
        };
        for (key, other) in [("--zookeeper", "--http"), ("--http", "--zookeeper")] {
            for address in ["192.0.2.1:9", "[::ffff:192.0.2.1]:9"] {
                let (_, printed) = run(&[key, address, other, "off"])?;
                ensure!(printed.contains("clients need a user"), "{key} {address}: {printed}");
            }
        }
        // No host has this address: the server fails to bind it, and no other host can connect to
        // this test.
        let (code, printed) = run(&[
            "--zookeeper",
            "192.0.2.1:9",
            "--http",
            "off",
            "--anonymous",
            "zookeeper",
        ])?;
        ensure!(
            code == Some(1) && printed.contains("cannot listen on `192.0.2.1:9`"),
            "{code:?}, {printed}"
        );
        let warned = printed
            .lines()
            .any(|line| line.contains("WARN") && line.contains("192.0.2.1:9"));
        ensure!(warned, "no warning: {printed}");
        Ok(())
    });
}

#[tier(interop)]
fn the_ready_line_is_printed_at_every_log_level_and_in_every_format() {
    run_scenario("life-ready", 0, |scenario| {
        for (level, format) in [("info", "text"), ("off", "text"), ("info", "json"), ("off", "json")] {
            let port = scenario.reserve_port()?;
            let log = scenario.dir().join(format!("{level}-{format}.stderr"));
            let mut command = Command::new(paths::orana_binary()?);
            command.env_clear().current_dir(scenario.dir());
            command.args(["server", "--data", &format!("data-{level}-{format}"), "--http", "off"]);
            command.args(["--nacos", "off", "--eureka", "off"]);
            command.args([
                "--zookeeper",
                &format!("127.0.0.1:{port}"),
                "--log-level",
                level,
                "--log-format",
                format,
            ]);
            command.stderr(fs::File::create(&log)?);
            let mut process = orana_tests::host::process::ChildProcess::start(&mut command, "orana")?;
            let log = orana_tests::host::process::LogFile::new(log);
            let line = health::wait_for_line(&log, 0, &["ready "], SHUTDOWN_TIMEOUT)?;
            TcpStream::connect(("127.0.0.1", port)).context("the server was not ready")?;
            let took = line
                .strip_prefix(&format!("ready zookeeper=127.0.0.1:{port} http=off in "))
                .and_then(|rest| rest.strip_suffix("ms"))
                .and_then(|number| number.parse::<u64>().ok());
            ensure!(took.is_some(), "`{line}`");
            ensure!(
                health::lines(&log, 0, &["ready "]).len() == 1,
                "more than one ready line"
            );
            let status = process.terminate(SHUTDOWN_TIMEOUT)?;
            ensure!(status.code() == Some(0), "the server ended with {status}");
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_server_starts_again_after_each_kind_of_end() {
    run_scenario("life-start", 0, |scenario| {
        let mut server = scenario.start_server(orana())?;
        let mut client = RawClient::connect(server.port(), 4_000)?;
        ensure!(
            client
                .call(&requests::create("/a", b"b", NodeMode::Persistent))?
                .is_ok()
        );
        client.close()?;
        for round in 0..10 {
            if round % 2 == 0 {
                server.kill()?;
            } else {
                server.terminate()?;
            }
            server.restart()?;
        }
        let mut client = RawClient::connect(server.port(), 4_000)?;
        ensure!(client.call(&requests::exists("/a"))?.is_ok(), "the node is lost");
        Ok(())
    });
}
