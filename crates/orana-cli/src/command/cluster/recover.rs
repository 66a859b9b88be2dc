//! `orana cluster recover`: starts a new cluster from the data of one member, after the majority was lost for
//! good. It needs no running server.

use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;

use clap::Args;
use orana_server::{RecoveryError, SurvivingMember, SurvivorReport};

use super::super::restore::format_time;
use crate::failure::{CommandError, FailureKind};
use crate::print;

/// The arguments of `orana cluster recover`.
#[derive(Args)]
pub(super) struct RecoverCommand {
    /// Data directory of the surviving member
    #[arg(long, value_name = "DIR", env = "ORANA_DATA")]
    data: PathBuf,
    /// Skip the confirmation prompt
    #[arg(long)]
    yes: bool,
}

impl RecoverCommand {
    pub(super) fn run(&self) -> Result<(), CommandError> {
        let failure = |error: RecoveryError| CommandError::new(FailureKind::Failed, error);
        super::super::keep_new_files_private();
        let member = SurvivingMember::open(&self.data).map_err(failure)?;
        let report = member.report();
        self.print_report(&report)?;
        if !self.yes && !confirm()? {
            let message = "nothing was changed; add `--yes` to start the new cluster without confirmation";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        let cluster = member.start_new_cluster().map_err(failure)?;
        print::text(&format!(
            "Member {} is the only one of the new cluster {cluster}\n\n\
             1. Start it with the same settings as before. Clients continue their sessions.\n\
             2. Move the data directories of all other members away, and start these servers as before. They join \
             the new cluster.",
            report.member
        ))
    }

    fn print_report(&self, report: &SurvivorReport) -> Result<(), CommandError> {
        let rows = report.members.iter().map(|member| {
            [
                member.member.to_string(),
                member.addresses.peer.clone(),
                if member.is_voter { "yes" } else { "no" }.to_owned(),
                if member.member == report.member {
                    "this member"
                } else {
                    "lost"
                }
                .to_owned(),
            ]
        });
        print::table(&["MEMBER", "ADDRESS", "VOTE", "STATE"], &rows.collect::<Vec<_>>())?;
        print::text(&format!(
            "\nLast log entry: term {}, index {}. Last change: {}. Content: {} nodes, {} sessions.\n\n\
             - Writes are lost if only the other members have received them.\n\
             - If another member survives, run this command there, too, without `--yes`. Continue with the member \
             whose last log entry has the highest term, and among these the highest index.\n\
             - The other members must never run with their current data again: a majority of them would continue \
             the earlier cluster beside the new one.\n\
             - Copy `{}` first if you may need its current content.\n\n",
            report.last_term,
            report.last_index,
            format_time(report.last_change),
            report.state.nodes,
            report.state.leases,
            self.data.display(),
        ))
    }
}

/// Asks on a terminal. Without one, the answer is no.
fn confirm() -> Result<bool, CommandError> {
    if !io::stdin().is_terminal() {
        return Ok(false);
    }
    let mut output = io::stdout().lock();
    write!(output, "Start a new cluster from this data? Type `yes`: ")?;
    output.flush()?;
    let mut response = String::new();
    io::stdin().read_line(&mut response)?;
    Ok(response.trim() == "yes")
}
