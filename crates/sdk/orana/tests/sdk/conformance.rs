//! Governance cases from Dubbo's sources: worked examples and behavior that is easy to get wrong. Each
//! test has the rule as its name.
//!
//! `docs/internals/protocols/rules.md` lists all cases, including those that tests elsewhere cover. `table.rs`
//! checks that list.

mod calling;
mod fleet;
mod generic;
mod lists;
mod monitor;
mod network;
mod observed;
mod page;
mod program;
mod rules;
mod table;
mod worked;
