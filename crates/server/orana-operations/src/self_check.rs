//! The self-check: open ports, defaults in use, and clients that write rules without the API.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use orana_access::{AccessPolicy, Account, AccountKind, Caller, Frontend};
use orana_api::overview::{Finding, FindingLevel, GetSelfCheck, SelfCheck};
use orana_catalog::Snapshot;
use orana_member::unix_ms;
use orana_state::State;

use crate::audit::AuditQuery;
use crate::inventory::visible_services;
use crate::{ClientPort, OperationResult, Operations};

const RECENT_MS: i64 = 30 * 86_400_000;
const MAX_SEARCHED_WRITES: usize = 1_000;
const MAX_LISTED_CLIENTS: usize = 20;

fn finding(level: FindingLevel, subject: &str, finding: &str, advice: &str) -> Finding {
    Finding {
        level,
        subject: subject.to_owned(),
        finding: finding.to_owned(),
        advice: advice.to_owned(),
    }
}

fn warning(subject: &str, text: &str, advice: &str) -> Finding {
    finding(FindingLevel::Warning, subject, text, advice)
}

fn is_loopback(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// What the anonymous clients of a port that other machines reach may do.
fn check_open_port(subject: &str, frontend: Frontend, protects_configurations: bool) -> Finding {
    const OF_DUBBO: &str = "Dubbo's rules, mappings, metadata and `dubbo.properties`";
    let (level, rights) = match (frontend, protects_configurations) {
        (Frontend::ZooKeeper, true) => (
            FindingLevel::Danger,
            format!(
                "read and write the tree, with its instances and {OF_DUBBO}. Other configurations, and the access \
                 lists of Dubbo's top directories, need a user"
            ),
        ),
        (Frontend::ZooKeeper, false) => (
            FindingLevel::Danger,
            "read and write the whole tree, with the instances, rules and configurations of `public`".to_owned(),
        ),
        (Frontend::Nacos, _) => (
            FindingLevel::Danger,
            "read and write the instances, rules and configurations of all namespaces".to_owned(),
        ),
        (Frontend::Dubbo, _) => (
            FindingLevel::Danger,
            "read and write the providers, consumers and rules below `/dubbo`".to_owned(),
        ),
        (Frontend::Eureka, _) => (
            FindingLevel::Warning,
            "read, register and remove the instances of applications".to_owned(),
        ),
        (Frontend::Http, true) => (
            FindingLevel::Warning,
            format!(
                "read, register and remove instances, write mappings and metadata, and read {OF_DUBBO} in `public`. \
                 Other configurations and the audit log need a user"
            ),
        ),
        (Frontend::Http, false) => (
            FindingLevel::Warning,
            "read everything but accounts, register and remove instances, and write mappings and metadata".to_owned(),
        ),
    };
    let advice = "Create users with the role `client`, then remove this front-end from `anonymous`.";
    finding(
        level,
        subject,
        &format!("Every client that can connect may {rights}."),
        advice,
    )
}

fn check_port(port: &ClientPort, policy: &AccessPolicy, has_administrator: bool) -> Finding {
    let subject = &format!("{} {}", port.frontend.name(), port.address);
    let is_remote = !is_loopback(port.address) || policy.has_only_remote_clients;
    if port.anonymous.is_some() && is_remote {
        check_open_port(subject, port.frontend, policy.anonymous.protects_configurations())
    } else if port.anonymous.is_some() {
        let text = if has_administrator {
            "Loopback only. Every process on this machine may read, register, and write through the client protocols."
        } else {
            "Loopback only. Every process on this machine is an operator."
        };
        finding(FindingLevel::Ok, subject, text, "")
    } else if port.frontend == Frontend::Dubbo && !port.has_tls {
        let text = "All clients are refused, because this protocol has no passwords.";
        warning(
            subject,
            text,
            "Require client certificates, or add `dubbo` to `anonymous`.",
        )
    } else if is_remote && !port.has_tls && !policy.plain_logins.contains(&port.frontend) {
        let text = "Clients need a user, but cannot send a password without TLS.";
        warning(
            subject,
            text,
            "Enable TLS for this port, or add it to `plain-logins` or `anonymous`.",
        )
    } else {
        let text = "Clients need an account. They read and write what its role and its patterns allow.";
        finding(FindingLevel::Ok, subject, text, "")
    }
}

fn check_logins(policy: &AccessPolicy, users: &[Account]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for frontend in &policy.plain_logins {
        findings.push(warning(
            frontend.name(),
            "Passwords and tokens are accepted without TLS. Any machine on their way can read them.",
            "Enable TLS, then remove this front-end from `plain-logins`.",
        ));
    }
    if users.iter().any(|user| user.by_certificate) && !policy.anonymous.elsewhere.is_empty() {
        findings.push(warning(
            "certificates",
            "A certificate without a user is an anonymous client, also after its user was removed.",
            "Set `anonymous = \"none\"`, so that each certificate needs a user.",
        ));
    }
    findings
}

fn check_secrets(state: &State) -> Vec<Finding> {
    let mut findings = Vec::new();
    let users = Account::all(state, AccountKind::User);
    let weak = users.iter().filter(|user| user.has_digest_md5()).count();
    if weak > 0 {
        let text = format!("Users with a DIGEST-MD5 secret, which is as good as the password: {weak}.");
        findings.push(warning("users", &text, "Protect data directories and backups."));
    }
    let tokens = Account::all(state, AccountKind::Token);
    let endless = tokens.iter().filter(|token| token.expires_at.is_none()).count();
    if endless > 0 {
        let text = format!("Tokens that never expire: {endless}.");
        findings.push(warning("tokens", &text, "Create tokens with `--for`."));
    }
    findings
}

fn check_writers(state: &State, caller: &Caller, now: i64) -> Vec<Finding> {
    let recent = AuditQuery {
        from: Some(now - RECENT_MS),
        limit: MAX_SEARCHED_WRITES,
        ..AuditQuery::default()
    };
    let writes = recent.search(state, caller, |entry| {
        !entry.texts.is_empty() && !matches!(&*entry.frontend, "" | "http")
    });
    let clients: BTreeSet<_> = writes.iter().map(|entry| (&entry.address, &entry.frontend)).collect();
    let describe = |(client, frontend): (&String, &String)| {
        let text = format!("This {frontend} client has written rules or configurations without the API.");
        warning(client, &text, "`orana audit` shows its changes.")
    };
    clients.into_iter().take(MAX_LISTED_CLIENTS).map(describe).collect()
}

fn check_releases(snapshot: &Snapshot, caller: &Caller) -> Option<Finding> {
    let services = visible_services(snapshot, caller, None);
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
    let text = format!("Versions in use: {}.", Vec::from_iter(releases).join(", "));
    Some(finding(FindingLevel::Ok, "Dubbo", &text, ""))
}

impl Operations {
    /// Shows open ports, defaults in use, and clients that bypass the API.
    pub async fn self_check(self: &Arc<Self>, caller: &Caller, _: GetSelfCheck) -> OperationResult<SelfCheck> {
        let policy = self.access.policy();
        let has_administrator = self.has_administrator();
        let ports = self.config.ports.iter();
        let mut findings: Vec<Finding> = ports.map(|port| check_port(port, policy, has_administrator)).collect();
        findings.extend(check_logins(policy, &self.access.users()));
        if !has_administrator {
            findings.push(warning(
                "users",
                "There is no administrator yet.",
                "Run `orana users setup NAME`.",
            ));
        }
        let usage = self.member.state_usage();
        if usage.is_nearly_full() {
            let text = format!(
                "The state holds {} of {} bytes. Beyond that, new data are refused.",
                usage.bytes, usage.max_bytes
            );
            findings.push(warning(
                "memory",
                &text,
                "Delete data, or raise `max-state-bytes` and the memory.",
            ));
        }
        if self.member.members().len() < 3 {
            findings.push(warning(
                "cluster",
                "The loss of one machine stops all writes.",
                "Run three members.",
            ));
        }
        for member in self.failing_members().await {
            let text = "This member does not answer, or cannot write.";
            findings.push(warning(
                &member.addresses.peer,
                text,
                "`orana cluster` shows the members.",
            ));
        }
        if let Some(address) = self.config.monitor
            && !is_loopback(address)
        {
            let text = "The monitor service has no passwords, so its clients may report and read all statistics.";
            findings.push(warning(
                &format!("monitor {address}"),
                text,
                "Limit this port with a firewall.",
            ));
        }
        let snapshot = self.catalog.snapshot().await?;
        let caller = caller.clone();
        self.blocking(move |_| {
            findings.extend(check_secrets(&snapshot.state));
            findings.extend(check_writers(&snapshot.state, &caller, unix_ms()));
            findings.extend(check_releases(&snapshot, &caller));
            findings.sort_by_key(|finding| finding.level);
            Ok(SelfCheck {
                revision: snapshot.revision,
                findings,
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
    fn a_port_is_judged_by_its_address_and_its_anonymous_role() {
        for (frontend, address, has_tls, anonymous, expected) in [
            (
                Frontend::ZooKeeper,
                "127.0.0.1:1",
                false,
                Some(Role::Operator),
                FindingLevel::Ok,
            ),
            (
                Frontend::ZooKeeper,
                "0.0.0.0:1",
                false,
                Some(Role::Client),
                FindingLevel::Danger,
            ),
            (
                Frontend::Http,
                "0.0.0.0:1",
                false,
                Some(Role::Client),
                FindingLevel::Warning,
            ),
            (Frontend::Dubbo, "127.0.0.1:1", false, None, FindingLevel::Warning),
            (Frontend::Nacos, "0.0.0.0:1", false, None, FindingLevel::Warning),
            (Frontend::Nacos, "0.0.0.0:1", true, None, FindingLevel::Ok),
        ] {
            let port = ClientPort {
                frontend,
                address: address.parse().unwrap(),
                has_tls,
                anonymous,
            };
            let finding = check_port(&port, &AccessPolicy::default(), true);
            assert_eq!(finding.level, expected, "{frontend:?} {address}");
        }
    }
}
