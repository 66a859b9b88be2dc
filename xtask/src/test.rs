//! `cargo xtask test`: selects the steps, runs them, some of them at the same time, and reports their
//! results.

mod check_directory;
mod fuzz;
mod integration;
mod passed_steps;
mod report;
mod rows;
mod scenarios;
mod step;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Mutex;
use std::thread;

use anyhow::{Result, bail};

use self::passed_steps::PassedSteps;
use self::report::{Report, StepOutcome};
use self::rows::{StepKind, StepPart, StepRow};
use self::step::{ConcurrencyGroup, Step, StepAction};

/// The steps to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selection<'a> {
    /// All steps.
    Everything,
    /// Unit, property and golden tests.
    Unit,
    /// Scenarios against real peers, or one file of them.
    Interop(Option<&'a str>),
    /// Licences, bans and sources of all dependencies.
    Deny,
    /// All fuzz targets, or one of them.
    Fuzz(Option<&'a str>),
    /// All benchmarks, or one of them.
    Bench(Option<&'a str>),
}

/// How thorough the run is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Length {
    /// Required for each change.
    Short,
    /// Required before an issue is closed.
    Long,
}

/// Builds or fuzz targets that run at the same time. A fuzz target or the last crate of a build uses one
/// processor.
const MAX_CONCURRENT_STEPS: usize = 2;
/// Scenario files that run at the same time. They often wait for time-outs, and the test rig limits the
/// number of Java processes.
const MAX_CONCURRENT_SCENARIOS: usize = 3;

impl<'a> Selection<'a> {
    fn selects(self, row: &StepRow, length: Length) -> bool {
        match self {
            Selection::Everything => row.from <= length,
            Selection::Unit => row.part == StepPart::Unit && row.from <= length,
            Selection::Interop(None) => row.part == StepPart::Interop,
            // The step builds this file only, because the other files may not compile during a change.
            Selection::Interop(Some(_)) => matches!(row.kind, StepKind::Scenarios),
            Selection::Deny => row.part == StepPart::Deny,
            Selection::Fuzz(_) => row.part == StepPart::Fuzz,
            Selection::Bench(None) => row.part == StepPart::Bench,
            Selection::Bench(Some(name)) => {
                row.part == StepPart::Bench && row.name.strip_prefix("bench ").is_some_and(|bench| bench == name)
            }
        }
    }

    /// The name of the single file or target, if one was chosen.
    fn named(self) -> Option<&'a str> {
        match self {
            Selection::Interop(name) | Selection::Fuzz(name) => name,
            _ => None,
        }
    }
}

/// Runs the chosen steps and prints their results. The exit code is a failure if a step fails. With
/// `resume`, steps that already passed on this commit are skipped.
pub(crate) fn run(selection: Selection<'_>, length: Length, resume: bool) -> Result<ExitCode> {
    let steps = steps(selection, length)?;
    let full_form = !(scenarios::settings_changed() || fuzz::settings_changed());
    let progress = PassedSteps::begin(length, full_form, resume)?;
    let report = Report::start();
    let failed: Mutex<BTreeSet<String>> = Mutex::default();
    let perform = |step: &Step| {
        let missing = {
            let failed = failed.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
            step.needs.iter().find(|need| failed.contains(**need)).copied()
        };
        let outcome = match missing {
            Some(need) => StepOutcome::not_run(need),
            None if !step.prepares && progress.has_passed(&step.name) => StepOutcome::passed_before(),
            None => step.perform(),
        };
        progress.note(&step.name, outcome.passed());
        if !outcome.passed() {
            failed
                .lock()
                .unwrap_or_else(|poisoned| poisoned.into_inner())
                .insert(step.name.clone());
        }
        report.add(&step.name, outcome);
    };
    let run_group = |concurrency, lanes| {
        let queue = Mutex::new(steps.iter().filter(move |step| step.concurrency == concurrency));
        thread::scope(|scope| {
            for _ in 0..lanes {
                scope.spawn(|| {
                    while let Some(step) = next(&queue) {
                        perform(step);
                    }
                });
            }
        });
    };
    // Builds come first, because later steps need their results.
    run_group(ConcurrencyGroup::Builds, MAX_CONCURRENT_STEPS);
    let run_in_background = |concurrency| {
        if let Err(error) = step::lower_priority() {
            println!("the steps in the background may disturb tests that measure time: {error:#}");
        }
        run_group(concurrency, 1);
    };
    thread::scope(|scope| {
        scope.spawn(|| run_in_background(ConcurrencyGroup::Product));
        run_group(ConcurrencyGroup::CrateTests, 1);
    });
    thread::scope(|scope| {
        scope.spawn(|| run_in_background(ConcurrencyGroup::Checks));
        run_group(ConcurrencyGroup::Nothing, 1);
        run_group(ConcurrencyGroup::Scenarios, MAX_CONCURRENT_SCENARIOS);
        run_group(ConcurrencyGroup::FuzzTargets, MAX_CONCURRENT_STEPS);
    });
    Ok(report.finish())
}

