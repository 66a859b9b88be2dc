//! The seeds that every change must pass. `cargo test` runs a few, and `.ci/run` also the ignored ones.

use std::process::Command;

/// Runs the simulator, and returns its output if it succeeds.
fn simulate(arguments: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_orana-simulation"))
        .args(arguments.split(' '))
        .output()
        .unwrap();
    let report = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "{report}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    report
}

#[test]
fn the_guarantees_hold() {
    simulate("--from 0 --count 6");
}

#[test]
#[ignore = "takes minutes; run `cargo test --test seeds -- --ignored`"]
fn a_hostile_account_disturbs_nobody() {
    simulate("--from 0 --count 2 --hostile");
}

#[test]
#[ignore = "takes minutes; run `cargo test --test seeds -- --ignored`"]
fn rollouts_and_the_readiness_gate_keep_their_promises() {
    simulate("--from 0 --count 3 --rollouts");
}

#[test]
#[ignore = "takes minutes; run `cargo test --test seeds -- --ignored`"]
fn lists_follow_pods() {
    simulate("--from 0 --count 4 --pods");
}

#[test]
fn a_seed_determines_its_history_even_with_logs() {
    let (quiet, verbose) = (simulate("--seed 4"), simulate("--seed 4 --verbose"));
    assert_eq!(quiet.lines().last(), verbose.lines().last());
}

#[test]
#[ignore = "takes minutes; run `cargo test --test seeds -- --ignored`"]
fn planted_bugs_are_caught() {
    print!("{}", simulate("--planted-bugs"));
}
