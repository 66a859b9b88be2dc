//! Reads the configurations of a namespace that a request selects.

use orana_access::Caller;
use orana_api::message;
use orana_api::transfers::{SkipReason, SkippedFile};
use orana_catalog::{Access, ConfigId, MAX_CONFIG_BYTES, Version, View};
use orana_core::{NamespaceId, Revision};
use orana_transport::{ApiError, ApiResult, shorten};
use orana_wire::nacos::archive::MAX_CONFIGS;

use super::too_large;

/// The versions for all clients. Canary releases are never transferred.
#[derive(Default)]
pub(super) struct Selection {
    pub(super) configs: Vec<SelectedConfig>,
    pub(super) skipped: Vec<SkippedFile>,
}

pub(super) struct SelectedConfig {
    pub(super) id: ConfigId,
    pub(super) version: Version,
    /// The command that has written it.
    pub(super) changed: Revision,
}

/// The configuration `GROUP/DATA_ID`.
pub(super) fn parse_name(namespace: &NamespaceId, name: &str) -> ApiResult<ConfigId> {
    let (group, data_id) = name
        .split_once('/')
        .ok_or_else(|| ApiError::field("configs", "expected `GROUP/DATA_ID`"))?;
    Ok(ConfigId::new(namespace, group, data_id)?)
}

pub(super) fn skipped(id: &ConfigId, reason: SkipReason) -> SkippedFile {
    SkippedFile {
        path: format!("{}/{}", id.group, id.data_id),
        reason,
    }
}

/// The configurations of a namespace or of one of its groups.
pub(super) fn visible_ids(view: &View, namespace: &NamespaceId, group: Option<&str>) -> Vec<ConfigId> {
    let mut ids = view.config_ids(namespace);
    ids.retain(|id| group.is_none_or(|group| *id.group == *group));
    ids
}

impl Selection {
    /// Those of `names`; without any, all that the caller sees. Blocks.
    pub(super) fn read(
        view: &View,
        caller: &Caller,
        namespace: &NamespaceId,
        group: Option<&str>,
        names: &[String],
    ) -> ApiResult<Selection> {
        if !caller.may_use_namespace(namespace) {
            return Err(caller.reject_foreign(namespace).into());
        }
        let mut ids = match names {
            [] => visible_ids(view, namespace, group),
            _ if group.is_some() => return Err(ApiError::field("group", "specify either `group` or `configs`")),
            _ => {
                let named = names.iter().map(|name| parse_name(namespace, name));
                named.collect::<ApiResult<_>>()?
            }
        };
        ids.sort();
        ids.dedup();
        if ids.len() > MAX_CONFIGS {
            return Err(too_large());
        }
        let mut selection = Selection::default();
        let mut bytes = 0;
        for id in ids {
            if names.is_empty() && !view.shows_content(caller, &id) {
                selection.skipped.push(skipped(&id, SkipReason::Protected));
                continue;
            }
            view.check_config(caller, &id, Access::Read)?;
            let config = view.config(&id)?;
            let Some(stored) = config.current else {
                return Err(ApiError::not_found(message!(
                    TransferMissing,
                    "there is no configuration `{data_id}` in the group `{group}`",
                    data_id = id.display_data_id(),
                    group = id.group
                )));
            };
            bytes += stored.version.content.len();
            if bytes > MAX_CONFIG_BYTES {
                return Err(too_large());
            }
            selection.configs.push(SelectedConfig {
                id,
                version: stored.version,
                changed: config.changed,
            });
        }
        if selection.configs.is_empty() && selection.skipped.is_empty() {
            return Err(ApiError::not_found(message!(
                TransferNothingSelected,
                "`{scope}` has no configurations",
                scope = shorten(&group.unwrap_or(namespace.as_str()))
            )));
        }
        Ok(selection)
    }
}
