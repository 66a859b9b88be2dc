//! Log format versions, which make rolling upgrades possible.
//!
//! Each member announces [`LATEST`] to its peers. Once all members are connected, the leader activates the lowest
//! announced format with [`CommandAction::UseLogFormat`]. Each command declares the format that it needs, and members
//! do not propose it before that format is active. So the log never has an entry that some member cannot read.

use crate::command::{Command, CommandAction};

/// The format in which a new cluster starts. Every member that can join a cluster supports it.
pub const BASE: u32 = 13;
/// The newest format that this version supports.
pub const LATEST: u32 = BASE;

/// Whether a command that needs the format `needed` may be proposed. `active` returns the cluster's format. It is not
/// called for the base format, so that ordinary writes do not have to lock the state.
pub fn is_usable(needed: u32, active: impl FnOnce() -> u32) -> bool {
    needed <= BASE || needed <= active()
}

impl Command {
    /// The log format that must be active before this command is proposed.
    pub fn needed_log_format(&self) -> u32 {
        // No wildcard: a new action has to declare its format.
        match &self.action {
            CommandAction::Grant { .. }
            | CommandAction::Revoke(_)
            | CommandAction::Write(_)
            | CommandAction::Multi(_)
            | CommandAction::Reap(_)
            | CommandAction::Reject(_)
            | CommandAction::Expire { .. }
            | CommandAction::Attach { .. }
            | CommandAction::GrantWithId { .. }
            | CommandAction::UseLogFormat(_)
            | CommandAction::Register(_)
            | CommandAction::Deregister { .. }
            | CommandAction::WriteRecord(_)
            | CommandAction::ReportHeartbeatStatus { .. }
            | CommandAction::Preserve { .. }
            | CommandAction::Audited(_)
            | CommandAction::SetInstance(_)
            | CommandAction::RemoveDirectory(_)
            | CommandAction::ReportDisconnection
            | CommandAction::Hide { .. }
            | CommandAction::ForgetDeletedConfig(_)
            | CommandAction::ImportStats(_)
            | CommandAction::WriteSiteCopies(_)
            | CommandAction::NoteDeregistration(_)
            | CommandAction::Checkpoint
            | CommandAction::BindPods(_)
            | CommandAction::SetPressureThreshold(_) => BASE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_usable_once_its_format_is_active() {
        for (needed, active, expected) in [
            (BASE, BASE, true),
            (BASE + 1, BASE, false),
            (BASE + 1, BASE + 1, true),
            (BASE + 1, BASE + 2, true),
            (BASE + 2, BASE + 1, false),
        ] {
            assert_eq!(is_usable(needed, || active), expected, "{needed} in {active}");
        }
    }
}
