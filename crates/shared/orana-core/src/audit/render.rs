//! Renders events as English text for the CLI, exports, logs and full-text search. Code must match on the event
//! instead of comparing or parsing this text.

use std::fmt;

use super::{AuditEvent, AuditedService, ConfigName, RoutingChange, SitePolicy};

impl AuditEvent {
    /// Returns a short verb phrase, such as `drain` or `add user`.
    pub fn action(&self) -> &str {
        match self {
            Self::ConfigPublished(_) | Self::ConfigNodeWritten { .. } => "write",
            Self::ConfigsDeleted(_) | Self::ConfigNodeDeleted { .. } => "delete",
            Self::ConfigRolledBack(_) => "roll back",
            Self::ConfigRestored(_) => "restore",
            Self::ConfigsImported { .. } => "import",
            Self::ConfigsCloned { .. } => "clone",
            Self::ConfigsExported { .. } => "export",
            Self::RolloutChanged { step, .. } => step.action(),
            Self::RolloutCompleted(_) => "complete rollout",
            Self::RolloutPolicyChanged { deleted: false, .. } => "set rollout policy",
            Self::RolloutPolicyChanged { deleted: true, .. } => "delete rollout policy",
            Self::GateChanged { deleted: false, .. } => "set readiness gate",
            Self::GateChanged { deleted: true, .. } => "delete readiness gate",
            Self::ProbePolicyChanged { deleted: false, .. } => "set probe policy",
            Self::ProbePolicyChanged { deleted: true, .. } => "delete probe policy",
            Self::RuleEnabled(_) => "enable rule",
            Self::RuleDisabled(_) => "disable rule",
            Self::ChangeUndone(_) => "undo",
            Self::ChangeReverted(_) | Self::RevertFailed { .. } => "revert",
            Self::DrainStarted(_) | Self::DrainDenied(_) => "drain",
            Self::DrainEnded(_) => "end drain",
            Self::InstanceAdded(_) => "add instance",
            Self::InstanceRemoved(_) => "remove instance",
            Self::InstanceEnabled(_) => "enable instance",
            Self::InstanceDisabled(_) => "disable instance",
            Self::InstanceUpdated(_) => "change instance",
            Self::MethodCalled { .. } => "call",
            Self::ServiceUpdated(_) => "change service",
            Self::ServiceRemoved(_) => "remove service",
            Self::ServiceRetired(_) => "retire service",
            Self::ProblemMuted(_) => "mute problem",
            Self::ProblemUnmuted(_) => "unmute problem",
            Self::WebhookAdded { .. } => "add webhook",
            Self::WebhookRemoved { .. } => "remove webhook",
            Self::SuspectsReleased { .. } => "release suspects",
            Self::NamespaceCreated { .. } => "create namespace",
            Self::NamespaceUpdated { .. } => "change namespace",
            Self::NamespaceDeleted { .. } => "delete namespace",
            Self::MigrationStep { .. } => "migrate",
            Self::SiteAdded { .. } => "add site",
            Self::SiteUpdated { .. } => "change site",
            Self::SiteRemoved { .. } => "remove site",
            Self::FollowerForgotten { .. } => "forget follower",
            Self::MetadataCopied { .. } => "copy metadata",
            Self::LoggedIn { .. } | Self::LoginFailed { .. } => "log in",
            Self::PasswordChanged(_) => "change password",
            Self::SetupCompleted(_) => "set up",
            Self::UserAdded(_) => "add user",
            Self::UserUpdated(_) => "change user",
            Self::UserRemoved(_) => "remove user",
            Self::ServiceAccountAdded(_) => "add service account",
            Self::ServiceAccountUpdated(_) => "change service account",
            Self::ServiceAccountRemoved(_) => "remove service account",
            Self::GroupAdded(_) => "add group",
            Self::GroupUpdated(_) => "change group",
            Self::GroupRemoved(_) => "remove group",
            Self::TokenAdded(_) => "add token",
            Self::TokenRemoved(_) => "remove token",
            Self::AclSet { .. } => "set ACL",
            Self::BackupStarted { .. } => "back up",
            Self::StatsImported { .. } => "import stats",
            Self::RuleTemplateApplied { template, .. } => template.name(),
            Self::SitePolicySet { policy, .. } => match policy {
                SitePolicy::Fallback => "site policy fallback",
                SitePolicy::Both => "site policy both",
                SitePolicy::Local => "site policy local",
            },
            Self::RequestDenied { operation, .. } => operation,
            Self::RoutingChanged { changes, .. } => match &changes[..] {
                [first, rest @ ..] if rest.iter().all(|change| change.kind == first.kind) => first.kind.action(),
                _ => "change routing",
            },
        }
    }

