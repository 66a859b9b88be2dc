//! A state for the tests of this crate.

use orana_catalog::View;
use orana_core::{ServiceUrl, Timestamp};
use orana_state::{AclEntry, Command, CommandAction, LogEntry, NodeLifetime, State, WriteOp};

/// A persistent node of the tree.
pub(crate) struct FixtureNode {
    pub(crate) path: String,
    pub(crate) data: Option<Vec<u8>>,
}

impl FixtureNode {
    /// The node of a provider, consumer or rule with this URL.
    pub(crate) fn of_url(text: &str) -> FixtureNode {
        let url = ServiceUrl::parse(text).expect("a URL");
        let interface = url.path().expect("an interface");
        let category = url.parameter("category").unwrap_or("providers");
        FixtureNode {
            path: format!("/dubbo/{interface}/{category}/{}", url.to_node_name()),
            data: None,
        }
    }
}

/// The view of a registry with these URLs of providers, consumers and rules.
pub(crate) fn view_of(urls: &[&str]) -> View {
    view_of_nodes(urls.iter().map(|text| FixtureNode::of_url(text)))
}

/// The view of a registry with these nodes and their parents.
pub(crate) fn view_of_nodes(nodes: impl IntoIterator<Item = FixtureNode>) -> View {
    let create = |node: FixtureNode| {
        Command::of_server(CommandAction::Write(WriteOp::CreateWithParents {
            path: node.path.into(),
            data: node.data,
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        }))
    };
    let mut state = State::default();
    state.apply(&LogEntry {
        index: state.index() + 1,
        at: Timestamp::from_millis(1),
        commands: nodes.into_iter().map(create).collect(),
    });
    View::of_state(state)
}
