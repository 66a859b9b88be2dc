//! Tests of explanations in text and JSON form.

use std::borrow::Cow;
use std::sync::Arc;

use orana_core::rule::RuleLocation;
use orana_core::{BoxFuture, Connector, Invoker, RpcError, RpcErrorCode, ServiceUrl};

use super::{ExplainRequest, Explanation, SourcedValue};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::clock::EpochMillis;
use crate::cluster::{self, NoMergers};
use crate::configurator::{OverrideEffect, ParameterChange};
use crate::endpoint::tests::StubInvoker;
use crate::load_balance::LoadBalancers;
use crate::route_key::RouteKey;
use crate::router::{RouteReport, Router, RouterChain, RouterOutput};
use crate::testing::call_with;
use crate::{ClusterInvoker, Directory};
use crate::{Configurator, GovernanceRules};

const CONSUMER: &str = "consumer://10.0.0.9/org.Stock?application=shop&interface=org.Stock&retries=4";

/// Connects to all providers except those at these ports.
struct ConnectorExcept(&'static [u16]);

impl Connector for ConnectorExcept {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        let outcome = match url.port().is_some_and(|port| self.0.contains(&port)) {
            true => Err(RpcError::new(RpcErrorCode::Network, "refused")),
            false => Ok(StubInvoker::new(url) as Arc<dyn Invoker>),
        };
        Box::pin(async { outcome })
    }

    fn supports(&self, protocol: &str) -> bool {
        protocol == "dubbo"
    }
}

