//! The Rust peer of the SDK scenarios: exports and calls `org.example.peer.Corpus` with the crate
//! `orana`, like the Java and Go peers.
//! `tests/interop/java/dubbo33/src/main/java/org/example/peer/Corpus.java` defines the methods and the
//! canonical text of values. This module does not know which peer is on the other side.

pub mod beans;
pub mod canonical;
pub mod cases;
pub mod contract;
pub mod faulty_provider;
pub mod flags;
mod generic_cases;
mod outcome_cases;
pub mod programs;
pub mod samples;
pub mod service;
mod type_cases;

use crate::sdk::{cases::CaseChecker, contract::CorpusClient};

/// Calls every method and checks the results.
pub async fn call_corpus(
    corpus: &CorpusClient,
    asked: &flags::ProgramFlags,
    cases: &mut CaseChecker,
) -> anyhow::Result<()> {
    type_cases::run(corpus, cases).await;
    outcome_cases::run(corpus, asked, cases).await?;
    generic_cases::run(corpus, cases).await;
    Ok(())
}
