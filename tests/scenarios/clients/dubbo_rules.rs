//! Rules that an operator stores in the config center affect running Dubbo 3.3.6 and 2.7.23
//! applications until they are deleted.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, SERVICE};
use orana_tests::{TestScenario, TreeClient, run_scenario, tier};

/// The path of rules for both versions.
const RULES: &str = "/dubbo/config/dubbo";

#[tier(interop, upstream)]
fn dubbo_33_follows_rules() {
    run_scenario("dubbo33-rules", 4, |scenario| {
        check_rules(scenario, DubboRelease::Java33)
    });
}

#[tier(releases, upstream)]
fn dubbo_27_follows_rules() {
    run_scenario("dubbo27-rules", 4, |scenario| {
        check_rules(scenario, DubboRelease::Java27)
    });
}

fn check_rules(scenario: &TestScenario, dubbo: DubboRelease) -> Result<()> {
    let server = scenario.start_default_server()?;
    let tree = TreeClient::new(server.address())?;
    let application = DubboApplication::new(scenario, dubbo, server.address());
    let near = application
        .clone()
        .argument("name=shop")
        .argument("region=near")
        .start_provider("near")?;
    let far = application
        .clone()
        .argument("name=shop")
        .argument("region=far")
        .start_provider("far")?;
    let consumer = application.start_consumer("consumer")?;
    let (near, far, mut consumer) = (near.ready()?, far.ready()?, consumer.ready()?);
    let both = [near.port, far.port];
    consumer.wait_answered_by(&both)?;

    a_condition_route_keeps_to_a_region(&tree, &mut consumer, near.port, &both)?;
    an_override_shortens_the_timeout(&tree, &mut consumer, &both)?;
    an_override_takes_the_weight_of_a_provider(&tree, &mut consumer, near.port, far.port)?;
    a_rule_that_is_there_first_counts_from_the_start(&tree, &application, near.port)
}

fn a_condition_route_keeps_to_a_region(
    tree: &TreeClient,
    consumer: &mut ConsumerProcess,
    near: u16,
    both: &[u16],
) -> Result<()> {
    let rule = format!("{RULES}/{SERVICE}::.condition-router");
    tree.put(&rule, &condition("near"))?;
    consumer.wait_answered_by(&[near])?;
    // The application must also follow a changed rule.
    tree.put(&rule, &condition("nowhere"))?;
    consumer.wait_until("no provider is left", |calls| calls.ok == 0 && calls.failed > 0)?;
    tree.delete(&rule)?;
    consumer.wait_answered_by(both)?;
    Ok(())
}

fn an_override_shortens_the_timeout(tree: &TreeClient, consumer: &mut ConsumerProcess, both: &[u16]) -> Result<()> {
    consumer.set_delay(Duration::from_millis(150))?;
    consumer.wait_answered_by(both)?;
    let rule = format!("{RULES}/{SERVICE}::.configurators");
    tree.put(
        &rule,
        &format!(
            "configVersion: v2.7\nscope: service\nkey: {SERVICE}\nenabled: true\nconfigs:\n\
             - side: consumer\n  parameters:\n    timeout: 50\n"
        ),
    )?;
    consumer.wait_until("every call takes too long", |calls| calls.ok == 0 && calls.failed > 0)?;
    tree.delete(&rule)?;
    consumer.wait_answered_by(both)?;
    consumer.set_delay(Duration::ZERO)
}

fn an_override_takes_the_weight_of_a_provider(
    tree: &TreeClient,
    consumer: &mut ConsumerProcess,
    near: u16,
    far: u16,
) -> Result<()> {
    // This rule has the key of the application: each provider reads it and registers again.
    let rule = format!("{RULES}/shop.configurators");
    tree.put(
        &rule,
        &format!(
            "configVersion: v2.7\nscope: application\nkey: shop\nenabled: true\nconfigs:\n\
             - side: provider\n  addresses: ['127.0.0.1:{near}']\n  parameters:\n    weight: 10\n"
        ),
    )?;
    let calls = consumer.wait_until("one in eleven calls goes to the lighter provider", |calls| {
        let of = |port| calls.by.get(&port).copied().unwrap_or(0);
        calls.failed == 0 && of(near) > 0 && of(near) * 5 < of(far)
    })?;
    eprintln!("with weight 10 for {near}: {calls}");
    tree.delete(&rule)?;
    consumer.wait_until("both are equal again", |calls| {
        let of = |port| calls.by.get(&port).copied().unwrap_or(0);
        calls.failed == 0 && of(near) > 0 && of(near).abs_diff(of(far)) <= 4
    })?;
    Ok(())
}

fn a_rule_that_is_there_first_counts_from_the_start(
    tree: &TreeClient,
    application: &DubboApplication<'_>,
    near: u16,
) -> Result<()> {
    let rule = format!("{RULES}/{SERVICE}::.condition-router");
    tree.put(&rule, &condition("near"))?;
    let mut new_consumer = application.start_consumer("latecomer")?.ready()?;
    let calls = new_consumer.count_for(Duration::from_secs(2))?;
    ensure!(
        calls.failed == 0 && calls.by.keys().eq([&near]),
        "a new consumer ignores the rule: {calls}"
    );
    Ok(())
}

fn condition(region: &str) -> String {
    format!(
        "configVersion: v3.0\nscope: service\nkey: {SERVICE}\nforce: true\nruntime: true\nenabled: true\nconditions:\n\
         - '=> region={region}'\n"
    )
}
