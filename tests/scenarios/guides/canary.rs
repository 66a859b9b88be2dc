//! `docs/guides/canary-releases.md` and `docs/guides/canary-deployments.md`.

use anyhow::{Result, ensure};
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};

use super::application::{ALIBABA, DUBBO, GuideApplication};
use super::reader::{GuideReader, WAIT_TIMEOUT};
use super::{alibaba, dubbo};

const CONFIG_PAGE: &str = "docs/guides/canary-releases.md";
const TRAFFIC_PAGE: &str = "docs/guides/canary-deployments.md";

/// How many of 100 calls of `url` have `response` in their answer. All must succeed.
fn count_responses(reader: &mut GuideReader<'_>, url: &str, response: &str) -> Result<usize> {
    let responses = reader.run_line(&format!("curl -s --fail-early -f '{url}?call=[1-100]'"))?;
    Ok(responses.matches(response).count())
}

/// Equal weights would give the new version 50 of 100 calls.
fn wait_for_small_share(reader: &mut GuideReader<'_>, url: &str, response: &str) -> Result<()> {
    eventually(WAIT_TIMEOUT, || {
        let count = count_responses(reader, url, response)?;
        ensure!((1..=20).contains(&count), "the new version got {count} of 100 calls");
        Ok(())
    })
}

#[tier(interop)]
fn one_of_two_spring_cloud_instances_gets_a_text_first_and_fewer_calls() {
    run_scenario("guide-canary-spring", 2, |scenario| {
        let page = ManualPage::read(CONFIG_PAGE)?;
        let guide = ManualPage::read(alibaba::PAGE)?;
        let application = guide.section("Write the application")?;
        let weights = ManualPage::read(TRAFFIC_PAGE)?.section("Spring Cloud applications")?;
        let mut reader = GuideReader::with_server(scenario)?;
        reader.shell.run_all(&guide.section("Publish the config")?)?;
        let _first = GuideApplication::shop(&mut reader, ALIBABA, "10.0.0.5")?
            .settings(application.block("yaml")?)
            .settings(weights.block("yaml")?)
            .start(&reader, "first")?;
        let _canary = GuideApplication::shop(&mut reader, ALIBABA, "10.0.0.6")?
            .settings(application.block("yaml")?)
            .jvm_options(page.section("Select instances by label")?.block("text")?)
            .start(&reader, "canary")?;
        eventually(WAIT_TIMEOUT, || {
            let listeners = reader.run_line("orana config listeners shop.yaml")?;
            ensure!(listeners.contains("10.0.0.6"), "{listeners}");
            Ok(())
        })?;
        reader.shell.run_all(&page)?;

        reader.shell.run_all(&weights)?;
        // The answers of the two instances must differ.
        reader.run_line("echo 'shop.greeting: New' | orana config put shop.yaml -f - --canary zone=canary")?;
        wait_for_small_share(&mut reader, "10.0.0.5:8080/relay", "New")
    });
}

#[tier(interop)]
fn a_new_dubbo_provider_gets_calls_by_tag_by_caller_and_by_share() {
    run_scenario("guide-canary-dubbo", 3, |scenario| {
        let page = ManualPage::read(TRAFFIC_PAGE)?;
        let guide = ManualPage::read(dubbo::PAGE)?;
        let by_tag = page.section("Route tagged calls")?;
        let by_caller = page.section("Route calls from one application")?;
        let provider = |reader: &mut GuideReader<'_>, host: &str, port: u16| -> Result<GuideApplication> {
            let stock = GuideApplication::stock(reader, DUBBO, host, port)?;
            let stock = stock.settings(guide.section("Write the provider")?.block("yaml")?);
            // The page shows the shares after the warm-up.
            Ok(stock.settings("dubbo.provider.warmup: 1"))
        };
        let mut reader = GuideReader::with_server(scenario)?;
        let _old = provider(&mut reader, "10.0.0.5", 20880)?.start(&reader, "old")?;
        let mut tagged = provider(&mut reader, "10.0.0.6", 20881)?
            .settings(by_tag.block("yaml")?)
            .start(&reader, "tagged")?;
        let _shop = dubbo::consumer(&mut reader, &guide, DUBBO)?.start(&reader, "shop")?;
        reader.shell.run_all(&by_tag)?;
        ensure!(count_responses(&mut reader, "127.0.0.1:8080/preview/tea", "port 20881")? == 100);
        ensure!(count_responses(&mut reader, "127.0.0.1:8080/tea", "port 20880")? == 100);

        tagged.stop(WAIT_TIMEOUT)?;
        let _new = provider(&mut reader, "10.0.0.6", 20881)?
            .settings(by_caller.block("yaml")?)
            .start(&reader, "new")?;
        reader.shell.run_all(&by_caller)?;
        eventually(WAIT_TIMEOUT, || {
            ensure!(count_responses(&mut reader, "127.0.0.1:8080/tea", "port 20881")? == 100);
            Ok(())
        })?;

        for command in page.section("Route a percentage of calls")?.commands()? {
            reader.shell.run(&command)?;
            if command.text.starts_with("orana explain") {
                wait_for_small_share(&mut reader, "127.0.0.1:8080/tea", "port 20881")?;
            }
        }
        Ok(())
    });
}
