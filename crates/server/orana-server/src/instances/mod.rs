//! Instances of services, independent of the protocol through which they were registered.
//!
//! ```text
//!  front-end ─▶ InstanceRecord ─▶ command `Register` ─▶ state
//!  state ─▶ ServiceInstances ─▶ InstanceCatalog ─▶ front-ends, each with its view (`visible_to`)
//! ```

mod catalog;
mod service_instances;
mod tree_node;

pub(crate) use catalog::{InstanceCatalog, ServiceSubscription};
pub(crate) use orana_state::{InstanceRecord, kind_of_metadata};
pub(crate) use service_instances::{Instance, ServiceInstances};
pub(crate) use tree_node::{copied_node_details, read_tree_node, tree_data};

use std::sync::Arc;

use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{ClientProtocol, RegistrationKey};

/// Where the instances of a service are.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ServicePath {
    /// [`PUBLIC_NAMESPACE`], or another one, whose services ZooKeeper clients do not see.
    pub(crate) namespace: Arc<str>,
    /// The directory in the tree, such as `/services/shop`.
    pub(crate) directory: Arc<str>,
}

/// The directory of all services without a group, for instances of applications.
pub(crate) const SERVICES_ROOT: &str = "/services";

impl ServicePath {
    /// A service that all clients see: `/services/NAME`.
    pub(crate) fn public(service: &str) -> ServicePath {
        ServicePath {
            namespace: PUBLIC_NAMESPACE.into(),
            directory: format!("{SERVICES_ROOT}/{service}").into(),
        }
    }

    /// The last part of the directory: the name of the service, unless the directory lists the providers of
    /// an interface.
    pub(crate) fn service(&self) -> &str {
        self.directory.rsplit('/').next().unwrap_or_default()
    }

    /// Namespace and directory.
    pub(crate) fn names(&self) -> [&str; 2] {
        [&self.namespace, &self.directory]
    }

    /// Checks the patterns of the client of the current request.
    pub(crate) fn check_access(&self) -> Result<(), orana_access::AccessDenied> {
        orana_access::Caller::check_current(|caller| caller.check_reading(&self.namespace, &self.directory))
    }

    /// The registration of one instance.
    pub(crate) fn key(&self, protocol: ClientProtocol, id: &str) -> RegistrationKey {
        RegistrationKey {
            namespace: self.namespace.clone(),
            directory: self.directory.clone(),
            name: id.into(),
            protocol,
        }
    }
}
