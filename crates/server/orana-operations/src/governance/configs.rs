//! Lists, shows, writes and deletes configurations, and starts and ends their gray releases.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::changes::ChangeResult;
use orana_api::configs::{
    self as api, ConfigList, ConfigListener, ConfigPath, ConfigSummary, DeleteConfig, EndGrayRelease, GetConfig,
    GrayResult, ListConfigs, PutConfig, StartGrayRelease, WrittenConfig,
};
use orana_api::services::DEFAULT_NAMESPACE;
use orana_api::{CurrentText, Problem, ProblemCode, TextList};
use orana_catalog::{
    Access, Audience, Author, Config, ConfigId, ConfigPlan, ConfigWrite, Snapshot, Version, check_rights,
};

use super::planned_change::{ChangeOptions, PlannedChange, PlannedWrite};
use super::versions::{describe_current, etag, summarize_config, text_of, unified_diff};
use super::{describe_config_id, validation};
use crate::inventory::describe_frontend;
use crate::masking::{mask_text, sees_secrets};
use crate::operations::audit_note;
use crate::search_words::SearchWords;
use crate::{OperationError, OperationResult, Operations};

/// After this time, a search looks at names only.
const CONTENT_SEARCH_TIME: Duration = Duration::from_millis(200);
const MAX_GRAY_ADDRESSES: usize = 1_000;
/// Stands for the gray release by address, whichever addresses it has.
const BY_ADDRESS: Audience = Audience::Addresses(Vec::new());

/// What a writer expects of the present version.
#[derive(Clone, Copy)]
enum Precondition<'a> {
    /// It has this entity tag; `*` stands for any.
    Matches(&'a str),
    IsNew,
}

impl Precondition<'_> {
    /// `present` is the entity tag of the configuration, if it exists.
    fn holds(self, present: Option<&str>) -> bool {
        match self {
            Precondition::IsNew => present.is_none(),
            Precondition::Matches(known) => {
                present.is_some_and(|tag| known == "*" || known.trim_matches('"') == tag.trim_matches('"'))
            }
        }
    }

    /// Refuses a write that is not based on the present text.
    fn check(self, write: &PlannedWrite, caller: &Caller) -> OperationResult<()> {
        let tag = write.before.as_ref().map(|_| etag(write.changed));
        // A configuration with only a gray release has a tag, but no version for all clients.
        let has_own_tag = matches!(self, Precondition::Matches(known) if known == etag(write.changed));
        if has_own_tag || self.holds(tag.as_deref()) {
            return Ok(());
        }
        let present = text_of(write.before.as_ref());
        let detail = format!(
            "another client has changed `{}` since it was read",
            write.id.shown_key()
        );
        Err(Problem {
            current: Some(CurrentText {
                text: mask_text(present, sees_secrets(caller)).into_owned(),
                etag: tag,
            }),
            diff: Some(unified_diff(
                present,
                text_of(write.after.as_ref()),
                sees_secrets(caller),
            )),
            ..Problem::new(ProblemCode::PreconditionFailed, detail)
        }
        .into())
    }
}

fn config_id(path: &ConfigPath) -> OperationResult<ConfigId> {
    match path {
        ConfigPath::Config(name) => Ok(ConfigId::new(&name.namespace, &name.group, &name.key)?),
        ConfigPath::Rule(key) => Some(ConfigId::of_rule(DEFAULT_NAMESPACE, key)?)
            .filter(ConfigId::is_rule)
            .ok_or_else(|| {
                let expected = "expected `APPLICATION` or `INTERFACE:VERSION:GROUP`, then `.configurators`, \
                            `.condition-router` or `.tag-router`";
                OperationError::field("key", expected)
            }),
    }
}

fn missing(id: &ConfigId) -> OperationError {
    OperationError::not_found(format!(
        "there is no configuration `{}` in the group `{}` of the namespace `{}`",
        id.shown_key(),
        id.group,
        id.namespace
    ))
}

/// A version with this text and the attributes of the present one.
pub(super) fn next_version(present: Option<&Version>, text: String) -> Version {
    let mut attributes = present.map(|version| version.attributes.clone()).unwrap_or_default();
    // That name belongs to the Nacos client that has published the present version.
    attributes.claimed_user.clear();
    Version { text, attributes }
}

fn requested_version(present: Option<&Version>, request: &mut PutConfig) -> Version {
    let mut version = next_version(present, std::mem::take(&mut request.text));
    let attributes = &mut version.attributes;
    let tags = request.tags.as_deref().map(|tags| TextList::split(tags).0.join(","));
    for (attribute, wanted) in [
        (&mut attributes.format, request.format.take()),
        (&mut attributes.description, request.description.take()),
        (&mut attributes.application, request.application.take()),
        (&mut attributes.tags, tags),
    ] {
        if let Some(wanted) = wanted {
            *attribute = wanted;
        }
    }
    version
}

