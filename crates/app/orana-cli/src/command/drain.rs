//! `orana drain`.

mod progress;

use std::time::{Duration, Instant};

use clap::{ArgGroup, Args};
use orana_api::drains::{
    DrainPreview, DrainState, DrainStatus, EndDrain, GetDrain, ListDrains, PreviewDrain, StartDrain,
};
use orana_api::site_drains::{PreviewSiteDrain, StartSiteDrain, WHOLE_SITE};
use orana_api::sites::ListSites;
use orana_api::{Endpoint, MAX_PAGE_SIZE, TimeSpan};
use orana_core::NamespaceId;

use self::progress::{describe, subject, warnings};
use crate::args::grammar::{parse_address, parse_duration};
use crate::args::namespace_args::{ClusterWideArgs, describe_namespaces};
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::row;

/// How long the server holds back its answer while it is not safe.
const POLL_TIME: TimeSpan = TimeSpan(Duration::from_secs(1));

#[derive(Args)]
#[command(after_help = "Without -n, the address is drained in all namespaces, regardless of the context's namespace.")]
#[command(group(ArgGroup::new("drained").args(["address", "site"])))]
pub(crate) struct DrainCommand {
    /// Host or instance to drain. If omitted, list the active drains
    #[arg(value_name = "HOST[:PORT]", value_parser = parse_drain)]
    address: Option<String>,
    /// Drain the whole site for maintenance. The server must belong to this site
    #[arg(long, value_name = "NAME", conflicts_with = "until_exit")]
    site: Option<String>,
    /// End the drain after this time, such as 30m
    #[arg(long = "for", value_name = "TIME", requires = "drained")]
    duration: Option<TimeSpan>,
    /// End the drain when the process exits, so that its replacement receives traffic
    #[arg(long, requires = "address")]
    until_exit: bool,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    /// Wait until it is safe to stop the instance
    #[arg(long, requires = "drained")]
    wait: bool,
    /// Fail if an unreachable member or site leaves the drain unverified
    #[arg(long, requires = "wait")]
    strict: bool,
    /// Maximum time to wait
    #[arg(long, value_name = "TIME", default_value = "300s", value_parser = parse_duration)]
    timeout: Duration,
    /// Allow draining the last instance of a service, or an address without instances
    #[arg(long)]
    force: bool,
    /// Preview how many instances each service would keep, and which site would take over
    #[arg(long, requires = "drained", conflicts_with_all = ["end", "wait"])]
    dry_run: bool,
    /// End the drain and put the address or site back in service
    #[arg(long, requires = "drained", conflicts_with_all = ["duration", "wait", "until_exit"])]
    end: bool,
    #[command(flatten)]
    namespace: ClusterWideArgs,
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
        if self.site.is_some() && self.namespace.is_given() {
            let message = "`--site` drains all namespaces; omit `-n`";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        let namespace = self.namespace.resolve(&self.client)?;
        let reason = self.reason.clone();
        let mut status = match (self.site.clone(), self.address.clone()) {
            (None, None) => return self.list(namespace),
            (Some(name), _) if self.end => return self.end_site_drain(&name),
            (Some(name), _) if self.dry_run => {
                return self.print_preview(&self.client.send(&PreviewSiteDrain { name })?);
            }
            (Some(name), _) => self.send(
                started,
                &StartSiteDrain {
                    name,
                    duration: self.duration,
                    force: self.force,
                    wait: None,
                    reason,
                },
            )?,
            (None, Some(address)) if self.end => return self.end_drain(&address, None, namespace),
            (None, Some(addresses)) if self.dry_run => {
                return self.print_preview(&self.client.send(&PreviewDrain { addresses, namespace })?);
            }
            (None, Some(address)) => self.send(
                started,
                &StartDrain {
                    address,
                    namespace,
                    duration: self.duration,
                    until_exit: self.until_exit,
                    force: self.force,
                    wait: None,
                    reason,
                },
            )?,
        };
        if self.wait {
            status = self.wait_until_safe(status, started)?;
        }
        for warning in warnings(&status) {
            print::note(format_args!("warning: {warning}"));
        }
        if self.strict && status.state == DrainState::Unverified {
            return Err(CommandError::new(FailureKind::Failed, describe(&status)));
        }
        self.client.report(&status, &describe(&status))
    }

    /// `name` stands for the drain in the message; by default its address.
    fn end_drain(
        &self,
        address: &str,
        name: Option<String>,
        namespace: Option<NamespaceId>,
    ) -> Result<(), CommandError> {
        let ended = self.client.send(&EndDrain {
            address: address.to_owned(),
            namespace,
            reason: self.reason.clone(),
        })?;
        let namespaces = describe_namespaces(&ended.namespace);
        let name = name.as_deref().unwrap_or(&ended.address);
        self.client
            .report(&ended, &format!("the drain of {name} has ended in {namespaces}"))
    }

    /// The id of this drain is the same at each site, so the name must be checked first.
    fn end_site_drain(&self, name: &str) -> Result<(), CommandError> {
        let own = self.client.send(&ListSites {})?.site;
        if let Some(own) = own.filter(|own| own != name) {
            let message = format!(
                "this server belongs to the site `{own}`; specify a server of `{name}` with `--context` or `--server`"
            );
            return Err(CommandError::new(FailureKind::Failed, message));
        }
        self.end_drain(WHOLE_SITE, Some(format!("site {name}")), None)
    }

    fn print_preview(&self, preview: &DrainPreview) -> Result<(), CommandError> {
        let rows = preview.services.iter().map(|service| {
            row([
                &service.id,
                &service.serving,
                &service.remaining,
                &service.taken_over_by,
                &service.needs_force,
            ])
        });
        let headings = ["SERVICE", "SERVING", "REMAINING", "FAILOVER_SITES", "NEEDS_FORCE"];
        self.client.print_rows(preview, headings, rows, None)
    }

    fn list(&self, namespace: Option<NamespaceId>) -> Result<(), CommandError> {
        let list = self.client.send(&ListDrains {
            namespace,
            size: Some(MAX_PAGE_SIZE),
            ..ListDrains::default()
        })?;
        let rows = list.drains.iter().map(|drain| {
            let name = match drain.whole_site {
                Some(_) => subject(drain),
                None => drain.id.clone(),
            };
            row([
                &name,
                &drain.services,
                &drain.at,
                &drain.until,
                &drain.until_exit,
                &drain.by,
                &drain.namespaces,
                &drain.reason,
            ])
        });
        let headings = [
            "ADDRESS",
            "SERVICES",
            "STARTED",
            "UNTIL",
            "UNTIL_EXIT",
            "USER",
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
        while !status.state.is_finished() {
            let progress = describe(&status);
            if started.elapsed() > self.timeout {
                return Err(CommandError::new(FailureKind::Failed, format!("timeout: {progress}")));
            }
            if progress != shown {
                print::note(&progress);
                shown = progress;
            }
            status = self.send(started, &question)?;
        }
        Ok(status)
    }

    /// With `--wait`, retries until the timeout while members restart. A drain is in the log, so it outlasts any member,
    /// and starting it again changes nothing.
    fn send<R: Endpoint>(&self, started: Instant, request: &R) -> Result<R::Response, CommandError> {
        if !self.wait {
            return self.client.send(request);
        }
        self.client.send_until(started + self.timeout, request)
    }
}
