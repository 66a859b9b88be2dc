//! Turns the steps of a script into log entries, depending on the current content of the model.

use std::time::Duration;

use orana_core::Timestamp;
use orana_state::{
    AclEntry, ClientIdentity, Command, CommandAction, CommandOutcome, LeaseId, LogEntry, NodeLifetime, RejectionReason,
    WriteOp,
};

use super::naive::{Model, ObservedChange};
use super::rules::open;
use super::script::{Caller, Create, Issuer, LifetimeChoice, PathChoice, Step, VersionChoice, WriteStep};

/// The model with the entries applied so far.
pub(crate) struct History {
    pub(crate) model: Model,
    pub(crate) entries: Vec<LogEntry>,
    ended_leases: Vec<LeaseId>,
    at: Timestamp,
}

/// A log entry with the outcomes and changes that the model predicts.
pub(crate) struct Expectation {
    pub(crate) entry: LogEntry,
    pub(crate) outcomes: Vec<CommandOutcome>,
    pub(crate) changes: Vec<ObservedChange>,
}

impl History {
    pub(crate) fn new() -> History {
        History {
            model: Model::new(),
            entries: Vec::new(),
            ended_leases: vec![LeaseId(0), LeaseId(i64::MAX)],
            at: Timestamp::from_millis(1_000),
        }
    }

    pub(crate) fn apply(&mut self, steps: &[Step]) -> Expectation {
        for step in steps {
            if let Step::Wait(ms) = step {
                // Sometimes the clock of the proposer goes backwards.
                self.at = self.at + Duration::from_millis(u64::from(*ms)) - Duration::from_millis(50);
            }
        }
        self.model.begin(self.at);
        let (mut commands, mut outcomes, mut changes) = (Vec::new(), Vec::new(), Vec::new());
        for step in steps {
            let Some(command) = self.command(step) else { continue };
            let (outcome, more) = self.model.step(&command);
            if let (CommandAction::Revoke(lease), Ok(_)) = (&command.action, &outcome.result) {
                self.ended_leases.push(*lease);
            }
            commands.push(command);
            outcomes.push(outcome);
            changes.extend(more);
        }
        let index = self.entries.len() as u64 + 1;
        let at = self.at;
        let entry = LogEntry { index, at, commands };
        self.entries.push(entry.clone());
        Expectation {
            entry,
            outcomes,
            changes,
        }
    }

    fn command(&self, step: &Step) -> Option<Command> {
        let server_command = |action| Command {
            issuer: None,
            identities: [].into(),
            received_at: None,
            payer: None,
            action,
        };
        Some(match step {
            Step::Wait(_) => return None,
            Step::Grant(seed) => server_command(CommandAction::Grant {
                period_ms: u32::from(*seed) * 7,
                secret: [*seed as u8; 16],
                client: None,
            }),
            Step::Revoke(at) => server_command(CommandAction::Revoke(self.live(*at).unwrap_or(LeaseId(1)))),
            Step::Reap(place) => server_command(CommandAction::Reap(self.path(&self.known_paths(), place).into())),
            Step::Sweep => {
                let reapable = self.model.reapable(self.model.at);
                server_command(CommandAction::Reap(reapable.first().map_or("/", String::as_str).into()))
            }
            Step::Reject => server_command(CommandAction::Reject(RejectionReason::Malformed)),
            Step::Write(by, write_step) => {
                self.client_command(by, CommandAction::Write(self.write(&self.known_paths(), write_step)))
            }
            Step::Multi(by, write_steps) => self.client_command(by, CommandAction::Multi(self.writes(write_steps))),
            Step::Siblings(by, place, life, many) => {
                let parent = self.path(&self.known_paths(), place);
                let path = child_path(&parent, "n");
                let one = || create(path.clone(), None, open(), *life, true);
                self.client_command(by, CommandAction::Multi((0..*many).map(|_| one()).collect()))
            }
            Step::Chain(by, place, many) => {
                let mut path = self.path(&self.known_paths(), place);
                let mut next = || {
                    path = child_path(&path, "c");
                    create(path.clone(), Some(vec![1]), open(), LifetimeChoice::Persistent, false)
                };
                self.client_command(by, CommandAction::Multi((0..*many).map(|_| next()).collect()))
            }
        })
    }

