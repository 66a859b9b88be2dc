//! Generates the request sequences from the route table. Each sequence has its own objects, so they can run at once.

use std::collections::BTreeMap;

use anyhow::Result;

use super::RunSetup;
use super::routes::{RequestTemplate, RouteTable, Topic};
use crate::differential::rng::SeededRng;

const WALKS_PER_SUBJECT: u64 = 40;
/// A walk must end before Nacos expires an instance or cleans up a service.
const WALK_STEPS: usize = 8;

/// Identifies one compared response.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CaseId {
    /// Such as `GET /v1/ns/instance`.
    pub route: String,
    /// Such as `without ip`.
    pub case: String,
}

/// What a request carries while authentication is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token {
    Valid,
    Wrong,
    Missing,
}

#[derive(Clone, Debug)]
pub(super) struct Step {
    /// `None` for a request that only prepares objects, and must succeed.
    pub(super) id: Option<CaseId>,
    pub(super) request: RequestTemplate,
    pub(super) token: Token,
    pub(super) is_write: bool,
}

/// Requests that concern the same objects.
#[derive(Clone, Debug)]
pub struct Sequence {
    pub(super) steps: Vec<Step>,
}

/// A route with its valid request.
#[derive(Clone)]
struct Route {
    request: RequestTemplate,
    is_write: bool,
}

/// One way to call a route.
struct Case {
    name: String,
    has_objects: bool,
    request: RequestTemplate,
    token: Token,
}

/// All sequences of a run. They depend on nothing but the table.
///
/// # Errors
/// If a line of the table is invalid.
pub fn generate(table: &RouteTable, setup: RunSetup) -> Result<Vec<Sequence>> {
    let mut sequences = Vec::new();
    let mut by_subject: BTreeMap<&str, Vec<Route>> = BTreeMap::new();
    for topic in table.topics.iter().filter(|topic| topic.judge == setup.judge) {
        let reads = topic.reads.iter().map(|line| (line, false));
        for (line, is_write) in reads.chain(topic.writes.iter().map(|line| (line, true))) {
            let route = Route {
                request: table.parse(line)?,
                is_write,
            };
            for case in cases(&route.request, !topic.given.is_empty(), setup) {
                sequences.push(sequence_of_case(table, topic, &route, case)?);
            }
            if let Some(subject) = &topic.subject {
                by_subject.entry(subject).or_default().push(route);
            }
        }
    }
    for (subject, routes) in by_subject {
        sequences.extend((0..WALKS_PER_SUBJECT).map(|seed| walk(subject, &routes, seed)));
    }
    Ok(sequences)
}

fn cases(valid: &RequestTemplate, needs_objects: bool, setup: RunSetup) -> Vec<Case> {
    let case = |name: String| Case {
        name,
        has_objects: true,
        request: valid.clone(),
        token: Token::Valid,
    };
    let mut cases = vec![case("success".to_owned())];
    if needs_objects {
        cases.push(Case {
            has_objects: false,
            ..case("absent".to_owned())
        });
    }
    for (position, parameter) in valid.parameters.iter().enumerate() {
        let mut without = case(format!("without {}", parameter.name));
        without.request.parameters.remove(position);
        cases.push(without);
        if let Some(value) = &parameter.invalid {
            let mut invalid = case(format!("invalid {}", parameter.name));
            invalid.request.parameters[position].value.clone_from(value);
            cases.push(invalid);
        }
    }
    if setup.has_auth {
        for (name, token) in [("wrong token", Token::Wrong), ("no token", Token::Missing)] {
            cases.push(Case {
                token,
                ..case(name.to_owned())
            });
        }
    }
    cases
}

fn sequence_of_case(table: &RouteTable, topic: &Topic, route: &Route, case: Case) -> Result<Sequence> {
    let id = |case: String| {
        let route = route.request.route();
        Some(CaseId { route, case })
    };
    let mut steps = Vec::new();
    for line in topic.given.iter().filter(|_| case.has_objects) {
        steps.push(Step {
            id: None,
            request: table.parse(line)?,
            token: Token::Valid,
            is_write: true,
        });
    }
    let tested = Step {
        id: id(case.name.clone()),
        request: case.request,
        token: case.token,
        is_write: route.is_write,
    };
    steps.push(tested.clone());
    for line in topic.effect.iter().filter(|_| route.is_write) {
        let request = table.parse(line)?;
        steps.push(Step {
            id: id(format!("{}, then {}", case.name, request.route())),
            request,
            token: Token::Valid,
            is_write: false,
        });
    }
    if case.name == "success" {
        steps.push(Step {
            id: id("repeated".to_owned()),
            ..tested
        });
    }
    Ok(Sequence { steps })
}

/// Valid requests in a random order. They reach the states that no single case prepares, such as a service whose last
/// instance has left.
fn walk(subject: &str, routes: &[Route], seed: u64) -> Sequence {
    let mut rng = SeededRng::new(seed);
    let (writes, reads): (Vec<_>, Vec<_>) = routes.iter().partition(|route| route.is_write);
    let step = |number: usize| {
        let is_write = number == 0 || rng.chance(55);
        let route = rng.pick(if is_write { &writes } else { &reads });
        Step {
            id: Some(CaseId {
                route: route.request.route(),
                case: format!("{subject} walk {seed}.{number}"),
            }),
            request: route.request.clone(),
            token: Token::Valid,
            is_write,
        }
    };
    Sequence {
        steps: (0..WALK_STEPS).map(step).collect(),
    }
}
