//! `orana event`: shows the timeline.

use clap::{Args, Subcommand};
use orana_api::PointInTime;
use orana_api::timeline::{Delivery, EventType, GetTimeline};

use crate::args::grammar::{one_of, parse_time};
use crate::args::list_args::{PeriodArgs, ScopeArgs};
use crate::args::namespace_args::note_if_empty;
use crate::failure::CommandError;
use crate::terminal::print;
use crate::terminal::table_cell::row;

/// The verbs of `orana event`.
#[derive(Subcommand)]
pub(crate) enum EventCommand {
    /// List recent events (the default)
    List(EventArgs),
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

impl EventCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            EventCommand::List(arguments) => events(arguments),
        }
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
    note_if_empty(timeline.page.total, namespace.as_ref());
    for member in &timeline.unresponsive_members {
        print::note(format_args!(
            "{member} is not responding, so its own events and its clients' deliveries are missing"
        ));
    }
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
