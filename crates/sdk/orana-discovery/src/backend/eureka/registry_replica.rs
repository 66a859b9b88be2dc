//! The local replica of the whole registry, and the lists derived from it and from our own
//! registrations. It makes decisions only and sends nothing.

use std::sync::Arc;

use orana_core::UrlPool;
use orana_wire::eureka::{
    AppInstanceKey, Applications, ApplicationsCache, InstanceChange, InstanceStatus, SkippedInstances,
};

use super::layout::{self, InstanceKey, InstanceServices};
use super::registrar::InstanceRegistrar;
use super::service_index::ServiceIndex;
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SkippedEntries};

/// The replica with its lists.
pub(super) struct RegistryReplica {
    owner: Arc<str>,
    pool: UrlPool,
    fleet: ApplicationsCache<Arc<InstanceServices>>,
    /// Shared by all instances without services.
    no_services: Arc<InstanceServices>,
    decode_errors: SkippedInstances,
    index: ServiceIndex,
    /// Whether the replica equals the server's registry. A mismatch after a delta lasts until the next
    /// full read.
    in_sync: bool,
    /// Whether the server may have lost its data since the last notification.
    server_lost_data: bool,
}

impl RegistryReplica {
    pub(super) fn new(owner: Arc<str>) -> RegistryReplica {
        RegistryReplica {
            owner,
            pool: UrlPool::new(),
            fleet: ApplicationsCache::new(),
            no_services: Arc::default(),
            decode_errors: SkippedInstances::default(),
            index: ServiceIndex::default(),
            in_sync: false,
            server_lost_data: false,
        }
    }

    /// Whether the next read has to be a full one.
    pub(super) fn needs_full_fetch(&self) -> bool {
        !self.in_sync || self.fleet.is_empty()
    }

    /// Whether the replica equals the server's registry.
    pub(super) fn is_in_sync(&self) -> bool {
        self.in_sync
    }

    /// Applies the full registry. Returns the instances that have to move to another id.
    pub(super) fn apply_full(&mut self, registry: Applications, registrar: &mut InstanceRegistrar) -> Vec<InstanceKey> {
        self.decode_errors = registry.skipped.clone();
        let after_delta = !std::mem::replace(&mut self.in_sync, true);
        let read = instance_decoder(&self.owner, &self.pool, &self.no_services);
        let changes = self.fleet.replace(registry, read);
        self.server_lost_data |= has_lost_data(&changes, after_delta, registrar);
        self.apply_changes(changes, registrar)
    }

    /// Applies a delta. Returns the instances that have to move to another id.
    pub(super) fn apply_delta(&mut self, delta: Applications, registrar: &mut InstanceRegistrar) -> Vec<InstanceKey> {
        if delta.skipped.count > 0 {
            self.decode_errors = delta.skipped.clone();
        }
        let hash = delta.hash_code.clone();
        let read = instance_decoder(&self.owner, &self.pool, &self.no_services);
        let changes = self.fleet.apply(delta, read);
        self.in_sync = hash.is_none_or(|hash| hash == self.fleet.hash_code());
        self.apply_changes(changes, registrar)
    }

    /// Lists what this process registered in an instance.
    pub(super) fn show_own(&mut self, key: &InstanceKey, registrar: &InstanceRegistrar) {
        if let Some((id, urls)) = registrar.visible_urls(key) {
            self.index.set_instance(id, urls);
        }
    }

    /// Removes what this process registered under an id.
    pub(super) fn hide_own(&mut self, id: &AppInstanceKey) {
        self.index.set_instance(id, Arc::default());
    }

    /// Calls `notify` for each interface whose lists have changed, and passes whether the server may
    /// have lost its data. Does nothing while the replica is out of sync.
    pub(super) fn take_changes(&mut self, mut notify: impl FnMut(&Arc<str>, &ServiceIndex, bool)) {
        if self.in_sync {
            let data_lost = std::mem::take(&mut self.server_lost_data);
            for interface in self.index.take_changed() {
                notify(&interface, &self.index, data_lost);
            }
        }
    }

    /// The result of a query.
    pub(super) fn snapshots(&self, query: &ServiceQuery) -> Vec<ServiceSnapshot> {
        self.index.snapshots(query)
    }

    fn apply_changes(
        &mut self,
        changes: Vec<InstanceChange<Arc<InstanceServices>>>,
        registrar: &mut InstanceRegistrar,
    ) -> Vec<InstanceKey> {
        let mut moved_keys = Vec::new();
        for InstanceChange { key: id, after, .. } in changes {
            if let Some(key) = registrar.key_at(&id).cloned() {
                let must_move =
                    after.is_some_and(|member| registrar.apply_reported(&key, member.status, &member.value));
                self.show_own(&key, registrar);
                if must_move {
                    moved_keys.push(key);
                } else {
                    continue;
                }
            }
            // Our own registrations are listed as acknowledged, because a response may be older.
            let current = self.fleet.get(&id);
            let urls = current.filter(|member| {
                member.status == InstanceStatus::Up && member.value.owner.as_ref() != Some(&self.owner)
            });
            self.index.set_instance(
                &id,
                urls.map(|member| Arc::clone(&member.value.urls)).unwrap_or_default(),
            );
        }
        self.index.set_skipped(self.skipped());
        moved_keys
    }

