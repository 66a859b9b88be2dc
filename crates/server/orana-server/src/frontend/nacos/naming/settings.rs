//! Settings of a service that belong to no instance: its protect threshold and metadata, and what operators
//! have changed at its instances. They are a record of the system part of the state.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_member::MemberHandle;
use orana_state::{CommandAction, RecordWrite, RefusalReason, State, Zxid};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::registration::propose;
use super::{NamingError, ServiceId};

/// The area of the records.
const AREA: &str = "nacos-services";
/// Maximum number of attempts if other clients change the same record.
const MAX_ATTEMPTS: usize = 8;

/// The settings. New fields need a default.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ServiceSettings {
    /// Set if a client has created the service, or changed its settings. It then exists without instances.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) service: Option<ServiceMetadata>,
    /// By the name of the cluster.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) clusters: BTreeMap<String, ClusterSettings>,
    /// What operators have changed. By [`override_key`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) instances: BTreeMap<String, InstanceOverride>,
}

/// The metadata of a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ServiceMetadata {
    /// If the share of healthy instances is not higher, all of them are listed as healthy.
    pub(crate) protect_threshold: f64,
    pub(crate) metadata: BTreeMap<String, String>,
    /// Only stored: without a database of labels, it selects nothing in Nacos either.
    pub(crate) selector: Option<Value>,
}

/// How the persistent instances of a cluster are checked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ClusterSettings {
    pub(crate) health_checker: Value,
    /// The port for checks if `use_instance_port` is not set.
    pub(crate) check_port: u16,
    pub(crate) use_instance_port: bool,
    pub(crate) metadata: BTreeMap<String, String>,
}

/// Replaces fields of an instance, also after it was registered again.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct InstanceOverride {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) weight: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) enabled: Option<bool>,
    /// Added to the metadata of the instance.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) metadata: BTreeMap<String, String>,
    /// In milliseconds since 1970.
    pub(crate) changed_at: i64,
}

impl Default for ClusterSettings {
    fn default() -> ClusterSettings {
        ClusterSettings {
            health_checker: serde_json::json!({"type": "TCP"}),
            check_port: 80,
            use_instance_port: true,
            metadata: BTreeMap::new(),
        }
    }
}

impl ServiceSettings {
    /// The settings of a service with their version, which is 0 if there are none.
    pub(super) fn read(state: &State, service: &ServiceId) -> (ServiceSettings, Zxid) {
        let record = state.record(&[AREA, &service.namespace, &service.grouped_name()]);
        let settings = record.and_then(|record| serde_json::from_slice(record.data).ok());
        let changed = record.map_or(Zxid(0), |record| record.changed);
        (settings.unwrap_or_default(), changed)
    }

    /// Whether any service has or had settings.
    pub(super) fn any_exist(state: &State) -> bool {
        state.record_names(&[AREA]).next().is_some()
    }

    /// The version of the settings, without their content.
    pub(super) fn version(state: &State, service: &ServiceId) -> Zxid {
        let record = state.record(&[AREA, &service.namespace, &service.grouped_name()]);
        record.map_or(Zxid(0), |record| record.changed)
    }

    /// The services of a namespace that clients have created: `GROUP@@NAME`.
    pub(super) fn created_services<'s>(state: &'s State, namespace: &str) -> Vec<&'s str> {
        let is_created = |data| {
            let settings = serde_json::from_slice::<ServiceSettings>(data);
            settings.is_ok_and(|settings| settings.service.is_some())
        };
        let names = [AREA, namespace];
        let records = state.records(&names).filter(|record| is_created(record.data));
        records.map(|record| record.name).collect()
    }

    /// Changes the settings. `change` is repeated if another client is faster.
    pub(super) async fn change(
        member: &MemberHandle,
        service: &ServiceId,
        mut change: impl FnMut(&mut ServiceSettings) -> Result<(), NamingError>,
    ) -> Result<(), NamingError> {
        for _ in 0..MAX_ATTEMPTS {
            let (before, version) = member.read(|state| ServiceSettings::read(state, service));
            let mut settings = before.clone();
            change(&mut settings)?;
            if settings == before {
                return Ok(());
            }
            let data = (settings != ServiceSettings::default()).then(|| serde_json::to_vec(&settings));
            let write = RecordWrite {
                names: [AREA, &*service.namespace, &*service.grouped_name()]
                    .map(Arc::from)
                    .into(),
                data: data
                    .transpose()
                    .map_err(|error| NamingError::InvalidParameter(error.to_string()))?,
                expected: Some(version),
            };
            match propose(member, CommandAction::WriteRecord(write)).await {
                Err(NamingError::Refused(RefusalReason::BadVersion)) => {}
                result => return result.map(drop),
            }
        }
        Err(NamingError::Contested(service.to_string()))
    }
}

/// The path of the changes of all settings.
pub(super) fn change_path() -> String {
    format!("{}/{AREA}", orana_state::system::SYSTEM_PREFIX)
}

/// The service of a change below [`change_path`]: its namespace and `GROUP@@NAME`.
pub(super) fn changed_service(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix(&change_path())?.strip_prefix('/')?.split_once('/')
}

/// Identifies an instance in [`ServiceSettings::instances`].
pub(crate) fn override_key(ip: &str, port: u16, cluster: &str) -> String {
    format!("{ip}:{port}:{cluster}")
}
