//! Shows, writes and deletes configurations.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::changes::ChangeResult;
use orana_api::configs::{
    self as api, ConfigName, ConfigSummary, DeleteConfig, DeleteConfigs, GetConfig, PutConfig, WrittenConfig,
};
use orana_api::{ContentBytes, CurrentContent, Message, Problem, ProblemCode, TextList, message};
use orana_catalog::{Access, AttributePatch, CatalogError, Config, ConfigId, ConfigPatch, Version, View, text_of};
use orana_core::audit::AuditEvent;
use orana_kernel::Blocking;
use orana_kernel::masking::sees_config_secrets;
use orana_transport::{ApiError, ApiResult, parse_namespace};

use crate::planned_change::{ChangeOptions, PlannedChange, PlannedWrite};
use crate::rollouts::rollout_state;
use crate::versions::{describe_current, etag, unified_diff, visible_content};
use crate::{Configs, canary, validation};

pub(crate) const MAX_DELETIONS: usize = 1_000;

/// What a writer expects of the present version.
#[derive(Clone, Copy)]
pub(crate) enum Precondition<'a> {
    /// It has this entity tag; `*` stands for any.
    Matches(&'a str),
    IsNew,
}

impl Precondition<'_> {
    /// `present` is the entity tag of the configuration, if it exists.
    pub(crate) fn holds(self, present: Option<&str>) -> bool {
        match self {
            Precondition::IsNew => present.is_none(),
            Precondition::Matches(known) => {
                present.is_some_and(|tag| known == "*" || known.trim_matches('"') == tag.trim_matches('"'))
            }
        }
    }

    /// Rejects a write that is not based on the present text.
    pub(crate) fn check(self, write: &PlannedWrite, caller: &Caller) -> ApiResult<()> {
        let tag = write.before.as_ref().map(|_| etag(write.changed));
        // A configuration with only a canary release has a tag, but no version for all clients.
        let has_own_tag = matches!(self, Precondition::Matches(known) if known == etag(write.changed));
        if has_own_tag || self.holds(tag.as_deref()) {
            return Ok(());
        }
        let present = text_of(write.before.as_ref());
        let replaced = ApiError::from(CatalogError::Replaced(write.id.display_data_id()));
        Err(Problem {
            current: Some(CurrentContent {
                content: visible_content(write.before.as_ref(), sees_config_secrets(caller, &write.id)),
                etag: tag,
            }),
            diff: Some(unified_diff(
                &present,
                &text_of(write.after.as_ref()),
                sees_config_secrets(caller, &write.id),
            )),
            ..*replaced.into_problem()
        }
        .into())
    }
}

fn missing(id: &ConfigId) -> ApiError {
    ApiError::not_found(message!(
        UnknownConfig,
        "there is no configuration `{data_id}` in the group `{group}` of the namespace `{namespace}`",
        data_id = id.display_data_id(),
        group = id.group,
        namespace = id.namespace
    ))
}

/// A version with this text and the attributes of the present one.
pub(crate) fn next_version(present: Option<&Version>, content: ContentBytes) -> Version {
    ConfigPatch::of_content(content).apply(present)
}

/// The attributes that a request sets.
pub(crate) fn named_attributes(request: &PutConfig) -> AttributePatch {
    AttributePatch {
        format: request.format.clone(),
        description: request.description.clone(),
        application: request.application.clone(),
        tags: request.tags.as_deref().map(|tags| TextList::split(tags).0.join(",")),
        ..AttributePatch::default()
    }
}

fn requested_version(present: Option<&Version>, request: &mut PutConfig) -> Version {
    let patch = ConfigPatch {
        attributes: named_attributes(request),
        ..ConfigPatch::of_content(std::mem::take(&mut request.content))
    };
    patch.apply(present)
}

