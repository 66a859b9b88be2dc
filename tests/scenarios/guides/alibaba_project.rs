//! `docs/guides/import-nacos-project.md`: a gateway and two services get all their configs from one SQL dump, and
//! follow edits in the console.

use std::fs;

use anyhow::{Context, Result, ensure};
use orana_api::encode_segment;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};

use super::application::{ALIBABA, GATEWAY, GuideApplication};
use super::reader::{GuideReader, WAIT_TIMEOUT};

#[tier(interop)]
fn a_gateway_and_two_services_start_from_a_dump_and_follow_the_console() {
    run_scenario("guide-alibaba-project", 3, |scenario| {
        let page = ManualPage::read("docs/guides/import-nacos-project.md")?;
        let mut reader = GuideReader::with_settings(scenario, &[("dev", "true")])?;
        fs::write(
            reader.shell.directory().join("nacos.sql"),
            include_str!("alibaba_project.sql"),
        )?;
        let commands = page.commands()?;
        let [import, call_orders, call_stock, call_orders_again] = &commands[..] else {
            anyhow::bail!("the guide has other commands than this scenario expects");
        };
        reader.shell.run(import)?;

        let settings = page.block("yaml")?;
        let mut applications = Vec::new();
        // The gateway comes last, so that `127.0.0.1:8080` on the page stands for its port.
        for (name, program, main_class) in [
            ("orders", ALIBABA, "com.example.shop.ShopApplication"),
            ("stock", ALIBABA, "com.example.shop.ShopApplication"),
            ("gateway", GATEWAY, "org.orana.interop.GatewayApplication"),
        ] {
            let application = GuideApplication::shop(&mut reader, program, "10.0.0.5")?
                .main_class(main_class)
                .settings(&settings.replace("gateway", name));
            applications.push(application.start(&reader, name)?);
        }
        reader.shell.run(call_orders)?;
        reader.shell.run(call_stock)?;

        let console = AdminClient::new(reader.servers.ports[0].http);
        edit_in_console(&console, "common.yaml", "Hello", "Welcome")?;
        reader.shell.run(call_orders_again)?;
        edit_in_console(&console, "gateway.yaml", "/stock/", "/inventory/")?;
        eventually(WAIT_TIMEOUT, || {
            let response = reader.run_line("curl -s 127.0.0.1:8080/inventory/hello")?;
            ensure!(response.trim() == "Welcome from stock", "{response}");
            Ok(())
        })
    });
}

/// Replaces a part of a config, and submits the forms of the editor and of its review.
fn edit_in_console(console: &AdminClient, data_id: &str, old: &str, new: &str) -> Result<()> {
    let path = format!("configs/dev/DEFAULT_GROUP/{data_id}");
    let config = console.get(&path)?;
    let content = config["content"].as_str().context("no content")?.replace(old, new);
    let etag = config["etag"].as_str().context("no entity tag")?;
    let form = format!("content={}&etag={}", encode_segment(&content), encode_segment(etag));

    let browser = console.with(http::FORM.trim());
    browser.expect(200, &format!("GET /{path}/edit"), "")?;
    browser.expect(200, &format!("POST /{path}/publish"), &form)?;
    browser.expect(303, &format!("POST /{path}/publish"), format!("{form}&do=confirm"))?;
    Ok(())
}
