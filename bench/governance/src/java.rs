//! Runs the same measurement with Dubbo Java 3.3.6 (the program `PickBenchmark` in
//! `tests/peers/java/governance`) and parses its output.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use orana_tests::program::{JavaProgram, java};
use serde::Deserialize;

const JAVA: JavaProgram = JavaProgram {
    project: "governance/dubbo33",
    main: "org.orana.interop.governance.bench.PickBenchmark",
    with_sources_of: &[],
};

/// One line of the output.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct JavaResult {
    pub(crate) providers: usize,
    pub(crate) weights: String,
    pub(crate) rules: String,
    pub(crate) candidates: usize,
    pub(crate) ns_per_pick: f64,
}

/// Measures these numbers of providers. Each case takes `seconds`, after a warm-up of the same length.
pub(crate) fn measure(home: &Path, sizes: &[usize], seconds: f64) -> Result<Vec<JavaResult>> {
    let class_path = JAVA.class_path()?;
    let sizes: Vec<String> = sizes.iter().map(usize::to_string).collect();
    let mut command = java(home);
    // The JVM may use its optimising compiler, unlike in tests.
    command.args([
        "-Xmx1g",
        "-XX:TieredStopAtLevel=4",
        "-XX:-UseSerialGC",
        "-XX:+UseParallelGC",
    ]);
    command.args([
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
        "-cp",
        &class_path,
        JAVA.main,
    ]);
    command.args([sizes.join(","), seconds.to_string()]);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let output = child.stdout.take().context("the program has no output")?;
    let mut lines = Vec::new();
    for line in BufReader::new(output).lines() {
        let line = line?;
        if line.starts_with('{') {
            lines.push(serde_json::from_str(&line).with_context(|| format!("cannot parse `{line}`"))?);
        }
    }
    let status = child.wait()?;
    ensure!(status.success(), "the Java program exited with {status}");
    Ok(lines)
}
