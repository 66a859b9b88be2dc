//! `orana explain` with a running consumer, twelve providers and rules in the format of dubbo-admin.
//! The command only uses the registry. Its explanation, the explanation of the consumer and the
//! providers that calls reach must agree.

use std::{
    collections::{BTreeMap, BTreeSet},
    process::{Command, Output},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana::{Application, Export, Provider, Reference, Value};
use orana_tests::host::paths;
use orana_tests::{
    TreeClient,
    governance::{
        orders::{INTERFACE, OrderProvider, OrderServiceService},
        stored_rule::StoredRule,
    },
    run_scenario, tier,
};
use serde_json::{Value as Json, json};
use tokio::runtime::Runtime;

const PROVIDERS: usize = 12;
const CALLS: usize = 100;
const REACTION_TIMEOUT: Duration = Duration::from_secs(15);

/// A rule, a call, and the expected number of remaining providers.
struct ExplainCase {
    key: &'static str,
    document: &'static str,
    attachments: &'static [(&'static str, &'static str)],
    remaining: usize,
    /// A stage that the explanation must have.
    stage: &'static str,
}

const CASES: &[ExplainCase] = &[
    ExplainCase {
        key: "{service}.condition-router",
        document: "configVersion: v3.0\nenabled: true\nforce: true\nkey: org.example.orders.OrderService\npriority: 1\n\
                   runtime: true\nscope: service\nconditions:\n- method=find => region=hangzhou\n",
        attachments: &[],
        remaining: 4,
        stage: "condition",
    },
    ExplainCase {
        key: "{service}.condition-router",
        document: "configVersion: v3.0\nenabled: true\nforce: true\nkey: org.example.orders.OrderService\npriority: 1\n\
                   runtime: true\nscope: service\nconditions:\n- arguments[0]=vip => region!=hangzhou\n",
        attachments: &[],
        remaining: 8,
        stage: "condition",
    },
    ExplainCase {
        key: "order-service.tag-router",
        document: "configVersion: v3.0\nenabled: true\nforce: true\nkey: order-service\nruntime: true\ntags:\n\
                   - name: gray\n  match:\n  - key: region\n    value:\n      exact: beijing\n",
        attachments: &[("dubbo.tag", "gray")],
        remaining: 4,
        stage: "tag",
    },
    ExplainCase {
        key: "{service}.configurators",
        document: "configVersion: v2.7\nenabled: true\nkey: org.example.orders.OrderService\nscope: service\nconfigs:\n\
                   - side: consumer\n  match:\n    param:\n    - key: region\n      value:\n        exact: shanghai\n\
                   \x20 parameters:\n    weight: 0\n    timeout: 3210\n",
        attachments: &[],
        remaining: 12,
        stage: "configurator",
    },
    ExplainCase {
        key: "configurators",
        document: "override://0.0.0.0/org.example.orders.OrderService?category=configurators&dynamic=false&enabled=true&\
                   timeout=2345&loadbalance=roundrobin",
        attachments: &[],
        remaining: 12,
        stage: "configurator",
    },
    ExplainCase {
        key: "{service}.condition-router",
        document: "configVersion: v3.0\nenabled: true\nforce: true\nkey: org.example.orders.OrderService\npriority: 1\n\
                   runtime: true\nscope: service\nconditions:\n- => region=nowhere\n",
        attachments: &[],
        remaining: 0,
        stage: "condition",
    },
];

#[tier(interop, upstream)]
fn the_command_the_consumer_and_real_calls_agree_on_the_providers() {
    run_scenario("governance-explain", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let registry = format!("zookeeper://{}", subject.address());
        let tree = TreeClient::new(subject.address())?;
        let runtime = Runtime::new()?;
        let providers = runtime.block_on(start_providers(&registry))?;
        let application = Application::new("shop").registry(&registry)?;
        let reference: Reference = runtime.block_on(async {
            let refer = application.consumer().refer_to(INTERFACE);
            let refer = refer.parameter("region", "hangzhou").retries(0);
            refer.await
        })?;
        for (number, case) in CASES.iter().enumerate() {
            let document = StoredRule::new(case.key, case.document)?;
            document.store(&tree)?;
            let compared = compare(&runtime, &reference, &registry, case);
            compared.with_context(|| format!("case {number}: {}", case.document))?;
            document.location.remove(&tree)?;
            wait_for_explanation(&reference, "without rules", |json| {
                let stages = json["stages"].as_array().map_or(0, Vec::len);
                stages == 2
                    && json["registered"] == PROVIDERS
                    && json["candidates"].as_array().map_or(0, Vec::len) == PROVIDERS
            })?;
        }
        let misspelled = INTERFACE.replace("Order", "Oder");
        let (code, _, error) = orana(&["explain", &misspelled, "--method", "find", "--registry", &registry])?;
        ensure!(
            code == Some(3) && error.contains(&format!("did you mean `{INTERFACE}`?")),
            "{code:?} {error}"
        );
        runtime.block_on(async {
            drop(reference);
            application.close().await;
            for provider in providers {
                provider.stop().await;
            }
        });
        Ok(())
    });
}

/// Starts twelve providers, four in each region.
async fn start_providers(registry: &str) -> Result<Vec<Provider>> {
    let mut providers = Vec::new();
    for number in 0..PROVIDERS {
        let region = ["hangzhou", "beijing", "shanghai"][number % 3];
        let application = Application::new("order-service").registry(registry)?;
        let export = Export::new(OrderServiceService::new(OrderProvider(number.to_string())))
            .parameter("region", region)
            .parameter("warmup", 0);
        let provider = application.provider().listen("127.0.0.1:0").export(export);
        providers.push(provider.start().await?);
    }
    Ok(providers)
}

