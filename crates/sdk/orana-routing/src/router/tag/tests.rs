//! Tests of tag routing.

use orana_core::Invocation;
use orana_core::rule::{ParameterMatch, RuleLocation, TextMatch};

use super::*;
use crate::clock::EpochMillis;
use crate::testing::{RoutingFixture, call_with};

const FOUR: [&str; 4] = [
    "dubbo://10.0.0.1:20880/i?region=east",
    "dubbo://10.0.0.2:20880/i?dubbo.tag=gray&region=east",
    "dubbo://10.0.0.3:20880/i",
    "dubbo://10.0.0.4:20881/i?dubbo.tag=blue",
];

fn tags(force: bool, tags: &[(&str, TagSource)]) -> TagRule {
    let location = RuleLocation::new("shop.tag-router");
    TagRule {
        enabled: true,
        force,
        tags: tags
            .iter()
            .map(|(name, source)| Tag {
                location: location.clone(),
                name: (*name).into(),
                source: source.clone(),
            })
            .collect(),
        location,
    }
}

fn at(addresses: &[&str]) -> TagSource {
    TagSource::Addresses(addresses.iter().map(|address| (*address).into()).collect())
}

fn tagged(tag: &str, force: bool) -> Invocation {
    let mut invocation = call_with("say", &[]);
    if !tag.is_empty() {
        invocation.attachments.set(TAG, tag);
    }
    if force {
        invocation.attachments.set(FORCE, "true");
    }
    invocation
}

/// The last part of each address that is left.
fn left(rule: Option<&TagRule>, urls: &[&str], invocation: &Invocation) -> Vec<u8> {
    let lab = RoutingFixture::new(urls);
    let call = RoutingCall::new(invocation, &lab.consumer, EpochMillis(0), 0);
    let routed = TagRouter::new(rule).route(&call, Candidates::all(&lab.list), &mut RouteReport::disabled());
    let Ok(RouterOutput::Set(left)) = routed else {
        panic!("{routed:?}")
    };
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
    left.iter().map(last).collect()
}

#[test]
fn without_a_rule_the_tags_in_provider_urls_count() {
    assert_eq!(left(None, &FOUR, &tagged("gray", false)), [2]);
    assert_eq!(left(None, &FOUR, &tagged("", false)), [1, 3]);
    assert_eq!(left(None, &FOUR, &tagged("red", false)), [1, 3]);
    assert_eq!(left(None, &FOUR, &tagged("red", true)), [0; 0]);
}

#[test]
fn untagged_calls_fail_when_every_provider_has_a_tag() {
    assert_eq!(left(None, &FOUR[1..2], &tagged("", false)), [0; 0]);
}

