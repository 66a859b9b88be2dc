//! Changes of rules and configurations: intents, their effect, undo, and the audit log.

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Deserializer, Serialize};

use crate::configs::ConfigName;
use crate::rules::{CallerEffect, RuleChange, ShareEffect};
use crate::{ExportFormat, ListOptions, ListRequest, Message, PointInTime, TextList, TimeSpan};

pub use orana_core::audit::{AuditEvent, RuleTemplateKind};

/// A load balancer of Dubbo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum LoadBalancer {
    /// At random, by weight.
    Random,
    /// In turn, by weight.
    RoundRobin,
    /// The provider with the fewest running calls.
    LeastActive,
    /// The provider that has responded fastest.
    ShortestResponse,
    /// By the first argument.
    ConsistentHash,
}
display_as_name!(LoadBalancer);

/// The timeout of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(untagged, expecting = "expected milliseconds, or a duration such as `2s`")]
pub enum CallTimeout {
    /// In milliseconds.
    Millis(u32),
    /// With a unit.
    Span(TimeSpan),
}

impl std::str::FromStr for CallTimeout {
    type Err = crate::InvalidTime;

    fn from_str(text: &str) -> Result<CallTimeout, crate::InvalidTime> {
        match text.parse() {
            Ok(millis) => Ok(CallTimeout::Millis(millis)),
            Err(_) => text.parse().map(CallTimeout::Span),
        }
    }
}

/// Writes the rules for a rule template. A field that belongs to another template is an error.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ApplyRuleTemplate {
    /// What the operator wants.
    pub template: RuleTemplateKind,
    /// The ids of Dubbo services. Name either this or `application`.
    pub service: Option<TextList>,
    /// An application, for all services that it provides.
    pub application: Option<String>,
    /// The namespace of the services, unless their ids have it.
    pub namespace: Option<NamespaceId>,
    /// Selects instances by `HOST` or `HOST:PORT`.
    pub address: Option<TextList>,
    /// The same as `address`.
    pub addresses: Option<TextList>,
    /// Selects instances by `PARAMETER=VALUE`.
    #[serde(rename = "where")]
    pub condition: Option<String>,
    /// Limits `timeout`, `retries` or `balance` to one method.
    pub method: Option<String>,
    /// From 0 to 1,000,000.
    pub weight: Option<u32>,
    /// From 0 to 100.
    pub percent: Option<u32>,
    /// The load balancer.
    pub balance: Option<LoadBalancer>,
    /// From 1 ms to 1 hour.
    pub timeout: Option<CallTimeout>,
    /// From 0 to 100.
    pub retries: Option<u32>,
    /// Hosts such as `10.0.0.7` or `10.0.1.*`.
    pub allow: Option<TextList>,
    /// Hosts such as `10.0.0.7` or `10.0.1.*`.
    pub deny: Option<TextList>,
    /// The name of the tag.
    pub tag: Option<String>,
    /// A condition on the consumer or the call, such as `method=find`.
    pub when: Option<String>,
    /// A condition on the provider, such as `region=west`.
    pub then: Option<String>,
    /// Whether calls fail if no provider matches a route or a tag.
    pub force: Option<bool>,
    /// Removes the setting instead.
    #[serde(default)]
    pub remove: bool,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// The server undoes the change after this time.
    pub revert_after: Option<TimeSpan>,
    /// A second request with this key within a day writes nothing.
    pub idempotency_key: Option<String>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(ApplyRuleTemplate => ChangeResult, POST "/v1/changes", Json, dry_run(dry_run));

impl ApplyRuleTemplate {
    /// A rule template whose other fields are absent.
    pub fn new(template: RuleTemplateKind) -> ApplyRuleTemplate {
        ApplyRuleTemplate {
            template,
            service: None,
            application: None,
            namespace: None,
            address: None,
            addresses: None,
            condition: None,
            method: None,
            weight: None,
            percent: None,
            balance: None,
            timeout: None,
            retries: None,
            allow: None,
            deny: None,
            tag: None,
            when: None,
            then: None,
            force: None,
            remove: false,
            dry_run: false,
            revert_after: None,
            idempotency_key: None,
            reason: None,
        }
    }
}

