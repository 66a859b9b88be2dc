//! Findings: typed statements about a service, a config, a client or the server, each with its evidence.
//!
//! Problems, the self-check and explanations are all lists of findings. `orana-wording` puts them into words.

use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::configs::ConfigName;
use crate::problems::Mute;
use crate::services::BlockingRule;
use crate::sites::LinkState;
use crate::{Message, Protocol};

/// How urgent a finding or an event is. The most urgent value sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Calls or writes are failing, or anyone can make them fail.
    Critical,
    /// Something is wrong and needs an operator.
    Warning,
    /// Nothing is wrong.
    Info,
}
display_as_name!(Severity);

/// What a finding is about.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Subject<'a> {
    /// The ID of a service, which need not exist.
    Service(&'a str),
    /// A config or a rule, which need not exist.
    Config(&'a ConfigName),
    /// A host, or the address of an instance.
    Address(&'a str),
    /// An application, an account, or the host of a client that has neither.
    Client(&'a str),
    /// The address of a member.
    Member(&'a str),
    /// The name of anything else, such as a site or a webhook.
    Other(&'a str),
}

impl<'a> Subject<'a> {
    /// Its ID, address or name. That of a config is its data ID.
    pub fn name(self) -> &'a str {
        match self {
            Subject::Config(config) => &config.data_id,
            Subject::Service(name)
            | Subject::Address(name)
            | Subject::Client(name)
            | Subject::Member(name)
            | Subject::Other(name) => name,
        }
    }
}

/// Declares each finding as `SEVERITY NAME of SUBJECT(FIELD) { FIELDS }`. Causes and hints have no subject.
macro_rules! findings {
    ($(
        $(#[doc = $doc:literal])*
        $severity:ident $name:ident $(of $subject:ident($subject_field:ident))? { $($field:ident: $type:ty),* $(,)? }
    )*) => {
        /// A statement with its evidence. In JSON, `kind` names the variant.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
        #[serde(tag = "kind", rename_all = "snake_case")]
        #[allow(missing_docs, reason = "the description of each variant covers its fields")]
        pub enum Finding {
            $($(#[doc = $doc])* $name { $($field: $type),* },)*
            /// A kind that only a newer version knows.
            #[serde(other)]
            Unknown,
        }

        /// A variant of [`Finding`] without its fields.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
        #[serde(rename_all = "snake_case")]
        #[allow(missing_docs, reason = "`Finding` describes them")]
        pub enum FindingKind {
            $($name,)*
            Unknown,
        }

        impl FindingKind {
            /// All kinds, each with the names of its fields.
            pub const ALL: &[(FindingKind, &[&str])] = &[
                $((FindingKind::$name, &[$(stringify!($field)),*]),)*
                (FindingKind::Unknown, &[]),
            ];
        }

        impl Finding {
            /// Its variant.
            pub fn kind(&self) -> FindingKind {
                match self {
                    $(Finding::$name { .. } => FindingKind::$name,)*
                    Finding::Unknown => FindingKind::Unknown,
                }
            }

            /// How urgent it is.
            pub fn severity(&self) -> Severity {
                match self {
                    $(Finding::$name { .. } => Severity::$severity,)*
                    Finding::Unknown => Severity::Info,
                }
            }

            /// `None` for a finding that only explains another one, and for one about the server's settings.
            pub fn subject(&self) -> Option<Subject<'_>> {
                match self {
                    $($(Finding::$name { $subject_field, .. } => Some(Subject::$subject($subject_field)),)?)*
                    _ => None,
                }
            }
        }
    };
}

findings! {
    // Members and the cluster

    /// The cluster has lost quorum. `provisional_registrations` is `null` if these are disabled.
    Critical NoQuorum of Member(member) { member: String, provisional_registrations: Option<usize> }
    /// A member is not responding.
    Warning Unreachable of Member(member) { member: String }
    /// A member cannot write.
    Warning ReadOnly of Member(member) { member: String }
    /// The disk of a member takes `flush_ms` milliseconds for a flush.
    Warning SlowDisk of Member(member) { member: String, flush_ms: u64 }
    /// The state is close to its maximum size.
    Warning StorageNearLimit of Member(member) { member: String, percent: u64 }
    /// A certificate of a member expires within 30 days, or has expired.
    Warning CertificateExpiry of Member(member) { member: String, expires_at: Timestamp }
    /// The system clock of a member differs from the time of the cluster.
    Warning ClockSkew of Member(member) { member: String, seconds: u64 }
    /// The state of a member differs from the one on which a quorum agrees.
    Warning StateOutvoted of Member(member) { member: String }
    /// The state of a member differs from that of another one, and no quorum decides which is right.
    Warning StateDisputed of Member(member) { member: String }
    /// Background tasks of a member failed in the last five minutes.
    Warning TaskFailed of Member(member) { member: String, tasks: Vec<String> }
    /// The latest scheduled backup of a member has failed.
    Warning BackupFailed of Member(member) { member: String, reason: String }
    /// No administrator has been created.
    Warning NoAdministrator of Member(member) { member: String }
    /// The latest attempts to notify a webhook have failed.
    Warning WebhookFailing of Other(webhook) { webhook: String, reason: String }
    /// The link to another site is down. The caller may not see its `reason`.
    Warning SiteLinkDown of Other(site) { site: String, reason: Option<String> }
    /// The mirror of a migration cannot read Nacos. The caller may not see the `reason`.
    Warning MirrorFailing { reason: Option<String> }
    /// The leader cannot list or watch Kubernetes pods. The caller may not see the `reason`.
    Warning PodWatchFailing { reason: Option<String> }
    /// The leader cannot open the readiness gates of pods. The caller may not see the `reason`.
    Warning PodGateFailing { reason: Option<String> }
    /// A stored record cannot be decoded.
    Warning Undecodable of Other(record) { record: String, reason: String }

    // Services and their instances

    /// A service has no instances, although it has consumers or its last instance crashed in the past hour. If it
    /// `is_removed`, only its events are left.
    Critical NoProvider of Service(service) { service: String, consumers: usize, is_removed: bool }
    /// A service has instances, but none is serving.
    Critical NoneServing of Service(service) { service: String, consumers: usize }
    /// A `rule` leaves `consumers` without a provider. `callers` are their applications, or else their hosts.
    Critical Blocked of Service(service) {
        service: String,
        rule: String,
        consumers: usize,
        callers: Vec<String>,
        blocked_by: Box<BlockingRule>,
    }
    /// Some instances of a service are not serving, and no operator has caused that.
    Warning Degraded of Service(service) { service: String, serving: usize, total: usize }
    /// The share of failed calls, from 0 to 1, has risen. `method` has most of the errors.
    Critical ErrorJump of Service(service) {
        service: String,
        error_share: f64,
        usual_share: f64,
        method: Option<String>,
    }
    /// A service had local instances, but now only those of other `sites` serve its calls.
    Warning RemoteOnly of Service(service) { service: String, sites: Vec<String> }
    /// So many `instances` stopped at the same time without deregistering. The services in `down` have none left.
    Critical InstancesLost of Other(first_service) {
        first_service: String,
        instances: usize,
        down: Vec<String>,
        services: Vec<AffectedService>,
    }
    /// Registrations of a host expired in the last 30 minutes, and have not returned.
    Warning Expired of Address(host) { host: String, registrations: usize }
    /// Self-preservation is keeping the registrations of a host.
    Warning SelfPreservation of Address(host) { host: String, registrations: usize }
    /// An instance has lost its connection or its lease so many `times` in ten minutes.
    Warning ClientReconnecting of Address(address) { address: String, times: usize }
    /// Clients on several `hosts` have registered the same address.
    Warning AddressConflict of Address(address) { address: String, hosts: Vec<String> }
    /// An instance has registered an `address` that is not the `source` of its requests, while most of its siblings' are.
    Warning UnusualAddress of Service(service) { service: String, address: String, source: String, instances: usize }
    /// Processes on several `hosts` renew one Eureka instance ID. Only `address` is listed.
    Warning DuplicateInstanceId of Service(service) {
        service: String,
        instance_id: String,
        address: String,
        hosts: Vec<String>,
    }
    /// The persistent registration of `application` has an address at which the `other` application now runs.
    Warning AddressReused of Service(service) { service: String, address: String, application: String, other: String }
    /// A node among the instances of a service is no instance, and ZooKeeper clients read the list.
    Warning UnreadableEntry of Service(service) { service: String, entry: String }
    /// Two applications have provided a service for ten minutes, and their rules would route its calls differently.
    Warning ConflictingRules of Service(service) { service: String, application: String, other: String }
    /// The readiness gate has released an instance after the maximum wait, and its probe still fails.
    Warning GateTimedOut of Service(service) { service: String, address: String, instances: usize }
    /// For more than five minutes, an instance has been disabled by an override that was set for an earlier process.
    Warning InheritedDisable of Service(service) { service: String, address: String, instances: usize }
    /// The pods of a `workload` sleep for fewer `seconds` before SIGTERM than the consumers of a service need to drop them.
    Warning ShortPreStopSleep of Service(service) {
        service: String,
        workload: String,
        container: String,
        seconds: u64,
        needed_seconds: u64,
        grace_seconds: u64,
    }
    /// A member cannot connect to some instances of a service, although it has `reached` others.
    Critical InstancesUnreachable of Service(service) { service: String, addresses: Vec<String>, reached: usize }
    /// A member has connected to each of the instances that it has tried.
    Info InstancesReachable of Service(service) { service: String, reached: usize }
    /// A member has connected to no instance of a service. A registry often has no route to pods, so that proves nothing.
    Info ReachabilityUnknown of Service(service) { service: String }
    /// An address is drained.
    Info Drained of Address(address) { address: String, reason: Option<String>, ends_at: Option<Timestamp> }

    // Why an instance is not serving

    /// An instance has stopped sending heartbeats.
    Warning MissedHeartbeats { address: String }
    /// The client of an instance has lost its connection.
    Warning Disconnected { address: String }
    /// An instance reports that it is down.
    Warning ReportedDown { address: String }
    /// An instance fails its health check.
    Warning FailedCheck { address: String }
    /// The pod of an instance fails its readiness probe.
    Warning PodNotReady { address: String }
    /// A container of a `pod` was killed for exceeding its memory limit.
    Warning PodOutOfMemory { pod: String }
    /// A `pod` was evicted from its `node`.
    Warning PodEvicted { pod: String, node: String }
    /// The last instance of a service stopped without deregistering. So many `instances` did at about that time.
    Warning LastInstanceCrashed { address: String, instances: usize }
    /// The service has reached its protect threshold, so Nacos clients still call so many unhealthy `instances`.
    Warning ProtectThresholdReached { instances: usize }
    /// An instance has registered as disabled.
    Info DisabledByClient { address: String }
    /// An override disables an instance.
    Info DisabledByOperator { address: String, user: String }
    /// An instance has the weight 0.
    Info ZeroWeight { address: String }
    /// An instance is not ready yet.
    Info Starting { address: String }
    /// The pod of an instance is terminating or gone.
    Info PodTerminating { address: String }

    // Configs and rules

    /// A rule has an error.
    Warning Invalid of Config(config) { config: ConfigName }
    /// No registered service or application has the name of a rule.
    Warning NoMatch of Config(config) { config: ConfigName }
    /// A rule is stored where Dubbo does not look.
    Warning Misplaced of Config(config) { config: ConfigName }
    /// Clients listen to a config that is not valid YAML.
    Warning InvalidYaml of Config(config) { config: ConfigName, line: u32, reason: String }
    /// Clients listen to a config that Orana cannot read as YAML, but that Java's parser may accept.
    Info DoubtfulYaml of Config(config) { config: ConfigName, line: u32, reason: String }
    /// A config has an unquoted number with a leading zero, which YAML 1.1 reads as octal.
    Info OctalNumber of Config(config) { config: ConfigName, line: u32 }
    /// A canary release is in progress.
    Info CanaryRelease of Config(config) { config: ConfigName }
    /// A rollout is paused.
    Warning RolloutPaused of Config(config) { config: ConfigName }
    /// A rollout was rolled back in the past hour, and the config has not changed since.
    Warning RolloutRolledBack of Config(config) { config: ConfigName }
    /// Canaries of a rollout still fail, although they have the previous content again.
    Warning CanaryNotRecovered of Config(config) { config: ConfigName, hosts: Vec<String> }

    // Clients

    /// Processes subscribe to a service that has no instances, while one with a similar name has some.
    Critical UnresolvedSubscription of Service(service) {
        service: String,
        application: Option<String>,
        processes: usize,
    }
    /// Processes listen to a config that does not exist, while one with a similar name does.
    Warning ConfigNotFound of Config(config) { config: ConfigName, application: Option<String>, processes: usize }
    /// Processes have not received a change of the service or config `name` for more than a minute.
    Warning StaleClient of Client(client) { client: String, name: String, processes: usize }
    /// The requests of an account or a host keep being rejected. `reason` and `host` are those of the latest one.
    Warning ClientRejected of Client(client) { client: String, reason: String, host: String }
    /// Clients on `hosts` still log in with a token that was revoked. The `instances` of the account were lost right
    /// after the revocation.
    Critical TokenRevoked of Client(account) {
        account: String,
        hosts: Vec<String>,
        instances: Vec<String>,
        revoked_by: String,
        revoked_at: Timestamp,
    }
    /// Nacos SDKs on `hosts` have logged in, and then sent no request to any member.
    Warning GrpcPortBlocked of Client(account) { account: String, hosts: Vec<String> }
    /// Clients send the `name` of a namespace in place of its ID, which puts them into a separate namespace.
    Warning StrayNamespace of Other(name) { name: String, namespace_id: NamespaceId }

    // How a name that exists differs from the `requested` one

    /// It exists in another namespace.
    Info NearNamespace { name: String, requested: String, actual: String }
    /// It exists in another group.
    Info NearGroup { name: String, requested: String, actual: String }
    /// It is serving only in other Nacos clusters.
    Info NearCluster { name: String, requested: String, actual: String }
    /// It is provided with another version.
    Info NearVersion { name: String, requested: String, actual: String }
    /// It is provided with another Dubbo group.
    Info NearDubboGroup { name: String, requested: String, actual: String }
    /// A data ID with another file extension exists.
    Info NearExtension { requested: String, actual: String }
    /// A name with another spelling, package or profile exists.
    Info NearName { requested: String, actual: String }
    /// No mapping leads to a Dubbo 3 application that may provide the interface.
    Info NearNoMapping { interface: String, application: String }
    /// The provider of an interface registers only its application, where a Dubbo 2 consumer does not look.
    Info NearRegisterMode { interface: String, application: String }

    // What clients get for a name

    /// So many instances of a service are serving.
    Info Serving of Service(service) { service: String, serving: usize, total: usize }
    /// A config exists, and so many processes listen to it.
    Info ConfigExists of Config(config) { config: ConfigName, group: String, namespace: NamespaceId, listeners: usize }
    /// A service had instances, and has none now.
    Critical ServiceLost { name: String, namespace: NamespaceId }
    /// Neither an instance nor a config has a name.
    Critical NameMissing { name: String, namespace: NamespaceId, group: String }
    /// The process on a `host` listens to the `config` of an application, but has registered no instance.
    Warning NotRegistered { host: String, config: String }
    /// A Eureka client on a `host` has tried to register the name in the past five minutes.
    Warning RegistrationRejected { host: String, reason: String }
    /// A Eureka client renews its instance, but does not read the registry.
    Warning RegistryNotFetched { client: String }
    /// A client does not ask for a name.
    Warning ClientAbsent { client: String, name: String }
    /// The clients of some members are unknown, because these are not responding.
    Warning ClientsUnknown { members: Vec<String> }
    /// Every instance has a tag, so calls without one find no provider.
    Info OnlyTagged { tag: String }
    /// Every instance offers only Triple, which an application with Dubbo 2 cannot call.
    Info OnlyTriple { application: String, release: String }
    /// Every instance asks for a `serialization` that an application with Dubbo 2 does not include.
    Info NewerSerialization { serialization: String, application: String, release: String }
    /// Some instances offer a `method` that the one at `address` lacks.
    Info MethodMissing { method: String, address: String }
    /// A service has instances of Spring Cloud, and at `address` one of a Dubbo application that does not speak HTTP.
    Info MixedFrameworks { address: String }
    /// Every instance has a Eureka VIP address that is not the name of its service.
    Info OtherVipAddress { vip_address: String }
    /// A `message` that also occurs as an error or a warning, such as the reason why a rollout has stopped.
    Info Note { message: Message }

    // Why calls leave this site, or stay

    /// Calls stay, because the policy is `local`. Other sites have so many `instances`.
    Info SiteStaysByPolicy { service: String, instances: usize }
    /// Calls stay, because a local instance is serving.
    Info SiteStaysServed { service: String }
    /// Calls cannot leave, because the list has no instance of another site.
    Info SiteStaysAlone { service: String }
    /// Calls can leave, because the policy is `both`.
    Info SiteLeavesByPolicy { service: String, sites: Vec<String> }
    /// Calls of an interface can leave through the lists of its `applications`.
    Info SiteLeavesByMapping { service: String, sites: Vec<String>, applications: Vec<String> }
    /// Calls leave, because there is no local instance.
    Info SiteLeavesAbsent { service: String, sites: Vec<String> }
    /// Calls leave, because no local instance is serving.
    Info SiteLeavesUnserved { service: String, sites: Vec<String> }
    /// The link to a site is limited to other namespaces or services.
    Info SiteExcluded { site: String }
    /// A site has no instance of a service.
    Info SiteHasNone { site: String, service: String }
    /// The instances of a site are not serving, or have the address of a local instance.
    Info SiteHasNoUsable { site: String }
    /// A site is not responding, and this one has no copies of its instances.
    Info SiteNoResponse { site: String }
    /// A site is not responding, and the copies of its instances are so many `seconds` old.
    Info SiteNoResponseWithCopies { site: String, seconds: u64 }
    /// The link to a site is not following it.
    Info SiteNotFollowed { site: String, state: LinkState }

    // The server's settings

    /// Anyone who reaches a port can write rules. If the server `protects_configs`, other configs need an account.
    Critical OpenPort { protocol: Protocol, address: String, protects_configs: bool }
    /// Anyone who reaches a port can register and remove instances, but cannot write rules.
    Warning OpenRegistration { protocol: Protocol, address: String, protects_configs: bool }
    /// Only processes on the server's host reach a port. Until it `has_administrator`, they are operators.
    Info LoopbackPort { protocol: Protocol, address: String, has_administrator: bool }
    /// The clients of a port need an account.
    Info ProtectedPort { protocol: Protocol, address: String }
    /// A port requires an account, but its clients have no way to log in.
    Warning NoLoginPossible { protocol: Protocol, address: String }
    /// The monitor service, which has no passwords, is reachable from other hosts.
    Warning OpenMonitor { address: String }
    /// A protocol accepts passwords without TLS.
    Warning PlainLogins { protocol: Protocol }
    /// A protocol offers TLS, but so many `accounts` logged in without it in the last 30 days.
    Warning PlainLoginsUsed { protocol: Protocol, accounts: usize }
    /// A protocol accepts passwords without TLS, but no client has sent one that way in the last 30 days.
    Info PlainLoginsUnused { protocol: Protocol }
    /// A certificate without a user counts as an anonymous client.
    Warning AnonymousCertificates {}
    /// The server runs without authentication.
    Warning DevelopmentMode {}
    /// The cluster has fewer than three members.
    Warning FewMembers {}
    /// Users have a DIGEST-MD5 secret.
    Warning DigestSecrets { users: usize }
    /// Applications have a short password.
    Warning ShortPasswords { users: usize }
    /// Tokens never expire.
    Warning EndlessTokens { tokens: usize }
    /// Sessions that were imported from ZooKeeper have predictable passwords.
    Warning ImportedSessions { sessions: usize }
    /// A client has written rules or configs through its own protocol in the last 30 days.
    Warning DirectWriter { host: String, protocol: String }
    /// The versions of Dubbo in use.
    Info DubboVersions { versions: Vec<String> }
}
display_as_name!(FindingKind);

impl Finding {
    /// The ID of the service that it is about.
    pub fn service(&self) -> Option<&str> {
        match self.subject()? {
            Subject::Service(id) => Some(id),
            _ => None,
        }
    }

    /// The application whose processes have the problem.
    pub fn application(&self) -> Option<&str> {
        match self {
            Finding::UnresolvedSubscription { application, .. } | Finding::ConfigNotFound { application, .. } => {
                application.as_deref()
            }
            Finding::StaleClient { client, .. } => Some(client),
            _ => None,
        }
    }

    /// For an outage of a service, the number of consumers that get no provider.
    pub fn consumers_without_provider(&self) -> Option<usize> {
        match self {
            Finding::NoProvider { consumers, .. }
            | Finding::NoneServing { consumers, .. }
            | Finding::Blocked { consumers, .. } => Some(*consumers),
            Finding::UnresolvedSubscription { processes, .. } => Some(*processes),
            _ => None,
        }
    }
}

/// A service that has lost instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AffectedService {
    /// The ID of the service.
    pub id: String,
    /// The number of instances that were lost.
    pub lost: usize,
    /// The number of instances that are still serving.
    pub serving: usize,
    /// The number of its consumers.
    pub consumers: usize,
}

/// The part of a `Finding` that all kinds share. The fields of its kind stand next to it.
// Generators of clients cannot merge the union of all kinds into another object.
#[cfg(feature = "schema")]
#[derive(utoipa::ToSchema)]
pub struct FindingTag {
    /// The kind of the finding, as in `Finding`.
    pub kind: String,
}

/// A finding with what the server knows about its circumstances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ReportedFinding {
    /// Identifies a problem for a mute. It is the same at every member, and when the problem returns.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// How urgent it is.
    pub severity: Severity,
    /// The ID, address or name of what it is about; empty if it has no subject.
    pub subject: String,
    /// The finding, its causes and what to do, in English.
    pub summary: String,
    /// The finding.
    #[serde(flatten)]
    #[cfg_attr(feature = "schema", schema(value_type = FindingTag))]
    pub finding: Finding,
    /// Findings that evidence links to this one. Something that merely happened at the same time is not a cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Finding>,
    /// The namespaces that it concerns; empty for the whole server.
    pub namespaces: Vec<NamespaceId>,
    /// Since when, in milliseconds since the Unix epoch.
    pub at: Option<Timestamp>,
    /// The author of the rule, drain or rollout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The IDs of the first five clients that have the problem.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<String>,
    /// Set if the problem is muted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mute: Option<Mute>,
}

impl From<Finding> for ReportedFinding {
    /// The summary is still empty, because causes may follow.
    fn from(finding: Finding) -> ReportedFinding {
        ReportedFinding {
            id: String::new(),
            severity: finding.severity(),
            subject: finding.subject().map(Subject::name).unwrap_or_default().to_owned(),
            summary: String::new(),
            finding,
            causes: Vec::new(),
            namespaces: Vec::new(),
            at: None,
            by: None,
            clients: Vec::new(),
            mute: None,
        }
    }
}

impl ReportedFinding {
    /// A finding that concerns one namespace.
    pub fn new(finding: Finding, namespace: &NamespaceId) -> ReportedFinding {
        ReportedFinding {
            namespaces: vec![namespace.clone()],
            ..finding.into()
        }
    }

    /// The variant of its finding.
    pub fn kind(&self) -> FindingKind {
        self.finding.kind()
    }

    /// Whether it concerns this namespace, as a finding about the whole server does.
    pub fn concerns(&self, namespace: &NamespaceId) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(namespace)
    }

    /// If the last instances of its service have crashed, their number.
    pub fn crashed_instances(&self) -> Option<usize> {
        self.causes.iter().find_map(|cause| match cause {
            Finding::LastInstanceCrashed { instances, .. } => Some(*instances),
            _ => None,
        })
    }

    /// The IDs of the services that it reports as having no instances, each with the number of its consumers.
    pub fn down_services(&self) -> Vec<(&str, usize)> {
        match &self.finding {
            Finding::NoProvider { service, consumers, .. } => vec![(service, *consumers)],
            Finding::InstancesLost { services, .. } => {
                let down = services.iter().filter(|service| service.serving == 0);
                down.map(|service| (service.id.as_str(), service.consumers)).collect()
            }
            _ => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_field_of_a_finding_has_the_name_of_one_of_its_report() {
        let taken = "id severity subject summary kind causes namespaces at by clients mute";
        for (kind, fields) in FindingKind::ALL {
            assert!(taken.split(' ').all(|name| !fields.contains(&name)), "{kind}");
        }
    }

    #[test]
    fn a_kind_from_a_newer_server_keeps_its_severity_and_summary() {
        let newer = json!({
            "kind": "added_later", "size": 3, "severity": "critical", "subject": "pay", "summary": "Oh.", "namespaces": [],
        });
        let report: ReportedFinding = serde_json::from_value(newer).unwrap();
        assert_eq!(report.finding, Finding::Unknown);
        assert_eq!((report.severity, &*report.summary), (Severity::Critical, "Oh."));
    }
}
