//! Draws the callers of a service, the service, and its callees, with a wire between each pair.

use askama::Template;
use orana_api::monitor::CallStatistics;
use orana_api::rules::ConsumerName;
use orana_api::services::{Service, ServiceKind};
use orana_api::traffic::{CallerGroup, ServiceTraffic};

use super::{health_cells, state_level};
use crate::html::Html;
use crate::link::Link;
use crate::request::PageRequest;
use crate::ui::{self, Level, short_name};
use crate::words::Sentence;

/// On each side. The last one stands for all further ones.
const MAX_NODES: usize = 6;
/// These lengths are in pixels, and agree with `console.css`.
const NODE_HEIGHT: usize = 52;
const NODE_GAP: usize = 10;
/// The part of the service's own node in which the wires end.
const PORT_HEIGHT: usize = 54;

#[derive(Template)]
#[template(path = "diagnostics/services/graph.html")]
struct GraphTemplate<'a> {
    request: &'a PageRequest,
    explain: Option<Link>,
    has_reports: bool,
    callers: Html,
    incoming: Html,
    name: String,
    details: Html,
    health: Html,
    outgoing: Html,
    callees: Html,
}

#[derive(Template)]
#[template(path = "diagnostics/services/nodes.html")]
struct NodesTemplate {
    nodes: Vec<GraphNode>,
    /// Shown if there is no node.
    emptiness: Html,
}

#[derive(Template)]
#[template(path = "diagnostics/services/wires.html")]
struct WiresTemplate {
    height: usize,
    wires: Vec<Wire>,
}

#[derive(Default)]
struct GraphNode {
    link: Link,
    name: Html,
    details: Html,
    health: Html,
    is_broken: bool,
    calls_per_minute: f64,
}

/// From left to right. The ends are in pixels from the top.
#[derive(Debug, PartialEq)]
struct Wire {
    start: usize,
    end: usize,
    is_broken: bool,
    /// Whether it has at least half the calls of the busiest one.
    is_heavy: bool,
}

impl Wire {
    fn middle(&self) -> usize {
        self.start.midpoint(self.end)
    }
}

/// The wires of the callers, or else of the callees.
fn wires(nodes: &[GraphNode], are_callers: bool) -> WiresTemplate {
    let height = (nodes.len().max(1) * (NODE_HEIGHT + NODE_GAP)) - NODE_GAP;
    let spacing = (PORT_HEIGHT / nodes.len().max(3)) / 2 * 2;
    let first_port = height / 2 - nodes.len().saturating_sub(1) * spacing / 2;
    let busiest = nodes.iter().map(|node| node.calls_per_minute).fold(0.0, f64::max);
    let mut wires = Vec::new();
    for (index, node) in nodes.iter().enumerate() {
        let at_node = index * (NODE_HEIGHT + NODE_GAP) + NODE_HEIGHT / 2;
        let at_service = first_port + index * spacing;
        wires.push(Wire {
            start: if are_callers { at_node } else { at_service },
            end: if are_callers { at_service } else { at_node },
            is_broken: node.is_broken,
            is_heavy: busiest > 0.0 && node.calls_per_minute >= busiest / 2.0,
        });
    }
    WiresTemplate { height, wires }
}

fn rate(request: &PageRequest, calls: &CallStatistics) -> Option<Html> {
    let rate = calls.calls_per_minute?;
    Some(request.say("services-rate").count(rate).html())
}

/// The rate and the average time of some calls, or else the instances of their service.
fn load(request: &PageRequest, service: &Service) -> Html {
    let Some(rate) = rate(request, &service.calls) else {
        let sentence = request.say("services-serving").count(service.serving);
        return sentence.number("all", service.providers).html();
    };
    let time = ui::millis(service.calls.average_ms.unwrap_or_default());
    Html::join([rate, Html::text(time)], " · ")
}

fn caller_node(request: &PageRequest, caller: &CallerGroup, consumers: &Link) -> GraphNode {
    let mut details = vec![request.say("services-consumer-count").count(caller.consumers).html()];
    match caller.without_provider {
        0 => details.extend(rate(request, &caller.calls)),
        count => details = vec![request.say("services-cut-off").count(count).html()],
    }
    GraphNode {
        link: consumers.clone().with("q", &caller.application),
        name: match caller.application.as_str() {
            "" => request.say("services-unnamed").html(),
            name => Html::text(name),
        },
        details: Html::join(details, " · "),
        health: Html::default(),
        is_broken: caller.without_provider > 0,
        calls_per_minute: caller.calls.calls_per_minute.unwrap_or_default(),
    }
}

fn callee_node(request: &PageRequest, callee: &Service, service: &Service) -> GraphNode {
    // A rule can block other callers only.
    let is_own = |caller: &ConsumerName| service.provided_by.contains(&caller.application);
    let is_cut_off = callee.serving == 0
        || callee
            .blocked_by
            .as_ref()
            .is_some_and(|rule| rule.callers.iter().any(is_own));
    let is_broken = is_cut_off && state_level(callee.state) == Level::Down;
    GraphNode {
        link: Link::service(&callee.id),
        name: Html::text(short_name(&callee.name)),
        details: if is_broken {
            request.label("services-state", callee.state).html()
        } else {
            load(request, callee)
        },
        health: health_cells(callee),
        is_broken,
        calls_per_minute: callee.calls.calls_per_minute.unwrap_or_default(),
    }
}

/// Replaces the last nodes of a long list with a link to all.
fn shorten(request: &PageRequest, nodes: &mut Vec<GraphNode>, all: Link) {
    if nodes.len() > MAX_NODES {
        let hidden = nodes.split_off(MAX_NODES - 1);
        nodes.push(GraphNode {
            link: all,
            name: request.say("services-more-nodes").count(hidden.len()).html(),
            ..GraphNode::default()
        });
    }
}

pub(super) fn show(request: &PageRequest, service: &Service, traffic: &ServiceTraffic) -> Html {
    let page = Link::service(&service.id);
    let consumers = page.clone().segment("consumers");
    let mut callers = Vec::from_iter(traffic.callers.iter().map(|one| caller_node(request, one, &consumers)));
    shorten(request, &mut callers, consumers);
    let mut callees = Vec::from_iter(traffic.callees.iter().map(|one| callee_node(request, one, service)));
    let application = service.provided_by.first().map_or("", String::as_str);
    shorten(
        request,
        &mut callees,
        request.link("/services").with("app", application),
    );
    let incoming = Html::of(&wires(&callers, true));
    let outgoing = Html::of(&wires(&callees, false));
    let column = |nodes, emptiness: Sentence| {
        let emptiness = emptiness.html();
        Html::of(&NodesTemplate { nodes, emptiness })
    };
    Html::of(&GraphTemplate {
        request,
        explain: (service.kind == ServiceKind::Interface).then(|| page.segment("routing")),
        has_reports: service.calls.calls.is_some(),
        callers: column(callers, request.say("services-no-callers")),
        incoming,
        name: short_name(&service.name),
        details: load(request, service),
        health: health_cells(service),
        outgoing,
        callees: column(callees, request.say("services-no-callees")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wires_lead_from_the_middle_of_each_node_to_the_service() {
        let drawing = wires(
            &[GraphNode::default(), GraphNode::default(), GraphNode::default()],
            true,
        );
        let ends = drawing.wires.iter().map(|wire| (wire.start, wire.end));
        assert_eq!(drawing.height, 176);
        assert_eq!(Vec::from_iter(ends), [(26, 70), (88, 88), (150, 106)]);
    }
}
