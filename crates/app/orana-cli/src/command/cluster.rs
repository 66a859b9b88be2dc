//! `orana cluster`: lists the members of a cluster from the admin API of any of them, and changes them.

mod check;
mod recover;
mod skip;

use clap::{Args, Subcommand};
use orana_api::Endpoint;
use orana_api::cluster::{
    AddMember, Cluster, ClusterMember, GetCluster, MemberAddition, MemberDisk, MemberRole, PromoteMember, RemoveMember,
    ReplaceMember, ResyncMember, StateCheck, TransferLeadership,
};
use orana_api::status::ProvisionalChanges;

use self::check::self_check;
use crate::args::grammar::{parse_address, read_address};
use crate::args::operator_args::OperatorArgs;
use crate::command::status::format_size;
use crate::discovery::instance::or_dash;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The arguments of `orana cluster`.
#[derive(Args)]
#[command(after_help = "Identify a member by its address, its ID, or a unique host name or ID prefix.")]
pub(crate) struct ClusterCommand {
    #[command(flatten)]
    client: OperatorArgs,
    #[command(subcommand)]
    action: ClusterAction,
}

#[derive(Subcommand)]
enum ClusterAction {
    /// List the members (the default)
    List,
    /// Check for open ports, unsafe defaults and failed backups; fails if anonymous remote clients can write rules
    Check,
    /// Add a member, or print the command that starts it if it is not running yet
    AddMember {
        /// Peer address of the new member
        #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
        address: String,
    },
    /// Remove a member, even if it is unreachable
    RemoveMember {
        /// The member to remove
        member: String,
    },
    /// Replace one voting member with another in a single step
    ReplaceMember {
        /// The member to remove
        old: String,
        /// The replacement, which must already be running with `--join`
        new: String,
    },
    /// Transfer leadership to another member
    TransferLeader {
        /// The new leader
        member: String,
    },
    /// Promote a learner to a voting member. New members are promoted automatically once they catch up
    PromoteMember {
        /// The member to promote
        member: String,
    },
    /// Restart a member with an empty store, so that it fetches the state of the cluster. Its data is kept for diagnosis
    Resync {
        /// The member whose state has diverged
        member: String,
    },
    /// Start a new cluster from one member's data after quorum is permanently lost
    Recover(recover::RecoverCommand),
    /// Find a command in the Raft log that crashes or hangs members, and make a stopped member skip it
    Skip(skip::SkipCommand),
}

