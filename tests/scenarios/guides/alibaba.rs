//! `docs/guides/spring-cloud-alibaba.md`, and its section of `docs/guides/secured-cluster.md`.

use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{run_scenario, tier};

use super::application::{ALIBABA, GuideApplication};
use super::reader::GuideReader;

pub(super) const PAGE: &str = "docs/guides/spring-cloud-alibaba.md";
const SECURED_PAGE: &str = "docs/guides/secured-cluster.md";

#[tier(interop)]
fn the_application_registers_and_follows_its_config() {
    run_scenario("guide-alibaba", 1, |scenario| {
        let page = ManualPage::read(PAGE)?;
        let mut reader = GuideReader::with_settings(scenario, &[("dev", "true")])?;
        reader.shell.run_all(&page.section("Publish the config")?)?;
        let _shop = GuideApplication::shop(&mut reader, ALIBABA, "10.0.0.5")?
            .settings(page.section("Write the application")?.block("yaml")?)
            .start(&reader, "shop")?;
        reader.shell.run_all(&page.section("Run the application")?)?;
        reader.shell.run_all(&page.section("Change the config")?)
    });
}

#[tier(interop)]
fn the_application_uses_a_namespace_of_a_secured_cluster() {
    run_scenario("guide-alibaba-secured", 1, |scenario| {
        let page = ManualPage::read(PAGE)?;
        let namespace = page.section("Use a namespace")?;
        let secured = ManualPage::read(SECURED_PAGE)?.section("Connect a Spring Cloud Alibaba application")?;
        let mut reader = GuideReader::with_secured_cluster(scenario)?;
        reader.shell.run_all(&namespace)?;
        let commands = secured.commands()?;
        let (add_account, questions) = commands.split_at(1);
        reader.shell.run(&add_account[0])?;
        // The application must start without the member that its `application.yml` names.
        reader.servers.members.kill(&[0])?;
        let _shop = GuideApplication::shop(&mut reader, ALIBABA, "10.0.0.5")?
            .settings(page.section("Write the application")?.block("yaml")?)
            .settings(namespace.block("yaml")?)
            .settings(secured.block("yaml")?)
            .jvm_options(&secured.blocks("text").concat())
            .start(&reader, "shop")?;
        reader.servers.members.restart(&[0])?;
        for question in questions {
            reader.shell.run(question)?;
        }
        reader.ensure_no_rejection()
    });
}
