//! Records which steps have passed on a commit, so that an interrupted run can be resumed.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;

use anyhow::{Context, Result, ensure};

use super::Length;
use crate::paths;

/// The steps that have passed on one commit in one form. The file has one step name in each line.
pub(super) struct PassedSteps {
    /// `None` if the results do not hold for a later run, because the work tree has changes or a step is
    /// shortened.
    file: Option<PathBuf>,
    passed: Mutex<BTreeSet<String>>,
    resume: bool,
}

impl PassedSteps {
    /// Reads the record of the current commit. `full_form` says whether no variable shortens a step. With
    /// `resume`, passed steps are skipped.
    pub(super) fn begin(length: Length, full_form: bool, resume: bool) -> Result<PassedSteps> {
        let mut progress = PassedSteps {
            file: None,
            passed: Mutex::default(),
            resume,
        };
        let changes = git(&["status", "--porcelain"]);
        if !full_form || !changes.as_ref().is_ok_and(String::is_empty) {
            ensure!(
                !resume,
                "cannot resume: what has passed is known for a commit in its full form; commit all changes, and set no \
                 variables that shorten a step"
            );
            return Ok(progress);
        }
        let form = match length {
            Length::Short => "short",
            Length::Long => "long",
        };
        let file = paths::written("passed")?.join(format!("{}-{form}", git(&["rev-parse", "HEAD"])?));
        let known = fs::read_to_string(&file).unwrap_or_default();
        progress.passed = Mutex::new(known.lines().map(str::to_owned).collect());
        progress.file = Some(file);
        Ok(progress)
    }

    /// Whether the step passed before and can be skipped.
    pub(super) fn has_passed(&self, step: &str) -> bool {
        let passed = self.passed.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
        self.resume && passed.contains(step)
    }

    /// Records the result of a step.
    pub(super) fn note(&self, step: &str, passes: bool) {
        let mut passed = self.passed.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
        let news = if passes {
            passed.insert(step.to_owned())
        } else {
            passed.remove(step)
        };
        let Some(file) = self.file.as_ref().filter(|_| news) else {
            return;
        };
        let lines: String = passed.iter().map(|step| format!("{step}\n")).collect();
        if let Err(error) = fs::write(file, lines) {
            // A lost record only costs time in a later run.
            eprintln!("{}: {error}", file.display());
        }
    }
}

fn git(arguments: &[&str]) -> Result<String> {
    let output = Command::new("git")
        .args(arguments)
        .current_dir(paths::repository())
        .output()
        .context("cannot start git")?;
    let told = arguments.join(" ");
    ensure!(output.status.success(), "git {told} ended with {}", output.status);
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resumed_run_spares_what_passed_and_repeats_what_failed() {
        let dir = paths::written("tests").unwrap();
        let at = |resume| PassedSteps {
            file: Some(dir.join(format!("progress-{}", std::process::id()))),
            passed: Mutex::default(),
            resume,
        };
        let progress = at(true);
        progress.note("one", true);
        progress.note("two", true);
        progress.note("two", false);
        assert!(progress.has_passed("one") && !progress.has_passed("two") && !progress.has_passed("three"));
        let file = progress.file.unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "one\n");
        fs::remove_file(file).unwrap();
        let anew = at(false);
        anew.note("one", true);
        assert!(!anew.has_passed("one"));
        fs::remove_file(anew.file.unwrap()).unwrap();
    }
}
