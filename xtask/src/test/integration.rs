//! The integration tests of all crates, except those that need real peers. The step names each test,
//! because a run that excludes a package would enable other features and rebuild its dependents.

use std::fs;

use anyhow::{Result, ensure};

use super::rows::PEERS_FEATURE;
use super::step::{Step, StepAction};
use crate::paths;

/// The package whose tests need real peers.
const SCENARIOS: &str = "orana-tests";

/// One step that runs all integration tests.
pub(super) fn step(name: &str, needs: &'static [&'static str]) -> Result<Step> {
    let mut arguments: Vec<String> = [
        "test",
        "--locked",
        "--workspace",
        "--features",
        PEERS_FEATURE,
        "--no-fail-fast",
    ]
    .map(str::to_owned)
    .into();
    for test in tests()? {
        arguments.extend(["--test".to_owned(), test]);
    }
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    Ok(Step::new(name, needs, StepAction::cargo(&arguments)))
}

/// Names of the integration tests, sorted and without duplicates.
fn tests() -> Result<Vec<String>> {
    let scenarios = paths::tests("tests/tests")?;
    let mut tests = Vec::new();
    let mut packages = vec!["orana-cli".to_owned()];
    for group in ["shared", "sdk", "server"] {
        for package in fs::read_dir(paths::repository().join("crates").join(group))? {
            packages.push(format!("{group}/{}", package?.file_name().to_string_lossy()));
        }
    }
    for package in packages {
        for test in paths::tests(&format!("crates/{package}/tests"))? {
            ensure!(
                !scenarios.contains(&test),
                "`{test}` is a test of {package} and of {SCENARIOS}; one of them needs another name"
            );
            tests.push(test);
        }
    }
    tests.sort();
    tests.dedup();
    Ok(tests)
}

#[cfg(test)]
mod tests {
    use super::tests;

    #[test]
    fn each_is_found_and_none_needs_a_peer() {
        let found = tests().unwrap();
        for test in ["golden_urls", "conformance"] {
            assert!(found.iter().any(|found| found == test), "{test}");
        }
        assert!(!found.iter().any(|test| test == "hostile"));
    }
}
