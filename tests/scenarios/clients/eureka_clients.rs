//! Unmodified Eureka clients use the server as they would use the original: applications with Spring Cloud
//! 2025.0 and 2021.0, with `py_eureka_client` and with `eureka-js-client`. And a real Eureka server has Orana
//! as its peer.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::servers::{eureka::EurekaServer, shared_server::RestartableServer};
use orana_tests::{
    InteropProcess, InteropProgram, JavaProgram, NodeProgram, PythonProgram, TestScenario, Tier, run_scenario,
    scenario::eventually, tier,
};

pub(super) const START_TIMEOUT: Duration = Duration::from_secs(90);
const REACTION_TIMEOUT: Duration = Duration::from_secs(30);
/// The applications renew their leases every second, and a lease lasts twice this time.
const LEASE_SECONDS: u64 = 5;

#[tier(quick, upstream, releases)]
fn clients_find_each_other_through_a_restart_and_follow_an_operator() {
    // The original server needs a permit, too.
    run_scenario("eureka-clients", 3, |scenario| {
        let mut server = EurekaServer::launch_subject(scenario)?;
        server.require_login()?;
        let mut applications = start_applications(scenario, &server.service_url())?;
        wait_for_everyone(&mut applications, "UP")?;
        if let Some(orana) = server.orana() {
            // A service of a script, which uses the HTTP API.
            let body = r#"{"service":"script","id":"s1","address":"127.0.0.1:9","ttl":"60s"}"#;
            orana.http_request("POST", "/v1/instances", body)?;
            for application in &mut applications {
                application.wait_for("script", "127.0.0.1 9 UP")?;
            }
        }

        let python = applications.iter().find(|application| application.name == "python");
        let python = format!(
            "apps/PYTHON/127.0.0.1:python:{}",
            python.context("an application")?.port
        );
        server.request("PUT", &format!("{python}/status?value=OUT_OF_SERVICE"), "")?;
        wait_for_status(&mut applications, "python", "OUT_OF_SERVICE")?;
        server.request("DELETE", &format!("{python}/status?value=UP"), "")?;
        wait_for_status(&mut applications, "python", "UP")?;

        server.kill()?;
        server.start()?;
        wait_for_everyone(&mut applications, "UP")?;

        // One application leaves, another one crashes.
        let mut node = applications.pop().context("an application")?;
        let mut python = applications.pop().context("an application")?;
        python.peer.stop(REACTION_TIMEOUT)?;
        node.peer.process().kill()?;
        for application in &mut applications {
            application.wait_for_none("python")?;
            application.wait_for_none("node")?;
        }
        Ok(())
    });
}

/// Not for the tier `upstream`: Eureka keeps the instance out of service.
#[tier(quick)]
fn a_client_has_its_latest_status_unless_an_operator_overrides_it() {
    run_scenario("eureka-own-status", 1, |scenario| {
        let server = EurekaServer::launch_orana(scenario)?;
        let mut python = start_python(scenario, &server.service_url())?;
        python.peer.wait_for("READY", START_TIMEOUT)?;
        let port = python.port;
        let mut report = |status: &str, expected: &str| {
            python.peer.send_line(&format!("STATUS {status}"))?;
            python.wait_for("python", &format!("127.0.0.1 {port} {expected}"))
        };
        for status in ["STARTING", "OUT_OF_SERVICE", "UP", "OUT_OF_SERVICE", "UP"] {
            report(status, status)?;
        }

        let instance = format!("apps/PYTHON/127.0.0.1:python:{port}");
        server.request("PUT", &format!("{instance}/status?value=OUT_OF_SERVICE"), "")?;
        report("UP", "OUT_OF_SERVICE")
    });
}

