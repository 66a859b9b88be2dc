//! The self-check: open ports, defaults in use, and clients that write rules without the API.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_access::{AccessPolicy, Account, AccountKind, Caller, ProtocolKind};
use orana_api::overview::{
    Diagnostic, DiagnosticArea, DiagnosticLevel, DiagnosticTarget, GetSelfCheck, OpenProblem, OpenProblemKind,
    SelfCheck,
};
use orana_api::{Message, message};
use orana_catalog::{Exception, Records, View, configs_of, describe_protocol_kind};
use orana_core::Timestamp;
use orana_core::audit::AuditEvent;
use orana_kernel::Blocking;
use orana_kernel::audit::AuditQuery;
use orana_kernel::lookup::services_in;
use orana_member::wall_time;
use orana_state::State;
use orana_transport::ApiResult;
use orana_wire::zookeeper::data::session_password;

use crate::{ClientPort, Diagnostics};

const RECENT_PERIOD: Duration = Duration::from_hours(30 * 24);
const MAX_SEARCHED_WRITES: usize = 1_000;
const MAX_LISTED_CLIENTS: usize = 20;

fn diagnostic(
    level: DiagnosticLevel,
    subject: DiagnosticTarget,
    message: Message,
    hint: Option<Message>,
) -> Diagnostic {
    let mut words = Vec::new();
    words.extend(subject.area.map(|area| area.to_string()));
    words.extend(subject.protocol.map(|protocol| protocol.to_string()));
    words.extend(subject.name.clone());
    Diagnostic {
        level,
        subject: words.join(" "),
        target: subject,
        summary: message.text.clone(),
        hint: hint.as_ref().map(Message::to_string).unwrap_or_default(),
        message,
        hint_message: hint,
    }
}

fn warning(subject: DiagnosticTarget, message: Message, hint: Message) -> Diagnostic {
    diagnostic(DiagnosticLevel::Warning, subject, message, Some(hint))
}

fn area_target(area: DiagnosticArea) -> DiagnosticTarget {
    DiagnosticTarget {
        area: Some(area),
        ..DiagnosticTarget::default()
    }
}

fn protocol_target(protocol: ProtocolKind) -> DiagnosticTarget {
    DiagnosticTarget {
        protocol: Some(describe_protocol_kind(protocol)),
        ..DiagnosticTarget::default()
    }
}

fn named_target(name: &str) -> DiagnosticTarget {
    DiagnosticTarget {
        name: Some(name.to_owned()),
        ..DiagnosticTarget::default()
    }
}

