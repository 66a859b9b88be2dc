//! The records of features, as one caller may read them. Each record type states who may see it, so no reader has to.

use std::sync::Arc;

use orana_access::Caller;
use orana_core::{Revision, Timestamp};
use orana_member::simulation::{self, Bug};
use orana_state::pod::{Pod, PodApiFailure, PodIdentity};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::system::RecordRef;
use orana_state::{AccountId, ClientProtocol, CorruptRecord, LeaseId, Permission, Record, State, StoredRecord};

use crate::catalog::Catalog;
use crate::config::ConfigId;
use crate::instance::Instance;
use crate::service::ServiceTable;

/// A record type that a feature stores. Reading it compiles only if [`Area::belongs_to_feature`](orana_state::Area).
pub trait FeatureRecord: Record {
    /// Whether `caller` may read the record with this key and these encoded bytes. `records` can tell which configs the
    /// caller sees.
    fn is_visible(records: &Records, caller: &Caller, key: &[&str], data: &[u8]) -> bool;
}

/// The records and the audit log that a caller may read. It keeps a copy of the state, so drop it after the request.
#[derive(Clone)]
pub struct Records {
    pub(super) state: State,
    /// `None` for the server itself.
    pub(super) reader: Option<Caller>,
    /// Without the services, a rule that the caller sees only through its service is hidden.
    services: Option<Arc<ServiceTable>>,
}

impl Catalog {
    /// The records that the caller may read. Unlike [`Catalog::view`], this does not wait for the services to be built.
    pub fn records(&self, caller: &Caller) -> Records {
        let mut records = self.unrestricted_records();
        records.limit_to(caller.clone());
        records
    }

    /// The records of all accounts, for the kernel.
    pub fn unrestricted_records(&self) -> Records {
        Records::unrestricted(self.member.clone_state(), None)
    }
}

impl Records {
    pub(super) fn unrestricted(state: State, services: Option<Arc<ServiceTable>>) -> Records {
        Records {
            state,
            reader: None,
            services,
        }
    }

    pub(super) fn limit_to(&mut self, caller: Caller) {
        self.reader = Some(caller);
    }

    /// The caller, if some services or configs are hidden from it.
    pub(super) fn viewer(&self) -> Option<&Caller> {
        let is_limited = |caller: &&Caller| !caller.sees_everything() && !simulation::has_bug(Bug::UnfilteredView);
        self.reader.as_ref().filter(is_limited)
    }

    /// The latest command that these records contain.
    pub fn revision(&self) -> Revision {
        self.state.zxid()
    }

    /// Whether the caller's scopes include the config, or the service whose rule it is. Nothing is audited.
    pub fn shows_config(&self, id: &ConfigId) -> bool {
        let Some(caller) = self.viewer() else {
            return true;
        };
        let through_service = |table: &Arc<ServiceTable>| {
            let mut services = table.named_by_rule(id);
            services.retain(|service| service.is_visible(caller));
            id.is_visible(&services, caller)
        };
        id.is_visible(&[], caller) || self.services.as_ref().is_some_and(through_service)
    }

    /// Whether a ZooKeeper ACL hides the content of a config from the caller.
    pub fn is_protected(&self, id: &ConfigId) -> bool {
        self.is_bound_by_acls() && id.is_protected(&self.state)
    }

    /// Whether a ZooKeeper ACL hides the instances in a directory from the caller.
    pub fn is_protected_directory(&self, namespace: &str, path: &str) -> bool {
        let directory = || self.state.node(path).filter(|_| namespace == PUBLIC_NAMESPACE);
        self.is_bound_by_acls() && directory().is_some_and(|directory| !directory.permits(Permission::Read, &[]))
    }

    /// The key under which a config's history and drafts are stored.
    pub fn history_path(&self, id: &ConfigId) -> String {
        id.history_path(&self.state)
    }

    fn is_bound_by_acls(&self) -> bool {
        self.reader.as_ref().is_some_and(|caller| !caller.overrides_acls())
    }

