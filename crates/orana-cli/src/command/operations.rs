//! The commands that show one list of the API for operators.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use orana_api::applications::{GetAddress, ListApplications};
use orana_api::changes::ListAudit;
use orana_api::configs::{ConfigSummary, ListRules};
use orana_api::journal::{EventOrigin, ListJournal};
use orana_api::monitor::{Grouping, ListTop};
use orana_api::overview::{FindingLevel, GetOverview, GetSelfCheck, Search};
use orana_api::{MAX_PAGE_SIZE, PointInTime, Side, parse_term};

use crate::failure::{CommandError, FailureKind};
use crate::grammar::{parse_address, parse_time};
use crate::namespace_args::NamespaceArgs;
use crate::operator_args::OperatorArgs;
use crate::server_service::health;
use crate::table_cell::{Time, row};

#[derive(Args)]
pub(crate) struct ScopeArgs {
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Args)]
pub(crate) struct SearchArgs {
    /// The name, address or words to look for
    subject: Option<String>,
    #[command(flatten)]
    scope: ScopeArgs,
}

#[derive(Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    search: SearchArgs,
    #[command(flatten)]
    period: PeriodArgs,
}

#[derive(Args)]
pub(crate) struct AuditArgs {
    #[command(flatten)]
    history: HistoryArgs,
    /// Print each new entry as a line of JSON, until the server ends the stream
    #[arg(long, conflicts_with_all = ["subject", "namespace", "since", "limit"])]
    follow: bool,
    /// Start after the entry with this revision; 0 for all entries
    #[arg(long, value_name = "REVISION", requires = "follow")]
    after: Option<i64>,
}

#[derive(Args)]
struct PeriodArgs {
    /// Only the recent time, such as 30m or 2d, or from a time such as 2026-01-31T08:00:00Z
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<PointInTime>,
    /// Maximum number of rows, up to 1000
    #[arg(long, value_name = "N", default_value_t = 50)]
    limit: u32,
}

#[derive(Args)]
pub(crate) struct MonitorArgs {
    /// Only this service
    service: Option<String>,
    /// The rows
    #[arg(long, default_value = "service", value_parser = one_of::<Grouping>(&["service", "method", "application", "host"]))]
    by: Grouping,
    /// The side that has reported the calls. With consumer, the applications are the callers
    #[arg(long, value_parser = one_of::<Side>(&["provider", "consumer"]))]
    side: Option<Side>,
    #[command(flatten)]
    period: PeriodArgs,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

/// Reads a term of the API. `--help` lists the `names`.
pub(super) fn one_of<T>(names: &'static [&'static str]) -> impl TypedValueParser<Value = T>
where
    T: serde::de::DeserializeOwned + Clone + Send + Sync + 'static,
{
    PossibleValuesParser::new(names).try_map(|name| parse_term(&name))
}

impl ScopeArgs {
    /// The id of the namespace, if the command names one.
    fn namespace(&self) -> Result<Option<String>, CommandError> {
        self.namespace.resolve(&self.client)
    }
}

impl AuditArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        if self.follow {
            follow_audit(&self)
        } else {
            audit(self.history)
        }
    }
}

pub(super) fn now(ScopeArgs { namespace, client }: ScopeArgs) -> Result<(), CommandError> {
    let namespace = namespace.resolve(&client)?;
    let overview = client.send(&GetOverview { namespace })?;
    let rows = overview.problems.iter().map(|problem| {
        let kind = problem.kind.to_string();
        row([
            &kind,
            &problem.subject,
            &problem.count,
            &problem.at.map(Time),
            &problem.by,
            &problem.namespaces,
            &problem.reason,
        ])
    });
    client.print_rows(
        &overview,
        ["KIND", "SUBJECT", "COUNT", "AT", "BY", "NAMESPACES", "REASON"],
        rows,
        None,
    )
}

pub(super) fn search(SearchArgs { subject, scope }: SearchArgs) -> Result<(), CommandError> {
    let q = subject.ok_or_else(|| CommandError::new(FailureKind::Usage, "name the words to look for"))?;
    let found = scope.client.send(&Search {
        q,
        namespace: scope.namespace()?,
    })?;
    let rows = found.hits.iter().map(|hit| {
        let state = hit.state.map(|state| state.to_string());
        row([&hit.kind.to_string(), &hit.id, &state, &hit.count, &hit.namespace])
    });
    scope
        .client
        .print_rows(&found, ["KIND", "ID", "STATE", "COUNT", "NAMESPACE"], rows, None)
}

pub(super) fn applications(SearchArgs { subject, scope }: SearchArgs) -> Result<(), CommandError> {
    let list = scope.client.send(&ListApplications {
        q: subject,
        namespace: scope.namespace()?,
        size: Some(MAX_PAGE_SIZE),
        ..ListApplications::default()
    })?;
    let rows = list.applications.iter().map(|one| {
        row([
            &one.name,
            &one.instances,
            &one.services_provided,
            &one.services_called,
            &one.releases,
            &one.namespace,
        ])
    });
    let headings = [
        "NAME",
        "INSTANCES",
        "SERVICES_PROVIDED",
        "SERVICES_CALLED",
        "RELEASES",
        "NAMESPACE",
    ];
    scope.client.print_rows(&list, headings, rows, Some(list.page.total))
}

pub(super) fn address(SearchArgs { subject, scope }: SearchArgs) -> Result<(), CommandError> {
    let host = parse_address(&subject.unwrap_or_default());
    let found = scope.client.send(&GetAddress {
        host: host.map_err(|error| CommandError::new(FailureKind::Usage, error))?,
        namespace: scope.namespace()?,
        size: Some(MAX_PAGE_SIZE),
        ..GetAddress::default()
    })?;
    let rows = found.registrations.iter().map(|registration| {
        let process = &registration.process;
        row([
            &registration.service,
            &process.side.to_string(),
            &process.address,
            &process.application,
            &health(process),
        ])
    });
    let headings = ["SERVICE", "SIDE", "ADDRESS", "APPLICATION", "STATE"];
    scope.client.print_rows(&found, headings, rows, Some(found.page.total))
}

