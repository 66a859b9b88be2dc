//! The log and snapshot formats: the encoding of each command, its effect on the state, and the encoding of the state.
//! `UPDATE_SNAPSHOTS=1` can append to the golden files, but never changes what they contain.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::PathBuf;

use orana_core::audit::{AuditEvent, DrainId};
use orana_core::{NamespaceId, Timestamp};
use orana_state::audit::AuditNote;
use orana_state::config_attributes::{AttributePatch, AttributeWrite};
use orana_state::{
    AccountId, AclEntry, Area, ClientFingerprint, ClientIdentity, ClientProtocol, Command, CommandAction,
    CommandEffect, CommandOutcome, InstanceKind, LeaseId, LogEntry, NodeLifetime, RecordWrite, Registration,
    RegistrationKey, RegistrationOwner, RejectionReason, State, WriteOp, Zxid,
};

const CHANGED: &str = "a stored format changed; see \"Stored formats\" in CONTRIBUTING.md";

/// Returns the committed bytes. With `UPDATE_SNAPSHOTS=1`, first replaces them with `bytes`.
fn golden(name: &str, bytes: &[u8]) -> Vec<u8> {
    let file = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("tests/golden")
        .join(name);
    let committed = std::fs::read(&file).unwrap_or_default();
    if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
        std::fs::write(&file, bytes).expect("the golden file can be written");
        return bytes.to_vec();
    }
    committed
}

fn list(entries: &[(i32, &str, &str)]) -> Vec<AclEntry> {
    let entry = |(permissions, scheme, id): &(i32, &str, &str)| AclEntry {
        permissions: *permissions,
        scheme: (*scheme).into(),
        id: (*id).into(),
    };
    entries.iter().map(entry).collect()
}

fn create(path: &str, data: Option<&[u8]>, acl: Vec<AclEntry>, lifetime: NodeLifetime, sequential: bool) -> WriteOp {
    WriteOp::Create {
        path: path.into(),
        data: data.map(<[u8]>::to_vec),
        acl,
        lifetime,
        sequential,
    }
}

const LEASE: LeaseId = LeaseId((1 << 52) + 1);

/// Commands with every action, write operation, lifetime and rejection. Applied, they create a tree with
/// all kinds of nodes.
fn commands() -> Vec<Command> {
    let client_command = |issuer, action| Command {
        issuer,
        identities: [("ip", "127.0.0.1"), ("digest", "bob:x=")]
            .map(|(scheme, id)| ClientIdentity {
                scheme: scheme.into(),
                id: id.into(),
            })
            .into(),
        received_at: None,
        payer: None,
        action,
    };
    let server_command = |action| Command {
        issuer: None,
        identities: [].into(),
        received_at: None,
        payer: None,
        action,
    };
    let open = || vec![AclEntry::open()];
    let mut commands = vec![
        server_command(CommandAction::Grant {
            period_ms: 30_000,
            secret: *b"0123456789abcdef",
            client: None,
        }),
        server_command(CommandAction::Grant {
            period_ms: u32::MAX,
            secret: [0xff; 16],
            client: None,
        }),
        client_command(
            Some(LEASE),
            CommandAction::Multi(vec![
                create("/services", None, open(), NodeLifetime::Persistent, false),
                create("/services/日本", Some(b""), open(), NodeLifetime::Container, false),
                create("/services/日本/at-", Some(b"1"), open(), NodeLifetime::Ephemeral, true),
                create("/services/日本/at-", Some(b"2"), open(), NodeLifetime::Ephemeral, true),
                create(
                    "/hour",
                    Some(&[0, 255]),
                    list(&[(31, "auth", "")]),
                    NodeLifetime::Ttl(3_600_000),
                    false,
                ),
                WriteOp::Check {
                    path: "/hour".into(),
                    version: 0,
                },
            ]),
        ),
        client_command(
            None,
            CommandAction::Write(create(
                "/used",
                Some(b"x"),
                list(&[(31, "ip", "10.0.0.0/8"), (1, "world", "anyone")]),
                NodeLifetime::Container,
                false,
            )),
        ),
        client_command(
            None,
            CommandAction::Write(WriteOp::SetData {
                path: "/services".into(),
                data: Some(vec![b'd'; 300]),
                version: 0,
            }),
        ),
        client_command(
            None,
            CommandAction::Write(WriteOp::SetAcl {
                path: "/services".into(),
                acl: list(&[(31, "digest", "bob:x="), (1, "world", "anyone")]),
                version: -1,
            }),
        ),
        client_command(
            Some(LEASE),
            CommandAction::Write(WriteOp::Delete {
                path: "/services/日本/at-0000000000".into(),
                version: -1,
            }),
        ),
        client_command(
            Some(LEASE),
            CommandAction::Multi(vec![
                create("/never", None, open(), NodeLifetime::Persistent, false),
                WriteOp::Reject(RejectionReason::Malformed),
                WriteOp::Reject(RejectionReason::BadArguments),
            ]),
        ),
        server_command(CommandAction::Reap("/used".into())),
        server_command(CommandAction::Revoke(LeaseId((1 << 52) + 2))),
        client_command(
            Some(LeaseId(i64::MIN)),
            CommandAction::Reject(RejectionReason::Malformed),
        ),
    ];
    commands.extend(REJECTIONS.map(|rejection| server_command(CommandAction::Reject(rejection))));
    commands
}

