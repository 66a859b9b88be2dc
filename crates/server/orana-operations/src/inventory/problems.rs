//! Decides what needs an operator.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use orana_api::Side;
use orana_api::cluster::MemberState;
use orana_api::configs::{RuleState, RuleSummary};
use orana_api::drains::Drain;
use orana_api::journal::{JournalEntry, JournalEvent};
use orana_api::overview::{OpenProblem, OpenProblemKind};
use orana_api::services::ServiceState;
use orana_catalog::DamagedRecord;

use super::standing::ServiceStanding;

const MAX_PROBLEMS_OF_A_KIND: usize = 12;

/// What the caller may see of the registry.
#[derive(Default)]
pub(super) struct ProblemSources<'a> {
    /// Address and state of each member that fails.
    pub(super) members: Vec<(String, MemberState)>,
    pub(super) services: &'a [ServiceStanding],
    /// The recent expiries, the newest one first.
    pub(super) expiries: Vec<JournalEntry>,
    pub(super) rules: Vec<RuleSummary>,
    pub(super) drains: Vec<Drain>,
    pub(super) damaged: Vec<DamagedRecord>,
}

/// The most urgent kind comes first.
pub(super) fn find_problems(sources: &ProblemSources<'_>) -> Vec<OpenProblem> {
    let kinds = [
        sources
            .members
            .iter()
            .filter_map(|(address, state)| of_member(address, *state))
            .collect(),
        of_services(sources.services),
        sources.damaged.iter().map(of_damaged_record).collect(),
        of_expiries(&sources.expiries),
        sources.rules.iter().filter_map(of_rule).collect(),
        sources.drains.iter().map(of_drain).collect(),
    ];
    kinds
        .into_iter()
        .flat_map(|kind| kind.into_iter().take(MAX_PROBLEMS_OF_A_KIND))
        .collect()
}

fn of_member(address: &str, state: MemberState) -> Option<OpenProblem> {
    match state {
        MemberState::Ok => None,
        MemberState::ReadOnly => Some(OpenProblem::new(OpenProblemKind::ReadOnly, address)),
        MemberState::Unreachable => Some(OpenProblem::new(OpenProblemKind::Unreachable, address)),
    }
}

/// The service with the most consumers comes first.
fn of_services(services: &[ServiceStanding]) -> Vec<OpenProblem> {
    let describe = |standing: &ServiceStanding| {
        let service = &standing.service;
        let blocked_by = standing.blocked_by();
        let kind = if standing.state == ServiceState::Blocked {
            OpenProblemKind::Blocked
        } else if service.provider_count() > 0 {
            OpenProblemKind::OnlyDrained
        } else {
            OpenProblemKind::NoProvider
        };
        OpenProblem {
            namespaces: vec![service.id.namespace.to_string()],
            count: Some(blocked_by.as_ref().map_or(standing.consumers, |rule| rule.count)),
            called_by: standing.called_by.iter().map(ToString::to_string).collect(),
            reason: blocked_by.map(|rule| rule.rule),
            ..problem(kind, &service.id.to_string())
        }
    };
    let failing = services.iter().filter(|standing| standing.is_failing());
    let mut problems: Vec<OpenProblem> = failing.map(describe).collect();
    problems.sort_by_key(|problem| Reverse(problem.count));
    problems
}

/// One problem for each host, with its newest event.
fn of_expiries(expiries: &[JournalEntry]) -> Vec<OpenProblem> {
    let mut by_host: BTreeMap<String, Vec<&JournalEntry>> = BTreeMap::new();
    for entry in expiries.iter().filter(|entry| entry.side == Side::Provider) {
        let host = orana_state::InstanceAddress::parse(&entry.address).host.into_owned();
        by_host.entry(host).or_default().push(entry);
    }
    let describe = |(host, entries): (&String, &Vec<&JournalEntry>)| {
        let newest = entries.first()?;
        let kind = if newest.event == JournalEvent::HeldBack {
            OpenProblemKind::HeldBack
        } else {
            OpenProblemKind::Expired
        };
        let namespaces: BTreeSet<String> = entries.iter().map(|entry| entry.namespace.clone()).collect();
        Some(OpenProblem {
            namespaces: Vec::from_iter(namespaces),
            count: Some(entries.len()),
            at: Some(newest.at),
            ..problem(kind, host)
        })
    };
    by_host.iter().filter_map(describe).collect()
}

