//! Moves in from each line of ZooKeeper, and back to it. With `ZOOKEEPER_GOLDEN=DIR`, the scenarios also save what
//! ZooKeeper has written, for tier 1.

use std::path::Path;
use std::{env, fs};

use anyhow::{Result, ensure};
use orana_tests::clients::raw_client::{ConnectOptions, RawClient, RawError, SessionKey, WAIT_TIMEOUT};
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::servers::zookeeper_data::{
    LONG_TIMEOUT_MS, create_numbered, ensure_same_tree, expect_ok, export_directory, import_directory, list_tree,
    wait_until_deleted, with_long_sessions, write_sample, zookeeper_release,
};
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TestServer, run_scenario, tier};

const ZOOKEEPER: ServerProduct = ServerProduct::Zookeeper;

#[tier(interop)]
fn data_move_in_from_zookeeper_3_4_and_back() {
    migrate_and_roll_back("3.4", "");
}

#[tier(releases)]
fn data_move_in_from_zookeeper_3_5_and_back() {
    migrate_and_roll_back("3.5", "");
}

#[tier(releases)]
fn data_move_in_from_zookeeper_3_6_and_back() {
    migrate_and_roll_back("3.6", "gz");
}

#[tier(releases)]
fn data_move_in_from_zookeeper_3_7_and_back() {
    migrate_and_roll_back("3.7", "snappy");
}

#[tier(releases)]
fn data_move_in_from_zookeeper_3_8_and_back() {
    migrate_and_roll_back("3.8", "");
}

#[tier(interop)]
fn data_move_in_from_zookeeper_3_9_and_back() {
    migrate_and_roll_back("3.9", "");
}

fn migrate_and_roll_back(line: &str, compression: &str) {
    run_scenario(&format!("zookeeper-data-{line}"), 1, |scenario| {
        let has_newer_kinds = line != "3.4";
        let setup = with_long_sessions(zookeeper_release(line)?)
            .setting(ZOOKEEPER, "snapCount", "24")
            .setting(ZOOKEEPER, "preAllocSize", "1")
            .setting(ZOOKEEPER, "snapshot.compression.method", compression);
        let mut original = scenario.start_server(setup.clone())?;
        let old_session = write_sample(original.port(), has_newer_kinds)?.session();
        let listing = list_tree(original.port(), "/")?;
        let rejected = import_directory(&original.data(), &scenario.dir().join("too-early"), &[]);
        let is_rejected = rejected.is_err_and(|error| error.to_string().contains("ZooKeeper is still running"));
        ensure!(is_rejected, "the data of a running server are imported");
        original.kill()?;
        if let Some(golden) = env::var_os("ZOOKEEPER_GOLDEN") {
            save_golden(&original.data(), &listing, old_session, &Path::new(&golden).join(line))?;
        }

        let mut orana = start_imported(scenario, &original.data(), "first")?;
        ensure_same_tree(&list_tree(orana.port(), "/")?, &listing)?;
        let mut resumed = resume(orana.port(), old_session, 0)?;
        expect_number(&mut resumed, 3)?;
        let mut newcomer = RawClient::connect(orana.port(), LONG_TIMEOUT_MS)?;
        let lock = requests::create("/locks/newcomer", b"", NodeMode::Ephemeral);
        let last_seen = expect_ok(&mut newcomer, &lock)?.header.zxid;
        let listing = list_tree(orana.port(), "/")?;
        orana.terminate()?;

        let returned = scenario.dir().join("returned");
        let options: &[&str] = if has_newer_kinds {
            &["--keep-containers", "--keep-ttl"]
        } else {
            &[]
        };
        export_directory(&orana.data(), &returned, options)?;
        let mut successor = scenario.start_server(setup.data(&returned))?;
        let port = successor.port();
        let rejection = resume(port, newcomer.session(), last_seen);
        let is_rejected = matches!(rejection, Err(RawError::Rejected));
        ensure!(is_rejected, "the client of Orana is not told to open a new session");
        ensure_same_tree(&list_tree(port, "/")?, &listing)?;
        let mut resumed = resume(port, old_session, last_seen)?;
        expect_number(&mut resumed, 4)?;
        if has_newer_kinds {
            expect_ok(&mut resumed, &requests::delete("/container/child"))?;
            wait_until_deleted(&mut resumed, "/container")?;
        }
        let last_seen = expect_ok(&mut resumed, &requests::exists("/"))?.header.zxid;
        let listing = list_tree(port, "/")?;
        successor.kill()?;

        // The zxids are now above those of a new Orana.
        let again = start_imported(scenario, &returned, "second")?;
        expect_ok(
            &mut resume(again.port(), old_session, last_seen)?,
            &requests::exists("/"),
        )?;
        ensure_same_tree(&list_tree(again.port(), "/")?, &listing)
    });
}

