//! Running consumers of Dubbo 2.7.23, 3.3.6 and the SDK obey each intent of the API and its undo, and lose no
//! call in a deployment with drains. `MEMBERS` sets the size of the cluster; with several, each intent is
//! tried for the service and for the application.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::host::{network, paths};
use orana_tests::interop::dubbo::{ConsumerCalls, ConsumerProcess, DubboApplication, DubboRelease, SERVICE};
use orana_tests::sdk::programs::BuiltBinary;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, scenario_size, tier};
use serde_json::{Value, json};

/// The tag rules of Dubbo Java cannot match loopback addresses, so the test has a private network.
const HOST: &str = "10.0.0.2";
const RELEASES: [DubboRelease; 2] = [DubboRelease::Java27, DubboRelease::Java33];

struct RunningSystem {
    api: AdminClient,
    consumers: [ConsumerProcess; 3],
    /// The ports of the providers.
    ports: [u16; 2],
    /// Whether the intents for the service name the application instead, and the other way round.
    swaps_scopes: bool,
}

#[tier(interop, endurance)]
fn both_lines_obey_rule_templates_and_drains() -> Result<()> {
    if !network::is_isolated() {
        // Their builds need the network of the host.
        for release in RELEASES {
            release.program().command(&paths::target())?;
        }
        return network::run_test_inside(&format!("ip addr add {HOST}/32 dev lo"));
    }

    run_scenario("dubbo-rule-templates", 4, |scenario| {
        let members = scenario_size("MEMBERS", 1, 3)?;
        let cluster = ProtocolCluster::start(scenario, members, &[])?;
        let application = |release| {
            DubboApplication::new(
                scenario,
                release,
                cluster.registry("zookeeper", |ports| ports.zookeeper),
            )
        };
        let provider = |release| {
            application(release)
                .argument("name=shop")
                .argument(format!("host={HOST}"))
                .argument(format!("region={release}"))
        };
        let [old, new] = RELEASES.map(|release| provider(release).start_provider(&format!("shop-{release}")));
        let [first, second] = RELEASES.map(|release| {
            application(release)
                .argument("rate=500")
                .start_consumer(&format!("web-{release}"))
        });
        let sdk = BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into());
        let third =
            DubboApplication::from_program(scenario, &sdk, cluster.registry("zookeeper", |ports| ports.zookeeper))
                .argument("rate=500")
                .start_consumer("web-rust")?;
        let mut providers = [old?.ready()?, new?.ready()?];
        let mut system = RunningSystem {
            api: AdminClient::new(cluster.ports[members - 1].http),
            consumers: [first?.ready()?, second?.ready()?, third.ready()?],
            ports: providers.each_ref().map(|provider| provider.port),
            swaps_scopes: false,
        };
        system.wait_for_even_shares()?;
        system.check_test_calls()?;
        system.check_rule_templates()?;
        if members > 1 {
            system.swaps_scopes = true;
            system.check_rule_templates()?;
        }

        system
            .consumers
            .iter_mut()
            .try_for_each(|consumer| consumer.take_totals().map(drop))?;
        for (release, running) in RELEASES.into_iter().zip(&mut providers) {
            eprintln!(
                "{}",
                system
                    .api
                    .command(&format!("drain {HOST}:{} --until-exit --wait", running.port))?
            );
            // Only the drain protects the calls.
            running.peer.process().kill()?;
            *running = provider(release)
                .start_provider(&format!("shop-{release}-next"))?
                .ready()?;
            system.ports = [system.ports[1], running.port];
            system.wait_for_even_shares()?;
        }
        for consumer in &mut system.consumers {
            eprintln!("during the deployment: {}", consumer.ensure_no_failures()?);
        }
        Ok(())
    });
    Ok(())
}

/// The percentage of all calls that this provider has answered. `None` if there were few calls or failures.
fn share(calls: &ConsumerCalls, port: u16) -> Option<u64> {
    (calls.failed == 0 && calls.ok >= 40).then(|| calls.by.get(&port).unwrap_or(&0) * 100 / calls.ok)
}

fn all_fail(calls: &ConsumerCalls) -> bool {
    calls.ok == 0 && calls.failed > 0
}

