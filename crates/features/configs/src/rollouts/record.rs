//! The stored form of a rollout.

use std::time::Duration;

use orana_access::Caller;
use orana_api::message;
use orana_api::rollouts::{Evidence, RequestCounts, Rollout, RolloutPolicy, RolloutState};
use orana_catalog::{CanaryRelease, CatalogError, Config, ConfigId, FeatureRecord, Records, View};
use orana_core::{NamespaceId, Revision, Timestamp};
use orana_member::wall_time;
use orana_state::system::RecordRef;
use orana_state::{Area, Record, RecordWrite, ServiceDirectory};
use orana_wire::nacos::content_md5;
use serde::{Deserialize, Serialize};

use super::manual_stage::record_of;
use crate::canary::manual_release;

/// How long an automatic rollback is a problem.
const ROLLBACK_NOTICE: Duration = Duration::from_hours(1);

/// The content is in the config's canary release.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct RolloutRecord {
    pub(super) rollout: Rollout,
    /// The revision of the config when the rollout started.
    pub(super) base: Revision,
    pub(super) content_md5: String,
    /// Pays for the steps that the server takes.
    pub(super) account: String,
    /// The path of the application that the config is named after. It is fixed at the start, so that other readers do not
    /// take over while that application is reconnecting.
    pub(super) owner: Option<String>,
    /// The services whose instances are probed. The author could see them, so the checks stay within the author's scope.
    pub(super) services: Vec<ServiceDirectory>,
}

impl RolloutRecord {
    /// A rollout of `content` that starts now, without stages.
    pub(super) fn new(view: &View, config: &Config, content: &[u8]) -> RolloutRecord {
        RolloutRecord {
            base: config.changed,
            content_md5: content_md5(content),
            account: String::new(),
            owner: None,
            services: Vec::new(),
            rollout: Rollout {
                id: view.records().revision(),
                revision: Revision::ZERO,
                config: config.id.to_name(),
                state: RolloutState::Running,
                cause: None,
                since: wall_time(),
                by: String::new(),
                reason: None,
                audience: None,
                policy: RolloutPolicy::default(),
                stages: Vec::new(),
                stage: 0,
                instances: Vec::new(),
                judged_by: Evidence::Nothing,
                canary_requests: RequestCounts::default(),
                canary_query: Vec::new(),
                baseline_query: Vec::new(),
                unrecovered: None,
                added_keys: Vec::new(),
            },
        }
    }
}

impl Record for RolloutRecord {
    const AREA: Area = Area::Rollouts;
    const VERSION: u8 = 1;
}

impl FeatureRecord for RolloutRecord {
    fn is_visible(records: &Records, _: &Caller, key: &[&str], _: &[u8]) -> bool {
        let &[namespace, name] = key else {
            return false;
        };
        config_of(namespace, name).is_some_and(|id| records.shows_config(&id))
    }
}

/// A rollout and its config at one revision.
pub(super) struct OpenRollout {
    pub(super) config: Config,
    pub(super) record: RolloutRecord,
    /// The command that last wrote the record; 0 for a config's first rollout.
    pub(super) changed: Revision,
}

fn record_name(id: &ConfigId) -> String {
    format!("{}/{}", id.group, id.data_id)
}

/// The write that deletes a rollout, unless it has changed since `changed`.
pub(super) fn deletion(id: &ConfigId, changed: Revision) -> RecordWrite {
    RolloutRecord::delete(&[&id.namespace, &record_name(id)]).expecting(changed)
}

/// The reverse of [`record_name`].
fn config_of(namespace: &str, name: &str) -> Option<ConfigId> {
    let (group, data_id) = name.split_once('/')?;
    ConfigId::new(&NamespaceId::from_stored(namespace), group, data_id).ok()
}

/// The configs that have a rollout record, in one namespace or in all.
pub(super) fn stored_rollouts<'r>(
    records: &'r Records,
    namespace: Option<&NamespaceId>,
) -> Vec<(ConfigId, RecordRef<'r>)> {
    let stored = records.entries_by_namespace::<RolloutRecord>();
    let wanted = stored.filter(|(name, _)| namespace.is_none_or(|wanted| wanted == name));
    wanted
        .filter_map(|(name, record)| Some((config_of(name, record.name)?, record)))
        .collect()
}

