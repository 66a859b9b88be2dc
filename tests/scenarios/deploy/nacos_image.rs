//! The image in place of `nacos/nacos-server`, with the variables, mounts and health checks that are common in compose files.

use std::fs;
use std::os::unix::fs::MetadataExt;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::PASSWORD;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::scenario::eventually;
use orana_tests::tier;

use super::page::ReaderShell;
use super::podman::{Podman, USER};
use super::{TIMEOUT, run_isolated};

/// Compose names the project after the reader's directory.
const CONTAINER: &str = "reader-nacos-1";
const CONFIG: &str = "nacos/v1/cs/configs?dataId=app.yaml&group=G";
const HEALTH_CHECKS: [&str; 11] = [
    "curl -f http://localhost:8848/nacos",
    "curl -fL http://localhost:8848/nacos/ || exit 1",
    "curl -fI http://localhost:8848/nacos/index.html",
    "curl -fs http://localhost:8848/nacos/actuator/health | grep -q '\"status\":\"UP\"'",
    "curl -f http://127.0.0.1:8848/nacos/v1/console/health/readiness",
    "curl -f http://localhost:8848/nacos/v1/ns/operator/metrics",
    "curl -f http://localhost:8848/nacos/v3/admin/core/state/readiness",
    "curl -f http://localhost:8080/v3/console/health/liveness",
    "curl -f http://localhost:8080/index.html",
    "wget -q --spider http://localhost:8848/nacos/",
    "bash -c 'echo > /dev/tcp/127.0.0.1/9848'",
];

struct RunningImage<'a> {
    podman: &'a Podman,
    host: &'a ReaderShell,
    /// The log up to the `ready` line.
    log: String,
}

impl<'a> RunningImage<'a> {
    /// Starts the compose file of the manual, with these `changes` to its service.
    fn compose(podman: &'a Podman, host: &'a ReaderShell, changes: &str) -> Result<RunningImage<'a>> {
        let page = ManualPage::read("docs/start/development.md")?;
        // The host has another port than the container, as it often does.
        let file = page.blocks("yaml").concat().replace(":8848:8848", ":18848:8848");
        fs::write(host.directory.join("compose.yaml"), file)?;
        let changes = format!("services: {{nacos: {{{changes}}}}}");
        fs::write(host.directory.join("compose.override.yaml"), changes)?;
        host.run("docker-compose up -d")?;
        RunningImage::wait_until_healthy(podman, host)
    }

    fn wait_until_healthy(podman: &'a Podman, host: &'a ReaderShell) -> Result<RunningImage<'a>> {
        let log = eventually(TIMEOUT, || {
            let log = podman.logs(CONTAINER)?;
            ensure!(log.contains("\nready ") || podman.inspect(CONTAINER, ".State.Running")? == "false");
            Ok(log)
        })?;
        podman.run(&["healthcheck", "run", CONTAINER]).context(log.clone())?;
        let image = RunningImage { podman, host, log };
        image.exec(&format!("test $(stat -c %u:%g /proc/1) = {USER}:{USER}"))?;
        Ok(image)
    }

    /// Like `docker exec`, or a `CMD-SHELL` health check.
    fn exec(&self, script: &str) -> Result<()> {
        self.podman.run(&["exec", CONTAINER, "sh", "-c", script]).map(drop)
    }

    /// Runs curl on the host.
    fn expect_response(&self, options: &str, path: &str, status: u16, text: &str) -> Result<()> {
        let command = format!("curl -sS -w '%{{http_code}}' {options} 'http://localhost:18848/{path}'");
        let response = self.host.run(&command)?;
        ensure!(
            response.ends_with(&status.to_string()) && response.contains(text),
            "{options} {path}: {response}"
        );
        Ok(())
    }

    fn expect_log(&self, text: &str) -> Result<()> {
        ensure!(self.log.contains(text), "no `{text}` in {}", self.log);
        Ok(())
    }

    /// Sends SIGTERM, and SIGKILL after Docker's default of ten seconds.
    fn stop(self) -> Result<()> {
        self.podman.run(&["stop", "--time=10", CONTAINER])?;
        ensure!(self.podman.inspect(CONTAINER, ".State.ExitCode")? == "0");
        Ok(())
    }
}

