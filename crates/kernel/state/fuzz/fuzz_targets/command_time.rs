//! The time to apply a command is linear in its size and in the size of the state. An input describes commands with a
//! variable scale. The target applies them at two scales, and compares the time for each byte of the last one.
#![no_main]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arbitrary::Arbitrary;
use libfuzzer_sys::fuzz_target;
use orana_state::acl::limits;
use orana_state::audit::AuditedChange;
use orana_state::setting::{InstanceKey, InstanceSetting, SettingWrite};
use orana_state::site::{CopyWrite, SiteCopy};
use orana_state::{
    AclEntry, Address, Area, ClientProtocol, Command, CommandAction, InstanceKind, InstanceRecord, LeaseId,
    NodeLifetime, RecordWrite, Registration, RegistrationKey, RegistrationOwner, ServiceDirectory, State, WriteOp,
    Zxid,
};

const SMALL_SCALE: usize = 100;
const LARGE_SCALE: usize = 1600;
/// A quadratic command has 16.
const MAX_SLOWDOWN: f64 = 6.0;
/// Shorter times are mostly noise.
const MIN_TIME: Duration = Duration::from_millis(50);
const SESSION: LeaseId = LeaseId(Zxid::ORIGIN.0 + 1);

#[derive(Arbitrary, Clone, Copy, Debug)]
enum Directory {
    Application,
    Providers,
    Configs,
    Other,
    Deep,
}

#[derive(Arbitrary, Clone, Copy, Debug)]
enum Content {
    Empty,
    /// All nodes have the same address.
    SameInstance,
    OwnInstance,
    /// Only the last write of a command has data, which grow with the scale.
    LargeAtEnd,
}

#[derive(Arbitrary, Clone, Copy, Debug)]
enum WriteKind {
    Create { is_ephemeral: bool, has_own_acl: bool },
    SetData,
    SetAcl,
    Delete,
    Check,
}

#[derive(Arbitrary, Clone, Copy, Debug)]
struct Write {
    kind: WriteKind,
    directory: Directory,
    has_own_name: bool,
    content: Content,
}

#[derive(Arbitrary, Clone, Copy, Debug)]
enum Step {
    Single(Write),
    Repeated(Write),
    Alternating(Write, Write),
    Register {
        directory: Directory,
        is_dubbo: bool,
        is_repeated: bool,
    },
    Copies(Directory),
    Setting(Directory),
    Drain {
        ends: bool,
    },
    Hide(Directory),
    Preserve,
    Heal,
    Revoke,
}

impl Directory {
    fn path(self) -> String {
        match self {
            Directory::Application => "/services/shop".to_owned(),
            Directory::Providers => "/dubbo/a.Shop/providers".to_owned(),
            Directory::Configs => "/dubbo/config/dubbo".to_owned(),
            Directory::Other => "/other".to_owned(),
            Directory::Deep => "/deep".repeat(orana_state::growth::MAX_CREATED_DEPTH),
        }
    }

    fn service(self) -> ServiceDirectory {
        ServiceDirectory::public(&self.path())
    }
}

