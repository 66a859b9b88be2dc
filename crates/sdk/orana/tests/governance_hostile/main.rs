//! Malicious rules and calls. Each problem is reported once with key, position and reason, the previous
//! rule stays in force, calls continue, and time and memory stay bounded. Registry and configuration
//! centre are in memory.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

mod calls;
mod documents;
mod stage;
mod stress;
mod urls;
mod values;
