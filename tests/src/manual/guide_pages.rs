//! The pages of the SDK's guide whose blocks of Rust are doc tests. rustdoc links them all into one program.
//!
//! The other pages quote examples and tests, which the scenarios `guides::sdk::pages` check.

#[doc = include_str!("../../../docs/sdk/observability.md")]
mod observability {}
