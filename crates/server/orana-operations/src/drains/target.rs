//! The address and the namespace that a request for a drain names.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::message;
use orana_catalog::{Instance, Service, Snapshot};
use orana_core::NamespaceId;
use orana_state::{Address, Area, State, drain};

use super::DrainRecord;
use crate::inventory::{parse_address, parse_namespace};
use crate::{OperationError, OperationResult};

#[derive(Clone)]
pub(super) struct DrainTarget {
    /// Its host is [`drain::WHOLE_SITE`] for the whole site.
    pub(super) address: Address<'static>,
    /// `None` for all.
    pub(super) namespace: Option<NamespaceId>,
}

impl DrainTarget {
    /// `text` is an address, or the id of a drain, whose namespace wins over `namespace`.
    pub(super) fn parse(text: &str, namespace: Option<&str>) -> OperationResult<DrainTarget> {
        let (address, in_id) = drain::split_name(text.trim());
        let namespace = match in_id.or(namespace) {
            // An empty name could mean `public` or all namespaces, and a drain must not guess.
            Some("") => return Err(OperationError::field("namespace", "expected a namespace ID")),
            Some(id) => Some(parse_namespace("namespace", id)?),
            None => None,
        };
        Ok(DrainTarget {
            address: parse_address("address", address)?,
            namespace,
        })
    }

    /// Like [`DrainTarget::parse`], for a request that starts nothing. It can name the drain of the whole site.
    pub(super) fn parse_existing(text: &str, namespace: Option<&str>) -> OperationResult<DrainTarget> {
        if text == drain::WHOLE_SITE {
            return Ok(DrainTarget::whole_site());
        }
        DrainTarget::parse(text, namespace)
    }

    /// All instances that were registered at this site, in all namespaces.
    pub(super) fn whole_site() -> DrainTarget {
        DrainTarget {
            address: Address::parse(drain::WHOLE_SITE),
            namespace: None,
        }
    }

    pub(super) fn is_whole_site(&self) -> bool {
        self.address.host == drain::WHOLE_SITE
    }

    /// Whether the drain hides the instance in the namespaces in which it holds.
    pub(super) fn covers(&self, instance: &Instance) -> bool {
        if self.is_whole_site() {
            !instance.is_remote()
        } else {
            self.address.covers(&instance.address)
        }
    }

    pub(super) fn id(&self) -> String {
        drain::name(&self.address.to_string(), self.namespace.as_deref())
    }

    pub(super) fn includes(&self, service: &Service) -> bool {
        self.namespace.as_ref().is_none_or(|id| service.id.namespace == *id)
    }

    /// The providers that the drain covers, in the order of the services.
    pub(super) fn instances<'s>(&'s self, snapshot: &'s Snapshot) -> Vec<(&'s Arc<Service>, &'s Instance)> {
        let mut found = Vec::new();
        for service in snapshot.services.iter().filter(|service| self.includes(service)) {
            let covered = service.instances.iter().filter(|instance| self.covers(instance));
            found.extend(covered.map(|instance| (service, instance)));
        }
        found
    }

    /// The other namespaces in which the address is serving, as far as the caller sees them. Sorted.
    pub(super) fn serves_elsewhere(&self, snapshot: &Snapshot, caller: &Caller) -> Vec<String> {
        let mut namespaces = Vec::new();
        for (service, instance) in snapshot.instances_at(&self.address) {
            if !self.includes(service) && instance.is_serving() && service.is_visible(caller) {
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
        if state.record(Area::Drains, &[&id]).is_some() {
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
                OtherDrains,
                "there is no drain `{id}`; the drains of this address are: {others}",
                id = id,
                others = ids.join(", ")
            ))),
        }
    }
}

pub(super) fn not_drained(id: &str) -> OperationError {
    if id == drain::WHOLE_SITE {
        return OperationError::not_found(message!(SiteNotDrained, "this site is not drained"));
    }
    OperationError::not_found(message!(NotDrained, "`{address}` is not drained", address = id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_starts_the_drain_of_the_whole_site() {
        for text in ["*", " * ", "*@public", "*:1", "[*]"] {
            assert!(DrainTarget::parse(text, None).is_err(), "{text}");
        }
        assert_eq!(DrainTarget::whole_site().id(), orana_api::site_drains::WHOLE_SITE);
    }
}
