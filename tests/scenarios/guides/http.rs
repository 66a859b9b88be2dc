//! `docs/guides/http.md`, its section of `docs/guides/secured-cluster.md`, and `docs/reference/http-clients.md`.

use anyhow::{Context, ensure};
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{run_scenario, tier};

use super::reader::{GuideReader, WAIT_TIMEOUT};

const PAGE: &str = "docs/guides/http.md";

#[tier(interop)]
fn a_command_keeps_a_program_registered() {
    run_scenario("guide-http-command", 0, |scenario| {
        let commands = ManualPage::read(PAGE)?
            .section("Register without changing your code")?
            .commands()?;
        let (register, questions) = commands.split_first().context("a command")?;
        let mut reader = GuideReader::with_server(scenario)?;
        let mut running = reader.shell.start(register, reader.log("register"))?;
        for question in questions {
            reader.shell.run(question)?;
        }
        running.process().terminate(WAIT_TIMEOUT)?;
        let list = reader.run_line("curl -s http://127.0.0.1:7710/v1/instances/mail")?;
        ensure!(list.contains(r#""instances":[]"#), "{list}");
        Ok(())
    });
}

#[tier(interop)]
fn the_requests_work_in_their_order() {
    run_scenario("guide-http", 0, |scenario| {
        let page = ManualPage::read(PAGE)?;
        let reference = ManualPage::read("docs/reference/http-clients.md")?;
        let mut reader = GuideReader::with_server(scenario)?;
        reader.shell.run_all(&page.section("Use the API from your code")?)?;
        reader.shell.run_all(&reference)
    });
}

#[tier(interop)]
fn a_token_opens_a_secured_cluster() {
    run_scenario("guide-http-secured", 0, |scenario| {
        let page = ManualPage::read("docs/guides/secured-cluster.md")?;
        let mut reader = GuideReader::with_secured_cluster(scenario)?;
        reader.shell.run_all(&page.section("Connect over HTTP")?)
    });
}
