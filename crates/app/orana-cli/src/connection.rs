//! Decides which server a command connects to, and with which certificates and account.

pub(crate) mod contexts;
pub(crate) mod local_member;
pub(crate) mod server_target;
