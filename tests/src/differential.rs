//! Runs the same script against two servers. Each connection must observe the same, except for ids,
//! times and absolute zxids.
//!
//! The [`generator`] writes episodes of requests over several sessions, guided by what the [`coverage`]
//! still lacks. Two [`script_runner`]s execute them step by step, and their [`observation`]s are
//! compared. [`shrink`] reduces a difference to the shortest script that still shows it.
//! [`known_differences`] lists what is not compared.

pub mod coverage;
pub mod generator;
pub mod goal_steps;
pub mod goals;
pub mod known_differences;
pub mod observation;
pub mod random_requests;
pub mod random_values;
pub mod rng;
pub mod run;
pub mod script;
pub mod script_runner;
pub mod shrink;

pub use run::{DifferentialReport, DifferentialRun};
