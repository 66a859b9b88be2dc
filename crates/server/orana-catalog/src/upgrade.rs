//! Moves the records of log format 1 to their present places. Each step can be repeated, so another leader
//! continues after a failure.
//!
//! | format 1 | now |
//! |---|---|
//! | settings of instances inside the settings of their service; Eureka's statuses by instance id | the setting of the instance |
//! | attributes of a node under its Nacos name | attributes under its path, as a part of each version |
//! | a second history for Nacos clients | a view of the one history |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orana_state::history::{ATTRIBUTE_AREA, CONFIG_AREA, attribute_write};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::setting::{InstanceKey, InstanceSetting, ServingStatus, SettingWrite, StatusOverride};
use orana_state::{ClientProtocol, CommandAction, InstanceAddress, RecordWrite, ServiceDirectory, State, Zxid};
use serde::{Deserialize, Serialize};

use crate::config::VersionRecord;
use crate::{Author, Catalog, CatalogError, ConfigId, CorruptRecord, NACOS_WEIGHT_UNIT, ServiceSettings, record};

const EUREKA_STATUSES: [&str; 2] = ["eureka", "overrides"];
const NACOS_HISTORY: &str = "nacos-config-history";
/// The former records do not say which user has written them.
const UNKNOWN_USER: &str = "an operator";
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// What an operator has changed through Nacos, by `IP:PORT:CLUSTER`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct LegacyInstanceSetting {
    weight: Option<f64>,
    enabled: Option<bool>,
    metadata: BTreeMap<String, String>,
    changed_at: i64,
}

/// An entry of the former history. Its attributes are those that the change has published.
#[derive(Deserialize)]
struct LegacyHistoryEntry {
    #[serde(default)]
    user: String,
    #[serde(flatten)]
    version: VersionRecord,
}

impl Catalog {
    /// Moves all former records, if there are any. A cluster of one does so before it serves clients.
    ///
    /// # Errors
    /// If a former record cannot be read, or this member cannot write.
    pub async fn upgrade(self: &Arc<Self>) -> Result<(), CatalogError> {
        let commands = self.blocking(|catalog| plan(&catalog.member.clone_state())).await??;
        if !commands.is_empty() {
            tracing::info!(
                commands = commands.len(),
                "moving the records of an earlier version to their current places"
            );
        }
        for command in commands {
            self.execute(Author::Server, "", command).await?;
        }
        Ok(())
    }

    /// Upgrades once this member leads. Runs until it is dropped.
    pub(crate) async fn upgrade_when_leading(self: &Arc<Self>) {
        loop {
            tokio::time::sleep(RETRY_DELAY).await;
            if !self.member.is_leader() || self.member.catch_up().await.is_err() {
                continue;
            }
            match self.upgrade().await {
                Ok(()) => break,
                Err(error @ CatalogError::Corrupt(_)) => {
                    tracing::error!(%error, "the records of an earlier version stay where they are");
                    break;
                }
                Err(error) => tracing::debug!(%error, "cannot move the records of an earlier version; retrying"),
            }
        }
        std::future::pending().await
    }
}

/// The commands in their order: a former record goes after its content has arrived.
fn plan(state: &State) -> Result<Vec<CommandAction>, CorruptRecord> {
    let mut settings = BTreeMap::new();
    let mut writes = Vec::new();
    move_nacos_settings(state, &mut settings, &mut writes)?;
    move_eureka_statuses(state, &mut settings, &mut writes);
    move_history(state, &mut writes)?;
    move_attributes(state, &mut writes)?;
    settings.retain(|(directory, instance), _| state.setting(directory, instance).is_none());
    let settings = settings.into_iter().map(|((directory, instance), setting)| {
        CommandAction::SetInstance(Box::new(SettingWrite {
            directory,
            instance,
            setting,
            expected: Zxid(0),
            note: None,
        }))
    });
    Ok(settings
        .chain(writes.into_iter().map(CommandAction::WriteRecord))
        .collect())
}

type MovedSettings = BTreeMap<(ServiceDirectory, InstanceKey), InstanceSetting>;

fn status_override(status: ServingStatus, at: i64, holders: BTreeSet<String>) -> StatusOverride {
    StatusOverride {
        status,
        by: UNKNOWN_USER.to_owned(),
        at,
        holders,
    }
}

