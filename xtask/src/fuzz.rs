//! Runs the fuzz targets, one after the other.

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::cargo_command::run;
use crate::{install, paths};

/// Crates with fuzz targets. The names of the targets are unique over all of them.
const CRATES: [&str; 3] = [
    "crates/kernel/state/fuzz",
    "crates/shared/orana-wire/fuzz",
    "crates/sdk/orana-discovery/fuzz",
];
const DEFAULT_SECONDS: u64 = 300;
/// An input of 16 KiB may take one second, with all instrumentation, and 64 MiB at once.
const COST_LIMITS: [&str; 3] = ["-max_len=16384", "-timeout=1", "-malloc_limit_mb=64"];

/// Runs the targets with `topic` in their names, or all.
pub(crate) fn run_targets(topic: Option<&str>) -> Result<()> {
    let seconds = match std::env::var("FUZZ_SECONDS") {
        Ok(text) => text
            .parse()
            .with_context(|| format!("FUZZ_SECONDS is `{text}`, which is not a number"))?,
        Err(_) => DEFAULT_SECONDS,
    };
    install::tool("cargo-fuzz")?;
    let mut count = 0;
    for directory in CRATES {
        for entry in fs::read_dir(paths::repository().join(directory).join("fuzz_targets"))? {
            let file = entry?.file_name();
            let Some(target) = file.to_str().and_then(|name| name.strip_suffix(".rs")) else {
                continue;
            };
            if topic.is_none_or(|topic| target.contains(topic)) {
                run_target(directory, target, seconds)?;
                count += 1;
            }
        }
    }
    ensure!(
        count > 0,
        "no fuzz target has this name; see `fuzz_targets` in {CRATES:?}"
    );
    println!("{count} fuzz targets have found nothing in {seconds} s each");
    Ok(())
}

fn run_target(directory: &str, target: &str, seconds: u64) -> Result<()> {
    // The fuzzer writes new inputs to the first folder, so that the seeds in the repository do not change.
    let corpus = paths::built("corpus").join(target);
    fs::create_dir_all(&corpus)?;
    let mut fuzz = install::tool_command("cargo-fuzz");
    fuzz.args(["run", "--fuzz-dir", directory, target])
        .arg(corpus)
        .arg(format!("{directory}/seeds/{target}"))
        .args(["--", &format!("-max_total_time={seconds}")])
        .args(COST_LIMITS)
        // cargo-fuzz passes unstable compiler options.
        .env("RUSTC_BOOTSTRAP", "1")
        // With this check, variables are on the heap. The Hessian decoder compares their addresses to limit the
        // stack that it uses.
        .env("ASAN_OPTIONS", "detect_stack_use_after_return=0");
    run(&mut fuzz)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_has_seeds() {
        for directory in CRATES.map(|directory| paths::repository().join(directory)) {
            for entry in fs::read_dir(directory.join("fuzz_targets")).unwrap() {
                let seeds = directory.join("seeds").join(entry.unwrap().path().file_stem().unwrap());
                assert!(seeds.is_dir(), "add at least one input to {}", seeds.display());
            }
        }
    }
}
