//! Faults of the network and of the load balancer.

use std::net::Ipv4Addr;

use super::fault_duration;
use crate::cluster::{Site, balancer};
use crate::model::names::Topic;
use crate::os::network::Partition;
use crate::os::random::{millis, one_in, random, sample};
use crate::os::script::wait;
use crate::timeline::note;

async fn separate(one_side: &[Ipv4Addr], other_side: &[Ipv4Addr]) {
    note(
        Topic::Cluster,
        format!("{one_side:?} are separated from {other_side:?}"),
    );
    let _partition = Partition::between(one_side, other_side);
    wait(fault_duration()).await;
}

fn server_hosts(site: &Site) -> Vec<Ipv4Addr> {
    let mut hosts = site.member_hosts();
    hosts.push(balancer::address(site.id));
    hosts
}

pub(super) async fn split_members(site: &Site) {
    let members = sample(&site.member_hosts(), u64::MAX);
    let (minority, quorum) = members.split_at(members.len() / 2);
    match random(0..7) {
        0 => separate(&members, &members).await,
        1 => separate(minority, &quorum[..1]).await,
        2 => {
            let (senders, receivers) = if one_in(2) {
                (minority, quorum)
            } else {
                (quorum, minority)
            };
            note(
                Topic::Cluster,
                format!("{receivers:?} receive nothing from {senders:?}"),
            );
            let _partition = Partition::one_way(senders, receivers);
            wait(fault_duration()).await;
        }
        _ => separate(minority, quorum).await,
    }
}

/// Cuts off half of the clients, alone or as an availability zone with one member.
pub(super) async fn isolate_clients(site: &Site) {
    let (mut zone, mut rest): (Vec<_>, Vec<_>) = site.client_hosts.borrow().iter().partition(|_| one_in(2));
    let mut servers = server_hosts(site);
    if one_in(2) {
        zone.push(servers.remove(random(0..site.members.len() as u64) as usize));
    }
    rest.append(&mut servers);
    note(Topic::Cluster, format!("{zone:?} are separated from all other hosts"));
    let _partition = Partition::between(&zone, &rest);
    wait(fault_duration()).await;
}

pub(super) async fn split_sites(east: &Site, west: &Site) {
    separate(&server_hosts(east), &server_hosts(west)).await;
}

pub(super) async fn restart_balancer(site: &Site) {
    let balancer = site.balancer.as_ref().expect("the plan has a balancer");
    balancer.kill();
    wait(millis(50..2_000)).await;
    balancer.start();
}
