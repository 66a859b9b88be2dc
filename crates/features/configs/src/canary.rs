//! The listeners of a config, its canary content, and how other changes affect that content.
//!
//! A text for a tag is no canary content in this sense: Nacos clients publish it, and it is meant to stay.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::configs::{self as api, ConfigListener, ConfigName, ListListeners, ListenerList};
use orana_api::{Message, message};
use orana_catalog::{
    Access, Audience, CanaryRelease, Config, ConfigId, ConfigWrite, StageAudience, Version, View,
    describe_protocol_kind,
};
use orana_core::audit::AuditEvent;
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::Blocking;
use orana_kernel::audit::unless_empty;
use orana_kernel::masking::{mask_reason, sees_config_secrets};
use orana_transport::ApiResult;

use crate::Configs;
use crate::planned_change::PlannedChange;
use crate::versions::{describe_current, etag};

pub(crate) const MAX_ADDRESSES: usize = 1_000;

fn is_canary(audience: &Audience) -> bool {
    !matches!(audience, Audience::Tag(_))
}

/// Operators keep one. There are two if a Nacos client has added one by address, which wins.
pub(crate) fn open_release(config: &Config) -> Option<&CanaryRelease> {
    let by_address = config.canary_like(&Audience::Addresses(Vec::new()));
    by_address.or_else(|| config.canary_like(&Audience::Label(String::new())))
}

/// The release of a rollout's manual stage, or of a Nacos beta release.
pub(crate) fn manual_release(config: &Config) -> Option<&CanaryRelease> {
    open_release(config).filter(|_| config.staged().is_none())
}

pub(crate) fn open_since(config: &Config) -> Option<Timestamp> {
    open_release(config).map(|release| release.stored.modified_at)
}

/// The canary releases that the caller may see, each with its start.
pub fn open_canary_releases(view: &View, namespace: Option<&NamespaceId>) -> Vec<(ConfigName, Timestamp)> {
    let ids = view.configs_with_canary_release(namespace.map(NamespaceId::as_str));
    // The list of configurations reports a record that cannot be read.
    let configs = ids.iter().filter_map(|id| view.config(id).ok());
    // An automatic rollout reports its own problems.
    configs
        .filter(|config| config.staged().is_none())
        .filter_map(|config| Some((config.id.to_name(), open_since(&config)?)))
        .collect()
}

pub(crate) fn describe_release(view: &View, config: &Config, release: &CanaryRelease) -> api::CanaryRelease {
    let entry = view.entry_of_release(release);
    let mut described = api::CanaryRelease {
        is_manual: config.staged().is_none(),
        since: release.stored.modified_at,
        revision: release.changed,
        base_etag: etag(config.changed.min(release.stored.created)),
        user: entry.as_ref().and_then(|entry| unless_empty(&entry.user)),
        reason: entry.as_ref().and_then(|entry| unless_empty(&entry.note.reason)),
        ..api::CanaryRelease::default()
    };
    match &release.audience {
        Audience::Addresses(addresses) => described.addresses.clone_from(addresses),
        Audience::Label(label) => described.label = Some(label.clone()),
        Audience::Stage(stage) => described.addresses = stage_addresses(stage),
        Audience::Tag(_) => {}
    }
    described
}

/// `*` stands for all clients.
pub(crate) fn stage_addresses(stage: &StageAudience) -> Vec<String> {
    match &stage.addresses {
        Some(addresses) => addresses.iter().take(MAX_ADDRESSES).cloned().collect(),
        None => vec!["*".to_owned()],
    }
}

pub(crate) fn canary_write(id: &ConfigId, audience: Audience, version: Option<Version>) -> ConfigWrite {
    ConfigWrite {
        id: id.clone(),
        audience: Some(audience),
        version,
        named: None,
        expected: None,
    }
}

/// The writes that end the canary releases by address and by label.
pub(crate) fn endings(config: &Config) -> Vec<ConfigWrite> {
    let open = config.canary.iter().filter(|release| is_canary(&release.audience));
    open.map(|release| canary_write(&config.id, release.audience.clone(), None))
        .collect()
}

