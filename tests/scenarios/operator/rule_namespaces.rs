//! Rules, dry runs and explanations in three namespaces with equal names. The consumers are those of the SDK. As
//! Dubbo's, they subscribe in Nacos without registering.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana::{Application, Reference};
use orana_core::percent;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

const STOCK: &str = "org.example.Stock";
const SERVICE: &str = "services/org.example.Stock::";
const NAMESPACES: [&str; 3] = ["public", "staging", "dev"];
const TIMEOUT: Duration = Duration::from_secs(30);

/// Registers `127.0.0.1:1` in the east and `127.0.0.1:2` in the west, for an hour.
fn register_providers(ports: ProtocolPorts, namespace: &str) -> Result<()> {
    let nacos = AdminClient::new(ports.nacos).with(http::FORM.trim());
    for (port, region) in [(1, "east"), (2, "west")] {
        let metadata = json!({
            "protocol": "dubbo", "path": STOCK, "interface": STOCK, "side": "provider", "category": "providers",
            "application": "stock", "dubbo": "2.0.2", "release": "3.3.6", "methods": "find,reserve", "region": region,
            "preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000",
        });
        let form = format!(
            "serviceName=providers:{STOCK}::&namespaceId={namespace}&ip=127.0.0.1&port={port}&metadata={}",
            percent::encode(&metadata.to_string())
        );
        nacos.expect(200, "POST /nacos/v1/ns/instance", form)?;
    }
    Ok(())
}

async fn start_consumer(ports: ProtocolPorts, namespace: &str) -> Result<(Application, Reference)> {
    let registry = format!(
        "nacos://127.0.0.1:{}?namespace={namespace}&app-name=web&file-cache=false",
        ports.nacos
    );
    let application = Application::new("web").registry(&registry)?;
    let consumer = application.consumer().explain_only();
    let reference = consumer.refer_to(STOCK).check(false).await?;
    Ok((application, reference))
}

/// Waits until the server and the consumer both say that a call has this many providers and this timeout.
fn wait_for_call(api: &AdminClient, namespace: &str, consumer: &Reference, expected: (usize, u64)) -> Result<()> {
    eventually(TIMEOUT, || {
        let own = consumer.explain("find", &[])?;
        ensure!(
            (own.candidates.len(), own.timeout.value) == expected,
            "{namespace}: {own}"
        );
        let call = api.get(&format!("{SERVICE}/explain?namespace={namespace}&method=find"))?;
        let providers = call["candidates"].as_array().map(Vec::len);
        ensure!(providers == Some(expected.0), "{namespace}: {call}");
        ensure_fields(&call, json!({"timeout": {"value": expected.1}}))
    })
}

fn in_namespace(namespace: &str, mut template: Value) -> Value {
    template["namespace"] = namespace.into();
    template["service"] = STOCK.into();
    template
}

#[tier(basic)]
fn a_rule_reaches_the_consumers_of_its_namespace_only() {
    run_scenario("rule-namespaces", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = &AdminClient::new(ports.http);
        let runtime = Runtime::new()?;
        let _context = runtime.enter();
        let mut consumers = Vec::new();
        for namespace in NAMESPACES {
            register_providers(ports, namespace)?;
            consumers.push(runtime.block_on(start_consumer(ports, namespace))?);
            let path = format!("{SERVICE}?namespace={namespace}");
            let known = json!({"state": "ok", "called_by": ["web"], "protocols": ["dubbo"]});
            eventually(TIMEOUT, || ensure_fields(&api.get(&path)?, known.clone()))?;
        }
        let wait_for_calls = |expected: [(usize, u64); 3]| {
            for (index, (_, reference)) in consumers.iter().enumerate() {
                wait_for_call(api, NAMESPACES[index], reference, expected[index])?;
            }
            anyhow::Ok(())
        };

        let rule = "configVersion: v2.7\nscope: service\nkey: org.example.Stock\nenabled: true\nconfigs:\n\
                    - side: consumer\n  parameters: {timeout: 700}\n";
        let path = |namespace| format!("configs/{namespace}/dubbo/{STOCK}::.configurators");
        api.with("If-None-Match: *")
            .expect(201, &format!("PUT /v1/{}", path("dev")), rule)?;
        ensure_fields(&api.get(&path("dev"))?, json!({"namespace": "dev"}))?;
        api.expect(404, &format!("GET /v1/{}", path("public")), "")?;
        wait_for_calls([(2, 1_000), (2, 1_000), (2, 700)])?;

        let route = json!({"template": "route", "when": "application=web", "then": "region=north", "force": true});
        let change = api.expect(201, "POST /v1/changes", in_namespace("staging", route))?;
        let row = json!({"application": "web", "before": {"providers": 2}, "after": {"providers": 0}});
        let effect = json!({"services": 1, "consumers": {"without_provider": 1}, "callers": [row]});
        ensure_fields(&change["effect"], effect)?;
        wait_for_calls([(2, 1_000), (0, 1_000), (2, 700)])?;
        check_blocked(api, &change)?;

        let switch = format!("POST /v1/rules/{STOCK}::.condition-router/switch");
        api.expect(404, &switch, json!({"enabled": false}))?;
        api.expect(200, &switch, json!({"namespace": "staging", "enabled": false}))?;
        wait_for_calls([(2, 1_000), (2, 1_000), (2, 700)])
    });
}