    /// Returns the object of the action, such as `10.0.0.7:8080 of shop`.
    pub fn subject(&self) -> String {
        match self {
            Self::ConfigPublished(config)
            | Self::ConfigRolledBack(config)
            | Self::ConfigRestored(config)
            | Self::RuleEnabled(config)
            | Self::RuleDisabled(config) => config.data_id.clone(),
            Self::RolloutChanged { config, .. } | Self::RolloutCompleted(config) => {
                format!("{}/{}/{}", config.namespace, config.group, config.data_id)
            }
            Self::ConfigsExported { namespace }
            | Self::NamespaceCreated { namespace }
            | Self::NamespaceUpdated { namespace }
            | Self::RolloutPolicyChanged { namespace, .. }
            | Self::NamespaceDeleted { namespace } => namespace.to_string(),
            Self::GateChanged { namespace, service, .. } | Self::ProbePolicyChanged { namespace, service, .. } => {
                service.as_deref().unwrap_or(namespace).to_owned()
            }
            Self::DrainStarted(drain) | Self::DrainEnded(drain) | Self::DrainDenied(drain) => drain.to_string(),
            Self::InstanceAdded(instance)
            | Self::InstanceRemoved(instance)
            | Self::InstanceEnabled(instance)
            | Self::InstanceDisabled(instance)
            | Self::InstanceUpdated(instance) => format!("{} of {}", instance.address, instance.service.id),
            Self::ServiceUpdated(service) | Self::ServiceRemoved(service) | Self::ServiceRetired(service) => {
                service.id.clone()
            }
            Self::ProblemMuted(problem) | Self::ProblemUnmuted(problem) => {
                format!("{} ({})", problem.subject, problem.kind)
            }
            Self::WebhookAdded { name } | Self::WebhookRemoved { name } => name.clone(),
            Self::MigrationStep { step } => step.clone(),
            Self::SiteAdded { site }
            | Self::SiteUpdated { site }
            | Self::SiteRemoved { site }
            | Self::FollowerForgotten { site } => site.clone(),
            Self::PasswordChanged(account)
            | Self::SetupCompleted(account)
            | Self::UserAdded(account)
            | Self::UserUpdated(account)
            | Self::UserRemoved(account)
            | Self::ServiceAccountAdded(account)
            | Self::ServiceAccountUpdated(account)
            | Self::ServiceAccountRemoved(account)
            | Self::GroupAdded(account)
            | Self::GroupUpdated(account)
            | Self::GroupRemoved(account)
            | Self::TokenAdded(account)
            | Self::TokenRemoved(account) => format!("{} ({})", account.name, account.role),
            Self::ConfigsDeleted(configs) => join_data_ids(configs),
            Self::ConfigNodeWritten { path } | Self::ConfigNodeDeleted { path } => {
                path.rsplit('/').next().unwrap_or_default().to_owned()
            }
            Self::ConfigsImported { namespace } => namespace.as_deref().unwrap_or("all namespaces").to_owned(),
            Self::ConfigsCloned { from, to } => format!("{from} → {to}"),
            Self::RuleTemplateApplied {
                application, services, ..
            } => application.clone().unwrap_or_else(|| join_service_ids(services)),
            Self::ChangeUndone(change) | Self::ChangeReverted(change) => join_data_ids(&change.configs),
            Self::RevertFailed { revision } => revision.to_string(),
            Self::MethodCalled { instance, method } => {
                format!("{} {method} at {}", instance.service.id, instance.address)
            }
            Self::SuspectsReleased { service, .. } => match service {
                Some(service) => service.id.clone(),
                None => "all services".to_owned(),
            },
            Self::SitePolicySet { services, .. } => join_service_ids(services),
            Self::MetadataCopied { path } | Self::AclSet { path } => path.clone(),
            Self::LoggedIn { account, .. } => account.clone(),
            Self::LoginFailed { account, .. } => account.clone().unwrap_or_default(),
            Self::BackupStarted { revision } => format!("up to revision {revision}"),
            Self::StatsImported { source } => source.clone(),
            Self::RequestDenied { resource, .. } => resource.clone(),
            Self::RoutingChanged { changes, count } => join_routing_changes(changes, *count),
        }
    }
}

impl fmt::Display for AuditEvent {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.action(), self.subject())
    }
}

fn join_data_ids(configs: &[ConfigName]) -> String {
    let data_ids: Vec<&str> = configs.iter().map(|config| config.data_id.as_str()).collect();
    data_ids.join(", ")
}

fn join_service_ids(services: &[AuditedService]) -> String {
    let ids: Vec<&str> = services.iter().map(|service| service.id.as_str()).collect();
    ids.join(", ")
}

fn join_routing_changes(changes: &[RoutingChange], count: u64) -> String {
    let describe = |change: &RoutingChange| format!("{} of {}", change.value, change.interface);
    let listed = Vec::from_iter(changes.iter().map(describe)).join(", ");
    match count.saturating_sub(changes.len() as u64) {
        0 => listed,
        omitted => format!("{listed} and {omitted} more"),
    }
}
