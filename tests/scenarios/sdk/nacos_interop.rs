//! Rust applications and Dubbo Java 3.3.6 and 2.7.23 with the original Java client of Nacos use one
//! r-nacos server.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::cli_check::{self, ExpectedService};
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, ProviderProcess, SERVICE};
use orana_tests::servers::nacos_server::NacosServer;
use orana_tests::{run_scenario, scenario::eventually, sdk::programs::BuiltBinary, tier};

/// The default group of Dubbo.
const GROUP: &str = "DEFAULT_GROUP";

/// Limit until a killed provider disappears. The server sees the end of its connection; without that it
/// would take more than 15 s.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Limit until all providers are registered again after a restart of the server.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);

/// Providers and consumers of all implementations with one server.
struct NacosApplications {
    server: NacosServer,
    providers: Vec<ProviderProcess>,
    consumers: Vec<ConsumerProcess>,
}

#[tier(interop, upstream)]
fn java_and_rust_applications_call_each_other_through_nacos() {
    run_scenario("nacos-fleet", 4, |scenario| {
        let rust = BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into());
        let server = NacosServer::start(scenario)?;
        let url = format!("nacos://{}", server.address());
        let applications = [
            DubboApplication::new(scenario, DubboRelease::Java33, &url).argument("region=near"),
            DubboApplication::new(scenario, DubboRelease::Java27, &url).argument("region=far"),
            // With an instance, the consumer of Dubbo 3 would call only this provider.
            DubboApplication::from_program(
                scenario,
                &rust,
                format!(
                    "{url}{}register-mode=interface",
                    if url.contains('?') { "&" } else { "?" }
                ),
            ),
        ];
        let mut all = NacosApplications::start(server, &applications)?;

        all.wait_all_called()?;
        let expected_service = ExpectedService {
            registry: &url,
            service: SERVICE,
            ports: &all.ports(),
            call: ("greet", r#"["Ada", 0]"#),
        };
        cli_check::check_cli(expected_service, scenario.dir())?;
        all.check_config_center()?;
        for (index, application) in applications.iter().enumerate().filter(|(index, _)| *index != 1) {
            all.check_killed_provider(index, application)?;
        }
        all.check_server_restart("restart", NacosServer::restart)?;
        all.check_server_restart("wipe", NacosServer::restart_empty)
    });
}

impl NacosApplications {
    fn start(server: NacosServer, applications: &[DubboApplication<'_>]) -> Result<NacosApplications> {
        let named = |role: &'static str| (1..).map(move |number| format!("{role}-{number}"));
        let providers: Vec<_> = applications
            .iter()
            .zip(named("provider"))
            .map(|(application, name)| application.start_provider(&name))
            .collect::<Result<_>>()?;
        let consumers: Vec<_> = applications
            .iter()
            .zip(named("consumer"))
            .map(|(application, name)| application.start_consumer(&name))
            .collect::<Result<_>>()?;
        Ok(NacosApplications {
            server,
            providers: providers
                .into_iter()
                .map(|starting| starting.ready())
                .collect::<Result<_>>()?,
            consumers: consumers
                .into_iter()
                .map(|starting| starting.ready())
                .collect::<Result<_>>()?,
        })
    }

    fn ports(&self) -> Vec<u16> {
        self.providers.iter().map(|provider| provider.port).collect()
    }

    fn wait_all_called(&mut self) -> Result<()> {
        let ports = self.ports();
        self.wait_answered_by(&ports)
    }

    fn wait_answered_by(&mut self, ports: &[u16]) -> Result<()> {
        for consumer in &mut self.consumers {
            consumer.wait_answered_by(ports)?;
        }
        Ok(())
    }

    /// All implementations follow the same documents, written like those of an operator of Java
    /// services.
    fn check_config_center(&mut self) -> Result<()> {
        let provider_near = self.providers.first().context("a first provider")?.port;
        let route = format!("{SERVICE}::.condition-router");
        self.server.publish(
            "dubbo",
            &route,
            &format!(
                "configVersion: v3.0\nscope: service\nkey: {SERVICE}\nforce: true\nruntime: true\nenabled: true\nconditions:\n\
                 - '=> region=near'\n"
            ),
        )?;
        self.wait_answered_by(&[provider_near])?;
        self.server.remove("dubbo", &route)?;
        self.wait_all_called()?;

        let timeout = format!("{SERVICE}::.configurators");
        for consumer in &mut self.consumers {
            consumer.set_delay(Duration::from_millis(150))?;
        }
        self.server.publish(
            "dubbo",
            &timeout,
            &format!(
                "configVersion: v2.7\nscope: service\nkey: {SERVICE}\nenabled: true\nconfigs:\n\
                 - side: consumer\n  parameters:\n    timeout: 50\n"
            ),
        )?;
        for consumer in &mut self.consumers {
            consumer.wait_until("every call takes too long", |calls| calls.ok == 0 && calls.failed > 0)?;
            consumer.set_delay(Duration::ZERO)?;
        }
        self.server.remove("dubbo", &timeout)?;
        self.wait_all_called()
    }

    /// Kills a provider and starts it again on its port.
    fn check_killed_provider(&mut self, index: usize, application: &DubboApplication<'_>) -> Result<()> {
        let others: Vec<u16> = self
            .ports()
            .into_iter()
            .enumerate()
            .filter(|(at, _)| *at != index)
            .map(|(_, port)| port)
            .collect();
        let provider = self.providers.get_mut(index).context("a provider")?;
        let (name, port) = (provider.peer.name().to_owned(), provider.port);
        let start = Instant::now();
        provider.peer.process().kill()?;
        let took = self.wait_registered(start, &others, REMOVAL_TIMEOUT)?;
        self.wait_answered_by(&others)?;
        eprintln!(
            "    {name}, killed: unregistered after {took:.1?}, no longer called after {:.1?}",
            start.elapsed()
        );
        // A new name, because the log of the killed provider still exists.
        let back = application.start_provider_at(&format!("{name}-again"), port)?.ready()?;
        *self.providers.get_mut(index).context("a provider")? = back;
        self.wait_all_called()
    }

    /// Restarts the server. No call may fail, and all providers must register again.
    fn check_server_restart(
        &mut self,
        what: &str,
        operation: impl FnOnce(&mut NacosServer) -> Result<()>,
    ) -> Result<()> {
        for consumer in &mut self.consumers {
            consumer.take_totals()?;
        }
        operation(&mut self.server)?;
        let took = self.wait_registered(Instant::now(), &self.ports(), REGISTRATION_TIMEOUT)?;
        eprintln!("    {what} of the server: all providers are registered again {took:.1?} after it was ready");
        // A consumer with an empty list would fail by now.
        thread::sleep(Duration::from_secs(1));
        self.wait_all_called()?;
        for consumer in &mut self.consumers {
            let calls = consumer
                .ensure_no_failures()
                .with_context(|| format!("{what} of the server"))?;
            eprintln!("    {what}: {}: {calls}", consumer.peer.name());
        }
        Ok(())
    }

    /// Waits until the server lists exactly these providers. Returns the time since `start`.
    fn wait_registered(&self, start: Instant, ports: &[u16], timeout: Duration) -> Result<Duration> {
        let mut wanted = ports.to_vec();
        wanted.sort_unstable();
        eventually(timeout, || {
            let instances = self.server.instances(GROUP, &format!("providers:{SERVICE}::"))?;
            let actual: Vec<u16> = instances.iter().map(|instance| instance.port).collect();
            ensure!(actual == wanted, "{actual:?} are registered instead of {wanted:?}");
            Ok(start.elapsed())
        })
    }
}
