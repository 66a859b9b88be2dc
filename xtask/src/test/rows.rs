//! The table of steps. A new step is one new row.

use std::io;

use anyhow::Result;

use super::step::ConcurrencyGroup::{self, Builds, Checks, CrateTests, Product};
use super::{Length, check_directory};
use crate::install;

/// Parts of the test command that can be chosen by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepPart {
    Checks,
    Unit,
    /// Runs only if another step needs it.
    Preparation,
    Interop,
    Deny,
    Fuzz,
    Bench,
}

/// A row of the table: one step, or a rule that creates steps from files of the repository.
pub(super) struct StepRow {
    pub(super) name: &'static str,
    pub(super) part: StepPart,
    /// The shortest form that includes the step.
    pub(super) from: Length,
    /// Steps above this one that must pass first.
    pub(super) needs: &'static [&'static str],
    /// The group of the step, if it does not run alone.
    pub(super) concurrency: Option<ConcurrencyGroup>,
    pub(super) kind: StepKind,
}

pub(super) enum StepKind {
    /// `cargo` with these arguments and variables.
    Cargo(&'static [&'static str], &'static [(&'static str, &'static str)]),
    /// A function that writes its output to the log of the step.
    Call(fn(&mut dyn io::Write) -> Result<()>),
    /// The integration tests that need no peers.
    Integration,
    /// One step for each file of scenarios.
    Scenarios,
    /// One step for each fuzz target.
    FuzzTargets,
}

/// Enables the scenarios that need other products. Every build of the tests has it, so that none is built
/// twice.
pub(super) const PEERS_FEATURE: &str = "orana-tests/peers";

/// All steps, in order.
pub(super) const STEP_ROWS: &[StepRow] = &[
    cargo("format", StepPart::Checks, &["fmt", "--all", "--check"]).group(Builds),
    row("arrows", StepPart::Checks, StepKind::Call(|_| crate::arrows::check())).group(Builds),
    row("names", StepPart::Checks, StepKind::Call(crate::names::check)).group(Builds),
    row(
        "comments",
        StepPart::Checks,
        StepKind::Call(|_| crate::comments::check()),
    )
    .group(Builds),
    // The longest build starts early, so that the others run beside it.
    row("r-nacos", StepPart::Preparation, StepKind::Call(install::rnacos)).group(Builds),
    cargo(
        "lints",
        StepPart::Checks,
        &[
            "clippy",
            "--locked",
            "--workspace",
            "--features",
            PEERS_FEATURE,
            "--all-targets",
            "--",
            "-D",
            "warnings",
        ],
    )
    .group(Checks),
    cargo_with(
        "documents",
        StepPart::Checks,
        // With an example, the dependencies have the same features as in `lints` and are not checked again.
        &[
            "doc",
            "--locked",
            "--workspace",
            "--no-deps",
            "--lib",
            "--bin=xtask",
            "--example=direct",
        ],
        &[("RUSTDOCFLAGS", "-D warnings")],
    )
    .group(Checks),
    cargo(
        "doc tests",
        StepPart::Unit,
        &["test", "--locked", "--workspace", "--features", PEERS_FEATURE, "--doc"],
    )
    .group(Builds),
    // With optimised code, a simulated world takes a tenth of the time.
    simulation("simulation", &[("SEEDS", "100")]).group(Builds),
    simulation("simulation of 10,000 worlds", &[("SEEDS", "10000")]).long(),
    // Tests use the features of the whole workspace. Choosing packages by name would enable other
    // features and rebuild their dependents.
    cargo(
        "unit",
        StepPart::Unit,
        &[
            "test",
            "--locked",
            "--workspace",
            "--features",
            PEERS_FEATURE,
            "--lib",
            "--bins",
            "--no-fail-fast",
            // The step `simulation` runs these tests with optimised code.
            "--",
            "--skip",
            "simulation::",
        ],
    )
    .group(CrateTests),
    row("integration", StepPart::Unit, StepKind::Integration).group(CrateTests),
    row("peers", StepPart::Preparation, StepKind::Call(install::peers)),
    // The binary for the scenarios; `scenarios.rs` has its path.
    cargo(
        "product",
        StepPart::Preparation,
        &["build", "--locked", "--release", "--bins", "-p", "orana-cli"],
    )
    .group(Product),
    cargo(
        "scenarios",
        StepPart::Interop,
        &[
            "test",
            "--locked",
            "--workspace",
            "--features",
            PEERS_FEATURE,
            "--no-run",
        ],
    )
    .group(CrateTests),
    row(
        "check directory",
        StepPart::Checks,
        StepKind::Call(|_| check_directory::prepare()),
    )
    .group(CrateTests),
    row("interop", StepPart::Interop, StepKind::Scenarios).needs(&["peers", "r-nacos", "product"]),
    row("deny", StepPart::Deny, StepKind::Call(install::run_deny)).long(),
    bench(
        "bench zookeeper",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "zookeeper"],
    ),
    bench(
        "bench cluster",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "cluster"],
    ),
    bench(
        "bench clients",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "clients"],
    ),
    bench(
        "bench fleet",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "fleet"],
    ),
    bench(
        "bench storm",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "storm"],
    ),
    bench(
        "bench rpc",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "rpc"],
    ),
    bench(
        "bench registry",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "registry"],
    ),
    bench(
        "bench registries",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "registries"],
    )
    .needs(&["peers", "r-nacos"]),
    bench(
        "bench governance",
        &["run", "--locked", "--quiet", "-p", "xtask", "--", "bench", "governance"],
    ),
    row("fuzz tool", StepPart::Preparation, StepKind::Call(install::fuzz)).long(),
    row("fuzz", StepPart::Fuzz, StepKind::FuzzTargets)
        .needs(&["fuzz tool"])
        .long(),
];