/// Checks the precondition, and plans the one write of the request.
pub(crate) fn plan_put(config: &Config, mut request: PutConfig, caller: &Caller) -> ApiResult<PlannedChange> {
    if request.content.is_empty() {
        return Err(ApiError::missing("content"));
    }
    let mut version = requested_version(config.version(), &mut request);
    // Publishing the canary's content is a manual promotion, and this request has no way to send a data key.
    if let Some(release) = canary::open_release(config)
        && release.stored.version.content == version.content
        && version.data_key.is_empty()
    {
        version.data_key.clone_from(&release.stored.version.data_key);
    }
    let write = PlannedWrite::new(config, Some(version));
    match (&request.if_match, request.if_none_match.as_deref()) {
        (Some(known), _) => Precondition::Matches(known).check(&write, caller)?,
        (None, Some("*")) => Precondition::IsNew.check(&write, caller)?,
        (None, _) if request.dry_run => {}
        (None, _) => {
            let detail = "send the ETag of the content as `If-Match`, or `If-None-Match: *` to create it";
            return Err(ApiError::new(ProblemCode::PreconditionRequired, detail));
        }
    }
    let mut change = PlannedChange::new(AuditEvent::ConfigPublished(config.id.to_name()), vec![write]);
    change.allows_invalid_rules = request.force;
    change.end_canary_release(config);
    Ok(change)
}

/// Adds the deletion of a configuration and of all its releases.
fn add_deletion(change: &mut PlannedChange, config: &Config) -> ApiResult<()> {
    if !config.exists() {
        return Err(missing(&config.id));
    }
    change.writes.push(PlannedWrite::new(config, None));
    Ok(())
}

impl Configs {
    /// Shows a configuration with its listeners.
    pub async fn get_config(self: &Arc<Self>, caller: &Caller, request: GetConfig) -> ApiResult<api::Config> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let config = view.config(&id)?;
        if !config.exists() {
            return Err(missing(&id));
        }
        let checked = config.clone();
        let checking = self.run_job(caller, move |_, _| {
            let warnings = match checked.version() {
                Some(version) => {
                    validation::check_version(&checked.id, version).unwrap_or_else(|error| vec![error.into_message()])
                }
                None => vec![message!(
                    ConfigOnlyCanary,
                    "only the clients of a canary release get this configuration"
                )],
            };
            Ok((warnings, visible_content(checked.version(), false)))
        });
        let (mut validation_warnings, masked_content) = checking.await?;
        validation_warnings.extend(validation::check_encoding(&id, None, config.version()));
        let shown = |version: Option<&Version>| visible_content(version, sees_config_secrets(caller, &id));
        let current = describe_current(&view, &config)?;
        let release = canary::open_release(&config);
        let canary = release.map(|release| canary::describe_release(&view, &config, release));
        let rollout = rollout_state(&view, &id)?;
        drop(view);
        let content = if sees_config_secrets(caller, &id) {
            shown(config.version())
        } else {
            masked_content.clone()
        };
        let format = config.version().map_or("", |version| &version.attributes.format);
        let addresses = canary.as_ref().map(|canary| canary.addresses.clone());
        Ok(api::Config {
            summary: ConfigSummary {
                name: id.to_name(),
                current,
                canary_since: canary::open_since(&config),
            },
            masked_content: (masked_content != content).then_some(masked_content),
            content,
            syntax: validation::syntax_of(&id.display_data_id(), format).to_owned(),
            etag: etag(config.changed),
            revision: config.changed,
            warnings: validation_warnings.iter().map(Message::to_string).collect(),
            validation_warnings,
            listeners: self.describe_listeners(caller, &config).await,
            rollout,
            canary,
            canary_addresses: addresses.filter(|addresses| !addresses.is_empty()),
            canary_content: release
                .and_then(|release| shown(Some(&release.stored.version)).as_utf8().map(str::to_owned)),
        })
    }

    /// Checks and writes a configuration.
    pub async fn put_config(self: &Arc<Self>, caller: &Caller, request: PutConfig) -> ApiResult<WrittenConfig> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let config = view.config(&id)?;
        let options = ChangeOptions::new(request.dry_run, request.revert_after, request.reason.clone());
        let present = config.clone();
        let change = self
            .run_job(caller, move |_, caller| plan_put(&present, request, caller))
            .await?;
        let change = self.publish(view, caller, change, &options).await?;
        if !options.dry_run
            && let Err(error) = self.discard_draft(caller, &id).await
        {
            tracing::debug!(%error, "a configuration is published, but its draft could not be deleted");
        }
        let tag = change
            .writes
            .first()
            .map_or_else(|| etag(config.changed), |write| write.etag.clone());
        Ok(WrittenConfig {
            change,
            etag: tag,
            created: config.current.is_none(),
        })
    }

    /// Deletes a configuration, and ends its canary releases.
    pub async fn delete_config(self: &Arc<Self>, caller: &Caller, request: DeleteConfig) -> ApiResult<ChangeResult> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let config = view.config(&id)?;
        let mut change = PlannedChange::new(AuditEvent::ConfigsDeleted(vec![id.to_name()]), Vec::new());
        add_deletion(&mut change, &config)?;
        if let Some(known) = request.if_match {
            let write = PlannedWrite::new(&config, None);
            self.run_job(caller, move |_, caller| {
                Precondition::Matches(&known).check(&write, caller)
            })
            .await?;
        }
        let options = ChangeOptions::new(request.dry_run, request.revert_after, request.reason);
        self.publish(view, caller, change, &options).await
    }

    /// Deletes several configurations as one change, which one undo reverses.
    pub async fn delete_configs(self: &Arc<Self>, caller: &Caller, request: DeleteConfigs) -> ApiResult<ChangeResult> {
        if let Some(min_age) = request.unused_revisions_older_than {
            return self.prune_revisions(caller, request, min_age).await;
        }
        if !(1..=MAX_DELETIONS).contains(&request.configs.len()) {
            let cause = message!(
                ConfigsNotSelected,
                "expected 1 to {count} configurations",
                count = MAX_DELETIONS
            );
            return Err(ApiError::invalid("configs", cause));
        }
        let namespace = parse_namespace("namespace", &request.namespace)?;
        let mut ids = BTreeSet::new();
        for name in &request.configs {
            let Some((group, data_id)) = name.split_once('/') else {
                return Err(ApiError::field("configs", "expected `GROUP/DATA_ID`"));
            };
            ids.insert(ConfigId::new(&namespace, group, data_id)?);
        }
        let view = self.kernel.view(caller).await?;
        let event = AuditEvent::ConfigsDeleted(ids.iter().map(ConfigId::to_name).collect());
        let mut change = PlannedChange::new(event, Vec::new());
        for id in &ids {
            view.check_config(caller, id, Access::Read)?;
            add_deletion(&mut change, &view.config(id)?)?;
        }
        let options = ChangeOptions::new(request.dry_run, None, request.reason);
        self.publish(view, caller, change, &options).await
    }

    /// Finds the configuration of a request, and checks the permissions of the caller.
    pub(crate) async fn open_config(
        &self,
        caller: &Caller,
        path: &ConfigName,
        access: Access,
    ) -> ApiResult<(View, ConfigId)> {
        let id = ConfigId::from_name(path)?;
        let view = self.kernel.view(caller).await?;
        view.check_config(caller, &id, access)?;
        Ok((view, id))
    }
}