#[test]
fn the_consumers_own_tag_counts_when_a_call_has_none() {
    let mut lab = RoutingFixture::new(&FOUR);
    lab.consumer = ServiceUrlOf::tagged("gray");
    let router = TagRouter::new(None);
    let remaining_count = |invocation: &Invocation| {
        let call = RoutingCall::new(invocation, &lab.consumer, EpochMillis(0), 0);
        match router.route(&call, Candidates::all(&lab.list), &mut RouteReport::disabled()) {
            Ok(RouterOutput::Set(left)) => left.len(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(remaining_count(&tagged("", false)), 1);
    assert_eq!(remaining_count(&tagged("red", false)), 2);
}

struct ServiceUrlOf;

impl ServiceUrlOf {
    fn tagged(tag: &str) -> orana_core::ServiceUrl {
        orana_core::ServiceUrl::parse(&format!("consumer://10.0.0.9/i?dubbo.tag={tag}")).unwrap()
    }
}

#[test]
fn a_rule_replaces_the_tags_in_provider_urls() {
    let rule = tags(false, &[("tag1", at(&["10.0.0.1:20880"])), ("gray", at(&["10.0.0.3"]))]);
    assert_eq!(left(Some(&rule), &FOUR, &tagged("tag1", false)), [1]);
    assert_eq!(left(Some(&rule), &FOUR, &tagged("gray", false)), [3]);
    assert_eq!(
        left(Some(&rule), &FOUR, &tagged("blue", false)),
        [4],
        "a tag that the rule does not list"
    );
    assert_eq!(
        left(Some(&rule), &FOUR[..1], &tagged("", false)),
        [0; 0],
        "every provider has a tag in the rule"
    );
    assert_eq!(left(Some(&rule), &FOUR, &tagged("", false)), [0; 0]);
}

#[test]
fn without_a_tagged_provider_untagged_ones_are_used_unless_forced() {
    let gone = [("tag1", at(&["10.9.9.9:1"]))];
    assert_eq!(left(Some(&tags(false, &gone)), &FOUR, &tagged("tag1", false)), [1, 3]);
    assert_eq!(left(Some(&tags(true, &gone)), &FOUR, &tagged("tag1", false)), [0; 0]);
    assert_eq!(left(Some(&tags(false, &gone)), &FOUR, &tagged("tag1", true)), [0; 0]);
    let rule = tags(false, &[("tag1", at(&["10.0.0.1:20880"]))]);
    assert_eq!(
        left(Some(&rule), &FOUR, &tagged("tag2", false)),
        [3],
        "providers with another tag are not used"
    );
}

#[test]
fn a_tag_with_levels_is_searched_level_by_level() {
    let rule = tags(
        false,
        &[
            ("beta", at(&["10.0.0.3:20880"])),
            ("beta|team1", at(&["10.0.0.1:20880"])),
        ],
    );
    assert_eq!(left(Some(&rule), &FOUR, &tagged("beta|team1|partner1", false)), [1]);
    assert_eq!(left(Some(&rule), &FOUR, &tagged("beta|team2", false)), [3]);
    assert_eq!(
        left(Some(&rule), &FOUR, &tagged("beta|team2", true)),
        [0; 0],
        "a forced tag is not shortened"
    );
}

#[test]
fn addresses_can_be_networks_ranges_and_any_host_at_a_port() {
    for (address, expected) in [
        ("10.0.0.0/30", vec![1, 2, 3]),
        ("10.0.0.2-3", vec![2, 3]),
        ("10.0.*.4", vec![4]),
        ("0.0.0.0:20881", vec![4]),
        ("not an address", vec![1, 3]),
    ] {
        let rule = tags(false, &[("t", at(&[address]))]);
        assert_eq!(left(Some(&rule), &FOUR, &tagged("t", false)), expected, "{address}");
    }
}

#[test]
fn a_rule_can_assign_a_tag_by_provider_parameters() {
    let such = TagSource::Match(vec![
        ParameterMatch {
            key: "region".into(),
            value: TextMatch::Exact("east".into()),
        },
        ParameterMatch {
            key: TAG.into(),
            value: TextMatch::Empty,
        },
    ]);
    let rule = tags(false, &[("t", such)]);
    assert_eq!(left(Some(&rule), &FOUR, &tagged("t", false)), [1]);
    assert_eq!(left(Some(&rule), &FOUR, &tagged("", false)), [3]);
}

#[test]
fn a_disabled_rule_or_one_without_tags_is_ignored() {
    let mut off = tags(true, &[("gray", at(&["10.0.0.3"]))]);
    off.enabled = false;
    for rule in [off, tags(true, &[])] {
        assert_eq!(left(Some(&rule), &FOUR, &tagged("gray", false)), [2]);
    }
}

#[test]
fn the_report_names_the_rule_of_a_tag() {
    let lab = RoutingFixture::new(&FOUR);
    let rule = tags(false, &[("tag1", at(&["10.0.0.1:20880"]))]);
    let invocation = tagged("tag1", false);
    let call = RoutingCall::new(&invocation, &lab.consumer, EpochMillis(0), 0);
    let mut report = RouteReport::recording();
    TagRouter::new(Some(&rule))
        .route(&call, Candidates::all(&lab.list), &mut report)
        .unwrap();
    let stages = report.into_stages();
    assert_eq!(stages.len(), 1);
    assert_eq!(stages[0].rule, "tag `tag1` (rule shop.tag-router)");
    assert_eq!((stages[0].before, stages[0].after), (4, 1));
    assert_eq!(
        stages[0].removed.iter().map(|one| &**one).collect::<Vec<_>>(),
        ["10.0.0.2:20880", "10.0.0.3:20880", "10.0.0.4:20881"]
    );
}

#[test]
fn a_tag_with_an_invalid_pattern_is_reported() {
    let such = |pattern: &str| {
        TagSource::Match(vec![ParameterMatch {
            key: "region".into(),
            value: TextMatch::Regex(pattern.into()),
        }])
    };
    assert_eq!(TagRouter::problem(&tags(false, &[("gray", such("ea.*"))])), None);
    let problem = TagRouter::problem(&tags(false, &[("gray", such("ea.*")), ("blue", such("("))]));
    assert!(problem.unwrap().to_string().contains("shop.tag-router"));
}
