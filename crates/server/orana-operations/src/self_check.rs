//! The self-check: open ports, defaults in use, and clients that write rules without the API.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::{Account, AccountKind, Frontend};
use serde_json::{Value, json};

use crate::inventory::visible_services;
use crate::{AdminApi, ApiRequest, ApiResult, ClientPort, audit, members};

fn finding(level: &str, subject: &str, finding: &str, advice: &str) -> Value {
    json!({"level": level, "subject": subject, "finding": finding, "advice": advice})
}

fn check_port(port: &ClientPort) -> Value {
    let restrict = "Create users with the role `client`, then remove this front-end from `anonymous`.";
    let (level, text, advice) = match (
        port.address.ip().to_canonical().is_loopback(),
        port.anonymous,
        port.frontend,
    ) {
        (true, Some(_), _) => ("ok", "Loopback only. Every process on this machine is an operator.", ""),
        (false, Some(_), Frontend::Http | Frontend::Eureka) => (
            "warning",
            "Every client that can connect may read, register and remove instances.",
            restrict,
        ),
        (false, Some(_), _) => (
            "danger",
            "Every client that can connect may register, and write rules without the API.",
            restrict,
        ),
        (_, None, Frontend::Dubbo) => (
            "warning",
            "All clients are refused, because this protocol has no passwords.",
            "Require client certificates, or add `dubbo` to `anonymous`.",
        ),
        (false, None, _) if !port.has_tls => (
            "warning",
            "Clients need a user, but cannot send a password without TLS.",
            "Enable TLS for this port, or add it to `anonymous`.",
        ),
        (_, None, _) => ("ok", "Clients need a user or a token.", ""),
    };
    finding(
        level,
        &format!("{} {}", port.frontend.name(), port.address),
        text,
        advice,
    )
}

pub(crate) async fn report(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let mut findings: Vec<_> = api.config.ports.iter().map(check_port).collect();
    let mut warn = |applies: bool, subject: &str, text: &str, advice: &str| {
        findings.extend(applies.then(|| finding("warning", subject, text, advice)))
    };
    warn(
        !api.has_administrator(),
        "users",
        "There is no administrator yet.",
        "Run `orana users setup NAME`.",
    );
    warn(
        api.member.members().len() < 3,
        "cluster",
        "The loss of one machine stops all writes.",
        "Run three members.",
    );
    for member in members::failing(api).await {
        let text = "This member does not answer, or cannot write.";
        warn(true, &member.addresses.peer, text, "`orana cluster` shows the members.");
    }
    if let Some(address) = api.config.monitor {
        warn(
            !address.ip().to_canonical().is_loopback(),
            &format!("monitor {address}"),
            "The monitor service has no passwords, so its clients may report and read all statistics.",
            "Limit this port with a firewall.",
        );
    }
    let weak = api.access.users().iter().filter(|user| user.has_digest_md5()).count();
    warn(
        weak > 0,
        "users",
        &format!("Users with a DIGEST-MD5 secret, which is as good as the password: {weak}."),
        "Protect data directories and backups.",
    );
    let endless = api
        .member
        .read(|state| Account::all(state, AccountKind::Token))
        .iter()
        .filter(|token| token.expires_at.is_none())
        .count();
    warn(
        endless > 0,
        "tokens",
        &format!("Tokens that never expire: {endless}."),
        "Create tokens with `--for`.",
    );

    let recent = ApiRequest::new(request.caller.clone(), json!({"from": "30d"}));
    let writes = audit::search(api, &recent, 1_000, |entry| {
        !entry.texts.is_empty() && !matches!(&*entry.frontend, "" | "http")
    })
    .await?;
    for (client, frontend) in writes
        .iter()
        .map(|entry| (&entry.address, &entry.frontend))
        .collect::<BTreeSet<_>>()
        .into_iter()
        .take(20)
    {
        warn(
            true,
            client,
            &format!("This {frontend} client has written rules or configurations without the API."),
            "`orana audit` shows its changes.",
        );
    }
    let services = visible_services(api, request).await?;
    let releases: BTreeSet<&str> = services
        .iter()
        .flat_map(|service| &service.groups)
        .map(|group| &*group.release)
        .filter(|release| !release.is_empty())
        .collect();
    if !releases.is_empty() {
        findings.push(finding(
            "ok",
            "Dubbo",
            &format!("Versions in use: {}.", Vec::from_iter(releases).join(", ")),
            "",
        ));
    }
    findings.sort_by_key(|finding| (finding["level"] != "danger", finding["level"] == "ok"));
    Ok(json!({"revision": api.revision(), "findings": findings}))
}
