//! Lost disks, and the procedures that the manual gives for them.

use std::io::Cursor;

use super::fault_duration;
use super::members::change_membership;
use crate::cluster::Site;
use crate::model::names::{Team, Topic};
use crate::os::random::{millis, one_in, pick};
use crate::os::script::{execute, wait};
use crate::timeline::note;

pub(super) async fn lose_disk(site: &Site) {
    let member = pick(&site.members);
    member.replace_disk();
    wait(fault_duration()).await;
    // Another fault may have started it already, and then it would have to be wiped a second time.
    if one_in(2) && !member.is_running() {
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
    orana_server::restore_backup(&mut Cursor::new(backup), &directories[0]).expect("a backup can be restored");
    wait(millis(100..5_000)).await;
    site.members.iter().for_each(|member| member.start());
}
