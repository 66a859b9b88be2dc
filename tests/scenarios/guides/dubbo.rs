//! `docs/guides/dubbo-java.md`, and its section of `docs/guides/secured-cluster.md`.

use anyhow::{Context, Result, ensure};
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{InteropProcess, JavaProgram, run_scenario, tier};

use super::application::{DUBBO, DUBBO_27, GuideApplication};
use super::reader::{GuideReader, WAIT_TIMEOUT};

pub(super) const PAGE: &str = "docs/guides/dubbo-java.md";
const SECURED_PAGE: &str = "docs/guides/secured-cluster.md";

fn provider(reader: &mut GuideReader<'_>, page: &ManualPage, program: JavaProgram) -> Result<GuideApplication> {
    let stock = GuideApplication::stock(reader, program, "10.0.0.5", 20880)?;
    Ok(stock.settings(page.section("Write the provider")?.block("yaml")?))
}

pub(super) fn consumer(
    reader: &mut GuideReader<'_>,
    page: &ManualPage,
    program: JavaProgram,
) -> Result<GuideApplication> {
    let shop = GuideApplication::shop(reader, program, "10.0.0.5")?;
    Ok(shop.settings(page.section("Write the consumer")?.block("yaml")?))
}

/// Returns the provider, which still runs.
fn call_and_set_a_rule(
    reader: &mut GuideReader<'_>,
    page: &ManualPage,
    program: JavaProgram,
) -> Result<InteropProcess> {
    let stock = provider(reader, page, program)?.start(reader, "stock")?;
    let _shop = consumer(reader, page, program)?.start(reader, "shop")?;
    reader.shell.run_all(&page.section("Run the applications")?)?;
    reader.shell.run_all(&page.section("Change a timeout with a rule")?)?;
    Ok(stock)
}

#[tier(interop)]
fn consumers_with_both_addresses_call_the_provider_and_obey_the_rule() {
    run_scenario("guide-dubbo", 2, |scenario| {
        let page = ManualPage::read(PAGE)?;
        let mut reader = GuideReader::with_server(scenario)?;
        let _stock = call_and_set_a_rule(&mut reader, &page, DUBBO)?;
        let _shop = consumer(&mut reader, &page, DUBBO)?
            .settings(page.section("Use `nacos://`")?.block("yaml")?)
            .start(&reader, "shop-nacos")?;
        let commands = page.section("Change a timeout with a rule")?.commands()?;
        reader.shell.run(commands.last().context("the slow call")?)?;
        let consumers = reader.run_line("orana service consumers com.example.api.StockService")?;
        ensure!(consumers.contains("nacos"), "{consumers}");
        Ok(())
    });
}

#[tier(interop)]
fn the_same_applications_run_with_dubbo_27() {
    run_scenario("guide-dubbo27", 2, |scenario| {
        let mut reader = GuideReader::with_server(scenario)?;
        call_and_set_a_rule(&mut reader, &ManualPage::read(PAGE)?, DUBBO_27).map(drop)
    });
}

#[tier(interop)]
fn provider_and_consumer_log_in_at_a_secured_cluster_with_both_addresses() {
    run_scenario("guide-dubbo-secured", 2, |scenario| {
        let page = ManualPage::read(PAGE)?;
        let secured = ManualPage::read(SECURED_PAGE)?.section("Connect a Dubbo application")?;
        let mut reader = GuideReader::with_secured_cluster(scenario)?;
        reader.shell.run_all(&secured)?;
        for scheme in ["nacos", "zookeeper"] {
            let section = secured.section(&format!("Dubbo with `{scheme}://`"))?;
            let secure = |application: GuideApplication| -> Result<GuideApplication> {
                let application = application.settings(section.block("yaml")?);
                Ok(application.jvm_options(section.block("text")?))
            };
            let mut stock = secure(provider(&mut reader, &page, DUBBO)?)?.start(&reader, &format!("stock-{scheme}"))?;
            let _shop = secure(consumer(&mut reader, &page, DUBBO)?)?.start(&reader, &format!("shop-{scheme}"))?;
            let commands = page.section("Run the applications")?.commands()?;
            reader.shell.run(&commands[0])?;
            let providers = reader.run_line("orana instance list com.example.api.StockService")?;
            ensure!(providers.contains(scheme), "{providers}");
            stock.stop(WAIT_TIMEOUT)?;
        }
        reader.ensure_no_rejection()
    });
}
