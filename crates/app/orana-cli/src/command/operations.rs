//! The commands that show one list of the API for operators.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use orana_api::changes::ListAudit;
use orana_api::configs::{ConfigSummary, ListRules};
use orana_api::monitor::{Grouping, ListTop};
use orana_api::overview::{DiagnosticLevel, GetSelfCheck, Search};
use orana_api::timeline::{Delivery, EventType, GetTimeline};
use orana_api::{MAX_PAGE_SIZE, PointInTime, Side, parse_term};
use serde_json::value::RawValue;

use crate::args::grammar::parse_time;
use crate::args::namespace_args::{AllNamespacesArgs, ClusterWideArgs, NamespaceArgs, note_if_empty};
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::row;

/// The verbs of `orana event`.
#[derive(Subcommand)]
pub(crate) enum EventCommand {
    /// List recent events (the default)
    List(EventArgs),
}

impl EventCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            EventCommand::List(arguments) => events(arguments),
        }
    }
}

/// The verbs of `orana audit`.
#[derive(Subcommand)]
pub(crate) enum AuditCommand {
    /// List recent audit log entries (the default)
    List(AuditArgs),
    /// Stream new entries, by default as one JSON object per line
    Watch(AuditWatchArgs),
}

impl AuditCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            AuditCommand::List(arguments) => audit(arguments),
            AuditCommand::Watch(arguments) => watch_audit(&arguments),
        }
    }
}

/// The verbs of `orana resource`.
#[derive(Subcommand)]
pub(crate) enum ResourceCommand {
    /// List the resources of any kind that match a query
    List(SearchArgs),
}

impl ResourceCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            ResourceCommand::List(arguments) => search(arguments),
        }
    }
}

#[derive(Args)]
pub(super) struct ScopeArgs {
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    all: AllNamespacesArgs,
    #[command(flatten)]
    pub(super) client: OperatorArgs,
}

#[derive(Args)]
pub(crate) struct SearchArgs {
    /// Name, address or words to search for
    query: String,
    #[command(flatten)]
    scope: ScopeArgs,
}

#[derive(Args)]
pub(crate) struct EventArgs {
    /// Filter by service, data ID, address or user
    subject: Option<String>,
    /// Filter by type
    #[arg(long = "type", value_name = "TYPE", value_parser = one_of::<EventType>(&["instance", "config", "rule", "drain", "cluster"]))]
    event_type: Option<EventType>,
    /// Show only warnings and critical events
    #[arg(long)]
    problems: bool,
    /// End of the time range, in the same form as --since
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<PointInTime>,
    #[command(flatten)]
    period: PeriodArgs,
    #[command(flatten)]
    scope: ScopeArgs,
}

#[derive(Args)]
pub(crate) struct AuditArgs {
    /// Filter by name, address or other words
    query: Option<String>,
    #[command(flatten)]
    period: PeriodArgs,
    #[command(flatten)]
    namespace: ClusterWideArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Args)]
pub(crate) struct AuditWatchArgs {
    /// Start after the entry with this revision; 0 replays all entries
    #[arg(long, value_name = "REVISION")]
    after: Option<i64>,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Args)]
struct PeriodArgs {
    /// Start of the time range: a duration such as 30m or 2d, or a time such as 2026-01-31T08:00:00Z
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<PointInTime>,
    /// Maximum number of rows, up to 1000
    #[arg(long, value_name = "N", default_value_t = 50)]
    limit: u32,
}

#[derive(Args)]
pub(crate) struct MonitorArgs {
    /// Filter by service
    service: Option<String>,
    /// What to group the statistics by
    #[arg(long, default_value = "service", value_parser = one_of::<Grouping>(&["service", "method", "application", "host"]))]
    by: Grouping,
    /// Which side's reports to use. With consumer, the applications shown are the callers
    #[arg(long, value_parser = one_of::<Side>(&["provider", "consumer"]))]
    side: Option<Side>,
    #[command(flatten)]
    period: PeriodArgs,
    #[command(flatten)]
    scope: ScopeArgs,
}

/// Reads a term of the API. `--help` lists the `names`.
pub(super) fn one_of<T>(names: &'static [&'static str]) -> impl TypedValueParser<Value = T>
where
    T: serde::de::DeserializeOwned + Clone + Send + Sync + 'static,
{
    PossibleValuesParser::new(names).try_map(|name| parse_term(&name))
}

impl ScopeArgs {
    /// The namespace filter for a request about `subject`, which may be a service ID.
    pub(super) fn namespace(&self, subject: Option<&str>) -> Result<Option<String>, CommandError> {
        self.all.or(|| self.namespace.of_subject(&self.client, subject))
    }
}

fn search(SearchArgs { query, scope }: SearchArgs) -> Result<(), CommandError> {
    let namespace = scope.namespace(Some(&query))?;
    let found = scope.client.send(&Search {
        q: query,
        namespace: namespace.clone(),
    })?;
    note_if_empty(found.hits.len(), namespace.as_deref());
    let rows = found.hits.iter().map(|hit| {
        let state = hit.state.map(|state| state.to_string());
        row([
            &hit.kind.to_string(),
            &hit.id,
            &state,
            &hit.count,
            &hit.namespace,
            &hit.detail,
        ])
    });
    scope.client.print_rows(
        &found,
        ["KIND", "ID", "STATE", "COUNT", "NAMESPACE", "DETAIL"],
        rows,
        None,
    )
}