/// Keeps the providers whose parameter `region` has this value.
struct RegionRouter(&'static str);

impl Router for RegionRouter {
    fn name(&self) -> &str {
        "region"
    }

    fn route_key(&self, _: &RoutingCall<'_>, _: &mut RouteKey) {}

    fn route<'l>(
        &self,
        _: &RoutingCall<'_>,
        set: Candidates<'l>,
        report: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        let mut remaining = set.clone();
        remaining.retain(|endpoint| endpoint.original().parameter("region") == Some(self.0));
        report.add_stage(|| format!("region `{}` (rule test line 1)", self.0), &set, &remaining);
        Ok(RouterOutput::Set(remaining))
    }
}

struct FailingRouter;

impl Router for FailingRouter {
    fn name(&self) -> &str {
        "odd"
    }

    fn route_key(&self, _: &RoutingCall<'_>, _: &mut RouteKey) {}

    fn route<'l>(
        &self,
        _: &RoutingCall<'_>,
        _: Candidates<'l>,
        _: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        Err("no idea".to_owned())
    }
}

/// Disables port 2 and sets `timeout` for all providers.
struct TestConfigurator;

impl Configurator for TestConfigurator {
    fn configure(&self, url: &ServiceUrl) -> ServiceUrl {
        let url = url.edit().set("timeout", 777);
        match url.build() {
            two if two.port() == Some(2) => two.edit().set("disabled", "true").build(),
            other => other,
        }
    }

    fn effects(&self, url: &ServiceUrl) -> Vec<OverrideEffect> {
        let change = |key: &str, after: &str| ParameterChange {
            key: key.into(),
            before: None,
            after: after.into(),
        };
        let effect = |line: u32, why_not: Option<&str>, changes: Vec<ParameterChange>| OverrideEffect {
            location: RuleLocation::new("org.Stock::.configurators").at(line, 1),
            text: format!("text of line {line}").into(),
            mismatch: why_not.map(str::to_owned),
            changes,
            unchanged: Vec::new(),
            forbidden: Vec::new(),
        };
        let two = url.port() == Some(2);
        vec![
            effect(1, None, vec![change("timeout", "777")]),
            effect(
                2,
                (!two).then_some("it is for another address"),
                if two {
                    vec![change("disabled", "true")]
                } else {
                    Vec::new()
                },
            ),
            effect(3, Some("it is disabled"), Vec::new()),
        ]
    }
}

const FLEET: [&str; 5] = [
    "dubbo://10.0.0.1:1/org.Stock?region=east&weight=300&loadbalance=roundrobin",
    "dubbo://10.0.0.1:2/org.Stock?region=east",
    "dubbo://10.0.0.1:3/org.Stock?region=east",
    "dubbo://10.0.0.1:4/org.Stock?region=west",
    "tri://10.0.0.1:5/org.Stock?region=east",
];

async fn explained(down: &'static [u16], governance: GovernanceRules, urls: &[&str]) -> Explanation {
    let providers: Arc<[ServiceUrl]> = urls.iter().map(|url| ServiceUrl::parse(url).unwrap()).collect();
    let consumer = ServiceUrl::parse(CONSUMER).unwrap();
    let options = crate::DirectoryOptions::default();
    let directory = Arc::new(Directory::new(
        consumer.clone(),
        "a test",
        Arc::new(ConnectorExcept(down)),
        options,
    ));
    directory.set_governance(governance);
    directory.notify(providers);
    directory.settled().await;
    // Wait for the other connections too.
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    let parts = cluster::ClusterContext {
        consumer: &consumer,
        mergers: Arc::new(NoMergers),
    };
    let strategy = cluster::create("failover", &parts).unwrap();
    let invoker = ClusterInvoker::new(directory, LoadBalancers::new(), strategy);
    let invocation = call_with("find", &[]);
    invoker.explain(&ExplainRequest {
        invocation: &invocation,
        now: EpochMillis(0),
        cluster: SourcedValue::with_default("failover".to_owned()),
        setting_origin: &|key| (key == "retries").then(|| "shop.properties:3".to_owned()),
        opens_connections: true,
    })
}

fn with_rules(routers: Vec<Arc<dyn Router>>) -> GovernanceRules {
    GovernanceRules {
        configurator: Some(Arc::new(TestConfigurator)),
        notes: Arc::default(),
        routers: Arc::new(RouterChain::new(routers)),
    }
}

fn steps(explanation: &Explanation) -> Vec<(Cow<'_, str>, usize, usize, Vec<&str>)> {
    let step = |stage: &super::ExplainStage| {
        let removed = stage.removed.clone();
        let ports = removed
            .iter()
            .map(|address| address.rsplit(':').next().unwrap().to_owned());
        let ports: Vec<&str> = ports.map(|port| &*port.leak()).collect();
        (Cow::Owned(stage.name.clone()), stage.before, stage.after, ports)
    };
    explanation.stages.iter().map(step).collect()
}

#[tokio::test(start_paused = true)]
async fn each_stage_lists_the_removed_providers() {
    let explanation = explained(&[3], with_rules(vec![Arc::new(RegionRouter("east"))]), &FLEET).await;
    assert_eq!(explanation.registered, 5);
    assert_eq!(
        steps(&explanation),
        [
            ("usable".into(), 5, 4, vec!["5"]),
            ("configurator".into(), 4, 4, vec![]),
            ("configurator".into(), 4, 3, vec!["2"]),
            ("configurator".into(), 3, 3, vec![]),
            ("reachable".into(), 3, 2, vec!["3"]),
            ("method".into(), 2, 2, vec![]),
            ("region".into(), 2, 1, vec!["4"]),
        ]
    );
    assert_eq!(explanation.candidates.len(), 1);
    assert_eq!(explanation.candidates[0].probability, Some(1.0));
    assert_eq!(explanation.no_provider_reason, None);
}

#[tokio::test(start_paused = true)]
async fn invalid_overrides_are_listed_up_to_a_limit() {
    let governance = GovernanceRules {
        notes: (0..60).map(|number| format!("broken {number}")).collect(),
        ..GovernanceRules::default()
    };
    // The notes are listed even if no provider reaches the routers.
    for urls in [&FLEET[..], &FLEET[4..]] {
        let explanation = explained(&[], governance.clone(), urls).await;
        let rules = explanation.stages.iter().filter(|stage| stage.name == "configurator");
        let rules: Vec<&str> = rules.map(|stage| &*stage.rule).collect();
        assert_eq!((rules.len(), rules[0], rules[49]), (51, "broken 0", "broken 49"));
        assert_eq!(rules[50], "10 more overrides are invalid");
    }
}

#[tokio::test(start_paused = true)]
async fn each_value_has_its_origin() {
    let explanation = explained(&[], with_rules(Vec::new()), &FLEET).await;
    let value_and_origin = |decided: &SourcedValue<String>| (decided.value.clone(), decided.origin.clone());
    assert_eq!(
        value_and_origin(&explanation.loadbalance),
        ("roundrobin".to_owned(), "provider 10.0.0.1:1".to_owned())
    );
    assert_eq!(
        value_and_origin(&explanation.cluster),
        ("failover".to_owned(), "default".to_owned())
    );
    assert_eq!(explanation.retries, SourcedValue::new(4, "shop.properties:3"));
    let rule = "override `text of line 1` (rule org.Stock::.configurators line 1)";
    assert_eq!(explanation.timeout, SourcedValue::new(777, rule));
}

#[tokio::test(start_paused = true)]
async fn without_rules_values_are_defaults_and_weights_decide_the_shares() {
    let urls = [
        "dubbo://10.0.0.1:1/org.Stock?weight=300",
        "dubbo://10.0.0.1:2/org.Stock",
    ];
    let explanation = explained(&[], GovernanceRules::default(), &urls).await;
    assert_eq!(explanation.loadbalance, SourcedValue::with_default("random".to_owned()));
    assert_eq!(explanation.timeout, SourcedValue::with_default(1000));
    let shares: Vec<_> = explanation
        .candidates
        .iter()
        .map(|one| (one.weight, one.probability))
        .collect();
    assert_eq!(shares, [(300, Some(0.75)), (100, Some(0.25))]);
}

#[tokio::test(start_paused = true)]
async fn the_reason_for_no_provider_equals_the_error_of_a_call() {
    let explanation = explained(
        &[],
        with_rules(vec![Arc::new(FailingRouter), Arc::new(RegionRouter("north"))]),
        &FLEET,
    )
    .await;
    assert_eq!(
        explanation.no_provider_reason.as_deref(),
        Some(
            "no provider available: 5 registered, 3 after configurators, 0 after region `north` (rule test line 1) (registry a test)"
        )
    );
    let failed = explanation.stages.iter().find(|stage| stage.name == "odd").unwrap();
    assert_eq!(failed.rule, "failed and is skipped: no idea");
    assert!(explanation.candidates.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_list_that_rules_disable_completely_is_explained() {
    let urls = ["dubbo://10.0.0.1:2/org.Stock"];
    let explanation = explained(&[], with_rules(Vec::new()), &urls).await;
    assert_eq!(steps(&explanation)[1], ("configurator".into(), 1, 0, vec!["2"]));
    assert!(
        explanation
            .no_provider_reason
            .unwrap()
            .contains("1 registered, 0 usable")
    );
}

#[tokio::test(start_paused = true)]
async fn the_json_form_has_the_documented_fields() {
    let explanation = explained(&[], with_rules(vec![Arc::new(RegionRouter("west"))]), &FLEET).await;
    let json: serde_json::Value = serde_json::from_str(&explanation.to_json().unwrap()).unwrap();
    let keys: Vec<&str> = json.as_object().unwrap().keys().map(String::as_str).collect();
    assert_eq!(
        keys,
        [
            "candidates",
            "cluster",
            "consumer",
            "loadbalance",
            "mock",
            "registered",
            "retries",
            "stages",
            "timeout"
        ]
    );
    assert_eq!(
        json["stages"][0],
        serde_json::json!({"name": "usable", "rule": "not usable: its protocol is not supported", "in": 5, "out": 4, "removed": ["10.0.0.1:5"]})
    );
    assert_eq!(
        json["candidates"],
        serde_json::json!([{"address": "10.0.0.1:4", "weight": 100, "probability": 1.0}])
    );
    assert_eq!(
        json["retries"],
        serde_json::json!({"value": 4, "origin": "shop.properties:3"})
    );
}

#[tokio::test(start_paused = true)]
async fn the_text_form_is_an_aligned_tree() {
    let explanation = explained(&[], with_rules(vec![Arc::new(RegionRouter("east"))]), &FLEET).await;
    let expected = "\
i.find, called by shop at 10.0.0.9 (registry a test)
├─ registered    5
├─ usable        5 → 4       not usable: its protocol is not supported
│                            removed 10.0.0.1:5
├─ configurator  4 → 4       override `text of line 1` (rule org.Stock::.configurators line 1): timeout none → 777 for 4 of 5
├─ configurator  4 → 3       override `text of line 2` (rule org.Stock::.configurators line 2): disabled none → true for 1 of 5
│                            removed 10.0.0.1:2
├─ configurator  3 → 3       override `text of line 3` (rule org.Stock::.configurators line 3): does not apply: it is disabled
├─ reachable     3 → 3       connected
├─ method        3 → 3       the provider serves `find`
├─ region        3 → 2       region `east` (rule test line 1)
│                            removed 10.0.0.1:4
├─ candidates    2
│  ├─ 10.0.0.1:1  weight 300   75.0 %
│  └─ 10.0.0.1:3  weight 100   25.0 %
├─ loadbalance   roundrobin  provider 10.0.0.1:1
├─ cluster       failover    default
├─ retries       4           shop.properties:3
└─ timeout       777 ms      override `text of line 1` (rule org.Stock::.configurators line 1)
";
    assert_eq!(explanation.to_string(), expected);
}
