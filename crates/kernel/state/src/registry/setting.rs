//! What operators and health checks lay over an instance. A setting belongs to one address of one service,
//! whichever clients have registered it. It is one of the inputs of
//! [`serving_status`](crate::status::serving_status).
//!
//! ```text
//!  system part: instance-settings / NAMESPACE / "services/shop" / "10.0.0.1:8080"
//! ```

mod write;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use orana_core::registry::tree;
use orana_core::{ServiceUrl, Timestamp};
use serde::{Deserialize, Serialize};

use crate::id::Zxid;
use crate::records::area::Area;
use crate::records::audit::AuditNote;
use crate::registry::gate::Hold;
use crate::registry::instance::Address;
use crate::registry::instance_record::InstanceRecord;
use crate::registry::pod::{PodBinding, PodOutage};
use crate::registry::process::{Continuity, Ending};
use crate::registry::registration::ClientProtocol;
use crate::registry::status::OperatorOverrides;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::node::NodeSlot;

const AREA: &str = Area::InstanceSettings.name();
/// The first byte of an encoded setting.
const FORMAT: u8 = 4;

/// How long a setting outlives its instance, as in Nacos. A process that registers at the address within this time
/// inherits it; see [`InstanceSetting::passed_on`].
pub const SETTING_RETENTION: Duration = Duration::from_secs(60);
/// How long a process stays disabled because its predecessor's own host asked for that. A deploy script on a VM tests the
/// new process within this time and enables it. A pod's stop hook never will.
pub const INHERITED_DISABLE_TIME: Duration = Duration::from_mins(5);

/// Identifies an instance in its directory: `HOST:PORT`, followed by version and group for a provider of an
/// interface.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceKey(String);

/// The setting of one instance. Stored by position.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct InstanceSetting {
    /// Decides whether the instance gets calls.
    pub status_override: Option<StatusOverride>,
    /// Replaces [`InstanceRecord::weight`].
    pub weight: Option<f64>,
    /// Added to the metadata of the instance, or replacing single entries.
    pub metadata: BTreeMap<String, String>,
    /// How the instance is checked, if it is persistent.
    pub check: Option<HealthCheck>,
    /// Replaces [`InstanceRecord::healthy`] of a persistent instance.
    pub checked: Option<CheckOutcome>,
    /// Keeps a new process out of the lists. The state sets it, and the leader removes it.
    pub hold: Option<Hold>,
    /// The end of the last registration. The state sets it.
    pub vacant_since: Option<Timestamp>,
    /// Whether only requests from the instance's own IP address have [disabled](Self::disables) it, as a stop hook does.
    pub is_own_disable: bool,
    /// When another process registered and inherited the disable. The state sets it.
    pub inherited_at: Option<Timestamp>,
    /// The Kubernetes pod of the instance. The state sets it.
    pub pod: Option<PodBinding>,
}

/// An operator's decision whether an instance gets calls. Stored by position.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatusOverride {
    /// Only [`OverrideStatus::Up`] gets calls.
    pub status: OverrideStatus,
    /// The user, or the address of an anonymous client.
    pub by: String,
    /// When the override was set.
    pub at: Timestamp,
    /// The ids of Eureka registrations. If there are any, the switch ends with the last of them, and does not
    /// apply to Eureka registrations with other ids: those are other processes.
    pub holders: BTreeSet<String>,
}

/// The status that an operator can set. Stored by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "Eureka defines these statuses")]
pub enum OverrideStatus {
    Up,
    OutOfService,
    Down,
    Starting,
    Unknown,
}

/// How the server checks a persistent instance. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthCheck {
    /// What the server does.
    pub method: CheckMethod,
    /// `None` for the port of the instance.
    pub port: Option<u16>,
}

/// What a health check does. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckMethod {
    /// Nothing: an operator sets the health.
    Manual,
    /// Connects.
    Tcp,
    /// Sends `GET` and expects status 200.
    Http {
        /// The path of the request.
        path: String,
        /// Names and values.
        headers: Vec<(String, String)>,
    },
}

/// The last certain result of a health check. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckOutcome {
    /// Whether the instance has passed.
    pub is_healthy: bool,
    /// Names the check, such as `TCP connection to port 8080`.
    pub check: String,
}

/// Writes or removes a setting. A part of the log format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SettingWrite {
    /// The directory of the service.
    pub directory: ServiceDirectory,
    /// The instance. It need not be registered.
    pub instance: InstanceKey,
    /// An empty setting removes the record.
    pub setting: InstanceSetting,
    /// The write is rejected unless the setting was last changed by this command; 0 if there must be none.
    pub expected: Zxid,
    /// The entry in the audit log; `None` for writes of the server itself.
    pub note: Option<AuditNote>,
}