pub(super) fn rules(
    client: &OperatorArgs,
    namespace: Option<String>,
    words: Option<String>,
) -> Result<(), CommandError> {
    let list = client.send(&ListRules {
        q: words,
        namespace: namespace.clone(),
        size: Some(MAX_PAGE_SIZE),
        ..ListRules::default()
    })?;
    note_if_empty(list.page.total, namespace.as_deref());
    let rows = list.rules.iter().map(|rule| {
        let ConfigSummary { name, current, .. } = &rule.config;
        row([
            &name.data_id,
            &rule.state.to_string(),
            &rule.services,
            &current.version,
            &current.at,
            &current.user,
            &current.client,
            &name.namespace,
        ])
    });
    let headings = [
        "DATA_ID",
        "STATE",
        "SERVICES",
        "VERSION",
        "UPDATED",
        "USER",
        "CLIENT",
        "NAMESPACE",
    ];
    client.print_rows(&list, headings, rows, Some(list.page.total))
}

fn describe_delivery(delivery: &Delivery) -> String {
    let Delivery {
        notified, within_ms, ..
    } = delivery;
    let text = format!("{notified} of {} within {within_ms} ms", notified + delivery.missed);
    match delivery.late {
        0 => text,
        late => format!("{text}; {late} late: {}", delivery.late_clients.join(", ")),
    }
}

fn events(arguments: EventArgs) -> Result<(), CommandError> {
    let namespace = arguments.scope.namespace(arguments.subject.as_deref())?;
    let client = arguments.scope.client;
    let timeline = client.send(&GetTimeline {
        q: arguments.subject,
        namespace: namespace.clone(),
        event_type: arguments.event_type,
        problems: arguments.problems,
        from: arguments.period.since,
        to: arguments.until,
        size: Some(arguments.period.limit),
        format: None,
    })?;
    note_if_empty(timeline.page.total, namespace.as_deref());
    let rows = timeline.events.iter().map(|event| {
        let (author, namespaces) = match (&event.instance, &event.change) {
            (Some(entry), _) => (
                entry.user.as_ref().or(entry.client.as_ref()),
                vec![entry.namespace.clone()],
            ),
            (_, Some(entry)) => (entry.user.as_ref().or(entry.client.as_ref()), entry.namespaces.clone()),
            _ => (None, Vec::new()),
        };
        row([
            &event.at,
            &event.event_type.to_string(),
            &event.summary,
            &author.cloned(),
            &namespaces,
            &event.delivery.as_ref().map(describe_delivery),
        ])
    });
    let headings = ["TIME", "TYPE", "EVENT", "BY", "NAMESPACE", "DELIVERY"];
    client.print_rows(&timeline, headings, rows, Some(timeline.page.total))?;
    if timeline.events.len() == arguments.period.limit as usize && !client.is_structured() {
        print::note("there may be older events; raise `--limit`, or use `--until`");
    }
    Ok(())
}

fn watch_audit(arguments: &AuditWatchArgs) -> Result<(), CommandError> {
    let query = arguments
        .after
        .map_or_else(String::new, |after| format!("?after={after}"));
    let client = &arguments.client;
    let mut received = Vec::new();
    client.download(&format!("/v1/audit/stream{query}"), |part| {
        received.extend_from_slice(part);
        let complete = received
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |end| end + 1);
        let lines: Vec<u8> = received.drain(..complete).collect();
        let lines = String::from_utf8_lossy(&lines);
        for line in lines.lines().filter(|line| !line.is_empty()) {
            let entry: &RawValue =
                serde_json::from_str(line).map_err(|error| CommandError::new(FailureKind::Failed, error))?;
            client.output().print_item(&entry)?;
        }
        Ok(())
    })?;
    let message = "the server has closed the stream; continue with `--after` and the revision of the last entry";
    Err(CommandError::new(FailureKind::Failed, message))
}

fn audit(
    AuditArgs {
        query,
        period,
        namespace,
        client,
    }: AuditArgs,
) -> Result<(), CommandError> {
    let namespace = namespace.resolve(&client)?;
    let log = client.send(&ListAudit {
        q: query,
        namespace,
        from: period.since,
        size: Some(period.limit),
        ..ListAudit::default()
    })?;
    let rows = log.entries.iter().map(|entry| {
        row([
            &entry.id,
            &entry.at,
            &entry.user,
            &entry.protocol,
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
        "TIME",
        "USER",
        "PROTOCOL",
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
    let top = arguments.scope.client.send(&ListTop {
        by: Some(arguments.by),
        side: arguments.side,
        namespace: arguments.scope.namespace(arguments.service.as_deref())?,
        service: arguments.service,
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
    arguments
        .scope
        .client
        .print_rows(&top, headings, rows, Some(top.page.total))
}

pub(super) fn self_check(client: &OperatorArgs) -> Result<(), CommandError> {
    let report = client.send(&GetSelfCheck {})?;
    let rows = report
        .diagnostics
        .iter()
        .map(|one| row([&one.level.to_string(), &one.subject, &one.summary, &one.hint]));
    client.print_rows(&report, ["LEVEL", "SUBJECT", "MESSAGE", "HINT"], rows, None)?;
    if report
        .diagnostics
        .iter()
        .any(|diagnostic| diagnostic.level == DiagnosticLevel::Danger)
    {
        let message = "clients of other hosts can write rules without a user";
        return Err(CommandError::new(FailureKind::Failed, message));
    }
    Ok(())
}
