//! The settings of a service that belong to no instance: its protect threshold, its metadata, and how the
//! persistent instances of its clusters are checked. A service with settings exists without instances.

use std::collections::BTreeMap;

use orana_access::Caller;
use orana_core::audit::AuditEvent;
use orana_core::{NamespaceId, Revision};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::setting::{CheckMethod, HealthCheck};
use orana_state::{Area, CommandAction, Record, RecordWrite, RejectionReason, ServiceDirectory, State};
use serde::{Deserialize, Serialize};

use super::ServiceId;
use crate::catalog::MAX_ATTEMPTS;
use crate::{Author, Catalog, CatalogError, CorruptRecord};

/// The cluster of instances without one.
pub const DEFAULT_CLUSTER: &str = "DEFAULT";

/// The settings of a service. Stored as JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceSettings {
    /// Set if a client has created the service, or changed its settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceMetadata>,
    /// By the name of the cluster.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub clusters: BTreeMap<String, ClusterSettings>,
}

/// The metadata of a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceMetadata {
    /// From 0 to 1. If the share of healthy instances is not higher, Nacos clients get all of them as healthy.
    pub protect_threshold: f64,
    /// Texts that an operator has attached.
    pub metadata: BTreeMap<String, String>,
    /// Only stored: without a database of labels, it selects nothing in Nacos either.
    pub selector: Option<Selector>,
}

/// A selector of Nacos, as its client has written it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Selector(serde_json::Value);

/// How the persistent instances of a cluster are checked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterSettings {
    /// The kind of check.
    pub health_checker: HealthChecker,
    /// The port for checks if `use_instance_port` is not set.
    pub check_port: u16,
    /// Whether checks go to the port of the instance.
    pub use_instance_port: bool,
    /// Texts that an operator has attached.
    pub metadata: BTreeMap<String, String>,
}

/// A health check in the words of Nacos.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthChecker {
    /// `TCP`, `HTTP`, `MYSQL` or `NONE`.
    #[serde(rename = "type")]
    kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<String>,
    /// `NAME:VALUE|NAME:VALUE`.
    #[serde(skip_serializing_if = "Option::is_none")]
    headers: Option<String>,
    #[serde(flatten)]
    other_fields: BTreeMap<String, serde_json::Value>,
}

impl Default for Selector {
    fn default() -> Selector {
        Selector(serde_json::json!({"type": "none", "contextType": "NONE"}))
    }
}

impl Default for ClusterSettings {
    fn default() -> ClusterSettings {
        ClusterSettings {
            health_checker: HealthChecker {
                kind: "TCP".to_owned(),
                ..HealthChecker::default()
            },
            check_port: 80,
            use_instance_port: true,
            metadata: BTreeMap::new(),
        }
    }
}

impl ClusterSettings {
    /// The check of the persistent instances in this cluster.
    pub fn health_check(&self) -> HealthCheck {
        let checker = &self.health_checker;
        let method = match &*checker.kind {
            "NONE" => CheckMethod::Manual,
            "HTTP" => {
                let headers = checker.headers.as_deref().unwrap_or_default().split('|');
                let headers = headers.filter_map(|header| header.split_once(':'));
                CheckMethod::Http {
                    path: checker.path.clone().unwrap_or_default(),
                    headers: headers
                        .map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()))
                        .collect(),
                }
            }
            // A database is checked without its password.
            _ => CheckMethod::Tcp,
        };
        HealthCheck {
            method,
            port: (!self.use_instance_port).then_some(self.check_port),
        }
    }
}

impl Record for ServiceSettings {
    const AREA: Area = Area::ServiceSettings;
    const VERSION: u8 = 1;
}

impl ServiceSettings {
    /// The settings of a service, and the command that has written them; 0 if there are none.
    pub(crate) fn read(state: &State, service: &ServiceId) -> Result<(ServiceSettings, Revision), CorruptRecord> {
        let stored = ServiceSettings::load(state, &[&service.namespace, &service.grouped_name()])?;
        Ok(stored.map_or_else(Default::default, |stored| (stored.value, stored.changed)))
    }

    pub(crate) fn exist(state: &State, service: &ServiceId) -> bool {
        let name = service.grouped_name();
        state
            .record(Area::ServiceSettings, &[&service.namespace, &name])
            .is_some()
    }