const fn row(name: &'static str, part: StepPart, kind: StepKind) -> StepRow {
    StepRow {
        name,
        part,
        from: Length::Short,
        needs: &[],
        concurrency: None,
        kind,
    }
}

const fn cargo(name: &'static str, part: StepPart, arguments: &'static [&'static str]) -> StepRow {
    row(name, part, StepKind::Cargo(arguments, &[]))
}

const fn cargo_with(
    name: &'static str,
    part: StepPart,
    arguments: &'static [&'static str],
    variables: &'static [(&'static str, &'static str)],
) -> StepRow {
    row(name, part, StepKind::Cargo(arguments, variables))
}

/// A step that runs the simulated clusters of orana-member.
const fn simulation(name: &'static str, variables: &'static [(&'static str, &'static str)]) -> StepRow {
    let arguments = &[
        "test",
        "--locked",
        "--release",
        "-p",
        "orana-member",
        "--lib",
        "simulation",
    ];
    cargo_with(name, StepPart::Unit, arguments, variables)
}

/// A step that runs `cargo xtask bench NAME`.
const fn bench(name: &'static str, arguments: &'static [&'static str]) -> StepRow {
    cargo(name, StepPart::Bench, arguments).needs(&["peers"]).long()
}

impl StepRow {
    /// Limits the step to the long form.
    const fn long(mut self) -> StepRow {
        self.from = Length::Long;
        self
    }

    const fn group(mut self, group: ConcurrencyGroup) -> StepRow {
        self.concurrency = Some(group);
        self
    }

    const fn needs(mut self, needs: &'static [&'static str]) -> StepRow {
        self.needs = needs;
        self
    }
}

/// The rows that `chosen` selects and the rows that they need, in table order.
pub(super) fn with_needs(chosen: impl Fn(&StepRow) -> bool) -> Vec<&'static StepRow> {
    let mut wanted: Vec<bool> = STEP_ROWS.iter().map(chosen).collect();
    // A row can only need rows above it, so one pass from the end is enough.
    for index in (0..STEP_ROWS.len()).rev() {
        if wanted[index] {
            for (above, row) in STEP_ROWS.iter().enumerate().take(index) {
                wanted[above] |= STEP_ROWS[index].needs.contains(&row.name);
            }
        }
    }
    let rows = STEP_ROWS.iter().zip(wanted);
    rows.filter_map(|(row, wanted)| wanted.then_some(row)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_need_is_a_row_above() {
        for (index, row) in STEP_ROWS.iter().enumerate() {
            for need in row.needs {
                assert!(
                    STEP_ROWS.iter().take(index).any(|above| above.name == *need),
                    "{} needs {need}",
                    row.name
                );
            }
        }
    }

    #[test]
    fn what_is_chosen_brings_what_it_needs() {
        let names = |part| -> Vec<_> {
            let rows = with_needs(|row| row.part == part);
            rows.iter().map(|row| row.name).collect()
        };
        assert_eq!(names(StepPart::Fuzz), ["fuzz tool", "fuzz"]);
        assert_eq!(names(StepPart::Deny), ["deny"]);
        assert_eq!(
            names(StepPart::Interop),
            ["r-nacos", "peers", "product", "scenarios", "interop"]
        );
    }

    #[test]
    fn the_long_form_holds_every_step_of_the_short_one() {
        let count = |length| with_needs(|row| row.from <= length).len();
        assert!(count(Length::Short) < count(Length::Long) && count(Length::Long) == STEP_ROWS.len());
    }
}
