//! Tests the order of filters, activation by parameters, and filter lists.

use orana_core::{RpcReply, build_filter_chain};

use super::*;
use crate::filter::TraceFilters;
use crate::telemetry::{AccessLog, Metrics};
use crate::testing::invokers::{PassThroughFilter, answering, call, url};

/// The names of the chain, with custom filters in capitals.
fn names(side: FilterPosition, parameters: &str, own: &[CustomFilter]) -> Vec<String> {
    let url = url(parameters);
    let key = if side == FilterPosition::Provider {
        "service.filter"
    } else {
        "reference.filter"
    };
    let list = FilterList::parse(&url, key);
    list.validate(side, key, own).unwrap();
    resolve_order(side, &url, &list, own)
        .iter()
        .map(|place| match place {
            FilterSource::BuiltIn(row) => row.name.to_owned(),
            FilterSource::Custom(own) => own.name.to_uppercase(),
        })
        .collect()
}

fn own(names: &[&str]) -> Vec<CustomFilter> {
    names
        .iter()
        .map(|name| CustomFilter::named(name, Arc::new(PassThroughFilter)))
        .collect()
}

const ALL: &str = "actives=1&executes=1&tps=1&token=t&monitor=m&accesslog=true&adaptive-service=true";

#[test]
fn the_order_is_the_same_as_in_dubbo() {
    assert_eq!(
        names(FilterPosition::Provider, ALL, &[]),
        [
            "profiler-server",
            "observation",
            "metrics",
            "accesslog",
            "adaptive-limit",
            "executelimit",
            "monitor",
            "timeout",
            "token",
            "tps"
        ]
    );
    assert_eq!(
        names(FilterPosition::ConsumerCall, ALL, &own(&["", "mine"])),
        ["observation", "metrics", "monitor", "", "MINE"]
    );
    assert_eq!(names(FilterPosition::ConsumerAttempt, ALL, &[]), ["activelimit"]);
}

#[test]
fn an_absent_or_disabled_parameter_activates_no_filter() {
    let quiet = ["profiler-server", "observation", "metrics", "accesslog", "timeout"];
    assert_eq!(names(FilterPosition::Provider, "", &[]), quiet);
    assert_eq!(
        names(
            FilterPosition::Provider,
            "executes=0&tps=false&token=N/A&monitor=null",
            &[]
        ),
        quiet
    );
    assert_eq!(
        names(FilterPosition::ConsumerAttempt, "say.actives=3", &[]),
        ["activelimit"]
    );
    assert_eq!(names(FilterPosition::ConsumerAttempt, "reactives=3", &[]), [""; 0]);
}

#[test]
fn a_filter_list_places_and_removes_filters() {
    let consumer = |list: &str| {
        let parameters = format!("monitor=m&reference.filter={list}");
        names(FilterPosition::ConsumerCall, &parameters, &own(&["a", "b"])).join(" ")
    };
    assert_eq!(consumer(""), "observation metrics monitor A B");
    assert_eq!(consumer("b"), "observation metrics monitor B A");
    assert_eq!(consumer("a,default,b"), "A observation metrics monitor B");
    assert_eq!(consumer("-monitor"), "observation metrics A B");
    assert_eq!(consumer("-default,a"), "A B");
    assert_eq!(consumer("monitor,default"), "monitor observation metrics A B");
    assert_eq!(consumer("-a,a, a"), "observation metrics monitor B");
    assert_eq!(consumer("-default,metrics,default"), "metrics A B");
    assert_eq!(
        names(FilterPosition::Provider, "service.filter=-default,executelimit", &[]),
        ["executelimit"],
        "a listed filter needs no parameter"
    );
}

#[test]
fn an_unknown_filter_is_an_error_that_lists_the_known_ones() {
    let parts = FilterContext::default();
    let made = |side, parameters: &str| {
        build_chain(
            side,
            &url(parameters),
            &parts,
            &RetainedState::default(),
            &own(&["mine"]),
        )
    };
    let error = made(FilterPosition::Provider, "service.filter=default,tpss")
        .err()
        .unwrap();
    assert_eq!(
        error.to_string(),
        "`service.filter` contains the unknown filter `tpss`; known filters: accesslog, adaptive-limit, executelimit, \
         metrics, mine, monitor, observation, profiler-server, timeout, token, tps"
    );
    assert!(
        made(FilterPosition::ConsumerCall, "reference.filter=executelimit").is_err(),
        "a provider filter"
    );
    for list in ["activelimit,monitor", "echo", "-unknown", "mine", "consumercontext"] {
        let parameters = format!("reference.filter={list}");
        assert!(made(FilterPosition::ConsumerCall, &parameters).is_ok(), "{list}");
        assert!(made(FilterPosition::ConsumerAttempt, &parameters).is_ok(), "{list}");
    }
}

#[test]
fn a_filter_without_its_dependency_is_left_out() {
    let made = |parts: &FilterContext| {
        build_chain(
            FilterPosition::Provider,
            &url("monitor=m"),
            parts,
            &RetainedState::default(),
            &[],
        )
        .unwrap()
        .len()
    };
    let mut parts = FilterContext::default();
    let always = "the filters for load reports and timeouts";
    assert_eq!(made(&parts), 2, "{always}");
    parts.metrics = Some(Metrics::new("shop"));
    parts.monitor = Some(Arc::default());
    parts.tracing = Some(TraceFilters {
        consumer: Arc::new(PassThroughFilter),
        provider: Arc::new(PassThroughFilter),
    });
    assert_eq!(made(&parts), 5);
}

#[test]
fn names_are_unique_on_each_side() {
    for row in FILTERS {
        let same = FILTERS
            .iter()
            .filter(|other| other.position == row.position && other.name == row.name);
        assert_eq!(same.count(), 1, "{}", row.name);
        assert!(!IGNORED_FILTERS.contains(&row.name));
    }
}

#[tokio::test]
async fn outer_filters_see_calls_that_inner_filters_reject() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("access.log");
    let parts = FilterContext {
        access_log: Some(Arc::new(AccessLog::start().unwrap())),
        metrics: Some(Metrics::new("shop")),
        monitor: Some(Arc::default()),
        ..FilterContext::default()
    };
    let text = format!("{ALL}&token=t&accesslog={}&accesslog.fixed.path=false", path.display());
    let filters = build_chain(
        FilterPosition::Provider,
        &url(&text.replace("accesslog=true&", "")),
        &parts,
        &RetainedState::default(),
        &[],
    )
    .unwrap();
    let service = build_filter_chain(&filters, Arc::new(answering(|| Ok(RpcReply::null()))));
    let mut say = call("say");
    say.attachments.set("token", "t");
    assert!(service.invoke(&say).await.is_ok());
    say.attachments.set("token", "stolen");
    assert!(service.invoke(&say).await.is_err());
    say.attachments.set("token", "t");
    let rejected = service.invoke(&say).await.unwrap_err();
    assert!(
        rejected.message().contains("exceed max service tps"),
        "the single token of `tps` is used: {rejected}"
    );
    let text = parts.metrics.as_ref().unwrap().text();
    let total =
        r#"dubbo_provider_requests_total{application_name="shop",interface="i",method="say",group="",version=""} 3"#;
    assert!(text.contains(total), "{text}");
    let counted = parts.monitor.as_ref().unwrap().collect(1);
    assert_eq!(
        (counted[0].parameter("success"), counted[0].parameter("failure")),
        (Some("1"), Some("2"))
    );
    drop((filters, service, parts));
    assert_eq!(std::fs::read_to_string(&path).unwrap().lines().count(), 3);
}
