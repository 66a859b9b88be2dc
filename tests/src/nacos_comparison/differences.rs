//! Finds where Orana's responses differ from those of Nacos, and checks them against `differences.toml`. That list also
//! generates the table in the manual, so a difference cannot pass the test without being documented.

use std::fs;

use anyhow::{Context, Result};
use serde::Deserialize;

use super::data_file;
use super::recording::Recording;
use super::sequence::Sequence;

/// The accepted differences.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DifferenceList {
    #[serde(rename = "difference")]
    differences: Vec<Difference>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Difference {
    request: String,
    nacos: String,
    orana: String,
    /// Patterns for the lines of [`Comparison::mismatches`], in which `*` stands for any text.
    matches: Vec<String>,
}

/// The result of comparing runs.
#[derive(Debug, Default)]
pub struct Comparison {
    /// The number of compared responses.
    pub compared: usize,
    /// Each as `ROUTE | CASE | NACOS -> ORANA`.
    pub mismatches: Vec<String>,
}

impl Comparison {
    /// Adds one run. Once the servers have disagreed on whether a write takes effect, their objects differ, so the rest of
    /// that sequence is not compared.
    ///
    /// # Errors
    /// If a recording lacks a response.
    pub fn add(&mut self, sequences: &[Sequence], nacos: &Recording, orana: &Recording) -> Result<()> {
        for sequence in sequences {
            for step in &sequence.steps {
                let Some(id) = &step.id else { continue };
                let (expected, actual) = (nacos.responses.get(id).zip(orana.responses.get(id))).with_context(|| {
                    format!("{id:?} is not recorded; run `UPDATE_SNAPSHOTS=1 cargo xtask nightly comparison`")
                })?;
                self.compared += 1;
                let lines = expected.compare(actual).into_iter();
                self.mismatches
                    .extend(lines.map(|line| format!("{} | {} | {line}", id.route, id.case)));
                if step.is_write && expected.is_success() != actual.is_success() {
                    break;
                }
            }
        }
        Ok(())
    }
}

impl DifferenceList {
    /// # Errors
    /// If the file cannot be read.
    pub fn load() -> Result<DifferenceList> {
        Ok(toml::from_str(&fs::read_to_string(data_file("differences.toml"))?)?)
    }

    fn patterns(&self) -> impl Iterator<Item = &str> {
        let patterns = self.differences.iter().flat_map(|difference| &difference.matches);
        patterns.map(String::as_str)
    }

    /// The mismatches that no difference explains.
    pub fn unlisted<'c>(&self, comparison: &'c Comparison) -> Vec<&'c str> {
        let lines = comparison.mismatches.iter().map(String::as_str);
        lines
            .filter(|line| !self.patterns().any(|pattern| matches(pattern, line)))
            .collect()
    }

    /// The patterns that match nothing.
    pub fn unused(&self, comparison: &Comparison) -> Vec<&str> {
        self.patterns()
            .filter(|pattern| !comparison.mismatches.iter().any(|line| matches(pattern, line)))
            .collect()
    }

    /// The table for the manual.
    pub fn to_markdown(&self) -> String {
        let mut table = "| Request | Nacos | Orana |\n|---|---|---|\n".to_owned();
        for Difference {
            request, nacos, orana, ..
        } in &self.differences
        {
            table += &format!("| {request} | {nacos} | {orana} |\n");
        }
        table
    }
}

fn matches(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == text,
        Some((prefix, rest)) => text.strip_prefix(prefix).is_some_and(|text| {
            let mut starts = text.char_indices().map(|(start, _)| start).chain([text.len()]);
            starts.any(|start| matches(rest, &text[start..]))
        }),
    }
}