#[tier(interop)]
fn the_image_replaces_nacos_with_and_without_authentication() -> Result<()> {
    run_isolated("deploy-nacos-image", |scenario, podman| {
        let host = ReaderShell::new(scenario.dir(), &[("docker-compose", "docker-compose")])?;
        let start = |changes| RunningImage::compose(podman, &host, changes);
        // A bind mount as Nacos leaves it behind: owned by root.
        let volume = host.directory.join("nacos-data");
        fs::create_dir_all(volume.join("derby-data"))?;

        let open = start("environment: {JVM_XMS: 256m, MYSQL_SERVICE_HOST: mysql}")?;
        check_development_mode(&open)?;
        open.stop()?;

        let secured = start("environment: {NACOS_AUTH_ENABLE: 'true'}, read_only: true")?;
        HEALTH_CHECKS.iter().try_for_each(|check| secured.exec(check))?;
        let stranger = format!("-d 'do=set_up&secret=guess&name=eve&password={PASSWORD}'");
        secured.expect_response(&stranger, "setup", 403, "")?;
        secured.expect_log("orana user setup admin")?;
        secured.exec(&format!("echo {PASSWORD} | orana user setup admin"))?;
        check_login_is_required(&secured)?;
        secured.stop()?;

        let with_accounts = start("image: 'orana:next', user: '65532:65532', cap_drop: [ALL]")?;
        with_accounts.expect_log("authentication stays enabled")?;
        check_login_is_required(&with_accounts)?;
        ensure!(fs::metadata(volume.join("derby-data"))?.uid() == 0);
        with_accounts.stop()
    })
}

fn check_development_mode(image: &RunningImage<'_>) -> Result<()> {
    for text in ["DEVELOPMENT MODE", "JVM_XMS", "orana config import FILE.sql"] {
        image.expect_log(text)?;
    }
    ensure!(!image.log.contains("not on a volume"), "{}", image.log);
    HEALTH_CHECKS.iter().try_for_each(|check| image.exec(check))?;
    image.expect_response("-H 'Host: nacos:8848' -d content=kept", CONFIG, 200, "true")?;
    image.expect_response("-A Mozilla/5.0 -H 'Host: nacos:8848'", CONFIG, 200, "kept")?;
    image.expect_response("-A Mozilla/5.0", "nacos", 200, "Development mode")?;
    let own_page = "-H 'Origin: http://localhost:18848' -H 'Content-Type: application/json'";
    image.expect_response(
        &format!(r#"{own_page} -d '{{"id":"dev"}}'"#),
        "v1/namespaces",
        201,
        "dev",
    )?;
    image.expect_response("-A Mozilla/5.0 -H 'Host: evil.example.com:18848'", CONFIG, 421, "")?;
    image.expect_response("-H 'Origin: http://evil.example.com' -d content=lost", CONFIG, 403, "")
}

fn check_login_is_required(image: &RunningImage<'_>) -> Result<()> {
    image.expect_response("", CONFIG, 403, "")?;
    image.expect_response("", "v1/configs", 401, "")?;
    image.expect_response("-L", "nacos", 200, "Log in")?;
    let in_console = format!("-L -b /dev/null -d 'do=log_in&name=admin&password={PASSWORD}'");
    image.expect_response(&in_console, "login", 200, "Log out")?;
    let as_application = format!("-d 'username=admin&password={PASSWORD}'");
    image.expect_response(&as_application, "nacos/v1/auth/login", 200, "accessToken")?;
    image.expect_response(&format!("-u admin:{PASSWORD}"), CONFIG, 200, "kept")
}

#[tier(interop)]
fn without_settings_the_image_is_closed_and_explains_how_to_start() -> Result<()> {
    run_isolated("deploy-closed-image", |scenario, podman| {
        let host = ReaderShell::new(scenario.dir(), &[])?;
        host.run(&format!(
            "podman run -d --name {CONTAINER} -p 18848:8848 -p 2181:2181 -p 7710:7710 -p 8761:8761 orana"
        ))?;
        let image = RunningImage::wait_until_healthy(podman, &host)?;
        for text in ["MODE=standalone", "NACOS_AUTH_ENABLE=true", "not on a volume"] {
            image.expect_log(text)?;
        }
        image.expect_response("", CONFIG, 403, "")?;
        for target in ["7710/v1/services", "8761/eureka/apps"] {
            host.expect_rejection(&format!("curl -fsS http://127.0.0.1:{target}"), "401")?;
        }
        host.expect_rejection(
            "orana service list --registry zookeeper://127.0.0.1:2181",
            "not authorized",
        )?;
        image.stop()
    })
}
