//! Causes from public bug reports, planted in real Spring and Dubbo applications and then found in the console.
//! `tests/interop/node/console/drills.js` has the steps.

use std::time::Duration;

use anyhow::ensure;
use orana_tests::host::paths;
use orana_tests::{JavaProgram, NodeProgram, run_scenario, tier};
use serde_json::{Map, Value};

const DRILLS: NodeProgram = NodeProgram {
    project: "console",
    script: "drills.js",
};
/// Each Java project, and those whose sources it shares.
const PROJECTS: [(&str, &[&str]); 4] = [
    ("dubbo33", &[]),
    ("dubbo27", &["dubbo33"]),
    ("springcalls", &[]),
    ("alibaba", &[]),
];

#[tier(interop)]
fn the_console_names_each_planted_cause() {
    run_scenario("incident-drills", 4, |scenario| {
        let mut class_paths = Map::new();
        for (project, with_sources_of) in PROJECTS {
            let program = JavaProgram {
                project,
                // The script chooses the main classes.
                main: "",
                with_sources_of,
            };
            class_paths.insert(project.to_owned(), program.class_path()?.into());
        }
        let orana = paths::orana_binary()?.display().to_string();
        let arguments = ["--orana", &orana, "--programs", &Value::Object(class_paths).to_string()];
        let mut browser = scenario.start_program(&DRILLS, "browser", &arguments)?;
        let lines = browser.finish(Duration::from_secs(1_100))?;
        eprintln!("{}", lines.join("\n"));
        ensure!(
            lines.last().is_some_and(|line| line == "0 failed"),
            "drills have failed"
        );
        Ok(())
    });
}
