//! `orana instance list --suspect` and `orana instance evict`: instances whose clients may be gone.

use clap::Args;
use orana_api::MAX_PAGE_SIZE;
use orana_api::suspects::{ListSuspects, ReleaseSuspects};
use orana_core::NamespaceId;

use crate::args::list_args::ScopeArgs;
use crate::args::namespace_args::describe_namespaces;
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::table_cell::row;

#[derive(Args)]
pub(crate) struct EvictArgs {
    /// Evict only the suspect instances of this service
    #[arg(conflicts_with = "all_namespaces")]
    service: Option<String>,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    #[command(flatten)]
    scope: ScopeArgs,
}

impl EvictArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let namespace = self.scope.namespace(self.service.as_deref())?;
        let namespaces = describe_namespaces(&namespace);
        let response = self.scope.client.send(&ReleaseSuspects {
            service: self.service,
            namespace,
            reason: self.reason,
        })?;
        let summary = match response.released {
            0 => format!("no suspect instances to evict in {namespaces}"),
            1 => format!("evicted 1 suspect instance in {namespaces}"),
            count => format!("evicted {count} suspect instances in {namespaces}"),
        };
        self.scope.client.report(&response, &summary)
    }
}

pub(super) fn list(namespace: Option<NamespaceId>, client: &OperatorArgs) -> Result<(), CommandError> {
    let namespaces = describe_namespaces(&namespace);
    let list = client.send(&ListSuspects {
        namespace,
        size: Some(MAX_PAGE_SIZE),
        ..ListSuspects::default()
    })?;
    if list.suspects.is_empty() {
        return client.report(&list, &format!("there are no suspects in {namespaces}"));
    }
    let rows = list.suspects.iter().map(|suspect| {
        row([
            &suspect.service,
            &suspect.address,
            &suspect.cause.to_string(),
            &suspect.since,
            &suspect.listed,
        ])
    });
    let headings = ["SERVICE", "ADDRESS", "CAUSE", "SINCE", "LISTED"];
    client.print_rows(&list, headings, rows, Some(list.page.total))
}
