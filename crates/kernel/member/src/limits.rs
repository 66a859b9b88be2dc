//! Limits that keep a member within its disk and its memory.

pub(crate) mod disk_reserve;
pub(crate) mod state_limit;
pub(crate) mod subscription_budget;
