//! What a list of configurations filters and sorts by, for every configuration of a namespace. All viewers share the
//! table until a configuration changes, so it knows no caller. Only the rows of a page are read in full.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::configs::ConfigAttributes;
use orana_catalog::{Config, ConfigId, View, latest_attributes, latest_change};
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::paging::SortKey;
use orana_member::panic_policy::Mutex;
use orana_state::State;

use crate::versions::{describe_attributes, describe_with_change};

/// At this number of namespaces, the cache starts again.
const MAX_TABLES: usize = 64;

pub(crate) struct ConfigTable {
    /// Those that are no rules.
    pub(crate) in_use: Vec<ConfigRow>,
    pub(crate) deleted: Vec<ConfigRow>,
}

pub(crate) struct ConfigRow {
    pub(crate) id: ConfigId,
    pub(crate) is_generated: bool,
    pub(crate) is_protected: bool,
    changed_at: Option<Timestamp>,
    attributes: ConfigAttributes,
}

#[derive(Default)]
pub(crate) struct ConfigTableCache(Mutex<CachedTables>);

#[derive(Default)]
struct CachedTables {
    /// The count of configuration changes at which all tables were read.
    config_changes: u64,
    /// By namespace; `None` for all.
    tables: BTreeMap<Option<NamespaceId>, Arc<ConfigTable>>,
}

impl ConfigTable {
    fn read(state: &State, namespace: Option<&NamespaceId>) -> ConfigTable {
        let read = |id| ConfigRow::read(state, id);
        let in_use = ConfigId::all_in_use(state, namespace.map(NamespaceId::as_str)).into_iter();
        ConfigTable {
            in_use: in_use.filter(|id| !id.is_rule()).map(read).collect(),
            deleted: ConfigId::deleted(state, namespace.map(NamespaceId::as_str))
                .into_iter()
                .map(read)
                .collect(),
        }
    }
}

impl ConfigRow {
    fn read(state: &State, id: ConfigId) -> ConfigRow {
        let (changed_at, attributes) = match latest_attributes(state, &id) {
            Some((at, attributes)) => (Some(at), describe_attributes(&attributes)),
            None => {
                // The row on the page reports a record that cannot be read.
                let current = Config::read(state, &id)
                    .and_then(|config| Ok(describe_with_change(&config, latest_change(state, &id)?)));
                let current = current.unwrap_or_default();
                (current.at, current.attributes)
            }
        };
        ConfigRow {
            is_generated: id.is_generated(),
            is_protected: id.is_protected(state),
            id,
            changed_at,
            attributes,
        }
    }

    /// Whether a deleted config can still be restored.
    pub(crate) fn has_history(&self, view: &View) -> bool {
        view.latest_version(&self.id).is_some()
    }

    /// `None` if an ACL hides them from the caller.
    pub(crate) fn attributes(&self, caller: &Caller) -> Option<&ConfigAttributes> {
        (!self.is_protected || caller.overrides_acls()).then_some(&self.attributes)
    }

    /// The fields by which the console sorts.
    pub(crate) fn sort_key(&self, field: &str) -> Option<SortKey> {
        Some(match field {
            "at" => self.changed_at.map(|at| at.as_millis() as f64).into(),
            "data_id" => SortKey::Text(self.id.display_data_id()),
            "group" => SortKey::Text(self.id.group.to_string()),
            _ => return None,
        })
    }
}

impl ConfigTableCache {
    /// The table of `state`, whose count of configuration changes is `config_changes`. Blocks.
    pub(crate) fn table(
        &self,
        state: &State,
        config_changes: u64,
        namespace: Option<&NamespaceId>,
    ) -> Arc<ConfigTable> {
        let key = namespace.cloned();
        {
            let cached = self.0.lock();
            if let Some(table) = cached.tables.get(&key)
                && cached.config_changes == config_changes
            {
                return table.clone();
            }
        }
        let table = Arc::new(ConfigTable::read(state, namespace));
        let mut cached = self.0.lock();
        if cached.config_changes != config_changes || cached.tables.len() >= MAX_TABLES {
            cached.config_changes = config_changes;
            cached.tables.clear();
        }
        cached.tables.insert(key, table.clone());
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use orana_kernel::fixture::{FixtureNode, view_of_nodes};

    fn state_with(data_ids: &[&str]) -> State {
        let node = |data_id: &&str| FixtureNode {
            path: format!("/dubbo/config/dubbo/{data_id}"),
            data: Some(b"a=1".to_vec()),
        };
        view_of_nodes(data_ids.iter().map(node)).state().clone()
    }

    #[test]
    fn a_table_is_shared_until_a_config_changes() {
        let cache = ConfigTableCache::default();
        let state = state_with(&["a", "shop.configurators"]);
        let first = cache.table(&state, 1, Some(&NamespaceId::public()));
        assert_eq!(first.in_use.len(), 1, "a rule is not in the list");
        assert!(Arc::ptr_eq(
            &first,
            &cache.table(&state, 1, Some(&NamespaceId::public()))
        ));
        assert!(
            cache
                .table(&state, 1, Some(&NamespaceId::from_stored("dev")))
                .in_use
                .is_empty()
        );
        assert_eq!(
            cache
                .table(&state_with(&["a", "b"]), 2, Some(&NamespaceId::public()))
                .in_use
                .len(),
            2
        );
    }
}