#[tier(interop)]
fn a_zookeeper_that_is_killed_under_writes_is_imported_as_it_would_restart() {
    run_scenario("zookeeper-data-killed", 1, |scenario| {
        let logs = scenario.dir().join("logs").display().to_string();
        let setup = with_long_sessions(zookeeper_release("3.9")?)
            .setting(ZOOKEEPER, "snapCount", "500")
            .setting(ZOOKEEPER, "preAllocSize", "64")
            .setting(ZOOKEEPER, "dataLogDir", &logs);
        let mut original = scenario.start_server(setup)?;
        let mut writer = RawClient::connect(original.port(), LONG_TIMEOUT_MS)?;
        for round in 0..=LAST_ROUND {
            let count = queue_writes(&mut writer, round);
            writer.flush()?;
            // The last round is still under way when the server is killed.
            for _ in 0..if round < LAST_ROUND { count } else { count / 2 } {
                writer.receive(WAIT_TIMEOUT * 6)?;
            }
        }
        original.kill()?;

        let data = scenario.dir().join("imported");
        let rejected = import_directory(&original.data(), &data, &[]);
        let names_option = rejected.is_err_and(|error| error.to_string().contains("`--data-log-dir`"));
        ensure!(names_option, "the snapshot is imported without its log");
        let output = import_directory(&original.data(), &data, &["--data-log-dir", &logs])?;
        ensure!(output.contains("the tree matches the digest"), "{output}");
        let orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana).data(&data))?;
        original.restart()?;
        ensure_same_tree(&list_tree(orana.port(), "/")?, &list_tree(original.port(), "/")?)
    });
}

const LAST_ROUND: usize = 19;

/// Creates, changes and deletes the same directories in each round. Returns the number of requests.
fn queue_writes(writer: &mut RawClient, round: usize) -> usize {
    let mut count = 0;
    for number in 0..100 {
        let directory = format!("/d{number}");
        let child = format!("{directory}/child");
        let mut batch = vec![
            requests::create(&directory, b"", NodeMode::Persistent),
            requests::create(&child, b"", NodeMode::Ephemeral),
            requests::set_data(&directory, b"changed"),
        ];
        // ZooKeeper logs no digest for a failed request, so the log must not end with a `create` of an existing node.
        if round == LAST_ROUND && !(number + round - 1).is_multiple_of(3) {
            batch.drain(..2);
        }
        if (number + round).is_multiple_of(3) {
            batch.extend([requests::delete(&child), requests::delete(&directory)]);
        }
        for request in &batch {
            writer.queue(request);
        }
        count += batch.len();
    }
    count
}

fn start_imported(scenario: &TestScenario, zookeeper: &Path, name: &str) -> Result<TestServer> {
    let data = scenario.dir().join(name);
    let output = import_directory(zookeeper, &data, &[])?;
    ensure!(!output.contains("differs from the digest"), "{output}");
    scenario.start_server(with_long_sessions(ServerSetup::new(ServerProduct::Orana)).data(&data))
}

fn resume(port: u16, session: SessionKey, last_seen: i64) -> Result<RawClient, RawError> {
    RawClient::open(
        port,
        &ConnectOptions::resume(LONG_TIMEOUT_MS, session).last_seen(last_seen),
    )
}

fn expect_number(client: &mut RawClient, number: u32) -> Result<()> {
    let path = create_numbered(client, "/queue/item-", NodeMode::PersistentSequential)?;
    ensure!(path == format!("/queue/item-{number:010}"), "the next node is {path}");
    Ok(())
}

fn save_golden(data: &Path, listing: &[String], session: SessionKey, target: &Path) -> Result<()> {
    fs::create_dir_all(target.join("version-2"))?;
    for entry in fs::read_dir(data.join("version-2"))? {
        let entry = entry?;
        fs::copy(entry.path(), target.join("version-2").join(entry.file_name()))?;
    }
    fs::write(target.join("tree.txt"), listing.join("\n") + "\n")?;
    let password = u128::from_be_bytes(session.password);
    fs::write(target.join("session.txt"), format!("{:x} {password:x}\n", session.id))?;
    Ok(())
}
