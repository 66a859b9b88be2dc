//! Lists the configurations, or the deleted ones, with the choices for the filters of such a list.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::configs::{
    ConfigActivity, ConfigAttributes, ConfigList, ConfigListDetails, ConfigSummary, ListConfigs, ListenerCounts,
};
use orana_catalog::{ConfigId, Exception, Version, View};
use orana_core::NamespaceId;
use orana_kernel::Blocking;
use orana_kernel::masking::{mask_text, sees_config_secrets};
use orana_kernel::search_words::SearchWords;
use orana_transport::{ApiError, ApiResult};

use crate::Configs;
use crate::canary::{describe_each, open_canary_releases};
use crate::config_table::{ConfigRow, ConfigTable};
use crate::drafts::has_draft;
use crate::versions::summarize_config;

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
    fn matches(&mut self, view: &View, caller: &Caller, row: &ConfigRow) -> bool {
        let id = &row.id;
        if self.words.is_empty()
            || self
                .words
                .occur_in(&format!("{} {} {}", id.namespace, id.group, id.data_id))
        {
            return true;
        }
        self.is_complete &= Instant::now() < self.deadline;
        if !self.is_complete || row.is_protected {
            return false;
        }
        let Ok(Some(current)) = view.config(id).map(|config| config.current) else {
            return false;
        };
        let Version {
            content, attributes, ..
        } = &current.version;
        let text = content.display();
        let content = mask_text(&text, sees_config_secrets(caller, id));
        self.words
            .occur_in(&format!("{} {} {content}", attributes.tags, attributes.description))
    }
}

fn visible_rows<'t>(rows: &'t [ConfigRow], caller: &Caller) -> Vec<&'t ConfigRow> {
    let sees_everything = caller.sees_everything();
    let visible = rows
        .iter()
        .filter(|row| sees_everything || row.id.is_visible(&[], caller));
    visible.collect()
}

fn has_attributes(request: &ListConfigs, attributes: &ConfigAttributes) -> bool {
    let is_wanted = |wanted: &Option<String>, value: &str| wanted.as_ref().is_none_or(|wanted| wanted == value);
    is_wanted(&request.config_type, &attributes.format)
        && is_wanted(&request.application, &attributes.application)
        && request.tag.as_ref().is_none_or(|tag| attributes.tags.contains(tag))
}

/// The details without the activity of the rows.
fn filter_choices(
    table: &ConfigTable,
    view: &View,
    caller: &Caller,
    namespace: Option<&NamespaceId>,
) -> ConfigListDetails {
    let mut groups = BTreeSet::new();
    let mut types = BTreeSet::new();
    let mut applications = BTreeSet::new();
    let mut tags = BTreeSet::new();
    for row in visible_rows(&table.in_use, caller) {
        groups.insert(&*row.id.group);
        if let Some(attributes) = row.attributes(caller) {
            types.insert(attributes.format.as_str());
            applications.insert(attributes.application.as_str());
            tags.extend(attributes.tags.iter().map(String::as_str));
        }
    }
    let mut deleted = visible_rows(&table.deleted, caller);
    deleted.retain(|row| row.has_history(view));
    let choices = |values: BTreeSet<&str>| {
        let named = values.into_iter().filter(|value| !value.is_empty());
        named.map(str::to_owned).collect()
    };
    ConfigListDetails {
        groups: choices(groups),
        types: choices(types),
        applications: choices(applications),
        tags: choices(tags),
        deleted: deleted.iter().filter(|row| !row.is_generated).count(),
        canary_releases: open_canary_releases(view, namespace).len(),
        activity: Vec::new(),
    }
}

impl Configs {
    /// Lists the configurations that are no rules.
    pub async fn list_configs(self: &Arc<Self>, caller: &Caller, request: ListConfigs) -> ApiResult<ConfigList> {
        if request.details == Some(true) && (request.format.is_some() || request.size > Some(MAX_DETAILED_ROWS)) {
            let reason = format!("only a page of at most {MAX_DETAILED_ROWS} rows can have details");
            return Err(ApiError::field("details", reason));
        }
        let view = self.kernel.view(caller).await?;
        let (searched, reader) = (view.clone(), caller.clone());
        let mut list = self
            .run_job(caller, move |this, _| this.select_configs(&searched, &reader, &request))
            .await?;
        if let Some(details) = &mut list.details {
            details.activity = self.activity_of(&view, caller, &list.configs).await;
        }
        Ok(list)
    }

    /// Blocks.
    fn select_configs(&self, view: &View, caller: &Caller, request: &ListConfigs) -> ApiResult<ConfigList> {
        let state = view.records().unfiltered_state(Exception::ConfigTable);
        let namespace = request.namespace.as_ref();
        let table = self.config_tables.table(state, view.config_changes, namespace);
        let listed = if request.deleted == Some(true) {
            &table.deleted
        } else {
            &table.in_use
        };
        let mut rows = visible_rows(listed, caller);
        rows.retain(|row| request.deleted != Some(true) || row.has_history(view));
        rows.retain(|row| match &request.group {
            Some(group) => *row.id.group == **group,
            // Outside `public`, each Dubbo interface has two such texts, which would bury those of people.
            None => !row.is_generated,
        });
        let hidden = ConfigAttributes::default();
        rows.retain(|row| has_attributes(request, row.attributes(caller).unwrap_or(&hidden)));
        let mut search = ConfigSearch {
            words: SearchWords::new(request.q.as_deref()),
            deadline: Instant::now() + CONTENT_SEARCH_TIME,
            is_complete: true,
        };
        rows.retain(|row| search.matches(view, caller, row));
        let selected = self.kernel.pages(request).describing_with_keys(
            &rows,
            |row, field| row.sort_key(field),
            |row| summarize_config(view, &row.id),
        )?;
        Ok(ConfigList {
            page: selected.page,
            configs: selected.rows,
            complete: search.is_complete,
            details: (request.details == Some(true)).then(|| filter_choices(&table, view, caller, namespace)),
        })
    }

    /// One item for each row. The members are asked once for the listeners of all rows.
    async fn activity_of(&self, view: &View, caller: &Caller, rows: &[ConfigSummary]) -> Vec<ConfigActivity> {
        let mut activity = vec![ConfigActivity::default(); rows.len()];
        let mut readable = Vec::new();
        for (position, row) in rows.iter().enumerate() {
            // A ZooKeeper client can create a node with a longer name than other clients can use.
            let Ok(id) = ConfigId::from_name(&row.name) else {
                continue;
            };
            activity[position].has_draft = has_draft(view, &id, caller);
            // The row itself reports a record that cannot be read.
            if let Ok(config) = view.config(&id)
                && (!config.is_protected || caller.overrides_acls())
            {
                readable.push((position, config));
            }
        }
        let configs = Vec::from_iter(readable.iter().map(|(_, config)| config));
        let listeners = self.kernel.listeners(&configs).await.by_config;
        for ((position, config), listeners) in readable.iter().zip(listeners) {
            activity[*position].listeners = ListenerCounts::of(&describe_each(config, listeners, false));
        }
        activity
    }
}
