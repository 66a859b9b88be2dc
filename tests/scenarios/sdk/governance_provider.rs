//! Rules for providers that are called 200 times per second. A Rust provider applies another weight and
//! a limit, and restores its URL when the rule is deleted. A Java and a Rust consumer follow. No call
//! fails.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use orana_core::percent;
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, SERVICE};
use orana_tests::{
    TreeClient, run_scenario,
    sdk::programs::BuiltBinary,
    sdk_drill::outage::{self, SESSION_TIMEOUT},
    tier,
};

const CALLS_PER_SECOND: u32 = 200;

/// Limit until a rule is visible.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(20);

/// Dubbo Java handles one list at once and delays further lists for five seconds. A change produces two
/// lists.
const LIST_INTERVAL: Duration = Duration::from_secs(5);
const DELAYED_LIST_TIMEOUT: Duration = Duration::from_secs(20);

/// Number of consecutive changes of a rule.
const CHANGES: u32 = 60;

#[tier(interop, upstream)]
fn a_provider_follows_rules_while_it_is_called() {
    run_scenario("governance-provider", 1, |scenario| {
        let rust = BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into());
        let registry = scenario.start_server(outage::registry_setup()?)?;
        let applications = DubboApplication::from_program(scenario, &rust, registry.address())
            .argument(format!("rate={CALLS_PER_SECOND}"));
        let starting = ["provider-1", "provider-2"].map(|name| applications.start_provider(name));
        let [first, second] = starting.map(|starting| starting?.ready());
        let (first, second) = (first?, second?);
        let both = [first.port, second.port];
        let java =
            DubboApplication::new(scenario, DubboRelease::Java33, registry.address()).without_centers(SESSION_TIMEOUT);
        let java = java
            .argument(format!("rate={CALLS_PER_SECOND}"))
            .start_consumer("java")?;
        let mut consumers = [applications.start_consumer("rust")?.ready()?, java.ready()?];
        for consumer in &mut consumers {
            consumer.wait_answered_by(&both)?;
            consumer.take_totals()?;
        }
        let rules = RuleOperator(TreeClient::new(registry.address())?);
        let original = rules.registered()?;
        ensure!(original.len() == 2, "{original:?}");

        thread::sleep(LIST_INTERVAL + Duration::from_secs(1));
        rules.put_override(first.port, "weight: 0")?;
        rules.wait_until("it is registered with the weight", |urls| {
            urls.len() == 2
                && urls
                    .iter()
                    .filter(|put_override_url| put_override_url.contains("weight=0"))
                    .count()
                    == 1
        })?;
        let [rust_consumer, _] = &mut consumers;
        wait_replies_from(
            std::slice::from_mut(rust_consumer),
            &[second.port],
            EFFECT_TIMEOUT,
            "the first has weight 0",
        )?;
        // Java may handle a list with both URLs of the first provider, and then delays the next list.
        wait_replies_from(
            &mut consumers,
            &[second.port],
            DELAYED_LIST_TIMEOUT,
            "the first has weight 0",
        )?;
        rules.delete_overrides()?;
        rules.wait_until("the original is back", |urls| *urls == original)?;
        wait_replies_from(&mut consumers, &both, DELAYED_LIST_TIMEOUT, "the rule is gone")?;

        // The same rule as a URL, as in Dubbo 2.6.
        let put_override_url = format!(
            "override://127.0.0.1:{}/{SERVICE}?category=configurators&dynamic=false&enabled=true&weight=0",
            second.port
        );
        rules.put_override_url(&put_override_url)?;
        rules.wait_until("it is registered with the weight", |urls| {
            urls.iter()
                .any(|put_override_url| put_override_url.contains("weight=0"))
        })?;
        wait_replies_from(
            &mut consumers,
            &[first.port],
            DELAYED_LIST_TIMEOUT,
            "the second has weight 0",
        )?;
        rules.delete_override_url(&put_override_url)?;
        rules.wait_until("the original is back", |urls| *urls == original)?;
        wait_replies_from(&mut consumers, &both, DELAYED_LIST_TIMEOUT, "the url is gone")?;

        for weight in 1..=CHANGES {
            rules.put_override(first.port, &format!("weight: {weight}"))?;
            thread::sleep(Duration::from_millis(20));
        }
        rules.delete_overrides()?;
        rules.wait_until("the original is back after many changes", |urls| *urls == original)?;
        wait_replies_from(&mut consumers, &both, DELAYED_LIST_TIMEOUT, "many changes are over")?;
        for consumer in &mut consumers {
            let calls = consumer.ensure_no_failures()?;
            eprintln!("    {}: {calls}", consumer.peer.name());
        }

        for consumer in &mut consumers {
            consumer.set_delay(Duration::from_millis(50))?;
        }
        rules.put_overrides(&both, "executes: 1")?;
        for consumer in &mut consumers {
            // There are ten concurrent calls, and the limit allows two.
            consumer.wait_until("calls beyond the limit are rejected", |calls| {
                calls.failed > 0 && calls.ok > 0
            })?;
        }
        rules.delete_overrides()?;
        rules.wait_until("the original is back after the limit", |urls| *urls == original)?;
        for consumer in &mut consumers {
            consumer.wait_answered_by(&both)?;
            consumer.take_totals()?;
        }
        let mut leaving = first;
        outage::stop_provider(&mut leaving)?;
        wait_replies_from(
            &mut consumers,
            &[second.port],
            DELAYED_LIST_TIMEOUT,
            "the first is gone",
        )?;
        consumers
            .iter_mut()
            .try_for_each(|consumer| consumer.ensure_no_failures().map(drop))
    });
}

