//! The stored form of a rollout.

use std::time::Duration;

use orana_api::message;
use orana_api::rollouts::{Rollout, RolloutState};
use orana_catalog::{Config, ConfigId, CorruptRecord, View};
use orana_core::{NamespaceId, Timestamp};
use orana_state::system::RecordRef;
use orana_state::{Area, Record, RecordWrite, ServiceDirectory, State, Zxid};
use orana_wire::nacos::content_md5;
use serde::{Deserialize, Serialize};

/// How long an automatic rollback is a problem.
const ROLLBACK_NOTICE: Duration = Duration::from_hours(1);

/// The content is in the config's canary release.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct RolloutRecord {
    pub(super) rollout: Rollout,
    /// The revision of the config when the rollout started.
    pub(super) base: Zxid,
    pub(super) content_md5: String,
    /// Pays for the steps that the server takes.
    pub(super) account: String,
    /// The path of the application that the config is named after. It is fixed at the start, so that other readers do not
    /// take over while that application is reconnecting.
    pub(super) owner: Option<String>,
    /// The services whose instances are probed. The author could see them, so the checks stay within the author's scope.
    pub(super) services: Vec<ServiceDirectory>,
}

impl Record for RolloutRecord {
    const AREA: Area = Area::Rollouts;
    const VERSION: u8 = 1;
}

/// A rollout and its config at one revision.
pub(super) struct OpenRollout {
    pub(super) config: Config,
    pub(super) record: RolloutRecord,
    /// The command that last wrote the record; 0 for a config's first rollout.
    pub(super) changed: Zxid,
}

fn record_name(id: &ConfigId) -> String {
    format!("{}/{}", id.group, id.data_id)
}

/// The write that deletes a rollout, unless it has changed since `changed`.
pub(super) fn deletion(id: &ConfigId, changed: Zxid) -> RecordWrite {
    RolloutRecord::delete(&[&id.namespace, &record_name(id)]).expecting(changed)
}

/// The configs that have a rollout record, without decoding it.
pub(super) fn stored_rollouts<'s>(state: &'s State, namespace: Option<&str>) -> Vec<(ConfigId, RecordRef<'s>)> {
    let mut found = Vec::new();
    let namespaces = state.record_names(Area::Rollouts, &[]);
    for name in namespaces.filter(|name| namespace.is_none_or(|wanted| wanted == *name)) {
        for record in state.records(Area::Rollouts, &[name]) {
            let (group, data_id) = record.name.split_once('/').unwrap_or_default();
            let id = ConfigId::new(&NamespaceId::from_stored(name), group, data_id);
            found.extend(id.ok().map(|id| (id, record)));
        }
    }
    found
}

/// The state of a config's latest rollout.
pub(crate) fn rollout_state(state: &State, id: &ConfigId) -> Result<Option<RolloutState>, CorruptRecord> {
    Ok(OpenRollout::read(state, id)?.map(|open| open.current().state))
}

/// The rollouts in the view that need an operator: those that are paused or were just rolled back.
pub(crate) fn stopped_rollouts(view: &View, namespace: Option<&str>, now: Timestamp) -> Vec<Rollout> {
    let state = view.state();
    let with_release = ConfigId::with_canary_release(state, namespace);
    let mut stopped = Vec::new();
    for (id, record) in stored_rollouts(state, namespace) {
        let is_recent = now - record.changed_at < ROLLBACK_NOTICE;
        if (is_recent || with_release.contains(&id))
            && view.shows_config(&id)
            && let Ok(Some(open)) = OpenRollout::read(state, &id)
        {
            let rollout = open.current();
            let is_unfixed = rollout.state == RolloutState::RolledBack && open.config.changed == open.record.base;
            if is_unfixed || rollout.state == RolloutState::Paused {
                stopped.push(rollout);
            }
        }
    }
    stopped
}

impl OpenRollout {
    pub(super) fn read(state: &State, id: &ConfigId) -> Result<Option<OpenRollout>, CorruptRecord> {
        let Some(stored) = RolloutRecord::load(state, &[&id.namespace, &record_name(id)])? else {
            return Ok(None);
        };
        Ok(Some(OpenRollout {
            config: Config::read(state, id)?,
            record: stored.value,
            changed: stored.changed,
        }))
    }

    /// Whether another write has ended the rollout, and the record does not say so yet.
    pub(super) fn is_overtaken(&self) -> bool {
        self.record.rollout.state.is_active() && self.config.staged().is_none()
    }

    /// The rollout as clients experience it.
    pub(super) fn current(&self) -> Rollout {
        let mut rollout = self.record.rollout.clone();
        rollout.revision = self.changed.0;
        if self.is_overtaken() {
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
