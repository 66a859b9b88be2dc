//! Searches configurations by name, for consoles and for SDKs that list them.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_catalog::{Catalog, CatalogError, Config, ConfigId, StoredVersion};
use orana_state::State;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_wire::nacos::content_md5;

use super::ConfigError;
use super::publication::{config_id, format_of, namespace};
use crate::http::MAX_PAGE_ROWS;

/// Maximum size of the texts of a page. One text always fits.
const MAX_PAGE_BYTES: usize = 16 << 20;

/// Maximum size of all patterns and tags of a search. Each configuration is compared with each of them.
const MAX_CRITERIA_BYTES: usize = 1024;

/// What a client looks for. Empty texts match everything.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ConfigSearch {
    pub(crate) tenant: String,
    pub(crate) group: String,
    pub(crate) data_id: String,
    pub(crate) application: String,
    /// Separated by commas. One of them is enough.
    pub(crate) config_tags: String,
    /// Types, separated by commas. One of them is enough.
    pub(crate) formats: String,
    /// A part of the text, with `*` for any characters.
    pub(crate) content: String,
    /// Values of [`numeric_id`].
    pub(crate) numbers: BTreeSet<i64>,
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
    pub(crate) items: Vec<(ConfigId, StoredVersion)>,
}

/// The configurations of one namespace or of all that Nacos clients can name, without a permission check.
pub(crate) fn config_ids(state: &State, tenant: Option<&str>) -> Vec<ConfigId> {
    let namespace = tenant.map(namespace);
    let mut ids = ConfigId::all(state, namespace);
    ids.extend(ConfigId::generated(state, namespace));
    ids.retain(|id| config_id(&id.namespace, &id.group, &id.data_id).is_ok() && !id.is_protected(state));
    ids.sort();
    ids.dedup();
    ids
}

/// [`config_ids`], and the definitions of Dubbo services. dubbo-admin finds services by searching for those.
fn searchable_ids(state: &State, tenant: Option<&str>) -> Vec<ConfigId> {
    let mut ids = config_ids(state, tenant);
    if tenant.is_none_or(|tenant| namespace(tenant) == PUBLIC_NAMESPACE) {
        let definitions = ConfigId::definitions(state).into_iter();
        ids.extend(definitions.filter(|id| config_id(&id.namespace, &id.group, &id.data_id).is_ok()));
    }
    ids
}

/// The number by which consoles name a configuration. The command that has created it is not enough, because an
/// import creates many. It has 52 bits, so that JavaScript reads it exactly.
pub(super) fn numeric_id(id: &ConfigId, stored: &StoredVersion) -> i64 {
    let checksum = content_md5(&format!("{id}/{}", stored.created.0));
    let digits = checksum.chars().take(13).filter_map(|digit| digit.to_digit(16));
    digits.fold(0, |number, digit| number * 16 + i64::from(digit))
}

/// The version for all clients, if the caller may see one.
fn visible_version(state: &State, caller: &Caller, id: &ConfigId) -> Result<Option<StoredVersion>, CatalogError> {
    if !id.is_visible(&[], caller) {
        return Ok(None);
    }
    let config = Config::read(state, id)?;
    let is_readable = config.releases().any(|release| release.audience.is_none());
    Ok(config.current.filter(|_| is_readable))
}

/// The configurations of one namespace or of all that the caller may see, without their texts.
pub(super) async fn list(
    catalog: &Arc<Catalog>,
    caller: &Caller,
    tenant: Option<&str>,
) -> Result<Vec<(ConfigId, StoredVersion)>, ConfigError> {
    let tenant = tenant.map(str::to_owned);
    let found = catalog.run_search(caller, move |state, caller| {
        let mut found = Vec::new();
        for id in searchable_ids(state, tenant.as_deref()) {
            if let Some(mut stored) = visible_version(state, caller, &id)? {
                stored.version.content = orana_api::ContentBytes::default();
                found.push((id, stored));
            }
        }
        Ok(found)
    });
    Ok(found.await?)
}