/// Stores rules like an operator.
struct RuleOperator(TreeClient);

impl RuleOperator {
    fn put_override(&self, port: u16, parameters: &str) -> Result<()> {
        self.put_overrides(&[port], parameters)
    }

    fn put_overrides(&self, ports: &[u16], parameters: &str) -> Result<()> {
        let addresses: Vec<String> = ports.iter().map(|port| format!("'127.0.0.1:{port}'")).collect();
        let text = format!(
            "configVersion: v3.0\nscope: service\nkey: {SERVICE}\nenabled: true\nconfigs:\n- side: provider\n  addresses: [{}]\n  parameters: {{ {parameters} }}\n",
            addresses.join(", ")
        );
        self.0.put(&RuleOperator::document_path(), &text)
    }

    fn delete_overrides(&self) -> Result<()> {
        self.0.delete(&RuleOperator::document_path())
    }

    fn put_override_url(&self, put_override_url: &str) -> Result<()> {
        self.0.put(&RuleOperator::url_path(put_override_url), "")
    }

    fn delete_override_url(&self, put_override_url: &str) -> Result<()> {
        self.0.delete(&RuleOperator::url_path(put_override_url))
    }

    fn document_path() -> String {
        format!("/dubbo/config/dubbo/{SERVICE}::.configurators")
    }

    fn url_path(put_override_url: &str) -> String {
        format!("/dubbo/{SERVICE}/configurators/{}", percent::encode(put_override_url))
    }

    /// The sorted URLs of the providers in the registry.
    fn registered(&self) -> Result<Vec<String>> {
        let names = self.0.children(&format!("/dubbo/{SERVICE}/providers"))?;
        names
            .iter()
            .map(|name| Ok(percent::decode(name)?.into_owned()))
            .collect()
    }

    fn wait_until(&self, what: &str, is: impl Fn(&Vec<String>) -> bool) -> Result<()> {
        let start = Instant::now();
        loop {
            let urls = self.registered()?;
            ensure!(!urls.is_empty(), "{what}: no provider is registered");
            if is(&urls) {
                eprintln!("    {what}: after {:?}", start.elapsed());
                return Ok(());
            }
            ensure!(
                start.elapsed() < EFFECT_TIMEOUT,
                "{what}: not within {EFFECT_TIMEOUT:?}, but {urls:#?}"
            );
            thread::sleep(Duration::from_millis(10));
        }
    }
}

/// Waits until exactly these providers reply to each consumer, and prints the time.
fn wait_replies_from(consumers: &mut [ConsumerProcess], ports: &[u16], limit: Duration, what: &str) -> Result<()> {
    let mut wanted = ports.to_vec();
    wanted.sort_unstable();
    let start = Instant::now();
    for consumer in consumers {
        loop {
            let before = start.elapsed();
            let calls = consumer.count_for(Duration::from_millis(100))?;
            if calls.by.keys().copied().eq(wanted.iter().copied()) {
                eprintln!("    {}, {what}: within {before:?}", consumer.peer.name());
                break;
            }
            ensure!(
                start.elapsed() < limit,
                "{}, {what}: {calls} instead of {wanted:?}",
                consumer.peer.name()
            );
        }
    }
    Ok(())
}