fn is_loopback(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// What the anonymous clients of a port that other hosts reach may do.
fn check_open_port(subject: DiagnosticTarget, protocol: ProtocolKind, protects_configs: bool) -> Diagnostic {
    let (level, text) = match (protocol, protects_configs) {
        (ProtocolKind::ZooKeeper, true) => (
            DiagnosticLevel::Danger,
            message!(
                CheckOpenTree,
                "Every client that can connect may read and write the tree, with its instances and Dubbo's rules, \
                 mappings, metadata and `dubbo.properties`. Other configurations, and the ACLs of Dubbo's top \
                 directories, need a user."
            ),
        ),
        (ProtocolKind::ZooKeeper, false) => (
            DiagnosticLevel::Danger,
            message!(
                CheckOpenWholeTree,
                "Every client that can connect may read and write the whole tree, with the instances, rules and \
                 configurations of `public`."
            ),
        ),
        (ProtocolKind::Nacos, _) => (
            DiagnosticLevel::Danger,
            message!(
                CheckOpenNacos,
                "Every client that can connect may read and write the instances, rules and configurations of all \
                 namespaces."
            ),
        ),
        (ProtocolKind::Dubbo, _) => (
            DiagnosticLevel::Danger,
            message!(
                CheckOpenDubbo,
                "Every client that can connect may read and write the providers, consumers and rules below `/dubbo`."
            ),
        ),
        (ProtocolKind::Eureka, _) => (
            DiagnosticLevel::Warning,
            message!(
                CheckOpenEureka,
                "Every client that can connect may read, register and remove the instances of applications."
            ),
        ),
        (ProtocolKind::Http, true) => (
            DiagnosticLevel::Warning,
            message!(
                CheckOpenApi,
                "Every client that can connect may read, register and remove instances, write mappings and metadata, \
                 and read Dubbo's rules, mappings, metadata and `dubbo.properties` in `public`. Other configurations \
                 and the audit log need a user."
            ),
        ),
        (ProtocolKind::Http, false) => (
            DiagnosticLevel::Warning,
            message!(
                CheckOpenWholeApi,
                "Every client that can connect may read everything but accounts, register and remove instances, and \
                 write mappings and metadata."
            ),
        ),
    };
    let hint = message!(
        HintClosePort,
        "Create users with the role `client`, then remove this protocol from `anonymous`."
    );
    diagnostic(level, subject, text, Some(hint))
}

fn check_port(port: &ClientPort, policy: &AccessPolicy, has_administrator: bool) -> Diagnostic {
    let subject = DiagnosticTarget {
        name: Some(port.address.to_string()),
        ..protocol_target(port.protocol)
    };
    let is_remote = !is_loopback(port.address) || policy.has_only_remote_clients;
    if port.anonymous.is_some() && is_remote {
        check_open_port(subject, port.protocol, policy.anonymous.protects_configs())
    } else if port.anonymous.is_some() {
        let text = if has_administrator {
            message!(
                CheckLoopbackClients,
                "Loopback only. Every process on this host may read, register, and write through the client \
                 protocols."
            )
        } else {
            message!(
                CheckLoopbackOperators,
                "Loopback only. Every process on this host is an operator."
            )
        };
        diagnostic(DiagnosticLevel::Ok, subject, text, None)
    } else if port.protocol == ProtocolKind::Dubbo && !port.has_tls {
        warning(
            subject,
            message!(
                CheckDubboRejected,
                "All clients are rejected, because this protocol has no passwords."
            ),
            message!(
                HintDubboCertificates,
                "Require client certificates, or add `dubbo` to `anonymous`."
            ),
        )
    } else if is_remote && !port.has_tls && !policy.plain_logins.contains(&port.protocol) {
        warning(
            subject,
            message!(
                CheckNoLoginPossible,
                "Clients need a user, but cannot send a password without TLS."
            ),
            message!(
                HintAllowLogins,
                "Enable TLS for this port, or add it to `plain-logins` or `anonymous`."
            ),
        )
    } else {
        let text = message!(
            CheckAccountsNeeded,
            "Clients need an account. They read and write what its role and scopes allow."
        );
        diagnostic(DiagnosticLevel::Ok, subject, text, None)
    }
}

/// The self-check has its own warnings on the state and on the administrator.
fn check_member(problem: &OpenProblem) -> Option<Diagnostic> {
    let show_members = || message!(HintShowMembers, "`orana cluster` shows the members.");
    let (text, hint) = match problem.kind {
        OpenProblemKind::Unreachable | OpenProblemKind::ReadOnly => (
            message!(CheckFailingMember, "This member is not responding, or cannot write."),
            show_members(),
        ),
        OpenProblemKind::SlowDisk => (
            message!(
                CheckSlowDisk,
                "The disk of this member takes {count} ms to flush.",
                count = problem.count?
            ),
            message!(HintSlowDisk, "Give the data directory a dedicated or faster disk."),
        ),
        OpenProblemKind::CertificateExpiry => (
            message!(
                CheckCertificate,
                "A certificate of this member expires within 30 days, or has expired."
            ),
            message!(
                HintCertificate,
                "Replace its files. The member uses the new ones without a restart."
            ),
        ),
        OpenProblemKind::SiteLinkDown => (
            message!(
                CheckSiteLink,
                "The link to this site is down: {reason}.",
                reason = problem.reason.as_ref()?
            ),
            message!(
                HintSiteLink,
                "`orana sites` shows how long its instances stay. `orana site update` changes the link."
            ),
        ),
        OpenProblemKind::ClockSkew => (
            message!(
                CheckClockSkew,
                "The system clock of this member differs from the time of the cluster by {count} s.",
                count = problem.count?
            ),
            message!(HintClockSkew, "Check the time synchronization of its host."),
        ),
        OpenProblemKind::StateOutvoted => (
            message!(
                CheckStateOutvoted,
                "The state of this member differs from that of a quorum."
            ),
            message!(
                HintStateOutvoted,
                "Run `orana cluster resync` for this member, and report the bug."
            ),
        ),
        OpenProblemKind::StateDisputed => (
            message!(
                CheckStateDisputed,
                "The state of this member differs from that of another member."
            ),
            message!(
                HintStateDisputed,
                "Finish any rolling upgrade and start all members. If the difference stays, take a backup of each member and report the bug."
            ),
        ),
        OpenProblemKind::TaskFailed => (
            message!(
                CheckTaskFailed,
                "Background tasks of this member failed recently: {reason}.",
                reason = problem.reason.as_ref()?
            ),
            message!(
                HintTaskFailed,
                "They restart automatically. Please report this bug with the log of the member."
            ),
        ),
        OpenProblemKind::BackupFailed => (
            message!(
                CheckBackupFailed,
                "The scheduled backup of this member failed: {reason}.",
                reason = problem.reason.as_ref()?
            ),
            message!(
                HintBackupFailed,
                "Make `backup-directory` writable, or free space there."
            ),
        ),
        _ => return None,
    };
    Some(warning(named_target(&problem.subject), text, hint))
}

/// Judges a protocol adapter in `plain-logins`. Where applications have the choice of TLS, their logins decide: the
/// audit log has those of all members. Without TLS they have no choice, and `http` has the passwords of operators.
fn check_plain_logins(protocol: ProtocolKind, ports: &[ClientPort], state: &State, now: Timestamp) -> Diagnostic {
    let subject = protocol_target(protocol);
    let offers_tls = ports.iter().any(|port| port.protocol == protocol && port.has_tls);
    if !offers_tls || protocol == ProtocolKind::Http {
        return warning(
            subject,
            message!(
                CheckPlainLogins,
                "Passwords and tokens are accepted without TLS. Any host on the network path can read them."
            ),
            message!(
                HintPlainLogins,
                "Enable TLS, then remove this protocol from `plain-logins`."
            ),
        );
    }
    let recent = state.audit_log().take_while(|entry| entry.at >= now - RECENT_PERIOD);
    let of_protocol = recent.filter(|entry| entry.protocol == protocol.name());
    let plain = of_protocol.filter(|entry| matches!(entry.note.event, AuditEvent::LoggedIn { plaintext: true, .. }));
    let accounts: BTreeSet<String> = plain.map(|entry| entry.user).collect();
    if accounts.is_empty() {
        let text = message!(
            CheckPlainLoginsUnused,
            "Applications may send passwords without TLS. The audit log has no such login."
        );
        return diagnostic(DiagnosticLevel::Ok, subject, text, None);
    }
    warning(
        subject,
        message!(
            CheckPlainLoginsUsed,
            "Accounts whose password has crossed the network without TLS: {count}.",
            count = accounts.len()
        ),
        message!(
            HintPlainLoginsUsed,
            "`orana audit` shows these logins. Give the applications TLS, then remove this protocol from \
             `plain-logins`."
        ),
    )
}

fn check_certificate_users(policy: &AccessPolicy, users: &[Account]) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    if users.iter().any(|user| user.by_certificate) && !policy.anonymous.elsewhere.is_empty() {
        diagnostics.push(warning(
            area_target(DiagnosticArea::Certificates),
            message!(
                CheckAnonymousCertificates,
                "A certificate without a user is an anonymous client, even after its user was removed."
            ),
            message!(
                HintAnonymousCertificates,
                "Set `anonymous = \"none\"`, so that each certificate needs a user."
            ),
        ));
    }
    diagnostics
}