#[tier(releases, upstream)]
fn a_real_server_passes_on_what_its_clients_do() {
    run_scenario("eureka-peer", 1, |scenario| {
        let orana = EurekaServer::launch_orana(scenario)?;
        // A server takes all addresses with its own host name for itself.
        let peer = format!(
            "--eureka.client.service-url.defaultZone=http://localhost:{}/eureka/",
            orana.port()
        );
        let original = EurekaServer::launch(scenario, &[&peer])?;
        let mut python = start_python(scenario, &original.service_url())?;
        let list = |wanted: &str| {
            eventually(REACTION_TIMEOUT, || {
                let apps = orana.request("GET", "apps/", "")?;
                ensure!(apps.contains(wanted), "`{wanted}` is not in {apps}");
                Ok(())
            })
        };
        list(r#""apps__hashcode":"UP_1_""#)?;
        // Without renewals, the instance would be gone.
        std::thread::sleep(Duration::from_secs(2 * LEASE_SECONDS + 2));
        list(r#""apps__hashcode":"UP_1_""#)?;
        let instance = format!("apps/PYTHON/127.0.0.1:python:{}", python.port);
        original.request("PUT", &format!("{instance}/status?value=OUT_OF_SERVICE"), "")?;
        list(r#""apps__hashcode":"OUT_OF_SERVICE_1_""#)?;
        original.request("DELETE", &format!("{instance}/status?value=UP"), "")?;
        list(r#""apps__hashcode":"UP_1_""#)?;
        python.peer.stop(REACTION_TIMEOUT)?;
        list(r#""apps__hashcode":"""#)
    });
}

/// A running application.
pub(super) struct EurekaApplication {
    pub(super) name: &'static str,
    port: u16,
    pub(super) peer: InteropProcess,
}

impl EurekaApplication {
    fn start(
        scenario: &TestScenario,
        name: &'static str,
        program: &dyn InteropProgram,
        arguments: impl FnOnce(u16) -> Vec<String>,
    ) -> Result<EurekaApplication> {
        let port = scenario.reserve_port()?;
        let peer = scenario.start_program(program, name, &arguments(port))?;
        Ok(EurekaApplication { name, port, peer })
    }

    /// Asks the client of the application for the instances of another one: `HOST PORT STATUS METADATA`.
    pub(super) fn instances(&mut self, of: &str) -> Result<Vec<String>> {
        self.peer.send_line(of)?;
        let mut instances = Vec::new();
        loop {
            let line = self.peer.wait_until(REACTION_TIMEOUT, |line| Some(line.to_owned()))?;
            if line.starts_with("END ") {
                return Ok(instances);
            }
            instances.extend(line.strip_prefix("INSTANCE ").map(str::to_owned));
        }
    }

    fn wait_for(&mut self, of: &str, start: &str) -> Result<()> {
        eventually(REACTION_TIMEOUT, || {
            let found = self.instances(of)?;
            let is_complete = found.len() == 1 && found.iter().all(|instance| instance.starts_with(start));
            ensure!(is_complete, "{} does not find `{start}`, but {found:?}", self.name);
            Ok(())
        })
    }

    fn wait_for_none(&mut self, of: &str) -> Result<()> {
        eventually(REACTION_TIMEOUT, || {
            let found = self.instances(of)?;
            ensure!(found.is_empty(), "{} still finds {found:?}", self.name);
            Ok(())
        })
    }
}

/// Starts all applications at once, in this order: Spring Cloud 2025 and 2021, Python, JavaScript. Only
/// the part `releases` has Spring Cloud 2021.
pub(super) fn start_applications(scenario: &TestScenario, service_url: &str) -> Result<Vec<EurekaApplication>> {
    let node = NodeProgram {
        project: "eureka",
        script: "application.js",
    };
    let mut applications = vec![start_spring(scenario, service_url, "spring2025", "eurekaclient")?];
    if Tier::current() == Tier::Releases {
        applications.push(start_spring(scenario, service_url, "spring2021", "eurekaclient2021")?);
    }
    applications.extend([
        start_python(scenario, service_url)?,
        EurekaApplication::start(scenario, "node", &node, |port| {
            vec![service_url.to_owned(), port.to_string()]
        })?,
    ]);
    for application in &mut applications {
        application.peer.wait_for("READY", START_TIMEOUT)?;
    }
    Ok(applications)
}

fn start_spring(
    scenario: &TestScenario,
    service_url: &str,
    name: &'static str,
    project: &'static str,
) -> Result<EurekaApplication> {
    let program = JavaProgram {
        project,
        main: "org.orana.interop.EurekaApplication",
        with_sources_of: &["eurekaclient"],
    };
    EurekaApplication::start(scenario, name, &program, |port| {
        vec![
            format!("--server.port={port}"),
            format!("--eureka.client.service-url.defaultZone={service_url}"),
            format!("--spring.application.name={name}"),
            "--spring.main.banner-mode=off".to_owned(),
            "--eureka.instance.hostname=127.0.0.1".to_owned(),
            "--eureka.instance.lease-renewal-interval-in-seconds=1".to_owned(),
            format!("--eureka.instance.lease-expiration-duration-in-seconds={LEASE_SECONDS}"),
            "--eureka.client.registry-fetch-interval-seconds=1".to_owned(),
            // Lists instances that are out of service as well.
            "--eureka.client.filter-only-up-instances=false".to_owned(),
        ]
    })
}

pub(super) fn start_python(scenario: &TestScenario, service_url: &str) -> Result<EurekaApplication> {
    let program = PythonProgram {
        project: "eureka",
        script: "application.py",
    };
    EurekaApplication::start(scenario, "python", &program, |port| {
        vec![service_url.to_owned(), port.to_string()]
    })
}

fn wait_for_everyone(applications: &mut [EurekaApplication], status: &str) -> Result<()> {
    let names: Vec<_> = applications.iter().map(|application| application.name).collect();
    names
        .into_iter()
        .try_for_each(|name| wait_for_status(applications, name, status))
}

/// Waits until all applications know this one with this status.
fn wait_for_status(applications: &mut [EurekaApplication], name: &str, status: &str) -> Result<()> {
    let port = applications.iter().find(|application| application.name == name);
    let start = format!("127.0.0.1 {} {status}", port.context("an application")?.port);
    applications
        .iter_mut()
        .try_for_each(|application| application.wait_for(name, &start))
}
