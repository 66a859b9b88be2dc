//! `docs/guides/application-tests.md`: JUnit runs the classes of the page.

use std::env;
use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use orana_tests::host::network;
use orana_tests::host::release_files::output_of;
use orana_tests::interop::program::java;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{JavaProgram, tier};

use super::page::ReaderShell;
use super::podman::DOCKER_HOST;
use super::run_isolated;

const JUNIT: JavaProgram = JavaProgram {
    project: "guides/junit",
    main: "org.junit.platform.console.ConsoleLauncher",
    with_sources_of: &["guides/alibaba"],
};

fn first_yaml_block(page: &str) -> Result<String> {
    let page = ManualPage::read(page)?;
    let blocks = page.blocks("yaml");
    Ok((*blocks.first().context("no YAML")?).to_owned())
}

fn expect_success(junit: &mut Command, class: &str) -> Result<()> {
    let report = output_of(junit.args(["execute", "--select-class", &format!("com.example.shop.{class}")]))?;
    ensure!(report.contains(" 1 tests successful"), "{report}");
    Ok(())
}

#[tier(interop)]
fn a_spring_boot_test_starts_the_binary_or_the_container() -> Result<()> {
    if !network::is_isolated() {
        JUNIT.class_path()?;
    }
    run_isolated("deploy-application-tests", |scenario, podman| {
        let project = ReaderShell::new(scenario.dir(), &[])?.directory;
        let configs = project.join("src/test/resources/nacos");
        fs::create_dir_all(&configs)?;
        let config = first_yaml_block("docs/guides/application-tests.md")?;
        fs::write(configs.join("shop.yaml"), config)?;
        let settings = first_yaml_block("docs/guides/spring-cloud-alibaba.md")?;
        fs::write(project.join("application.yml"), settings)?;
        let junit = |name: &str| {
            // The Nacos client must not find the configs of the other run in its home directory.
            let mut command = java(&scenario.dir().join(name));
            command.arg(format!("-Djava.io.tmpdir={}", scenario.dir().display()));
            command.args(["-cp", &JUNIT.class_path()?, JUNIT.main]);
            command.current_dir(&project);
            anyhow::Ok(command)
        };

        let path = format!("{}/bin:{}", project.display(), env::var("PATH")?);
        expect_success(junit("process")?.env("PATH", path), "ShopTest")?;
        ensure!(podman.run(&["ps", "--all", "--quiet"])?.is_empty());

        let mut with_engine = junit("container")?;
        with_engine.env("DOCKER_HOST", DOCKER_HOST);
        // Both would pull an image.
        with_engine.env("TESTCONTAINERS_RYUK_DISABLED", "true");
        with_engine.env("TESTCONTAINERS_CHECKS_DISABLE", "true");
        expect_success(&mut with_engine, "ShopContainerTest")
    })
}
