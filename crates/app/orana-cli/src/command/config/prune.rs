//! `orana config prune`: deletes the Dubbo metadata revisions that no instance uses. The server selects them.

use clap::Args;
use orana_api::TimeSpan;
use orana_api::configs::DeleteConfigs;
use orana_core::NamespaceId;

use super::write::ChangeArgs;
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::print;

#[derive(Args)]
pub(super) struct PruneArgs {
    /// Keep revisions that were published more recently than this
    #[arg(long, value_name = "TIME", default_value = "1d")]
    older_than: TimeSpan,
    #[command(flatten)]
    change: ChangeArgs,
}

impl PruneArgs {
    pub(super) fn run(self, client: &OperatorArgs, namespace: &NamespaceId) -> Result<(), CommandError> {
        let request = DeleteConfigs {
            namespace: namespace.to_owned(),
            configs: Vec::new(),
            unused_revisions_older_than: Some(self.older_than),
            dry_run: self.change.dry_run,
            reason: self.change.reason,
        };
        if !request.dry_run {
            let risk = format!("this deletes the unused Dubbo metadata revisions in namespace `{namespace}`");
            self.change.confirmation.ask(&risk)?;
        }
        let mut names = Vec::new();
        // One change has a limited size, so a large backlog takes several.
        loop {
            let writes = client.send(&request)?.writes;
            let is_last = request.dry_run || writes.is_empty();
            names.extend(writes.into_iter().map(|write| write.name));
            if is_last {
                break;
            }
        }
        if !client.is_structured() {
            for name in &names {
                print::text(&format!("{}/{}", name.group, name.data_id))?;
            }
        }
        let outcome = if request.dry_run { "would delete" } else { "deleted" };
        client.report(&names, &format!("{outcome} {} in namespace `{namespace}`", names.len()))
    }
}