/// A setting in the state.
#[derive(Clone, Debug)]
pub struct StoredSetting {
    /// The instance.
    pub instance: InstanceKey,
    /// `None` if the record is corrupted, or if a newer version has written it.
    pub setting: Option<InstanceSetting>,
    /// The command that has last changed it.
    pub changed: Zxid,
}

impl InstanceKey {
    /// The instance of an application.
    pub fn of_address(address: &Address<'_>) -> InstanceKey {
        InstanceKey(address.to_string())
    }

    /// The provider of one version and group of an interface. Both can be empty.
    pub fn of_provider(address: &Address<'_>, version: &str, group: &str) -> InstanceKey {
        InstanceKey(format!("{address} {version}:{group}"))
    }

    /// The instance of an entry of `directory` with this name and address.
    pub fn of_entry(directory: &str, name: &str, address: &Address<'_>) -> InstanceKey {
        if tree::category_of_directory(directory).is_none() {
            return InstanceKey::of_address(address);
        }
        match ServiceUrl::service_key_of_node(name) {
            Ok(Some(service)) => {
                let version = service.version().unwrap_or_default();
                InstanceKey::of_provider(address, version, service.group().unwrap_or_default())
            }
            _ => InstanceKey::of_provider(address, "", ""),
        }
    }

    /// The version and the group of a provider of an interface.
    pub(crate) fn variant(&self) -> crate::ServiceVariant<'_> {
        let (_, rest) = self.0.split_once(' ').unwrap_or_default();
        let (version, group) = rest.split_once(':').unwrap_or_default();
        crate::ServiceVariant { version, group }
    }

    /// The address of the instance.
    pub fn address(&self) -> Address<'_> {
        Address::parse(self.0.split(' ').next().unwrap_or_default())
    }
}

impl fmt::Display for InstanceKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl InstanceSetting {
    /// Whether the setting changes nothing.
    pub fn is_empty(&self) -> bool {
        self.status_override.is_none()
            && self.weight.is_none()
            && self.metadata.is_empty()
            && self.check.is_none()
            && self.checked.is_none()
            && self.hold.is_none()
            && self.pod_outage().is_none()
    }

    /// Why the pod of the instance is out of service.
    pub fn pod_outage(&self) -> Option<&PodOutage> {
        self.pod.as_ref()?.outage.as_ref()
    }

    /// Whether the setting has outlived its instance for too long.
    pub fn is_expired(&self, now: Timestamp) -> bool {
        self.vacant_since.is_some_and(|since| now - since >= SETTING_RETENTION)
    }

    /// Whether it takes any process at the address out of service, by its status or by the weight 0. Stop hooks use both.
    pub fn disables(&self) -> bool {
        self.shared_status().is_some_and(|status| status != OverrideStatus::Up) || self.weight == Some(0.0)
    }

    /// The setting for a process that registers at `now`.
    #[must_use]
    pub fn passed_on(mut self, continuity: Continuity, now: Timestamp) -> InstanceSetting {
        match continuity {
            Continuity::Same | Continuity::ProbablySame => return self,
            // A hanging process is often disabled from its own host, and must not get calls when it wakes up.
            Continuity::Unknown(Ending::Expired) => self.is_own_disable = false,
            // Only the process itself knows when it is ready.
            _ => {
                _ = self
                    .status_override
                    .take_if(|set| set.status == OverrideStatus::Up && set.holders.is_empty())
            }
        }
        if continuity >= Continuity::New {
            self.hold = None;
        }
        if continuity == Continuity::Unrelated {
            self = self.without_disable();
            self.weight = None;
            self.metadata.clear();
            self.pod = None;
        }
        self.inherited_at = self.disables().then_some(now);
        self
    }

    /// When an inherited disable ends by itself; `None` if only an operator ends it.
    pub fn disable_ends_at(&self) -> Option<Timestamp> {
        let inherited_at = self.inherited_at.filter(|_| self.is_own_disable)?;
        Some(inherited_at + INHERITED_DISABLE_TIME)
    }

    /// The setting without the parts that [disable](Self::disables) the instance.
    #[must_use]
    pub fn without_disable(mut self) -> InstanceSetting {
        self.status_override
            .take_if(|set| set.status != OverrideStatus::Up && set.holders.is_empty());
        self.weight.take_if(|weight| *weight == 0.0);
        self.is_own_disable = false;
        self.inherited_at = None;
        self
    }

    /// The status, unless it belongs to certain Eureka registrations.
    fn shared_status(&self) -> Option<OverrideStatus> {
        let set = self.status_override.as_ref()?;
        set.holders.is_empty().then_some(set.status)
    }

