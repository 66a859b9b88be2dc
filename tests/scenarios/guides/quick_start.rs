//! `docs/start/quick-start.md`.

use anyhow::Context;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{run_scenario, tier};

use super::reader::{GuideReader, WAIT_TIMEOUT};

#[tier(interop)]
fn the_quick_start_works() {
    run_scenario("guide-quick-start", 0, |scenario| {
        let commands = ManualPage::read("docs/start/quick-start.md")?.commands()?;
        let (register, steps) = commands.split_first().context("a command")?;
        let mut reader = GuideReader::with_settings(scenario, &[("dev", "true")])?;
        let mut running = reader.shell.start(register, reader.log("register"))?;
        for step in steps {
            reader.shell.run(step)?;
        }
        running.process().terminate(WAIT_TIMEOUT)?;
        Ok(())
    });
}