impl RunningSystem {
    fn wait_until(&mut self, expectation: &str, holds: impl Fn(&ConsumerCalls) -> bool + Sync) -> Result<()> {
        std::thread::scope(|scope| {
            let waits = self
                .consumers
                .each_mut()
                .map(|consumer| scope.spawn(|| consumer.wait_until(expectation, &holds).map(drop)));
            waits.into_iter().try_for_each(|wait| wait.join().expect("no panic"))
        })
    }

    fn wait_for_even_shares(&mut self) -> Result<()> {
        let ports = self.ports;
        self.wait_until("even shares", |calls| {
            ports.iter().all(|port| matches!(share(calls, *port), Some(45..=55)))
        })
    }

    /// Returns the request that undoes the change.
    fn publish(&self, mut template: Value) -> Result<String> {
        match template["application"].take().is_null() == self.swaps_scopes {
            true => template["application"] = "shop".into(),
            false => template["service"] = SERVICE.into(),
        }
        Ok(format!(
            "POST /v1/changes/{}/undo",
            self.api.expect(201, "POST /v1/changes", template)?["revision"]
        ))
    }

    fn check(&mut self, template: Value, holds: impl Fn(&ConsumerCalls) -> bool + Sync) -> Result<()> {
        let undo = self.publish(template.clone())?;
        self.wait_until(&template.to_string(), holds)?;
        self.api.expect(200, &undo, "")?;
        self.wait_for_even_shares()
            .with_context(|| format!("after the undo of {template}"))
    }

    fn check_rule_templates(&mut self) -> Result<()> {
        let [old, new] = self.ports.map(|port| format!("{HOST}:{port}"));
        let port = self.ports[0];
        for (template, percent) in [
            (json!({"template": "weight", "address": old, "weight": 25}), 17..=23),
            (
                json!({"template": "weight", "application": "shop", "address": new, "weight": 25}),
                77..=83,
            ),
            (
                json!({"template": "share", "where": "region=java33", "percent": 10}),
                87..=93,
            ),
            (json!({"template": "disable", "address": old}), 0..=0),
            (
                json!({"template": "route", "when": "method=greet", "then": "region=java27"}),
                100..=100,
            ),
            (
                json!({"template": "tag", "application": "shop", "tag": "gray", "address": old}),
                0..=0,
            ),
        ] {
            self.check(template, |calls| {
                share(calls, port).is_some_and(|share| percent.contains(&share))
            })?;
        }
        // All calls have the same arguments. Dubbo 2.7.23 limits a provider to 1.5 times its share.
        self.check(json!({"template": "balance", "balance": "consistenthash"}), |calls| {
            matches!(share(calls, port), Some(..30 | 70..))
        })?;
        self.check(json!({"template": "access", "deny": ["127.0.0.1"]}), all_fail)?;
        self.check(json!({"template": "access", "allow": ["10.9.*"]}), all_fail)?;

        self.consumers
            .iter_mut()
            .try_for_each(|consumer| consumer.set_delay(Duration::from_millis(300)))?;
        let timeout = self.publish(json!({"template": "timeout", "application": "shop", "timeout": 50}))?;
        self.wait_until("every call takes too long", all_fail)?;
        let retries = self.publish(json!({"template": "retries", "retries": 3}))?;
        for consumer in &mut self.consumers {
            let log = consumer.peer.log().clone();
            consumer.wait_until("four attempts", |_| {
                log.tail(200).to_lowercase().contains("tried 4 times")
            })?;
            consumer.set_delay(Duration::ZERO)?;
        }
        for undo in [retries, timeout] {
            self.api.expect(200, &undo, "")?;
        }
        ensure!(self.api.get("rules")?["total"] == 0, "rules are left");
        self.wait_for_even_shares()
    }

    fn check_test_calls(&self) -> Result<()> {
        for port in self.ports {
            let call = json!({"service": SERVICE, "method": "greet", "arguments": ["Ada", 0]});
            let response = self
                .api
                .expect(200, &format!("POST /v1/calls?address={HOST}:{port}"), call)?;
            ensure_fields(&response, json!({"result": format!("{port} Ada")}))?;
        }
        Ok(())
    }
}
