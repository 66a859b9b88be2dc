//! The one way to switch an instance off or on, or to change its weight, metadata or health check, for the
//! operators of all protocols.

use std::collections::{BTreeMap, BTreeSet};

use orana_access::Caller;
use orana_core::audit::{AuditEvent, AuditedInstance};
use orana_core::{Revision, Timestamp};
use orana_member::wall_time;
use orana_state::audit::AuditNote;
use orana_state::gate::Hold;
use orana_state::setting::{
    CheckMethod, CheckOutcome, HealthCheck, InstanceKey, InstanceSetting, OverrideStatus, SettingWrite, StatusOverride,
};
use orana_state::{CommandAction, InstanceRecord, RejectionReason, ServiceDirectory};

use super::DEFAULT_WEIGHT;
use crate::catalog::MAX_ATTEMPTS;
use crate::{Author, Catalog, CatalogError, CorruptRecord, Instance, Registration, ServiceId};

/// What an operator wants an instance to be like. Only the differences from its registration are kept, so that
/// everything else follows what its client registers later.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SettingChange {
    /// Switches the instance on or off. It has no effect on an instance that is so by itself.
    pub enabled: Option<bool>,
    /// Releases the instance from the readiness gate. Nacos updates do not, because they enable by default.
    pub opens_gate: bool,
    /// Sets a status that holds whatever the client reports, or gives it up.
    pub status: Option<Option<OverrideStatus>>,
    /// The id of the Eureka registration with which `status` ends.
    pub holder: Option<String>,
    /// The weight; [`DEFAULT_WEIGHT`] is that of an instance without one.
    pub weight: Option<f64>,
    /// Replaces the metadata that were laid over the instance.
    pub metadata: Option<BTreeMap<String, String>>,
    /// Adds to them.
    pub added_metadata: BTreeMap<String, String>,
    /// Removes some of them.
    pub removed_metadata: BTreeSet<String>,
    /// Sets the health check of a persistent instance, or removes it.
    pub check: Option<Option<HealthCheck>>,
    /// Sets the health of a persistent instance that is not checked.
    pub healthy: Option<bool>,
    /// The reason for the audit log.
    pub reason: String,
}

/// Who asks for a [`SettingChange`].
#[derive(Clone, Copy)]
struct Requester<'r> {
    name: &'r str,
    /// Whether the request comes from the IP address of the instance.
    is_own_host: bool,
}

impl SettingChange {
    fn disables(&self) -> bool {
        let sets_status = self.status.flatten().is_some_and(|status| status != OverrideStatus::Up);
        self.enabled == Some(false) || self.weight == Some(0.0) || (sets_status && self.holder.is_none())
    }

    /// The new setting. `registered` is what the client of the instance has said, if there is an instance.
    fn apply(
        &self,
        before: &InstanceSetting,
        registered: Option<&InstanceRecord>,
        requester: Requester<'_>,
        now: Timestamp,
    ) -> InstanceSetting {
        let by = requester.name;
        let mut setting = before.clone();
        // A stop hook must not turn an operator's disable into one that ends by itself.
        let takes_over = self.disables() && (!requester.is_own_host || before.is_own_disable || !before.disables());
        if takes_over {
            setting.is_own_disable = requester.is_own_host;
            setting.inherited_at = None;
        }
        let is_same_disable =
            (setting.is_own_disable, setting.inherited_at) == (before.is_own_disable, before.inherited_at);
        let status_override = |status, holders| StatusOverride {
            status,
            by: by.to_owned(),
            at: now,
            holders,
        };
        if self.opens_gate {
            setting.hold = None;
        }
        match self.enabled {
            // Without a switch, the client can disable itself again.
            Some(true) if registered.is_none_or(|record| record.enabled) => setting.status_override = None,
            Some(enabled) => {
                let status = if enabled {
                    OverrideStatus::Up
                } else {
                    OverrideStatus::OutOfService
                };
                let holds_already = |status_override: &StatusOverride| {
                    status_override.status == status && status_override.holders.is_empty() && is_same_disable
                };
                if !setting.status_override.as_ref().is_some_and(holds_already) {
                    setting.status_override = Some(status_override(status, BTreeSet::new()));
                }
            }
            None => {}
        }
        if let Some(status) = self.status {
            let same = setting
                .status_override
                .take()
                .filter(|status_override| Some(status_override.status) == status);
            let mut holders = same.map(|status_override| status_override.holders).unwrap_or_default();
            holders.extend(self.holder.clone());
            setting.status_override = status.map(|status| status_override(status, holders));
        }
        if let Some(weight) = self.weight {
            let own = registered.map_or(DEFAULT_WEIGHT, |record| record.weight);
            // Like disabling, weight 0 must hold whatever the client registers next.
            setting.weight = (weight != own || weight == 0.0).then_some(weight);
        }
        if let Some(metadata) = &self.metadata {
            setting.metadata.clone_from(metadata);
        }
        setting.metadata.extend(self.added_metadata.clone());
        setting.metadata.retain(|key, value| {
            let is_named = self.metadata.is_some() || self.added_metadata.contains_key(key);
            let is_own = registered.is_some_and(|record| record.metadata.get(key) == Some(value));
            let is_unchanged = is_named && is_own;
            !is_unchanged && !self.removed_metadata.contains(key)
        });
        if let Some(check) = &self.check {
            setting.check.clone_from(check);
            setting.checked = None;
        }
        if let Some(is_healthy) = self.healthy {
            let check = format!("`{by}` set it manually");
            setting.checked = Some(CheckOutcome { is_healthy, check });
        }
        if setting.disables() {
            setting
        } else {
            setting.without_disable()
        }
    }
}

