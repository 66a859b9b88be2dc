//! Compares rules in Dubbo Java and Rust: twelve providers, several consumers in each language, and
//! rule documents as files below `rules/`. Each consumer must reach the same providers in both
//! languages. This module does not interpret rules: the result of Java and the expectation in the rule
//! file define their meaning.

pub mod call_batch;
pub mod call_result;
mod consistent_hash;
pub mod consumer;
pub mod documented_differences;
pub mod expected_outcome;
pub mod identity;
pub mod network;
pub mod orders;
pub mod providers;
pub mod rule_file;
pub mod rule_tester;
pub mod stored_rule;