    fn client_command(&self, by: &Caller, action: CommandAction) -> Command {
        let issuer = match by.issuer {
            Issuer::Server => None,
            Issuer::Live(at) => self.live(at),
            Issuer::Gone(at) => Some(self.ended_leases[at as usize % self.ended_leases.len()]),
        };
        let all = [
            ("ip", "127.0.0.1"),
            ("digest", "bob:x="),
            ("digest", "eve:y="),
            ("ip", "10.1.2.3"),
        ];
        let chosen = all.iter().enumerate().filter(|(at, _)| by.identities >> at & 1 == 1);
        let chosen = chosen.map(|(_, identity)| *identity);
        // One in eight callers is a superuser, so that nodes without permissions can still be changed.
        let superuser = (by.identities >= 224).then_some(("super", ""));
        Command {
            issuer,
            identities: chosen
                .chain(superuser)
                .map(|(scheme, id)| ClientIdentity {
                    scheme: scheme.into(),
                    id: id.into(),
                })
                .collect(),
            received_at: None,
            payer: None,
            action,
        }
    }

    fn live(&self, at: u16) -> Option<LeaseId> {
        let leases: Vec<_> = self.model.leases.keys().copied().collect();
        leases.get(at as usize % leases.len().max(1)).copied()
    }

    fn known_paths(&self) -> Vec<String> {
        self.model.nodes.keys().cloned().collect()
    }

    /// Later operations of a multi may refer to nodes that earlier ones create.
    fn writes(&self, write_steps: &[WriteStep]) -> Vec<WriteOp> {
        let mut known = self.known_paths();
        let mut writes = Vec::new();
        for write_step in write_steps {
            let write = self.write(&known, write_step);
            if let WriteOp::Create { path, .. } = &write {
                known.push(path.to_string());
            }
            writes.push(write);
        }
        writes
    }

    fn write(&self, known: &[String], write_step: &WriteStep) -> WriteOp {
        let path = |place: &PathChoice| self.path(known, place);
        match write_step {
            WriteStep::Create(
                place,
                Create {
                    data,
                    list,
                    life,
                    sequential,
                },
            ) => create(path(place), content(*data), acl(*list), *life, *sequential),
            WriteStep::CreateWithParents(place, wanted, siblings) => {
                match create(path(place), content(wanted.data), acl(wanted.list), wanted.life, false) {
                    WriteOp::Create {
                        path,
                        data,
                        acl,
                        lifetime,
                        ..
                    } => WriteOp::CreateWithParents {
                        path,
                        data,
                        acl,
                        lifetime,
                        siblings: (0..*siblings).map(|name| child_name(name).into()).collect(),
                    },
                    other => other,
                }
            }
            WriteStep::Delete(place, expected) => {
                let path = path(place);
                let version = self.version(&path, expected, |node| node.version);
                let path = path.into();
                WriteOp::Delete { path, version }
            }
            WriteStep::SetData(place, data, expected) => {
                let path = path(place);
                let version = self.version(&path, expected, |node| node.version);
                let (path, data) = (path.into(), content(*data));
                WriteOp::SetData { path, data, version }
            }
            WriteStep::SetAcl(place, list, expected) => {
                let path = path(place);
                let version = self.version(&path, expected, |node| node.aversion);
                let (path, acl) = (path.into(), acl(*list));
                WriteOp::SetAcl { path, acl, version }
            }
            WriteStep::Check(place, expected) => {
                let path = path(place);
                let version = self.version(&path, expected, |node| node.version);
                let path = path.into();
                WriteOp::Check { path, version }
            }
            WriteStep::Reject => WriteOp::Reject(RejectionReason::BadArguments),
        }
    }

    fn version(&self, path: &str, expected: &VersionChoice, which: impl Fn(&super::naive::ModelNode) -> i32) -> i32 {
        match expected {
            VersionChoice::Any => -1,
            VersionChoice::Current => self.model.nodes.get(path).map_or(0, which),
            VersionChoice::Other(version) => *version,
        }
    }

