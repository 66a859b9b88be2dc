//! `orana cluster`: lists the members of a cluster from the admin API of any of them, and changes them.

mod recover;

use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};

use crate::admin_client::AdminClient;
use crate::command::status::format_size;
use crate::failure::{CommandError, FailureKind};
use crate::instance::or_dash;
use crate::print;

/// The arguments of `orana cluster`.
#[derive(Args)]
#[command(after_help = "MEMBER is an id from the list, the beginning of one, or an address.")]
pub(crate) struct ClusterCommand {
    #[command(flatten)]
    server: AdminClient,
    /// Print JSON
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    change: Option<ClusterChange>,
}

#[derive(Subcommand)]
enum ClusterChange {
    /// Add a member. If no member has the address yet, print the command line that starts it
    Add {
        /// Address under which the other members will reach the new one
        #[arg(value_name = "HOST:PORT")]
        address: String,
    },
    /// Remove a member, which may be lost
    Remove {
        /// The member to remove
        member: String,
    },
    /// Remove a member and give its vote to another one, in one step
    Replace {
        /// The member to remove
        old: String,
        /// The member that takes its place. It was started with `--join` before
        new: String,
    },
    /// Make another member the leader
    Transfer {
        /// The next leader
        member: String,
    },
    /// Give a member a vote. New members get theirs without this command, once they have received the log
    Promote {
        /// The member
        member: String,
    },
    /// Start a new cluster from the data of one member, after the majority was lost for good
    Recover(recover::RecoverCommand),
}

/// The document of the server.
#[derive(Serialize, Deserialize)]
struct ClusterDocument {
    cluster: Option<String>,
    /// The member that has answered.
    member: String,
    leader: Option<String>,
    members: Vec<MemberDocument>,
    /// Why the answering member serves no clients.
    removal: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct MemberDocument {
    id: String,
    role: String,
    address: String,
    reachable: Option<bool>,
    lag: Option<u64>,
    version: Option<String>,
    client_address: Option<String>,
    connections: Option<u64>,
    disk: Option<DiskDocument>,
}

#[derive(Serialize, Deserialize)]
struct DiskDocument {
    /// Free bytes.
    free: Option<u64>,
    writes_refused: bool,
    /// Whether it does not work, so that the member only answers reads.
    #[serde(default)]
    failed: bool,
}

/// The body of a change.
#[derive(Serialize)]
struct ChangeBody<'a> {
    member: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    replacement: Option<&'a str>,
}

/// The body of `add`.
#[derive(Serialize)]
struct AdditionBody<'a> {
    address: &'a str,
}

/// The answer to `add`.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum AdditionDocument {
    /// No member runs at the address. `command` starts one.
    Pending {
        command: String,
    },
    Complete(ClusterDocument),
}

