//! What a member needs from its process: threads, the clock, memory, task supervision, and a policy for panics.

pub(crate) mod blocking;
pub(crate) mod clock;
pub mod panic_policy;
pub(crate) mod resident_memory;
pub mod simulation;
pub mod supervisor;
