//! An import with a name marks its configs with a tag, and can delete the marked configs that it no longer has.
//!
//! A tag needs no record of its own: an undo restores it, a deletion removes it, and operators can see and change it.

use std::collections::BTreeSet;

use orana_api::transfers::{ImportConfigs, SkippedFile};
use orana_api::{Message, TextList, message};
use orana_catalog::{Config, ConfigId, Version, View};
use orana_core::NamespaceId;
use orana_transport::{ApiError, ApiResult};

use crate::planned_change::PlannedWrite;

const TAG_PREFIX: &str = "import:";
const MAX_NAME_BYTES: usize = 64;

pub(super) struct NamedImport {
    pub(super) tag: String,
    /// The namespace to prune.
    pruned: Option<NamespaceId>,
}

/// Replaces the tag of any import with `own`.
pub(super) fn set_import_tag(version: &mut Version, own: Option<&str>) {
    let TextList(mut tags) = TextList::split(&version.attributes.tags);
    let has_only_own = tags
        .iter()
        .map(String::as_str)
        .filter(|tag| tag.starts_with(TAG_PREFIX))
        .eq(own);
    if !has_only_own {
        tags.retain(|tag| !tag.starts_with(TAG_PREFIX));
        tags.extend(own.map(str::to_owned));
        version.attributes.tags = tags.join(",");
    }
}

impl NamedImport {
    /// Warns if the import takes a config from another one. Only this one could prune it then, although both have it.
    pub(super) fn check_takeover(&self, write: &PlannedWrite) -> Option<Message> {
        write.after.as_ref()?;
        let TextList(tags) = TextList::split(&write.before.as_ref()?.attributes.tags);
        let other = tags
            .iter()
            .filter(|tag| **tag != self.tag)
            .find_map(|tag| tag.strip_prefix(TAG_PREFIX))?;
        Some(message!(
            ImportTakesOver,
            "`{data_id}` belongs to the import `{other}`, and this one takes it over",
            data_id = write.id.display_data_id(),
            other = other
        ))
    }

    pub(super) fn of(request: &ImportConfigs) -> ApiResult<Option<NamedImport>> {
        let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "-_./".contains(letter);
        match &request.name {
            None if request.prune => Err(ApiError::field("name", "`prune` needs the name of the import")),
            None => Ok(None),
            Some(name) if !(1..=MAX_NAME_BYTES).contains(&name.len()) || !name.chars().all(is_legal) => {
                Err(ApiError::field("name", "expected 1 to 64 letters, digits and `-_./`"))
            }
            Some(_) if request.prune && request.all_namespaces => {
                Err(ApiError::field("prune", "it applies to one namespace"))
            }
            Some(name) => Ok(Some(NamedImport {
                tag: format!("{TAG_PREFIX}{name}"),
                pruned: request.prune.then(|| request.namespace.clone()),
            })),
        }
    }

    /// The configs to delete. A file that was skipped, such as an empty one, is not absent. Blocks.
    pub(super) fn absent_configs(
        &self,
        view: &View,
        arriving: &BTreeSet<ConfigId>,
        skipped: &[SkippedFile],
    ) -> ApiResult<Vec<Config>> {
        let Some(namespace) = &self.pruned else {
            return Ok(Vec::new());
        };
        if arriving.is_empty() {
            return Err(ApiError::conflict(message!(
                PruneEmpty,
                "the import has no configs, so pruning would delete all of them; check the directory"
            )));
        }
        let skipped = BTreeSet::from_iter(skipped.iter().map(|file| file.path.as_str()));
        let mut absent = Vec::new();
        for id in view.config_ids(namespace) {
            if arriving.contains(&id) || skipped.contains(&*format!("{}/{}", id.group, id.display_data_id())) {
                continue;
            }
            let config = view.config(&id)?;
            let tags = config
                .version()
                .map(|version| TextList::split(&version.attributes.tags).0);
            absent.extend(tags.is_some_and(|tags| tags.contains(&self.tag)).then_some(config));
        }
        Ok(absent)
    }
}
