//! The events of the audit log. The state machine stores the same type that the API returns, so no layer has to
//! recover an event's meaning from text.
//!
//! The matches that choose an event's category, namespace, undo and wording have no wildcard arm. A new event
//! therefore does not compile until each of those decisions is made.

mod render;
mod subjects;
#[cfg(test)]
mod tests;
mod truncate;

use serde::{Deserialize, Serialize};

use crate::{NamespaceId, Revision};

pub use self::subjects::{
    AuditedAccount, AuditedInstance, AuditedProblem, AuditedService, ConfigName, DrainId, LoginMethod, RolloutStep,
    RoutingChange, RoutingChangeKind, RuleTemplateKind, SitePolicy, UndoneChange,
};
pub use self::truncate::MAX_LIST_ITEMS;

/// What an audit log entry records. In JSON, it is an object whose only key is the name of the event.
// The log and snapshots encode variants and fields by position, so add new variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum AuditEvent {
    /// A configuration was created or updated.
    ConfigPublished(ConfigName),
    /// One or more configurations were deleted.
    ConfigsDeleted(Vec<ConfigName>),
    /// A configuration was rolled back to an earlier version.
    ConfigRolledBack(ConfigName),
    /// A deleted configuration was restored from its history.
    ConfigRestored(ConfigName),
    /// A client wrote a configuration directly to the ZooKeeper tree.
    ConfigNodeWritten {
        /// The path of the node.
        path: String,
    },
    /// A client deleted or emptied a configuration directly in the ZooKeeper tree.
    ConfigNodeDeleted {
        /// The path of the node.
        path: String,
    },
    /// Configurations were imported from files or a database dump.
    ConfigsImported {
        /// The target namespace, unless the files specified their own namespaces.
        namespace: Option<NamespaceId>,
    },
    /// Configurations were copied to another namespace or group.
    ConfigsCloned {
        /// The source namespace.
        from: NamespaceId,
        /// The target namespace.
        to: NamespaceId,
    },
    /// Configurations were exported.
    ConfigsExported {
        /// The ID of the namespace.
        namespace: NamespaceId,
    },
    /// Rules were written from a template.
    RuleTemplateApplied {
        /// The kind of template.
        template: RuleTemplateKind,
        /// The application, if the operator selected the services by application.
        application: Option<String>,
        /// The services that the operator specified; empty if `application` is set.
        services: Vec<AuditedService>,
    },
    /// A rule was enabled.
    RuleEnabled(ConfigName),
    /// A rule was disabled.
    RuleDisabled(ConfigName),
    /// An operator undid an earlier change.
    ChangeUndone(UndoneChange),
    /// The server undid a temporary change when it expired.
    ChangeReverted(UndoneChange),
    /// The server could not undo an expired temporary change.
    RevertFailed {
        /// The revision of the temporary change.
        revision: Revision,
    },
    /// An address or the whole site was drained.
    DrainStarted(DrainId),
    /// A drain was ended by an operator or by the server.
    DrainEnded(DrainId),
    /// A drain failed a safety or permission check.
    DrainDenied(DrainId),
    /// An operator registered a persistent instance.
    InstanceAdded(AuditedInstance),
    /// An operator deregistered a persistent instance.
    InstanceRemoved(AuditedInstance),
    /// An instance was enabled.
    InstanceEnabled(AuditedInstance),
    /// An instance was disabled.
    InstanceDisabled(AuditedInstance),
    /// The weight, metadata or health check of an instance was changed.
    InstanceUpdated(AuditedInstance),
    /// An operator made a test call.
    MethodCalled {
        /// The provider that was called.
        instance: AuditedInstance,
        /// The name of the method.
        method: String,
    },
    /// The settings of a service were changed.
    ServiceUpdated(AuditedService),
    /// A service without instances was removed.
    ServiceRemoved(AuditedService),
    /// An operator took suspect providers out of the instance lists.
    SuspectsReleased {
        /// The service, if the request was limited to one.
        service: Option<AuditedService>,
        /// The namespace, if the request specified one.
        namespace: Option<NamespaceId>,
    },
    /// A namespace was created.
    NamespaceCreated {
        /// The ID of the namespace.
        namespace: NamespaceId,
    },
    /// The name or description of a namespace was changed.
    NamespaceUpdated {
        /// The ID of the namespace.
        namespace: NamespaceId,
    },
    /// A namespace was deleted.
    NamespaceDeleted {
        /// The ID of the namespace.
        namespace: NamespaceId,
    },
    /// This site started to follow another site.
    SiteAdded {
        /// The name of the other site.
        site: String,
    },
    /// The link to another site was changed.
    SiteUpdated {
        /// The name of the other site.
        site: String,
    },
    /// The link to another site was removed.
    SiteRemoved {
        /// The name of the other site.
        site: String,
    },
    /// Drains stopped waiting for a site that used to follow this one.
    FollowerForgotten {
        /// The name of the other site.
        site: String,
    },
    /// The site policy of one or more services was changed.
    SitePolicySet {
        /// The new policy.
        policy: SitePolicy,
        /// The affected services, which are all in one namespace.
        services: Vec<AuditedService>,
    },
    /// The server copied Dubbo metadata from another site.
    MetadataCopied {
        /// The path of the node.
        path: String,
    },
    /// A client logged in.
    LoggedIn {
        /// The name of the user or token.
        account: String,
        /// How the client authenticated.
        method: LoginMethod,
        /// Whether the secret crossed a network without TLS.
        plaintext: bool,
    },
    /// A login was rejected.
    LoginFailed {
        /// The user, if it exists. An unknown name is not recorded, because it may be a mistyped password.
        account: Option<String>,
        /// If the client has sent a token: the ID that it has, or had before it was revoked.
        token: Option<String>,
    },
    /// A user changed their own password.
    PasswordChanged(AuditedAccount),
    /// The first administrator was created, or an administrator was reset with the setup secret.
    SetupCompleted(AuditedAccount),
    /// A user was created.
    UserAdded(AuditedAccount),
    /// The permissions or credentials of a user were changed.
    UserUpdated(AuditedAccount),
    /// A user was removed.
    UserRemoved(AuditedAccount),
    /// A service account was created.
    ServiceAccountAdded(AuditedAccount),
    /// The permissions of a service account were changed.
    ServiceAccountUpdated(AuditedAccount),
    /// A service account was deleted.
    ServiceAccountRemoved(AuditedAccount),
    /// A service account got a second token.
    TokenAdded(AuditedAccount),
    /// One of the two tokens of a service account was revoked.
    TokenRemoved(AuditedAccount),
    /// A ZooKeeper client changed the ACL of a node.
    AclSet {
        /// The path of the node.
        path: String,
    },
    /// A member started to send a backup to a client.
    BackupStarted {
        /// The last revision that the backup contains.
        revision: Revision,
    },
    /// Node counters, versions or timestamps were imported.
    StatsImported {
        /// The registry that they were imported from.
        source: String,
    },
    /// A request failed a permission check.
    RequestDenied {
        /// What the client attempted, such as `write` or an HTTP method. For display only.
        operation: String,
        /// The path or name in the request. For display only.
        resource: String,
    },
    /// A client changed rule URLs, such as `override://` and `route://`, or the mappings of interfaces.
    RoutingChanged {
        /// The first 32 changes, starting with those of rules.
        changes: Vec<RoutingChange>,
        /// The number of all changes.
        count: u64,
    },
    /// A group of an identity provider got role bindings.
    GroupAdded(AuditedAccount),
    /// The role bindings of a group were changed.
    GroupUpdated(AuditedAccount),
    /// The role bindings of a group were removed.
    GroupRemoved(AuditedAccount),
    /// A problem was muted.
    ProblemMuted(AuditedProblem),
    /// The mute of a problem, or the retirement of its service, was ended.
    ProblemUnmuted(AuditedProblem),
    /// A service that was shut down on purpose no longer counts as down.
    ServiceRetired(AuditedService),
    /// A webhook target was created.
    WebhookAdded {
        /// The name of the target.
        name: String,
    },
    /// A webhook target was deleted.
    WebhookRemoved {
        /// The name of the target.
        name: String,
    },
    /// A staged rollout took a step other than its completion.
    RolloutChanged {
        /// The config.
        config: ConfigName,
        /// What happened.
        step: RolloutStep,
    },
    /// A staged rollout published its content to all clients.
    RolloutCompleted(ConfigName),
    /// The default rollout policy of a namespace was set or deleted.
    RolloutPolicyChanged {
        /// The ID of the namespace.
        namespace: NamespaceId,
        /// Whether it was deleted.
        deleted: bool,
    },
    /// A readiness gate was set or deleted.
    GateChanged {
        /// The ID of the namespace.
        namespace: NamespaceId,
        /// The name of the service, unless the gate is that of the whole namespace.
        service: Option<String>,
        /// Whether it was deleted.
        deleted: bool,
    },
    /// A probe policy was set or deleted.
    ProbePolicyChanged {
        /// The ID of the namespace.
        namespace: NamespaceId,
        /// The name of the service, unless the policy is that of the whole namespace.
        service: Option<String>,
        /// Whether it was deleted.
        deleted: bool,
    },
    /// A step of a migration from Nacos was requested.
    MigrationStep {
        /// As the command names it, such as `start` or `move 10%`.
        step: String,
    },
}

