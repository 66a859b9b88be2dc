//! Property tests with random histories. They compare the state with a simple model, with the state
//! restored from a snapshot or a replay, and with states decoded from corrupted snapshots. A failure prints
//! the shortest script that reproduces it. `PROPTEST_CASES=10000` runs more cases.

mod compare;
mod corruption;
mod history;
mod interpreter;
mod naive;
mod rules;
mod script;
mod snapshot;

use proptest::test_runner::Config;

/// Number of cases, unless `PROPTEST_CASES` is set. Failures are not saved to a file, because they print
/// their script.
fn cases(cases: u32) -> Config {
    let wanted = std::env::var("PROPTEST_CASES")
        .ok()
        .and_then(|number| number.parse().ok());
    Config {
        cases: wanted.unwrap_or(cases),
        failure_persistence: None,
        ..Config::default()
    }
}