fn gray_write(id: &ConfigId, audience: Audience, version: Option<Version>) -> ConfigWrite {
    ConfigWrite {
        id: id.clone(),
        audience: Some(audience),
        version,
        expected: None,
    }
}

impl Operations {
    /// Lists the configurations that are no rules.
    pub async fn list_configs(self: &Arc<Self>, caller: &Caller, request: ListConfigs) -> OperationResult<ConfigList> {
        let caller = caller.clone();
        self.blocking(move |operations| {
            let state = operations.member.clone_state();
            let words = SearchWords::new(request.q.as_deref());
            let deadline = Instant::now() + CONTENT_SEARCH_TIME;
            let mut complete = true;
            let mut has_words = |id: &ConfigId| {
                if words.occur_in(&format!("{} {} {}", id.namespace, id.group, id.key)) {
                    return true;
                }
                complete &= Instant::now() < deadline;
                if !complete || id.is_protected(&state) {
                    return false;
                }
                let Ok(Some(current)) = Config::read(&state, id).map(|config| config.current) else {
                    return false;
                };
                let Version { text, attributes } = &current.version;
                let text = mask_text(text, sees_secrets(&caller));
                words.occur_in(&format!("{} {} {text}", attributes.tags, attributes.description))
            };
            let mut ids = ConfigId::all_in_use(&state, request.namespace.as_deref());
            ids.retain(|id| {
                let is_in_group = request.group.as_ref().is_none_or(|group| *id.group == **group);
                is_in_group && !id.is_rule() && id.is_visible(&[], &caller) && has_words(id)
            });
            let selected = operations
                .pages(&request)
                .describing(&ids, |id| summarize_config(&state, id, &caller))?;
            Ok(ConfigList {
                page: selected.page,
                configs: selected.rows,
                complete,
            })
        })
        .await
    }