/// A change that was made, or that a dry run has planned.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangeResult {
    /// The id for an undo; `null` if nothing was written.
    pub id: Option<String>,
    /// The number of its command, or of the latest one if nothing was written.
    pub revision: Revision,
    /// Whether it was only planned.
    pub dry_run: bool,
    /// When the server undoes it, in milliseconds since the Unix epoch.
    pub revert_at: Option<Timestamp>,
    /// The configurations that it changes.
    pub writes: Vec<ConfigWrite>,
    /// Its effect on consumers; `null` if it changes no rule.
    pub effect: Option<ChangeEffect>,
    /// What may surprise the operator.
    pub warnings: Vec<String>,
    /// The same with codes and arguments.
    #[serde(default)]
    pub validation_warnings: Vec<Message>,
}

/// The change of one configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigWrite {
    /// The configuration.
    #[serde(flatten)]
    pub name: ConfigName,
    /// The value for the next `If-Match`.
    pub etag: String,
    /// The content diff, in the unified format.
    pub diff: String,
    /// Whether the change deletes the configuration.
    pub deleted: bool,
}

/// The effect of changed rules on the registered consumers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangeEffect {
    /// The number of services that the rules concern.
    pub services: usize,
    /// Their providers.
    pub instances: InstanceEffect,
    /// Their consumers.
    pub consumers: ConsumerEffect,
    /// The consumers for which the effect is unknown.
    pub not_evaluated: Vec<UnevaluatedConsumers>,
    /// Before and after, by caller; at most 50 rows. Those that lose their providers come first.
    #[serde(default)]
    pub callers: Vec<CallerEffect>,
    /// If weights change: the shares at the first consumer that uses them; at most 50 rows.
    #[serde(default)]
    pub shares: Vec<ShareEffect>,
}

/// The providers that remain after a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InstanceEffect {
    /// The number of listed instances.
    pub of: usize,
    /// Of each service, the instances of the consumer with the shortest list that is not empty.
    pub remain: usize,
}

/// The consumers that a change affects.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConsumerEffect {
    /// The number of consumers whose calls were tried.
    pub evaluated: usize,
    /// Those whose providers, weights or settings change.
    pub affected: usize,
    /// Those that lose their last provider.
    pub without_provider: usize,
    /// The first of the latter, as `APPLICATION@HOST`.
    pub names: Vec<String>,
}

/// Why a dry run did not evaluate a consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum UnevaluatedReason {
    /// The consumer runs Dubbo 2.6, which reads only copies of service rules.
    OldDubbo,
    /// The dry run reached its limit of consumers or time.
    Limit,
    /// A route depends on the consumer's application, which is unknown.
    Unnamed,
}
display_as_name!(UnevaluatedReason);

/// Consumers whose calls a dry run has not tried.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UnevaluatedConsumers {
    /// The reason.
    pub why: String,
    /// The reason as a code.
    pub code: UnevaluatedReason,
    /// Their number.
    pub count: usize,
}

/// Whether a request had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum AuditResult {
    /// It was carried out.
    Done,
    /// It was rejected.
    Rejected,
}
display_as_name!(AuditResult);

/// An entry of the audit log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AuditEntry {
    /// The revision as a string; the id of a change.
    pub id: String,
    /// The number of the command.
    pub revision: Revision,
    /// Milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// `null` for an anonymous client, and for the server.
    pub user: Option<String>,
    /// The protocol of the client.
    pub protocol: Option<String>,
    /// The address of the client.
    pub client: Option<String>,
    /// The session of a ZooKeeper client.
    pub session: Option<String>,
    /// What happened, with structured fields. Programs should use this instead of `action` and `subject`.
    #[serde(default, deserialize_with = "known_event")]
    pub event: Option<AuditEvent>,
    /// The event's verb for display and search, such as `write`, `drain` or `add user`.
    pub action: String,
    /// The object of the action, for display and search.
    pub subject: String,
    /// The namespaces that it concerns; empty if it concerns the server as a whole.
    pub namespaces: Vec<NamespaceId>,
    /// The reason that the client has given, or that of the rejection.
    pub reason: Option<String>,
    /// Whether it had an effect.
    pub result: AuditResult,
    /// The configurations that it has written. A page of a list names only the first 50; the change itself, an export
    /// and the stream name all of them.
    pub configs: Vec<ConfigName>,
    /// The number of configurations that it has written.
    #[serde(default)]
    pub config_count: usize,
    /// Whether one of the first 50 was new.
    #[serde(default)]
    pub created: bool,
    /// The changed values, as `OLD -> NEW`. Secrets are masked for all users.
    pub change: Option<String>,
    /// The same values as in `change`, with structured fields.
    #[serde(default)]
    pub changed_values: Vec<ValueChange>,
    /// What it has changed in its first rule, if that can be said briefly.
    pub clauses: Option<RuleChange>,
}

