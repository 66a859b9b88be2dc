//! Members that restart with other settings or an older disk, or are told to resync.

use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::faults::cluster_drill::{finish, run_cluster, wait_for_new_voters, writers};
use orana_tests::scenario::eventually;
use orana_tests::servers::health;
use orana_tests::{ServerProduct, tier};

/// More than twice as long as an unchanged member waits for a leader.
const UNREADY_TIME: Duration = Duration::from_secs(8);
const MAX_WAIT: Duration = Duration::from_secs(60);

#[tier(quick)]
fn a_changed_member_stays_unready_without_quorum_unless_it_is_overridden() {
    run_cluster("changed-member", ServerProduct::Orana, |_, cluster| {
        cluster.kill(&[0, 1, 2])?;
        let server = cluster.server(0);
        server.change_setting("write-timeout", "11s");
        let start = server.log().length();
        server.start_and_kill(UNREADY_TIME)?;
        let logged = |text: &str| !health::lines(server.log(), start, &[text]).is_empty();
        ensure!(
            logged("the settings have changed") && !logged("ready zookeeper="),
            "{}",
            server.log().tail(20)
        );

        cluster.server(0).change_setting("start-without-quorum", "true");
        cluster.restart(&[0])?;
        // Once it has had quorum with the new settings, it needs no override.
        cluster.restart(&[1, 2])?;
        finish(cluster, writers(cluster, "updated", &[0], 1)?)?;
        cluster.server(0).change_setting("start-without-quorum", "false");
        cluster.terminate(0)?;
        cluster.restart(&[0])?;
        cluster.kill(&[0, 1, 2])?;
        cluster.restart(&[0])
    });
}

#[tier(quick)]
fn a_resync_replaces_a_member_and_keeps_its_data() {
    run_cluster("resync", ServerProduct::Orana, |_, cluster| {
        let (followers, leader) = cluster.roles()?;
        let api = AdminClient::new(cluster.server(leader).admin().port());
        let own = AdminClient::new(cluster.server(followers[0]).admin().port()).get("cluster")?;
        let id = own["member"].as_str().context("an ID")?;

        api.command(&format!("cluster resync {id}"))?;
        eventually(MAX_WAIT, || {
            let members = api.get("cluster")?["members"].clone();
            let members = members.as_array().context("a list")?;
            let is_checked = |member: &serde_json::Value| member["id"] != id && member["state_check"] == "matches";
            ensure!(members.len() == 3 && members.iter().all(is_checked), "{members:?}");
            Ok(())
        })?;
        wait_for_new_voters(cluster, 1)?;
        let mut files = fs::read_dir(cluster.server(followers[0]).data())?.flatten();
        ensure!(
            files.any(|file| file.path().join("identity").exists()),
            "the data is gone"
        );

        cluster.kill(&followers[1..])?;
        let own = api.get("cluster")?;
        let rejected = api.command(&format!("cluster resync {}", own["member"].as_str().context("an ID")?));
        ensure!(rejected.is_err_and(|error| error.to_string().contains("no healthy quorum")));
        Ok(())
    });
}

#[tier(quick)]
fn at_most_one_of_two_simultaneous_resyncs_is_accepted() {
    run_cluster("two-resyncs", ServerProduct::Orana, |_, cluster| {
        let (followers, _) = cluster.roles()?;
        let mut requests = Vec::new();
        for follower in followers {
            let api = AdminClient::new(cluster.server(follower).admin().port());
            let id = api.get("cluster")?["member"].as_str().context("an ID")?.to_owned();
            requests.push(move || api.command(&format!("cluster resync {id}")).is_ok());
        }
        let accepted = thread::scope(|scope| {
            let threads = Vec::from_iter(requests.into_iter().map(|request| scope.spawn(request)));
            let outcomes = threads.into_iter().flat_map(|thread| thread.join());
            outcomes.filter(|is_accepted| *is_accepted).count()
        });
        ensure!(accepted < 2, "both members have discarded their data");
        Ok(())
    });
}

#[tier(quick)]
fn a_follower_with_an_older_copy_of_its_disk_is_reported_and_catches_up() {
    run_cluster("older-disk", ServerProduct::Orana, |scenario, cluster| {
        let (followers, leader) = cluster.roles()?;
        let (data, copy) = (cluster.server(followers[0]).data(), scenario.dir().join("older-disk"));
        cluster.terminate(followers[0])?;
        ensure!(Command::new("cp").arg("-a").args([&data, &copy]).status()?.success());
        cluster.restart(&followers[..1])?;
        finish(cluster, writers(cluster, "newer", &followers[..1], 1)?)?;

        cluster.terminate(followers[0])?;
        fs::remove_dir_all(&data)?;
        fs::rename(&copy, &data)?;
        cluster.restart(&followers[..1])?;
        finish(cluster, writers(cluster, "caught-up", &followers[..1], 1)?)?;
        let warnings = health::lines(cluster.server(leader).log(), 0, &["follower log is reverted"]);
        ensure!(!warnings.is_empty(), "the leader has not warned");
        Ok(())
    });
}
