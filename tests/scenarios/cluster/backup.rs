//! Three members that lose their data: a backup, or the data of one member, becomes the beginning of a new
//! cluster. The sessions of applications that still run expire there.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::{
    admin_client::{AdminClient, register_all, registration_path},
    node_writer::{NodeWriter, WriterGroup},
    raw_client::{ConnectOptions, RawClient, RawError},
    requests,
};
use orana_tests::faults::cluster_drill::{SESSION_MS, WRITE_TIME, finish, run_cluster, wait_for_new_voters, writers};
use orana_tests::host::paths;
use orana_tests::scenario::eventually;
use orana_tests::servers::health;
use orana_tests::{ServerProduct, TestCluster, tier};
use orana_wire::zookeeper::{ClientRequest, OpCode, ServerReply};

/// Time in which a member of the earlier cluster tries to return.
const RETURN_TIME: Duration = Duration::from_secs(5);

fn run_orana(arguments: &[&str], path: &Path) -> Result<Output> {
    let mut command = Command::new(paths::orana_binary()?);
    // This variable is for the tests.
    command.env_remove("ORANA_BIN").args(arguments).arg(path);
    Ok(command.output()?)
}

/// Runs a command that must succeed, and returns its output.
fn orana(arguments: &[&str], path: &Path) -> Result<String> {
    let output = run_orana(arguments, path)?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`orana {}`: {error}", arguments.join(" "));
    let text = String::from_utf8(output.stdout)?;
    eprintln!("$ orana {} {}\n{text}", arguments.join(" "), path.display());
    Ok(text)
}

/// Waits until a member has received all acknowledged writes.
fn synchronize(cluster: &TestCluster, number: usize) -> Result<RawClient> {
    let mut client = RawClient::connect(cluster.ports()[number].number, SESSION_MS)?;
    ensure!(client.call(&ClientRequest::Sync(Some("/".into())))?.is_ok());
    Ok(client)
}

/// Each client must be told that its session has expired, so that it gives up its locks.
fn ensure_expired(cluster: &TestCluster, number: usize, sessions: &mut [NodeWriter]) -> Result<()> {
    for session in sessions {
        let resume = ConnectOptions::resume(SESSION_MS, session.client().session());
        let resumed = RawClient::open(cluster.ports()[number].number, &resume);
        ensure!(matches!(resumed, Err(RawError::Rejected)), "a session has survived");
    }
    Ok(())
}

#[tier(interop)]
fn sessions_expire_in_a_cluster_that_was_restored_from_a_backup() {
    run_cluster("cluster-backup", ServerProduct::Orana, |scenario, cluster| {
        let writing = WriterGroup::start(writers(cluster, "backup", &[0, 1, 2], 8)?);
        thread::sleep(WRITE_TIME);
        let sessions = writing.stop()?;
        let saved: Vec<_> = sessions.iter().map(NodeWriter::written).collect();

        let provider = [registration_path(
            "com.example.Shop",
            "127.0.0.1:20880",
            "application=shop",
        )];
        let mut first_session = RawClient::connect(cluster.ports()[0].number, 4 * SESSION_MS)?;
        register_all(&mut first_session, &provider)?;

        // The leader is lost while a follower takes the backup.
        let writing = WriterGroup::start(sessions);
        let (followers, leader) = cluster.roles()?;
        synchronize(cluster, followers[0])?.close()?;
        let address = cluster.server(followers[0]).admin().to_string();
        let file = scenario.dir().join("backup");
        let text = thread::scope(|scope| {
            let saving = scope.spawn(|| orana(&["backup", "create", "--server", &address], &file));
            cluster.kill(&[leader])?;
            saving.join().map_err(|_| anyhow::anyhow!("a thread panicked"))?
        })?;
        ensure!(text.starts_with("saved "), "{text}");
        thread::sleep(WRITE_TIME * 2);
        let mut sessions = writing.stop()?;

        cluster.kill(&followers)?;
        for number in 0..3 {
            fs::remove_dir_all(cluster.server(number).data())?;
        }
        let data = cluster.server(0).data();
        let restore = ["backup", "restore", file.to_str().context("a path")?, "--data"];
        orana(&restore, &data)?;
        let again = run_orana(&restore, &data)?;
        ensure!(
            again.status.code() == Some(2) && String::from_utf8_lossy(&again.stderr).contains("is not empty"),
            "a data directory was replaced: {again:?}"
        );
        cluster.restart(&[0])?;
        ensure_expired(cluster, 0, &mut sessions)?;
        // The provider stays listed, and its next session takes the registration over.
        let mut next_session = RawClient::connect(cluster.ports()[0].number, SESSION_MS)?;
        ensure!(next_session.call(&requests::exists(&provider[0]))?.is_ok());
        register_all(&mut next_session, &provider)?;
        let stat = next_session.call(&requests::exists(&provider[0]))?;
        let owner = next_session.session().id;
        ensure!(matches!(stat.reply(OpCode::Exists)?, ServerReply::Stat(stat) if stat.ephemeral_owner == owner));

        // New sessions write while the other members join.
        let writing = WriterGroup::start(writers(cluster, "restored", &[0], 8)?);
        cluster.restart(&[1, 2])?;
        wait_for_new_voters(cluster, 2)?;
        finish(cluster, writing.stop()?)?;
        for number in 0..3 {
            let mut client = synchronize(cluster, number)?;
            for (session, saved) in sessions.iter().zip(&saved) {
                for number in [0, saved - 1] {
                    let path = format!("{}/{number}", session.directory());
                    ensure!(client.call(&requests::exists(&path))?.is_ok(), "{path} is missing");
                }
            }
            client.close()?;
        }
        Ok(())
    });
}

