//! Writes the results with the run_context of the run to `docs/performance.md` and to a JSON file.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};
use orana_tests::paths;
use serde_json::{Value, json};

use crate::table::BenchmarkResult;

/// The text below this line is written by hand and never changed.
const HANDWRITTEN_MARKER: &str = "<!-- below this line: written by hand -->";

const INTRODUCTION: &str = "\
# Performance

This page compares Orana with Apache ZooKeeper (Debian's package with its default heap size). Both flush their log to disk
before they reply. `cargo xtask bench zookeeper` measures both in turns, after warm-up rounds for Java's compiler. Each figure
is the best of all measured rounds. Server and load generator share the processors. *null* is a server that sends fixed
replies: it shows the cost of load generator and kernel. *Ratio* is Orana's figure divided by ZooKeeper's. Processor time is
the user and system time of the whole server process.
";

/// Time, machine and arguments of a run.
#[derive(Debug)]
pub struct RunContext {
    date: String,
    processor: String,
    processors: usize,
    load: String,
    rounds: usize,
    arguments: Vec<String>,
}

impl RunContext {
    /// Reads the current values. Call it before the load starts.
    pub(crate) fn now(rounds: usize) -> Result<RunContext> {
        let date = Command::new("date").args(["-u", "+%Y-%m-%d %H:%M UTC"]).output()?;
        let cpus = fs::read_to_string("/proc/cpuinfo")?;
        let model = cpus.lines().find_map(|line| line.strip_prefix("model name"));
        Ok(RunContext {
            date: String::from_utf8(date.stdout)?.trim().to_owned(),
            processor: model
                .map_or("", |text| text.trim_start_matches([' ', '\t', ':']))
                .to_owned(),
            processors: std::thread::available_parallelism()?.get(),
            load: fs::read_to_string("/proc/loadavg")?.trim().to_owned(),
            rounds,
            arguments: std::env::args().skip(1).collect(),
        })
    }

    /// The complete results as JSON.
    pub(crate) fn json(&self, results: &[BenchmarkResult]) -> Value {
        json!({
            "date": self.date,
            "processor": self.processor,
            "processors": self.processors,
            "load_before": self.load,
            "rounds": self.rounds,
            "arguments": self.arguments,
            "rows": results.iter().map(BenchmarkResult::json).collect::<Vec<_>>(),
        })
    }

    /// Writes `docs/performance.md`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_page(&self, results: &[BenchmarkResult]) -> Result<()> {
        let path = paths::repository().join("docs/performance.md");
        let handwritten = handwritten(&path);
        let mut page = format!(
            "{INTRODUCTION}\nMeasured {} with `cargo xtask bench zookeeper {}`, {} rounds, {} × {}, load average before: {}.\n\n",
            self.date,
            self.arguments.join(" "),
            self.rounds,
            self.processors,
            self.processor,
            self.load,
        );
        page.push_str("| work | figure | ZooKeeper | Orana | null | ratio | goal |\n|---|---|---|---|---|---|---|\n");
        for result in results {
            page.push_str(&result.markdown());
        }
        page.push_str(&format!("\n{HANDWRITTEN_MARKER}\n\n{handwritten}"));
        fs::create_dir_all(path.parent().context("a file in a directory")?)?;
        fs::write(path, page)?;
        Ok(())
    }
}

/// The part of the page that is written by hand.
fn handwritten(path: &Path) -> String {
    let page = fs::read_to_string(path).unwrap_or_default();
    let handwritten = page
        .split_once(HANDWRITTEN_MARKER)
        .map(|(_, handwritten)| handwritten.trim_start_matches('\n'));
    handwritten.unwrap_or_default().to_owned()
}
