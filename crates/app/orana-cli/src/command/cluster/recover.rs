//! `orana cluster recover`: starts a new cluster from the data of one member, after quorum was lost for good. It needs
//! no running server.

use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;

use clap::Args;
use orana_core::Timestamp;
use orana_server::{RecoveryError, SurvivingMember, SurvivorReport};
use serde::Serialize;

use crate::args::output_args::OutputArgs;
use crate::command::backup::restore::{EXPIRY_WARNING, format_time};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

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

/// The result for `-o json|yaml`.
#[derive(Serialize)]
struct RecoverySummary {
    member: String,
    /// The peer addresses of all other members.
    lost_members: Vec<String>,
    last_term: u64,
    last_index: u64,
    /// In milliseconds since 1970.
    last_change: Timestamp,
    nodes: usize,
    sessions: usize,
    /// `None` if nothing was changed.
    new_cluster: Option<String>,
}

impl RecoverySummary {
    fn new(report: &SurvivorReport, new_cluster: Option<String>) -> RecoverySummary {
        let lost = report.members.iter().filter(|other| other.member != report.member);
        RecoverySummary {
            member: report.member.to_string(),
            lost_members: lost.map(|other| other.addresses.peer.clone()).collect(),
            last_term: report.last_term,
            last_index: report.last_index,
            last_change: report.last_change,
            nodes: report.state.nodes,
            sessions: report.state.leases,
            new_cluster,
        }
    }
}

impl RecoverCommand {
    pub(super) fn run(&self, output: OutputArgs) -> Result<(), CommandError> {
        let failure = |error: RecoveryError| CommandError::new(FailureKind::Failed, error);
        super::super::keep_new_files_private();
        let member = SurvivingMember::open(&self.data).map_err(failure)?;
        let report = member.report();
        // A prompt would corrupt the document, so structured output requires `--yes`.
        let is_confirmed = if output.is_structured() {
            self.yes
        } else {
            self.print_report(&report)?;
            self.yes || confirm()?
        };
        if !is_confirmed {
            if output.is_structured() {
                output.print(&RecoverySummary::new(&report, None))?;
            }
            let message = "nothing was changed; add `--yes` to start the new cluster without confirmation";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        let cluster = member.start_new_cluster().map_err(failure)?;
        if output.is_structured() {
            return output.print(&RecoverySummary::new(&report, Some(cluster.to_string())));
        }
        print::text(&format!(
            "Member {} is the only one of the new cluster {cluster}\n\n\
             1. Start it with the same settings as before.\n\
             2. Move the data directories of all other members away, and start these servers as before. They join \
             the new cluster.\n\n{}",
            report.member, EXPIRY_WARNING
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
        print::table(&["MEMBER", "ADDRESS", "VOTER", "STATE"], &rows.collect::<Vec<_>>())?;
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
