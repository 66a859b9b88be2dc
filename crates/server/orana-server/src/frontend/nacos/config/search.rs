//! Searches configurations by name, for consoles and for SDKs that list them.

use std::collections::BTreeSet;

use orana_access::Caller;
use orana_member::panic_policy::spawn_blocking;
use orana_state::State;
use orana_state::registration::PUBLIC_NAMESPACE;

use super::place::{CONFIG_ROOT, ConfigId, ConfigNodes, MAPPING_ROOT, METADATA_ROOT, namespace};
use super::record::CONFIGS;
use super::service::ConfigService;
use super::stored_config::{ConfigText, StoredConfig};

/// Maximum number of configurations on a page. Each one has its text.
const MAX_PAGE_SIZE: usize = 500;

/// What a client looks for. Empty texts match everything.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ConfigSearch {
    pub(crate) tenant: String,
    pub(crate) group: String,
    pub(crate) data_id: String,
    pub(crate) application: String,
    /// Separated by commas. One of them is enough.
    pub(crate) config_tags: String,
    /// Whether `*` in group and id stands for any characters.
    pub(crate) has_wildcards: bool,
    /// From 1 on.
    pub(crate) page: usize,
    pub(crate) size: usize,
}

/// One page of the result.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ConfigPage {
    pub(crate) total: usize,
    pub(crate) page: usize,
    pub(crate) pages: usize,
    pub(crate) items: Vec<(ConfigId, ConfigText)>,
}

impl ConfigService {
    /// Finds configurations. Works on an immutable copy of the state, because a search can take long.
    pub(crate) async fn search(&self, search: ConfigSearch) -> ConfigPage {
        let (state, caller) = (self.member.clone_state(), Caller::current());
        let found = spawn_blocking(move || search.run(&state, caller.as_ref()));
        // Fails only if the search panics or the server stops.
        found.await.unwrap_or_default()
    }

    /// The configurations of one namespace or of all that the current client may see, without their contents.
    pub(crate) async fn list(&self, tenant: Option<&str>) -> Vec<(ConfigId, ConfigText)> {
        let (state, caller, tenant) = (self.member.clone_state(), Caller::current(), tenant.map(str::to_owned));
        let found = spawn_blocking(move || {
            let tenants: BTreeSet<&str> = match &tenant {
                Some(tenant) => [tenant.as_str()].into(),
                None => state.record_names(&[CONFIGS]).chain([PUBLIC_NAMESPACE]).collect(),
            };
            let mut found = Vec::new();
            for tenant in tenants {
                let search = ConfigSearch {
                    tenant: tenant.to_owned(),
                    ..ConfigSearch::default()
                };
                let without_content = |(id, text)| {
                    (
                        id,
                        ConfigText {
                            content: String::new(),
                            ..text
                        },
                    )
                };
                found.extend(search.matches(&state, caller.as_ref()).map(without_content));
            }
            found
        });
        found.await.unwrap_or_default()
    }
}

impl ConfigSearch {
    fn matches(&self, state: &State, caller: Option<&Caller>) -> impl Iterator<Item = (ConfigId, ConfigText)> {
        let read = |id: ConfigId| {
            let text = StoredConfig::read(state, &id).formal(&id)?;
            Some((id, text))
        };
        self.candidates(state)
            .into_iter()
            .filter(move |id| {
                self.matches_name(id) && caller.is_none_or(|caller| caller.sees(&id.namespace, &id.access_path()))
            })
            .filter_map(read)
            .filter(|(_, text)| self.matches_attributes(text))
    }

    fn run(&self, state: &State, caller: Option<&Caller>) -> ConfigPage {
        let mut found: Vec<_> = self.matches(state, caller).collect();
        found.sort_by(|(one, first), (other, second)| (first.id, one).cmp(&(second.id, other)));
        let size = self.size.clamp(1, MAX_PAGE_SIZE);
        let page = self.page.max(1);
        let total = found.len();
        ConfigPage {
            total,
            page,
            pages: total.div_ceil(size),
            items: found
                .into_iter()
                .skip((page - 1).saturating_mul(size))
                .take(size)
                .collect(),
        }
    }

    /// All configurations of the namespace, or the only one that can match.
    fn candidates(&self, state: &State) -> Vec<ConfigId> {
        let namespace = namespace(&self.tenant);
        if !self.has_wildcards && !self.group.is_empty() && !self.data_id.is_empty() {
            return ConfigId::new(namespace, &self.group, &self.data_id)
                .into_iter()
                .collect();
        }
        let mut ids = Vec::new();
        for group in state.record_names(&[CONFIGS, namespace]) {
            let names = [CONFIGS, namespace, group];
            let keys = state.record_names(&names);
            let records = keys.filter_map(|data_id| ConfigId::new(namespace, group, data_id).ok());
            // The others are nodes of the tree.
            ids.extend(records.filter(|id| id.nodes() == ConfigNodes::None));
        }
        if namespace != PUBLIC_NAMESPACE {
            return ids;
        }
        let names = |path: &str| -> Vec<String> {
            let node = state.node(path);
            let children = node.into_iter().flat_map(|node| node.children());
            children.map(|child| child.name().into_owned()).collect()
        };
        for key in names(MAPPING_ROOT) {
            ids.extend(ConfigId::of_node(MAPPING_ROOT, &[&key]));
        }
        for root in [CONFIG_ROOT, METADATA_ROOT] {
            for parent in names(root) {
                let keys = names(&format!("{root}/{parent}"));
                ids.extend(keys.iter().filter_map(|key| ConfigId::of_node(root, &[&parent, key])));
            }
        }
        ids.sort();
        ids.dedup();
        ids
    }

    fn matches_name(&self, id: &ConfigId) -> bool {
        let matches = |wanted: &str, name: &str| match self.has_wildcards {
            _ if wanted.is_empty() => true,
            true => matches_pattern(wanted, name),
            false => wanted == name,
        };
        matches(&self.group, &id.group) && matches(&self.data_id, &id.data_id)
    }

    fn matches_attributes(&self, text: &ConfigText) -> bool {
        let tags = |text: &str| -> Vec<String> { text.split(',').map(|tag| tag.trim().to_owned()).collect() };
        let own_tags = tags(&text.attributes.config_tags);
        (self.application.is_empty() || self.application == text.attributes.application)
            && (self.config_tags.is_empty() || tags(&self.config_tags).iter().any(|tag| own_tags.contains(tag)))
    }
}

/// Whether `*` in the pattern can stand for the rest of the text.
fn matches_pattern(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let Some(mut text) = text.strip_prefix(start) else {
        return false;
    };
    let mut parts: Vec<&str> = rest.split('*').collect();
    let end = parts.pop().unwrap_or_default();
    for part in parts {
        match text.split_once(part) {
            Some((_, behind)) => text = behind,
            None => return false,
        }
    }
    text.ends_with(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_characters() {
        for (pattern, text, is_match) in [
            ("*", "", true),
            ("a*", "abc", true),
            ("*c", "abc", true),
            ("a*b*c", "a1b2b3c", true),
            ("*b*", "abc", true),
            ("a*b", "abc", false),
            ("ab*bc", "abc", false),
            ("abc", "abc", true),
            ("ab", "abc", false),
        ] {
            assert_eq!(matches_pattern(pattern, text), is_match, "{pattern} {text}");
        }
    }
}
