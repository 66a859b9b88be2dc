//! `orana service top`: shows call statistics.

use clap::Args;
use orana_api::Side;
use orana_api::monitor::{Grouping, ListTop};

use crate::args::grammar::one_of;
use crate::args::list_args::{PeriodArgs, ScopeArgs};
use crate::failure::CommandError;
use crate::terminal::table_cell::row;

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