    fn path(&self, known: &[String], place: &PathChoice) -> String {
        let choose = |at: u16| known[at as usize % known.len()].clone();
        match place {
            PathChoice::Node(at) => choose(*at),
            PathChoice::Leaf(at) => {
                let inner: std::collections::BTreeSet<_> =
                    known.iter().map(|path| super::naive::parent_path(path)).collect();
                let leaves: Vec<_> = known.iter().filter(|path| !inner.contains(path.as_str())).collect();
                leaves
                    .get(*at as usize % leaves.len().max(1))
                    .map_or(choose(*at), |leaf| (*leaf).clone())
            }
            PathChoice::Deepest => known
                .iter()
                .max_by_key(|path| path.matches('/').count())
                .cloned()
                .unwrap_or_default(),
            PathChoice::MostChildren => {
                let mut counts = std::collections::BTreeMap::new();
                for path in known {
                    *counts.entry(super::naive::parent_path(path)).or_insert(0) += 1;
                }
                let most = counts.into_iter().max_by_key(|(_, count)| *count);
                most.map_or("/", |(parent, _)| parent).to_owned()
            }
            PathChoice::ChildOf(parent, name) => child_path(&self.path(known, parent), &child_name(*name)),
            PathChoice::Invalid(at) => invalid_path(*at, &choose(u16::from(*at))),
        }
    }
}

fn child_path(parent: &str, name: &str) -> String {
    match parent {
        "/" => format!("/{name}"),
        _ => format!("{parent}/{name}"),
    }
}

/// Only a few names, so that the same names occur again.
fn child_name(at: u8) -> String {
    match at % 32 {
        0 => "日本".into(),
        1 => "providers".into(),
        2 => format!("dubbo%3A%2F%2F10.0.0.{at}%3A20880%2F{}", "x".repeat(300)),
        3 => "..".into(),
        4 => "bad\u{7f}".into(),
        5 => "0000000001".into(),
        6 => "🦜".into(),
        other => format!("k{other}"),
    }
}

fn invalid_path(at: u8, path: &str) -> String {
    match at % 12 {
        0 => String::new(),
        1 => path[1..].to_owned(),
        2 => format!("{path}/"),
        // An invalid spelling of a top-level node.
        3 => format!("//{}", path[1..].split('/').next().unwrap_or_default()),
        4 => format!("{path}//x"),
        5 => format!("{path}/./x"),
        6 => format!("{path}/nul\0"),
        7 => format!("{path}/.."),
        8 => "//".into(),
        9 => "/zookeeper/config".into(),
        10 => format!("{path}\u{fffe}"),
        _ => "/zookeeper/quota/".into(),
    }
}

fn create(path: String, data: Option<Vec<u8>>, acl: Vec<AclEntry>, life: LifetimeChoice, sequential: bool) -> WriteOp {
    let lifetime = match life {
        LifetimeChoice::Persistent => NodeLifetime::Persistent,
        LifetimeChoice::Ephemeral => NodeLifetime::Ephemeral,
        LifetimeChoice::Container => NodeLifetime::Container,
        LifetimeChoice::Ttl(ms) => NodeLifetime::Ttl(u64::from(ms)),
        LifetimeChoice::BadTtl(zero) => NodeLifetime::Ttl(if zero { 0 } else { 1 << 40 }),
    };
    let path = path.into();
    WriteOp::Create {
        path,
        data,
        acl,
        lifetime,
        sequential,
    }
}

fn content(of: u8) -> Option<Vec<u8>> {
    match of {
        0..32 => None,
        32..64 => Some(Vec::new()),
        255 => Some(vec![7; 5_000]),
        _ => Some(vec![of; usize::from(of) / 8]),
    }
}

fn acl(of: u8) -> Vec<AclEntry> {
    let entry = |(permissions, scheme, id): (i32, &str, &str)| AclEntry {
        permissions,
        scheme: scheme.into(),
        id: id.into(),
    };
    let bob = (31, "digest", "bob:x=");
    let list: &[(i32, &str, &str)] = match of % 48 {
        0 => &[],
        1 => &[(1, "world", "anyone")],
        2 => &[bob],
        3 => &[bob, (1, "world", "anyone")],
        4 => &[bob, bob, (5, "digest", "eve:y=")],
        5 => &[(31, "auth", "")],
        6 => &[(3, "auth", "ignored"), (31, "world", "anyone")],
        7 => &[(31, "ip", "10.1.0.0/16")],
        8 => &[(31, "ip", "127.0.0.1")],
        9 => &[(31, "ip", "::1"), bob],
        10 => &[(31, "ip", "10.1.2.3/33")],
        11 => &[(31, "digest", "a:b:c")],
        12 => &[(31, "unknown", "scheme")],
        13 => &[(31, "world", "invalid")],
        14 => &[(0, "world", "anyone"), (31, "ip", "0.0.0.0/0")],
        15 => &[(27, "world", "anyone")],
        16 => &[(31, "digest", "trailing:x::")],
        _ => return open(),
    };
    list.iter().copied().map(entry).collect()
}
