//! What Eureka clients change: their registrations, and the statuses that operators set.
//!
//! An instance is one record of the state, owned by a lease of its own. A status that an operator sets is
//! kept beside it, by the id alone, as in Eureka. Of two registrations, the one with the later clock of the
//! client wins, so that requests that reach several members or servers in another order have the same result.

use std::sync::Arc;
use std::time::Instant;

use orana_member::MemberHandle;
use orana_state::{
    ClientProtocol, CommandAction, CommandEffect, LeaseId, RecordWrite, Registration, RegistrationOwner, path,
};
use orana_wire::eureka::{InstanceInfo, InstanceStatus, MetadataEntries};

use super::error::EurekaError;
use super::instance_record::{RecordTimes, from_record, to_record};
use super::list_cache::unix_millis;
use super::request::InstanceName;
use super::service_index::ServiceIndex;
use super::status_rules::effective_status;
use crate::instances::{InstanceRecord, ServicePath};

/// The area of the system part with the statuses that operators have set, by instance id.
const OVERRIDES: [&str; 2] = ["eureka", "overrides"];
/// Maximum length of the names of applications and instances.
const MAX_NAME_CHARS: usize = 1000;
/// Time after which the status of an instance that does not exist is forgotten, in milliseconds.
const OVERRIDE_RETENTION: i64 = 3_600_000;

/// Changes the registrations.
pub(super) struct EurekaRegistrar {
    member: MemberHandle,
    index: Arc<ServiceIndex>,
}

/// A registration in the state.
struct StoredInstance {
    service: ServicePath,
    instance: InstanceInfo,
    lease: Option<LeaseId>,
}

/// What a client or another server sends with a renewal.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Renewal {
    /// [`InstanceInfo::last_dirty`] of the client.
    pub(super) last_dirty: Option<u64>,
    pub(super) overridden_status: Option<InstanceStatus>,
    /// Whether another server passes it on.
    pub(super) is_replicated: bool,
}

/// The answer to a renewal.
#[derive(Debug, PartialEq)]
pub(super) enum RenewalResult {
    Renewed,
    /// The other server has an older state of the instance than this one.
    Newer(Box<InstanceInfo>),
}

impl EurekaRegistrar {
    pub(super) fn new(member: MemberHandle, index: Arc<ServiceIndex>) -> EurekaRegistrar {
        EurekaRegistrar { member, index }
    }

    /// Registers an instance, or replaces its registration.
    pub(super) async fn register(&self, mut instance: InstanceInfo, is_replicated: bool) -> Result<(), EurekaError> {
        check_name("app", &instance.app)?;
        check_name("instanceId", &instance.instance_id)?;
        if instance.last_dirty == 0 {
            instance.last_dirty = unix_millis().unsigned_abs();
        }
        let existing = self.find(&name_of(&instance));
        let (service, existing) = match existing {
            Some(existing) => (existing.service, Some(existing.instance)),
            None => (self.index.service_for(&instance.app), None),
        };
        let existing_status = existing.as_ref().map(|existing| existing.status);
        if let Some(existing) = existing {
            instance.lease.up_since = existing.lease.up_since;
            if existing.last_dirty > instance.last_dirty {
                instance = existing;
            }
        } else {
            instance.lease.up_since = 0;
        }
        let mut overridden = self.status_override(&instance.instance_id);
        if overridden.is_none() && instance.overridden_status != InstanceStatus::Unknown {
            // The client was registered at another server, which knew the status.
            overridden = Some(instance.overridden_status);
            self.write_override(&instance.instance_id, overridden).await?;
        }
        instance.overridden_status = overridden.unwrap_or_default();
        instance.status = effective_status(instance.status, overridden, existing_status, is_replicated);
        self.store(service, instance).await
    }

    /// The registration of an instance in another server.
    pub(super) fn copy(&self, instance: &InstanceInfo, lease: LeaseId) -> Registration {
        let (kind, record) = to_record(instance);
        let service = self.index.service_for(&instance.app);
        Registration {
            key: service.key(ClientProtocol::Import, &instance.instance_id),
            kind,
            record: record.encode(),
            owner: RegistrationOwner::Lease(lease),
        }
    }