impl ClusterCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let read_cluster = || self.client.send(&GetCluster {});
        match &self.action {
            ClusterAction::List => self.print_members(&read_cluster()?),
            ClusterAction::Check => self_check(&self.client),
            ClusterAction::Recover(command) => command.run(self.client.output()),
            ClusterAction::Skip(command) => command.run(self.client.output()),
            ClusterAction::AddMember { address } => self.add(address),
            ClusterAction::RemoveMember { member } => {
                let cluster = read_cluster()?;
                let member = find(&cluster, member)?;
                let result = format!(
                    "{} was removed; stop its process if it is still running",
                    describe(member)
                );
                self.apply(
                    &RemoveMember {
                        member: member.id.clone(),
                    },
                    &result,
                )
            }
            ClusterAction::ReplaceMember { old, new } => {
                let cluster = read_cluster()?;
                let old = find(&cluster, old)?;
                let new = find(&cluster, new)?;
                let request = ReplaceMember {
                    member: old.id.clone(),
                    replacement: new.id.clone(),
                };
                let hint = "stop the process of the latter if it is still running";
                self.apply(
                    &request,
                    &format!("{} has replaced {}; {hint}", describe(new), describe(old)),
                )
            }
            ClusterAction::TransferLeader { member } => {
                let cluster = read_cluster()?;
                let member = find(&cluster, member)?;
                let request = TransferLeadership {
                    member: member.id.clone(),
                };
                self.apply(&request, &format!("{} leads", describe(member)))
            }
            ClusterAction::Resync { member } => {
                let cluster = read_cluster()?;
                let member = find(&cluster, member)?;
                let request = ResyncMember {
                    member: member.id.clone(),
                };
                let result = format!(
                    "{} restarts and rejoins with a new ID; its data moves to `before-resync-*` in its data directory",
                    describe(member)
                );
                self.apply(&request, &result)
            }
            ClusterAction::PromoteMember { member } => {
                let cluster = read_cluster()?;
                let member = find(&cluster, member)?;
                let request = PromoteMember {
                    member: member.id.clone(),
                };
                self.apply(&request, &format!("{} is a voter", describe(member)))
            }
        }
    }

    /// Sends a change, and prints the changed cluster or the sentence `result`.
    fn apply(&self, change: &impl Endpoint, result: &str) -> Result<(), CommandError> {
        self.client.report(&self.client.send(change)?, result)
    }

    fn add(&self, address: &str) -> Result<(), CommandError> {
        let added = self.client.send(&AddMember {
            address: address.to_owned(),
        })?;
        match &added {
            _ if self.client.is_structured() => self.client.print(&added),
            MemberAddition::NotRunning(join) => print::text(&format!(
                "Start the new member with an empty data directory. It becomes a voter once it has received the \
                 log.\n\n  {}",
                join.command
            )),
            MemberAddition::Added(cluster) => print::text(&format!("{} is a voter", describe(find(cluster, address)?))),
        }
    }

    fn print_members(&self, cluster: &Cluster) -> Result<(), CommandError> {
        if self.client.is_structured() {
            return self.client.print(cluster);
        }
        if let Some(removal) = &cluster.removal {
            print::note(format_args!("{removal}; ask another member for the current list"));
        } else if has_disk_failed(cluster) {
            print::note(
                "the disk of this server is failing: it serves reads, and only other members know the current list",
            );
        } else if let Some(changes) = &cluster.provisional {
            print::note(describe_provisional(changes));
        } else if cluster.leader.is_none() {
            print::note("there is no leader: the server serves reads, but accepts no writes until quorum is restored");
        } else if cluster.members.iter().any(|member| member.reachable.is_none()) {
            print::note("the leader is not responding, so the list is incomplete");
        } else if let Some((reachable, voters)) = lost_quorum(cluster) {
            print::note(format_args!(
                "only {reachable} of {voters} voters are reachable: the server serves reads, but accepts no writes \
                 until quorum is restored"
            ));
        }
        for warning in cluster.members.iter().flat_map(warnings) {
            print::note(format_args!("warning: {warning}"));
        }
        let row = |member: &ClusterMember| {
            [
                member.id.clone(),
                member.role.to_string(),
                or_dash(Some(&member.address).filter(|address| !address.is_empty())),
                or_dash(member.reachable.map(|reachable| if reachable { "yes" } else { "no" })),
                or_dash(member.lag.map(|lag| lag.to_string()).as_deref()),
                or_dash(member.version.as_deref()),
                or_dash(member.connections.map(|count| count.to_string()).as_deref()),
                or_dash(member.disk.as_ref().and_then(describe_disk).as_deref()),
            ]
        };
        let rows: Vec<_> = cluster.members.iter().map(row).collect();
        let header = [
            "MEMBER",
            "ROLE",
            "ADDRESS",
            "REACHABLE",
            "LAG",
            "VERSION",
            "CONNECTIONS",
            "DISK",
        ];
        print::table(&header, &rows)
    }
}

/// What the members have found when they checked each other.
fn warnings(member: &ClusterMember) -> Vec<String> {
    let name = describe(member);
    let mut warnings = Vec::new();
    match member.state_check {
        Some(StateCheck::Outvoted) => warnings.push(format!(
            "the state of {name} differs from that of a quorum; run `orana cluster resync {}`",
            member.id
        )),
        Some(StateCheck::Disputed) => warnings.push(format!(
            "the state of {name} differs from that of another member, and no quorum with one build can say which is right"
        )),
        _ => {}
    }
    let skew_seconds = member.clock_skew_ms.unwrap_or_default() / 1000;
    if skew_seconds != 0 {
        let direction = if skew_seconds > 0 { "ahead" } else { "behind" };
        warnings.push(format!(
            "the system clock of {name} is {} s {direction}",
            skew_seconds.abs()
        ));
    }
    warnings
}

fn describe_provisional(changes: &ProvisionalChanges) -> String {
    let situation = if changes.merging {
        "quorum has been restored, and the server writes its provisional changes to the log"
    } else {
        "quorum lost: the server serves reads and registers leased instances provisionally, but accepts no \
         other writes"
    };
    format!(
        "{situation} (registrations: {}, deregistrations: {})",
        changes.registrations, changes.deregistrations
    )
}

