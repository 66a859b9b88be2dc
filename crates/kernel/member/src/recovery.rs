//! Backups, and the ways to continue after a failed disk, a failing command or a permanent loss of quorum.

pub(crate) mod backup;
pub(crate) mod command_position;
pub(crate) mod disk_recovery;
pub(crate) mod restore;
pub(crate) mod skipped_commands;
pub(crate) mod surviving_member;
