//! The tiers of the scenarios, and the tier that this process runs.

use std::cell::Cell;
use std::env;
use std::sync::OnceLock;

use anyhow::{Context, Result};

/// A group of scenarios that one command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tier {
    /// Tier 1, `cargo test`: needs no other product and no root.
    Basic,
    /// The part of tier 2 that `cargo xtask interop --quick` runs.
    Quick,
    /// The rest of tier 2, `cargo xtask interop`: real clients against the release binary.
    Interop,
    /// Tier 3: disks that fill up or fail.
    Disks,
    /// Tier 3: several hosts, each in a network namespace.
    Namespaces,
    /// Tier 3: further releases of the clients.
    Releases,
    /// Tier 3: the original product in place of Orana, which proves the scenario itself.
    Upstream,
    /// Tier 3: the Java Nacos server beside Orana, from `NACOS_JAR`.
    Comparison,
    /// Tier 3: Curator's and ZooKeeper's own test suites.
    Suites,
    /// Tier 3: servers are killed many times.
    Kills,
    /// Tier 3: scenarios with their full sizes and durations.
    Endurance,
    /// Tier 3: the archives and packages of a release.
    Packages,
    /// Tier 3: a cluster that mixes this build with the one that froze the formats.
    Upgrades,
}

static CURRENT: OnceLock<Tier> = OnceLock::new();

thread_local! {
    /// The path of the test of this thread, with the name of its crate.
    static TEST_PATH: Cell<Option<&'static str>> = const { Cell::new(None) };
}

impl Tier {
    /// The tier of the running test. A program that is no test behaves like tier 2.
    pub fn current() -> Tier {
        CURRENT.get().copied().unwrap_or(Tier::Interop)
    }

    /// Called by [`tier`](crate::tier) before each scenario, with the path of its test.
    ///
    /// # Panics
    /// If this process has run a scenario of another tier. The threads of a scenario could not tell theirs.
    pub fn enter(self, test_path: &'static str) {
        TEST_PATH.set(Some(test_path));
        let current = *CURRENT.get_or_init(|| self);
        assert_eq!(
            current, self,
            "one process runs the tests of one tier; use `cargo xtask`"
        );
    }
}

/// The name with which the test program selects the running test.
pub(crate) fn test_name() -> Result<&'static str> {
    let path = TEST_PATH.get().context("this thread runs no test with `#[tier]`")?;
    Ok(path.split_once("::").map_or(path, |(_crate, name)| name))
}

/// A number of repetitions, objects or seconds: `full` in the parts `kills` and `endurance`, otherwise `usual`. The
/// environment variable replaces both.
///
/// # Errors
/// If the variable is not a number.
pub fn scenario_size(variable: &str, usual: usize, full: usize) -> Result<usize> {
    if let Ok(text) = env::var(variable) {
        return text
            .parse()
            .with_context(|| format!("{variable} is `{text}`, which is not a number"));
    }
    let is_full = matches!(Tier::current(), Tier::Kills | Tier::Endurance);
    Ok(if is_full { full } else { usual })
}