/// `change` has blocked the consumer in `staging`. A later change of the same document is not the cause.
fn check_blocked(api: &AdminClient, change: &Value) -> Result<()> {
    let harmless = json!({"template": "route", "when": "method=reserve", "then": "region=east"});
    api.expect(201, "POST /v1/changes", in_namespace("staging", harmless))?;
    let cause = json!({
        "count": 1, "key": format!("{STOCK}::.condition-router"), "change": change["id"],
        "other_values": ["east", "west"], "clause": {"action": {"type": "route", "force": true}},
    });
    let worst = json!({"namespace": "staging", "state": "blocked", "blocked_by": cause});
    let list = json!({"services": [worst], "totals": {"services": 3, "problems": 1}});
    ensure_fields(&api.get("services?sort=worst")?, list)?;
    let callers = json!({"callers": [{"application": "web", "without_provider": 1}]});
    ensure_fields(&api.get(&format!("{SERVICE}/traffic?namespace=staging"))?, callers)
}

#[tier(basic)]
fn a_share_changes_the_effective_weights_and_an_unknown_method_is_found() {
    run_scenario("rule-warnings", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        register_providers(cluster.ports[0], "dev")?;

        let share = json!({"template": "share", "where": "region=west", "percent": 25});
        let change = api.expect(201, "POST /v1/changes", in_namespace("dev", share))?;
        ensure_fields(&change["effect"], json!({"shares": [{"before": 0.5, "after": 0.75}]}))?;
        let shares = json!([
            {"address": "127.0.0.1:1", "weight": 300.0, "share": 0.75, "cause": "rule"},
            {"address": "127.0.0.1:2", "weight": 100.0, "share": 0.25, "cause": "rule"},
        ]);
        ensure_fields(&api.get(&format!("{SERVICE}/traffic?namespace=dev"))?["shares"], shares)?;

        let added = json!({"clauses": {"added": [{"type": "weights"}], "removed": []}});
        ensure_fields(&api.get("audit?configs=true&namespace=dev")?["entries"][0], added)?;
        let removal = in_namespace("dev", json!({"template": "share", "remove": true}));
        let validation_warnings = json!({"validation_warnings": [{"code": "rule-weights-return"}]});
        ensure_fields(
            &api.expect(200, "POST /v1/changes?dry_run", removal)?,
            validation_warnings,
        )?;

        for (template, is_unknown) in [
            (json!({"template": "timeout", "timeout": 5, "method": "find"}), false),
            (json!({"template": "timeout", "timeout": 5, "method": "fnid"}), true),
            (
                json!({"template": "route", "when": "method=fnid", "then": "region=east"}),
                true,
            ),
            (
                json!({"template": "route", "when": "method=f*", "then": "region=east"}),
                false,
            ),
        ] {
            let tried = api.expect(200, "POST /v1/changes?dry_run", in_namespace("dev", template))?;
            let validation_warnings = tried["validation_warnings"].to_string();
            ensure!(validation_warnings.contains("unknown-method") == is_unknown, "{tried}");
        }
        Ok(())
    });
}