pub(super) fn rules(
    client: &OperatorArgs,
    namespace: Option<String>,
    words: Option<String>,
) -> Result<(), CommandError> {
    let list = client.send(&ListRules {
        q: words,
        namespace,
        size: Some(MAX_PAGE_SIZE),
        ..ListRules::default()
    })?;
    let rows = list.rules.iter().map(|rule| {
        let ConfigSummary { name, current, .. } = &rule.config;
        row([
            &name.key,
            &rule.state.to_string(),
            &rule.services,
            &current.version,
            &current.at.map(Time),
            &current.user,
            &current.client,
            &name.namespace,
        ])
    });
    let headings = [
        "KEY",
        "STATE",
        "SERVICES",
        "VERSION",
        "AT",
        "USER",
        "CLIENT",
        "NAMESPACE",
    ];
    client.print_rows(&list, headings, rows, Some(list.page.total))
}

pub(super) fn journal(HistoryArgs { search, period }: HistoryArgs) -> Result<(), CommandError> {
    let namespace = search.scope.namespace()?;
    let client = search.scope.client;
    let journal = client.send(&ListJournal {
        subject: search.subject,
        namespace,
        from: period.since,
        size: Some(period.limit),
        ..ListJournal::default()
    })?;
    let rows = journal.entries.iter().map(|entry| {
        let event = match entry.origin {
            EventOrigin::Cluster => entry.event.to_string(),
            EventOrigin::Provisional => format!("{} (provisional)", entry.event),
            EventOrigin::OtherSite => format!("{} (other site)", entry.event),
        };
        row([
            &Time(entry.at),
            &event,
            &entry.address,
            &entry.service,
            &entry.side.to_string(),
            &entry.user,
            &entry.frontend,
            &entry.client,
            &entry.namespace,
        ])
    });
    let headings = [
        "AT",
        "EVENT",
        "ADDRESS",
        "SERVICE",
        "SIDE",
        "USER",
        "FRONTEND",
        "CLIENT",
        "NAMESPACE",
    ];
    client.print_rows(&journal, headings, rows, Some(journal.page.total))
}

fn follow_audit(arguments: &AuditArgs) -> Result<(), CommandError> {
    let query = arguments
        .after
        .map_or_else(String::new, |after| format!("?after={after}"));
    let client = &arguments.history.search.scope.client;
    let mut received = Vec::new();
    client.download(&format!("/v1/audit/stream{query}"), |part| {
        received.extend_from_slice(part);
        let complete = received
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |end| end + 1);
        let lines: Vec<u8> = received.drain(..complete).collect();
        let lines = String::from_utf8_lossy(&lines);
        lines
            .lines()
            .filter(|line| !line.is_empty())
            .try_for_each(crate::print::json_text)
    })?;
    let message = "the server has ended the stream; continue with `--after` and the revision of the last entry";
    Err(CommandError::new(FailureKind::Failed, message))
}

fn audit(HistoryArgs { search, period }: HistoryArgs) -> Result<(), CommandError> {
    let namespace = search.scope.namespace()?;
    let client = search.scope.client;
    let log = client.send(&ListAudit {
        q: search.subject,
        namespace,
        from: period.since,
        size: Some(period.limit),
        ..ListAudit::default()
    })?;
    let rows = log.entries.iter().map(|entry| {
        row([
            &entry.id,
            &Time(entry.at),
            &entry.user,
            &entry.frontend,
            &entry.client,
            &entry.namespaces,
            &entry.action,
            &entry.subject,
            &entry.change,
            &entry.result.to_string(),
            &entry.reason,
        ])
    });
    let headings = [
        "ID",
        "AT",
        "USER",
        "FRONTEND",
        "CLIENT",
        "NAMESPACES",
        "ACTION",
        "SUBJECT",
        "CHANGE",
        "RESULT",
        "REASON",
    ];
    client.print_rows(&log, headings, rows, None)
}

pub(super) fn monitor(arguments: MonitorArgs) -> Result<(), CommandError> {
    let top = arguments.client.send(&ListTop {
        by: Some(arguments.by),
        side: arguments.side,
        service: arguments.service,
        namespace: arguments.namespace.resolve(&arguments.client)?,
        from: arguments.period.since,
        size: Some(arguments.period.limit),
        ..ListTop::default()
    })?;
    let rows = top.rows.iter().map(|one| {
        row([
            &one.name,
            &one.calls.calls,
            &one.calls.errors,
            &one.calls.average_ms.map(|millis| format!("{millis:.1}")),
            &one.calls.slowest_ms,
        ])
    });
    let headings = ["NAME", "CALLS", "ERRORS", "AVERAGE_MS", "SLOWEST_MS"];
    arguments.client.print_rows(&top, headings, rows, Some(top.page.total))
}

pub(super) fn self_check(client: OperatorArgs) -> Result<(), CommandError> {
    let report = client.send(&GetSelfCheck {})?;
    let rows = report
        .findings
        .iter()
        .map(|one| row([&one.level.to_string(), &one.subject, &one.finding, &one.advice]));
    client.print_rows(&report, ["LEVEL", "SUBJECT", "FINDING", "ADVICE"], rows, None)?;
    if report
        .findings
        .iter()
        .any(|finding| finding.level == FindingLevel::Danger)
    {
        let message = "clients of other machines can write rules without a user";
        return Err(CommandError::new(FailureKind::Failed, message));
    }
    Ok(())
}
