//! The closed list of record areas, which are the top-level directories of the system part.
//!
//! A new area does not compile until [`Area::growth`] says which memory limit applies to it.

use serde::{Deserialize, Serialize};

use crate::growth::GrowthKind;

/// Declares [`Area`] from rows of `Variant = "directory name"`, so that the list, names and paths cannot disagree.
macro_rules! areas {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A kind of record. The log encodes an area by its position, so add new ones at the end.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Area {
            $($(#[$doc])* $variant,)*
        }

        impl Area {
            /// All areas, in the order of declaration.
            pub const ALL: &[Area] = &[$(Area::$variant),*];

            /// The name of the area's directory, such as `drains`.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Area::$variant => $name,)*
                }
            }

            /// The prefix of the paths that changes in this area are reported with, including the final slash.
            pub const fn path_prefix(self) -> &'static str {
                match self {
                    $(Area::$variant => concat!("\0/", $name, "/"),)*
                }
            }
        }
    };
}

areas! {
    /// Instances of non-ZooKeeper clients, by namespace, directory and name.
    Registrations = "registrations",
    /// Operator overrides and health checks, by namespace, directory and instance.
    InstanceSettings = "instance-settings",
    /// Service settings, by namespace and `GROUP@@NAME`.
    ServiceSettings = "service-settings",
    /// The remote client that configured health checks, by service.
    RemoteChecks = "remote-checks",
    /// Display names and descriptions, by namespace.
    Namespaces = "namespaces",
    /// Configs that are not znodes, by namespace, group and data ID. Each record holds the content.
    Configs = "configs",
    /// Attributes and data keys of configs and canary releases, by the path of their content.
    ConfigAttributes = "config-attributes",
    /// Config versions, by path and version number.
    ConfigHistory = "history",
    /// Canary releases, by namespace, group, data ID and audience.
    CanaryReleases = "canary-releases",
    /// Unpublished config content, by config and author.
    Drafts = "drafts",
    /// Deadlines of the changes that are undone automatically. The change itself creates the record.
    Reverts = "reverts",
    /// Expiry times of recent `Idempotency-Key`s. The change itself creates the record.
    IdempotencyKeys = "idempotency-keys",
    /// Drains, by [name](crate::drain::DrainName).
    Drains = "drains",
    /// The directories in which confined drains hold, by address, drain and directory. The drain itself writes them.
    DrainedDirectories = "drained-directories",
    /// One record that each new drain changes, so that two drains cannot take the last two instances together.
    DrainSequence = "drain-sequence",
    /// Accounts and groups, by kind and name, and the last use of each token.
    Accounts = "accounts",
    /// The sessions that an account has closed by a logout, by kind and name of the account.
    ClosedSessions = "closed-sessions",
    /// Links to other sites, by site.
    SiteLinks = "site-links",
    /// The lease that owns the copied instances, by site.
    SiteLeases = "site-leases",
    /// The time of the last response, by unresponsive site.
    SiteOutages = "site-outages",
    /// The sites that link to this one, by `SITE@ACCOUNT`.
    SiteFollowers = "site-followers",
    /// Instances copied from other sites, by namespace and directory.
    SiteCopies = "site-copies",
    /// Failover policies, by namespace, directory and service.
    SitePolicies = "site-policies",
    /// Advertised HTTP addresses, by member and port.
    HttpAddresses = "http-addresses",
    /// Import checkpoints, by source.
    Imports = "imports",
    /// The time of the latest scheduled backup.
    Backups = "backups",
    /// Audit entries for changes by operators.
    AuditChanges = "audit",
    /// Audit entries for writes by clients.
    AuditClientWrites = "audit-client-writes",
    /// Audit entries for rejected requests.
    AuditRejections = "audit-rejections",
    /// Audit entries for administrative actions.
    AuditAdministration = "audit-administration",
    /// Audit entries for ACL changes.
    AuditAcls = "audit-acls",
    /// Audit entries for logins and password changes.
    AuditLogins = "audit-logins",
    /// Audit entries for failed logins.
    AuditFailedLogins = "audit-failed-logins",
    /// Audit entries for the mappings that Dubbo providers write.
    AuditMappings = "audit-mappings",
    /// Muted problems and retired services, by the ID of the problem.
    Mutes = "mutes",
    /// Webhook targets, by name.
    Webhooks = "webhooks",
    /// What each webhook target has been told, by name.
    WebhookProgress = "webhook-progress",
    /// The latest delivery attempts of each webhook target, by name.
    WebhookDeliveries = "webhook-deliveries",
    /// Readiness gate policies, by namespace and directory.
    ReadinessGates = "readiness-gates",
    /// The instances with a gate or a setting that recently left, by namespace and instance. The state machine writes them.
    Departures = "departures",
    /// The latest staged rollout of each config, by namespace and `GROUP/DATA_ID`.
    Rollouts = "rollouts",
    /// The default rollout policy, by namespace.
    RolloutPolicies = "rollout-policies",
    /// Probe policies with their credentials, keyed like readiness gates.
    ProbePolicies = "probe-policies",
    /// When a rollout last chose canaries, by namespace.
    CanaryChoices = "canary-choices",
    /// Kubernetes pods, by IP address.
    Pods = "pods",
    /// The first instance that each pod has registered, by IP address. The state machine writes them.
    PodRegistrants = "pod-registrants",
    /// Failing requests to the API server of Kubernetes, by their purpose.
    PodWatch = "pod-watch",
    /// The migration from Nacos, with one record for each of its parts.
    Migration = "migration",
    /// The configs that a migration has copied from Nacos, by namespace, group and data ID.
    MirroredConfigs = "mirrored-configs",
}