fn with_attachments(reference: &Reference, case: &ExplainCase) -> Reference {
    let attachments = case.attachments.iter();
    attachments.fold(reference.clone(), |reference, (name, text)| {
        reference.attachment(name, text)
    })
}

fn compare(runtime: &Runtime, reference: &Reference, registry: &str, case: &ExplainCase) -> Result<()> {
    let calls = with_attachments(reference, case);
    let mut line = vec!["explain", INTERFACE, "--method", "find", "--args", r#"["vip"]"#];
    line.extend(["--application", "shop", "--parameter", "region=hangzhou"]);
    line.extend(["--parameter", "retries=0", "--registry", registry, "-o", "json"]);
    let pairs: Vec<String> = case
        .attachments
        .iter()
        .map(|(name, text)| format!("{name}={text}"))
        .collect();
    line.extend(pairs.iter().flat_map(|pair| ["--attachment", pair]));
    // Providers follow overrides as well and register again. Until all have done so, old and new URLs
    // may coexist and differ between readers.
    let end = Instant::now() + REACTION_TIMEOUT;
    let (explained, code, error) = loop {
        let explained = wait_for_explanation(&calls, case.stage, |json| {
            let stages = json["stages"].as_array();
            let actual = stages.is_some_and(|stages| stages.iter().any(|stage| stage["name"] == case.stage));
            actual
                && json["registered"] == PROVIDERS
                && json["candidates"].as_array().map_or(0, Vec::len) == case.remaining
        })?;
        let (code, out, error) = orana(&line)?;
        let output: Json = serde_json::from_str(&out).with_context(|| format!("{code:?} {out} {error}"))?;
        if without_intended_differences(&output) == without_intended_differences(&explained) {
            break (explained, code, error);
        }
        ensure!(
            Instant::now() < end,
            "the command explains {output:#}, the consumer {explained:#}"
        );
    };

    let called_providers = runtime.block_on(called_providers(&calls));
    if case.remaining == 0 {
        ensure!(code == Some(3), "{code:?}");
        let short = "12 registered, 0 after condition `=> region=nowhere`";
        let failure = called_providers.err().context("the call has succeeded")?.to_string();
        ensure!(error.contains(short) && failure.contains(short), "{error} {failure}");
        return Ok(());
    }
    ensure!(code == Some(0), "{code:?} {error}");
    let called_providers = called_providers?;
    let candidates = explained["candidates"].as_array().context("no candidates")?;
    let probable = candidates.iter().filter(|one| one["probability"].as_f64() > Some(0.0));
    let probable: BTreeSet<String> = probable
        .filter_map(|one| one["address"].as_str().map(str::to_owned))
        .collect();
    ensure!(
        called_providers == probable,
        "calls reach {called_providers:?}, but the explanation has {probable:?}"
    );
    let sum: f64 = candidates.iter().filter_map(|one| one["probability"].as_f64()).sum();
    ensure!((sum - 1.0).abs() < 1e-9, "{sum}");
    Ok(())
}

/// The providers that many calls reach.
async fn called_providers(calls: &Reference) -> orana::Result<BTreeSet<String>> {
    let mut called_providers = BTreeSet::new();
    for _ in 0..CALLS {
        let arguments = [Value::from("vip")];
        let call = calls.call("find", &["java.lang.String"], &arguments);
        let (outcome, answered) = orana::call::with_response_context(call).await;
        outcome?;
        called_providers.extend(answered.provider.map(|provider| provider.to_string()));
    }
    Ok(called_providers)
}

/// Waits until the explanation of the consumer meets `ready`.
fn wait_for_explanation(calls: &Reference, what: &str, ready: impl Fn(&Json) -> bool) -> Result<Json> {
    let end = Instant::now() + REACTION_TIMEOUT;
    loop {
        let explanation = calls.explain("find", &[Value::from("vip")])?;
        let json = serde_json::to_value(&explanation)?;
        if ready(&json) {
            return Ok(json);
        }
        ensure!(Instant::now() < end, "{what}: {explanation}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Removes intended differences: the command has no connections, and registries list providers in any
/// order.
fn without_intended_differences(explanation: &Json) -> Json {
    let mut json = explanation.clone();
    if let Some(stages) = json["stages"].as_array_mut() {
        for stage in stages {
            if stage["name"] == "reachable" {
                stage["rule"] = json!("");
            }
            if let Some(removed) = stage["removed"].as_array_mut() {
                removed.sort_by_key(ToString::to_string);
            }
        }
    }
    for value in ["loadbalance", "retries", "timeout"] {
        // Depends on the order of the providers.
        if let Some(origin) = json[value]["origin"].as_str()
            && origin.starts_with("provider ")
        {
            json[value]["origin"] = json!("provider");
        }
    }
    let candidates = json["candidates"].as_array().cloned().unwrap_or_default();
    let by_address: BTreeMap<String, Json> = candidates
        .into_iter()
        .map(|one| (one["address"].to_string(), one))
        .collect();
    json["candidates"] = json!(by_address);
    json
}

/// Runs `orana`. Returns exit code, standard output and standard error.
fn orana(arguments: &[&str]) -> Result<(Option<i32>, String, String)> {
    let Output { status, stdout, stderr } = Command::new(paths::orana_binary()?).args(arguments).output()?;
    Ok((status.code(), String::from_utf8(stdout)?, String::from_utf8(stderr)?))
}
