//! A disk that fills up. The server rejects writes while there is still space, continues to serve reads, and
//! accepts writes again without a restart once there is space. The same holds if a write really fails. In a
//! cluster, another member becomes the leader. No acknowledged write is lost.

use std::{fs, path::Path, process::Command, thread, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use orana_tests::clients::{
    raw_client::{ConnectOptions, RawClient, RawError},
    requests::{self, NodeMode},
};
use orana_tests::faults::{cluster_drill, disks::MemoryDisk};
use orana_tests::host::paths;
use orana_tests::servers::health;
use orana_tests::{
    ServerProduct, ServerSetup, TestCluster, TestScenario, TestServer, run_scenario, scenario::eventually, tier,
};
use orana_wire::zookeeper::{ClientRequest, ErrorCode, ServerReply};

const MIB: u64 = 1 << 20;
const CHUNK: usize = 50_000;
const REACTION_TIMEOUT: Duration = Duration::from_secs(20);
/// These clients send no pings while others fill the disk.
const SESSION_MS: i32 = 120_000;

/// Numbers of the acknowledged writes. The data of a node is derived from its number.
#[derive(Default)]
struct AcknowledgedWrites(Vec<usize>);

fn path(number: usize) -> String {
    format!("/node-{number:06}")
}

fn data(number: usize) -> Vec<u8> {
    // Incompressible, and different for each node.
    let mut state = number as u32 | 1;
    let next = || {
        state ^= state << 13;
        state ^= state >> 17;
        state ^= state << 5;
        state as u8
    };
    std::iter::repeat_with(next).take(CHUNK).collect()
}

impl AcknowledgedWrites {
    /// Creates nodes until the server rejects one or closes the connection. Returns the reason.
    fn fill(&mut self, client: &mut RawClient, max: usize) -> Result<Result<ErrorCode, RawError>> {
        let first = self.0.last().map_or(0, |last| last + 1);
        for number in first..first + max {
            let (path, data) = (path(number), data(number));
            match client.call(&requests::create(&path, &data, NodeMode::Persistent)) {
                Ok(response) if response.is_ok() => self.0.push(number),
                Ok(response) => return Ok(Ok(ErrorCode::from_i32(response.header.err).context("an error")?)),
                Err(error) => return Ok(Err(error)),
            }
        }
        bail!(
            "{} MB were written and nothing was rejected",
            self.0.len() * CHUNK / 1_000_000
        )
    }

    /// Checks that all acknowledged nodes exist with their data.
    fn check(&self, client: &mut RawClient) -> Result<()> {
        for number in &self.0 {
            let request_path = path(*number);
            let request = requests::get_data(&request_path);
            let response = client.call(&request)?;
            ensure!(response.is_ok(), "the acknowledged node {request_path} is missing");
            match response.reply(request.op())? {
                ServerReply::Data(Some(found), _) if found == data(*number) => {}
                other => bail!("the acknowledged node {request_path} has other data: {other:.60?}"),
            }
        }
        Ok(())
    }
}

fn server(scenario: &TestScenario, disk: &MemoryDisk, reserve: &str, snapshot: &str) -> Result<TestServer> {
    let setup = ServerSetup::new(ServerProduct::Orana)
        .data(&disk.path().join("data"))
        .tick(Duration::from_millis(500))
        .setting(ServerProduct::Orana, "max-session-timeout", "120s")
        .setting(ServerProduct::Orana, "write-timeout", "2s")
        .setting(ServerProduct::Orana, "disk-reserve", reserve)
        .setting(ServerProduct::Orana, "test-snapshot-log-bytes", snapshot);
    scenario.start_server(setup)
}

#[tier(disks)]
fn writes_are_rejected_before_the_disk_is_full_and_accepted_once_there_is_space() {
    run_scenario("disk-reserve", 0, |scenario| {
        let disk = MemoryDisk::mount("reserve", 160)?;
        let filler = disk.fill(40)?;
        let mut server = server(scenario, &disk, "24MiB", "64MiB")?;
        let port = server.port();
        let mut client = RawClient::connect(port, SESSION_MS)?;
        let mut owner = RawClient::connect(port, SESSION_MS)?;
        ensure!(
            owner
                .call(&requests::create("/owned", b"", NodeMode::Ephemeral))?
                .is_ok()
        );
        let mut written = AcknowledgedWrites::default();
        let rejection = written.fill(&mut client, 4_000)??;
        let free = disk.free_bytes()?;
        eprintln!(
            "{} MB were written, {} MiB are free: {rejection:?}",
            written.0.len() * CHUNK / 1_000_000,
            free / MIB
        );
        ensure!(rejection == ErrorCode::OperationTimeout, "{rejection:?}");
        ensure!(free > 8 * MIB, "only {free} bytes are left");
        health::wait_for_line(server.log(), 0, &["ERROR", "writes are rejected"], REACTION_TIMEOUT)?;
        let metrics = server.four_letter_word("mntr")?;
        ensure!(metrics.contains("zk_"), "no metrics: {metrics}");

        // Existing and resumed connections can still read.
        written.check(&mut client)?;
        let key = client.session();
        let mut client = RawClient::open(port, &ConnectOptions::resume(SESSION_MS, key))?;
        written.check(&mut client)?;
        // New clients can read as well, even if other programs have filled the disk completely.
        written.check(&mut RawClient::connect(port, SESSION_MS)?)?;
        thread::sleep(Duration::from_millis(1_500));
        let rest = disk.path().join("rest");
        let _no_space_left = fs::write(&rest, vec![0; disk.free_bytes()? as usize + 4096]);
        ensure!(disk.free_bytes()? == 0, "the disk is not full");
        for _ in 0..100 {
            let mut reader = RawClient::connect(port, SESSION_MS)?;
            ensure!(reader.call(&requests::exists(&path(0)))?.is_ok());
            reader.close()?;
        }
        fs::remove_file(rest)?;
        // Closing a session works and deletes its nodes.
        owner.close().context("a session that closes")?;
        ensure!(
            !client.call(&requests::exists("/owned"))?.is_ok(),
            "the node of the closed session still exists"
        );
        for request in [
            requests::delete(&path(0)),
            requests::set_data(&path(0), b"x"),
            ClientRequest::Multi(Vec::new()),
        ] {
            let response = client.call(&request)?;
            ensure!(
                response.header.err == ErrorCode::OperationTimeout.as_i32(),
                "{:?}",
                response.header
            );
        }

        // A restart in this state changes nothing.
        server.kill()?;
        server.restart()?;
        let mut client = RawClient::open(port, &ConnectOptions::resume(SESSION_MS, key))?;
        written.check(&mut client)?;
        eventually(REACTION_TIMEOUT, || {
            let response = client.call(&requests::set_data(&path(0), b"x"))?;
            ensure!(
                response.header.err == ErrorCode::OperationTimeout.as_i32(),
                "{:?}",
                response.header
            );
            Ok(())
        })?;

        drop(filler);
        eventually(REACTION_TIMEOUT, || {
            let response = client.call(&requests::create("/again", b"", NodeMode::Persistent))?;
            ensure!(response.is_ok(), "still rejected with {}", response.header.err);
            Ok(())
        })?;
        health::wait_for_line(server.log(), 0, &["writes are accepted"], REACTION_TIMEOUT)?;
        RawClient::connect(port, SESSION_MS)?.close()?;
        ensure!(
            client
                .call(&requests::create("/and-again", b"", NodeMode::Persistent))?
                .is_ok()
        );
        written.check(&mut client)?;
        health::ensure_healthy(&mut server)?;
        let status = server.terminate()?;
        ensure!(status.code() == Some(0), "the server ended with {status}");
        Ok(())
    });
}

#[tier(disks)]
fn a_snapshot_that_would_fill_the_disk_is_not_started() {
    run_scenario("disk-snapshot", 0, |scenario| {
        // When the reserve is reached, the disk has no space for the log, the old and the new snapshot
        // together.
        let disk = MemoryDisk::mount("snapshot", 96)?;
        let mut server = server(scenario, &disk, "8MiB", "4MiB")?;
        let port = server.port();
        let mut client = RawClient::connect(port, SESSION_MS)?;
        let mut written = AcknowledgedWrites::default();
        let rejection = written.fill(&mut client, 4_000)?;
        health::ensure_healthy(&mut server)?;
        eprintln!(
            "{} MB were written, {} MiB are free: {rejection:?}",
            written.0.len() * CHUNK / 1_000_000,
            disk.free_bytes()? / MIB
        );
        ensure!(matches!(rejection, Ok(ErrorCode::OperationTimeout)), "{rejection:?}");
        written.check(&mut client)?;
        server.kill()?;
        server.restart()?;
        let mut client = RawClient::open(port, &ConnectOptions::resume(SESSION_MS, client.session()))?;
        written.check(&mut client)?;
        disk.resize(512)?;
        eventually(REACTION_TIMEOUT, || {
            let response = client.call(&requests::create("/again", b"", NodeMode::Persistent))?;
            ensure!(response.is_ok(), "still rejected with {}", response.header.err);
            Ok(())
        })?;
        health::ensure_healthy(&mut server)
    });
}

#[tier(disks)]
fn a_completely_full_disk_leaves_reads_and_loses_no_acknowledged_data() {
    run_scenario("disk-failure", 0, |scenario| {
        let disk = MemoryDisk::mount("failure", 120)?;
        let mut server = server(scenario, &disk, "0", "64MiB")?;
        let port = server.port();
        let mut client = RawClient::connect(port, SESSION_MS)?;
        let mut written = AcknowledgedWrites::default();
        let rejection = written.fill(&mut client, 4_000)?;
        // The outcome of the failed write is unknown.
        ensure!(
            matches!(rejection, Err(RawError::Closed)),
            "a failed write was answered with {rejection:?}"
        );
        let message = health::wait_for_line(server.log(), 0, &["ERROR", "is failing"], REACTION_TIMEOUT)?;
        eprintln!("{} MB were written; {message}", written.0.len() * CHUNK / 1_000_000);
        ensure!(message.contains(&*disk.path().to_string_lossy()), "{message}");
        let mut client = RawClient::open(port, &ConnectOptions::resume(SESSION_MS, client.session()))?;
        written.check(&mut client)?;
        written.check(&mut RawClient::connect(port, SESSION_MS)?)?;
        let rejected = client.call(&requests::create("/rejected", b"", NodeMode::Persistent))?;
        ensure!(
            rejected.header.err == ErrorCode::OperationTimeout.as_i32(),
            "{:?}",
            rejected.header
        );
        check_backup(scenario, &server, &written)?;

        disk.resize(512)?;
        health::wait_for_line(server.log(), 0, &["has recovered"], REACTION_TIMEOUT)?;
        for round in ["running", "restarted"] {
            let created = client.call(&requests::create(&format!("/{round}"), b"", NodeMode::Persistent))?;
            ensure!(created.is_ok(), "{round}: {:?}", created.header);
            written.check(&mut client)?;
            server.kill()?;
            server.restart()?;
            client = RawClient::open(port, &ConnectOptions::resume(SESSION_MS, client.session()))?;
        }
        written.check(&mut client)?;
        health::ensure_healthy(&mut server)
    });
}

/// If the disk is lost, a backup of the running server must have all data.
fn check_backup(scenario: &TestScenario, server: &TestServer, written: &AcknowledgedWrites) -> Result<()> {
    let (backup, data) = (scenario.dir().join("backup"), scenario.dir().join("restored"));
    let admin = server.admin().to_string();
    run_orana(&["backup", "create", "--server", &admin], &backup)?;
    run_orana(&["backup", "restore", &backup.to_string_lossy(), "--data"], &data)?;
    let mut restored = scenario.start_server(ServerSetup::new(ServerProduct::Orana).data(&data))?;
    written.check(&mut RawClient::connect(restored.port(), SESSION_MS)?)?;
    restored.kill()
}

fn run_orana(arguments: &[&str], path: &Path) -> Result<()> {
    // This variable is for the tests.
    let mut command = Command::new(paths::orana_binary()?);
    let output = command.env_remove("ORANA_BIN").args(arguments).arg(path).output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`orana {}`: {error}", arguments.join(" "));
    Ok(())
}

#[tier(disks)]
fn a_leader_with_a_full_disk_hands_over_and_follows_once_there_is_space() {
    cluster_drill::run_cluster("disk-cluster", ServerProduct::Orana, |_, cluster| {
        let mut disks = Vec::new();
        for number in 0..3 {
            let disk = MemoryDisk::mount(&format!("member-{number}"), 160)?;
            cluster.terminate(number)?;
            let server = cluster.server(number);
            server.change_setting("disk-reserve", "0");
            let (data, moved) = (server.data(), disk.path().join("data"));
            let copied = Command::new("cp").arg("-a").args([&data, &moved]).status()?;
            ensure!(copied.success(), "cannot copy {}", data.display());
            fs::remove_dir_all(&data)?;
            std::os::unix::fs::symlink(&moved, &data)?;
            cluster.restart(&[number])?;
            disks.push(disk);
        }
        let (followers, leader) = cluster.roles()?;
        let ports = cluster.ports();
        ports[leader].allow_disconnects();
        let mut client = RawClient::connect(ports[followers[0]].number, SESSION_MS)?;
        let mut written = AcknowledgedWrites::default();
        let rest = disks[leader].path().join("rest");
        let _no_space_left = fs::write(&rest, vec![0; disks[leader].free_bytes()? as usize + 4096]);
        // The journal has some allocated space.
        let is_failed = |cluster: &mut TestCluster| -> Result<bool> {
            Ok(cluster.server(leader).status()?["disk"]["failure"].is_string())
        };
        while !is_failed(cluster)? {
            let number = written.0.len();
            ensure!(number < 2_000, "a full disk has accepted {number} writes");
            let created = client.call(&requests::create(&path(number), &data(number), NodeMode::Persistent))?;
            ensure!(created.is_ok(), "write {number}: {:?}", created.header);
            written.0.push(number);
        }
        let (others, next) = cluster.roles()?;
        ensure!(next != leader, "the member with the full disk leads");
        eprintln!("after {} writes, member {next} leads {others:?}", written.0.len());
        // The member sends new clients to the others, and opens a session only for one that keeps asking.
        let mut reader = eventually(REACTION_TIMEOUT, || {
            Ok(RawClient::connect(ports[leader].number, SESSION_MS)?)
        })?;
        ensure!(
            reader.call(&requests::exists(&path(0)))?.is_ok(),
            "the member answers no reads"
        );
        let last = written.0.len();
        let created = client.call(&requests::create(&path(last), &data(last), NodeMode::Persistent))?;
        ensure!(created.is_ok(), "the others refuse writes: {:?}", created.header);
        written.0.push(last);

        fs::remove_file(rest)?;
        eventually(REACTION_TIMEOUT, || {
            ensure!(!is_failed(cluster)?, "the disk is not used again");
            let mut reader = RawClient::connect(ports[leader].number, SESSION_MS)?;
            reader.call(&ClientRequest::Sync(Some("/".into())))?;
            written.check(&mut reader)
        })
    });
}

#[tier(disks)]
fn an_unusable_data_directory_is_named_in_the_error() {
    run_scenario("disk-readonly", 0, |scenario| {
        let disk = MemoryDisk::mount("readonly", 64)?;
        let data = disk.path().join("data");
        fs::write(&data, "a file where a directory should be")?;
        let rejected = server(scenario, &disk, "0", "64MiB")
            .err()
            .context("the server has started")?
            .to_string();
        ensure!(rejected.contains(&*data.to_string_lossy()), "{rejected}");
        health::ensure_no_panic(&orana_tests::host::process::LogFile::new(scenario.dir().join("none")))
    });
}
