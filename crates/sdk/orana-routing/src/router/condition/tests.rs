//! Tests of condition rules. Conditions are built by hand; `orana-wire` tests their syntax.

use orana_core::Invocation;
use orana_core::rule::{RuleLocation, WeightedDestination};

use super::*;
use crate::clock::EpochMillis;
use crate::route_result::RouteResult;
use crate::router::RouterChain;
use crate::testing::{RoutingFixture, call_with};

const THREE: [&str; 3] = [
    "dubbo://10.0.0.1:20880/i?region=east&application=shop",
    "dubbo://10.0.0.2:20880/i?region=west&application=shop",
    "dubbo://10.0.0.3:20881/i?application=shop",
];

fn glob(text: &str) -> ValuePattern {
    match text.strip_prefix('$') {
        Some(name) => ValuePattern::ConsumerValue(name.into()),
        None => ValuePattern::Glob(text.into()),
    }
}

fn is(subject: MatchKey, values: &[&str]) -> MatchClause {
    MatchClause {
        key: subject,
        matches: values.iter().map(|text| glob(text)).collect(),
        mismatches: Vec::new(),
    }
}

fn is_not(subject: MatchKey, values: &[&str]) -> MatchClause {
    MatchClause {
        key: subject,
        matches: Vec::new(),
        mismatches: values.iter().map(|text| glob(text)).collect(),
    }
}

fn parameter(name: &str) -> MatchKey {
    MatchKey::Parameter(name.into())
}

fn condition(when: Vec<MatchClause>, then: ProviderSelection) -> Condition {
    Condition {
        location: RuleLocation::new("i::.condition-router").at(2, 3),
        text: "a => b".into(),
        when,
        then,
        missing_passes_mismatch: false,
    }
}

fn rule(force: bool, conditions: Vec<Condition>) -> ConditionRule {
    ConditionRule {
        location: RuleLocation::new("i::.condition-router"),
        scope: None,
        enabled: true,
        force,
        priority: 0,
        conditions,
    }
}

fn plan(lab: &RoutingFixture, rule: &ConditionRule, invocation: &Invocation, report: &mut RouteReport) -> RouteResult {
    let call = RoutingCall::new(invocation, &lab.consumer, EpochMillis(0), 0);
    let routers = RouterChain::new(ConditionRouter::of(rule));
    routers.route(&lab.list, &call, report).0
}

fn left_by(rule: &ConditionRule, invocation: &Invocation) -> Vec<u8> {
    let lab = RoutingFixture::new(&THREE);
    let result = plan(&lab, rule, invocation, &mut RouteReport::disabled());
    let candidates = Candidates::from_subset(&lab.list, result.subset(0).unwrap());
    let last = |endpoint: &Arc<Endpoint>| {
        endpoint
            .url()
            .host()
            .unwrap()
            .rsplit('.')
            .next()
            .unwrap()
            .parse()
            .unwrap()
    };
    candidates.iter().map(last).collect()
}

/// The providers that one condition leaves for a call of `say("vip")`.
fn left(force: bool, when: Vec<MatchClause>, then: ProviderSelection) -> Vec<u8> {
    left_by(&rule(force, vec![condition(when, then)]), &call_with("say", &["vip"]))
}

fn keep(clause: MatchClause) -> ProviderSelection {
    ProviderSelection::Matching(vec![clause])
}

#[test]
fn a_call_that_does_not_match_is_not_filtered() {
    assert_eq!(
        left(true, vec![is(MatchKey::Host, &["10.0.0.9"])], ProviderSelection::Empty),
        [1, 2, 3]
    );
    assert_eq!(
        left(
            true,
            vec![is(MatchKey::Method, &["find*", "get*"])],
            ProviderSelection::Empty
        ),
        [1, 2, 3]
    );
}

#[test]
fn an_empty_right_side_removes_all_providers_even_without_force() {
    assert_eq!(
        left(false, vec![is(MatchKey::Host, &["10.0.0.1"])], ProviderSelection::Empty),
        [0; 0]
    );
    assert_eq!(left(false, Vec::new(), ProviderSelection::Empty), [0; 0]);
}

