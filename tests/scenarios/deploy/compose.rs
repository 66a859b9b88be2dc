//! The compose file, and `docs/operate/containers.md`.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use orana_tests::tier;

use super::page::{CommandStandIn, ManualPage, ReaderShell};
use super::podman::USER;
use super::probes::{check_anonymous_is_rejected, check_application_logs_in};
use super::run_isolated;

const CONTAINER: &str = "orana-orana-1";

/// Runs Compose without the `docker` command, whose plugin it is.
struct StandaloneCompose;

impl CommandStandIn for StandaloneCompose {
    fn take_over(&self, command: &str) -> Result<Option<String>> {
        Ok(Some(command.replace("docker compose ", "timeout 300 docker-compose ")))
    }
}

#[tier(interop)]
fn the_page_about_containers_works() -> Result<()> {
    run_isolated("deploy-compose", |scenario, podman| {
        let shell = ReaderShell::new(scenario.dir(), &[("docker-compose", "docker-compose")])?;
        let _health_checks = podman.schedule_health_checks()?;
        let engine = &StandaloneCompose;
        shell.expect_rejection("docker-compose -f deploy/compose.yaml config", "no image is published")?;
        let mut page = ManualPage::read("operate/containers.md", &[])?;

        page.run_through("Log in", &shell, engine)?;
        check_anonymous_is_rejected(&shell, Ipv4Addr::LOCALHOST)?;
        ensure!(podman.run(&["exec", CONTAINER, "id", "-u"])?.trim() == USER.to_string());
        // `compose exec` attaches the input, and Podman loses the output of a command that exits before that.
        let write = podman.run(&["exec", CONTAINER, "sh", "-c", "touch /home/orana/file 2>&1 || true"])?;
        ensure!(write.contains("Read-only file system"), "{write}");
        page.run_through("Connect applications", &shell, engine)?;
        check_application_logs_in(&shell, Ipv4Addr::LOCALHOST)?;

        shell.run("echo ORANA_IMAGE=orana:next >> .env; timeout 300 docker-compose up -d --wait")?;
        ensure!(podman.inspect(CONTAINER, ".Config.Labels.release")? == "next");
        ensure!(shell.run("orana service-accounts")?.contains("shop"));

        shell.wait_for("docker-compose exec orana /bin/ls /data/backups | grep '.backup$'")?;
        page.run_through("Back up and restore", &shell, engine)?;
        // The backup is that of the first start, before the page added the service account.
        let users = shell.run("ORANA_PASSWORD=$(cat secrets/admin-password) orana users --user admin")?;
        ensure!(users.contains("admin"), "{users}");
        let accounts = shell.run("ORANA_PASSWORD=$(cat secrets/admin-password) orana service-accounts --user admin")?;
        ensure!(!accounts.contains("shop"), "{accounts}");

        shell.run("docker-compose stop")?;
        ensure!(podman.inspect(CONTAINER, ".State.ExitCode")? == "0");
        page.finish()
    })
}