    /// Renews the lease of an instance. A client registers again after [`EurekaError::NotFound`].
    pub(super) async fn renew(&self, name: &InstanceName, renewal: Renewal) -> Result<RenewalResult, EurekaError> {
        if !self.member.has_majority() {
            let reason = "no majority of the members is connected, so the leader does not learn of the renewal";
            return Err(EurekaError::Unavailable(reason.to_owned()));
        }
        let mut stored = self.require(name).await?;
        let is_newer = |stored: &StoredInstance| renewal.last_dirty.is_some_and(|at| at > stored.instance.last_dirty);
        if is_newer(&stored) && self.member.has_other_members() {
            // The client may have registered at another member a moment ago.
            self.member.catch_up().await?;
            stored = self.require(name).await?;
        }
        if is_newer(&stored) {
            if renewal.is_replicated
                && let Some(status) = renewal.overridden_status
                && status != InstanceStatus::Unknown
            {
                self.write_override(&name.id, Some(status)).await?;
            }
            return Err(EurekaError::NotFound);
        }
        let lease = stored.lease.ok_or(EurekaError::NotFound)?;
        if !self.member.renew_lease(lease, Instant::now()) {
            return Err(EurekaError::NotFound);
        }
        let current = stored.instance.status;
        let overridden = self.status_override(&name.id);
        let status = effective_status(current, overridden, Some(current), renewal.is_replicated);
        if status == InstanceStatus::Unknown {
            // An operator has given up a status, and only the client knows the right one.
            return Err(EurekaError::NotFound);
        }
        if status != current {
            let mut instance = stored.instance.clone();
            instance.status = status;
            instance.overridden_status = overridden.unwrap_or_default();
            self.store(stored.service, instance).await?;
        }
        let is_older = renewal.last_dirty.is_some_and(|at| at < stored.instance.last_dirty);
        Ok(match is_older && renewal.is_replicated {
            true => RenewalResult::Newer(Box::new(stored.instance)),
            false => RenewalResult::Renewed,
        })
    }

    /// Removes an instance.
    pub(super) async fn cancel(&self, name: &InstanceName) -> Result<(), EurekaError> {
        let stored = self.require(name).await?;
        self.propose(CommandAction::Deregister {
            key: stored.service.key(ClientProtocol::Eureka, &name.id),
            ends_lease: true,
        })
        .await?;
        match self.status_override(&name.id) {
            Some(_) => self.write_override(&name.id, None).await,
            None => Ok(()),
        }
    }

    /// Sets the status for all clients, whatever the application reports.
    pub(super) async fn set_status(
        &self,
        name: &InstanceName,
        status: InstanceStatus,
        last_dirty: Option<u64>,
    ) -> Result<(), EurekaError> {
        let StoredInstance {
            service, mut instance, ..
        } = self.require(name).await?;
        self.write_override(&name.id, Some(status)).await?;
        (instance.status, instance.overridden_status) = (status, status);
        instance.last_dirty = instance.last_dirty.max(last_dirty.unwrap_or_default());
        self.store(service, instance).await?;
        self.forget_old_overrides().await
    }

    /// Gives up a status that was set. Until the application registers again, `status` takes its place.
    pub(super) async fn delete_status(
        &self,
        name: &InstanceName,
        status: Option<InstanceStatus>,
        last_dirty: Option<u64>,
    ) -> Result<(), EurekaError> {
        let StoredInstance {
            service, mut instance, ..
        } = self.require(name).await?;
        if self.status_override(&name.id).is_none() {
            return Ok(());
        }
        self.write_override(&name.id, None).await?;
        (instance.status, instance.overridden_status) = (status.unwrap_or_default(), InstanceStatus::Unknown);
        instance.last_dirty = instance.last_dirty.max(last_dirty.unwrap_or_default());
        self.store(service, instance).await
    }

    /// Adds metadata to an instance, or replaces them.
    pub(super) async fn set_metadata(&self, name: &InstanceName, entries: MetadataEntries) -> Result<(), EurekaError> {
        let StoredInstance {
            service, mut instance, ..
        } = self.require(name).await?;
        instance.metadata.extend(entries);
        self.store(service, instance).await
    }

    /// An instance that was registered through Eureka.
    pub(super) fn instance(&self, name: &InstanceName) -> Option<InstanceInfo> {
        self.find(name).map(|stored| stored.instance)
    }

    /// The statuses that operators have set, by instance id.
    pub(super) fn status_overrides(&self) -> Vec<(String, InstanceStatus)> {
        self.member.read(|state| {
            let records = state.records(&OVERRIDES);
            let statuses = records.filter_map(|record| Some((record.name.to_owned(), read_status(record.data)?)));
            statuses.collect()
        })
    }

    fn find(&self, name: &InstanceName) -> Option<StoredInstance> {
        let services = self.index.services(&name.app);
        let (service, record, times, lease) = self.member.read(|state| {
            services.into_iter().find_map(|service| {
                let registration = state.registration(&service.key(ClientProtocol::Eureka, &name.id))?;
                let times = RecordTimes {
                    registered_at: registration.registered_at,
                    changed_at: registration.changed_at,
                };
                Some((service, registration.record.to_vec(), times, registration.lease))
            })
        })?;
        let record = InstanceRecord::decode(&record)?;
        Some(StoredInstance {
            instance: from_record(&name.app, &name.id, record, times)?,
            service,
            lease,
        })
    }

