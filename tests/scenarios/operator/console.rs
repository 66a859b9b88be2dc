//! The console in Chromium, on `orana demo`. `tests/interop/node/console` has the steps. `SCREENSHOTS=docs/operate/console`
//! also writes the pictures of the manual.

use std::time::Duration;

use anyhow::ensure;
use orana_tests::host::paths;
use orana_tests::{NodeProgram, run_scenario, tier};

const BROWSER: NodeProgram = NodeProgram {
    project: "console",
    script: "main.js",
};

fn use_console(name: &str, options: &[&str]) {
    run_scenario(name, 2, |scenario| {
        let mut arguments = vec!["--orana".to_owned(), paths::orana_binary()?.display().to_string()];
        arguments.extend(options.iter().map(ToString::to_string));
        if let Ok(directory) = std::env::var("SCREENSHOTS") {
            let directory = paths::repository().join(directory);
            arguments.extend(["--screenshots".to_owned(), directory.display().to_string()]);
        }
        let mut browser = scenario.start_program(&BROWSER, "browser", &arguments)?;
        let lines = browser.finish(Duration::from_secs(1_100))?;
        eprintln!("{}", lines.join("\n"));
        ensure!(
            lines.last().is_some_and(|line| line == "0 failed"),
            "steps in the browser have failed"
        );
        Ok(())
    });
}

#[tier(quick)]
fn an_operator_does_all_jobs_in_a_browser() {
    use_console("console", &[]);
}

#[tier(endurance)]
fn an_operator_does_all_jobs_with_the_keyboard() {
    use_console("console-keyboard", &["--keyboard"]);
}
