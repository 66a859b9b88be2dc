//! Every mechanism for registrations applies to the nodes of real clients, and none applies to a lock.

use orana_core::registry::tree::category_of_directory;
use orana_core::{Category, percent};
use orana_state::audit::AuditedChange;
use orana_state::{
    AclEntry, Area, Command, CommandAction, CommandEffect, LeaseId, NodeLifetime, RecordWrite, RejectionReason,
    ServiceDirectory, State, WriteOp, drain, path,
};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::{Value, json};

const DUBBO_CLASS: &str = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";
const SPRING_CLASS: &str = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";

/// Lines of `CATEGORY NODE` that real releases of Dubbo wrote for the interface `Capture$Greeter`.
const CAPTURED_URLS: [&str; 3] = [
    include_str!("../../../../shared/orana-core/tests/golden/urls/dubbo-2.6.12.txt"),
    include_str!("../../../../shared/orana-core/tests/golden/urls/dubbo-2.7.23.txt"),
    include_str!("../../../../shared/orana-core/tests/golden/urls/dubbo-3.3.6.txt"),
];

/// What happens to an ephemeral node that would not happen in ZooKeeper. For a lock, all of it is false.
#[derive(Debug, Default, PartialEq)]
struct Treatment {
    is_served_without_quorum: bool,
    is_counted: bool,
    is_drained: bool,
    is_hidden: bool,
    is_taken_over: bool,
    outlives_its_session: bool,
}

fn apply(state: &mut State, issuer: Option<LeaseId>, action: CommandAction) -> Result<CommandEffect, RejectionReason> {
    let command = Command {
        issuer,
        ..Command::of_server(action)
    };
    state.apply_command(&command, &mut Vec::new()).result
}

fn open_session(state: &mut State) -> LeaseId {
    let grant = CommandAction::Grant {
        period_ms: 4000,
        secret: [1; 16],
        client: None,
    };
    match apply(state, None, grant) {
        Ok(CommandEffect::Granted(lease)) => lease,
        other => panic!("{other:?}"),
    }
}