/// The part of the audit log that stores an event. Each has its own size limit, so that a flood of events in one
/// category cannot evict those of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditCategory {
    /// Operations on configurations, rules, services, namespaces and sites.
    Change,
    /// Changes to the mappings of interfaces. A large deployment or a migration causes thousands of them.
    Mapping,
    /// Operations that only administrators can perform.
    Administration,
    /// Changes to ZooKeeper ACLs.
    Acl,
    /// Successful logins and password changes.
    Login,
    /// Rejected logins.
    FailedLogin,
    /// All other rejected operations.
    Rejection,
}

/// How to reverse an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UndoAction<'a> {
    /// Restore the previous versions of the configurations that the entry lists.
    RestoreVersions,
    /// End this drain.
    EndDrain(&'a DrainId),
}

impl AuditEvent {
    /// Returns the part of the audit log that stores this event.
    pub fn category(&self) -> AuditCategory {
        match self {
            Self::ConfigPublished(_)
            | Self::ConfigsDeleted(_)
            | Self::ConfigRolledBack(_)
            | Self::ConfigRestored(_)
            | Self::ConfigNodeWritten { .. }
            | Self::ConfigNodeDeleted { .. }
            | Self::ConfigsImported { .. }
            | Self::ConfigsCloned { .. }
            | Self::ConfigsExported { .. }
            | Self::RuleTemplateApplied { .. }
            | Self::RuleEnabled(_)
            | Self::RuleDisabled(_)
            | Self::ChangeUndone(_)
            | Self::ChangeReverted(_)
            | Self::DrainStarted(_)
            | Self::DrainEnded(_)
            | Self::InstanceAdded(_)
            | Self::InstanceRemoved(_)
            | Self::InstanceEnabled(_)
            | Self::InstanceDisabled(_)
            | Self::InstanceUpdated(_)
            | Self::MethodCalled { .. }
            | Self::ServiceUpdated(_)
            | Self::ServiceRemoved(_)
            | Self::SuspectsReleased { .. }
            | Self::NamespaceCreated { .. }
            | Self::NamespaceUpdated { .. }
            | Self::NamespaceDeleted { .. }
            | Self::SiteAdded { .. }
            | Self::SiteUpdated { .. }
            | Self::SiteRemoved { .. }
            | Self::FollowerForgotten { .. }
            | Self::SitePolicySet { .. }
            | Self::ProblemMuted(_)
            | Self::ProblemUnmuted(_)
            | Self::ServiceRetired(_)
            | Self::RolloutChanged { .. }
            | Self::RolloutCompleted(_)
            | Self::RolloutPolicyChanged { .. }
            | Self::GateChanged { .. }
            | Self::ProbePolicyChanged { .. }
            | Self::MetadataCopied { .. } => AuditCategory::Change,
            Self::SetupCompleted(_)
            | Self::UserAdded(_)
            | Self::UserUpdated(_)
            | Self::UserRemoved(_)
            | Self::ServiceAccountAdded(_)
            | Self::ServiceAccountUpdated(_)
            | Self::ServiceAccountRemoved(_)
            | Self::GroupAdded(_)
            | Self::GroupUpdated(_)
            | Self::GroupRemoved(_)
            | Self::TokenAdded(_)
            | Self::TokenRemoved(_)
            | Self::MigrationStep { .. }
            | Self::WebhookAdded { .. }
            | Self::WebhookRemoved { .. }
            | Self::BackupStarted { .. }
            | Self::StatsImported { .. } => AuditCategory::Administration,
            Self::RoutingChanged { changes, .. } if changes.iter().all(|change| change.kind.is_mapping()) => {
                AuditCategory::Mapping
            }
            Self::RoutingChanged { .. } => AuditCategory::Change,
            Self::AclSet { .. } => AuditCategory::Acl,
            Self::LoggedIn { .. } | Self::PasswordChanged(_) => AuditCategory::Login,
            Self::LoginFailed { .. } => AuditCategory::FailedLogin,
            Self::RevertFailed { .. } | Self::DrainDenied(_) | Self::RequestDenied { .. } => AuditCategory::Rejection,
        }
    }

