//! Follows `docs/guides/migrate-from-zookeeper-in-place.md` and the rollback guide with three members of each product,
//! while Curator clients hold and await a lock. The scenario takes the place of systemd, and each host is a directory.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use orana_tests::manual::manual_page::{ManualPage, PageCommand};
use orana_tests::manual::page_shell::PageShell;
use orana_tests::scenario::eventually;
use orana_tests::servers::zookeeper_data::with_long_sessions;
use orana_tests::{
    InteropProcess, JavaProgram, ServerProduct, ServerSetup, TestCluster, TestScenario, run_scenario, tier,
};

const HOSTS: [&str; 3] = ["a", "b", "c"];
const ZOOKEEPER_DATA: &str = "/var/lib/zookeeper";
const ORANA_DATA: &str = "/var/lib/orana/data";
const TIMEOUT: Duration = Duration::from_secs(120);
const TICK: Duration = Duration::from_secs(2);

const LOCK_CLIENTS: JavaProgram = JavaProgram {
    project: "curator5",
    main: "orana.curator5.LockClients",
    with_sources_of: &["stage"],
};

/// The three hosts, on which one product runs at a time.
struct Hosts<'s> {
    scenario: &'s TestScenario,
    shell: PageShell,
    ports: Vec<u16>,
    cluster: Option<TestCluster>,
}

#[tier(interop)]
fn the_guide_moves_an_ensemble_in_and_back_and_no_lock_changes_hands() {
    run_scenario("zookeeper-data-guide", 4, |scenario| {
        let migration = ManualPage::read("docs/guides/migrate-from-zookeeper-in-place.md")?;
        let rollback = ManualPage::read("docs/guides/migrate-from-zookeeper-rollback.md")?;
        let mut hosts = Hosts::new(scenario)?;
        hosts.start(ServerProduct::Zookeeper)?;
        let addresses = hosts.cluster()?.addresses().join(",");
        let mut clients = scenario.start_program(&LOCK_CLIENTS, "curator", &[addresses])?;
        let first = clients.request("acquire first", "queued", TIMEOUT)?;
        let second = clients.request("acquire second", "queued", TIMEOUT)?;
        wait_for_status(&mut clients, "first", &format!("holds {first}"))?;

        hosts.follow(&migration)?;
        wait_for_status(&mut clients, "first", &format!("holds {first}"))?;
        wait_for_status(&mut clients, "second", &format!("waits {second}"))?;
        clients.request("release first", "released", TIMEOUT)?;
        wait_for_status(&mut clients, "second", &format!("holds {second}"))?;
        clients.request("acquire third", "queued", TIMEOUT)?;

        hosts.follow(&rollback)?;
        wait_for_status(&mut clients, "second", &format!("holds {second}"))?;
        // Orana has opened its session.
        wait_for_status(&mut clients, "third", "waits lost")
    });
}

/// `expected` says whether the client holds the lock, and has its session or `lost`.
fn wait_for_status(clients: &mut InteropProcess, name: &str, expected: &str) -> Result<()> {
    eventually(TIMEOUT, || {
        let status = clients.request(&format!("status {name}"), "status", TIMEOUT)?;
        ensure!(status == expected, "`{name}` says `{status}` instead of `{expected}`");
        Ok(())
    })
}

impl<'s> Hosts<'s> {
    fn new(scenario: &'s TestScenario) -> Result<Hosts<'s>> {
        let ports = HOSTS.iter().map(|_| scenario.reserve_port());
        let mut hosts = Hosts {
            scenario,
            shell: PageShell::new(&scenario.dir().join("reader"))?,
            ports: ports.collect::<Result<_>>()?,
            cluster: None,
        };
        hosts.shell.replace("scp -r", "cp -r");
        for host in HOSTS {
            let directory = hosts.path(host, ZOOKEEPER_DATA);
            fs::create_dir_all(&directory)?;
            // Without the space, the end of `zookeeper-data:` would name the host a.
            let remote = format!(" {host}:{ZOOKEEPER_DATA}");
            hosts.shell.replace(&remote, format!(" {}", directory.display()));
        }
        Ok(hosts)
    }

    fn path(&self, host: &str, path: &str) -> PathBuf {
        self.scenario.dir().join(format!("{host}{path}"))
    }

    fn cluster(&mut self) -> Result<&mut TestCluster> {
        self.cluster.as_mut().context("no product runs")
    }

    fn start(&mut self, product: ServerProduct) -> Result<()> {
        let data = match product {
            ServerProduct::Zookeeper => ZOOKEEPER_DATA,
            ServerProduct::Orana => ORANA_DATA,
        };
        let adjust = |number: usize, setup: ServerSetup| {
            let port = self.ports[number];
            let setup = with_long_sessions(setup).data(&self.path(HOSTS[number], data));
            let setup = setup.setting(ServerProduct::Orana, "client-address", &format!("127.0.0.1:{port}"));
            setup.port(port)
        };
        let mut cluster = TestCluster::start_with(self.scenario, product, HOSTS.len(), TICK, adjust)?;
        self.shell.set_variable("ORANA_SERVER", cluster.server(0).admin());
        self.cluster = Some(cluster);
        Ok(())
    }

    fn follow(&mut self, section: &ManualPage) -> Result<()> {
        for command in section.commands()? {
            self.run(&command).with_context(|| command.text.clone())?;
        }
        Ok(())
    }

    fn run(&mut self, command: &PageCommand) -> Result<()> {
        let host = command.host.as_str();
        let Some(number) = HOSTS.iter().position(|known| *known == host) else {
            bail!("the page names the machine `{host}`");
        };
        let is_last = number + 1 == HOSTS.len();
        match command.text.split(' ').collect::<Vec<_>>()[..] {
            ["systemctl", "stop", _] => self.cluster()?.terminate(number),
            // A member is ready only with others, so all start with the last command.
            ["systemctl", "start", "orana"] if is_last => self.start(ServerProduct::Orana),
            ["systemctl", "start", "zookeeper"] if is_last => self.start(ServerProduct::Zookeeper),
            ["systemctl", "start", _] | ["chown", ..] => Ok(()),
            // The loop copies the settings of `orana init`, and the members of the scenario have their own.
            ["for", "m", "in", ..] => Ok(()),
            _ => {
                for path in [ZOOKEEPER_DATA, ORANA_DATA] {
                    let directory = self.path(host, path);
                    self.shell.replace(path, directory.display());
                }
                self.shell.run(command).map(drop)
            }
        }
    }
}
