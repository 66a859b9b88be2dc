//! Lists the configurations, or the deleted ones, with the choices for the filters of such a list.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::configs::{
    ConfigActivity, ConfigAttributes, ConfigList, ConfigListDetails, ListConfigs, ListenerCounts,
};
use orana_catalog::{Config, ConfigId, Version};
use orana_state::State;

use super::canary::open_canary_releases;
use super::drafts::has_draft;
use super::versions::summarize_config;
use crate::masking::{mask_text, sees_secrets};
use crate::search_words::SearchWords;
use crate::{OperationError, OperationResult, Operations};

/// After this time, a search looks at names only.
const CONTENT_SEARCH_TIME: Duration = Duration::from_millis(200);
/// All members are asked for the listeners of each row.
const MAX_DETAILED_ROWS: u32 = 200;

/// Finds words in the names of configurations, and in their texts while there is time.
struct ConfigSearch {
    words: SearchWords,
    deadline: Instant,
    is_complete: bool,
}

impl ConfigSearch {
    fn matches(&mut self, state: &State, caller: &Caller, id: &ConfigId) -> bool {
        if self
            .words
            .occur_in(&format!("{} {} {}", id.namespace, id.group, id.data_id))
        {
            return true;
        }
        self.is_complete &= Instant::now() < self.deadline;
        if !self.is_complete || id.is_protected(state) {
            return false;
        }
        let Ok(Some(current)) = Config::read(state, id).map(|config| config.current) else {
            return false;
        };
        let Version {
            content, attributes, ..
        } = &current.version;
        let view = content.display();
        let content = mask_text(&view, sees_secrets(caller));
        self.words
            .occur_in(&format!("{} {} {content}", attributes.tags, attributes.description))
    }
}

fn visible_ids(state: &State, caller: &Caller, namespace: Option<&str>, are_deleted: bool) -> Vec<ConfigId> {
    let mut ids = if are_deleted {
        ConfigId::deleted(state, namespace)
    } else {
        ConfigId::all_in_use(state, namespace)
    };
    ids.retain(|id| (are_deleted || !id.is_rule()) && id.is_visible(&[], caller));
    ids
}

fn has_attributes(request: &ListConfigs, attributes: &ConfigAttributes) -> bool {
    let is_wanted = |wanted: &Option<String>, value: &str| wanted.as_ref().is_none_or(|wanted| wanted == value);
    is_wanted(&request.config_type, &attributes.format)
        && is_wanted(&request.application, &attributes.application)
        && request.tag.as_ref().is_none_or(|tag| attributes.tags.contains(tag))
}

/// The details without the activity of the rows.
fn filter_choices(state: &State, caller: &Caller, namespace: Option<&str>) -> ConfigListDetails {
    let mut groups = BTreeSet::new();
    let mut types = BTreeSet::new();
    let mut applications = BTreeSet::new();
    let mut tags = BTreeSet::new();
    for id in visible_ids(state, caller, namespace, false) {
        let attributes = summarize_config(state, &id, caller).current.attributes;
        groups.insert(id.group.to_string());
        types.insert(attributes.format);
        applications.insert(attributes.application);
        tags.extend(attributes.tags);
    }
    let deleted = visible_ids(state, caller, namespace, true);
    let choices = |values: BTreeSet<String>| values.into_iter().filter(|value| !value.is_empty()).collect();
    ConfigListDetails {
        groups: choices(groups),
        types: choices(types),
        applications: choices(applications),
        tags: choices(tags),
        deleted: deleted.iter().filter(|id| !id.is_generated()).count(),
        canary_releases: open_canary_releases(state, caller, namespace).len(),
        activity: Vec::new(),
    }
}

impl Operations {
    /// Lists the configurations that are no rules.
    pub async fn list_configs(self: &Arc<Self>, caller: &Caller, request: ListConfigs) -> OperationResult<ConfigList> {
        if request.details == Some(true) && (request.format.is_some() || request.size > Some(MAX_DETAILED_ROWS)) {
            let reason = format!("only a page of at most {MAX_DETAILED_ROWS} rows can have details");
            return Err(OperationError::field("details", reason));
        }
        let reader = caller.clone();
        let mut list = self
            .blocking(move |operations| operations.select_configs(&reader, &request))
            .await?;
        if let Some(details) = &mut list.details {
            for row in &list.configs {
                let activity = match ConfigId::from_name(&row.name) {
                    Ok(id) => self.activity_of(caller, &id).await,
                    // A ZooKeeper client can create a node with a longer name than other clients can use.
                    Err(_) => ConfigActivity::default(),
                };
                details.activity.push(activity);
            }
        }
        Ok(list)
    }

    /// Blocks.
    fn select_configs(&self, caller: &Caller, request: &ListConfigs) -> OperationResult<ConfigList> {
        let state = self.member.clone_state();
        let namespace = request.namespace.as_deref();
        let summarize = |id: &ConfigId| summarize_config(&state, id, caller);
        let mut ids = visible_ids(&state, caller, namespace, request.deleted == Some(true));
        ids.retain(|id| match &request.group {
            Some(group) => *id.group == **group,
            // Outside `public`, each Dubbo interface has two such texts, which would bury those of people.
            None => !id.is_generated(),
        });
        if request.config_type.is_some() || request.application.is_some() || request.tag.is_some() {
            ids.retain(|id| has_attributes(request, &summarize(id).current.attributes));
        }
        let mut search = ConfigSearch {
            words: SearchWords::new(request.q.as_deref()),
            deadline: Instant::now() + CONTENT_SEARCH_TIME,
            is_complete: true,
        };
        ids.retain(|id| search.matches(&state, caller, id));
        let selected = self.pages(request).describing(&ids, summarize)?;
        Ok(ConfigList {
            page: selected.page,
            configs: selected.rows,
            complete: search.is_complete,
            details: (request.details == Some(true)).then(|| filter_choices(&state, caller, namespace)),
        })
    }

    async fn activity_of(&self, caller: &Caller, id: &ConfigId) -> ConfigActivity {
        let mut activity = ConfigActivity {
            has_draft: self.member.read(|state| has_draft(state, id, caller)),
            ..ConfigActivity::default()
        };
        // The row itself reports a record that cannot be read.
        if let Ok(config) = self.member.read(|state| Config::read(state, id))
            && (!config.is_protected || caller.overrides_acls())
        {
            activity.listeners = ListenerCounts::of(&self.describe_listeners(&config).await);
        }
        activity
    }
}