    /// Returns whether the operation was rejected and had no effect.
    pub fn is_rejection(&self) -> bool {
        matches!(self.category(), AuditCategory::FailedLogin | AuditCategory::Rejection)
    }

    /// Returns how to reverse this event, or `None` if it cannot be undone.
    pub fn undo(&self) -> Option<UndoAction<'_>> {
        match self {
            Self::ConfigPublished(_)
            | Self::ConfigsDeleted(_)
            | Self::ConfigRolledBack(_)
            | Self::ConfigRestored(_)
            | Self::ConfigNodeWritten { .. }
            | Self::ConfigNodeDeleted { .. }
            | Self::ConfigsImported { .. }
            | Self::ConfigsCloned { .. }
            | Self::RuleTemplateApplied { .. }
            | Self::RuleEnabled(_)
            | Self::RuleDisabled(_)
            | Self::ChangeUndone(_)
            | Self::ChangeReverted(_)
            | Self::RolloutCompleted(_)
            | Self::MetadataCopied { .. } => Some(UndoAction::RestoreVersions),
            Self::DrainStarted(drain) => Some(UndoAction::EndDrain(drain)),
            Self::ConfigsExported { .. }
            | Self::RoutingChanged { .. }
            | Self::RolloutChanged { .. }
            | Self::RolloutPolicyChanged { .. }
            | Self::GateChanged { .. }
            | Self::ProbePolicyChanged { .. }
            | Self::RevertFailed { .. }
            | Self::DrainEnded(_)
            | Self::DrainDenied(_)
            | Self::InstanceAdded(_)
            | Self::InstanceRemoved(_)
            | Self::InstanceEnabled(_)
            | Self::InstanceDisabled(_)
            | Self::InstanceUpdated(_)
            | Self::MethodCalled { .. }
            | Self::ServiceUpdated(_)
            | Self::ServiceRemoved(_)
            | Self::ServiceRetired(_)
            | Self::ProblemMuted(_)
            | Self::ProblemUnmuted(_)
            | Self::SuspectsReleased { .. }
            | Self::NamespaceCreated { .. }
            | Self::NamespaceUpdated { .. }
            | Self::NamespaceDeleted { .. }
            | Self::SiteAdded { .. }
            | Self::SiteUpdated { .. }
            | Self::SiteRemoved { .. }
            | Self::FollowerForgotten { .. }
            | Self::SitePolicySet { .. }
            | Self::LoggedIn { .. }
            | Self::LoginFailed { .. }
            | Self::PasswordChanged(_)
            | Self::SetupCompleted(_)
            | Self::UserAdded(_)
            | Self::UserUpdated(_)
            | Self::UserRemoved(_)
            | Self::ServiceAccountAdded(_)
            | Self::ServiceAccountUpdated(_)
            | Self::ServiceAccountRemoved(_)
            | Self::GroupAdded(_)
            | Self::GroupUpdated(_)
            | Self::GroupRemoved(_)
            | Self::TokenAdded(_)
            | Self::TokenRemoved(_)
            | Self::AclSet { .. }
            | Self::MigrationStep { .. }
            | Self::WebhookAdded { .. }
            | Self::WebhookRemoved { .. }
            | Self::BackupStarted { .. }
            | Self::StatsImported { .. }
            | Self::RequestDenied { .. } => None,
        }
    }

    /// Returns the namespace that the entry belongs to, in addition to those of the configuration versions it wrote.
    pub fn namespace(&self) -> Option<&str> {
        match self {
            Self::ConfigsExported { namespace }
            | Self::NamespaceCreated { namespace }
            | Self::NamespaceUpdated { namespace }
            | Self::RolloutPolicyChanged { namespace, .. }
            | Self::GateChanged { namespace, .. }
            | Self::ProbePolicyChanged { namespace, .. }
            | Self::NamespaceDeleted { namespace } => Some(namespace),
            Self::RolloutChanged { config, .. } | Self::RolloutCompleted(config) => Some(&config.namespace),
            Self::DrainStarted(drain) | Self::DrainEnded(drain) | Self::DrainDenied(drain) => {
                drain.namespace.as_deref()
            }
            Self::InstanceAdded(instance)
            | Self::InstanceRemoved(instance)
            | Self::InstanceEnabled(instance)
            | Self::InstanceDisabled(instance)
            | Self::InstanceUpdated(instance)
            | Self::MethodCalled { instance, .. } => Some(&instance.service.namespace),
            Self::ServiceUpdated(service) | Self::ServiceRemoved(service) | Self::ServiceRetired(service) => {
                Some(&service.namespace)
            }
            Self::ProblemMuted(problem) | Self::ProblemUnmuted(problem) => problem.namespace.as_deref(),
            Self::SuspectsReleased { service, namespace } => match service {
                Some(service) => Some(&service.namespace),
                None => namespace.as_deref(),
            },
            Self::SitePolicySet { services, .. } => services.first().map(|service| service.namespace.as_str()),
            Self::RoutingChanged { changes, .. } => changes.first().map(|change| change.namespace.as_str()),
            // The versions that these events wrote determine their namespaces.
            Self::ConfigPublished(_)
            | Self::ConfigsDeleted(_)
            | Self::ConfigRolledBack(_)
            | Self::ConfigRestored(_)
            | Self::ConfigNodeWritten { .. }
            | Self::ConfigNodeDeleted { .. }
            | Self::ConfigsImported { .. }
            | Self::ConfigsCloned { .. }
            | Self::RuleTemplateApplied { .. }
            | Self::RuleEnabled(_)
            | Self::RuleDisabled(_)
            | Self::ChangeUndone(_)
            | Self::ChangeReverted(_)
            | Self::MetadataCopied { .. } => None,
            // These events apply to the server as a whole.
            Self::RevertFailed { .. }
            | Self::SiteAdded { .. }
            | Self::SiteUpdated { .. }
            | Self::SiteRemoved { .. }
            | Self::FollowerForgotten { .. }
            | Self::LoggedIn { .. }
            | Self::LoginFailed { .. }
            | Self::PasswordChanged(_)
            | Self::SetupCompleted(_)
            | Self::UserAdded(_)
            | Self::UserUpdated(_)
            | Self::UserRemoved(_)
            | Self::ServiceAccountAdded(_)
            | Self::ServiceAccountUpdated(_)
            | Self::ServiceAccountRemoved(_)
            | Self::GroupAdded(_)
            | Self::GroupUpdated(_)
            | Self::GroupRemoved(_)
            | Self::TokenAdded(_)
            | Self::TokenRemoved(_)
            | Self::AclSet { .. }
            | Self::MigrationStep { .. }
            | Self::WebhookAdded { .. }
            | Self::WebhookRemoved { .. }
            | Self::BackupStarted { .. }
            | Self::StatsImported { .. }
            | Self::RequestDenied { .. } => None,
        }
    }

    /// Returns the drain that was started, ended or denied.
    pub fn drain(&self) -> Option<&DrainId> {
        match self {
            Self::DrainStarted(drain) | Self::DrainEnded(drain) | Self::DrainDenied(drain) => Some(drain),
            _ => None,
        }
    }

    /// Returns the rule URLs and mappings that this event lists.
    pub fn routing_changes(&self) -> &[RoutingChange] {
        match self {
            Self::RoutingChanged { changes, .. } => changes,
            _ => &[],
        }
    }

    /// Returns the address of the instance or drain that this event is about.
    pub fn address(&self) -> Option<&str> {
        match self {
            Self::InstanceAdded(instance)
            | Self::InstanceRemoved(instance)
            | Self::InstanceEnabled(instance)
            | Self::InstanceDisabled(instance)
            | Self::InstanceUpdated(instance)
            | Self::MethodCalled { instance, .. } => Some(&instance.address),
            _ => self.drain().map(|drain| drain.address.as_str()),
        }
    }
}
