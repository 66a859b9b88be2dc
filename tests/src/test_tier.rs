//! The tiers of the scenarios, and the tier that this process runs.

use std::sync::OnceLock;

/// A group of scenarios that one command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tier {
    /// Tier 1, `cargo test`: needs no other product and no root.
    Basic,
    /// The part of tier 2 that `cargo xtask peers --quick` runs.
    Quick,
    /// The rest of tier 2, `cargo xtask peers`: real clients against the release binary.
    Peers,
    /// Tier 3: disks that fill up or fail.
    Disks,
    /// Tier 3: several hosts, each in a network namespace.
    Namespaces,
    /// Tier 3: further releases of the clients.
    Releases,
    /// Tier 3: the original product in place of Orana, which proves the scenario itself.
    Originals,
    /// Tier 3: servers are killed many times.
    Kills,
    /// Tier 3: scenarios with their full sizes and durations.
    Endurance,
}

static CURRENT: OnceLock<Tier> = OnceLock::new();

impl Tier {
    /// The tier of the running test. A program that is no test behaves like tier 2.
    pub fn current() -> Tier {
        CURRENT.get().copied().unwrap_or(Tier::Peers)
    }

    /// Called by [`tier`](crate::tier) before each scenario.
    ///
    /// # Panics
    /// If this process has run a scenario of another tier. The threads of a scenario could not tell theirs.
    pub fn enter(self) {
        let current = *CURRENT.get_or_init(|| self);
        assert_eq!(
            current, self,
            "one process runs the tests of one tier; use `cargo xtask`"
        );
    }
}