    /// Shows a configuration with its listeners.
    pub async fn get_config(self: &Arc<Self>, caller: &Caller, request: GetConfig) -> OperationResult<api::Config> {
        let (snapshot, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let config = Config::read(&snapshot.state, &id)?;
        if !config.exists() {
            return Err(missing(&id));
        }
        let warnings = match config.version() {
            Some(version) => validation::check_version(&id, version).unwrap_or_else(|error| vec![error.to_string()]),
            None => vec!["only the clients of a gray release get this configuration".to_owned()],
        };
        let masked = |version: Option<&Version>| mask_text(text_of(version), sees_secrets(caller)).into_owned();
        let current = describe_current(&snapshot.state, &config)?;
        drop(snapshot);
        let listeners = self
            .catalog
            .config_listeners(&id)
            .await
            .into_iter()
            .map(|listener| ConfigListener {
                frontend: describe_frontend(listener.frontend),
                address: listener.address,
                current: listener.is_current,
                application: listener.label.application,
                client_version: listener.label.version,
            });
        let gray_addresses = config.gray.iter().find_map(|gray| match &gray.audience {
            Audience::Addresses(addresses) => Some(addresses.clone()),
            Audience::Tag(_) => None,
        });
        Ok(api::Config {
            summary: ConfigSummary {
                name: describe_config_id(&id),
                current,
            },
            text: masked(config.version()),
            etag: etag(config.changed),
            revision: config.changed.0,
            warnings,
            listeners: listeners.collect(),
            gray_addresses,
            gray_text: config
                .gray_like(&BY_ADDRESS)
                .map(|gray| masked(Some(&gray.stored.version))),
        })
    }

    /// Checks and writes a configuration.
    pub async fn put_config(
        self: &Arc<Self>,
        caller: &Caller,
        mut request: PutConfig,
    ) -> OperationResult<WrittenConfig> {
        let (snapshot, id) = self.open_config(caller, &request.config, Access::Read).await?;
        if request.text.is_empty() {
            return Err(OperationError::missing("text"));
        }
        let config = Config::read(&snapshot.state, &id)?;
        let write = PlannedWrite::new(&config, Some(requested_version(config.version(), &mut request)));
        match (&request.if_match, request.if_none_match.as_deref()) {
            (Some(known), _) => Precondition::Matches(known).check(&write, caller)?,
            (None, Some("*")) => Precondition::IsNew.check(&write, caller)?,
            (None, _) if request.dry_run => {}
            (None, _) => {
                let detail = "send the ETag of the text as `If-Match`, or `If-None-Match: *` to create it";
                return Err(OperationError::new(ProblemCode::PreconditionRequired, detail));
            }
        }
        let mut change = PlannedChange::new("write", &id.shown_key(), vec![write]);
        // The clients of a gray release would otherwise keep its text.
        if config.gray_like(&BY_ADDRESS).is_some() {
            change.gray_writes.push(gray_write(&id, BY_ADDRESS, None));
        }
        let options = ChangeOptions::new(request.dry_run, request.revert_after, request.reason);
        let change = self.publish(snapshot, caller, change, &options).await?;
        if !request.dry_run
            && let Err(error) = self.discard_draft(caller, &id).await
        {
            tracing::debug!(%error, "a configuration is published, but its draft stays");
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

    /// Deletes a configuration, and ends its gray releases.
    pub async fn delete_config(
        self: &Arc<Self>,
        caller: &Caller,
        request: DeleteConfig,
    ) -> OperationResult<ChangeResult> {
        let (snapshot, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let config = Config::read(&snapshot.state, &id)?;
        if !config.exists() {
            return Err(missing(&id));
        }
        let write = PlannedWrite::new(&config, None);
        if let Some(known) = &request.if_match {
            Precondition::Matches(known).check(&write, caller)?;
        }
        let options = ChangeOptions::new(request.dry_run, request.revert_after, request.reason);
        let mut change = PlannedChange::new("delete", &id.shown_key(), vec![write]);
        let ends = config
            .gray
            .iter()
            .map(|gray| gray_write(&id, gray.audience.clone(), None));
        change.gray_writes.extend(ends);
        self.publish(snapshot, caller, change, &options).await
    }

    /// Shows a text to the Nacos clients at some addresses first.
    pub async fn start_gray_release(
        self: &Arc<Self>,
        caller: &Caller,
        request: StartGrayRelease,
    ) -> OperationResult<GrayResult> {
        let (snapshot, id) = self.open_config(caller, &request.config, Access::Write).await?;
        let TextList(addresses) = TextList::split(&request.addresses);
        let are_addresses = addresses.iter().all(|address| address.parse::<IpAddr>().is_ok());
        if !are_addresses || !(1..=MAX_GRAY_ADDRESSES).contains(&addresses.len()) {
            return Err(OperationError::field(
                "addresses",
                format_args!("expected 1 to {MAX_GRAY_ADDRESSES} IP addresses"),
            ));
        }
        if request.text.is_empty() {
            return Err(OperationError::missing("text"));
        }
        let version = next_version(Config::read(&snapshot.state, &id)?.version(), request.text);
        let warnings = validation::check_version(&id, &version)?;
        let write = gray_write(&id, Audience::Addresses(addresses), Some(version));
        let revision = self
            .write_gray(snapshot, caller, "gray release", write, request.reason)
            .await?;
        Ok(GrayResult { revision, warnings })
    }

    /// Ends the gray release by address.
    pub async fn end_gray_release(
        self: &Arc<Self>,
        caller: &Caller,
        request: EndGrayRelease,
    ) -> OperationResult<GrayResult> {
        let (snapshot, id) = self.open_config(caller, &request.config, Access::Write).await?;
        if Config::read(&snapshot.state, &id)?.gray_like(&BY_ADDRESS).is_none() {
            return Err(OperationError::not_found(format!(
                "`{}` has no gray release",
                id.shown_key()
            )));
        }
        let write = gray_write(&id, BY_ADDRESS, None);
        let revision = self
            .write_gray(snapshot, caller, "end gray release", write, request.reason)
            .await?;
        Ok(GrayResult {
            revision,
            warnings: Vec::new(),
        })
    }

    async fn write_gray(
        &self,
        snapshot: Snapshot,
        caller: &Caller,
        action: &str,
        write: ConfigWrite,
        reason: Option<String>,
    ) -> OperationResult<i64> {
        let mut plan = ConfigPlan::default();
        plan.add(&snapshot.state, &snapshot.services, Author::Client(caller), &write)?;
        drop(snapshot);
        let note = audit_note(action, &write.id.to_string(), reason.as_deref());
        Ok(self.catalog.commit(Author::Client(caller), note, plan).await?.0)
    }

    /// Finds the configuration of a request, and checks the rights of the caller.
    pub(super) async fn open_config(
        &self,
        caller: &Caller,
        path: &ConfigPath,
        access: Access,
    ) -> OperationResult<(Snapshot, ConfigId)> {
        let id = config_id(path)?;
        let snapshot = self.catalog.snapshot().await?;
        check_rights(&snapshot.state, &snapshot.services, caller, &id, access)?;
        Ok((snapshot, id))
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
        let version = |text: &str, description: &str, tags: &str| Version {
            text: text.into(),
            attributes: ConfigAttributes {
                format: "yaml".into(),
                description: description.into(),
                tags: tags.into(),
                ..ConfigAttributes::default()
            },
        };
        let mut request = PutConfig {
            text: "a: 2".into(),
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