#[test]
fn providers_are_kept_by_host_port_address_and_parameters() {
    let west = keep(is(parameter("region"), &["west", "north"]));
    assert_eq!(left(false, Vec::new(), west), [2]);
    assert_eq!(
        left(false, Vec::new(), keep(is_not(MatchKey::Host, &["10.0.0.3"]))),
        [1, 2]
    );
    assert_eq!(left(false, Vec::new(), keep(is(MatchKey::Port, &["20881"]))), [3]);
    assert_eq!(
        left(false, Vec::new(), keep(is(MatchKey::Address, &["10.0.0.*:20880"]))),
        [1, 2]
    );
    let both = ProviderSelection::Matching(vec![
        is(MatchKey::Port, &["20880"]),
        is_not(parameter("region"), &["east"]),
    ]);
    assert_eq!(left(false, Vec::new(), both), [2]);
}

#[test]
fn a_missing_parameter_fails_even_a_mismatch() {
    assert_eq!(
        left(false, Vec::new(), keep(is_not(parameter("region"), &["east"]))),
        [2]
    );
    let mut of_2_6 = condition(Vec::new(), keep(is_not(parameter("region"), &["east"])));
    of_2_6.missing_passes_mismatch = true;
    assert_eq!(left_by(&rule(false, vec![of_2_6]), &call_with("say", &[])), [2, 3]);
}

#[test]
fn a_condition_that_leaves_no_provider_is_ignored_without_force() {
    let north = || keep(is(parameter("region"), &["north"]));
    assert_eq!(left(false, Vec::new(), north()), [1, 2, 3]);
    assert_eq!(left(true, Vec::new(), north()), [0; 0]);
}

#[test]
fn mismatches_are_checked_before_matches() {
    let both = MatchClause {
        key: MatchKey::Host,
        matches: vec![glob("10.0.0.*")],
        mismatches: vec![glob("10.0.0.2")],
    };
    assert_eq!(left(false, Vec::new(), keep(both)), [1, 3]);
    let neither = MatchClause {
        key: MatchKey::Host,
        matches: Vec::new(),
        mismatches: Vec::new(),
    };
    assert_eq!(left(true, Vec::new(), keep(neither)), [0; 0]);
}

#[test]
fn arguments_and_attachments_of_the_call_decide() {
    let east = || keep(is(parameter("region"), &["east"]));
    assert_eq!(
        left(false, vec![is(MatchKey::Argument(Some(0)), &["vip"])], east()),
        [1]
    );
    assert_eq!(
        left(false, vec![is(MatchKey::Argument(Some(0)), &["other"])], east()),
        [1, 2, 3]
    );
    assert_eq!(
        left(false, vec![is(MatchKey::Argument(Some(7)), &["vip"])], east()),
        [1, 2, 3]
    );
    assert_eq!(
        left(false, vec![is_not(MatchKey::Argument(Some(7)), &["vip"])], east()),
        [1],
        "a missing argument is not `vip`"
    );
    assert_eq!(
        left(false, vec![is_not(MatchKey::Argument(None), &["vip"])], east()),
        [1]
    );

    let by_user = rule(
        false,
        vec![condition(
            vec![MatchClause {
                key: MatchKey::Attachment(Some("user_id".into())),
                matches: vec![ValuePattern::Range {
                    low: Some(1),
                    high: 100,
                }],
                mismatches: Vec::new(),
            }],
            east(),
        )],
    );
    let mut invocation = call_with("say", &[]);
    assert_eq!(left_by(&by_user, &invocation), [1, 2, 3], "no attachment");
    invocation.attachments.set("user_id", "42");
    assert_eq!(left_by(&by_user, &invocation), [1]);
    invocation.attachments.set("user_id", "101");
    assert_eq!(left_by(&by_user, &invocation), [1, 2, 3]);
    let dotted = || MatchKey::Attachment(None);
    assert_eq!(
        left(true, vec![is(dotted(), &["x"])], ProviderSelection::Empty),
        [1, 2, 3],
        "an attachment name with dots is never found"
    );
    assert_eq!(
        left(true, vec![is_not(dotted(), &["x"])], ProviderSelection::Empty),
        [0; 0]
    );
    let mut of_url = condition(
        vec![is_not(MatchKey::Argument(Some(7)), &["vip"])],
        ProviderSelection::Empty,
    );
    of_url.missing_passes_mismatch = true;
    assert_eq!(left_by(&rule(true, vec![of_url]), &call_with("say", &[])), [1, 2, 3]);
}