/// The free space, and whether it is too little.
fn describe_disk(disk: &MemberDisk) -> Option<String> {
    if disk.failed {
        return Some("failed, read-only".to_owned());
    }
    let free = disk.free.map(|free| format!("{} free", format_size(free)));
    if disk.writes_rejected {
        return Some(format!("full, {}", free.as_deref().unwrap_or("writes are rejected")));
    }
    free
}

/// Whether the answering member has a disk that does not work.
fn has_disk_failed(cluster: &Cluster) -> bool {
    let own = cluster.members.iter().find(|member| member.id == cluster.member);
    own.and_then(|own| own.disk.as_ref()).is_some_and(|disk| disk.failed)
}

/// The number of reachable voters and of all voters, if there is no quorum. The last leader keeps its
/// role.
fn lost_quorum(cluster: &Cluster) -> Option<(usize, usize)> {
    let voters = || {
        cluster
            .members
            .iter()
            .filter(|member| member.role != MemberRole::Learner)
    };
    let reachable = voters().filter(|member| member.reachable == Some(true)).count();
    Some((reachable, voters().count())).filter(|(reachable, voters)| reachable * 2 <= *voters)
}

/// Finds a member by its address or host, or by its id or the beginning of that.
fn find<'a>(cluster: &'a Cluster, name: &str) -> Result<&'a ClusterMember, CommandError> {
    let exact = |member: &&ClusterMember| member.id == name || member.address == name;
    if let Some(member) = cluster.members.iter().find(exact) {
        return Ok(member);
    }
    let is_at = |address: &String| match (read_address(address), read_address(name)) {
        (Ok(address), Ok(wanted)) => wanted.covers(&address),
        _ => false,
    };
    let is_meant = |member: &&ClusterMember| is_at(&member.address) || member.client_address.iter().any(is_at);
    match cluster.members.iter().filter(is_meant).collect::<Vec<_>>()[..] {
        [] => {}
        [member] => return Ok(member),
        [first, second, ..] => {
            let message = format!(
                "`{name}` has several members; use {} or {}",
                first.address, second.address
            );
            return Err(CommandError::new(FailureKind::Usage, message));
        }
    }
    let mut found = cluster
        .members
        .iter()
        .filter(|member| !name.is_empty() && member.id.starts_with(name));
    match (found.next(), found.next()) {
        (Some(member), None) => Ok(member),
        (Some(first), Some(second)) => Err(CommandError::new(
            FailureKind::Usage,
            format_args!(
                "`{name}` is the beginning of {} and {}; add a digit",
                first.id, second.id
            ),
        )),
        (None, _) => Err(CommandError::new(
            FailureKind::NotFound,
            format_args!("the cluster has no member `{name}`; `orana cluster` lists the members"),
        )),
    }
}

fn describe(member: &ClusterMember) -> String {
    match member.address.as_str() {
        "" => format!("member {}", member.id),
        address => format!("member {} at {address}", member.id),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(members: &[(&str, &str)]) -> Cluster {
        let member = |(id, address): &(&str, &str)| ClusterMember {
            clock_skew_ms: None,
            state_check: None,
            id: (*id).to_owned(),
            role: MemberRole::Follower,
            address: (*address).to_owned(),
            reachable: Some(true),
            lag: Some(0),
            version: None,
            client_address: None,
            connections: None,
            disk: None,
        };
        Cluster {
            cluster: None,
            member: "1".to_owned(),
            leader: Some("1ab".to_owned()),
            members: members.iter().map(member).collect(),
            removal: None,
            provisional: None,
        }
    }

    #[test]
    fn a_member_is_found_by_id_address_or_the_beginning_of_its_id() {
        let cluster = cluster(&[("1", "a:7711"), ("1ab", "b:7711"), ("1ac", "c:7711")]);
        let find = |name: &str| match find(&cluster, name) {
            Ok(member) => Ok(member.id.as_str()),
            Err(CommandError::Message(kind, _)) => Err(kind),
            Err(other) => panic!("{other:?}"),
        };
        assert_eq!(
            (find("1"), find("c:7711"), find("1ab")),
            (Ok("1"), Ok("1ac"), Ok("1ab"))
        );
        assert_eq!(find("1a"), Err(FailureKind::Usage));
        assert_eq!(
            (find("2"), find("")),
            (Err(FailureKind::NotFound), Err(FailureKind::NotFound))
        );
    }
}
