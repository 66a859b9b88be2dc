//! The fuzz targets as steps.

use anyhow::{Result, bail};

use super::step::{ConcurrencyGroup, Step, StepAction};
use crate::paths;

/// Crates with fuzz targets. Target names are unique over all crates.
const DIRS: [&str; 2] = ["crates/shared/orana-wire/fuzz", "crates/sdk/orana-discovery/fuzz"];
/// Seconds for each target, unless `FUZZ_SECONDS` is set.
const SECONDS: u64 = 300;
const SECONDS_VARIABLE: &str = "FUZZ_SECONDS";

/// Whether `FUZZ_SECONDS` is set.
pub(super) fn settings_changed() -> bool {
    std::env::var_os(SECONDS_VARIABLE).is_some()
}

/// One step for each target, or for the named one. A target uses one processor, so two run at the same
/// time.
pub(super) fn steps(needs: &'static [&'static str], named: Option<&str>) -> Result<Vec<Step>> {
    let mut targets = Vec::new();
    for dir in DIRS {
        let found = paths::rust_files(&format!("{dir}/fuzz_targets"))?;
        if found.is_empty() {
            bail!("no fuzz targets found in {dir}");
        }
        targets.extend(found.into_iter().map(|target| (dir, target)));
    }
    if let Some(name) = named {
        if !targets.iter().any(|(_, target)| target == name) {
            let known: Vec<_> = targets.iter().map(|(_, target)| target.as_str()).collect();
            bail!("unknown fuzz target `{name}`; known: `{}`", known.join("`, `"));
        }
        targets.retain(|(_, target)| target == name);
    }
    let seconds = match std::env::var(SECONDS_VARIABLE) {
        Ok(text) => match text.parse() {
            Ok(seconds) => seconds,
            Err(_) => bail!("{SECONDS_VARIABLE} is `{text}`, which is not a number"),
        },
        Err(_) => SECONDS,
    };
    targets
        .iter()
        .map(|(dir, target)| step(needs, dir, target, seconds))
        .collect()
}

fn step(needs: &'static [&'static str], dir: &str, target: &str, seconds: u64) -> Result<Step> {
    // The fuzzer writes new inputs to the first folder, so that the seeds in the repository do not
    // change.
    let found = paths::written(&format!("corpus/{target}"))?;
    let found = found.to_string_lossy();
    let seeds = format!("{dir}/seeds/{target}");
    let limit = format!("-max_total_time={seconds}");
    let work = StepAction::cargo(&["fuzz", "run", "--fuzz-dir", dir, target, &found, &seeds, "--", &limit]).with(&[
        // cargo-fuzz passes unstable compiler options.
        ("RUSTC_BOOTSTRAP", "1"),
        // With this check, variables are on the heap. The Hessian decoder compares their addresses to
        // limit the stack that it uses.
        ("ASAN_OPTIONS", "detect_stack_use_after_return=0"),
    ]);
    Ok(Step::new(&format!("fuzz {target}"), needs, work).concurrency(ConcurrencyGroup::FuzzTargets))
}