fn check_secrets(state: &State) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    let users = Account::all(state, AccountKind::User);
    let weak = users.iter().filter(|user| user.has_digest_md5()).count();
    if weak > 0 {
        let text = message!(
            CheckDigestMd5,
            "Users with a DIGEST-MD5 secret, which is equivalent to the password: {count}.",
            count = weak
        );
        diagnostics.push(warning(
            area_target(DiagnosticArea::Users),
            text,
            message!(HintDigestMd5, "Protect data directories and backups."),
        ));
    }
    let short = users.iter().filter(|user| user.has_short_password).count();
    if short > 0 {
        diagnostics.push(warning(
            area_target(DiagnosticArea::Users),
            message!(
                CheckShortPasswords,
                "Applications with a short password: {count}.",
                count = short
            ),
            message!(HintShortPasswords, "Move these applications to service accounts."),
        ));
    }
    let service_accounts = Account::all(state, AccountKind::Service);
    let tokens = service_accounts.iter().flat_map(|account| &account.credentials);
    let endless = tokens.filter(|token| token.expires_at.is_none()).count();
    if endless > 0 {
        let text = message!(
            CheckEndlessTokens,
            "Tokens that never expire: {count}.",
            count = endless
        );
        diagnostics.push(warning(
            area_target(DiagnosticArea::Tokens),
            text,
            message!(HintEndlessTokens, "Create tokens with `--for`."),
        ));
    }
    diagnostics
}

