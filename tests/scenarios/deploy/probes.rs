//! What a client on another host gets from a deployed server.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};

use super::page::ReaderShell;

/// The members create the administrator when they have quorum, a moment after they are ready.
pub(super) fn wait_for_administrator(shell: &ReaderShell, address: Ipv4Addr) -> Result<()> {
    shell.wait_for(&format!(
        "curl -fsSk https://{address}:7710/v1/session | grep '\"needs_setup\":false'"
    ))
}

pub(super) fn check_anonymous_is_rejected(shell: &ReaderShell, address: Ipv4Addr) -> Result<()> {
    check_anonymous_https_is_rejected(shell, address)?;
    let anonymous = format!("orana services --registry zookeeper://{address}:2181");
    shell.expect_rejection(&anonymous, "not authorized")
}

pub(super) fn check_anonymous_https_is_rejected(shell: &ReaderShell, address: Ipv4Addr) -> Result<()> {
    for target in [
        "7710/v1/services",
        "7710/metrics",
        "8848/nacos/v1/ns/instance/list?serviceName=shop",
        "8761/eureka/apps",
    ] {
        let status = shell.run(&format!(
            "curl -sSk -o /dev/null -w '%{{http_code}}' 'https://{address}:{target}'"
        ))?;
        ensure!(status == "401" || status == "403", "{target}: {status}");
    }
    Ok(())
}

/// The pages create the service account `shop`, and allow its token without TLS.
pub(super) fn check_application_logs_in(shell: &ReaderShell, address: Ipv4Addr) -> Result<()> {
    // The page has printed the first token, which only its reader has seen.
    let token = shell.run("orana service-account rotate shop")?;
    let token = token.trim();
    shell.run(&format!(
        "orana services --registry zookeeper://shop:{token}@{address}:2181"
    ))?;
    shell.run(&format!("curl -fsS http://shop:{token}@{address}:8761/eureka/apps"))?;
    let form = format!("username=shop&password={token}");
    shell.run(&format!(
        "curl -fsS -d '{form}' http://{address}:8848/nacos/v1/auth/login"
    ))?;
    Ok(())
}
