//! The guide of the SDK, `docs/sdk`: its programs, its fragments of code, and its table of types.

mod examples;
mod extensions;
mod fragments;
mod java;
mod one_program;
mod own_errors;
mod pages;
mod settings;
mod types;
