//! Calls between Rust and Dubbo Java 3.3.6, Dubbo Java 2.7.23 and dubbo-go in both directions: all types,
//! outcomes, attachments, one-way calls, timeouts and generic calls. The consumer checks every result.

use std::path::PathBuf;

use anyhow::ensure;
use orana_tests::{
    run_scenario,
    sdk::programs::{BuiltBinary, MatrixCell, ProgramKind},
    tier,
};

/// Number of cases of each consumer. `ProgramKind::Go` as provider supports only a part of them.
const RUST_CASES: usize = 439;
const RUST_CASES_WITH_GO: usize = 131;
const JAVA_CASES: usize = 442;
const GO_CASES: usize = 65;

/// The cases with JSON results, which Dubbo 2.7 does not support as a provider.
const JSON_CASES: usize = 3;

/// Over Triple, Dubbo supports only ASCII in text attachments.
const NOT_OVER_TRIPLE: &[&str] = &["attachments.unicode"];

#[tier(quick, upstream)]
fn rust_calls_dubbo_33() {
    check_calls("dubbo", ProgramKind::Java33, ProgramKind::Rust, &[], RUST_CASES);
}

#[tier(quick, upstream)]
fn dubbo_33_calls_rust() {
    check_calls("dubbo", ProgramKind::Rust, ProgramKind::Java33, &[], JAVA_CASES);
}

#[tier(releases, upstream)]
fn rust_calls_dubbo_27() {
    check_calls(
        "dubbo",
        ProgramKind::Java27,
        ProgramKind::Rust,
        &["json"],
        RUST_CASES - JSON_CASES,
    );
}

#[tier(releases, upstream)]
fn dubbo_27_calls_rust() {
    check_calls("dubbo", ProgramKind::Rust, ProgramKind::Java27, &[], JAVA_CASES);
}

#[tier(quick, upstream)]
fn rust_calls_dubbo_33_over_triple() {
    check_calls(
        "tri",
        ProgramKind::Java33,
        ProgramKind::Rust,
        NOT_OVER_TRIPLE,
        RUST_CASES - 1,
    );
}

#[tier(quick, upstream)]
fn dubbo_33_calls_rust_over_triple() {
    check_calls(
        "tri",
        ProgramKind::Rust,
        ProgramKind::Java33,
        NOT_OVER_TRIPLE,
        JAVA_CASES - 1,
    );
}

#[tier(interop, upstream)]
fn rust_calls_rust() {
    check_calls("dubbo", ProgramKind::Rust, ProgramKind::Rust, &[], RUST_CASES);
}

#[tier(interop, upstream)]
fn rust_calls_dubbo_go() {
    check_calls("dubbo", ProgramKind::Go, ProgramKind::Rust, &[], RUST_CASES_WITH_GO);
}

#[tier(interop, upstream)]
fn dubbo_go_calls_rust() {
    check_calls("dubbo", ProgramKind::Rust, ProgramKind::Go, &[], GO_CASES);
}

/// Runs the cases of the consumer except those in `except`. Exactly `cases` must pass, so that a consumer
/// that skips cases fails the test.
fn check_calls(protocol: &str, provider: ProgramKind, consumer: ProgramKind, except: &[&str], cases: usize) {
    let name = format!("sdk-{protocol}-{consumer}-calls-{provider}");
    run_scenario(&name, provider.jvm_count() + consumer.jvm_count(), |scenario| {
        let registry = scenario.start_default_server()?;
        let cell = MatrixCell {
            protocol,
            rust: &BuiltBinary(PathBuf::from(env!("CARGO_BIN_EXE_rust-peer"))),
            provider,
            consumer,
            except,
        };
        let passed = cell.run(scenario, &registry.address())?;
        eprintln!("{consumer} calls {provider}: {passed} cases passed");
        ensure!(passed == cases, "{passed} cases passed, {cases} expected");
        Ok(())
    });
}
