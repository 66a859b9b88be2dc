//! The setup of an outage drill: a registry, providers, and a consumer that calls them 500 times per
//! second without retries. Each drill ends with a check of its calls.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::clients::tree::TreeClient;
use crate::interop::{
    dubbo::{ConsumerCalls, ConsumerProcess, DubboApplication, ProviderProcess, wait_registered},
    program::InteropProgram,
};
use crate::scenario::TestScenario;
use crate::servers::test_server::{ServerProduct, ServerSetup, TestServer};

/// Calls of a consumer per second.
pub const CALLS_PER_SECOND: u32 = 500;

/// The session timeout of every application.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(4);

/// Limit until the registration of a ready application is visible to others.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(30);

/// A registry, with Rust providers and a Rust consumer.
pub struct OutageDrill<'a> {
    /// Starts further applications.
    pub application: DubboApplication<'a>,
    /// The registry.
    pub registry: TestServer,
    /// The providers.
    pub providers: Vec<ProviderProcess>,
    /// The consumer.
    pub consumer: ConsumerProcess,
    started: Instant,
}

/// The server under test, with sessions as short as [`SESSION_TIMEOUT`].
pub fn registry_setup() -> Result<ServerSetup> {
    Ok(ServerSetup::new(ServerProduct::under_test()).tick(Duration::from_secs(1)))
}

/// Applications of a program, with short sessions and a steady rate.
pub fn applications<'a>(
    scenario: &'a TestScenario,
    program: &'a dyn InteropProgram,
    registry: &TestServer,
) -> DubboApplication<'a> {
    applications_at(scenario, program, &registry.address())
}

/// Applications with the registry at this address, for instance that of a proxy.
pub fn applications_at<'a>(
    scenario: &'a TestScenario,
    program: &'a dyn InteropProgram,
    registry: &str,
) -> DubboApplication<'a> {
    DubboApplication::from_program(scenario, program, registry)
        .without_centers(SESSION_TIMEOUT)
        .argument(format!("rate={CALLS_PER_SECOND}"))
}

impl<'a> OutageDrill<'a> {
    /// Starts everything and waits until all providers are called. `options` are arguments for the
    /// programs.
    pub fn start(
        scenario: &'a TestScenario,
        program: &'a dyn InteropProgram,
        providers: usize,
        options: &[&str],
    ) -> Result<OutageDrill<'a>> {
        let registry = scenario.start_server(registry_setup()?)?;
        let application = options
            .iter()
            .fold(applications(scenario, program, &registry), |application, option| {
                application.argument(*option)
            });
        let starting = (1..=providers).map(|number| application.start_provider(&format!("provider-{number}")));
        let starting = starting.collect::<Result<Vec<_>>>()?;
        let providers = starting.into_iter().map(|starting| starting.ready());
        OutageDrill::with_providers(registry, application, providers.collect::<Result<_>>()?)
    }

    /// Uses running providers.
    pub fn with_providers(
        registry: TestServer,
        application: DubboApplication<'a>,
        providers: Vec<ProviderProcess>,
    ) -> Result<OutageDrill<'a>> {
        let consumer = application.start_consumer("consumer")?.ready()?;
        let mut fleet = OutageDrill {
            application,
            registry,
            providers,
            consumer,
            started: Instant::now(),
        };
        fleet.wait_all_respond()?;
        fleet.reset_calls()?;
        Ok(fleet)
    }

    /// The ports of all providers.
    pub fn ports(&self) -> Vec<u16> {
        self.providers.iter().map(|provider| provider.port).collect()
    }

    /// Starts another provider and waits until it is called like the others.
    pub fn add_provider(&mut self) -> Result<()> {
        let late = self.application.start_provider("late")?.ready()?;
        self.providers.push(late);
        self.wait_all_respond()
    }

    /// Waits until exactly the providers reply and no call fails.
    pub fn wait_all_respond(&mut self) -> Result<()> {
        let ports = self.ports();
        self.consumer.wait_answered_by(&ports).map(drop)
    }

    /// Waits until exactly the providers are registered. Returns the elapsed time.
    pub fn wait_registered(&self) -> Result<Duration> {
        wait_registered(&self.tree()?, &self.ports(), REGISTRATION_TIMEOUT)
    }

    /// A separate client of the registry.
    pub fn tree(&self) -> Result<TreeClient> {
        TreeClient::new(self.registry.address())
    }

    /// Kills the provider at this index.
    pub fn kill_provider(&mut self, place: usize) -> Result<()> {
        self.provider(place)?.peer.process().kill()
    }

    /// Stops the provider at this index. Fails if it abandoned calls.
    pub fn stop_provider(&mut self, place: usize) -> Result<()> {
        stop_provider(self.provider(place)?)
    }

    /// Starts the provider at this index again, on the same port.
    pub fn restart_provider(&mut self, place: usize) -> Result<()> {
        let port = self.provider(place)?.port;
        let name = format!("provider-{}", place + 1);
        *self.provider(place)? = self.application.start_provider_at(&name, port)?.ready()?;
        Ok(())
    }

    /// The provider at this index.
    pub fn provider(&mut self, place: usize) -> Result<&mut ProviderProcess> {
        self.providers.get_mut(place).context("no provider at this index")
    }

    /// Discards all calls so far.
    pub fn reset_calls(&mut self) -> Result<()> {
        self.started = Instant::now();
        self.consumer.take_totals().map(drop)
    }

    /// Prints and checks the calls since the last check. `what` describes the situation. Fails if more
    /// than `bound` calls failed, or if the consumer made fewer calls than its rate requires.
    pub fn check_calls(&mut self, what: &str, bound: u64) -> Result<ConsumerCalls> {
        let calls = self.consumer.take_totals()?;
        let took = self.started.elapsed();
        self.started = Instant::now();
        check_calls(self.consumer.peer.name(), what, &calls, took, bound)?;
        let expected_calls = f64::from(CALLS_PER_SECOND) * took.as_secs_f64();
        ensure!(
            (calls.ok + calls.failed) as f64 >= expected_calls * 0.8,
            "{what}: too few calls, expected {expected_calls:.0}: {calls}"
        );
        Ok(calls)
    }
}

/// Stops a provider. Fails if it abandoned calls.
pub fn stop_provider(provider: &mut ProviderProcess) -> Result<()> {
    let status = provider.peer.process().terminate(Duration::from_secs(20))?;
    ensure!(status.success(), "the provider ended with {status}");
    let unfinished = provider.peer.wait_for("STOPPED unfinished=", Duration::from_secs(20))?;
    ensure!(unfinished == "0", "the provider abandoned {unfinished} calls");
    Ok(())
}

/// Prints the calls that the consumer `consumer` made within `took`. Fails if more than `bound` calls
/// failed.
pub fn check_calls(consumer: &str, what: &str, calls: &ConsumerCalls, took: Duration, bound: u64) -> Result<()> {
    let made = calls.ok + calls.failed;
    let seconds = took.as_secs_f64();
    eprintln!(
        "    {consumer}, {what}: {made} calls made in {seconds:.1} s, {} failed",
        calls.failed
    );
    ensure!(
        calls.failed <= bound,
        "{what}: {} of {made} calls failed, at most {bound} may: {calls}",
        calls.failed
    );
    Ok(())
}
