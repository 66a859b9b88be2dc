//! `docs/start/demo.md`.

use anyhow::{Context, ensure};
use orana_tests::host::process::LogFile;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::manual::page_shell::PageShell;
use orana_tests::{run_scenario, tier};

use super::reader::WAIT_TIMEOUT;

/// The address of the console on the page.
const CONSOLE: &str = "127.0.0.1:41983";

#[tier(interop)]
fn the_tour_works() {
    run_scenario("guide-demo", 0, |scenario| {
        let commands = ManualPage::read("docs/start/demo.md")?.commands()?;
        let (start, tour) = commands.split_first().context("a command")?;
        let mut shell = PageShell::new(&scenario.dir().join("reader"))?;
        shell.set_variable("TMPDIR", scenario.dir().display());
        let mut demo = shell.start(start, LogFile::new(scenario.dir().join("demo.log")))?;
        let mut welcome = String::new();
        demo.wait_until(WAIT_TIMEOUT, |line| {
            welcome.push_str(&format!("{line}\n"));
            line.starts_with("Ctrl-C").then_some(())
        })?;
        let console = welcome.split_whitespace().find_map(|word| word.strip_prefix("http://"));
        let console = console.context("the address of the console")?;
        ensure!(start.accepts(&welcome.replace(console, CONSOLE)), "{welcome}");
        shell.replace(CONSOLE, console);
        for command in tour {
            shell.run(command)?;
        }
        Ok(())
    });
}
