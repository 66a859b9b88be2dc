//! A state for the tests of this crate.

use orana_catalog::Snapshot;
use orana_core::ServiceUrl;
use orana_state::{AclEntry, Command, CommandAction, LogEntry, NodeLifetime, State, WriteOp};

/// The snapshot of a registry with these URLs of providers, consumers and rules.
pub(crate) fn snapshot_of(urls: &[&str]) -> Snapshot {
    let create = |text: &&str| {
        let url = ServiceUrl::parse(text).expect("a URL");
        let interface = url.path().expect("an interface");
        let category = url.parameter("category").unwrap_or("providers");
        Command::of_server(CommandAction::Write(WriteOp::CreateWithParents {
            path: format!("/dubbo/{interface}/{category}/{}", url.to_node_name()).into(),
            data: None,
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        }))
    };
    let mut state = State::default();
    state.apply(&LogEntry {
        index: state.index() + 1,
        at: 1,
        commands: urls.iter().map(create).collect(),
    });
    Snapshot::of_state(state)
}