impl Write {
    fn build(self, number: usize, scale: usize) -> WriteOp {
        let name = if self.has_own_name { number } else { 0 };
        let id = format!("dubbo%3A%2F%2Fh%3A1%2Fa.Shop%3Fn%3D{name}");
        let path = format!("{}/{id}", self.directory.path()).into();
        let instance = |port: usize| {
            format!(r#"{{"name":"shop","id":"{id}","address":"h","port":{port},"registrationTimeUTC":1}}"#).into_bytes()
        };
        let data = Some(match self.content {
            Content::SameInstance => instance(1),
            Content::OwnInstance => instance(number + 1),
            Content::LargeAtEnd if number + 1 == scale => vec![b'x'; scale * 600],
            Content::Empty | Content::LargeAtEnd => Vec::new(),
        });
        let own_entry = AclEntry {
            permissions: 1,
            scheme: "digest".into(),
            id: format!("user{number}:hash").into(),
        };
        let own_acl = vec![own_entry, AclEntry::open()];
        match self.kind {
            WriteKind::Create {
                is_ephemeral,
                has_own_acl,
            } => WriteOp::CreateWithParents {
                path,
                data,
                acl: if has_own_acl { own_acl } else { vec![AclEntry::open()] },
                lifetime: if is_ephemeral {
                    NodeLifetime::Ephemeral
                } else {
                    NodeLifetime::Persistent
                },
                siblings: Vec::new(),
            },
            WriteKind::SetData => WriteOp::SetData {
                path,
                data,
                version: -1,
            },
            WriteKind::SetAcl => WriteOp::SetAcl {
                path,
                acl: own_acl,
                version: -1,
            },
            WriteKind::Delete => WriteOp::Delete { path, version: -1 },
            WriteKind::Check => WriteOp::Check { path, version: -1 },
        }
    }
}

fn register(directory: Directory, is_dubbo: bool, number: usize) -> CommandAction {
    CommandAction::Register(Registration {
        key: RegistrationKey {
            namespace: orana_state::registration::NamespaceId::public(),
            directory: directory.path().into(),
            name: format!("instance-{number}").into(),
            protocol: ClientProtocol::Nacos,
            client: None,
        },
        kind: if is_dubbo {
            InstanceKind::DubboApplication
        } else {
            InstanceKind::Plain
        },
        record: InstanceRecord::new("h", number as u16 + 1, BTreeMap::new()).encode(),
        owner: RegistrationOwner::Lease(SESSION),
    })
}

impl Step {
    fn build(self, scale: usize) -> Vec<CommandAction> {
        let action = match self {
            Step::Single(write) => CommandAction::Write(write.build(0, scale)),
            Step::Repeated(write) => {
                CommandAction::Multi((0..scale).map(|number| write.build(number, scale)).collect())
            }
            Step::Alternating(first, second) => {
                let pairs = (0..scale).flat_map(|number| [first.build(number, scale), second.build(number, scale)]);
                CommandAction::Multi(pairs.collect())
            }
            Step::Register {
                directory,
                is_dubbo,
                is_repeated,
            } => {
                let count = if is_repeated { scale } else { 1 };
                return (0..count).map(|number| register(directory, is_dubbo, number)).collect();
            }
            Step::Copies(directory) => {
                let copy = |number: usize| SiteCopy {
                    name: format!("dubbo%3A%2F%2Fh%3A1%2Fa.Shop%3Fversion%3D{number}").into(),
                    kind: match directory {
                        Directory::Providers => InstanceKind::DubboProvider,
                        _ => InstanceKind::Plain,
                    },
                    record: InstanceRecord::new("h", number as u16 + 1, BTreeMap::new()).encode(),
                };
                CommandAction::WriteSiteCopies(Box::new(CopyWrite {
                    lease: SESSION,
                    directory: directory.service(),
                    copies: (0..scale).map(copy).collect(),
                    removed: Vec::new(),
                }))
            }
            Step::Setting(directory) => CommandAction::SetInstance(Box::new(SettingWrite {
                directory: directory.service(),
                instance: InstanceKey::of_address(&Address::parse("h:1")),
                setting: InstanceSetting {
                    metadata: [("zone".to_owned(), "a".to_owned())].into(),
                    ..InstanceSetting::default()
                },
                expected: Zxid(0),
                note: None,
            })),
            Step::Drain { ends } => CommandAction::Audited(Box::new(AuditedChange {
                records: vec![RecordWrite::new(Area::Drains, &["h"], (!ends).then(Vec::new))],
                ..AuditedChange::default()
            })),
            Step::Hide(directory) => {
                let hide = CommandAction::Hide {
                    lease: SESSION,
                    directories: vec![directory.service()],
                };
                return vec![CommandAction::ReportDisconnection, hide];
            }
            Step::Preserve => CommandAction::Preserve {
                lease: SESSION,
                term: 0,
            },
            Step::Heal => CommandAction::ReportHeartbeatStatus {
                lease: SESSION,
                has_missed_heartbeats: false,
                term: 0,
            },
            Step::Revoke => CommandAction::Revoke(SESSION),
        };
        vec![action]
    }
}

/// The time of the last command, and its seconds for each byte of command and state.
fn measure(steps: &[Step], scale: usize) -> (Duration, f64) {
    let mut state = State::new();
    let grant = CommandAction::Grant {
        period_ms: 1000,
        secret: [0; 16], client: None };
    state.apply_command(&Command::of_server(grant), &mut Vec::new());
    let mut last = (Duration::ZERO, 0.0);
    for mut action in steps.iter().flat_map(|step| step.build(scale)) {
        limits::reject_oversized_lists(&mut action, &[]);
        let command = Command {
            issuer: Some(SESSION),
            identities: Arc::default(),
            received_at: None,
            payer: None,
            action,
        };
        let command_bytes = postcard::serialized_size(&command).expect("an encoding");
        let bytes = command_bytes as u64 + state.memory_bytes();
        let started = Instant::now();
        state.apply_command(&command, &mut Vec::new());
        let time = started.elapsed();
        last = (time, time.as_secs_f64() / bytes as f64);
    }
    last
}

fuzz_target!(|steps: [Step; 4]| {
    let is_superlinear = || {
        let (time, large) = measure(&steps, LARGE_SCALE);
        time > MIN_TIME && large > measure(&steps, SMALL_SCALE).1 * MAX_SLOWDOWN
    };
    // The host may have paused during one measurement.
    assert!(
        !(0..3).all(|_| is_superlinear()),
        "the last command is not linear: {steps:#?}"
    );
});