fn of_rule(rule: &RuleSummary) -> Option<OpenProblem> {
    let kind = match rule.state {
        RuleState::InForce | RuleState::Disabled => return None,
        RuleState::NoMatch => OpenProblemKind::NoMatch,
        RuleState::Invalid => OpenProblemKind::Invalid,
        RuleState::Misplaced => OpenProblemKind::Misplaced,
    };
    Some(OpenProblem {
        namespaces: vec![rule.config.name.namespace.clone()],
        at: rule.config.current.at,
        by: rule.config.current.user.clone(),
        ..problem(kind, &rule.config.name.key)
    })
}

fn of_drain(drain: &Drain) -> OpenProblem {
    OpenProblem {
        namespaces: drain.namespaces.clone(),
        count: Some(drain.services),
        at: Some(drain.at),
        until: drain.until,
        by: Some(drain.by.clone()),
        reason: Some(drain.reason.clone()).filter(|reason| !reason.is_empty()),
        ..problem(OpenProblemKind::Drained, &drain.address)
    }
}

fn of_damaged_record(record: &DamagedRecord) -> OpenProblem {
    OpenProblem {
        reason: Some(record.reason.clone()),
        ..problem(OpenProblemKind::Undecodable, &record.name)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::fixture::snapshot_of;
    use crate::governance::dry_run::RuleVerdict;

    fn expiry(address: &str, side: Side, event: JournalEvent) -> JournalEntry {
        JournalEntry {
            revision: 1,
            at: 1,
            event,
            address: address.to_owned(),
            namespace: "public".to_owned(),
            service: "a.B".to_owned(),
            side,
            user: None,
            frontend: None,
            client: None,
        }
    }

    #[test]
    fn problems_come_in_the_order_of_their_urgency() {
        let snapshot = snapshot_of(&[
            "dubbo://h:1/a.Fine",
            "dubbo://h:1/a.Off?enabled=false",
            "dubbo://h:1/a.Routed",
            "consumer://c1/a.Routed?category=consumers",
            "consumer://c1/a.Missing?category=consumers",
            "consumer://c2/a.Missing?category=consumers",
        ]);
        let standing = |service: &Arc<orana_catalog::Service>| {
            let mut verdict = RuleVerdict::default();
            if service.id.to_string() == "a.Routed::" {
                verdict
                    .blocked
                    .insert("a route".to_owned(), BTreeSet::from(["web@c1".to_owned()]));
            }
            ServiceStanding::new(service.clone(), Vec::new(), Vec::new(), verdict.into())
        };
        let sources = ProblemSources {
            members: vec![("m:7711".to_owned(), MemberState::Unreachable)],
            services: &Vec::from_iter(snapshot.services.iter().map(standing)),
            expiries: vec![
                expiry("h:1", Side::Provider, JournalEvent::HeldBack),
                expiry("h:2", Side::Provider, JournalEvent::Expired),
                expiry("c1", Side::Consumer, JournalEvent::Expired),
            ],
            damaged: vec![DamagedRecord {
                name: "drains/h".to_owned(),
                reason: String::new(),
            }],
            ..ProblemSources::default()
        };
        let problems = find_problems(&sources);
        let found = problems
            .iter()
            .map(|problem| (problem.kind, &*problem.subject, problem.count));
        let expected = [
            (OpenProblemKind::Unreachable, "m:7711", None),
            (OpenProblemKind::NoProvider, "a.Missing::", Some(2)),
            (OpenProblemKind::Blocked, "a.Routed::", Some(1)),
            (OpenProblemKind::OnlyDrained, "a.Off::", Some(0)),
            (OpenProblemKind::Undecodable, "drains/h", None),
            (OpenProblemKind::HeldBack, "h", Some(2)),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }
}
