//! A state for the tests of this crate.

use std::collections::BTreeMap;
use std::time::Duration;

use orana_core::{NamespaceId, ServiceUrl};
use orana_state::{
    AclEntry, ClientProtocol, Command, CommandAction, InstanceRecord, LogEntry, NodeLifetime, RegistrationKey,
    RegistrationOwner, ServiceDirectory, State, WriteOp, kind_of_metadata,
};

use crate::Listing;

#[derive(Default)]
pub(crate) struct Fixture {
    pub(crate) state: State,
}

impl Fixture {
    pub(crate) fn apply(&mut self, action: CommandAction) {
        let applied = self.state.apply(&LogEntry {
            index: self.state.index() + 1,
            at: self.state.at() + Duration::from_millis(1),
            commands: vec![Command::of_server(action)],
        });
        applied.outcomes[0].result.as_ref().expect("the command is accepted");
    }

    pub(crate) fn create(&mut self, path: &str, data: &str) {
        self.apply(CommandAction::Write(WriteOp::CreateWithParents {
            path: path.into(),
            data: Some(data.into()),
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        }));
    }

    /// Creates a node in a category of the interface `a.B`.
    pub(crate) fn create_url(&mut self, category: &str, url: &str) {
        let name = ServiceUrl::parse(url).expect("a URL").to_node_name();
        self.create(&format!("/dubbo/a.B/{category}/{name}"), "");
    }

    /// Registers `h:PORT` as a persistent instance of `shop`.
    pub(crate) fn register(
        &mut self,
        protocol: ClientProtocol,
        name: &str,
        port: u16,
        change: impl FnOnce(&mut InstanceRecord),
    ) {
        let mut record = InstanceRecord::new("h", port, BTreeMap::new());
        change(&mut record);
        self.apply(CommandAction::Register(orana_state::Registration {
            key: RegistrationKey {
                namespace: NamespaceId::public(),
                directory: "/services/shop".into(),
                name: name.into(),
                protocol,
                client: None,
            },
            kind: kind_of_metadata(&record.metadata),
            record: record.encode(),
            owner: RegistrationOwner::Persistent,
        }));
    }

    pub(crate) fn listing(&self, path: &str) -> Listing {
        Listing::read(&self.state, &ServiceDirectory::public(path), None)
    }
}
