//! Builds an explanation from the state of a directory, its routers and load balancers. Changes no
//! state.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use ahash::{HashMap, HashMapExt, HashSet, RandomState};
use indexmap::{IndexMap, IndexSet};
use orana_core::{Invocation, ServiceUrl};

use super::candidate_stages::{CandidateStages, candidate_stages};
use super::probability::probabilities;
use super::value_sources::ValueSources;
use super::{ExplainRequest, ExplainStage, ExplainedCandidate, Explanation, SourcedValue};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::clock::EpochMillis;
use crate::cluster::{failback, failover, retry};
use crate::directory::{DirectorySnapshot, DirectoryState, EndpointListGuard};
use crate::endpoint::Endpoint;
use crate::load_balance::{self, LoadBalancers};
use crate::pick_context::PickContext;
use crate::provider_url::merge_urls;

/// Sets of candidates, each with its share of the calls.
type WeightedCandidates<'l> = Vec<(f64, Candidates<'l>)>;

/// Explains where the call of `request` goes and why.
pub(crate) fn explain(context: &PickContext, request: &ExplainRequest<'_>) -> Explanation {
    let directory = &context.directory;
    let snapshot = directory.snapshot();
    let list = &snapshot.list;
    let call = RoutingCall::new(request.invocation, list.consumer(), request.now, 0);
    let providers = snapshot.providers.as_deref().unwrap_or_default();
    let mut first_stages = candidate_stages(
        providers,
        directory.consumer(),
        &snapshot.governance,
        directory.connector(),
    );
    let mut notes = Vec::new();
    let unknown_method = unknown_method(list, &call.method);
    if directory.state() == DirectoryState::Listed {
        let reached = reachable_stage(&mut first_stages, list, request.opens_connections);
        first_stages.stages.push(reached);
        first_stages
            .stages
            .push(method_stage(list, &call, unknown_method.as_deref()));
    } else if first_stages.registered > 0 {
        // `RegistryDirectory.refreshInvoker` keeps the old invokers if no new one is usable.
        notes.push(
            "running consumers keep calling the providers that they already had, while these stay registered; only consumers that start now find none"
                .to_owned(),
        );
    }
    // Routes the call again, without touching the cached results of normal calls.
    let (routed, route) = list.explain_route(&call);
    let sets: WeightedCandidates<'_> = match &request.invocation.options.target {
        Some(target) => vec![(1.0, keep_target(list, target, &mut first_stages.stages))],
        None => {
            first_stages.stages.extend(routed);
            let subsets = route.subsets().iter();
            let sets = subsets
                .map(|subset| (subset.share(), Candidates::from_subset(list, subset)))
                .collect();
            narrow_groups(context, request, &call, sets, &mut first_stages.stages, &mut notes)
        }
    };
    let first = sets.iter().find_map(|(_, set)| set.get(0));
    let candidates = explain_candidates(context, &call, list, &sets);
    let no_provider_reason = first.is_none().then(|| match directory.list() {
        Err(error) => error.message().to_owned(),
        Ok(_) if list.is_unconnected() => directory.unreachable_error().message().to_owned(),
        Ok(_) => {
            let reason = list.no_provider_reason(&call, snapshot.governance.configurator.is_some());
            format!("no provider available: {reason} (registry {})", directory.origin())
        }
    });
    let sources = value_sources(directory.consumer(), request, &snapshot, first);
    let own_sources = value_sources(directory.consumer(), request, &snapshot, None);
    let consumer = list.consumer();
    Explanation {
        call: format!("{}.{}", request.invocation.service(), call.method),
        consumer: format!(
            "{} at {}",
            consumer.parameter("application").unwrap_or("unknown application"),
            consumer.host().unwrap_or("unknown host")
        ),
        registry: directory.origin().to_owned(),
        registered: first_stages.registered,
        stages: first_stages.stages,
        candidates,
        loadbalance: balancer_name(&sources, &context.balancers),
        cluster: request.cluster.clone(),
        retries: retry_count(&sources, &request.cluster.value),
        timeout: timeout_millis(&sources, request.invocation),
        mock: own_sources
            .find("mock")
            .map(|(mock, origin)| SourcedValue::new(mock.to_owned(), origin)),
        notes,
        no_provider_reason,
        unknown_method,
    }
}

