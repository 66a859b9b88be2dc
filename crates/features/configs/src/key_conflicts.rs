//! Finds the keys that an application's own config and a shared one define differently. Which value wins depends on the order
//! in which the application imports them, and the server cannot see that.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::{Message, message};
use orana_catalog::{Config, ConfigId, Version, View, is_config_of};
use orana_core::NamespaceId;
use orana_kernel::Blocking;
use orana_kernel::masking::sees_config_secrets;
use orana_transport::ApiResult;

use crate::Configs;
use crate::key_changes::Settings;
use crate::planned_change::PlannedWrite;
use crate::validation::syntax_of;

/// The members are asked for the listeners of this many configs.
const MAX_CANDIDATES: usize = 200;
/// Of those that are read together with a config, this many are parsed.
const MAX_COMPARED: usize = 20;
const MAX_OWN_CONFIGS: usize = 4;

fn settings_of(id: &ConfigId, version: Option<&Version>) -> Settings {
    let parse = |version: &Version| {
        let data_id = id.display_data_id();
        Settings::parse(
            syntax_of(&data_id, &version.attributes.format),
            &version.content.display(),
        )
    };
    version.map(parse).unwrap_or_default()
}

/// The shared configs if `id` is an application's own, and otherwise the own configs of the `readers`. Blocks.
fn counterparts(view: &View, caller: &Caller, id: &ConfigId, readers: &BTreeSet<String>) -> ApiResult<Vec<Config>> {
    let services = view.services().filter(|service| service.id.namespace == id.namespace);
    let mut applications = readers.clone();
    applications.extend(services.flat_map(|service| service.provided_by.iter().map(ToString::to_string)));
    let is_named_after =
        |names: &BTreeSet<String>, id: &ConfigId| names.iter().any(|name| is_config_of(&id.data_id, name));
    let is_own = is_named_after(&applications, id);
    let mut ids = view.config_ids(&id.namespace);
    ids.retain(|other| other != id && !other.is_rule() && !other.is_generated());
    let wanted = ids.iter().filter(|other| {
        if is_own {
            !is_named_after(&applications, other)
        } else {
            is_named_after(readers, other)
        }
    });
    let readable = wanted
        .filter(|other| view.shows_content(caller, other))
        .take(MAX_CANDIDATES);
    Ok(readable.map(|other| view.config(other)).collect::<Result<_, _>>()?)
}

/// Blocks.
fn describe_conflicts(id: &ConfigId, settings: &Settings, others: &[Config]) -> Vec<Message> {
    let mut conflicts = Vec::new();
    for other in others {
        let keys = settings.conflicts(&settings_of(&other.id, other.version()));
        if !keys.is_empty() {
            conflicts.push(message!(
                KeyConflict,
                "`{data_id}` and `{other}` define `{keys}` differently, and an application reads both; the order of its imports decides which value it uses",
                data_id = id.display_data_id(),
                other = other.id.display_data_id(),
                keys = keys.join(", ")
            ));
        }
    }
    conflicts
}

impl Configs {
    /// The counterparts of a config that one of its listeners also follows on the same connection.
    async fn configs_read_with(
        self: &Arc<Self>,
        view: &View,
        caller: &Caller,
        config: &Config,
    ) -> ApiResult<Vec<Config>> {
        let listeners = self.kernel.listeners(&[config]).await.by_config.remove(0);
        let connections = BTreeSet::from_iter(listeners.iter().map(|listener| listener.address));
        if listeners.is_empty() {
            return Ok(Vec::new());
        }
        let (view, id) = (view.clone(), config.id.clone());
        let finding = self.run_job(caller, move |_, caller| {
            let readers = listeners
                .iter()
                .filter_map(|listener| view.listener_application(listener, &id));
            counterparts(&view, caller, &id, &readers.collect())
        });
        let candidates = finding.await?;
        let found = self.kernel.listeners(&Vec::from_iter(&candidates)).await;
        let pairs = candidates.into_iter().zip(found.by_config);
        let together = pairs.filter(|(_, listeners)| listeners.iter().any(|one| connections.contains(&one.address)));
        Ok(together.map(|(other, _)| other).take(MAX_COMPARED).collect())
    }

    /// The conflicts of the values that a write adds or changes. Older ones are probably intended, and were reported before.
    pub(crate) async fn new_key_conflicts(
        self: &Arc<Self>,
        view: &View,
        caller: &Caller,
        write: PlannedWrite,
    ) -> ApiResult<Vec<Message>> {
        let mut others = self.configs_read_with(view, caller, &view.config(&write.id)?).await?;
        // The author could otherwise guess a masked value of the other config.
        others.retain(|other| sees_config_secrets(caller, &other.id));
        if others.is_empty() {
            return Ok(Vec::new());
        }
        self.run_job(caller, move |_, _| {
            let before = settings_of(&write.id, write.before.as_ref());
            let changed = settings_of(&write.id, write.after.as_ref()).since(&before);
            Ok(describe_conflicts(&write.id, &changed, &others))
        })
        .await
    }

    /// The conflicts between the configs that are named after an application and the shared ones that it reads.
    ///
    /// # Errors
    /// If a config cannot be read, or the server is too busy.
    pub async fn key_conflicts_of(
        self: &Arc<Self>,
        caller: &Caller,
        namespace: &NamespaceId,
        application: &str,
    ) -> ApiResult<Vec<Message>> {
        let view = self.kernel.view(caller).await?;
        let (reader, namespace, name) = (view.clone(), namespace.clone(), application.to_owned());
        let finding = self.run_job(caller, move |_, caller| {
            let mut ids = reader.config_ids(&namespace);
            ids.retain(|id| is_config_of(&id.data_id, &name) && !id.is_generated() && reader.shows_content(caller, id));
            Ok(ids
                .iter()
                .take(MAX_OWN_CONFIGS)
                .map(|id| reader.config(id))
                .collect::<Result<Vec<_>, _>>()?)
        });
        let mut conflicts = Vec::new();
        for own in finding.await? {
            let others = self.configs_read_with(&view, caller, &own).await?;
            let comparing = self.run_job(caller, move |_, _| {
                Ok(describe_conflicts(
                    &own.id,
                    &settings_of(&own.id, own.version()),
                    &others,
                ))
            });
            conflicts.extend(comparing.await?);
        }
        Ok(conflicts)
    }
}