/// The passwords of these sessions follow from their ids, and the protocol cannot give a client a new one.
fn check_imported_sessions(state: &State) -> Option<Diagnostic> {
    let leases = state.leases();
    let imported = leases
        .filter(|(id, lease)| lease.secret == session_password(id.0))
        .count();
    if imported == 0 {
        return None;
    }
    Some(warning(
        area_target(DiagnosticArea::Sessions),
        message!(
            CheckImportedSessions,
            "Sessions from ZooKeeper, which other clients can take over: {count}.",
            count = imported
        ),
        message!(
            HintImportedSessions,
            "Restart their applications when convenient. New sessions have secret passwords."
        ),
    ))
}

fn check_writers(records: &Records, now: Timestamp) -> Vec<Diagnostic> {
    let recent = AuditQuery {
        from: Some(now - RECENT_PERIOD),
        limit: MAX_SEARCHED_WRITES,
        ..AuditQuery::default()
    };
    let writes = recent.search(records, |entry| {
        let has_rule_url = entry
            .note
            .event
            .routing_changes()
            .iter()
            .any(|change| !change.kind.is_mapping());
        (has_rule_url || configs_of(entry).any(|id| !id.is_generated())) && !matches!(&*entry.protocol, "" | "http")
    });
    let clients: BTreeSet<_> = writes.iter().map(|entry| (&entry.address, &entry.protocol)).collect();
    let describe = |(client, protocol): (&String, &String)| {
        let text = message!(
            CheckDirectWriter,
            "This {protocol} client has written rules or configurations without the API.",
            protocol = protocol
        );
        warning(
            named_target(client),
            text,
            message!(HintDirectWriter, "`orana audit` shows its changes."),
        )
    };
    clients.into_iter().take(MAX_LISTED_CLIENTS).map(describe).collect()
}

fn check_releases(view: &View) -> Option<Diagnostic> {
    let services = services_in(view, None);
    let processes = services
        .iter()
        .flat_map(|service| service.providers().chain(service.registered_consumers.iter()));
    let mut releases = BTreeSet::new();
    releases.extend(
        processes
            .map(|process| &**process.release())
            .filter(|release| !release.is_empty()),
    );
    if releases.is_empty() {
        return None;
    }
    let text = message!(
        CheckReleases,
        "Versions in use: {versions}.",
        versions = Vec::from_iter(releases).join(", ")
    );
    Some(diagnostic(DiagnosticLevel::Ok, named_target("Dubbo"), text, None))
}

