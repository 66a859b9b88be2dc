//! `orana undo`: reverts a change to configs or rules.

use clap::Args;
use orana_api::changes::UndoChange;

use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::change_report::report;
use crate::terminal::confirmation::ConfirmationArgs;

#[derive(Args)]
pub(crate) struct UndoCommand {
    /// Change ID, as printed by the original command or by `orana audit`
    id: String,
    /// Preview the effect on live instances without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    #[command(flatten)]
    confirmation: ConfirmationArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

impl UndoCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let request = UndoChange {
            id: self.id,
            dry_run: self.dry_run,
            reason: self.reason,
        };
        if !request.dry_run {
            let dry_run = UndoChange {
                dry_run: true,
                ..request.clone()
            };
            self.confirmation.ask_if_risky(|| self.client.send(&dry_run))?;
        }
        report(&self.client, &self.client.send(&request)?, "published")
    }
}