#[tier(quick)]
fn a_member_that_was_left_out_of_a_restore_is_not_ready() {
    run_cluster("cluster-half-restored", ServerProduct::Orana, |scenario, cluster| {
        let file = scenario.dir().join("backup");
        let address = cluster.server(0).admin().to_string();
        orana(&["backup", "create", "--server", &address], &file)?;
        cluster.kill(&[0, 1, 2])?;
        let data = cluster.server(0).data();
        fs::remove_dir_all(&data)?;
        orana(
            &["backup", "restore", file.to_str().context("a path")?, "--data"],
            &data,
        )?;
        cluster.restart(&[0, 2])?;

        let forgotten = AdminClient::new(cluster.server(2).admin().port());
        eventually(Duration::from_secs(30), || {
            let outcome = forgotten.command("status --check ready");
            let is_explained = |error: &anyhow::Error| error.to_string().contains("another cluster");
            ensure!(outcome.as_ref().is_err_and(is_explained), "{outcome:?}");
            Ok(())
        })
    });
}

#[tier(interop)]
fn one_member_continues_after_the_others_are_lost_for_good() {
    run_cluster("cluster-recover", ServerProduct::Orana, |_, cluster| {
        let writing = WriterGroup::start(writers(cluster, "recover", &[0, 1, 2], 8)?);
        thread::sleep(WRITE_TIME);
        let mut sessions = writing.stop()?;
        let (followers, leader) = cluster.roles()?;
        let (survivor, lost) = (followers[0], [leader, followers[1]]);
        synchronize(cluster, survivor)?.close()?;
        cluster.kill(&[0, 1, 2])?;

        let data = cluster.server(survivor).data();
        let unconfirmed = run_orana(&["cluster", "recover", "--data"], &data)?;
        let report = String::from_utf8_lossy(&unconfirmed.stdout);
        ensure!(unconfirmed.status.code() == Some(2), "{unconfirmed:?}");
        ensure!(
            report.contains("this member") && report.contains("Last log entry: term "),
            "{report}"
        );
        let structured = run_orana(&["cluster", "recover", "-o", "json", "--data"], &data)?;
        let summary: serde_json::Value = serde_json::from_slice(&structured.stdout)?;
        ensure!(
            summary["last_index"].is_u64() && summary["new_cluster"].is_null(),
            "{summary}"
        );
        let examined = run_orana(&["cluster", "skip", "-o", "json", "--data"], &data)?;
        let outcome: serde_json::Value = serde_json::from_slice(&examined.stdout)?;
        ensure!(outcome["result"] == "healthy", "{outcome}");
        orana(&["cluster", "recover", "--yes", "--data"], &data)?;
        let again = run_orana(&["cluster", "recover", "--yes", "--data"], &data)?;
        ensure!(
            String::from_utf8_lossy(&again.stderr).contains("only voter"),
            "{again:?}"
        );
        cluster.restart(&[survivor])?;
        ensure_expired(cluster, survivor, &mut sessions)?;
        for session in &sessions {
            let last = format!("{}/{}", session.directory(), session.written() - 1);
            ensure!(synchronize(cluster, survivor)?.call(&requests::exists(&last))?.is_ok());
        }
        let writing = WriterGroup::start(writers(cluster, "recovered", &[survivor], 8)?);

        // A member of the earlier cluster is rejected and told what to do. It serves no client.
        let start = cluster.server(lost[0]).log().length();
        cluster.server(lost[0]).start_and_kill(RETURN_TIME)?;
        let log = cluster.server(lost[0]).log();
        let logged = |text: &str| !health::lines(log, start, &[text]).is_empty();
        ensure!(
            !logged("ready zookeeper=") || logged("no longer serves clients"),
            "it serves clients"
        );
        let rejected = health::lines(log, 0, &["belongs to cluster", "move its data directory away"]);
        ensure!(!rejected.is_empty(), "no refusal: {}", log.tail(20));
        for number in lost {
            fs::remove_dir_all(cluster.server(number).data())?;
        }
        cluster.restart(&lost)?;
        wait_for_new_voters(cluster, 2)?;
        thread::sleep(WRITE_TIME);
        finish(cluster, writing.stop()?)?;
        Ok(())
    });
}
