//! Bounds the size of an event. Clients choose most of its names, and a ZooKeeper path alone can be a megabyte long.

use crate::NamespaceId;

use super::{AuditEvent, AuditedInstance, AuditedService, ConfigName, RoutingChange};

const MAX_TEXT_BYTES: usize = 1024;
/// The number of items that an event keeps of each list.
pub const MAX_LIST_ITEMS: usize = 32;

impl AuditEvent {
    /// Cuts each string to 1,024 bytes followed by an ellipsis, and each list to its first 32 items.
    pub fn truncate(&mut self) {
        match self {
            Self::ConfigPublished(config)
            | Self::ConfigRolledBack(config)
            | Self::ConfigRestored(config)
            | Self::RolloutChanged { config, .. }
            | Self::RolloutCompleted(config)
            | Self::RuleEnabled(config)
            | Self::RuleDisabled(config) => truncate_config(config),
            Self::ConfigNodeWritten { path }
            | Self::ConfigNodeDeleted { path }
            | Self::MetadataCopied { path }
            | Self::AclSet { path } => truncate_text(path),
            Self::ConfigsExported { namespace }
            | Self::NamespaceCreated { namespace }
            | Self::NamespaceUpdated { namespace }
            | Self::NamespaceDeleted { namespace } => truncate_namespace(namespace),
            Self::DrainStarted(drain) | Self::DrainEnded(drain) | Self::DrainDenied(drain) => {
                truncate_text(&mut drain.address);
                drain.namespace.iter_mut().for_each(truncate_namespace);
            }
            Self::InstanceAdded(instance)
            | Self::InstanceRemoved(instance)
            | Self::InstanceEnabled(instance)
            | Self::InstanceDisabled(instance)
            | Self::InstanceUpdated(instance) => truncate_instance(instance),
            Self::ServiceUpdated(service) | Self::ServiceRemoved(service) | Self::ServiceRetired(service) => {
                truncate_service(service)
            }
            Self::ProblemMuted(problem) | Self::ProblemUnmuted(problem) => {
                truncate_text(&mut problem.subject);
                problem.namespace.iter_mut().for_each(truncate_namespace);
            }
            Self::RolloutPolicyChanged { namespace, .. } => truncate_namespace(namespace),
            Self::GateChanged { namespace, service, .. } | Self::ProbePolicyChanged { namespace, service, .. } => {
                truncate_namespace(namespace);
                service.iter_mut().for_each(truncate_text);
            }
            Self::WebhookAdded { name } | Self::WebhookRemoved { name } => truncate_text(name),
            Self::MigrationStep { step } => truncate_text(step),
            Self::SiteAdded { site }
            | Self::SiteUpdated { site }
            | Self::SiteRemoved { site }
            | Self::FollowerForgotten { site } => truncate_text(site),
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
            | Self::TokenRemoved(account) => {
                truncate_text(&mut account.name);
                truncate_text(&mut account.role);
            }
            Self::ConfigsDeleted(configs) => truncate_list(configs, truncate_config),
            Self::ConfigsImported { namespace } => namespace.iter_mut().for_each(truncate_namespace),
            Self::ConfigsCloned { from, to } => {
                truncate_namespace(from);
                truncate_namespace(to);
            }
            Self::RuleTemplateApplied {
                application, services, ..
            } => {
                application.iter_mut().for_each(truncate_text);
                truncate_list(services, truncate_service);
            }
            Self::ChangeUndone(change) | Self::ChangeReverted(change) => {
                truncate_list(&mut change.configs, truncate_config)
            }
            Self::MethodCalled { instance, method } => {
                truncate_instance(instance);
                truncate_text(method);
            }
            Self::SuspectsReleased { service, namespace } => {
                service.iter_mut().for_each(truncate_service);
                namespace.iter_mut().for_each(truncate_namespace);
            }
            Self::SitePolicySet { services, .. } => truncate_list(services, truncate_service),
            Self::LoggedIn { account, .. } => truncate_text(account),
            Self::LoginFailed { account, .. } => account.iter_mut().for_each(truncate_text),
            Self::StatsImported { source } => truncate_text(source),
            Self::RequestDenied { operation, resource } => {
                truncate_text(operation);
                truncate_text(resource);
            }
            Self::RoutingChanged { changes, .. } => truncate_list(changes, truncate_routing_change),
            Self::RevertFailed { .. } | Self::BackupStarted { .. } => {}
        }
    }
}

fn truncate_text(text: &mut String) {
    if text.len() > MAX_TEXT_BYTES {
        text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
        text.push('…');
        text.shrink_to_fit();
    }
}

/// A denied request can name any namespace, including an invalid one.
fn truncate_namespace(namespace: &mut NamespaceId) {
    let mut name = namespace.to_string();
    truncate_text(&mut name);
    *namespace = NamespaceId::from_stored(&name);
}

fn truncate_list<T>(items: &mut Vec<T>, truncate_item: fn(&mut T)) {
    items.truncate(MAX_LIST_ITEMS);
    items.iter_mut().for_each(truncate_item);
}

fn truncate_config(config: &mut ConfigName) {
    truncate_namespace(&mut config.namespace);
    truncate_text(&mut config.group);
    truncate_text(&mut config.data_id);
}

fn truncate_service(service: &mut AuditedService) {
    truncate_text(&mut service.id);
    truncate_text(&mut service.name);
    truncate_namespace(&mut service.namespace);
}

fn truncate_instance(instance: &mut AuditedInstance) {
    truncate_service(&mut instance.service);
    truncate_text(&mut instance.address);
}

fn truncate_routing_change(change: &mut RoutingChange) {
    truncate_namespace(&mut change.namespace);
    truncate_text(&mut change.path);
    truncate_text(&mut change.interface);
    truncate_text(&mut change.value);
}