    fn skipped(&self) -> SkippedEntries {
        let mut skipped = SkippedEntries {
            count: self.decode_errors.count,
            first: self.decode_errors.first.clone(),
            is_being_read: false,
        };
        for (_, member) in self.fleet.iter() {
            let of_member = &member.value.skipped;
            skipped.first = skipped.first.or_else(|| of_member.first.clone());
            skipped.count += of_member.count;
        }
        skipped
    }
}

/// Whether a server that returned this full registry has probably lost its data. This is the case if an
/// instance is missing that was never reported as deleted.
///
/// A server with deltas reports deletions there, so an instance that is missing from the full registry
/// after a delta (`after_delta`) disappeared without a report. Without deltas no deletion is reported.
/// Such a server has lost its data if it has none of the previous instances, or not even ours.
fn has_lost_data(
    changes: &[InstanceChange<Arc<InstanceServices>>],
    after_delta: bool,
    registrar: &InstanceRegistrar,
) -> bool {
    let mut missing = changes.iter().filter(|change| change.after.is_none()).peekable();
    let has_known = || {
        changes
            .iter()
            .any(|change| change.before.is_some() && change.after.is_some())
    };
    missing.peek().is_some()
        && (after_delta || !has_known() || missing.any(|change| registrar.key_at(&change.key).is_some()))
}

/// Decodes instances. Those without services are the majority in a Spring Cloud installation; they share
/// one value.
fn instance_decoder<'a>(
    owner: &'a Arc<str>,
    pool: &'a UrlPool,
    no_services: &'a Arc<InstanceServices>,
) -> impl FnMut(&orana_wire::eureka::InstanceInfo) -> Arc<InstanceServices> + 'a {
    move |instance| {
        let mut services = match layout::owner(instance) == Some(owner) {
            true => InstanceServices::without_urls(instance),
            false => InstanceServices::from_instance(instance, pool),
        };
        if services.owner.is_none() && services.urls.is_empty() && services.skipped.count == 0 {
            // These fields matter only for an instance under one of our ids.
            (services.last_dirty, services.overridden) = (0, InstanceStatus::Unknown);
            if services == **no_services {
                return Arc::clone(no_services);
            }
        }
        Arc::new(services)
    }
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;
    use orana_wire::eureka::decode_applications;

    use super::super::registrar::EurekaChange;
    use super::super::settings::EurekaSettings;
    use super::*;

    /// A response with these instances of the application `X`. A leading minus marks a deleted one.
    fn respond(hash: &str, ids: &[&str]) -> Applications {
        let instance = |id: &&str| {
            let (id, action) = match id.strip_prefix('-') {
                Some(id) => (id, "DELETED"),
                None => (*id, "ADDED"),
            };
            format!(r#"{{"instanceId":"{id}","app":"X","status":"UP","actionType":"{action}"}}"#)
        };
        let instances = ids.iter().map(instance).collect::<Vec<_>>().join(",");
        let application = format!(r#"{{"name":"X","instance":[{instances}]}}"#);
        let text = format!(r#"{{"applications":{{"apps__hashcode":"{hash}","application":[{application}]}}}}"#);
        decode_applications(text.as_bytes()).unwrap()
    }

    /// An empty replica, and a registrar without instances.
    fn empty() -> (RegistryReplica, InstanceRegistrar) {
        let settings = EurekaSettings::from_url(&ServiceUrl::parse("eureka://e?application=x").unwrap()).unwrap();
        (
            RegistryReplica::new("me".into()),
            InstanceRegistrar::new(Arc::new(settings), "me".into()),
        )
    }

    /// Applies a full registry. Returns whether the server seems to have lost its data.
    fn lost_data(replica: &mut RegistryReplica, registrar: &mut InstanceRegistrar, ids: &[&str]) -> bool {
        replica.apply_full(respond("", ids), registrar);
        std::mem::take(&mut replica.server_lost_data)
    }

    #[test]
    fn a_server_has_lost_its_data_if_an_instance_is_missing_without_a_reported_deletion() {
        let (mut replica, mut registrar) = empty();
        assert!(!lost_data(&mut replica, &mut registrar, &["a", "b", "c"]));
        // A regular deletion is reported, even if the hash does not match.
        replica.apply_delta(respond("UP_1_", &["-a"]), &mut registrar);
        assert!(!replica.is_in_sync());
        assert!(!lost_data(&mut replica, &mut registrar, &["b", "c"]));
        // The server restarted, and the first instances have registered again.
        replica.apply_delta(respond("UP_1_", &["c"]), &mut registrar);
        assert!(!replica.is_in_sync());
        assert!(lost_data(&mut replica, &mut registrar, &["c"]));
    }

    #[test]
    fn a_server_without_deltas_has_lost_its_data_if_all_previous_instances_or_ours_are_missing() {
        let (mut replica, mut registrar) = empty();
        assert!(!lost_data(&mut replica, &mut registrar, &["a", "b", "h:x:1"]));
        assert!(!lost_data(&mut replica, &mut registrar, &["b", "h:x:1"]));
        let url = ServiceUrl::parse("dubbo://h:1/i").unwrap();
        registrar.apply_change(EurekaChange::Register, &url).unwrap();
        assert!(lost_data(&mut replica, &mut registrar, &["b"]));
        assert!(lost_data(&mut replica, &mut registrar, &["d"]));
        assert!(!lost_data(&mut replica, &mut registrar, &["d", "e"]));
    }
}
