//! The examples of the crate `orana` print what their pages show.

use std::fs;

use anyhow::{Context, Result, ensure};
use orana_tests::host::process::LogFile;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::sdk::programs::BuiltBinary;
use orana_tests::{InteropProcess, InteropProgram, TestScenario, run_scenario, tier};

use crate::guides::reader::WAIT_TIMEOUT;

/// An example, and the page that shows it whole and runs it with `cargo run`.
#[derive(Clone, Copy)]
pub(super) struct GuideExample {
    pub(super) name: &'static str,
    pub(super) page: &'static str,
}

const fn example(name: &'static str, page: &'static str) -> GuideExample {
    GuideExample { name, page }
}

pub(super) const RUST_SERVICE: GuideExample = example("rust_service", "docs/sdk/provide.md");
pub(super) const JAVA_SERVICE: GuideExample = example("java_service", "docs/sdk/call-java.md");
pub(super) const CONFIG: GuideExample = example("config", "docs/sdk/config.md");
pub(super) const AXUM: GuideExample = example("axum", "docs/sdk/axum.md");

/// The examples that are their own provider and consumer.
pub(super) const SELF_CONTAINED: [GuideExample; 4] = [
    example("hello", "docs/sdk/first-program.md"),
    example("streams", "docs/sdk/streams.md"),
    example("protobuf", "docs/sdk/protobuf.md"),
    example("filter", "docs/sdk/extensions.md"),
];

impl GuideExample {
    /// Starts it with the ZooKeeper port at `registry`.
    pub(super) fn start(self, scenario: &TestScenario, registry: &str) -> Result<InteropProcess> {
        let home = scenario.dir().join(format!("{}-home", self.name));
        fs::create_dir_all(&home)?;
        let mut command = BuiltBinary::example(self.name)?.command(&home)?;
        command.env("ORANA_REGISTRY", format!("zookeeper://{registry}"));
        let log = LogFile::new(scenario.dir().join(format!("{}.log", self.name)));
        InteropProcess::start(command, self.name, log)
    }

    /// Runs it to its end, and compares its output with the page.
    pub(super) fn run(self, scenario: &TestScenario, registry: &str) -> Result<()> {
        let output = self.start(scenario, registry)?.finish(WAIT_TIMEOUT)?;
        self.check_output(&output.join("\n"))
    }

    /// Starts a provider, and compares its first line with the page.
    pub(super) fn serve(self, scenario: &TestScenario, registry: &str) -> Result<InteropProcess> {
        let mut provider = self.start(scenario, registry)?;
        self.check_output(&provider.wait_until(WAIT_TIMEOUT, |line| Some(line.to_owned()))?)?;
        Ok(provider)
    }

    fn check_output(self, output: &str) -> Result<()> {
        let commands = ManualPage::read(self.page)?.commands()?;
        let run = commands.iter().find(|command| command.text == "cargo run");
        let run = run.with_context(|| format!("`{}` lacks `cargo run`", self.page))?;
        ensure!(
            !run.output.is_empty() && run.accepts(output),
            "`{}` printed\n{output}\nbut `{}` shows\n{}",
            self.name,
            self.page,
            run.output.join("\n")
        );
        Ok(())
    }
}

#[tier(basic)]
fn each_example_prints_what_its_page_shows() {
    run_scenario("sdk-guide-examples", 0, |scenario| {
        let server = scenario.start_default_server()?;
        let registry = server.address();
        for example in SELF_CONTAINED {
            example.run(scenario, &registry)?;
        }
        let mut provider = RUST_SERVICE.serve(scenario, &registry)?;
        JAVA_SERVICE.run(scenario, &registry)?;
        let status = provider.process().terminate(WAIT_TIMEOUT)?;
        ensure!(status.success(), "the provider ended with {status}");
        Ok(())
    });
}
