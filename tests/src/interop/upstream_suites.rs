//! Runs Curator's and ZooKeeper's own test classes against Orana, each in a JVM of its own. `tests/suites` lists the
//! classes and their expected failures, and `tests/interop/java/suites` makes the tests start Orana.

mod expectations;

use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{env, fs, thread};

use anyhow::{Context, Result, ensure};

use self::expectations::{TestClass, TestResult};
use crate::host::paths;
use crate::interop::interop_process::InteropProcess;
use crate::interop::jvm_permits;
use crate::interop::program::{self, InteropProgram, JavaProgram};
use crate::scenario::{self, TestScenario};
use crate::test_tier::Tier;

const RUNNER: JavaProgram = JavaProgram {
    project: "suites",
    main: "orana.suites.Main",
    with_sources_of: &[],
};

/// More than the servers of any one test need, because the runner hands the ports out in turn.
const PORTS_PER_CLASS: usize = 24;
/// Longer than the runner's own limit for one test, so that a test that hangs is reported by name.
const RESULT_TIMEOUT: Duration = Duration::from_mins(6);
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The JVM for one test class.
#[derive(Debug)]
struct ClassRunner {
    /// The number of members that replace each standalone server of a test.
    members: usize,
    ports: Vec<u16>,
}

/// Runs the classes of the current tier, or those whose names contain one of the comma-separated words in `CLASSES`.
///
/// # Errors
/// If the results of any class differ from the expected ones. All other classes still run.
pub fn run(members: usize) -> Result<()> {
    let mut classes = read_classes()?;
    match env::var("CLASSES") {
        Ok(words) => classes.retain(|class| words.split(',').any(|word| class.name.contains(word))),
        Err(_) => classes.retain(|class| class.is_quick || Tier::current() != Tier::Quick),
    }
    ensure!(!classes.is_empty(), "no test class is selected");

    let waiting = Mutex::new(classes.iter());
    let next_class = || waiting.lock().unwrap_or_else(PoisonError::into_inner).next();
    let errors = Mutex::new(Vec::new());
    // The tests mostly sleep, so the limit is the number of JVMs and not the number of CPUs.
    thread::scope(|scope| {
        for _ in 0..jvm_permits::total() {
            scope.spawn(|| {
                while let Some(class) = next_class() {
                    if let Err(error) = run_class(class, members) {
                        let mut errors = errors.lock().unwrap_or_else(PoisonError::into_inner);
                        errors.push(format!("{}: {error:#}", class.name));
                    }
                }
            });
        }
    });
    let errors = errors.into_inner().unwrap_or_else(PoisonError::into_inner);
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

fn read_classes() -> Result<Vec<TestClass>> {
    let read = |file: &str| {
        let path = paths::repository().join("tests/suites").join(file);
        fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
    };
    expectations::parse(&read("classes.txt")?, &read("expected-failures.txt")?)
}

fn run_class(class: &TestClass, members: usize) -> Result<()> {
    scenario::try_scenario(&format!("{}-{members}", class.simple_name()), 1, |scenario| {
        let runner = ClassRunner::new(scenario, members)?;
        let mut jvm = scenario.start_program(&runner, "tests", &[&class.name])?;
        let results = read_results(&mut jvm);
        // Also after a timeout: a JVM that is killed would leave its servers running.
        jvm.stop(EXIT_TIMEOUT)?;
        let surprises = class.surprises(&results?);
        ensure!(surprises.is_empty(), "{}", surprises.join("\n    "));
        Ok(())
    })
}

fn read_results(jvm: &mut InteropProcess) -> Result<Vec<TestResult>> {
    let mut results = Vec::new();
    loop {
        let line = jvm.wait_until(RESULT_TIMEOUT, |line| Some(line.to_owned()))?;
        if line == "DONE" {
            return Ok(results);
        }
        results.extend(TestResult::parse(&line));
    }
}

impl ClassRunner {
    fn new(scenario: &TestScenario, members: usize) -> Result<ClassRunner> {
        let ports = (0..PORTS_PER_CLASS).map(|_| scenario.reserve_port());
        Ok(ClassRunner {
            members,
            ports: ports.collect::<Result<_>>()?,
        })
    }
}

impl InteropProgram for ClassRunner {
    fn command(&self, home: &Path) -> Result<Command> {
        let ports: Vec<_> = self.ports.iter().map(u16::to_string).collect();
        let mut command = program::java(home);
        command
            .arg(format!("-Dorana.binary={}", paths::orana_binary()?.display()))
            .arg(format!("-Dorana.members={}", self.members))
            .arg(format!("-Dorana.ports={}", ports.join(",")))
            // Curator's tests keep their data in temporary directories.
            .arg(format!("-Djava.io.tmpdir={}", home.display()))
            .args(["-cp", &RUNNER.overriding_class_path()?, RUNNER.main]);
        Ok(command)
    }
}