/// The rollouts of a namespace that are running or paused, according to their records.
pub(super) fn active_rollouts(records: &Records, namespace: &NamespaceId) -> Vec<Rollout> {
    let stored = stored_rollouts(records, Some(namespace)).into_iter();
    let read =
        stored.filter_map(|(id, record)| RolloutRecord::from_bytes(&[&id.namespace, record.name], record.data).ok());
    read.map(|record| record.rollout)
        .filter(|rollout| rollout.state.is_active())
        .collect()
}

/// The state of a config's latest rollout.
pub(crate) fn rollout_state(view: &View, id: &ConfigId) -> Result<Option<RolloutState>, CatalogError> {
    Ok(OpenRollout::latest(view, id)?.map(|open| open.current().state))
}

/// The rollouts in the view that need an operator: those that are paused, were just rolled back, or have left a canary broken.
pub fn stopped_rollouts(view: &View, namespace: Option<&NamespaceId>, now: Timestamp) -> Vec<Rollout> {
    let mut stopped = Vec::new();
    for (id, record) in stored_rollouts(view.records(), namespace) {
        // Reading the config costs more than reading the record.
        let stored = RolloutRecord::from_bytes(&[&id.namespace, record.name], record.data);
        if stored
            .is_ok_and(|stored| stored.rollout.state.is_taken_back() || stored.rollout.state == RolloutState::Paused)
            && let Ok(Some(open)) = OpenRollout::read(view, &id)
        {
            let rollout = open.current();
            let is_unfixed = rollout.state == RolloutState::RolledBack
                && open.config.changed == open.record.base
                && now - rollout.since < ROLLBACK_NOTICE;
            if is_unfixed
                || rollout.state == RolloutState::Paused
                || rollout.unrecovered.iter().flatten().next().is_some()
            {
                stopped.push(rollout);
            }
        }
    }
    stopped
}

impl OpenRollout {
    /// A rollout that takes the place of the config's stored one, if it has any.
    pub(super) fn replacing(view: &View, config: Config, record: RolloutRecord) -> OpenRollout {
        let stored = view
            .records()
            .entry::<RolloutRecord>(&[&config.id.namespace, &record_name(&config.id)]);
        OpenRollout {
            changed: stored.map_or(Revision::ZERO, |stored| stored.changed),
            config,
            record,
        }
    }

    /// The manual stage if there is one, and otherwise the stored rollout.
    pub(super) fn latest(view: &View, id: &ConfigId) -> Result<Option<OpenRollout>, CatalogError> {
        let config = view.config(id)?;
        match manual_release(&config).map(|release| record_of(view, &config, release)) {
            Some(record) => Ok(Some(OpenRollout::replacing(view, config, record))),
            None => OpenRollout::read(view, id),
        }
    }

    /// The release that has the rollout's content; `None` once another write has ended it.
    pub(super) fn release(&self) -> Option<&CanaryRelease> {
        match self.record.rollout.audience {
            Some(_) => manual_release(&self.config),
            None => self.config.staged().map(|(release, _)| release),
        }
    }

    pub(super) fn read(view: &View, id: &ConfigId) -> Result<Option<OpenRollout>, CatalogError> {
        let Some(stored) = view
            .records()
            .get::<RolloutRecord>(&[&id.namespace, &record_name(id)])?
        else {
            return Ok(None);
        };
        Ok(Some(OpenRollout {
            config: view.config(id)?,
            record: stored.value,
            changed: stored.changed,
        }))
    }

    /// Whether another write has ended the rollout, and the record does not say so yet.
    pub(super) fn is_overtaken(&self) -> bool {
        self.record.rollout.state.is_active() && self.release().is_none()
    }

    /// The rollout as clients experience it.
    pub(super) fn current(&self) -> Rollout {
        let mut rollout = self.record.rollout.clone();
        rollout.revision = self.changed.max(rollout.id);
        if self.is_overtaken() {
            if rollout.audience.is_some() {
                // The record was written by the same command as the release.
                rollout.id = self.changed;
            }
            let live = self.config.version().map(|version| content_md5(&version.content));
            (rollout.state, rollout.cause) = if live.as_ref() == Some(&self.record.content_md5) {
                (RolloutState::Completed, None)
            } else {
                let cause = message!(RolloutSuperseded, "another change of the config ended it");
                (RolloutState::Superseded, Some(cause))
            };
        }
        rollout
    }

    /// Stores the record, unless someone else has changed it since it was read.
    pub(super) fn write(&self) -> RecordWrite {
        let id = &self.config.id;
        self.record
            .put(&[&id.namespace, &record_name(id)])
            .expecting(self.changed)
    }
}