    /// The services with settings.
    pub(crate) fn services(state: &State) -> impl Iterator<Item = ServiceId> {
        state
            .record_names(Area::ServiceSettings, &[])
            .flat_map(|namespace| ServiceSettings::services_of_namespace(state, namespace))
    }

    fn services_of_namespace<'s>(state: &'s State, namespace: &'s str) -> impl Iterator<Item = ServiceId> + 's {
        let records = state.records(Area::ServiceSettings, &[namespace]);
        records.filter_map(move |record| service_of_record(namespace, record.name))
    }

    /// The services with settings that have their instances in `directory`.
    pub(crate) fn services_in(state: &State, directory: &ServiceDirectory) -> Vec<ServiceId> {
        let Some(interface) = super::interface_of(directory) else {
            let service = ServiceId::of_directory(directory, None);
            return Vec::from_iter(ServiceSettings::exist(state, &service).then_some(service));
        };
        let without_version = ServiceId::of_directory(directory, Some(&interface)).grouped_name();
        let start = without_version.strip_suffix(':').unwrap_or_default();
        let records = state.records(Area::ServiceSettings, &[&directory.namespace]);
        let of_interface = records.filter(|record| record.name.starts_with(start));
        of_interface
            .filter_map(|record| service_of_record(&directory.namespace, record.name))
            .collect()
    }

    /// The service whose settings have changed at `path`.
    pub(crate) fn service_of_change(path: &str) -> Option<ServiceId> {
        let (namespace, name) = path
            .strip_prefix(Area::ServiceSettings.path_prefix())?
            .split_once('/')?;
        service_of_record(namespace, name)
    }

    /// Empty settings remove the record.
    pub(crate) fn to_write(&self, service: &ServiceId, expected: Revision) -> RecordWrite {
        let data = (*self != ServiceSettings::default()).then(|| self.to_bytes());
        RecordWrite::new(
            Area::ServiceSettings,
            &[&service.namespace, &service.grouped_name()],
            data,
        )
        .expecting(expected)
    }
}

fn service_of_record(namespace: &str, grouped_name: &str) -> Option<ServiceId> {
    let (group, name) = grouped_name.split_once("@@")?;
    Some(ServiceId::new(&NamespaceId::from_stored(namespace), group, name))
}

impl Catalog {
    /// The settings of a service; the defaults if it has none.
    ///
    /// # Errors
    /// If the record cannot be read.
    pub fn service_settings(&self, service: &ServiceId) -> Result<ServiceSettings, CorruptRecord> {
        let (settings, _) = self.member.read(|state| ServiceSettings::read(state, service))?;
        Ok(settings)
    }

    /// Changes the settings of a service, with an entry in the audit log. `change` is repeated if another client
    /// is faster.
    ///
    /// # Errors
    /// The error of `change`. Also if the caller may not change the service, or this member cannot write.
    pub async fn change_service_settings<E: From<CatalogError>>(
        &self,
        caller: &Caller,
        service: &ServiceId,
        mut change: impl FnMut(&mut ServiceSettings) -> Result<(), E>,
    ) -> Result<(), E> {
        let directory = service.directory();
        self.check_right_to_settings(caller, directory, "change service")?;
        self.catch_up().await.map_err(CatalogError::from)?;
        for _ in 0..MAX_ATTEMPTS {
            let stored = self.member.read(|state| ServiceSettings::read(state, service));
            let (before, changed) = stored.map_err(CatalogError::from)?;
            let mut settings = before.clone();
            change(&mut settings)?;
            // JSON has no form for such a number, so the record could not be read again.
            if (settings.service.as_ref()).is_some_and(|service| !service.protect_threshold.is_finite()) {
                let reason = "the protect threshold must be a number from 0 to 1";
                return Err(CatalogError::Invalid(reason.to_owned()).into());
            }
            if settings == before {
                return Ok(());
            }
            if settings.clusters != before.clusters {
                self.note_author_of_checks(caller, directory).await?;
            }
            let audited = AuditedChange {
                note: Some(AuditNote::new(AuditEvent::ServiceUpdated(service.audited()), None)),
                records: vec![settings.to_write(service, changed)],
                ..AuditedChange::default()
            };
            let action = CommandAction::Audited(Box::new(audited));
            match self.execute(Author::Client(caller), &directory.path, action).await {
                Err(CatalogError::Rejected(RejectionReason::BadVersion)) => {}
                written => return Ok(written.map(drop)?),
            }
        }
        Err(CatalogError::Contested(service.to_string()).into())
    }
}
