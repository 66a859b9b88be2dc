//! Faults of a member's process and host.

use std::cell::Cell;
use std::fmt::Debug;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use serde_json::json;

use super::fault_duration;
use crate::clients::{Reply, elements};
use crate::cluster::member::{Member, peer_address};
use crate::cluster::{Site, balancer};
use crate::model::history::with_history;
use crate::model::names::{Team, Topic};
use crate::os::clock::now;
use crate::os::disk::ProcessExit;
use crate::os::host::Host;
use crate::os::network::Partition;
use crate::os::random::{millis, pick, sample};
use crate::os::script::{execute, wait, wait_for};
use crate::timeline::note;

/// A rolling restart moves on after this time, even if the member is not ready.
const READY_TIMEOUT: Duration = Duration::from_secs(20);

/// One member, a quorum, or all of them.
fn victims(site: &Site) -> Vec<Rc<Member>> {
    let count = site.members.len() as u64;
    sample(&site.members, pick(&[1, 1, count / 2 + 1, count]))
}

async fn restart(members: &[Rc<Member>]) {
    for member in members {
        member.start();
        wait(millis(0..1_000)).await;
    }
}

pub(super) async fn crash(site: &Site) {
    let victims = victims(site);
    victims.iter().for_each(|member| member.kill(ProcessExit::Killed));
    wait(fault_duration()).await;
    restart(&victims).await;
}

pub(super) async fn cut_power(site: &Site) {
    let victims = victims(site);
    let hosts: Vec<_> = victims.iter().map(|member| member.host.ip).collect();
    let others = [
        site.member_hosts(),
        site.client_hosts.borrow().clone(),
        vec![balancer::address(site.id)],
    ]
    .concat();
    let silence = Partition::between(&hosts, &others);
    victims.iter().for_each(|member| member.kill(ProcessExit::PowerFailure));
    wait(fault_duration()).await;
    drop(silence);
    restart(&victims).await;
}

pub(super) async fn pause(site: &Site) {
    let duration = fault_duration();
    pick(&site.members).pause(duration);
    wait(duration).await;
}

/// Lets a member run only for moments, so that each of its tasks waits long for a thread.
pub(super) async fn starve(site: &Site) {
    let member = pick(&site.members);
    let start = now();
    let end = start + fault_duration();
    while now() < end {
        let stall = millis(300..1_200);
        member.pause(stall);
        wait(stall + millis(1..20)).await;
    }
    with_history(|history| history.overloads.push(start..now()));
}

pub(super) async fn restart_in_turn(site: &Site) {
    for member in &site.members {
        member.stop().await;
        wait(millis(100..2_000)).await;
        member.start();
        wait_for(READY_TIMEOUT, || member.is_ready()).await;
        wait(balancer::CHECK_INTERVAL).await;
    }
}

/// Changes one property of a member's host for a while.
pub(super) async fn impair<T: Debug + Default>(site: &Site, property: fn(&Host) -> &Cell<T>, value: T) {
    let host = pick(&site.members).host.clone();
    note(Topic::Cluster, format!("it affects member {}: {value:?}", host.ip));
    property(&host).set(value);
    wait(fault_duration()).await;
    property(&host).take();
}

pub(super) async fn transfer_leadership(site: &Site) {
    change_membership(site, "transfer", pick(&site.member_hosts())).await;
}

/// Transfers leadership to a member, or removes it, without retries. Other faults can make it fail.
pub(super) async fn change_membership(site: &Site, action: &'static str, member: Ipv4Addr) {
    let mut console = site.console(Team::Production);
    let command = async move {
        let cluster = console.http.call("GET", "/v1/cluster").await?.json();
        if let Some(found) = elements(&cluster["members"]).find(|listed| listed["address"] == peer_address(member)) {
            console
                .http
                .send_json("POST", &format!("/v1/cluster/{action}"), json!({"member": found["id"]}))
                .await?;
        }
        Reply::Ok(())
    };
    let reply = execute(&site.new_client_host(), command).await;
    note(Topic::Cluster, format!("cluster {action} {member}: {reply:?}"));
}
