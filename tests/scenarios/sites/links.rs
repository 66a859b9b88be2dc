//! Links between sites: what travels, restarts, cuts, limits, TLS, and the permissions of a link.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::TimeSpan;
use orana_api::overview::GetOverview;
use orana_api::site_offer::ReadOffer;
use orana_api::sites::{AddSite, LinkState, ListSites};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields, keep_alive, register_all, registration_path};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{NodeMode, create_record};
use orana_tests::scenario::eventually;
use orana_tests::servers::test_sites::{SITE_TIMEOUT, TestSite, link_all};
use orana_tests::{TreeClient, run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use orana_wire::zookeeper::request::CreateRequest;
use orana_wire::zookeeper::{Acl, ClientRequest};
use serde_json::{Value, json};

const REVISION: &str = "0123456789abcdef0123456789abcdef";
/// ZooKeeper's permission to read.
const READ: i32 = 1;

/// Registers an instance over HTTP for an hour. Its id is its address.
pub(super) fn register(site: &TestSite, service: &str, port: u16) -> Result<()> {
    let instance = json!({"service": service, "address": format!("10.0.0.1:{port}"), "ttl": "1h"});
    site.admin().expect(201, "POST /v1/instances", instance).map(drop)
}

fn deregister(site: &TestSite, service: &str, port: u16) -> Result<()> {
    let line = format!("DELETE /v1/instances/{service}/10.0.0.1:{port}");
    let (status, response) = site.admin().request(&line, "")?;
    ensure!((200..300).contains(&status), "{line}: {response}");
    Ok(())
}

/// Waits until Nacos clients get these ports. `service` can have further fields of the query after it.
pub(super) fn wait_for_ports(site: &TestSite, service: &str, expected: &[u64]) -> Result<()> {
    eventually(SITE_TIMEOUT, || {
        let list = site.ports().nacos_list(service)?;
        let mut ports: Vec<u64> = list.iter().filter_map(|host| host["port"].as_u64()).collect();
        ports.sort_unstable();
        ensure!(ports == expected, "{} lists {ports:?} for {service}", site.name);
        Ok(())
    })
}

pub(super) fn tree(site: &TestSite) -> Result<TreeClient> {
    TreeClient::new(format!("127.0.0.1:{}", site.ports().zookeeper))
}

pub(super) fn metadata_document(application: &str, interface: &str) -> String {
    let service = json!({"name": interface, "path": interface, "protocol": "tri"});
    json!({"app": application, "revision": REVISION, "services": {format!("{interface}:tri"): service}}).to_string()
}

/// Registers an instance through Nacos for an hour.
pub(super) fn register_in(
    site: &TestSite,
    namespace: &str,
    service: &str,
    port: &str,
    mut metadata: Value,
) -> Result<()> {
    metadata["preserved.heart.beat.timeout"] = json!("3600000");
    metadata["preserved.ip.delete.timeout"] = json!("3600000");
    let metadata = metadata.to_string();
    let fields = [
        ("namespaceId", namespace),
        ("serviceName", service),
        ("ip", "10.0.0.1"),
        ("port", port),
        ("metadata", metadata.as_str()),
    ];
    site.clients()?.nacos("POST ns/instance", &fields).map(drop)
}

fn add_token(site: &TestSite, name: &str, role: &str, scopes: &[&str]) -> Result<String> {
    let request = json!({"name": name, "role": role, "scopes": scopes});
    let added = site.admin().expect(201, "POST /v1/service-accounts", request)?;
    Ok(added["token"].as_str().context("a token")?.to_owned())
}

fn ensure_rejected(site: &TestSite, arguments: &str, expected: &str) -> Result<()> {
    let error = site.command(arguments).err().context("the command has succeeded")?;
    ensure!(
        error.to_string().contains(expected),
        "expected `{expected}` in: {error}"
    );
    Ok(())
}

#[tier(basic)]
fn three_sites_offer_only_their_own_instances() {
    run_scenario("links-three", 0, |scenario| {
        let east = TestSite::start(scenario, "east")?;
        let west = TestSite::start(scenario, "west")?;
        let north = TestSite::start(scenario, "north")?;
        let _links = link_all(&[&east, &west, &north], Duration::ZERO)?;
        let empty = east.link("west")?;
        ensure!(empty.instance_count == 0 && empty.error.is_none(), "{empty:?}");

        register(&west, "shop", 1)?;
        wait_for_ports(&east, "shop", &[1])?;
        wait_for_ports(&north, "shop", &[1])?;
        let copy = json!([{"clusterName": "west", "metadata": {"orana.site": "west", "zone": "west"}}]);
        ensure_fields(&json!(east.ports().nacos_list("shop")?), copy)?;
        // North shows its copy of the first instance while it offers this one.
        register(&north, "bank", 2)?;
        wait_for_ports(&east, "bank", &[2])?;
        ensure!(east.link("north")?.instance_count == 1);

        deregister(&west, "shop", 1)?;
        for site in [&east, &west, &north] {
            wait_for_ports(site, "shop", &[])?;
        }
        let table = east.command("sites")?;
        ensure!(
            table.contains("this site is `east`") && table.contains("following"),
            "{table}"
        );
        east.command("site delete north")?;
        ensure!(east.ports().nacos_list("bank")?.is_empty());
        ensure_rejected(&east, "site delete north", "does not follow")?;
        let audit = json!({"entries": [{"action": "remove site", "subject": "north"}]});
        ensure_fields(&east.admin().get("audit?q=remove")?, audit)
    });
}

#[tier(basic)]
fn a_link_survives_restarts_and_changes_of_leader() {
    run_scenario("links-restarts", 0, |scenario| {
        let mut east = TestSite::start_with(scenario, "east", 3, &[])?;
        let mut west = TestSite::start_with(scenario, "west", 3, &[])?;
        register(&west, "shop", 1)?;
        let ports = west.cluster.ports.iter();
        east.operate(&AddSite {
            name: "west".to_owned(),
            urls: ports.map(|ports| format!("http://127.0.0.1:{}", ports.http)).collect(),
            token: Some(add_token(&west, "east", "reader", &[])?.into()),
            ..AddSite::default()
        })?;
        wait_for_ports(&east, "shop", &[1])?;
        for ports in &east.cluster.ports {
            let member = AdminClient::new(ports.http).with_bearer(&json!(east.admin_token));
            let expected = json!({"site": "east", "links": [{"state": "following", "instance_count": 1}]});
            eventually(SITE_TIMEOUT, || ensure_fields(&member.get("sites")?, expected.clone()))?;
        }
        let written = || {
            let response = tree(&east)?.data("/services/shop/10.0.0.1:1@west")?;
            response.context("ZooKeeper clients do not see the copy")
        };
        let before = written()?;

        // The link begins at the first address.
        west.cluster.members.terminate(0)?;
        let (_, leader) = east.cluster.members.roles()?;
        east.cluster.members.terminate(leader)?;
        west.cluster.members.roles()?;
        eventually(SITE_TIMEOUT, || register(&west, "shop", 2))?;
        wait_for_ports(&east, "shop", &[1, 2])?;
        let after = tree(&east)?.data("/services/shop/10.0.0.1:1@west")?;
        ensure!(after == Some(before), "the copy was registered again");

        east.stop()?;
        deregister(&west, "shop", 1)?;
        west.restart()?;
        east.restart()?;
        wait_for_ports(&east, "shop", &[2])?;
        east.wait_following("west").map(drop)
    });
}

#[tier(basic)]
fn copies_outlive_a_cut_for_the_stated_time_and_no_longer() {
    run_scenario("links-cut", 0, |scenario| {
        let mut east = TestSite::start(scenario, "east")?;
        let west = TestSite::start(scenario, "west")?;
        register(&west, "shop", 1)?;
        let link = east.follow(&west)?;
        link.relay.cut();
        let cut = east.wait_for_link("west", |link| link.state == LinkState::NoResponse)?;
        let responded_at = cut.responded_at.context("the time of the last answer")?;
        ensure!(
            cut.copies_end_at == Some(responded_at + Duration::from_mins(10)),
            "{cut:?}"
        );
        let problems = json!(east.operate(&GetOverview::default())?.problems).to_string();
        ensure!(problems.contains("site_link_down"), "{problems}");
        let metrics = east.admin().expect(200, "GET /metrics", "")?;
        let metrics = metrics.as_str().context("a text")?;
        ensure!(metrics.contains("orana_site_link_up{site=\"west\"} 0"), "{metrics}");

        east.restart()?;
        let restarted = east.wait_for_link("west", |link| link.state == LinkState::NoResponse)?;
        ensure!(restarted.copies_end_at == cut.copies_end_at, "{restarted:?}");
        wait_for_ports(&east, "shop", &[1])?;
        register(&west, "shop", 2)?;
        deregister(&west, "shop", 1)?;
        link.relay.restore();
        wait_for_ports(&east, "shop", &[2])?;

        let short = AddSite {
            keep: Some(TimeSpan(Duration::from_secs(3))),
            ..AddSite::default()
        };
        let link = east.follow_with(&west, short)?;
        link.relay.cut();
        wait_for_ports(&east, "shop", &[])?;
        link.relay.restore();
        wait_for_ports(&east, "shop", &[2])
    });
}

#[tier(basic)]
fn a_link_is_limited_by_its_options_its_token_and_acls() {
    run_scenario("links-limits", 0, |scenario| {
        let east = TestSite::start(scenario, "east")?;
        let west = TestSite::start(scenario, "west")?;
        register(&west, "shop", 1)?;
        register(&west, "bank", 2)?;
        register_in(&west, "dev", "shop", "3", json!({}))?;
        let mut session = RawClient::connect(west.ports().zookeeper, 40_000)?;
        let hidden = CreateRequest {
            acl: Some(vec![Acl {
                perms: READ,
                scheme: Some("ip".into()),
                id: Some("10.9.9.9".into()),
            }]),
            ..create_record(
                "/services/bank/hidden",
                br#"{"name":"bank","id":"hidden","address":"10.0.0.1","port":4,"registrationTimeUTC":1}"#,
                NodeMode::Persistent,
            )
        };
        tree(&west)?.put("/services/bank", "")?;
        ensure!(session.call(&ClientRequest::Create(hidden))?.is_ok());
        tree(&west)?.put(&registration_path("a.B", "10.0.0.1", "application=web"), "")?;

        let everything = add_token(&west, "everything", "reader", &[])?;
        let only_bank = add_token(&west, "only-bank", "reader", &["service:bank"])?;
        for (token, options, of_shop, of_bank, of_dev) in [
            (&everything, "", vec![1], vec![2], vec![3]),
            (&everything, " --namespace dev", vec![], vec![], vec![3]),
            (&everything, " --service sh*", vec![1], vec![], vec![3]),
            (&only_bank, "", vec![], vec![2], vec![]),
        ] {
            let exists = !east.operate(&ListSites {})?.links.is_empty();
            let (verb, wrong_verb, rejection) = if exists {
                ("update", "create", "already exists")
            } else {
                ("create", "update", "no site `west`")
            };
            let link = format!("west --url {} --token {token}{options}", west.url());
            ensure_rejected(&east, &format!("site {wrong_verb} {link}"), rejection)?;
            east.command(&format!("site {verb} {link}"))?;
            ensure!(east.command("site get west")?.contains(&west.url()));
            let link = east.wait_following("west")?;
            ensure!(
                link.instance_count == of_shop.len() + of_bank.len() + of_dev.len(),
                "{link:?}"
            );
            ensure!(link.skipped_count == of_bank.len(), "{link:?}");
            wait_for_ports(&east, "shop", &of_shop)?;
            wait_for_ports(&east, "bank", &of_bank)?;
            wait_for_ports(&east, "shop&namespaceId=dev", &of_dev)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_large_offer_arrives_in_pages_and_then_causes_no_traffic_and_no_writes() {
    run_scenario("links-pages", 0, |scenario| {
        let east = TestSite::start(scenario, "east")?;
        let west = TestSite::start(scenario, "west")?;
        let padding = format!("padding={}", "x".repeat(2_000));
        let provider = |number: usize| {
            let interface = format!("a.Service{}", number / 300);
            registration_path(&interface, &format!("10.0.0.1:{}", number + 1), &padding)
        };
        let mut session = RawClient::connect(west.ports().zookeeper, 40_000)?;
        register_all(&mut session, &(0..1_200).map(provider).collect::<Vec<_>>())?;
        keep_alive(session);
        let _link = east.follow(&west)?;
        let link = east.link("west")?;
        ensure!(link.instance_count == 1_200 && link.service_count == 4, "{link:?}");
        let names = tree(&east)?.children("/dubbo/a.Service3/providers")?;
        ensure!(names.len() == 300 && names.iter().all(|name| name.contains("orana.site%3Dwest")));

        let mut page = west.operate(&ReadOffer::default())?;
        ensure!(page.has_more, "the offer has only one page");
        while !page.directories.is_empty() {
            page = west.operate(&ReadOffer {
                cursor: page.cursor,
                ..ReadOffer::default()
            })?;
        }
        ensure!(
            page.cursor.is_some() && serde_json::to_vec(&page)?.len() < 300,
            "{page:?}"
        );

        // A new link reads all pages again.
        let revision = || east.admin().get("services").map(|list| list["revision"].as_i64());
        let before = revision()?.context("a revision")?;
        let _link = east.follow(&west)?;
        let writes = revision()?.context("a revision")? - before;
        ensure!(writes < 8, "{writes} commands, although the copies alone would need 8");
        Ok(())
    });
}

#[tier(basic)]
fn mapping_and_metadata_travel_with_an_application_and_replace_nothing() {
    run_scenario("links-metadata", 0, |scenario| {
        let east = TestSite::start(scenario, "east")?;
        let west = TestSite::start(scenario, "west")?;
        let in_east = tree(&east)?;
        let in_west = tree(&west)?;
        let document = metadata_document("shop", "a.Stock");
        let local_document = metadata_document("bank", "a.Local");
        in_east.put("/dubbo/mapping/a.Stock", "local")?;
        in_east.put(&format!("/dubbo/metadata/bank/{REVISION}"), &local_document)?;
        in_west.put("/dubbo/mapping/a.Stock", "gone,shop")?;
        in_west.put(&format!("/dubbo/metadata/shop/{REVISION}"), &document)?;
        in_west.put(
            &format!("/dubbo/metadata/bank/{REVISION}"),
            &metadata_document("bank", "a.Remote"),
        )?;
        in_west.put(&format!("/dubbo/config/{REVISION}/secret"), "password=1")?;
        for (key, group, text) in [("a.Stock", "mapping", "shop"), ("shop", REVISION, document.as_str())] {
            let fields = [("tenant", "dev"), ("dataId", key), ("group", group), ("content", text)];
            west.clients()?.nacos("POST cs/configs", &fields)?;
        }
        let metadata = json!({"dubbo.metadata.revision": REVISION, "dubbo.metadata.storage-type": "remote"});
        for (namespace, application) in [
            ("public", "shop"),
            ("public", "bank"),
            ("public", "secret"),
            ("dev", "shop"),
        ] {
            register_in(&west, namespace, application, "1", metadata.clone())?;
        }

        let _link = east.follow(&west)?;
        let link = east.link("west")?;
        ensure!(link.instance_count == 4 && link.error.is_none(), "{link:?}");
        let text = |path: &str| anyhow::Ok(String::from_utf8(in_east.data(path)?.unwrap_or_default())?);
        ensure!(text("/dubbo/mapping/a.Stock")? == "local,shop");
        ensure!(text(&format!("/dubbo/metadata/shop/{REVISION}"))? == document);
        ensure!(text(&format!("/dubbo/metadata/bank/{REVISION}"))? == local_document);
        ensure!(in_east.children(&format!("/dubbo/config/{REVISION}"))?.is_empty());
        let in_dev = |key: &str, group: &str| {
            let fields = [("tenant", "dev"), ("dataId", key), ("group", group)];
            east.clients()?.try_nacos("GET cs/configs", "", &fields)
        };
        ensure!(in_dev("a.Stock", "mapping")? == (200, "shop".to_owned()));
        ensure!(in_dev("shop", REVISION)? == (200, document.clone()));

        in_west.put("/dubbo/mapping/a.Later", "shop")?;
        register_in(&west, "public", "late", "1", metadata)?;
        wait_for_ports(&east, "late", &[1])?;
        let late_path = format!("/dubbo/metadata/late/{REVISION}");
        let late_document = metadata_document("late", "a.Late");
        in_west.put(&late_path, &late_document)?;
        eventually(SITE_TIMEOUT, || {
            ensure!(text("/dubbo/mapping/a.Later")? == "shop");
            ensure!(text(&late_path)? == late_document);
            Ok(())
        })
    });
}

#[tier(basic)]
fn a_link_is_tried_before_it_is_stored() {
    run_scenario("links-tried", 0, |scenario| {
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            aliases: Vec::new(),
            clients: Vec::new(),
        };
        let directory = |name: &str| scenario.dir().join(name);
        create_certificates(&directory("right"), &request)?;
        create_certificates(&directory("wrong"), &request)?;
        let certificates = directory("right/localhost").display().to_string();
        let settings = [("certificates", &*certificates), ("http-tls", "optional")];
        let east = TestSite::start(scenario, "east")?;
        let west = TestSite::start_with(scenario, "west", 1, &settings)?;
        let nameless = TestSite::start(scenario, "")?;
        register(&west, "shop", 1)?;
        let token = add_token(&west, "east", "reader", &[])?;
        let url = format!("https://localhost:{}", west.ports().http);
        let right = format!("--ca {certificates}/ca.pem");
        let wrong = format!("--ca {}", directory("wrong/localhost/ca.pem").display());
        let closed = scenario.reserve_port()?;
        for (arguments, expected) in [
            (format!("west --url {url} --token {token} {wrong}"), "has a certificate"),
            (
                format!("west --url {url} --token {token}0 {right}"),
                "rejects the token",
            ),
            (format!("west --url {url} --token password {right}"), "expected a token"),
            (
                format!("north --url {url} --token {token} {right}"),
                "is the site `west`",
            ),
            (format!("east --url {url} --token {token} {right}"), "name of its own"),
            (format!("west --url {}", east.url()), "each site needs its own"),
            (format!("west --url {}", nameless.url()), "has no name"),
            (format!("west --url http://127.0.0.1:{closed}"), "is not responding"),
            (
                format!("west --url http://west.invalid:7710 --token {token}"),
                "needs `https://`",
            ),
        ] {
            ensure_rejected(&east, &format!("site create {arguments}"), expected)?;
        }
        ensure_rejected(
            &nameless,
            &format!("site create east --url {}", east.url()),
            "has no name",
        )?;
        ensure!(east.operate(&ListSites {})?.links.is_empty());

        east.command(&format!("site create west --url {url} --token {token} {right}"))?;
        wait_for_ports(&east, "shop", &[1])
    });
}

#[tier(basic)]
fn the_follower_keeps_a_key_that_reads_only_the_offer_and_ends_with_its_token() {
    run_scenario("links-key", 0, |scenario| {
        let mut east = TestSite::start(scenario, "east")?;
        let west = TestSite::start(scenario, "west")?;
        register(&west, "shop", 1)?;
        let token = add_token(&west, "strong", "admin", &[])?;
        let added = east.operate(&AddSite {
            name: "west".to_owned(),
            urls: vec![west.url()],
            token: Some(token.as_str().into()),
            ..AddSite::default()
        })?;
        ensure!(added.warnings.concat().contains("can also write"), "{added:?}");
        wait_for_ports(&east, "shop", &[1])?;

        let key = orana_access::site_key_of_token(&token)?;
        let thief = AdminClient::new(west.ports().http).with_bearer(&json!(key));
        thief.expect(200, "POST /v1/sites/offer/changes", "{}")?;
        for line in [
            "GET /v1/services",
            "GET /v1/configs",
            "GET /v1/sites",
            "POST /v1/sites",
            "GET /v1/backup",
        ] {
            thief.expect(401, line, "")?;
        }
        let forged = AdminClient::new(west.ports().http).with_bearer(&json!(key.replace("strong", "scenario")));
        forged.expect(401, "POST /v1/sites/offer/changes", "{}")?;
        let log = east.cluster.members.server(0).log().text_from(0);
        let shown = format!("{log} {} {}", east.admin().get("sites")?, east.admin().get("audit")?);
        ensure!(!shown.contains(&token) && !shown.contains(&key), "{shown}");

        west.command("service-account delete strong")?;
        let rejected = east.wait_for_link("west", |link| link.state == LinkState::Rejected)?;
        ensure!(rejected.error.is_some_and(|error| error.contains("rejects the token")));
        wait_for_ports(&east, "shop", &[1])?;
        east.follow(&west).map(drop)
    });
}
