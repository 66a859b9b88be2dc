//! `docs/guides/spring-cloud-netflix.md`, and its section of `docs/guides/secured-cluster.md`.

use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{run_scenario, tier};

use super::application::{GuideApplication, NETFLIX};
use super::reader::GuideReader;

const PAGE: &str = "docs/guides/spring-cloud-netflix.md";
const SECURED_PAGE: &str = "docs/guides/secured-cluster.md";

#[tier(interop)]
fn the_application_registers_and_is_taken_out_of_service() {
    run_scenario("guide-netflix", 1, |scenario| {
        let page = ManualPage::read(PAGE)?;
        let mut reader = GuideReader::with_server(scenario)?;
        let _shop = GuideApplication::shop(&mut reader, NETFLIX, "10.0.0.5")?
            .settings(page.section("Write the application")?.block("yaml")?)
            .start(&reader, "shop")?;
        reader.shell.run_all(&page.section("Run the application")?)?;
        reader.shell.run_all(&page.section("Take an instance out of service")?)
    });
}

#[tier(interop)]
fn the_application_logs_in_at_a_secured_cluster() {
    run_scenario("guide-netflix-secured", 1, |scenario| {
        let page = ManualPage::read(PAGE)?;
        let secured = ManualPage::read(SECURED_PAGE)?.section("Connect a Spring Cloud Netflix application")?;
        let mut reader = GuideReader::with_secured_cluster(scenario)?;
        reader.shell.run_all(&secured)?;
        let _shop = GuideApplication::shop(&mut reader, NETFLIX, "10.0.0.5")?
            .settings(page.section("Write the application")?.block("yaml")?)
            .settings(secured.block("yaml")?)
            .start(&reader, "shop")?;
        reader.shell.run_all(&page.section("Run the application")?)?;
        reader.ensure_no_rejection()
    });
}