    /// Finds an instance, also if it was registered at another member a moment ago.
    async fn require(&self, name: &InstanceName) -> Result<StoredInstance, EurekaError> {
        if let Some(stored) = self.find(name) {
            return Ok(stored);
        }
        if self.member.has_other_members() {
            self.member.catch_up().await?;
        }
        self.find(name).ok_or(EurekaError::NotFound)
    }

    async fn store(&self, service: ServicePath, mut instance: InstanceInfo) -> Result<(), EurekaError> {
        if instance.status == InstanceStatus::Up && instance.lease.up_since == 0 {
            instance.lease.up_since = unix_millis().unsigned_abs();
        }
        let mut secret = [0; 16];
        getrandom::fill(&mut secret)
            .map_err(|error| EurekaError::Failed(format!("the system provides no random numbers: {error}")))?;
        let (kind, record) = to_record(&instance);
        let registration = Registration {
            key: service.key(ClientProtocol::Eureka, &instance.instance_id),
            kind,
            record: record.encode(),
            owner: RegistrationOwner::OwnLease {
                period_ms: lease_period(instance.lease.duration),
                secret,
            },
        };
        self.propose(CommandAction::Register(registration)).await.map(drop)
    }

    fn status_override(&self, id: &str) -> Option<InstanceStatus> {
        let [area, kind] = OVERRIDES;
        self.member.read(|state| {
            state
                .record(&[area, kind, id])
                .and_then(|record| read_status(record.data))
        })
    }

    async fn write_override(&self, id: &str, status: Option<InstanceStatus>) -> Result<(), EurekaError> {
        let write = RecordWrite {
            names: OVERRIDES.into_iter().chain([id]).map(Arc::from).collect(),
            data: status.map(|status| status.name().as_bytes().to_vec()),
            expected: None,
        };
        match self.propose(CommandAction::WriteRecord(write)).await {
            // Another request has removed it.
            Err(EurekaError::NotFound) => Ok(()),
            written => written.map(drop),
        }
    }

    /// Statuses outlive a crash of their instance. Those of instances that have not come back are removed
    /// here, because their number grows only here.
    async fn forget_old_overrides(&self) -> Result<(), EurekaError> {
        let before = unix_millis() - OVERRIDE_RETENTION;
        let old: Vec<String> = self.member.read(|state| {
            let old = state.records(&OVERRIDES).filter(|record| record.changed_at < before);
            old.map(|record| record.name.to_owned()).collect()
        });
        if old.is_empty() {
            return Ok(());
        }
        let names = self.index.all_names();
        for id in old {
            let is_registered = self.member.read(|state| {
                let mut keys = names
                    .iter()
                    .map(|name| ServicePath::public(name).key(ClientProtocol::Eureka, &id));
                keys.any(|key| state.registration(&key).is_some())
            });
            if !is_registered {
                self.write_override(&id, None).await?;
            }
        }
        Ok(())
    }

    async fn propose(&self, action: CommandAction) -> Result<CommandEffect, EurekaError> {
        self.member.wait_for_capacity().await;
        let command = orana_access::Caller::current_command(action);
        Ok(self.member.propose(command).await?.result?)
    }
}

/// The name under which an instance is registered.
pub(super) fn name_of(instance: &InstanceInfo) -> InstanceName {
    InstanceName {
        app: instance.app.clone(),
        id: instance.instance_id.clone(),
    }
}

fn read_status(data: &[u8]) -> Option<InstanceStatus> {
    InstanceStatus::from_name(std::str::from_utf8(data).ok()?)
}

/// The time without a renewal after which an instance is removed, in milliseconds. Eureka waits twice as long
/// as the client asks for.
fn lease_period(seconds: u64) -> u32 {
    u32::try_from(seconds.saturating_mul(2000)).unwrap_or(u32::MAX)
}

/// Names are parts of paths that ZooKeeper clients can read.
fn check_name(field: &str, name: &str) -> Result<(), EurekaError> {
    let is_valid = !name.contains('/') && path::is_valid(&format!("/{name}")) && !name.is_empty();
    match is_valid && name.chars().count() <= MAX_NAME_CHARS {
        true => Ok(()),
        false => Err(EurekaError::Invalid(format!(
            "`{field}` must have 1 to {MAX_NAME_CHARS} characters, without `/`, control characters and characters \
             beyond U+FFFF, and must not be `.` or `..`"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_parts_of_paths() {
        for name in ["SHOP", "h:shop:8080", "日本", "a b", "..."] {
            assert_eq!(check_name("app", name), Ok(()), "{name}");
        }
        for name in ["", ".", "..", "a/b", "a\0", "\u{1f600}", &"a".repeat(1001)] {
            assert!(check_name("app", name).is_err(), "{name}");
        }
    }

    #[test]
    fn a_lease_lasts_twice_its_duration() {
        assert_eq!(lease_period(90), 180_000);
        assert_eq!(lease_period(u64::MAX), u32::MAX);
    }
}
