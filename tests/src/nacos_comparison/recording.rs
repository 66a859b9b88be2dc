//! The responses of one run, and the file that keeps those of Nacos. A line of the file has one shape with the cases of
//! one route that produced it.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::sequence::CaseId;
use super::shape::ResponseShape;
use super::{RunSetup, data_file};

/// The responses of one server.
#[derive(Debug, Default, PartialEq)]
pub struct Recording {
    /// By their requests.
    pub responses: BTreeMap<CaseId, ResponseShape>,
}

#[derive(Serialize, Deserialize)]
struct RecordedLine {
    route: String,
    cases: Vec<String>,
    response: ResponseShape,
}

fn file_of(setup: RunSetup) -> PathBuf {
    data_file(&format!("recorded/{setup}.jsonl"))
}

impl Recording {
    /// What Nacos responded when it was last recorded.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn load(setup: RunSetup) -> Result<Recording> {
        let text = fs::read_to_string(file_of(setup)).with_context(|| format!("no recording of {setup}"))?;
        let mut recording = Recording::default();
        for line in text.lines() {
            let RecordedLine { route, cases, response } = serde_json::from_str(line)?;
            for case in cases {
                let route = route.clone();
                recording.responses.insert(CaseId { route, case }, response.clone());
            }
        }
        Ok(recording)
    }

    /// Replaces the recording of Nacos.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn save(&self, setup: RunSetup) -> Result<()> {
        let mut lines: Vec<RecordedLine> = Vec::new();
        for (id, response) in &self.responses {
            let mut of_route = lines.iter_mut().rev().take_while(|line| line.route == id.route);
            match of_route.find(|line| line.response == *response) {
                Some(line) => line.cases.push(id.case.clone()),
                None => lines.push(RecordedLine {
                    route: id.route.clone(),
                    cases: vec![id.case.clone()],
                    response: response.clone(),
                }),
            }
        }
        let mut text = String::new();
        for line in lines {
            text += &(serde_json::to_string(&line)? + "\n");
        }
        Ok(fs::write(file_of(setup), text)?)
    }
}