fn move_nacos_settings(
    state: &State,
    moved: &mut MovedSettings,
    writes: &mut Vec<RecordWrite>,
) -> Result<(), CorruptRecord> {
    for service in ServiceSettings::services(state) {
        let (mut settings, changed) = ServiceSettings::read(state, &service)?;
        if settings.instances.is_empty() {
            continue;
        }
        for (name, previous) in std::mem::take(&mut settings.instances) {
            let mut parts = name.rsplitn(3, ':').skip(1);
            let (Some(Ok(port)), Some(host)) = (parts.next().map(str::parse), parts.next()) else {
                continue;
            };
            let instance = service.instance_key(&InstanceAddress {
                host: host.into(),
                port,
            });
            let status = |enabled| {
                if enabled {
                    ServingStatus::Up
                } else {
                    ServingStatus::OutOfService
                }
            };
            let setting = InstanceSetting {
                status_override: previous
                    .enabled
                    .map(|enabled| status_override(status(enabled), previous.changed_at, BTreeSet::new())),
                weight: previous.weight.map(|weight| weight * NACOS_WEIGHT_UNIT),
                metadata: previous.metadata,
                ..InstanceSetting::default()
            };
            moved.insert((service.directory().clone(), instance), setting);
        }
        writes.push(settings.to_write(&service, changed));
    }
    Ok(())
}

fn move_eureka_statuses(state: &State, moved: &mut MovedSettings, writes: &mut Vec<RecordWrite>) {
    let [area, kind] = EUREKA_STATUSES;
    let previous: BTreeMap<_, _> = state
        .records(&EUREKA_STATUSES)
        .map(|record| (record.name, record))
        .collect();
    if previous.is_empty() {
        return;
    }
    for path in state.registration_directories(PUBLIC_NAMESPACE) {
        let directory = ServiceDirectory::new(PUBLIC_NAMESPACE, &path);
        for entry in state.instances(&directory) {
            let record = previous
                .get(&*entry.name)
                .filter(|_| entry.protocol == Some(ClientProtocol::Eureka));
            let (Some(record), Some(address)) = (record, entry.address(&path)) else {
                continue;
            };
            let status = match record.data {
                b"UP" => ServingStatus::Up,
                b"DOWN" => ServingStatus::Down,
                b"STARTING" => ServingStatus::Starting,
                b"UNKNOWN" => ServingStatus::Unknown,
                _ => ServingStatus::OutOfService,
            };
            let setting = moved
                .entry((directory.clone(), InstanceKey::of_address(&address)))
                .or_default();
            setting.status_override = Some(status_override(
                status,
                record.changed_at,
                [entry.name.to_string()].into(),
            ));
        }
    }
    writes.extend(previous.keys().map(|id| RecordWrite::new(&[area, kind, id], None)));
}

/// The one history has each text of the former one, but not its attributes.
fn move_history(state: &State, writes: &mut Vec<RecordWrite>) -> Result<(), CorruptRecord> {
    for namespace in state.record_names(&[NACOS_HISTORY]) {
        for group in state.record_names(&[NACOS_HISTORY, namespace]) {
            for key in state.record_names(&[NACOS_HISTORY, namespace, group]) {
                let path = ConfigId::of_names(namespace, group, key).node_path(state);
                for stored in state.records(&[NACOS_HISTORY, namespace, group, key]) {
                    let names = [NACOS_HISTORY, namespace, group, key, stored.name];
                    let previous: LegacyHistoryEntry = record::decode(&names, stored.data)?;
                    let mut versions = state.versions(&path).filter(|_| namespace == PUBLIC_NAMESPACE);
                    let version = versions.find(|version| stored.name.parse() == Ok(version.zxid.0));
                    if let Some(version) = version.filter(|version| !version.data.is_empty()) {
                        let mut attributes = previous.version.attributes;
                        attributes.claimed_user = previous.user;
                        writes.push(attribute_write(&path, version.number, record::encode(&attributes)));
                    }
                    writes.push(RecordWrite::new(&names, None));
                }
            }
        }
    }
    Ok(())
}

fn move_attributes(state: &State, writes: &mut Vec<RecordWrite>) -> Result<(), CorruptRecord> {
    for group in state.record_names(&[CONFIG_AREA, PUBLIC_NAMESPACE]) {
        for stored in state.records(&[CONFIG_AREA, PUBLIC_NAMESPACE, group]) {
            let names = [CONFIG_AREA, PUBLIC_NAMESPACE, group, stored.name];
            let previous: VersionRecord = record::decode(&names, stored.data)?;
            // A configuration whose name no node can have.
            if !previous.content.is_empty() {
                continue;
            }
            let path = ConfigId::of_names(PUBLIC_NAMESPACE, group, stored.name).node_path(state);
            let has_text = state
                .node(&path)
                .and_then(|node| node.data())
                .is_some_and(|data| !data.is_empty());
            if has_text && path.starts_with("/dubbo/config/") && state.record(&[ATTRIBUTE_AREA, &path]).is_none() {
                let attributes = record::encode(&previous.attributes);
                // First to the newest version, so that the move makes no further one.
                let newest = state.versions(&path).next();
                writes.extend(newest.map(|newest| attribute_write(&path, newest.number, attributes.clone())));
                writes.push(RecordWrite::new(&[ATTRIBUTE_AREA, &path], Some(attributes)).expecting(Zxid(0)));
            }
            writes.push(RecordWrite::new(&names, None));
        }
    }
    Ok(())
}
