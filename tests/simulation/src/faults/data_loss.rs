//! Lost disks, and the procedures that the manual gives for them.

use std::io::Cursor;

use super::fault_duration;
use super::members::change_membership;
use crate::cluster::Site;
use crate::model::history::with_history;
use crate::model::names::{Team, Topic};
use crate::os::clock::now;
use crate::os::random::{millis, one_in, pick};
use crate::os::script::{execute, wait};
use crate::timeline::note;

pub(super) async fn lose_disk(site: &Site) {
    let member = pick(&site.members);
    member.replace_disk();
    let replaced_at = now();
    wait(fault_duration()).await;
    // If another fault has started it since, it has joined under a new ID, and a removal would need a second wipe.
    let has_started = with_history(|history| {
        let mut starts = history.member_starts.iter();
        starts.any(|start| start.member == member.host.ip && start.at >= replaced_at)
    });
    if one_in(2) && !has_started {
        change_membership(site, "remove", member.host.ip).await;
    }
    member.start();
}

/// Takes a backup, and some time later rebuilds the whole cluster from it.
pub(super) async fn restore(site: &Site) {
    let mut console = site.console(Team::Production);
    let backup = match execute(&site.new_client_host(), async move {
        console.http.call("GET", "/v1/backup").await
    })
    .await
    {
        Ok(response) => response.body,
        Err(failure) => return note(Topic::Cluster, format!("no backup: {failure}")),
    };
    wait(millis(100..10_000)).await;
    let directories: Vec<_> = site.members.iter().map(|member| member.replace_disk()).collect();
    orana_server::restore_backup(
        &mut Cursor::new(backup),
        &directories[0],
        orana_server::RestorePurpose::Recovery,
    )
    .expect("a backup can be restored");
    wait(millis(100..5_000)).await;
    site.members.iter().for_each(|member| member.start());
}