fn audit_event(instance: AuditedInstance, before: &InstanceSetting, after: &InstanceSetting) -> AuditEvent {
    let status = |setting: &InstanceSetting| {
        setting
            .status_override
            .as_ref()
            .map(|status_override| status_override.status)
    };
    match status(after) {
        same if same == status(before) => AuditEvent::InstanceUpdated(instance),
        None | Some(OverrideStatus::Up) => AuditEvent::InstanceEnabled(instance),
        Some(_) => AuditEvent::InstanceDisabled(instance),
    }
}

impl Catalog {
    /// Changes the setting of an instance, with an entry in the audit log. The setting of an instance that is
    /// not registered waits a minute for it. Returns the revision that has the change.
    ///
    /// # Errors
    /// If the caller may not change the service, the instance is remote, a check is set for an instance that is not
    /// persistent, or this member cannot write.
    pub async fn change_setting(
        &self,
        caller: &Caller,
        service: &ServiceId,
        key: &InstanceKey,
        change: &SettingChange,
    ) -> Result<Revision, CatalogError> {
        let directory = service.directory();
        let subject = format!("{} of {service}", key.address());
        self.check_right_to_settings(caller, directory, "change instance")?;
        self.catch_up().await?;
        let requester = Requester {
            name: caller.name(),
            is_own_host: key.address().host == caller.origin().address.to_canonical().to_string(),
        };
        for _ in 0..MAX_ATTEMPTS {
            let listing = self.index.listing(directory);
            let mut instances = listing.instances_of(service.key()).iter();
            let instance = instances.find(|instance| instance.address == key.address());
            if let Some(site) = instance.and_then(Instance::site) {
                return Err(CatalogError::Conflict(format!(
                    "`{subject}` is registered at the site `{site}`; change it there, or drain its address here"
                )));
            }
            let is_mirrored = |instance: &&Instance| instance.registrations.iter().all(Registration::is_mirrored);
            if let Some(instance) = instance.filter(|instance| is_mirrored(instance) && !caller.is_mirror()) {
                self.forward_setting(service, instance, change).await?;
            }
            let sets_check = matches!(&change.check, Some(Some(check)) if check.method != CheckMethod::Manual);
            if (sets_check || change.healthy.is_some()) && !instance.is_some_and(Instance::is_persistent) {
                return Err(CatalogError::Invalid(format!(
                    "`{subject}` is not a persistent instance; its health is determined by client heartbeats"
                )));
            }
            if sets_check {
                self.note_author_of_checks(caller, directory).await?;
            }
            let registered = instance.map(|instance| InstanceRecord {
                // Switching it on must reach the readers of each registration.
                enabled: instance
                    .registrations
                    .iter()
                    .all(|registration| registration.reported.is_enabled),
                ..instance.primary().record(&instance.address)
            });
            let (before, expected) = self.read_setting(directory, key)?;
            let after = change.apply(&before, registered.as_ref(), requester, wall_time());
            if after == before {
                return Ok(self.revision());
            }
            super::register::check_metadata_size(&directory.path, &after.metadata, 0)?;
            let event = audit_event(service.audited_instance(&key.address()), &before, &after);
            let note = AuditNote::new(event, Some(&change.reason));
            let write = SettingWrite {
                directory: directory.clone(),
                instance: key.clone(),
                setting: after,
                expected,
                note: Some(note),
            };
            match self.write_setting(Author::Client(caller), write).await {
                Err(CatalogError::Rejected(RejectionReason::BadVersion)) => self.member.catch_up().await?,
                written => return written,
            }
        }
        Err(CatalogError::Contested(subject))
    }

    /// The setting of an instance, and the command that has written it; an empty one and 0 if there is none.
    pub(crate) fn read_setting(
        &self,
        directory: &ServiceDirectory,
        key: &InstanceKey,
    ) -> Result<(InstanceSetting, Revision), CorruptRecord> {
        let Some(stored) = self.member.read(|state| state.setting(directory, key)) else {
            return Ok((InstanceSetting::default(), Revision(0)));
        };
        let setting = stored.setting.ok_or_else(|| CorruptRecord {
            name: format!("setting of {} in {}", key.address(), directory.path),
            reason: "its format is unknown".to_owned(),
        })?;
        if setting.is_expired(wall_time()) {
            return Ok((InstanceSetting::default(), stored.changed));
        }
        Ok((setting, stored.changed))
    }