impl ConfigSearch {
    /// Finds configurations. Works on an immutable copy of the state, because a search can take long.
    pub(super) async fn run(self, catalog: &Arc<Catalog>, caller: &Caller) -> Result<ConfigPage, ConfigError> {
        let criteria = [
            &self.group,
            &self.data_id,
            &self.config_tags,
            &self.formats,
            &self.content,
        ];
        if criteria.iter().map(|text| text.len()).sum::<usize>() > MAX_CRITERIA_BYTES {
            let reason =
                format!("the patterns, tags and types of a search can have {MAX_CRITERIA_BYTES} bytes together");
            return Err(ConfigError::Invalid(reason));
        }
        Ok(catalog
            .run_search(caller, move |state, caller| self.page(state, caller))
            .await?)
    }

    fn page(&self, state: &State, caller: &Caller) -> Result<ConfigPage, CatalogError> {
        let mut found = Vec::new();
        for id in self.candidates(state).into_iter().filter(|id| self.matches_name(id)) {
            let stored = visible_version(state, caller, &id)?;
            if let Some(stored) =
                stored.filter(|stored| self.matches_attributes(stored) && self.matches_version(&id, stored))
            {
                found.push((stored.created, id, stored.version.content.len()));
            }
        }
        found.sort();
        let size = self.size.max(1);
        let page = self.page.max(1);
        let total = found.len();
        let on_page: Vec<_> = found
            .into_iter()
            .skip((page - 1).saturating_mul(size))
            .take(size)
            .collect();
        let bytes: usize = on_page.iter().map(|(.., bytes)| bytes).sum();
        if on_page.len() > MAX_PAGE_ROWS {
            return Err(CatalogError::Invalid(format!(
                "a page can have {MAX_PAGE_ROWS} rows; choose a smaller `pageSize`"
            )));
        }
        if bytes > MAX_PAGE_BYTES {
            return Err(CatalogError::Invalid(format!(
                "the content of this page is {bytes} bytes, and the limit is {MAX_PAGE_BYTES}; choose a smaller \
                 `pageSize`"
            )));
        }
        // Only the texts of the page are kept in memory.
        let mut items = Vec::new();
        for (_, id, _) in on_page {
            items.extend(visible_version(state, caller, &id)?.map(|stored| (id, stored)));
        }
        Ok(ConfigPage {
            total,
            page,
            pages: total.div_ceil(size),
            items,
        })
    }

    /// All configurations of the namespace, or the only one that can match.
    fn candidates(&self, state: &State) -> Vec<ConfigId> {
        if !self.has_wildcards && !self.group.is_empty() && !self.data_id.is_empty() {
            return Vec::from_iter(config_id(&self.tenant, &self.group, &self.data_id));
        }
        searchable_ids(state, Some(&self.tenant))
    }

    fn matches_name(&self, id: &ConfigId) -> bool {
        let matches = |wanted: &str, name: &str| {
            wanted.is_empty() || wanted == name || (self.has_wildcards && matches_pattern(wanted, name))
        };
        matches(&self.group, &id.group) && matches(&self.data_id, &id.data_id)
    }

    fn matches_version(&self, id: &ConfigId, stored: &StoredVersion) -> bool {
        let version = &stored.version;
        let has_format = || {
            self.formats
                .split(',')
                .any(|format| format.trim() == format_of(version))
        };
        (self.formats.is_empty() || has_format())
            && (self.content.is_empty() || matches_pattern(&format!("*{}*", self.content), &version.content.display()))
            && (self.numbers.is_empty() || self.numbers.contains(&numeric_id(id, stored)))
    }

    fn matches_attributes(&self, stored: &StoredVersion) -> bool {
        let attributes = &stored.version.attributes;
        let has_wanted_tag = || {
            let wanted: BTreeSet<&str> = self.config_tags.split(',').map(str::trim).collect();
            attributes.tags.split(',').any(|tag| wanted.contains(tag.trim()))
        };
        (self.application.is_empty() || self.application == attributes.application)
            && (self.config_tags.is_empty() || has_wanted_tag())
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
