//! `orana audit`: lists and streams the audit log.

use clap::{Args, Subcommand};
use orana_api::changes::ListAudit;
use serde_json::value::RawValue;

use crate::args::list_args::PeriodArgs;
use crate::args::namespace_args::ClusterWideArgs;
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;

/// The verbs of `orana audit`.
#[derive(Subcommand)]
pub(crate) enum AuditCommand {
    /// List recent audit log entries (the default)
    List(AuditArgs),
    /// Stream new entries, by default as one JSON object per line
    Watch(AuditWatchArgs),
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

impl AuditCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            AuditCommand::List(arguments) => audit(arguments),
            AuditCommand::Watch(arguments) => watch_audit(&arguments),
        }
    }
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
