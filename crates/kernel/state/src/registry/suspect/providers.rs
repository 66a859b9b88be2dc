//! What the leader needs to count the instances of a service before it removes some on suspicion.

use std::collections::BTreeSet;

use orana_core::registry::tree;
use orana_core::{Category, Timestamp};

use super::ServiceDirectory;
use crate::id::LeaseId;
use crate::registry::instance::InstanceRef;
use crate::registry::site::group_of;
use crate::registry::status::{Liveness, ServingStatus};
use crate::state::State;
use crate::tree::node::NodeSlot;

/// One registration of an instance that is serving.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderEntry {
    /// Equal for the entries of a directory that can replace each other: one version and group of an interface, or
    /// one kind of an application's instances.
    pub service: String,
    /// Equal for all registrations of one instance: its address, or else its name.
    pub instance: String,
    /// `None` if the registration is persistent.
    pub lease: Option<LeaseId>,
    /// When it was first registered.
    pub registered_at: Timestamp,
}

fn has_providers(directory: &ServiceDirectory) -> bool {
    tree::category_of_directory(&directory.path).is_none_or(|category| category == Category::Providers)
}

impl State {
    /// The directories whose lists contain a provider of this lease.
    pub fn listed_directories(&self, lease: LeaseId) -> BTreeSet<ServiceDirectory> {
        self.owned_slots(lease)
            .filter_map(|slot| self.listed_directory(slot))
            .collect()
    }

    /// The hosts in the addresses that a lease has registered, as providers or as consumers.
    pub fn registered_hosts(&self, lease: LeaseId) -> impl Iterator<Item = String> + '_ {
        self.owned_slots(lease).filter_map(|slot| {
            let directory = self.service_of(slot)?;
            let entry = self.instance_ref(slot, self.namespace_of(slot).is_some());
            Some(entry.address(&directory.path)?.host.into_owned())
        })
    }

    /// Whether [`State::listed_directories`] has any.
    pub fn has_listed_providers(&self, lease: LeaseId) -> bool {
        self.owned_slots(lease)
            .any(|slot| self.listed_directory(slot).is_some())
    }

    fn listed_directory(&self, slot: NodeSlot) -> Option<ServiceDirectory> {
        self.service_of(slot)
            .filter(|directory| has_providers(directory) && !self.is_entry_hidden(slot))
    }

    /// The providers in a directory that are serving if their clients are alive, which is for the caller to judge.
    pub fn provider_entries(&self, directory: &ServiceDirectory) -> Vec<ProviderEntry> {
        let providers = self
            .instances(directory)
            .filter(|entry| entry.status_assuming(directory, Liveness::Alive) == Some(ServingStatus::Serving));
        let describe = |entry: InstanceRef<'_>| {
            let address = entry.address(&directory.path);
            Some(ProviderEntry {
                service: group_of(entry.class()?.kind, &entry.name).into_owned(),
                instance: address.map_or_else(|| entry.name.to_string(), |address| address.to_string()),
                lease: entry.lease,
                registered_at: entry.registered_at,
            })
        };
        providers.filter_map(describe).collect()
    }
}
