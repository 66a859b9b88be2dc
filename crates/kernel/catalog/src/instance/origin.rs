//! How the client of a remote instance has registered it at its own site. Weights, kinds and payloads depend on
//! that, so a copy says it in [`InstanceRecord::details`](orana_state::InstanceRecord::details).

use orana_state::{Address, ClientProtocol, InstanceKind};
use orana_wire::discovery::PayloadKind;

use super::Registration;
use super::tree_node::{copied_node, copied_node_details};

const NACOS: &str = "nacos";
const HTTP: &str = "http";
/// A node of Curator whose payload is an object without a class.
pub(super) const CURATOR: &str = "curator";

/// The protocol in the details of a copy; `None` for ZooKeeper and `dubbo://`.
pub(super) fn origin_of(details: Option<&str>) -> Option<ClientProtocol> {
    match details? {
        NACOS => Some(ClientProtocol::Nacos),
        HTTP => Some(ClientProtocol::Http),
        CURATOR => None,
        details if copied_node(details).is_some() => None,
        _ => Some(ClientProtocol::Eureka),
    }
}

impl Registration {
    /// The details that another site needs in its copy of this registration, whose instance is at `address`.
    pub fn details_for_other_sites(&self, address: &Address<'_>) -> Option<String> {
        match self.protocol {
            Some(ClientProtocol::Nacos) => Some(NACOS.to_owned()),
            Some(ClientProtocol::Http) => Some(HTTP.to_owned()),
            Some(_) => self.record(address).details,
            None if self.kind != InstanceKind::Plain => None,
            None => match PayloadKind::of_node(self.data())? {
                PayloadKind::Spring => None,
                PayloadKind::Metadata => Some(CURATOR.to_owned()),
                // Only the application knows the class of this payload.
                PayloadKind::Other => str::from_utf8(self.data()).ok().map(copied_node_details),
            },
        }
    }
}
