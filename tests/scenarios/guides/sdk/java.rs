//! The guide of the SDK with Dubbo for Java on the other side.

use anyhow::{Result, ensure};
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{run_scenario, tier};

use super::examples::{JAVA_SERVICE, RUST_SERVICE};
use super::types;
use crate::guides::application::{DUBBO, GuideApplication};
use crate::guides::reader::{GuideReader, WAIT_TIMEOUT};

#[tier(interop)]
fn java_calls_the_provider_of_the_guide() {
    run_scenario("sdk-guide-provide", 1, |scenario| {
        let mut reader = GuideReader::with_server(scenario)?;
        let registry = reader.servers.addresses(|ports| ports.zookeeper);
        let mut provider = RUST_SERVICE.serve(scenario, &registry)?;
        let section = ManualPage::read(RUST_SERVICE.page)?.section("Call it from Java")?;
        let _checkout = GuideApplication::shop(&mut reader, DUBBO, "127.0.0.1")?
            .main_class("com.example.checkout.CheckoutApplication")
            .settings(section.block("yaml")?)
            .start(&reader, "checkout")?;
        reader.shell.run_all(&section)?;
        let status = provider.process().terminate(WAIT_TIMEOUT)?;
        ensure!(status.success(), "the provider ended with {status}");
        Ok(())
    });
}

#[tier(interop)]
fn the_consumer_of_the_guide_and_each_type_of_the_table_work_with_java() {
    run_scenario("sdk-guide-call", 1, |scenario| {
        let mut reader = GuideReader::with_server(scenario)?;
        let registry = reader.servers.addresses(|ports| ports.zookeeper);
        let page = ManualPage::read(JAVA_SERVICE.page)?;
        let _orders = GuideApplication::stock(&mut reader, DUBBO, "10.0.0.5", 20880)?
            .main_class("com.example.orders.OrdersApplication")
            .settings(page.block("yaml")?)
            .start(&reader, "orders")?;
        reader.shell.run_all(&page.section("Find the service")?)?;
        JAVA_SERVICE.run(scenario, &registry)?;
        echo_types(&registry)
    });
}

#[tokio::main]
async fn echo_types(registry: &str) -> Result<()> {
    let application = orana::Application::new("types").registry(&format!("zookeeper://{registry}?file-cache=false"))?;
    let echo = application.consumer().refer_to("com.example.api.TypeService");
    let echo = echo.timeout(WAIT_TIMEOUT).check_wait(WAIT_TIMEOUT).await?;
    types::check_with_java(&echo).await?;
    application.close().await;
    Ok(())
}