    /// The switch, if it applies to the registration with this protocol and name.
    pub fn override_for(&self, protocol: Option<ClientProtocol>, name: &str) -> Option<&StatusOverride> {
        let status_override = self.status_override.as_ref()?;
        let is_other_process = protocol == Some(ClientProtocol::Eureka)
            && !status_override.holders.is_empty()
            && !status_override.holders.contains(name);
        (!is_other_process).then_some(status_override)
    }

    /// What the setting overrides for the registration with this protocol and name. Health checks apply only to
    /// persistent registrations, and pods only to the leased ones of this site. A setting knows nothing about drains, so
    /// `is_drained` is false.
    pub fn overrides(&self, protocol: Option<ClientProtocol>, name: &str, is_persistent: bool) -> OperatorOverrides {
        let status = self.override_for(protocol, name).map(|set| set.status);
        let checked = self.checked.as_ref().filter(|_| is_persistent);
        let may_be_pod = !is_persistent && !protocol.is_some_and(ClientProtocol::is_copy);
        let outage = self.pod_outage().filter(|_| may_be_pod);
        OperatorOverrides {
            is_drained: false,
            pod: outage.map(PodOutage::standing).unwrap_or_default(),
            is_gated: self.hold.as_ref().is_some_and(Hold::is_in_effect),
            is_enabled: status.map(|status| status == OverrideStatus::Up),
            is_healthy: checked.map(|outcome| outcome.is_healthy),
            has_weight: self.weight.map(|weight| weight > 0.0),
        }
    }

    /// Lays weight and metadata over a record.
    pub fn apply_to(&self, record: &mut InstanceRecord) {
        record.weight = self.weight.unwrap_or(record.weight);
        record.metadata.extend(self.metadata.clone());
    }

    fn encode(&self) -> Vec<u8> {
        // Writing to memory cannot fail, and all fields have a known length.
        postcard::to_vec(&(FORMAT, self)).unwrap_or_default()
    }

    fn decode(bytes: &[u8]) -> Option<InstanceSetting> {
        postcard::from_bytes(bytes.strip_prefix(&[FORMAT])?).ok()
    }
}

impl State {
    /// The settings of the instances in a directory.
    pub fn settings(&self, directory: &ServiceDirectory) -> impl Iterator<Item = StoredSetting> + use<'_> {
        let settings = self.settings_directory(&directory.namespace, &directory.path);
        let slots = settings.into_iter().flat_map(|slot| self.tree.children(slot));
        slots.map(|slot| self.stored_setting(slot))
    }

    /// The setting of one instance.
    pub fn setting(&self, directory: &ServiceDirectory, instance: &InstanceKey) -> Option<StoredSetting> {
        let settings = self.settings_directory(&directory.namespace, &directory.path)?;
        let slot = self.tree.child(settings, instance.0.as_bytes())?;
        Some(self.stored_setting(slot))
    }

    /// The setting of one instance; an empty one if there is none, or if it cannot be read.
    pub(crate) fn setting_or_default(&self, directory: &ServiceDirectory, instance: &InstanceKey) -> InstanceSetting {
        let stored = self.setting(directory, instance);
        stored.and_then(|stored| stored.setting).unwrap_or_default()
    }

    /// The directories that have settings.
    pub fn directories_with_settings(&self) -> Vec<ServiceDirectory> {
        let mut directories = Vec::new();
        for namespace in self.record_names(Area::InstanceSettings, &[]) {
            for path in self.record_names(Area::InstanceSettings, &[namespace]) {
                directories.push(ServiceDirectory::from_stored(namespace, &format!("/{path}")));
            }
        }
        directories
    }

    pub(crate) fn has_settings(&self) -> bool {
        self.system_node(&[AREA]).is_some()
    }

    pub(crate) fn settings_directory(&self, namespace: &str, directory: &str) -> Option<NodeSlot> {
        self.system_node(&[AREA, namespace, directory.strip_prefix('/')?])
    }

    fn stored_setting(&self, slot: NodeSlot) -> StoredSetting {
        let node = self.tree.node(slot);
        StoredSetting {
            instance: InstanceKey(node.system_name().to_owned()),
            setting: node.data().and_then(InstanceSetting::decode),
            changed: node.mzxid,
        }
    }

    /// The setting of the instance to which an entry belongs.
    pub(crate) fn setting_of_entry(
        &self,
        namespace: &str,
        directory: &str,
        name: &str,
        address: &Address<'_>,
    ) -> Option<InstanceSetting> {
        let settings = self.settings_directory(namespace, directory)?;
        let instance = InstanceKey::of_entry(directory, name, address);
        let slot = self.tree.child(settings, instance.0.as_bytes())?;
        InstanceSetting::decode(self.tree.node(slot).data()?)
    }
}

#[cfg(test)]
mod tests;