fn ends_canary_release(id: &ConfigId) -> Message {
    message!(
        EndsCanaryRelease,
        "this ends the canary release of `{data_id}`, and an undo does not restore it",
        data_id = id.display_data_id()
    )
}

fn ends_rollout(id: &ConfigId) -> Message {
    message!(
        EndsRollout,
        "this ends the rollout of `{data_id}`",
        data_id = id.display_data_id()
    )
}

impl PlannedChange {
    /// The clients of a canary release would otherwise keep its text.
    pub(crate) fn end_canary_release(&mut self, config: &Config) {
        self.canary_writes.extend(endings(config));
    }

    /// Warns of each canary release that the change ends, and of each whose clients it does not reach.
    pub(crate) fn report_canary_releases(&mut self, view: &View) -> ApiResult<()> {
        if matches!(self.event, AuditEvent::RolloutChanged { .. }) {
            return Ok(());
        }
        let mut ended = BTreeSet::new();
        for write in &self.canary_writes {
            let is_lost = write.audience.as_ref().is_some_and(is_canary) && write.audience != self.promoted;
            if is_lost && ended.insert(&write.id) {
                self.warnings.push(match write.audience {
                    Some(Audience::Stage(_)) => ends_rollout(&write.id),
                    _ => ends_canary_release(&write.id),
                });
            }
        }
        for write in &self.writes {
            let ends_release = self.promoted.is_some() || ended.contains(&write.id);
            let config = view.config(&write.id)?;
            if !ends_release && config.staged().is_some() {
                self.warnings.push(ends_rollout(&write.id));
            } else if !ends_release && open_release(&config).is_some() && write.after.is_none() {
                self.warnings.push(ends_canary_release(&write.id));
            } else if !ends_release && open_release(&config).is_some() {
                self.warnings.push(message!(
                    CanaryReleaseStays,
                    "the canary release of `{data_id}` continues, so its clients do not receive this change",
                    data_id = write.id.display_data_id()
                ));
            }
        }
        Ok(())
    }
}

pub(crate) fn describe_each(
    config: &Config,
    listeners: Vec<orana_catalog::ConfigListener>,
    sees_secrets: bool,
) -> Vec<ConfigListener> {
    let mut described = Vec::new();
    for listener in listeners {
        let client = listener.client.as_ref();
        let audience = client.and_then(|client| config.release_for(client)?.audience);
        described.push(ConfigListener {
            protocol: describe_protocol_kind(listener.protocol),
            address: listener.address,
            reported_address: client.map(|client| client.address.clone()),
            labels: client.map(|client| client.labels.to_vec()).unwrap_or_default(),
            current: listener.is_current,
            rejection: listener
                .rejection
                .as_deref()
                .map(|reason| mask_reason(reason, sees_secrets)),
            canary: audience.is_some_and(is_canary),
            tag: match audience {
                Some(Audience::Tag(tag)) => Some(tag.clone()),
                _ => None,
            },
            application: listener.label.application,
            client_version: listener.label.version,
        });
    }
    described
}

impl Configs {
    /// Lists the clients of all members that follow a configuration.
    pub async fn list_listeners(self: &Arc<Self>, caller: &Caller, request: ListListeners) -> ApiResult<ListenerList> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let config = view.config(&id)?;
        let latest = describe_current(&view, &config)?;
        let mut found = self.kernel.listeners(&[&config]).await;
        self.run_job(caller, move |_, caller| {
            let mut listeners = found.by_config.remove(0);
            for listener in &mut listeners {
                listener.label.application = view.listener_application(listener, &id);
            }
            Ok(ListenerList {
                latest,
                listeners: describe_each(&config, listeners, sees_config_secrets(caller, &id)),
                incomplete: !found.silent_members.is_empty(),
            })
        })
        .await
    }

    pub(crate) async fn describe_listeners(&self, caller: &Caller, config: &Config) -> Vec<ConfigListener> {
        let listeners = self.kernel.listeners(&[config]).await.by_config.remove(0);
        describe_each(config, listeners, sees_config_secrets(caller, &config.id))
    }
}