#[cfg(test)]
mod tests {
    use orana_catalog::ConfigAttributes;

    use super::*;

    #[test]
    fn a_precondition_names_the_present_version_or_none() {
        for (precondition, present, expected) in [
            (Precondition::IsNew, None, true),
            (Precondition::IsNew, Some("\"7\""), false),
            (Precondition::Matches("7"), Some("\"7\""), true),
            (Precondition::Matches("\"6\""), Some("\"7\""), false),
            (Precondition::Matches("*"), Some("\"7\""), true),
            (Precondition::Matches("*"), None, false),
        ] {
            assert_eq!(precondition.holds(present), expected, "{present:?}");
        }
    }

    #[test]
    fn absent_attributes_stay_and_empty_ones_are_cleared() {
        let version = |content: &str, description: &str, tags: &str| Version {
            content: content.into(),
            data_key: String::new(),
            attributes: ConfigAttributes {
                format: "yaml".into(),
                description: description.into(),
                tags: tags.into(),
                ..ConfigAttributes::default()
            },
        };
        let mut request = PutConfig {
            content: "a: 2".into(),
            description: Some(String::new()),
            tags: Some("x, y".into()),
            ..PutConfig::default()
        };
        assert_eq!(
            requested_version(Some(&version("a: 1", "old", "z")), &mut request),
            version("a: 2", "", "x,y")
        );
    }
}
