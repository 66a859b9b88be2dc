//! The address and the namespace that a request for a drain names.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::message;
use orana_catalog::{Instance, Service, Snapshot};
use orana_state::{InstanceAddress, State, drain};

use super::DrainRecord;
use crate::inventory::parse_address;
use crate::{OperationError, OperationResult};

/// The longest id of a namespace in Nacos.
const MAX_NAMESPACE_BYTES: usize = 128;

pub(super) struct DrainTarget {
    pub(super) address: InstanceAddress<'static>,
    /// `None` for all.
    pub(super) namespace: Option<String>,
}

impl DrainTarget {
    /// `text` is an address, or the id of a drain, whose namespace wins over `namespace`.
    pub(super) fn parse(text: &str, namespace: Option<&str>) -> OperationResult<DrainTarget> {
        let (address, in_id) = drain::split_name(text.trim());
        let namespace = in_id.or(namespace);
        if let Some(id) = namespace
            && (id.is_empty() || id.len() > MAX_NAMESPACE_BYTES || id.contains('@'))
        {
            return Err(OperationError::field("namespace", "expected the id of a namespace"));
        }
        Ok(DrainTarget {
            address: parse_address("address", address)?,
            namespace: namespace.map(str::to_owned),
        })
    }

    pub(super) fn id(&self) -> String {
        drain::name(&self.address.to_string(), self.namespace.as_deref())
    }

    pub(super) fn includes(&self, service: &Service) -> bool {
        self.namespace.as_deref().is_none_or(|id| *service.id.namespace == *id)
    }

    /// The providers that the drain covers, in the order of the services.
    pub(super) fn instances<'s>(&'s self, snapshot: &'s Snapshot) -> Vec<(&'s Arc<Service>, &'s Instance)> {
        let at_address = snapshot.instances_at(&self.address);
        at_address.filter(|(service, _)| self.includes(service)).collect()
    }

    /// The other namespaces in which the address takes calls, as far as the caller sees them. Sorted.
    pub(super) fn serves_elsewhere(&self, snapshot: &Snapshot, caller: &Caller) -> Vec<String> {
        let mut namespaces = Vec::new();
        for (service, instance) in snapshot.instances_at(&self.address) {
            if !self.includes(service) && instance.takes_calls() && service.is_visible(caller) {
                namespaces.push(service.id.namespace.to_string());
            }
        }
        namespaces.sort_unstable();
        namespaces.dedup();
        namespaces
    }

    /// The id of the existing drain that a request means. Without a namespace, that can be the only drain of the
    /// address.
    pub(super) fn find(&self, state: &State, caller: &Caller) -> OperationResult<String> {
        let id = self.id();
        if state.record(&[drain::AREA, &id]).is_some() {
            return Ok(id);
        }
        let address = self.address.to_string();
        let mut others = DrainRecord::all(state).drains;
        others.retain(|other| other.address == address && other.is_visible(caller));
        let ids: Vec<String> = others.iter().map(DrainRecord::id).collect();
        match &ids[..] {
            [] => Err(not_drained(&id)),
            [only] if self.namespace.is_none() => Ok(only.clone()),
            _ => Err(OperationError::not_found(message!(
                "other-drains",
                "there is no drain `{id}`; the drains of this address are: {others}",
                id = id,
                others = ids.join(", ")
            ))),
        }
    }
}

pub(super) fn not_drained(id: &str) -> OperationError {
    OperationError::not_found(message!("not-drained", "`{address}` is not drained", address = id))
}
