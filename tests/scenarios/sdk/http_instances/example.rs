//! The example `axum` with the commands of its page, up to its stop by a signal.

use anyhow::{Context, Result, ensure};
use orana_tests::clients::http;
use orana_tests::host::process::LogFile;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::manual::page_shell::PageShell;
use orana_tests::scenario::eventually;
use orana_tests::sdk::programs::BuiltBinary;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{InteropProcess, InteropProgram, run_scenario, tier};
use rustix::process::Signal;

use super::shop::{WAIT_LIMIT, registry};

#[tier(basic)]
fn the_example_registers_can_be_drained_and_serves_after_sigterm() {
    run_scenario("http-instances-example", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("drain-apply-other", "100ms")])?;
        let ports = cluster.ports[0];
        let port = scenario.reserve_port()?;
        let page = ManualPage::read("docs/sdk/axum.md")?;
        let mut shell = PageShell::new(&scenario.dir().join("shell"))?;
        shell.set_variable("ORANA_SERVER", format!("http://127.0.0.1:{}", ports.http));
        shell.replace("8080", port);
        let wait_until_listed = |count: usize| -> Result<()> {
            eventually(WAIT_LIMIT, || {
                let listed = ports.nacos_list("shop")?;
                ensure!(listed.len() == count, "{listed:?}");
                Ok(())
            })
        };

        let mut command = BuiltBinary::example("axum")?.command(scenario.dir())?;
        command.env("ORANA_REGISTRY", registry(ports, "nacos"));
        command.env("SHOP_ADDRESS", format!("127.0.0.1:{port}"));
        // The port of a Dubbo provider in the same process.
        command.env("DUBBO_PORT_TO_REGISTRY", "20880");
        let mut example = InteropProcess::start(command, "axum", LogFile::new(scenario.dir().join("axum.log")))?;
        let output = example.wait_until(WAIT_LIMIT, |line| Some(line.replace(&port.to_string(), "8080")))?;
        wait_until_listed(1)?;
        let commands = page.commands()?;
        let (run, others) = commands.split_first().context("the page has no commands")?;
        ensure!(run.text == "cargo run" && run.accepts(&output), "{output}");
        for command in others {
            shell.run(command)?;
        }
        wait_until_listed(1)?;

        example.process().signal(Signal::TERM)?;
        wait_until_listed(0)?;
        ensure!(http::request(port, "GET", "/hello/Ada", "", "")? == (200, "Hello Ada".to_owned()));
        example.process().terminate(WAIT_LIMIT).map(drop)
    });
}
