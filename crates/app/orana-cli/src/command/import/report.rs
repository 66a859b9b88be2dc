//! Counts what an import does, and prints what an operator must know: problems at once, the rest as a
//! summary.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;

use orana_core::PUBLIC_NAMESPACE;

use crate::args::namespace_args::describe_namespaces;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::{print, progress};

/// Maximum number of problems of one kind that are printed. The summary counts all.
const MAX_PRINTED: usize = 100;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A change of the destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ImportAction {
    Create,
    Update,
    Remove,
    Register,
}

pub(super) struct ImportReport {
    /// Whether to print each change, because none is made.
    is_dry_run: bool,
    started: Instant,
    /// When the progress was printed, which a log gets instead of a bar. `None` if no progress is shown.
    progress: Option<Instant>,
    bar: ProgressBar,
    created: usize,
    updated: usize,
    removed: usize,
    registered: usize,
    unchanged: usize,
    /// Ephemeral nodes that are no registrations.
    pub(super) other_ephemerals: usize,
    differing: usize,
    failed: usize,
    /// The failures in the previous summary.
    failed_before: usize,
    printed_failures: PrintedLines,
    printed_differences: PrintedLines,
    /// Whether paths start with a namespace, as they do for Nacos. Everything else is imported into `public`.
    pub(super) paths_have_namespaces: bool,
    changed_namespaces: BTreeSet<String>,
}

/// `--follow` meets the same problem in every round. Repeating it would bury the others, and use up [`MAX_PRINTED`].
#[derive(Default)]
struct PrintedLines(BTreeSet<String>);

impl PrintedLines {
    fn print_once(&mut self, bar: &ProgressBar, line: String) {
        if self.0.len() < MAX_PRINTED && !self.0.contains(&line) {
            bar.suspend(|| print::note(&line));
            self.0.insert(line);
        }
    }
}

impl ImportReport {
    pub(super) fn new(is_dry_run: bool) -> ImportReport {
        let mut report = ImportReport::without_bar(is_dry_run);
        if !is_dry_run {
            report.bar = progress::count("nodes", None);
            report.progress = Some(Instant::now());
        }
        report
    }

    fn without_bar(is_dry_run: bool) -> ImportReport {
        ImportReport {
            is_dry_run,
            bar: ProgressBar::hidden(),
            started: Instant::now(),
            progress: None,
            created: 0,
            updated: 0,
            removed: 0,
            registered: 0,
            unchanged: 0,
            other_ephemerals: 0,
            differing: 0,
            failed: 0,
            failed_before: 0,
            printed_failures: PrintedLines::default(),
            printed_differences: PrintedLines::default(),
            paths_have_namespaces: false,
            changed_namespaces: BTreeSet::new(),
        }
    }

    pub(super) fn count(&mut self, action: ImportAction, path: &str) -> Result<(), CommandError> {
        let (name, count) = match action {
            ImportAction::Create => ("create", &mut self.created),
            ImportAction::Update => ("update", &mut self.updated),
            ImportAction::Remove => ("remove", &mut self.removed),
            ImportAction::Register => ("register", &mut self.registered),
        };
        *count += 1;
        self.bar.inc(1);
        if self.is_dry_run {
            print::text(&format!("{name:8}  {path}"))
        } else {
            let namespace = path.split('/').nth(1).filter(|_| self.paths_have_namespaces);
            self.changed_namespaces
                .insert(namespace.unwrap_or(PUBLIC_NAMESPACE).to_owned());
            Ok(())
        }
    }

    fn print_summary(&self, summary: &str) -> Result<(), CommandError> {
        if self.changed_namespaces.is_empty() {
            return print::text(summary);
        }
        print::text(&format!(
            "{summary} ({})",
            describe_namespaces(&self.changed_namespaces)
        ))
    }

    pub(super) fn count_unchanged(&mut self) {
        self.unchanged += 1;
        self.bar.inc(1);
    }

    /// Something cannot be copied.
    pub(super) fn fail(&mut self, path: &str, reason: &str) {
        self.failed += 1;
        let note = format!("cannot copy `{path}`: {reason}");
        self.printed_failures.print_once(&self.bar, note);
    }

    /// The destination has other content of its own.
    pub(super) fn keep(&mut self, path: &str) {
        self.differing += 1;
        let note = format!("note: `{path}` has different content here that was not imported, and stays as it is");
        self.printed_differences.print_once(&self.bar, note);
    }

    /// Prints a line that the progress bar does not overwrite.
    pub(super) fn note(&self, text: &str) {
        self.bar.suspend(|| print::note(text));
    }

    pub(super) fn has_failures(&self) -> bool {
        self.failed > 0
    }

    /// Prints from time to time how far the first full copy is.
    pub(super) fn print_progress(&mut self) {
        let is_due = self.progress.is_some_and(|last| last.elapsed() >= PROGRESS_INTERVAL);
        if is_due && self.bar.is_hidden() {
            self.progress = Some(Instant::now());
            let done = self.created + self.updated + self.unchanged + self.registered;
            print::note(format_args!("{done} nodes so far"));
        }
    }

    /// Prints the summary of `--undo`. `kept` is the number of imported nodes that stay.
    pub(super) fn finish_undo(self, kept: usize) -> Result<(), CommandError> {
        self.bar.finish_and_clear();
        let what = if self.is_dry_run { "would remove" } else { "removed" };
        let mut text = format!("{what} {} nodes", self.removed);
        if kept > 0 {
            text.push_str(&format!(
                "; {kept} stay, because they or nodes below them were changed since"
            ));
        }
        self.print_summary(&text)?;
        match self.failed {
            0 => Ok(()),
            failed => {
                let message = format!("{failed} nodes were not removed; correct the causes and run the command again");
                Err(CommandError::new(FailureKind::Partial, message))
            }
        }
    }

    /// The result of `--follow`. Fails if something was not copied in or after the last full copy.
    pub(super) fn finish_following(&self) -> Result<(), CommandError> {
        if self.failed + self.failed_before == 0 {
            return Ok(());
        }
        let message = "some nodes were not copied; correct the causes and run the import again";
        Err(CommandError::new(FailureKind::Partial, message))
    }

    /// Prints the summary of everything since the last one. Fails if something was not copied.
    pub(super) fn finish(&mut self) -> Result<(), CommandError> {
        let report = std::mem::replace(self, ImportReport::without_bar(self.is_dry_run));
        self.failed_before = report.failed;
        self.paths_have_namespaces = report.paths_have_namespaces;
        report.bar.finish_and_clear();
        let mut parts = vec![
            format!("{} created", report.created),
            format!("{} updated", report.updated),
            format!("{} removed", report.removed),
            format!("{} unchanged", report.unchanged),
            format!("{} live registrations", report.registered),
        ];
        if report.differing > 0 {
            parts.push(format!("{} with different content here", report.differing));
        }
        if report.other_ephemerals > 0 {
            let count = report.other_ephemerals;
            parts.push(format!("{count} locks and other ephemeral nodes skipped"));
        }
        let (what, took) = if report.is_dry_run {
            ("would import", String::new())
        } else {
            (
                "imported",
                format!(" in {:.1} s", report.started.elapsed().as_secs_f64()),
            )
        };
        report.print_summary(&format!("{what}{took}: {}", parts.join(", ")))?;
        match report.failed {
            0 => Ok(()),
            failed => {
                let message = format!("{failed} nodes were not copied; correct the causes and run the import again");
                Err(CommandError::new(FailureKind::Partial, message))
            }
        }
    }
}
