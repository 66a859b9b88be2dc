//! The compose file, and `docs/operate/containers.md`.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use orana_tests::host::paths;
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::scenario::eventually;
use orana_tests::tier;
use serde_json::Value;

use super::container::{Container, ContainerMount, PortTunnel, USER, create_volume, image_instruction};
use super::page::{CommandStandIn, ManualPage, ReaderShell};
use super::probes::{check_anonymous_is_rejected, check_application_logs_in};
use super::{TIMEOUT, list, run_isolated, text, texts};

/// Plays Docker for the service that the real Compose has resolved.
struct ComposeEngine {
    shell: ReaderShell,
    directory: PathBuf,
    server: Option<(ChildProcess, Container)>,
    published: BTreeMap<u16, PortTunnel>,
}

impl ComposeEngine {
    /// The container of the service, and its description.
    fn create(&self) -> Result<(Container, Value)> {
        let project: Value = serde_json::from_str(&self.shell.run("docker-compose config --format json")?)?;
        let service = &project["services"]["orana"];
        let mut container = Container::new(&self.directory, &[("orana", paths::orana_binary()?)])?;
        // Without capabilities, the entry point could not switch to this user itself.
        ensure!(service["user"] == format!("{USER}:{USER}"));
        for (name, value) in service["environment"].as_object().context("variables")? {
            container.variables.push((name.clone(), text(value)?.to_owned()));
        }
        for volume in list(&service["volumes"]) {
            // Docker gives a new volume the owner of its directory in the image, and otherwise to root.
            ensure!(volume["target"] == "/data", "the image has no directory for {volume}");
            let source = self.directory.join("data");
            create_volume(&source)?;
            container.mounts.push(ContainerMount {
                source,
                target: "/data".to_owned(),
                is_read_only: false,
            });
        }
        for secret in list(&service["secrets"]) {
            let file = text(&project["secrets"][text(&secret["source"])?]["file"])?;
            container.mount_read_only(file.into(), text(&secret["target"])?);
        }
        Ok((container, service.clone()))
    }

    fn start(&mut self) -> Result<()> {
        self.stop()?;
        let (container, service) = self.create()?;
        let arguments = [image_instruction("ENTRYPOINT")?, texts(&service["command"])?].concat();
        let process = container.start(&arguments, &LogFile::new(self.directory.join("orana.log")))?;
        let check = texts(&service["healthcheck"]["test"])?;
        ensure!(check[0] == "CMD", "this container has no shell");
        eventually(TIMEOUT, || container.run(&check[1..]))?;
        let address = container.network.address;
        for port in list(&service["ports"]) {
            let number: u16 = text(&port["published"])?.parse()?;
            ensure!(port["host_ip"] == "127.0.0.1" && port["target"] == number, "{port}");
            if let Some(tunnel) = self.published.get(&number) {
                tunnel.lead_to(address);
            } else {
                self.published.insert(number, PortTunnel::open(number, address)?);
            }
        }
        self.server = Some((process, container));
        Ok(())
    }

    fn stop(&mut self) -> Result<()> {
        if let Some((mut process, _)) = self.server.take() {
            process.terminate(TIMEOUT)?;
        }
        Ok(())
    }
}

impl CommandStandIn for ComposeEngine {
    fn take_over(&mut self, command: &str) -> Result<Option<String>> {
        let Some(action) = command.strip_prefix("docker compose ") else {
            return Ok(Some(command.to_owned()));
        };
        match action.split_once(' ').unwrap_or((action, "")) {
            ("up", "-d --wait") => self.start()?,
            ("stop", "") => self.stop()?,
            ("cp", paths) => return Ok(Some(format!("cp -r {}", paths.replace("orana:/data", "../data")))),
            ("run", rest) => {
                let words = rest.strip_prefix("--rm orana ").context("the container would stay")?;
                let expanded = self.shell.run(&format!("printf '%s\\n' {words}"))?;
                let (container, _) = self.create()?;
                let mut arguments = image_instruction("ENTRYPOINT")?;
                arguments.extend(expanded.lines().map(str::to_owned));
                container.run(&arguments)?;
            }
            _ => bail!("unknown command"),
        }
        Ok(None)
    }
}

#[tier(interop)]
fn the_page_about_containers_works() -> Result<()> {
    run_isolated("deploy-compose", |scenario| {
        let shell = ReaderShell::new(scenario.dir(), &[("docker-compose", "docker-compose")])?;
        let mut engine = ComposeEngine {
            shell: shell.clone(),
            directory: scenario.dir().to_owned(),
            server: None,
            published: BTreeMap::new(),
        };
        shell.expect_rejection("docker-compose -f deploy/compose.yaml config", "no image is published")?;
        let mut page = ManualPage::read("operate/containers.md", &[])?;

        page.run_through("Log in", &shell, &mut engine)?;
        check_anonymous_is_rejected(&shell, Ipv4Addr::LOCALHOST)?;
        page.run_through("Connect applications", &shell, &mut engine)?;
        check_application_logs_in(&shell, Ipv4Addr::LOCALHOST)?;

        shell.wait_for("ls ../data/backups/orana-*.backup")?;
        page.run_through("Back up and restore", &shell, &mut engine)?;
        ensure!(fs::exists(scenario.dir().join("data/restored"))?);
        // The backup is that of the first start, before the page added the service account.
        let users = shell.run("ORANA_PASSWORD=$(cat secrets/admin-password) orana users --user admin")?;
        ensure!(users.contains("admin"), "{users}");
        let accounts = shell.run("ORANA_PASSWORD=$(cat secrets/admin-password) orana service-accounts --user admin")?;
        ensure!(!accounts.contains("shop"), "{accounts}");
        page.finish()
    })
}