/// One item in the summary of a change. Secrets are masked, and long text ends with an ellipsis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum ValueChange {
    /// Lines were only added.
    Added {
        /// The first added lines, separated by commas.
        new: String,
    },
    /// Lines were only removed.
    Removed {
        /// The first removed lines, separated by commas.
        old: String,
    },
    /// The value of a secret changed.
    Secret {
        /// The name of the property.
        name: String,
    },
    /// The value of a property changed.
    Value {
        /// The name of the property.
        name: String,
        /// The previous value.
        old: String,
        /// The new value.
        new: String,
    },
    /// Lines were replaced with lines that do not set the same properties.
    Lines {
        /// The first removed lines, separated by commas.
        old: String,
        /// The first added lines, separated by commas.
        new: String,
    },
}

/// Reads an event that this version does not know as `None`, so that an older client can still show the text of a
/// newer server's entries.
pub(crate) fn known_event<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<AuditEvent>, D::Error> {
    let json = serde_json::Value::deserialize(deserializer)?;
    Ok(serde_json::from_value(json).ok())
}

/// Lists changes and rejections, the newest one first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListAudit {
    /// Words that must all occur in the entry or in its changed lines.
    pub q: Option<String>,
    /// With `false`, `q` is searched only in the changed lines of rules, which is much faster.
    pub lines: Option<bool>,
    /// Only entries that concern this namespace.
    pub namespace: Option<NamespaceId>,
    /// `false` leaves out the mappings and metadata that Dubbo applications write automatically.
    pub routine: Option<bool>,
    /// `true` leaves out the entries that changed no config or rule.
    pub configs: Option<bool>,
    /// The earliest time.
    pub from: Option<PointInTime>,
    /// The latest time.
    pub to: Option<PointInTime>,
    /// Only entries with a lower revision: the `next` of the previous page.
    pub before: Option<Revision>,
    /// The most entries; 50 if absent.
    pub size: Option<u32>,
    /// Responds with a file of all entries instead of a page.
    pub format: Option<ExportFormat>,
}

impl ListRequest for ListAudit {
    fn options(&self) -> ListOptions {
        ListOptions {
            size: self.size,
            wants_all_rows: self.format.is_some(),
            ..ListOptions::default()
        }
    }

    fn format_mut(&mut self) -> &mut Option<ExportFormat> {
        &mut self.format
    }
}
endpoint!(ListAudit => AuditLog, GET "/v1/audit", Query);

/// A page of the audit log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AuditLog {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The value of `before` for the following page.
    pub next: Option<Revision>,
    /// The rows.
    pub entries: Vec<AuditEntry>,
}

/// Shows one change with its differences.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetChange {
    /// The id of the change.
    #[serde(skip)]
    pub id: String,
}
endpoint!(GetChange => ChangeDetails, GET "/v1/changes/{id}", Query, path(id));

/// One change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangeDetails {
    /// Its entry in the audit log.
    #[serde(flatten)]
    pub entry: AuditEntry,
    /// Its differences, as far as the history still has them.
    pub writes: Vec<ConfigWrite>,
    /// When the server undoes it, in milliseconds since the Unix epoch.
    pub revert_at: Option<Timestamp>,
}

/// Writes the previous versions again, with their attributes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct UndoChange {
    /// The id of the change.
    #[serde(skip)]
    pub id: String,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(UndoChange => ChangeResult, POST "/v1/changes/{id}/undo", Json, path(id), dry_run(dry_run));

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_from_a_newer_server_does_not_fail_the_response() {
        let known = known_event(json!({"site_added": {"site": "west"}})).unwrap();
        assert_eq!(known, Some(AuditEvent::SiteAdded { site: "west".into() }));
        assert_eq!(known_event(json!({"site_renamed": {"site": "west"}})).unwrap(), None);
    }
}