impl Diagnostics {
    /// Shows open ports, defaults in use, and clients that bypass the API.
    pub async fn self_check(self: &Arc<Self>, caller: &Caller, _: GetSelfCheck) -> ApiResult<SelfCheck> {
        let policy = self.features.accounts.policy();
        let has_administrator = self.features.accounts.has_administrator();
        let ports = self.settings.ports.iter();
        let mut diagnostics: Vec<Diagnostic> = ports.map(|port| check_port(port, policy, has_administrator)).collect();
        let state = self.kernel.unfiltered_state(Exception::SelfCheck);
        diagnostics.extend(check_certificate_users(
            policy,
            &Account::all(&state, AccountKind::User),
        ));
        if self.features.accounts.is_development() {
            diagnostics.push(warning(
                area_target(DiagnosticArea::Users),
                message!(
                    CheckDevelopmentMode,
                    "The server runs in development mode, without authentication."
                ),
                message!(
                    HintDevelopmentMode,
                    "Restart the server without `--dev`, or the container with `NACOS_AUTH_ENABLE=true`."
                ),
            ));
        } else if !has_administrator {
            diagnostics.push(warning(
                area_target(DiagnosticArea::Users),
                message!(CheckNoAdministrator, "There is no administrator yet."),
                message!(HintNoAdministrator, "Run `orana user setup NAME`."),
            ));
        }
        let usage = self.kernel.members().state_usage();
        if usage.is_nearly_full() {
            let text = message!(
                CheckStateFull,
                "The state holds {bytes} of {limit} bytes. Beyond that, new data is rejected.",
                bytes = usage.bytes,
                limit = usage.max_bytes
            );
            diagnostics.push(warning(
                area_target(DiagnosticArea::Memory),
                text,
                message!(HintStateFull, "Delete data, or raise `max-state-bytes` and the memory."),
            ));
        }
        if self.kernel.members().list().len() < 3 {
            diagnostics.push(warning(
                area_target(DiagnosticArea::Cluster),
                message!(CheckFewMembers, "The loss of one host stops all writes."),
                message!(HintFewMembers, "Run three members."),
            ));
        }
        diagnostics.extend(self.server_problems(caller).await.iter().filter_map(check_member));
        if let Some(address) = self.settings.monitor
            && !is_loopback(address)
        {
            let text = message!(
                CheckOpenMonitor,
                "The monitor service has no passwords, so its clients may report and read all statistics."
            );
            diagnostics.push(warning(
                DiagnosticTarget {
                    name: Some(address.to_string()),
                    ..area_target(DiagnosticArea::Monitor)
                },
                text,
                message!(HintOpenMonitor, "Restrict access to this port with a firewall."),
            ));
        }
        let view = self.kernel.view(caller).await?;
        self.run_job(caller, move |this, caller| {
            for protocol in &this.features.accounts.policy().plain_logins {
                let ports = &this.settings.ports;
                diagnostics.push(check_plain_logins(*protocol, ports, &state, wall_time()));
            }
            // These would tell one team which attacks on the others are worth trying.
            if caller.sees_everything() {
                diagnostics.extend(check_secrets(&state));
                diagnostics.extend(check_imported_sessions(&state));
            }
            diagnostics.extend(check_writers(view.records(), wall_time()));
            diagnostics.extend(check_releases(&view));
            diagnostics.sort_by_key(|diagnostic| diagnostic.level);
            Ok(SelfCheck {
                revision: view.revision,
                diagnostics,
            })
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use orana_access::Role;

    use super::*;

    #[test]
    fn a_port_is_evaluated_by_its_address_and_its_anonymous_role() {
        for (protocol, address, has_tls, anonymous, expected) in [
            (
                ProtocolKind::ZooKeeper,
                "127.0.0.1:1",
                false,
                Some(Role::Operator),
                DiagnosticLevel::Ok,
            ),
            (
                ProtocolKind::ZooKeeper,
                "0.0.0.0:1",
                false,
                Some(Role::Client),
                DiagnosticLevel::Danger,
            ),
            (
                ProtocolKind::Http,
                "0.0.0.0:1",
                false,
                Some(Role::Client),
                DiagnosticLevel::Warning,
            ),
            (
                ProtocolKind::Dubbo,
                "127.0.0.1:1",
                false,
                None,
                DiagnosticLevel::Warning,
            ),
            (ProtocolKind::Nacos, "0.0.0.0:1", false, None, DiagnosticLevel::Warning),
            (ProtocolKind::Nacos, "0.0.0.0:1", true, None, DiagnosticLevel::Ok),
        ] {
            let port = ClientPort {
                protocol,
                address: address.parse().unwrap(),
                has_tls,
                anonymous,
            };
            let diagnostic = check_port(&port, &AccessPolicy::default(), true);
            assert_eq!(diagnostic.level, expected, "{protocol:?} {address}");
            assert_eq!(diagnostic.subject, format!("{} {address}", protocol.name()));
            assert_eq!(diagnostic.target.name.as_deref(), Some(address));
        }
    }
}
