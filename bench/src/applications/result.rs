//! The figures of a run, as they are printed and stored.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::report::{grouped_digits, three_digits};

/// One run with one server.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ApplicationsResult {
    /// The size of the run and of the server.
    pub(crate) title: String,
    pub(crate) phases: Vec<PhaseResult>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PhaseResult {
    pub(crate) name: String,
    pub(crate) figures: Figures,
}

/// The rows of a phase.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Figures {
    pub(crate) rows: Vec<Figure>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Figure {
    /// Ends with the unit, if there is one.
    pub(crate) name: String,
    /// Text, because a phase that does not finish reports how far it got.
    pub(crate) value: String,
}

/// The phase's part of the plain table.
impl fmt::Display for PhaseResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Figure { name, value } in &self.figures.rows {
            writeln!(f, "{:<11} {name:<56} {value:>24}", self.name)?;
        }
        Ok(())
    }
}

impl Figures {
    pub(super) fn not_measured(reason: impl fmt::Display) -> Figures {
        let mut figures = Figures::default();
        figures.add("not measured", reason);
        figures
    }

    pub(super) fn add(&mut self, name: impl fmt::Display, value: impl fmt::Display) {
        self.rows.push(Figure {
            name: name.to_string(),
            value: value.to_string(),
        });
    }

    pub(super) fn add_count(&mut self, name: impl fmt::Display, count: usize) {
        self.add(name, grouped_digits(count));
    }

    pub(super) fn add_number(&mut self, name: impl fmt::Display, number: f64) {
        let sign = if number < 0.0 { "-" } else { "" };
        self.add(name, format!("{sign}{}", three_digits(number.abs())));
    }

    pub(super) fn append(&mut self, other: Figures) {
        self.rows.extend(other.rows);
    }
}