/// The stage `reachable`: providers with an open connection.
fn reachable_stage(
    first_stages: &mut CandidateStages,
    list: &EndpointListGuard,
    opens_connections: bool,
) -> ExplainStage {
    if first_stages.listed.is_empty() && list.listed() > 0 {
        first_stages.stages.push(ExplainStage {
            name: "kept".to_owned(),
            rule: "the new list has no usable provider; running consumers keep calling the previous list, consumers \
                   that start now find none"
                .to_owned(),
            before: 0,
            after: list.listed(),
            removed: Vec::new(),
        });
    }
    let connected: HashSet<&ServiceUrl> = list.endpoints().iter().map(|endpoint| endpoint.url()).collect();
    let removed = first_stages.listed.iter().filter(|url| !connected.contains(url));
    let mut removed: Vec<Arc<str>> = removed.map(|url| url.address().into()).collect();
    removed.sort();
    ExplainStage {
        name: "reachable".to_owned(),
        rule: match opens_connections {
            true => "connected",
            false => "no connections were opened: every provider counts as reachable",
        }
        .to_owned(),
        before: list.listed(),
        after: list.endpoints().len(),
        removed,
    }
}

fn method_stage(list: &EndpointListGuard, call: &RoutingCall<'_>, unknown: Option<&str>) -> ExplainStage {
    let (all, serving) = (Candidates::all(list), Candidates::serving(list, call.invocation));
    let rule = match unknown {
        Some(reason) => reason.to_owned(),
        None => format!("the provider serves `{}`", call.method),
    };
    ExplainStage::new("method", rule, &all, &serving)
}

/// Why no provider has `method`. `None` if one has it, or does not list its methods.
fn unknown_method(list: &EndpointListGuard, method: &str) -> Option<String> {
    let mut known = BTreeSet::new();
    for endpoint in list.endpoints() {
        known.extend(endpoint.methods()?.split(',').map(str::trim));
    }
    // An entry can also name a first argument: `find.vip`.
    let serves = |known: &&str| *known == "*" || known.split('.').next() == Some(method);
    // Every provider has `$invoke` and `$echo`.
    if known.is_empty() || method.starts_with('$') || known.iter().any(serves) {
        return None;
    }
    let known: Vec<&str> = known.into_iter().collect();
    Some(format!(
        "no provider has a method `{method}`; available: {}",
        known.join(", ")
    ))
}

/// The stage `target`: keeps only the provider that the call names.
fn keep_target<'l>(list: &'l EndpointListGuard, target: &str, stages: &mut Vec<ExplainStage>) -> Candidates<'l> {
    let all = Candidates::all(list);
    let remaining = all.filtered(|endpoint| **endpoint.address() == *target);
    let rule = format!("the call names the provider `{target}`; routers are skipped");
    stages.push(ExplainStage::new("target", rule, &all, &remaining));
    remaining
}

/// If the consumer requests several groups, reduces each set to the first available group, or splits it
/// by group if the results are merged.
fn narrow_groups<'l>(
    context: &PickContext,
    request: &ExplainRequest<'_>,
    call: &RoutingCall<'_>,
    sets: WeightedCandidates<'l>,
    stages: &mut Vec<ExplainStage>,
    notes: &mut Vec<String>,
) -> WeightedCandidates<'l> {
    if !context.directory.has_several_groups() {
        return sets;
    }
    let merges = |set: &Candidates<'_>| {
        let merger = set
            .get(0)
            .and_then(|first| first.url().method_parameter(&call.method, "merger"));
        request.cluster.value == "mergeable" && merger.is_some_and(|merger| !merger.is_empty())
    };
    let mut remaining = Vec::new();
    for (share, set) in sets {
        if merges(&set) {
            let groups: IndexSet<&str, RandomState> = set.iter().map(|endpoint| endpoint.group()).collect();
            notes.push(format!(
                "{} groups are called and their results merged; probabilities apply within each group",
                groups.len()
            ));
            for group in groups {
                remaining.push((share, set.filtered(|endpoint| endpoint.group() == group)));
            }
            continue;
        }
        let Some(chosen) = set.iter().find(|endpoint| endpoint.is_available()).or(set.get(0)) else {
            continue;
        };
        let of_group = set.filtered(|endpoint| endpoint.group() == chosen.group());
        let rule = format!("`{}` is the first group with a connected provider", chosen.group());
        stages.push(ExplainStage::new("group", rule, &set, &of_group));
        remaining.push((share, of_group));
    }
    remaining
}

