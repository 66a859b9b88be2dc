//! Example registries for tests.

#![allow(clippy::expect_used, reason = "only tests use this module")]

use orana_catalog::UnrestrictedView;
use orana_core::{ServiceUrl, Timestamp};
use orana_state::{AclEntry, Command, CommandAction, LogEntry, NodeLifetime, State, WriteOp};

/// A persistent node of the tree.
pub struct FixtureNode {
    /// Its absolute path.
    pub path: String,
    /// Its content.
    pub data: Option<Vec<u8>>,
}

impl FixtureNode {
    /// The node of a provider, consumer or rule with this URL.
    pub fn of_url(text: &str) -> FixtureNode {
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
pub fn view_of(urls: &[&str]) -> UnrestrictedView {
    view_of_nodes(urls.iter().map(|text| FixtureNode::of_url(text)))
}

/// The view of a registry with these nodes and their parents.
pub fn view_of_nodes(nodes: impl IntoIterator<Item = FixtureNode>) -> UnrestrictedView {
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
    UnrestrictedView::of_state(state)
}