fn next<'a>(queue: &Mutex<impl Iterator<Item = &'a Step>>) -> Option<&'a Step> {
    queue.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).next()
}

/// The steps of the chosen rows and of the rows that they need.
fn steps(selection: Selection<'_>, length: Length) -> Result<Vec<Step>> {
    let mut rows = rows::with_needs(|row| selection.selects(row, length));
    // The build of r-nacos takes minutes. Only the long form and its scenarios use it.
    let uses_rnacos = match selection {
        Selection::Interop(Some(name)) => scenarios::mention(name, "nacos_server"),
        Selection::Bench(_) => true,
        _ => length == Length::Long,
    };
    if !uses_rnacos {
        rows.retain(|row| row.name != "r-nacos");
    }
    if let (Selection::Bench(Some(name)), true) = (selection, rows.is_empty()) {
        bail!("unknown step `bench {name}`; `cargo xtask bench {name}` runs the program in bench/{name}");
    }
    let subject = std::env::var("SUBJECT").ok().filter(|subject| !subject.is_empty());
    let mut steps = Vec::new();
    for row in rows {
        match &row.kind {
            StepKind::Cargo(arguments, variables) => {
                let mut action = StepAction::cargo(arguments).with(variables);
                if row.concurrency == Some(ConcurrencyGroup::Checks) {
                    action = action.with(&[("CARGO_TARGET_DIR", &check_directory::path().to_string_lossy())]);
                }
                steps.push(Step::new(row.name, row.needs, action));
            }
            StepKind::Call(function) => steps.push(Step::new(row.name, row.needs, StepAction::Call(*function))),
            StepKind::Integration => steps.push(integration::step(row.name, row.needs)?),
            StepKind::Scenarios => steps.extend(scenarios::steps(
                row.needs,
                selection.named(),
                subject.as_deref(),
                length,
            )?),
            StepKind::FuzzTargets => steps.extend(fuzz::steps(row.needs, selection.named())?),
        }
        if row.part == StepPart::Preparation
            && let Some(step) = steps.last_mut()
        {
            step.prepares = true;
        }
        if let Some(concurrency) = row.concurrency
            && let Some(step) = steps.pop()
        {
            steps.push(step.concurrency(concurrency));
        }
    }
    Ok(steps)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(selection: Selection<'_>, length: Length) -> Result<Vec<String>> {
        Ok(steps(selection, length)?.into_iter().map(|step| step.name).collect())
    }

    #[test]
    fn parts_of_the_long_form_can_be_run_by_themselves() {
        let only = |selection| names(selection, Length::Long).unwrap();
        assert_eq!(only(Selection::Fuzz(Some("request"))), ["fuzz tool", "fuzz request"]);
        assert_eq!(only(Selection::Bench(Some("zookeeper"))), ["peers", "bench zookeeper"]);
        assert_eq!(
            only(Selection::Interop(Some("rig"))),
            ["peers", "product", "rig (orana)", "rig (zookeeper)"]
        );
        assert_eq!(
            names(Selection::Interop(Some("registry_nacos")), Length::Short).unwrap(),
            ["r-nacos", "peers", "product", "registry_nacos (orana)"]
        );
        assert!(names(Selection::Bench(Some("nothing")), Length::Long).is_err());
        assert!(names(Selection::Fuzz(Some("nothing")), Length::Long).is_err());
    }

    #[test]
    fn all_parts_together_are_the_long_form() {
        let mut parts = BTreeSet::new();
        for selection in [
            Selection::Unit,
            Selection::Interop(None),
            Selection::Deny,
            Selection::Fuzz(None),
            Selection::Bench(None),
        ] {
            parts.extend(names(selection, Length::Long).unwrap());
        }
        let all = names(Selection::Everything, Length::Long).unwrap();
        let rest: Vec<_> = all.iter().filter(|name| !parts.contains(*name)).collect();
        let checks = [
            "format",
            "arrows",
            "names",
            "comments",
            "lints",
            "documents",
            "check directory",
        ];
        assert_eq!(rest, checks);
    }
}