/// The remaining endpoints with weights and probabilities, in list order.
fn explain_candidates(
    context: &PickContext,
    call: &RoutingCall<'_>,
    list: &EndpointListGuard,
    sets: &WeightedCandidates<'_>,
) -> Vec<ExplainedCandidate> {
    let instant = Instant::now();
    let mut probabilities_by_endpoint: HashMap<*const Endpoint, Option<f64>> = HashMap::new();
    for (share, set) in sets {
        let of_set = probabilities(context, call, set, instant);
        for (index, endpoint) in set.iter().enumerate() {
            let own = of_set
                .as_ref()
                .and_then(|shares| shares.get(index))
                .map(|own| own * share);
            let sum = probabilities_by_endpoint
                .entry(Arc::as_ptr(endpoint))
                .or_insert(Some(0.0));
            *sum = sum.zip(own).map(|(sum, own)| sum + own);
        }
    }
    let mut candidates: IndexMap<&Arc<str>, ExplainedCandidate, RandomState> = IndexMap::default();
    for endpoint in list.endpoints() {
        let Some(probability) = probabilities_by_endpoint.get(&Arc::as_ptr(endpoint)) else {
            continue;
        };
        let note = if !endpoint.is_available() {
            Some("its connection is down".to_owned())
        } else if !endpoint.accepts_call(&call.method, instant) {
            Some("excluded for now: its circuit breaker is open, or it was ejected as an outlier".to_owned())
        } else {
            static_entry_note(endpoint.original(), call.now)
        };
        let entry = ExplainedCandidate {
            address: Arc::clone(endpoint.address()),
            weight: endpoint.weight(&call.method, call.now),
            full_weight: endpoint.configured_weight(&call.method),
            probability: *probability,
            note,
        };
        match candidates.get_mut(endpoint.address()) {
            Some(known) => known.add_entry(entry),
            None => drop(candidates.insert(endpoint.address(), entry)),
        }
    }
    candidates.into_values().collect()
}

impl ExplainedCandidate {
    /// Adds another entry for the same address. One entry that works is enough, but a static one adds its
    /// weight, and so keeps its note.
    fn add_entry(&mut self, other: ExplainedCandidate) {
        self.weight = self.weight.saturating_add(other.weight);
        self.full_weight = self.full_weight.saturating_add(other.full_weight);
        self.probability = self.probability.zip(other.probability).map(|(one, other)| one + other);
        self.note = match (self.note.take(), other.note) {
            (Some(note), None) | (None, Some(note)) => note.starts_with("static").then_some(note),
            (_, note) => note,
        };
    }
}

/// The age of a static entry. No session removes it when its provider stops.
fn static_entry_note(provider: &ServiceUrl, now: EpochMillis) -> Option<String> {
    if provider.flag_or("dynamic", true) {
        return None;
    }
    let started = provider.number::<u64>("timestamp");
    let age = started.map_or_else(String::new, |started| {
        format!(", {} days old", now.0.saturating_sub(started) / 86_400_000)
    });
    Some(format!(
        "static entry{age}; the registry does not know whether the provider runs"
    ))
}

/// The sources of the settings for calls to `endpoint` or, if there is none, of the consumer's own settings.
fn value_sources<'a>(
    consumer: &ServiceUrl,
    request: &'a ExplainRequest<'_>,
    snapshot: &'a DirectorySnapshot,
    endpoint: Option<&'a Arc<Endpoint>>,
) -> ValueSources<'a> {
    let before = endpoint.map_or_else(
        || consumer.clone(),
        |endpoint| merge_urls(endpoint.original(), consumer),
    );
    ValueSources {
        method: request.invocation.effective_method_name(),
        url: endpoint.map_or(snapshot.list.consumer(), |endpoint| endpoint.url()),
        effects: snapshot.governance.effects(&before),
        setting_origin: request.setting_origin,
        provider: endpoint.map(|endpoint| endpoint.original()),
    }
}

fn balancer_name(sources: &ValueSources<'_>, balancers: &LoadBalancers) -> SourcedValue<String> {
    let default = load_balance::DEFAULT_LOAD_BALANCE.to_owned();
    match sources.find("loadbalance") {
        Some((name, origin)) if balancers.is_known(name) => SourcedValue::new(name.to_owned(), origin),
        Some((name, origin)) => {
            SourcedValue::new(default, format!("default: unknown load balancer `{name}` ({origin})"))
        }
        None => SourcedValue::with_default(default),
    }
}

fn retry_count(sources: &ValueSources<'_>, cluster: &str) -> SourcedValue<u64> {
    let default = match cluster {
        "failback" => failback::DEFAULT_RETRIES,
        _ => failover::DEFAULT_RETRIES,
    };
    let retries = retry::retries(sources.url, &sources.method, default);
    SourcedValue::new(retries.into(), origin_or_default(sources.find("retries")))
}

fn timeout_millis(sources: &ValueSources<'_>, invocation: &Invocation) -> SourcedValue<u64> {
    let (timeout, origin) = match invocation.options.timeout {
        Some(timeout) => (timeout, "this call".to_owned()),
        None => {
            let configured = sources.find("timeout");
            // Calls ignore an invalid timeout and 0 too.
            let valid = configured.filter(|(text, _)| text.trim().parse::<u64>().is_ok_and(|millis| millis > 0));
            (sources.url.method_timeout(&sources.method), origin_or_default(valid))
        }
    };
    SourcedValue::new(u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX), origin)
}

fn origin_or_default(found: Option<(&str, String)>) -> String {
    found.map_or_else(|| "default".to_owned(), |(_, origin)| origin)
}
