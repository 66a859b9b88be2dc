//! `orana suspects`.

use clap::{Args, Subcommand};
use orana_api::MAX_PAGE_SIZE;
use orana_api::suspects::{ListSuspects, ReleaseSuspects};

use crate::failure::CommandError;
use crate::namespace_args::NamespaceArgs;
use crate::operator_args::OperatorArgs;
use crate::table_cell::{Time, row};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct SuspectsCommand {
    #[command(subcommand)]
    action: Option<SuspectsAction>,
    #[command(flatten)]
    scope: SuspectsScope,
}

#[derive(Args)]
struct SuspectsScope {
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum SuspectsAction {
    /// End the hold: take the suspects out of the lists now
    Release {
        /// Only the suspects of this service
        service: Option<String>,
        /// Reason for the audit log
        #[arg(long)]
        reason: Option<String>,
        #[command(flatten)]
        scope: SuspectsScope,
    },
}

impl SuspectsCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let Some(SuspectsAction::Release { service, reason, scope }) = self.action else {
            return list(self.scope);
        };
        let answer = scope.client.send(&ReleaseSuspects {
            service,
            namespace: scope.namespace.resolve(&scope.client)?,
            reason,
        })?;
        let summary = match answer.released {
            0 => "no suspect is listed".to_owned(),
            1 => "1 suspect has left the lists".to_owned(),
            count => format!("{count} suspects have left the lists"),
        };
        scope.client.report(&answer, &summary)
    }
}

fn list(scope: SuspectsScope) -> Result<(), CommandError> {
    let list = scope.client.send(&ListSuspects {
        namespace: scope.namespace.resolve(&scope.client)?,
        size: Some(MAX_PAGE_SIZE),
        ..ListSuspects::default()
    })?;
    if list.suspects.is_empty() {
        return scope.client.report(&list, "there are no suspects");
    }
    let rows = list.suspects.iter().map(|suspect| {
        row([
            &suspect.service,
            &suspect.address,
            &suspect.cause.to_string(),
            &Time(suspect.since),
            &suspect.listed,
        ])
    });
    let headings = ["SERVICE", "ADDRESS", "CAUSE", "SINCE", "LISTED"];
    scope.client.print_rows(&list, headings, rows, Some(list.page.total))
}
