//! An operator changes rules of every kind while a Rust consumer calls four providers 500 times per
//! second without retries. Only calls that a rule forbids may fail. Every change takes effect,
//! connections are reused, and nothing remains after the last change.

use std::{
    collections::BTreeSet,
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana::{Application, Client, Export, Provider};
use orana_tests::servers::{
    health::resident_mib,
    test_server::{ServerProduct, ServerSetup},
};
use orana_tests::{
    TestScenario,
    live_rules::{
        AllowedProviders, CallStream, NodeEdit, PropagationCheck, RuleNode, RuleOperator, connections, edit_cycle,
        edits::{CONSUMER, PROVIDER, REGIONS},
    },
    run_scenario, scenario_size,
    sdk_drill::greeter::{GreeterClient, GreeterProvider, GreeterService},
    tier,
};

/// Calls per second.
const CALLS_PER_SECOND: u32 = 500;

/// Interval between changes: a thousand in a minute.
const EDIT_INTERVAL: Duration = Duration::from_millis(60);

/// Limit until a change takes effect.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum growth of the memory after the first cycle of changes.
const MAX_GROWTH_MIB: u64 = 24;

/// Number of changes of one document without a delay.
const BURST_SIZE: usize = 100;

#[tier(interop, upstream, endurance)]
fn frequent_rule_changes_fail_no_call_and_take_effect() {
    run_scenario("governance-live", 0, |scenario| {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()?;
        runtime.block_on(run_edits(scenario))
    });
}

async fn run_edits(scenario: &TestScenario) -> Result<()> {
    let run_edit_cycles = scenario_size("CHANGES", 60, 1_000)?;
    let registry = scenario.start_server(ServerSetup::new(ServerProduct::under_test()))?;
    let mut providers = Vec::new();
    for region in REGIONS {
        providers.push(provider(&registry.address(), scenario.reserve_port()?, region).await?);
    }
    let ports = ports(&providers)?;
    let url = format!("zookeeper://{}", registry.address());
    let application = Application::new(CONSUMER).registry(&url)?;
    let refer = application.consumer().refer::<GreeterClient>().retries(0);
    let greeter = refer.timeout(Duration::from_secs(5)).await?;
    let mut check = LiveCheck::start(greeter, RuleOperator::connect(&registry.address()).await?, ports).await?;
    check.run_edit_cycles(run_edit_cycles).await?;
    check.burst().await?;
    check.finish().await?;
    drop(check);
    application.close().await;
    for provider in providers {
        let stopped = provider.stop().await;
        ensure!(stopped.unfinished == 0, "a provider abandoned calls");
    }
    Ok(())
}

async fn provider(registry: &str, port: u16, region: &str) -> Result<Provider> {
    let application = Application::new(PROVIDER).registry(&format!("zookeeper://{registry}"))?;
    let export = Export::from(GreeterService::new(GreeterProvider(port))).parameter("region", region);
    let builder = application.provider().listen(format!("{}:{port}", Ipv4Addr::LOCALHOST));
    // Without this a new provider gets few calls in its first ten minutes.
    Ok(builder.parameter("warmup", 1).export(export).start().await?)
}

fn ports(providers: &[Provider]) -> Result<[u16; 4]> {
    let ports: Vec<u16> = providers.iter().map(|provider| provider.address().port()).collect();
    ports.try_into().ok().context("four providers")
}

/// The running applications and the state of the check.
struct LiveCheck {
    greeter: GreeterClient,
    operator: RuleOperator,
    ports: [u16; 4],
    calls: CallStream,
    made: u64,
    propagation: PropagationCheck,
    /// Providers and connections before the first change.
    providers: Vec<String>,
    connected: BTreeSet<(u16, u16)>,
}

impl LiveCheck {
    /// Starts calling and waits until all providers have replied.
    async fn start(greeter: GreeterClient, operator: RuleOperator, ports: [u16; 4]) -> Result<LiveCheck> {
        let all = all_providers(ports);
        let began = Instant::now();
        while greeter.reference().providers().len() < ports.len() {
            ensure!(
                began.elapsed() < Duration::from_secs(20),
                "the consumer does not have all providers"
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let mut check = LiveCheck {
            providers: provider_urls(&greeter),
            connected: connections::open_connections(&ports)?,
            calls: CallStream::start(&greeter, CALLS_PER_SECOND),
            propagation: PropagationCheck::new(all.clone(), Instant::now()),
            made: 0,
            greeter,
            operator,
            ports,
        };
        ensure!(check.connected.len() == ports.len(), "{:?}", check.connected);
        let mut missing = all.plain;
        while !missing.is_empty() {
            let call = check.calls.next().await.context("calls go on")?;
            check.propagation.record_call(&call)?;
            if let Ok(Some(port)) = call.response {
                missing.remove(&port);
            }
        }
        Ok(check)
    }

    /// Makes the changes at a fixed pace. Each starts when the one before has taken effect.
    async fn run_edit_cycles(&mut self, count: usize) -> Result<()> {
        let cycle = edit_cycle(self.ports);
        let began = Instant::now();
        let mut effect_times = Vec::new();
        let mut before = 0;
        // The last cycle is completed, so that no rule remains.
        let count = count.max(cycle.len()).next_multiple_of(cycle.len());
        for (number, change) in cycle.iter().cycle().take(count).enumerate() {
            let due = began + EDIT_INTERVAL * u32::try_from(number)?;
            self.check_calls_until(due).await?;
            self.propagation.start_change(change.allowed.clone(), Instant::now());
            self.operator.apply(change).await?;
            let took = self
                .wait_for_effect()
                .await
                .with_context(|| format!("change {number}, {}", change.what))?;
            if self.propagation.changes_providers() {
                effect_times.push(took);
            }
            if number + 1 == cycle.len() {
                before = resident_mib(std::process::id())?;
            }
            if (number + 1) % cycle.len() == 0 {
                self.check_initial_state().await?;
            }
        }
        let took = began.elapsed();
        effect_times.sort_unstable();
        let part = |share: f64| {
            effect_times
                .get((effect_times.len() as f64 * share) as usize)
                .copied()
                .unwrap_or_default()
        };
        let now = resident_mib(std::process::id())?;
        eprintln!(
            "    {count} changes in {:.1} s, {} calls: shown after p50 {:.1?}, p99 {:.1?}, at most {:.1?}; {before} MiB, then {now} MiB",
            took.as_secs_f64(),
            self.made,
            part(0.5),
            part(0.99),
            effect_times.last().copied().unwrap_or_default(),
        );
        ensure!(now <= before + MAX_GROWTH_MIB, "{before} MiB became {now}");
        Ok(())
    }

    /// Makes many changes without a delay. Only the last one must take effect.
    async fn burst(&mut self) -> Result<()> {
        let location = RuleNode::Document(format!("{CONSUMER}.condition-router"));
        let [first, .., last] = self.ports;
        let mut some = all_providers(self.ports);
        for number in 0..BURST_SIZE {
            let region = REGIONS.get(number % REGIONS.len()).context("a region")?;
            let act = NodeEdit::Write(format!("conditions: [ '=> region={region}' ]\n").into_bytes());
            self.operator.edit(&location, &act).await?;
            self.check_finished_calls(&some)?;
        }
        let only = |port: u16| AllowedProviders {
            plain: [port].into(),
            canary: [port].into(),
        };
        some = only(last);
        let effect_times = self.wait_until_stable(&some).await?;
        eprintln!("    the last of {BURST_SIZE} changes takes effect after {effect_times:.1?}");
        self.propagation = PropagationCheck::new(some, Instant::now());
        for then in [only(first), all_providers(self.ports)] {
            self.propagation.start_change(then.clone(), Instant::now());
            let act = match then.plain.len() {
                1 => NodeEdit::Write(b"conditions: [ '=> region=east' ]\n".to_vec()),
                _ => NodeEdit::Delete,
            };
            self.operator.edit(&location, &act).await?;
            self.wait_for_effect().await?;
        }
        Ok(())
    }

    async fn finish(&mut self) -> Result<()> {
        self.check_calls_until(Instant::now() + Duration::from_secs(1)).await?;
        self.check_initial_state().await
    }

    /// Checks that there is no rule, and that providers, parameters and connections are as before the
    /// first change.
    async fn check_initial_state(&mut self) -> Result<()> {
        let left = self.operator.list_rules().await?;
        ensure!(left.is_empty(), "remaining rules: {left:?}");
        let began = Instant::now();
        while provider_urls(&self.greeter) != self.providers {
            ensure!(
                began.elapsed() < EFFECT_TIMEOUT,
                "{:?} are left of {:?}",
                provider_urls(&self.greeter),
                self.providers
            );
            self.check_calls_until(Instant::now() + Duration::from_millis(5))
                .await?;
        }
        let connected = connections::open_connections(&self.ports)?;
        ensure!(
            connected == self.connected,
            "connections {connected:?} instead of {:?}",
            self.connected
        );
        Ok(())
    }

    /// Checks calls until the change has taken effect. Returns the time.
    async fn wait_for_effect(&mut self) -> Result<Duration> {
        let began = Instant::now();
        loop {
            if let Some(effect_times) = self.propagation.shown_after() {
                return Ok(effect_times);
            }
            // An excluded provider is detected after many calls. The first of them determines the time.
            ensure!(
                began.elapsed() < EFFECT_TIMEOUT * 2,
                "the change has no effect: {:?}",
                self.propagation
            );
            self.check_calls_until(Instant::now() + Duration::from_millis(2))
                .await?;
        }
    }

    async fn check_calls_until(&mut self, moment: Instant) -> Result<()> {
        loop {
            let next = tokio::time::timeout_at(moment.into(), self.calls.next()).await;
            let Ok(call) = next else { return Ok(()) };
            self.made += 1;
            self.propagation.record_call(&call.context("calls go on")?)?;
        }
    }

    /// Checks all finished calls. They may reach any of these providers.
    fn check_finished_calls(&mut self, to: &AllowedProviders) -> Result<()> {
        while let Some(call) = self.calls.try_next() {
            self.made += 1;
            PropagationCheck::new(to.clone(), call.started).record_call(&call)?;
        }
        Ok(())
    }

    /// Waits until calls only reach these providers.
    async fn wait_until_stable(&mut self, to: &AllowedProviders) -> Result<Duration> {
        let began = Instant::now();
        let mut since: Option<Instant> = None;
        let mut kept = 0;
        while kept < 50 {
            let call = self.calls.next().await.context("calls go on")?;
            self.made += 1;
            match PropagationCheck::new(to.clone(), call.started).record_call(&call) {
                Ok(()) => {
                    since.get_or_insert(call.started);
                    kept += 1;
                }
                Err(error) => {
                    ensure!(call.response.is_ok(), error);
                    (since, kept) = (None, 0);
                }
            }
            let waited = since.unwrap_or(call.started).saturating_duration_since(began);
            ensure!(waited < EFFECT_TIMEOUT, "the last of many changes has no effect");
        }
        Ok(since.unwrap_or(began).saturating_duration_since(began))
    }
}

/// The sorted URLs of the providers with all overrides. Their order has no meaning.
fn provider_urls(greeter: &GreeterClient) -> Vec<String> {
    let providers = greeter.reference().providers().into_iter();
    let mut provider_urls: Vec<String> = providers.map(|url| url.to_string()).collect();
    provider_urls.sort_unstable();
    provider_urls
}

fn all_providers(ports: [u16; 4]) -> AllowedProviders {
    AllowedProviders {
        plain: ports.into(),
        canary: ports.into(),
    }
}