impl ClusterCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        // The only one that needs no running server.
        if let Some(ClusterChange::Recover(command)) = &self.change {
            return command.run();
        }
        let cluster: ClusterDocument = self.server.get("/v1/cluster")?;
        let change = |name: &str, member: &MemberDocument, replacement: Option<&MemberDocument>| {
            let body = ChangeBody {
                member: &member.id,
                replacement: replacement.map(|replacement| replacement.id.as_str()),
            };
            self.server.post(&format!("/v1/cluster/{name}"), &body)
        };
        let (changed, result): (ClusterDocument, String) = match &self.change {
            None | Some(ClusterChange::Recover(_)) => return self.print_members(&cluster),
            Some(ClusterChange::Add { address }) => return self.add(address),
            Some(ClusterChange::Remove { member }) => {
                let member = cluster.find(member)?;
                let result = format!("{member} was removed; stop its process if it still runs");
                (change("remove", member, None)?, result)
            }
            Some(ClusterChange::Replace { old, new }) => {
                let (old, new) = (cluster.find(old)?, cluster.find(new)?);
                let result = format!("{new} has replaced {old}; stop the process of the latter if it still runs");
                (change("replace", old, Some(new))?, result)
            }
            Some(ClusterChange::Transfer { member }) => {
                let member = cluster.find(member)?;
                (change("transfer", member, None)?, format!("{member} leads"))
            }
            Some(ClusterChange::Promote { member }) => {
                let member = cluster.find(member)?;
                (change("promote", member, None)?, format!("{member} has a vote"))
            }
        };
        match self.json {
            true => print::json(&changed),
            false => print::text(&result),
        }
    }

    fn add(&self, address: &str) -> Result<(), CommandError> {
        let added: AdditionDocument = self.server.post("/v1/cluster/add", &AdditionBody { address })?;
        match &added {
            _ if self.json => print::json(&added),
            AdditionDocument::Pending { command } => print::text(&format!(
                "Start the new member with an empty data directory. It gets a vote once it has received the log.\n\n  \
                 {command}"
            )),
            AdditionDocument::Complete(cluster) => print::text(&format!("{} has a vote", cluster.find(address)?)),
        }
    }

    fn print_members(&self, cluster: &ClusterDocument) -> Result<(), CommandError> {
        if self.json {
            return print::json(cluster);
        }
        if let Some(removal) = &cluster.removal {
            print::note(format_args!("{removal}; ask another member for the present list"));
        } else if cluster.has_disk_failed() {
            print::note(
                "the disk of this server does not work: it answers reads, and only other members know the present list",
            );
        } else if cluster.leader.is_none() {
            print::note("there is no leader: the server answers reads, and writes wait until a majority is connected");
        } else if cluster.members.iter().any(|member| member.reachable.is_none()) {
            print::note("the leader does not answer, so the list is incomplete");
        } else if let Some((reachable, voters)) = cluster.lost_majority() {
            print::note(format_args!(
                "only {reachable} of {voters} voters are reachable: the server answers reads, and writes wait until a \
                 majority is connected"
            ));
        }
        let row = |member: &MemberDocument| {
            [
                member.id.clone(),
                member.role.clone(),
                or_dash(Some(&member.address).filter(|address| !address.is_empty())),
                or_dash(member.reachable.map(|reachable| if reachable { "yes" } else { "no" })),
                or_dash(member.lag.map(|lag| lag.to_string()).as_deref()),
                or_dash(member.version.as_deref()),
                or_dash(member.connections.map(|count| count.to_string()).as_deref()),
                or_dash(member.disk.as_ref().and_then(DiskDocument::describe).as_deref()),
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

impl DiskDocument {
    /// The free space, and whether it is too little.
    fn describe(&self) -> Option<String> {
        if self.failed {
            return Some("failed, read-only".to_owned());
        }
        let free = self.free.map(|free| format!("{} free", format_size(free)));
        match self.writes_refused {
            true => Some(format!("full, {}", free.as_deref().unwrap_or("writes are refused"))),
            false => free,
        }
    }
}

impl ClusterDocument {
    /// Whether the answering member has a disk that does not work.
    fn has_disk_failed(&self) -> bool {
        let own = self.members.iter().find(|member| member.id == self.member);
        own.and_then(|own| own.disk.as_ref()).is_some_and(|disk| disk.failed)
    }

    /// The number of reachable voters and of all voters, if there is no majority. The last leader keeps its
    /// role.
    fn lost_majority(&self) -> Option<(usize, usize)> {
        let voters = || self.members.iter().filter(|member| member.role != "learner");
        let reachable = voters().filter(|member| member.reachable == Some(true)).count();
        Some((reachable, voters().count())).filter(|(reachable, voters)| reachable * 2 <= *voters)
    }

    /// Finds a member by its id, by its address, or by the beginning of its id.
    fn find(&self, name: &str) -> Result<&MemberDocument, CommandError> {
        let exact = |member: &&MemberDocument| member.id == name || member.address == name;
        if let Some(member) = self.members.iter().find(exact) {
            return Ok(member);
        }
        let mut found = self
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
}

impl std::fmt::Display for MemberDocument {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.address.as_str() {
            "" => write!(f, "member {}", self.id),
            address => write!(f, "member {} at {address}", self.id),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(members: &[(&str, &str)]) -> ClusterDocument {
        let member = |(id, address): &(&str, &str)| MemberDocument {
            id: (*id).to_owned(),
            role: "follower".to_owned(),
            address: (*address).to_owned(),
            reachable: Some(true),
            lag: Some(0),
            version: None,
            client_address: None,
            connections: None,
            disk: None,
        };
        ClusterDocument {
            cluster: None,
            member: "1".to_owned(),
            leader: Some("1ab".to_owned()),
            members: members.iter().map(member).collect(),
            removal: None,
        }
    }

    #[test]
    fn a_member_is_found_by_id_address_or_the_beginning_of_its_id() {
        let cluster = cluster(&[("1", "a:7711"), ("1ab", "b:7711"), ("1ac", "c:7711")]);
        let find = |name: &str| match cluster.find(name) {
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