    fn shows<R: FeatureRecord>(&self, key: &[&str], data: &[u8]) -> bool {
        const { assert!(R::AREA.belongs_to_feature(), "features cannot read this area") };
        let reader = self.reader.as_ref();
        reader.is_none_or(|caller| R::is_visible(self, caller, key, data))
    }

    /// Reads a record. `None` if there is none, or if the caller may not see it.
    ///
    /// # Errors
    /// If the record is malformed or has another version.
    pub fn get<R: FeatureRecord>(&self, key: &[&str]) -> Result<Option<StoredRecord<R>>, CorruptRecord> {
        match self.entry::<R>(key) {
            Some(_) => R::load(&self.state, key),
            None => Ok(None),
        }
    }

    /// Like [`Records::get`], without decoding the record.
    pub fn entry<R: FeatureRecord>(&self, key: &[&str]) -> Option<RecordRef<'_>> {
        let record = self.state.record(R::AREA, key)?;
        self.shows::<R>(key, record.data).then_some(record)
    }

    /// The visible records of a type whose key is one name, in no order.
    pub fn entries<R: FeatureRecord>(&self) -> impl Iterator<Item = RecordRef<'_>> {
        let records = self.state.records(R::AREA, &[]);
        records.filter(|record| self.shows::<R>(&[record.name], record.data))
    }

    /// The visible records of a type whose key is a namespace and a name, each with its namespace, in no order.
    pub fn entries_by_namespace<R: FeatureRecord>(&self) -> impl Iterator<Item = (&str, RecordRef<'_>)> {
        self.state.record_names(R::AREA, &[]).flat_map(move |namespace| {
            let records = self.state.records(R::AREA, &[namespace]);
            let visible = records.filter(move |record| self.shows::<R>(&[namespace, record.name], record.data));
            visible.map(move |record| (namespace, record))
        })
    }

    /// The number of records of a type whose key is one name, including hidden ones, for a limit that all accounts share.
    pub fn count_all<R: FeatureRecord>(&self) -> usize {
        self.state.record_names(R::AREA, &[]).count()
    }

    /// The account that pays for a lease. Its ID is a hash, which serves to share limits fairly.
    pub fn lease_account(&self, lease: LeaseId) -> Option<AccountId> {
        self.state.lease_account(lease)
    }

    /// The account of the first of these leases that has one.
    pub fn account_of_leases(&self, leases: impl IntoIterator<Item = LeaseId>) -> Option<AccountId> {
        self.state.account_of_leases(leases)
    }

    /// Whether Kubernetes pods have ever been followed.
    pub fn has_pods(&self) -> bool {
        self.state.has_pods()
    }

    /// The pod that runs an instance, which the caller can only have from a view. `None` after another pod has taken over its
    /// address.
    pub fn pod_of(&self, instance: &Instance) -> Option<Pod> {
        let own = instance.registrations.iter().filter(|_| self.has_pods());
        let local = own.filter(|one| !one.protocol.is_some_and(ClientProtocol::is_copy));
        let origins = local.filter_map(|one| self.state.lease(one.lease?)?.origin);
        let newest = origins.max_by_key(|origin| origin.at)?;
        let (pod, _) = self
            .state
            .pod_claiming(&instance.address.host, newest, instance.application())?;
        Some(pod)
    }

    /// As [`Records::pod_of`], but also names a pod that is gone.
    pub fn pod_identity_of(&self, instance: &Instance) -> Option<PodIdentity> {
        let setting = instance.setting.as_ref().filter(|one| one.pod_outage().is_some());
        let of_outage = setting.and_then(|setting| Some(setting.pod.as_ref()?.pod.clone()));
        of_outage.or_else(|| Some(self.pod_of(instance)?.identity))
    }

    /// The failing requests to the API server of Kubernetes; see [`State::pod_api_failure`].
    pub fn pod_api_failure(&self, key: &str) -> Option<PodApiFailure> {
        self.state.pod_api_failure(key)
    }

    /// When the last backup of the cluster was taken.
    pub fn last_backup_at(&self) -> Option<Timestamp> {
        self.state.last_backup_at()
    }
}
