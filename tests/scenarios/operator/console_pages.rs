//! The pages of the console as HTML, without a browser: each page that a link leads to is rendered, shows what
//! clients have registered, and escapes their texts. `console.rs` does the jobs of an operator in Chromium.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, keep_alive, register_all, registration_path};
use orana_tests::clients::http;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};

const MARKUP: &str = "<img id=injected src=x>";
/// A missing translation, a missing argument of one, and what only the API may say.
pub(super) const RAW_TEXTS: [&str; 4] = ["⟦", "{$", "`", "override://"];
/// The links of sorted and filtered tables lead to ever more variants of a page.
const MAX_VARIANTS: usize = 4;

#[tier(basic)]
fn each_linked_page_is_rendered_and_escapes_the_texts_of_clients() {
    run_scenario("console-pages", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let (_, first_page) = http::request(ports.http, "GET", "/", "", "")?;
        let nacos_setting = format!("server-addr: 127.0.0.1:{}", ports.nacos);
        ensure!(first_page.contains(&nacos_setting), "no first run: {first_page}");

        let mut application = RawClient::connect(ports.zookeeper, 20_000)?;
        let registrations = [
            registration_path("org.example.Stock", "127.0.0.1:20880", "application=warehouse"),
            registration_path("org.example.Stock", "127.0.0.2", "application=checkout"),
            registration_path(&format!("z{MARKUP}"), "127.0.0.1:1", &format!("application=z{MARKUP}")),
        ];
        register_all(&mut application, &registrations)?;
        keep_alive(application);
        let server = cluster.members.server(0);
        server.http_request(
            "POST",
            "/nacos/v1/cs/configs?dataId=shop.yaml&group=shop&content=%3Cimg+id=injected%3E",
            "",
        )?;
        let administrator = AdminClient::new(ports.http).set_up(&server.data())?;

        let mut pages = crawl(ports.http, administrator.headers(), "")?;
        pages.extend(
            crawl(ports.http, administrator.headers(), "Accept-Language: zh-CN\r\n")?
                .into_iter()
                .map(|(path, html)| (format!("{path} in Chinese"), html)),
        );
        for (path, html) in &pages {
            ensure!(!html.contains("<img id=injected"), "{path} has the markup of a client");
            for raw in RAW_TEXTS {
                let line = html.lines().find(|line| line.contains(raw));
                ensure!(line.is_none(), "{path} shows `{raw}`: {line:?}");
            }
        }
        for text in [
            "org.example.Stock",
            "warehouse",
            "checkout",
            "127.0.0.1:20880",
            "shop.yaml",
            "img id=injected",
        ] {
            ensure!(pages.values().any(|html| html.contains(text)), "no page shows `{text}`");
        }
        Ok(())
    });
}

/// Follows all links from the first page. Returns each page by its path.
pub(super) fn crawl(port: u16, login: &str, language: &str) -> Result<BTreeMap<String, String>> {
    let headers = &format!("{login}{language}");
    let mut pages = BTreeMap::new();
    let mut variants: BTreeMap<String, usize> = BTreeMap::new();
    let mut waiting = ["/", "/counts", "/search?q=e", "/search/suggestions?q=e"]
        .map(str::to_owned)
        .to_vec();
    while let Some(target) = waiting.pop() {
        let path = target.split('?').next().unwrap_or_default();
        let seen = variants.entry(path.to_owned()).or_default();
        if pages.contains_key(&target) || *seen == MAX_VARIANTS {
            continue;
        }
        *seen += 1;
        let (status, html) = http::request(port, "GET", &target, headers, "").with_context(|| target.clone())?;
        ensure!(matches!(status, 200 | 303), "{target} has the status {status}: {html}");
        waiting.extend(links(&html));
        pages.insert(target, html);
    }
    Ok(pages)
}

/// The targets of the links to this server, without the downloads from its API.
fn links(html: &str) -> impl Iterator<Item = String> {
    let targets = html.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next());
    let own = targets.filter(|target| target.starts_with('/') && !target.starts_with("/v1/"));
    own.map(|target| target.replace("&#38;", "&").replace("&amp;", "&"))
}
