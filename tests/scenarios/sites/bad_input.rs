//! A site that sends nonsense, too much, or the name of its follower.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Result, ensure};
use axum::Router;
use axum::routing::post;
use orana_api::site_offer::MAX_OFFER_BYTES;
use orana_api::sites::{AddSite, LinkState, SiteLink};
use orana_core::percent;
use orana_tests::servers::test_sites::TestSite;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};

use super::links::{metadata_document, register, tree, wait_for_ports};

/// Gives the same answer to each request for its offer.
struct FakeSite {
    url: String,
    response: Arc<Mutex<String>>,
    _runtime: Runtime,
}

impl FakeSite {
    fn start() -> Result<FakeSite> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
        let url = format!("http://{}", listener.local_addr()?);
        let response = Arc::new(Mutex::new(String::new()));
        let shared = response.clone();
        let respond = move |_request: String| async move {
            tokio::time::sleep(Duration::from_millis(100)).await;
            shared.lock().expect("no thread has panicked").clone()
        };
        let router = Router::new().route("/v1/sites/offer/changes", post(respond));
        runtime.spawn(async move { axum::serve(listener, router).await });
        Ok(FakeSite {
            url,
            response,
            _runtime: runtime,
        })
    }

    fn answer(&self, text: impl ToString) {
        *self.response.lock().expect("no thread has panicked") = text.to_string();
    }

    /// Offers one instance of `shop`, and waits until `east` has started to follow with at most three copies.
    fn link(&self, east: &TestSite) -> Result<()> {
        self.answer(page("/services/shop", &[instance("good", 1)]));
        east.operate(&AddSite {
            name: "west".to_owned(),
            urls: vec![self.url.clone()],
            namespaces: vec!["public".to_owned()],
            max_instances: Some(3),
            ..AddSite::default()
        })?;
        east.wait_for_link("west", |link| {
            link.state == LinkState::Following && link.error.is_none()
        })?;
        Ok(())
    }
}

fn instance(name: &str, port: u16) -> Value {
    json!({"name": name, "host": "10.0.0.2", "port": port, "weight": 100})
}

fn page(path: &str, instances: &[Value]) -> Value {
    let directory = json!({"namespace": "public", "path": path, "instances": instances});
    json!({"site": "west", "revision": 1, "cursor": "1", "directories": [directory]})
}

fn with(mut document: Value, pointer: &str, field: &str, value: Value) -> Value {
    document.pointer_mut(pointer).expect("an object")[field] = value;
    document
}

fn wait_for_error(east: &TestSite, expected: &str) -> Result<SiteLink> {
    east.wait_for_link("west", |link| {
        link.error.as_ref().is_some_and(|error| error.contains(expected))
    })
}

#[tier(basic)]
fn nonsense_is_rejected_and_the_lists_stay() {
    run_scenario("links-nonsense", 0, |scenario| {
        let mut east = TestSite::start(scenario, "east")?;
        register(&east, "bank", 7)?;
        let west = FakeSite::start()?;
        let other = || page("/services/shop", &[instance("bad", 2)]);
        let rule = page("/dubbo/config/dubbo", &[instance("shop.tag-router", 2)]);
        for (response, expected) in [
            ("<html>".to_owned(), "not an offer"),
            (" ".repeat(MAX_OFFER_BYTES + 1), "more than 8388608 bytes"),
            (
                with(other(), "", "site", json!("east")).to_string(),
                "the name of this site",
            ),
            (
                with(other(), "", "site", json!("north")).to_string(),
                "is the site `north`",
            ),
            (
                with(other(), "", "cursor", json!("1".repeat(300))).to_string(),
                "no valid cursor",
            ),
            (
                with(other(), "/directories/0", "namespace", json!("dev")).to_string(),
                "does not include it",
            ),
            (rule.to_string(), "not a directory of providers"),
        ] {
            west.link(&east)?;
            west.answer(response);
            let link = wait_for_error(&east, expected)?;
            ensure!(
                link.state == LinkState::Rejected && link.instance_count == 1,
                "{link:?}"
            );
            wait_for_ports(&east, "shop", &[1])?;
            wait_for_ports(&east, "bank", &[7])?;
        }
        ensure!(tree(&east)?.children("/dubbo/config/dubbo")?.is_empty());
        let log = east.cluster.members.server(0).log().text_from(0);
        ensure!(log.contains("the name of this site"), "{log}");
        Ok(())
    });
}

#[tier(basic)]
fn rules_foreign_texts_and_too_many_instances_are_skipped() {
    run_scenario("links-too-much", 0, |scenario| {
        let east = TestSite::start(scenario, "east")?;
        let west = FakeSite::start()?;
        let rule = instance(&percent::encode("override://0.0.0.0/a.B?disabled=true"), 2);
        let large = with(
            instance("large", 2),
            "",
            "metadata",
            json!({"text": "x".repeat(300_000)}),
        );
        let application = with(instance("dubbo", 2), "", "dubbo_application", json!(true));
        let described = |field: &str, value: Value| {
            let offer = page("/services/bank", std::slice::from_ref(&application));
            with(offer, "/directories/0", field, value)
        };
        for (response, expected, copies) in [
            (page("/dubbo/a.B/providers", &[rule]), "its URL is not a provider", 1),
            (page("/services/shop", &[large]), "bytes of metadata", 1),
            (
                described("documents", json!({"dubbo": metadata_document("bank", "a.B")})),
                "not a metadata document",
                2,
            ),
            (
                described("interfaces", json!(["../config/dubbo/a"])),
                "name of an interface",
                2,
            ),
        ] {
            west.link(&east)?;
            west.answer(response);
            let link = wait_for_error(&east, expected)?;
            ensure!(
                link.state == LinkState::Following && link.instance_count <= copies,
                "{link:?}"
            );
        }
        for path in [
            "/dubbo/a.B/providers",
            "/dubbo/config/dubbo",
            "/dubbo/metadata",
            "/dubbo/mapping",
        ] {
            ensure!(tree(&east)?.children(path)?.is_empty(), "{path} has children");
        }

        west.link(&east)?;
        let many: Vec<Value> = (1..=5).map(|port| instance(&format!("good{port}"), port)).collect();
        west.answer(page("/services/shop", &many));
        let link = wait_for_error(&east, "more than 3 instances")?;
        ensure!(
            link.state == LinkState::Rejected && link.instance_count <= 3,
            "{link:?}"
        );
        west.answer(page("/services/shop", &many[3..]));
        wait_for_ports(&east, "shop", &[4, 5])?;
        east.wait_following("west").map(drop)
    });
}