fn lease_and_registry_commands() -> Vec<Command> {
    let write = WriteOp::CreateWithParents {
        path: "/dubbo/a.B/providers/at".into(),
        data: Some(b"10.0.0.1".to_vec()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Ephemeral,
        siblings: vec!["consumers".into(), "routers".into()],
    };
    let command = |issuer, action| Command {
        issuer,
        identities: [].into(),
        received_at: None,
        payer: None,
        action,
    };
    let register = |owner, kind| {
        let registration = Registration {
            key: registration_key(ClientProtocol::Http),
            kind,
            record: b"record".to_vec(),
            owner,
        };
        command(None, CommandAction::Register(registration))
    };
    vec![
        command(Some(LEASE), CommandAction::Write(write)),
        command(None, CommandAction::Expire { lease: LEASE, term: 3 }),
        command(
            None,
            CommandAction::Attach {
                lease: LEASE,
                attachments: 2,
                period_ms: 6000,
            },
        ),
        command(None, CommandAction::Reject(RejectionReason::LeaseRenewed)),
        command(None, CommandAction::Reject(RejectionReason::LeaseMoved)),
        command(
            None,
            CommandAction::GrantWithId {
                lease: LeaseId::drawn(7),
                period_ms: 6000,
                secret: [7; 16],
                client: Some(ClientFingerprint([7; 4])),
            },
        ),
        command(None, CommandAction::UseLogFormat(2)),
        register(RegistrationOwner::Lease(LEASE), InstanceKind::DubboApplication),
        register(RegistrationOwner::Persistent, InstanceKind::Plain),
        register(
            RegistrationOwner::OwnLease {
                period_ms: 15_000,
                secret: [9; 16],
            },
            InstanceKind::DubboProvider,
        ),
        command(
            None,
            CommandAction::Deregister {
                key: registration_key(ClientProtocol::Eureka),
                ends_lease: true,
            },
        ),
        command(
            None,
            CommandAction::WriteRecord(RecordWrite {
                area: Area::Namespaces,
                key: vec!["dev".into()],
                data: Some(b"{}".to_vec()),
                expected: Some(Zxid(0)),
            }),
        ),
        register(
            RegistrationOwner::HeartbeatLease {
                unhealthy_after_ms: 15_000,
                period_ms: 30_000,
                secret: [8; 16],
            },
            InstanceKind::Plain,
        ),
        command(
            None,
            CommandAction::ReportHeartbeatStatus {
                lease: LEASE,
                has_missed_heartbeats: true,
                term: 3,
            },
        ),
        command(None, CommandAction::Preserve { lease: LEASE, term: 3 }),
        command(
            None,
            CommandAction::Audited(Box::new(orana_state::audit::AuditedChange {
                note: Some(audit_note()),
                expected: vec![("/a".into(), Zxid(7))],
                writes: vec![WriteOp::Reject(RejectionReason::NoNode)],
                records: vec![RecordWrite::new(Area::Drains, &["h:1"], None)],
                attributes: vec![AttributeWrite {
                    path: "/a".into(),
                    data_key: Some("key".into()),
                    patch: AttributePatch {
                        format: Some("yaml".into()),
                        description: Some(String::new()),
                        claimed_user: "ann".into(),
                        ..AttributePatch::default()
                    },
                }],
                drain_scope: orana_state::drain::DrainScope {
                    directories: [orana_state::ServiceDirectory::public("/services/a")].into(),
                    searched: Some(Zxid(6)),
                },
            })),
        ),
    ]
}

fn audit_note() -> AuditNote {
    let drain = DrainId {
        address: "h:1".into(),
        namespace: None,
    };
    AuditNote::new(AuditEvent::DrainStarted(drain), Some("deploy"))
}

fn registration_key(protocol: ClientProtocol) -> RegistrationKey {
    RegistrationKey {
        namespace: NamespaceId::public(),
        directory: "/services/shop".into(),
        name: "a1".into(),
        protocol,
        client: None,
    }
}

/// In the order of declaration, which defines their numbers on disk.
const REJECTIONS: [RejectionReason; 12] = [
    RejectionReason::NoNode,
    RejectionReason::NodeExists,
    RejectionReason::NotEmpty,
    RejectionReason::BadVersion,
    RejectionReason::NoAuth,
    RejectionReason::NoChildrenForEphemerals,
    RejectionReason::InvalidAcl,
    RejectionReason::BadArguments,
    RejectionReason::Malformed,
    RejectionReason::LeaseGone,
    RejectionReason::RolledBack,
    RejectionReason::NotAttempted,
];

/// Fails to compile when a variant is added, as a reminder to append it to [`golden_log`].
fn is_covered(command: &Command) {
    let write = |write: &WriteOp| match write {
        WriteOp::Create { lifetime, .. } => match lifetime {
            NodeLifetime::Persistent | NodeLifetime::Ephemeral | NodeLifetime::Container | NodeLifetime::Ttl(_) => {}
        },
        WriteOp::Delete { .. } | WriteOp::SetData { .. } | WriteOp::SetAcl { .. } | WriteOp::Check { .. } => {}
        WriteOp::Reject(_) | WriteOp::CreateWithParents { .. } => {}
    };
    match &command.action {
        CommandAction::Grant { .. } | CommandAction::Revoke(_) | CommandAction::Reap(_) => {}
        CommandAction::Expire { .. } | CommandAction::Attach { .. } | CommandAction::GrantWithId { .. } => {}
        CommandAction::UseLogFormat(_) | CommandAction::Deregister { .. } | CommandAction::WriteRecord(_) => {}
        CommandAction::ReportHeartbeatStatus { .. }
        | CommandAction::Preserve { .. }
        | CommandAction::ReportDisconnection
        | CommandAction::Hide { .. }
        | CommandAction::ForgetDeletedConfig(_)
        | CommandAction::ImportStats(_)
        | CommandAction::WriteSiteCopies(_)
        | CommandAction::NoteDeregistration(_)
        | CommandAction::Checkpoint
        | CommandAction::BindPods(_)
        | CommandAction::SetPressureThreshold(_)
        | CommandAction::Audited(_)
        | CommandAction::SetInstance(_)
        | CommandAction::RemoveDirectory(_) => {}
        CommandAction::Register(registration) => match registration.owner {
            RegistrationOwner::Persistent | RegistrationOwner::Lease(_) | RegistrationOwner::OwnLease { .. } => {}
            RegistrationOwner::HeartbeatLease { .. } => {}
        },
        CommandAction::Write(one) => write(one),
        CommandAction::Multi(writes) => writes.iter().for_each(write),
        CommandAction::Reject(rejection) => match rejection {
            RejectionReason::NoNode
            | RejectionReason::NodeExists
            | RejectionReason::NotEmpty
            | RejectionReason::BadVersion
            | RejectionReason::NoAuth => {}
            RejectionReason::NoChildrenForEphemerals | RejectionReason::InvalidAcl | RejectionReason::BadArguments => {}
            RejectionReason::Malformed
            | RejectionReason::LeaseGone
            | RejectionReason::RolledBack
            | RejectionReason::NotAttempted
            | RejectionReason::LeaseRenewed
            | RejectionReason::LeaseMoved
            | RejectionReason::ShareExceeded { .. } => {}
        },
    }
}

fn sample_state() -> (State, Vec<CommandOutcome>) {
    let mut state = State::new();
    let applied = state.apply(&LogEntry {
        index: 42,
        at: Timestamp::from_millis(1_700_000_000_000),
        commands: commands(),
    });
    (state, applied.outcomes)
}

/// The commands of `tests/golden/log.txt`. Add new ones only at the end.
fn golden_log() -> Vec<Command> {
    [
        commands(),
        lease_and_registry_commands(),
        setting_commands(),
        maintenance_commands(),
        import_commands(),
        site_commands(),
        accepted_commands(),
        share_commands(),
    ]
    .concat()
}

/// The name of the command's variant.
fn action_name(command: &Command) -> String {
    let text = format!("{:?}", command.action);
    text.chars().take_while(char::is_ascii_alphabetic).collect()
}

/// Applies each command in an entry of its own, one second apart. Returns its outcome and the digest of the state after it.
fn replay(commands: &[Command]) -> Vec<(CommandOutcome, u128)> {
    let mut state = State::new();
    let apply = |(index, command): (u32, &Command)| {
        let mut applied = state.apply(&LogEntry {
            index: index.into(),
            at: Timestamp::from_millis(1_700_000_000_000 + 1000 * i64::from(index)),
            commands: vec![command.clone()],
        });
        let restored = State::decode(state.encode()).expect("a snapshot can be read");
        assert_eq!(restored.digest(), state.digest());
        (applied.outcomes.remove(0), state.digest())
    };
    (1..).zip(commands).map(apply).collect()
}

/// Members of two versions apply the same log during an upgrade, and a new version replays the log of an old one.
#[test]
fn the_encoding_and_the_effect_of_each_command_match_the_golden_log() {
    let commands = golden_log();
    let mut text = String::new();
    for (command, (outcome, digest)) in commands.iter().zip(replay(&commands)) {
        is_covered(command);
        let bytes = postcard::to_vec(command).expect("a command can be written");
        assert_eq!(postcard::from_bytes::<Command>(&bytes).as_ref(), Ok(command));
        let result = outcome
            .result
            .map_or_else(|reason| format!("{reason:?}"), |_| "ok".to_owned());
        write!(text, "{} {result} {digest:032x} ", action_name(command)).expect("a string");
        for byte in bytes {
            write!(text, "{byte:02x}").expect("a string");
        }
        text.push('\n');
    }
    let committed = String::from_utf8(golden("log.txt", text.as_bytes())).expect("text");
    for (number, (committed, actual)) in (1..).zip(committed.lines().zip(text.lines())) {
        assert_eq!(actual, committed, "line {number}: {CHANGED}");
    }
    assert!(
        text == committed,
        "`UPDATE_SNAPSHOTS=1` appends new commands to tests/golden/log.txt"
    );
}

/// A command that is always rejected would freeze nothing but its encoding.
#[test]
fn each_kind_of_command_succeeds_in_the_golden_log() {
    let commands = golden_log();
    let mut never_succeeded: BTreeSet<String> = commands.iter().map(action_name).collect();
    for (command, (outcome, _)) in commands.iter().zip(replay(&commands)) {
        if outcome.result.is_ok() {
            never_succeeded.remove(&action_name(command));
        }
    }
    assert_eq!(Vec::from_iter(never_succeeded), ["Reject"]);
}

fn setting_commands() -> Vec<Command> {
    use orana_state::setting::*;
    let directory = orana_state::ServiceDirectory::public("/services/shop");
    let statuses = [
        OverrideStatus::Up,
        OverrideStatus::OutOfService,
        OverrideStatus::Down,
        OverrideStatus::Starting,
        OverrideStatus::Unknown,
    ];
    let http = CheckMethod::Http {
        path: "/health".into(),
        headers: vec![("A".into(), "1".into())],
    };
    let methods = [CheckMethod::Manual, CheckMethod::Tcp, http].into_iter().cycle();
    let set = |(status, method)| {
        let setting = InstanceSetting {
            pod: None,
            status_override: Some(StatusOverride {
                status,
                by: "ann".into(),
                at: Timestamp::from_millis(5),
                holders: ["a1".into()].into(),
            }),
            weight: Some(250.0),
            metadata: [("zone".into(), "a".into())].into(),
            check: Some(HealthCheck { method, port: Some(81) }),
            hold: Some(orana_state::gate::Hold {
                since: Timestamp::from_millis(6),
                policy: ["public".into(), "*".into()],
                peer_group: "plain".into(),
                reason: orana_state::gate::HoldReason::NotReady,
            }),
            checked: Some(CheckOutcome {
                is_healthy: false,
                check: "TCP".into(),
            }),
            vacant_since: Some(Timestamp::from_millis(7)),
            is_own_disable: true,
            inherited_at: Some(Timestamp::from_millis(8)),
        };
        CommandAction::SetInstance(Box::new(SettingWrite {
            directory: directory.clone(),
            instance: InstanceKey::of_address(&orana_state::Address::parse("h:1")),
            setting,
            expected: Zxid(3),
            note: Some(audit_note()),
        }))
    };
    let of_client = RegistrationKey {
        client: Some(LEASE),
        ..registration_key(ClientProtocol::Nacos)
    };
    let others = [
        CommandAction::RemoveDirectory(directory.clone()),
        CommandAction::Deregister {
            key: of_client,
            ends_lease: false,
        },
    ];
    let actions = statuses.into_iter().zip(methods).map(set).chain(others);
    actions.map(Command::of_server).collect()
}

fn maintenance_commands() -> Vec<Command> {
    let hide = CommandAction::Hide {
        lease: LEASE,
        directories: vec![orana_state::ServiceDirectory::from_stored("dev", "/services/shop")],
    };
    let forget = CommandAction::ForgetDeletedConfig("/dubbo/config/dubbo/a".into());
    [CommandAction::ReportDisconnection, hide, forget]
        .map(Command::of_server)
        .into()
}

fn import_commands() -> Vec<Command> {
    use orana_state::stat_import::*;
    let stat = ImportedStat {
        path: "/a".into(),
        counter: Some(1),
        expected: Zxid(2),
        versions: Some(ImportedVersions { data: 3, acl: 4 }),
        times: Some(ImportedTimes {
            created_at: Timestamp::from_millis(5),
            modified_at: Timestamp::from_millis(6),
        }),
    };
    let import = StatImport {
        source: "old".to_owned(),
        stats: vec![stat],
    };
    vec![Command::of_server(CommandAction::ImportStats(Box::new(import)))]
}

fn site_commands() -> Vec<Command> {
    use orana_state::site::*;
    let write = CopyWrite {
        lease: LeaseId(1),
        directory: orana_state::ServiceDirectory::from_stored("dev", "/services/shop"),
        copies: vec![SiteCopy {
            name: "a".into(),
            kind: InstanceKind::DubboApplication,
            record: vec![7, 8],
        }],
        removed: vec!["b".into()],
    };
    let instance = orana_state::ClientInstance::eureka(&write.directory, "a");
    let actions = [
        CommandAction::WriteSiteCopies(Box::new(write)),
        CommandAction::NoteDeregistration(Box::new(instance)),
        CommandAction::Checkpoint,
        CommandAction::SetPressureThreshold(1),
        CommandAction::BindPods(orana_state::ServiceDirectory::public("/services/shop")),
    ];
    actions.map(Command::of_server).into()
}

/// The kinds of commands that the state rejects in the lists above, this time with their preconditions met.
fn accepted_commands() -> Vec<Command> {
    let directory = orana_state::ServiceDirectory::from_stored("dev", "/services/cart");
    let key = RegistrationKey {
        namespace: NamespaceId::from_stored("dev"),
        directory: "/services/cart".into(),
        ..registration_key(ClientProtocol::Http)
    };
    let register = |owner| {
        CommandAction::Register(Registration {
            key: key.clone(),
            kind: InstanceKind::Plain,
            record: b"record".to_vec(),
            owner,
        })
    };
    // `replay` applies all commands in term 0.
    let (lease, term) = (LeaseId::drawn(7), 0);
    let ttl_node = create("/brief", None, vec![AclEntry::open()], NodeLifetime::Ttl(1), false);
    let actions = [
        CommandAction::Write(ttl_node),
        CommandAction::Reap("/brief".into()),
        register(RegistrationOwner::Persistent),
        CommandAction::Deregister {
            key: key.clone(),
            ends_lease: false,
        },
        CommandAction::RemoveDirectory(directory.clone()),
        register(RegistrationOwner::Lease(lease)),
        CommandAction::SetInstance(Box::new(orana_state::setting::SettingWrite {
            directory: directory.clone(),
            instance: orana_state::setting::InstanceKey::of_address(&orana_state::Address::parse("h:1")),
            setting: orana_state::setting::InstanceSetting {
                weight: Some(250.0),
                ..Default::default()
            },
            expected: Zxid(0),
            note: None,
        })),
        CommandAction::Audited(Box::new(orana_state::audit::AuditedChange {
            note: Some(audit_note()),
            records: vec![RecordWrite::new(Area::Namespaces, &["prod"], Some(b"{}".to_vec()))],
            ..Default::default()
        })),
        CommandAction::WriteSiteCopies(Box::new(orana_state::site::CopyWrite {
            lease: LEASE,
            directory: orana_state::ServiceDirectory::from_stored("dev", "/services/shop"),
            copies: vec![orana_state::site::SiteCopy {
                name: "a".into(),
                kind: InstanceKind::Plain,
                record: b"record".to_vec(),
            }],
            removed: Vec::new(),
        })),
        CommandAction::ReportHeartbeatStatus {
            lease,
            has_missed_heartbeats: true,
            term,
        },
        CommandAction::Preserve { lease, term },
        CommandAction::Hide {
            lease,
            directories: vec![directory],
        },
        CommandAction::Expire { lease, term },
    ];
    let mut commands = Vec::from(actions.map(Command::of_server));
    commands.push(Command {
        issuer: Some(LEASE),
        ..Command::of_server(CommandAction::ReportDisconnection)
    });
    commands
}

/// An account fills a state whose limit is 20,000 bytes, and another one still finds room.
fn share_commands() -> Vec<Command> {
    let write = |account: &str, path: &str, bytes: usize| {
        let node = create(
            path,
            Some(&vec![0; bytes]),
            vec![AclEntry::open()],
            NodeLifetime::Persistent,
            false,
        );
        Command::of_server_for(Some(AccountId::new(account)), CommandAction::Write(node))
    };
    vec![
        Command::of_server(CommandAction::SetPressureThreshold(16_000)),
        write("eve", "/full", 8_700),
        write("eve", "/more", 100),
        write("ann", "/other", 100),
        Command::of_server(CommandAction::Reject(RejectionReason::ShareExceeded { added: 1 })),
    ]
}

#[test]
fn the_encoding_of_areas_is_stable() {
    // The log stores the position of an area, and snapshots store its name.
    let names: Vec<&str> = Area::ALL.iter().map(|area| area.name()).collect();
    let text = names.join("\n") + "\n";
    assert!(golden("areas.txt", text.as_bytes()) == text.as_bytes(), "{CHANGED}");
}

#[test]
fn the_encoding_of_snapshots_is_stable() {
    let (state, outcomes) = sample_state();
    // Check that the commands had the intended outcomes.
    let rejected: Vec<_> = outcomes.iter().map(|outcome| outcome.result.is_err()).collect();
    let mut expected = vec![false; 10];
    expected[8] = true; // the container had no child yet
    expected.resize(outcomes.len(), true);
    assert_eq!(rejected, expected);
    assert!(matches!(&outcomes[2].result, Ok(CommandEffect::Multi(parts)) if parts.iter().all(Result::is_ok)));

    let bytes: Vec<u8> = state.encode().flatten().collect();
    let golden_bytes = golden("snapshot.bin", &bytes);
    let read = State::decode([&golden_bytes]).unwrap_or_else(|error| panic!("{error}; {CHANGED}"));
    assert!(bytes == golden_bytes, "{CHANGED}");
    assert_eq!(read.digest(), state.digest(), "{CHANGED}");

    let stats = read.stats();
    assert_eq!((stats.nodes, stats.ephemerals, stats.leases), (9, 1, 1));
    assert_eq!((stats.index, stats.zxid), (42, Zxid((1 << 52) + 23)));
    assert!(read.owned_paths(LEASE).eq(["/services/日本/at-0000000001".into()]));
    let services = read.node("/services").expect("it was created");
    assert_eq!(services.data(), Some(&[b'd'; 300][..]));
    assert_eq!(
        services.acl(),
        list(&[(31, "digest", "bob:x="), (1, "world", "anyone")])
    );
    assert_eq!(read.node("/services/日本").expect("it was created").stat().cversion, 3);
    assert_eq!(read.node("/hour").expect("it was created").data(), Some(&[0, 255][..]));
}