    pub(crate) async fn write_setting(
        &self,
        author: Author<'_>,
        write: SettingWrite,
    ) -> Result<Revision, CatalogError> {
        let directory = write.directory.path.clone();
        let applied = self.execute(author, &directory, CommandAction::SetInstance(Box::new(write)));
        Ok(applied.await?.zxid)
    }

    /// Replaces the readiness gate's hold of an instance; `None` releases it. Does nothing if the hold is no longer
    /// `expected`, because the address may belong to another process by now.
    ///
    /// # Errors
    /// If this member cannot write, or the setting has just changed.
    pub async fn replace_hold(
        &self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        expected: &Hold,
        hold: Option<Hold>,
    ) -> Result<(), CatalogError> {
        let (setting, changed) = self.read_setting(directory, instance)?;
        if setting.hold.as_ref() != Some(expected) {
            return Ok(());
        }
        let write = SettingWrite {
            directory: directory.clone(),
            instance: instance.clone(),
            setting: InstanceSetting { hold, ..setting },
            expected: changed,
            note: None,
        };
        self.write_setting(Author::Server, write).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPERATOR: Requester<'_> = Requester {
        name: "ann",
        is_own_host: false,
    };
    const HOOK: Requester<'_> = Requester {
        name: "shop",
        is_own_host: true,
    };

    fn texts(entries: &[(&str, &str)]) -> BTreeMap<String, String> {
        let entries = entries.iter();
        entries
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn only_what_differs_from_the_registration_is_kept() {
        let registered = InstanceRecord::new("h", 1, texts(&[("version", "1"), ("zone", "a")]));
        let change = SettingChange {
            enabled: Some(true),
            weight: Some(250.0),
            metadata: Some(texts(&[("version", "1"), ("zone", "b")])),
            ..SettingChange::default()
        };
        let expected = InstanceSetting {
            weight: Some(250.0),
            metadata: texts(&[("zone", "b")]),
            ..InstanceSetting::default()
        };
        assert_eq!(
            change.apply(
                &InstanceSetting::default(),
                Some(&registered),
                OPERATOR,
                Timestamp::from_millis(1)
            ),
            expected
        );
    }

    #[test]
    fn weight_zero_is_kept_even_if_the_client_has_registered_it() {
        for (weight, expected) in [(0.0, Some(0.0)), (50.0, None)] {
            let registered = InstanceRecord {
                weight,
                ..InstanceRecord::new("h", 1, BTreeMap::new())
            };
            let change = SettingChange {
                weight: Some(weight),
                ..SettingChange::default()
            };
            let setting = change.apply(
                &InstanceSetting::default(),
                Some(&registered),
                OPERATOR,
                Timestamp::UNIX_EPOCH,
            );
            assert_eq!(setting.weight, expected);
        }
    }

    #[test]
    fn an_instance_that_has_registered_as_disabled_can_be_enabled() {
        let mut registered = InstanceRecord::new("h", 1, BTreeMap::new());
        for (is_registered_enabled, wanted, expected) in [
            (true, true, None),
            (true, false, Some(OverrideStatus::OutOfService)),
            (false, true, Some(OverrideStatus::Up)),
            (false, false, Some(OverrideStatus::OutOfService)),
        ] {
            registered.enabled = is_registered_enabled;
            let change = SettingChange {
                enabled: Some(wanted),
                ..SettingChange::default()
            };
            let setting = change.apply(
                &InstanceSetting::default(),
                Some(&registered),
                OPERATOR,
                Timestamp::from_millis(1),
            );
            assert_eq!(
                setting
                    .status_override
                    .as_ref()
                    .map(|status_override| status_override.status),
                expected
            );
            assert_eq!(
                change.apply(
                    &setting,
                    Some(&registered),
                    Requester {
                        name: "bob",
                        ..OPERATOR
                    },
                    Timestamp::from_millis(2)
                ),
                setting,
                "a repetition changes nothing"
            );
        }
    }

    #[test]
    fn a_disable_ends_by_itself_only_if_no_operator_has_asked_for_it() {
        let disable = SettingChange {
            enabled: Some(false),
            weight: Some(0.0),
            ..SettingChange::default()
        };
        for (requesters, expected) in [
            (&[HOOK][..], ("shop", true)),
            (&[OPERATOR], ("ann", false)),
            (&[HOOK, OPERATOR], ("ann", false)),
            (&[OPERATOR, HOOK], ("ann", false)),
        ] {
            let mut setting = InstanceSetting::default();
            for requester in requesters {
                setting = disable.apply(&setting, None, *requester, Timestamp::UNIX_EPOCH);
            }
            assert_eq!(
                (&*setting.status_override.unwrap().by, setting.is_own_disable),
                expected
            );
        }
    }
}