/// Which memory limit applies to a record write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AreaGrowth {
    /// [`GrowthKind::Data`] of the namespace with which the record's key starts.
    NamespaceData,
    /// The record belongs to no namespace.
    Global(GrowthKind),
}

impl Area {
    /// Whether a feature decides who may read these records. The kernel's own areas, such as accounts and configs, are
    /// readable only through its filters.
    pub const fn belongs_to_feature(self) -> bool {
        matches!(
            self,
            Area::Drafts
                | Area::Reverts
                | Area::IdempotencyKeys
                | Area::Drains
                | Area::DrainSequence
                | Area::Mutes
                | Area::Webhooks
                | Area::WebhookProgress
                | Area::WebhookDeliveries
                | Area::ReadinessGates
                | Area::Rollouts
                | Area::CanaryChoices
                | Area::RolloutPolicies
                | Area::ProbePolicies
                | Area::Migration
        )
    }

    pub(crate) fn growth(self) -> AreaGrowth {
        match self {
            Area::Registrations
            | Area::InstanceSettings
            | Area::ServiceSettings
            | Area::Configs
            | Area::CanaryReleases
            | Area::SiteCopies
            | Area::ReadinessGates
            | Area::Departures
            | Area::RolloutPolicies
            | Area::ProbePolicies
            | Area::SitePolicies => AreaGrowth::NamespaceData,
            Area::RemoteChecks
            | Area::Namespaces
            | Area::ConfigAttributes
            | Area::ConfigHistory
            | Area::Drafts
            | Area::Mutes
            | Area::MirroredConfigs
            | Area::Imports => AreaGrowth::Global(GrowthKind::Data),
            Area::Reverts
            | Area::IdempotencyKeys
            | Area::ClosedSessions
            | Area::SiteLeases
            | Area::SiteOutages
            | Area::SiteFollowers
            | Area::Backups => AreaGrowth::Global(GrowthKind::Session),
            // Operators need these to regain control of a full server.
            Area::Drains
            | Area::DrainedDirectories
            | Area::DrainSequence
            | Area::Accounts
            | Area::SiteLinks
            | Area::Migration
            | Area::Rollouts
            | Area::CanaryChoices
            | Area::Webhooks
            | Area::WebhookProgress
            | Area::WebhookDeliveries
            | Area::HttpAddresses => AreaGrowth::Global(GrowthKind::Control),
            // An outdated pod would keep a ready instance out of the lists.
            Area::Pods | Area::PodRegistrants | Area::PodWatch => AreaGrowth::Global(GrowthKind::Control),
            // The state machine appends these entries itself, and the audit log has its own size limits.
            Area::AuditChanges
            | Area::AuditClientWrites
            | Area::AuditRejections
            | Area::AuditAdministration
            | Area::AuditAcls
            | Area::AuditMappings
            | Area::AuditLogins
            | Area::AuditFailedLogins => AreaGrowth::Global(GrowthKind::Control),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, CommandAction, RecordWrite, State};

    #[test]
    fn each_area_has_its_own_records_below_its_path_prefix() {
        let mut state = State::new();
        for &area in Area::ALL {
            assert!(state.record(area, &["key"]).is_none(), "{area:?} shares its name");
            let mut changes = Vec::new();
            let write = RecordWrite::new(area, &["key"], Some(Vec::new()));

            state.write_record(&write, &mut changes).expect("the write is accepted");

            assert!(state.record(area, &["key"]).is_some(), "{area:?}");
            assert_eq!(changes[0].path.strip_prefix(area.path_prefix()), Some("key"));
        }
    }

    #[test]
    fn the_area_decides_which_limit_applies_to_a_write() {
        for (area, kind, namespace) in [
            (Area::Configs, GrowthKind::Data, Some("dev")),
            (Area::Namespaces, GrowthKind::Data, None),
            (Area::SiteLinks, GrowthKind::Control, None),
        ] {
            let write = RecordWrite::new(area, &["dev"], Some(Vec::new()));
            let command = Command::of_server(CommandAction::WriteRecord(write));
            let growth = command.growth(|_| 0).expect("the write adds a record");
            assert_eq!((growth.kind, growth.namespace), (kind, namespace), "{area:?}");
        }
    }
}
