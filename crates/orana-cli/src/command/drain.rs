//! `orana drain`.

use std::time::{Duration, Instant};

use clap::Args;
use orana_api::drains::{DrainState, DrainStatus, EndDrain, GetDrain, ListDrains, MissingConsumer, StartDrain};
use orana_api::{MAX_PAGE_SIZE, TimeSpan};

use crate::failure::{CommandError, FailureKind};
use crate::grammar::{parse_address, parse_duration};
use crate::namespace_args::NamespaceArgs;
use crate::operator_args::OperatorArgs;
use crate::print;
use crate::table_cell::{Time, row};

const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long the server holds back its answer while it is not safe.
const POLL_TIME: TimeSpan = TimeSpan(Duration::from_secs(1));

#[derive(Args)]
#[command(after_help = "Without -n, the address is drained in all namespaces.")]
pub(crate) struct DrainCommand {
    /// The host or instance. Without it, the drains are listed
    #[arg(value_name = "HOST[:PORT]", value_parser = parse_drain)]
    address: Option<String>,
    /// End the drain after this time, such as 30m
    #[arg(long = "for", value_name = "TIME", requires = "address")]
    duration: Option<TimeSpan>,
    /// End the drain when the process has ended, so that its successor takes calls
    #[arg(long, requires = "address")]
    until_exit: bool,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    /// Return when it is safe to stop the instance
    #[arg(long, requires = "address")]
    wait: bool,
    /// Fail if it is not safe after this time
    #[arg(long, value_name = "TIME", default_value = "300s", value_parser = parse_duration)]
    timeout: Duration,
    /// Also drain the last instance of a service, or an address without instances
    #[arg(long)]
    force: bool,
    /// Bring the address back
    #[arg(long, visible_alias = "undo", requires = "address", conflicts_with_all = ["duration", "wait", "until_exit"])]
    end: bool,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

/// An address, or the id of a drain in one namespace: `ADDRESS@NAMESPACE`.
fn parse_drain(text: &str) -> Result<String, &'static str> {
    match text.split_once('@') {
        Some((address, namespace)) => Ok(format!("{}@{namespace}", parse_address(address)?)),
        None => parse_address(text),
    }
}

impl DrainCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let started = Instant::now();
        let namespace = self.namespace.resolve(&self.client)?;
        let Some(address) = self.address.clone() else {
            return self.list(namespace);
        };
        let reason = self.reason.clone();
        if self.end {
            let ended = self.client.send(&EndDrain {
                address,
                namespace,
                reason,
            })?;
            return self
                .client
                .report(&ended, &format!("the drain of {} has ended", ended.address));
        }
        let mut status = self.client.send(&StartDrain {
            address,
            namespace,
            duration: self.duration,
            until_exit: self.until_exit,
            force: self.force,
            wait: None,
            reason,
        })?;
        if self.wait {
            status = self.wait_until_safe(status, started)?;
        }
        if !status.serves_elsewhere.is_empty() {
            let others = status.serves_elsewhere.join(", ");
            print::note(format_args!("warning: the address still takes calls in {others}"));
        }
        self.client.report(&status, &describe(&status))
    }

    fn list(&self, namespace: Option<String>) -> Result<(), CommandError> {
        let list = self.client.send(&ListDrains {
            namespace,
            size: Some(MAX_PAGE_SIZE),
            ..ListDrains::default()
        })?;
        let rows = list.drains.iter().map(|drain| {
            row([
                &drain.id,
                &drain.services,
                &Time(drain.at),
                &drain.until.map(Time),
                &drain.until_exit,
                &drain.by,
                &drain.namespaces,
                &drain.reason,
            ])
        });
        let headings = [
            "ADDRESS",
            "SERVICES",
            "AT",
            "UNTIL",
            "UNTIL_EXIT",
            "BY",
            "NAMESPACES",
            "REASON",
        ];
        self.client.print_rows(&list, headings, rows, Some(list.page.total))
    }

    /// Prints each change of the progress.
    fn wait_until_safe(&self, mut status: DrainStatus, started: Instant) -> Result<DrainStatus, CommandError> {
        let question = GetDrain {
            address: status.drain.id.clone(),
            namespace: status.drain.namespace.clone(),
            wait: Some(POLL_TIME),
        };
        let mut shown = String::new();
        while !status.safe {
            let progress = describe(&status);
            if started.elapsed() > self.timeout {
                return Err(CommandError::new(FailureKind::Failed, format!("time-out: {progress}")));
            }
            if progress != shown {
                print::note(&progress);
                shown = progress;
            }
            match self.client.send(&question) {
                // The drain is in the log, so it outlasts this member.
                Err(CommandError::Message(FailureKind::Unreachable, _))
                    if started.elapsed() + RETRY_DELAY < self.timeout =>
                {
                    std::thread::sleep(RETRY_DELAY);
                }
                answer => status = answer?,
            }
        }
        Ok(status)
    }
}

fn describe(status: &DrainStatus) -> String {
    let consumers = &status.consumers;
    let verdict = match status.state {
        DrainState::Safe => "safe to stop".to_owned(),
        DrainState::Applying => "consumers are still applying the list".to_owned(),
        DrainState::Telling if consumers.missing.is_empty() => "waiting until its clients must have moved".to_owned(),
        DrainState::Telling => {
            let names: Vec<_> = consumers.missing.iter().map(consumer_name).collect();
            format!("waiting for {}", names.join(", "))
        }
    };
    let calls = status
        .calls_last_minute
        .map_or("unknown".to_owned(), |calls| calls.to_string());
    let silent: String = status
        .silent_members
        .iter()
        .map(|member| format!("member {member} does not answer; "))
        .collect();
    format!(
        "{} is drained: {} of {} consumers have the new list; calls in the last minute: {calls}; {silent}{verdict}",
        status.drain.address, consumers.told, consumers.total
    )
}

fn consumer_name(consumer: &MissingConsumer) -> String {
    let client = format!("{} {}", consumer.frontend, consumer.client);
    match &consumer.application {
        Some(application) => format!("{application} {client}"),
        None => client,
    }
}