#[test]
fn conditions_use_the_url_that_a_provider_registered() {
    // In the merged URL, `application` is that of the consumer.
    let lab = RoutingFixture::new(&["dubbo://10.0.0.1:20880/i?application=me"]);
    let original = ServiceUrl::parse("dubbo://10.0.0.1:20880/i?application=shop").unwrap();
    let known = &lab.list.endpoints()[0];
    let endpoint = Endpoint::with_statistics(
        original,
        known.url().clone(),
        Arc::clone(known.invoker()),
        Arc::default(),
    );
    let lab = RoutingFixture {
        list: crate::EndpointList::new(vec![Arc::new(endpoint)], 1),
        ..lab
    };
    let shop = rule(
        true,
        vec![condition(Vec::new(), keep(is(parameter("application"), &["shop"])))],
    );
    let result = plan(&lab, &shop, &call_with("say", &[]), &mut RouteReport::disabled());
    assert_eq!(Candidates::from_subset(&lab.list, result.subset(0).unwrap()).len(), 1);
}

#[test]
fn conditions_apply_one_after_the_other() {
    let two = rule(
        false,
        vec![
            condition(Vec::new(), keep(is(MatchKey::Port, &["20880"]))),
            condition(Vec::new(), keep(is(parameter("region"), &["north"]))),
            condition(Vec::new(), keep(is_not(MatchKey::Host, &["10.0.0.1"]))),
        ],
    );
    assert_eq!(left_by(&two, &call_with("say", &[])), [2]);
}

#[test]
fn a_disabled_rule_has_no_effect() {
    let mut off = rule(true, vec![condition(Vec::new(), ProviderSelection::Empty)]);
    off.enabled = false;
    assert_eq!(left_by(&off, &call_with("say", &[])), [1, 2, 3]);
}

fn destination(region: &str, weight: u32) -> WeightedDestination {
    WeightedDestination {
        text: region.into(),
        clauses: vec![is(parameter("region"), &[region])],
        weight,
    }
}

#[test]
fn destinations_share_calls_by_weight_and_empty_ones_are_left_out() {
    let lab = RoutingFixture::new(&THREE);
    let shares = ProviderSelection::Weighted(vec![
        destination("east", 100),
        destination("north", 500),
        destination("west", 900),
    ]);
    let shared = rule(false, vec![condition(Vec::new(), shares)]);
    let mut report = RouteReport::recording();
    let result = plan(&lab, &shared, &call_with("say", &[]), &mut report);
    let shares: Vec<f64> = result.subsets().iter().map(|subset| subset.share()).collect();
    assert_eq!(shares, [0.1, 0.9]);
    let mut random = fastrand::Rng::with_seed(3);
    let east = (0..10_000).filter(|_| {
        let subset = result.subset(random.u64(..)).unwrap();
        *Candidates::from_subset(&lab.list, subset).get(0).unwrap().address() == "10.0.0.1:20880".into()
    });
    let east = east.count();
    assert!((900..1100).contains(&east), "{east}");
    let remaining: Vec<_> = report.into_stages().into_iter().map(|stage| stage.after).collect();
    assert_eq!(remaining, [1, 1]);

    let only = ProviderSelection::Weighted(vec![destination("north", 500), destination("west", 1)]);
    assert_eq!(left(false, Vec::new(), only), [2]);
    let none = || ProviderSelection::Weighted(vec![destination("north", 500)]);
    assert_eq!(left(false, Vec::new(), none()), [1, 2, 3]);
    assert_eq!(left(true, Vec::new(), none()), [0; 0]);
}

#[test]
fn calls_that_differ_only_in_unused_attributes_have_one_route_key() {
    let lab = RoutingFixture::new(&THREE);
    let by_argument = rule(
        false,
        vec![
            condition(
                vec![is(MatchKey::Host, &["10.0.0.1"])],
                keep(is(MatchKey::Port, &["20880"])),
            ),
            condition(
                vec![is(MatchKey::Argument(Some(0)), &["vip"])],
                keep(is(parameter("region"), &["east"])),
            ),
        ],
    );
    let routers = RouterChain::new(ConditionRouter::of(&by_argument));
    let route_key = |argument: &str| {
        let invocation = call_with("say", &[argument]);
        let call = RoutingCall::new(&invocation, &lab.consumer, EpochMillis(0), 0);
        routers.route_key(&lab.list, &call).cache_key().unwrap().to_vec()
    };
    assert_eq!(route_key("a"), route_key("b"));
    assert_ne!(route_key("a"), route_key("vip"));
}