fn create_action(node: &str, data: &str) -> CommandAction {
    CommandAction::Write(WriteOp::CreateWithParents {
        path: node.into(),
        data: Some(data.into()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Ephemeral,
        siblings: Vec::new(),
    })
}

fn create(state: &mut State, session: LeaseId, node: &str, data: &str) -> Result<CommandEffect, RejectionReason> {
    apply(state, Some(session), create_action(node, data))
}

fn treatment_of(node: &str, data: &str) -> Result<Treatment, RejectionReason> {
    let directory = ServiceDirectory::public(path::parent(node));
    let is_listed = |state: &State| {
        state
            .node(&directory.path)
            .is_some_and(|parent| parent.children().count() == 1)
    };
    let mut state = State::new();
    let lease = open_session(&mut state);
    let rival = open_session(&mut state);
    create(&mut state, lease, node, data)?;

    let mut drained = state.clone();
    let drain = AuditedChange {
        records: vec![RecordWrite::new(Area::Drains, &[drain::WHOLE_SITE], Some(Vec::new()))],
        ..AuditedChange::default()
    };
    apply(&mut drained, None, CommandAction::Audited(Box::new(drain)))?;

    let mut disconnected = state.clone();
    let directories = vec![directory.clone()];
    apply(&mut disconnected, Some(lease), CommandAction::ReportDisconnection)?;
    apply(&mut disconnected, None, CommandAction::Hide { lease, directories })?;

    let mut expired = state.clone();
    apply(&mut expired, None, CommandAction::Preserve { lease, term: 0 })?;

    Ok(Treatment {
        is_served_without_quorum: !state.may_hold_lock(lease),
        is_counted: !state.provider_entries(&directory).is_empty(),
        is_drained: !is_listed(&drained),
        is_hidden: !is_listed(&disconnected),
        is_taken_over: create(&mut disconnected, rival, node, data) != Err(RejectionReason::NodeExists),
        outlives_its_session: expired.node(node).is_some(),
    })
}

fn assert_registration(node: &str, data: &str) {
    let category = category_of_directory(path::parent(node));
    let expected = Treatment {
        is_served_without_quorum: true,
        is_counted: category.is_none_or(|category| category == Category::Providers),
        is_drained: drain::applies_to(path::parent(node)),
        is_hidden: true,
        is_taken_over: true,
        outlives_its_session: true,
    };
    assert_eq!(treatment_of(node, data), Ok(expected), "{node} {data}");
}

/// An instance as Curator serializes it, also for Dubbo and Spring Cloud. Our SDK writes the same fields.
fn curator_instance(name: &str, id: &str, payload: &Value) -> Value {
    json!({
        "name": name, "id": id, "address": "10.0.0.1", "port": 80, "sslPort": null, "payload": payload,
        "registrationTimeUTC": 1_700_000_000_123_i64, "serviceType": "DYNAMIC", "uriSpec": null,
    })
}

#[test]
fn the_urls_of_real_clients_are_registrations() {
    for line in CAPTURED_URLS.into_iter().flat_map(str::lines) {
        let (category, name) = line.split_once(' ').expect("a category and a node");
        assert_registration(&format!("/dubbo/Capture%24Greeter/{category}/{name}"), "127.0.0.1");
    }
    for (directory, url) in [
        // The timestamp of dubbo-go has ten digits, like the counter of a sequential node.
        (
            "/dubbo/a.B/providers",
            "tri://10.0.0.1:20000/a.B?interface=a.B&timestamp=1700000000",
        ),
        (
            "/dubbo/a.B/consumers",
            "consumer://10.0.0.1/a.B?protocol=tri&side=consumer",
        ),
        // A simplified URL, and a generic consumer below a chroot.
        ("/west/a.B/providers", "dubbo://10.0.0.1:20880/a.B?release=3.3.6"),
        (
            "/prod/dubbo/a.B/consumers",
            "consumer://h/org.apache.dubbo.rpc.service.GenericService?interface=a.B",
        ),
    ] {
        assert_registration(&format!("{directory}/{}", percent::encode(url)), "");
    }
}

#[test]
fn an_instance_under_any_base_path_is_in_a_service_directory_and_a_lock_is_not() {
    let instance = curator_instance("shop", "a1", &Value::Null).to_string();
    for (node, is_instance) in [
        ("/discovery/shop/a1", true),
        ("/discovery/leader/lock-0000000001", false),
    ] {
        let mut state = State::new();
        let session = open_session(&mut state);
        let delete = CommandAction::Write(WriteOp::Delete {
            path: node.into(),
            version: -1,
        });
        for action in [create_action(node, &instance), delete] {
            let command = Command {
                issuer: Some(session),
                ..Command::of_server(action)
            };
            let mut changes = Vec::new();
            state.apply_command(&command, &mut changes);
            let change = changes.iter().find(|change| &*change.path == node).expect("a change");
            assert_eq!(
                change.is_in_service_directory(),
                is_instance,
                "{:?} {node}",
                change.kind
            );
        }
    }
}

#[test]
fn the_instances_of_real_clients_are_registrations() {
    let dubbo = json!({"@class": DUBBO_CLASS, "id": "h:80", "name": "shop", "metadata": {}});
    let spring = json!({"@class": SPRING_CLASS, "id": "shop", "name": "shop", "metadata": {"instance_status": "UP"}});
    let dubbo_go = json!({"name": "shop", "id": "h:80", "address": "h", "port": 80, "payload": dubbo});
    let mut sequential = curator_instance("shop", "a1", &Value::Null);
    sequential["serviceType"] = json!("DYNAMIC_SEQUENTIAL");
    let mut without_port = curator_instance("shop", "a1", &Value::Null);
    without_port["port"] = Value::Null;
    for (node, data) in [
        ("/services/shop/h:80", curator_instance("shop", "h:80", &dubbo)),
        ("/services/shop/h:80", dubbo_go.clone()),
        ("/west/shop/h:80", dubbo_go),
        ("/services/shop/a1", curator_instance("shop", "a1", &spring)),
        ("/services/eu/shop/a1", curator_instance("/eu/shop", "a1", &spring)),
        ("/discovery/shop/a1", curator_instance("shop", "a1", &json!("text"))),
        (
            "/prod/discovery/shop/a1",
            curator_instance("shop", "a1", &json!({"@class": "a.Details"})),
        ),
        ("/services/shop/a10000000007", sequential),
        ("/services/shop/a1", without_port),
    ] {
        assert_registration(node, &data.to_string());
    }
}

#[test]
fn a_lock_that_a_suspect_takes_on_its_return_is_not_taken_over() -> Result<(), RejectionReason> {
    let state = &mut State::new();
    let lease = open_session(state);
    let rival = open_session(state);
    create(state, lease, "/dubbo/a.B/providers/dubbo%3A%2F%2Fh%3A1%2Fa.B", "")?;
    apply(state, None, CommandAction::Preserve { lease, term: 0 })?;
    create(state, lease, "/locks/leader", "")?;
    assert_eq!(
        create(state, rival, "/locks/leader", ""),
        Err(RejectionReason::NodeExists)
    );
    Ok(())
}

fn lock_name() -> impl Strategy<Value = String> {
    prop_oneof![
        "leader|lock|10\\.0\\.0\\.1:80",
        // The recipes of Curator and go-zookeeper, those of kazoo, and plain sequential nodes.
        "_c_[0-9a-f-]{32,36}-(lock-|latch-|lease-|__READ__|__WRIT__)[0-9]{10}",
        "[0-9a-f]{32}__r?lock__[0-9]{10}",
        "(n_|member_|a1)?[0-9]{10}",
        // Nodes that are named after the URL of their holder or of the locked resource.
        "(lock-)?(http|dubbo)%3A%2F%2Fh%3A80(%2Fjobs|%2Fjobs%3Finterface%3Da\\.Bc)?([0-9]{10})?",
        "_c_[0-9a-f]{32}-dubbo%3A%2F%2Fh%3A80%2Fa\\.B",
        "dubbo%3A%2F%2Fh%3A80%2Fa\\.B[0-9]{10}",
    ]
}

fn lock_data(name: &str) -> impl Strategy<Value = String> + use<> {
    let everyday_fields = vec![
        ("name", json!("jobs")),
        ("id", json!(name)),
        ("address", json!("127.0.0.1")),
        ("port", json!(80)),
        ("payload", json!({"@class": "a.Leader"})),
        ("note", json!("registrationTimeUTC")),
    ];
    let spring = json!({"@class": SPRING_CLASS});
    let instances_of_the_holder = vec![
        curator_instance("jobs", "a1", &spring),
        curator_instance("shop", name, &spring),
        json!({"holder": curator_instance("jobs", name, &spring)}),
    ];
    prop_oneof![
        ".{0,20}",
        subsequence(everyday_fields, 0..=6).prop_map(|fields| Value::from_iter(fields).to_string()),
        select(instances_of_the_holder).prop_map(|instance| instance.to_string()),
    ]
}

proptest! {
    #[test]
    fn a_lock_is_never_treated_as_a_registration(
        directory in "/services/jobs|/services/jobs/locks|/locks/jobs|/dubbo/a\\.B/(providers|consumers|routers)",
        (data, name) in lock_name().prop_flat_map(|name| (lock_data(&name), Just(name))),
    ) {
        prop_assert_eq!(treatment_of(&format!("{directory}/{name}"), &data), Ok(Treatment::default()));
    }
}

#[test]
fn a_hand_written_node_is_an_instance_only_if_it_is_persistent() -> Result<(), RejectionReason> {
    let (node, data) = ("/services/shop/static", r#"{"address":"h","port":1}"#);
    assert_eq!(treatment_of(node, data)?, Treatment::default());

    let mut state = State::new();
    let write = WriteOp::CreateWithParents {
        path: node.into(),
        data: Some(data.into()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        siblings: Vec::new(),
    };
    apply(&mut state, None, CommandAction::Write(write))?;
    let listed = |state: &State| state.node("/services/shop").map(|parent| parent.children().count());
    assert_eq!(listed(&state), Some(1));

    let drain = AuditedChange {
        records: vec![RecordWrite::new(Area::Drains, &[drain::WHOLE_SITE], Some(Vec::new()))],
        ..AuditedChange::default()
    };
    apply(&mut state, None, CommandAction::Audited(Box::new(drain)))?;
    assert_eq!(listed(&state), Some(0));
    Ok(())
}
