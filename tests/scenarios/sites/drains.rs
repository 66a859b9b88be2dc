//! Drains with several sites: followers that report, sites that take over, and the drain of a whole site.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use orana_api::TimeSpan;
use orana_api::drains::{DrainState, DrainStatus, GetDrain};
use orana_api::site_drains::FollowerDrainState;
use orana_api::sites::{AddSite, LinkState, ListSites};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields, keep_alive, register_all, registration_path};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::{http, requests};
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::manual::page_shell::PageShell;
use orana_tests::scenario::eventually;
use orana_tests::servers::test_sites::{SITE_TIMEOUT, TestLink, TestSite};
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::zookeeper::ClientRequest;
use serde_json::{Value, json};

const STOCK: &str = "org.example.Stock";
const PROVIDERS: &str = "/dubbo/org.example.Stock/providers";
const IN_EAST: &str = "10.1.0.5:8080";
const IN_WEST: &str = "10.2.0.5:8080";

fn start_site(scenario: &TestScenario, name: &str, members: usize) -> Result<TestSite> {
    let settings = [("drain-apply-dubbo", "100ms"), ("drain-apply-other", "100ms")];
    TestSite::start_with(scenario, name, members, &settings)
}

fn register(site: &TestSite, service: &str, address: &str) -> Result<()> {
    let instance = json!({"service": service, "address": address, "ttl": "1h"});
    site.admin().expect(201, "POST /v1/instances", instance).map(drop)
}

/// Providers of [`STOCK`], each with its address and its parameters.
fn register_providers(site: &TestSite, providers: &[(&str, &str)]) -> Result<()> {
    let mut owner = RawClient::connect(site.ports().zookeeper, 40_000)?;
    let path = |(address, parameters): &(&str, &str)| registration_path(STOCK, address, parameters);
    register_all(&mut owner, &providers.iter().map(path).collect::<Vec<_>>())?;
    keep_alive(owner);
    Ok(())
}

/// Also waits until `other` knows its follower.
fn follow(follower: &TestSite, other: &TestSite, options: AddSite) -> Result<TestLink> {
    let link = follower.follow_with(other, options)?;
    eventually(SITE_TIMEOUT, || {
        ensure!(followers(other)?.contains(&follower.name));
        Ok(())
    })?;
    Ok(link)
}

fn followers(site: &TestSite) -> Result<Vec<String>> {
    let followers = site.operate(&ListSites {})?.followers;
    Ok(followers.into_iter().map(|follower| follower.name).collect())
}

/// Reads as an operator, because drains wait for each client that has read a list.
fn wait_for_callable(site: &TestSite, service: &str, expected: &[&str]) -> Result<()> {
    eventually(SITE_TIMEOUT, || {
        let list = site.admin().get(&format!("services/{service}/instances"))?;
        let instances = list["instances"].as_array().context("no instances")?;
        let listed = instances.iter().filter(|instance| instance["state"] != "drained");
        let addresses: Vec<&str> = listed.filter_map(|instance| instance["address"].as_str()).collect();
        ensure!(addresses == expected, "{} has {list}", site.name);
        Ok(())
    })
}

fn wait_for_drain(site: &TestSite, address: &str, is_expected: impl Fn(&DrainStatus) -> bool) -> Result<DrainStatus> {
    eventually(SITE_TIMEOUT, || {
        let status = site.operate(&GetDrain {
            address: address.to_owned(),
            ..GetDrain::default()
        })?;
        ensure!(is_expected(&status), "{status:?}");
        Ok(status)
    })
}

fn has_follower(status: &DrainStatus, site: &str, state: FollowerDrainState) -> bool {
    let mut followers = status.followers.iter();
    followers.any(|follower| follower.site == site && follower.state == state)
}

fn ensure_rejected(site: &TestSite, arguments: &str, reason: &str) -> Result<()> {
    match site.command(arguments) {
        Ok(output) => bail!("`orana {arguments}` is not rejected: {output}"),
        Err(error) if error.to_string().contains(reason) => Ok(()),
        Err(error) => Err(error.context(format!("expected `{reason}`"))),
    }
}

/// A ZooKeeper consumer of [`STOCK`]. It has a new list only when it reads again.
fn subscribe(consumer: &mut RawClient) -> Result<()> {
    let read = ClientRequest::GetChildren(requests::with_watch(PROVIDERS));
    consumer.call(&read)?;
    Ok(())
}

fn add_token(site: &TestSite, token: Value) -> Result<AdminClient> {
    let admin = site.admin();
    Ok(admin.with_bearer(&admin.expect(201, "POST /v1/service-accounts", token)?["token"]))
}

#[tier(basic)]
fn a_drain_waits_until_other_sites_have_seen_a_deregistration() {
    run_scenario("sites-drain-deregistered", 0, |scenario| {
        let east = start_site(scenario, "east", 1)?;
        let west = start_site(scenario, "west", 1)?;
        let instance = json!({"service": "shop", "id": "one", "address": IN_EAST, "ttl": "1h"});
        east.admin().expect(201, "POST /v1/instances", instance)?;
        let _link = follow(&west, &east, AddSite::default())?;
        wait_for_callable(&west, "shop", &[IN_EAST])?;
        let poll = || AdminClient::new(west.ports().eureka).expect(200, "GET /eureka/apps", "");
        poll()?;

        east.admin().expect(204, "DELETE /v1/instances/shop/one", "")?;
        east.command(&format!("drain {IN_EAST} --force"))?;
        wait_for_drain(&east, IN_EAST, |status| {
            !status.safe && status.consumers.missing.len() == 1
        })?;
        poll()?;
        wait_for_drain(&east, IN_EAST, |status| status.safe).map(drop)
    });
}

#[tier(basic)]
fn in_a_mixed_application_only_the_drain_of_a_plain_instance_waits_for_eureka_clients() {
    run_scenario("sites-drain-mixed", 0, |scenario| {
        let east = start_site(scenario, "east", 1)?;
        let west = start_site(scenario, "west", 1)?;
        let plain = json!({"service": "shop", "id": "plain", "address": IN_EAST, "ttl": "1h"});
        east.admin().expect(201, "POST /v1/instances", plain)?;
        let dubbo = ["10.1.0.6:20880", "10.1.0.7:20880"];
        for address in dubbo {
            let metadata = json!({"dubbo.metadata.revision": "1f", "dubbo.metadata.storage-type": "local"});
            let instance = json!({"service": "shop", "address": address, "ttl": "1h", "metadata": metadata});
            east.admin().expect(201, "POST /v1/instances", instance)?;
        }
        let _link = follow(&west, &east, AddSite::default())?;
        wait_for_callable(&west, "shop", &[IN_EAST, dubbo[0], dubbo[1]])?;
        let poll = |site: &TestSite| AdminClient::new(site.ports().eureka).expect(200, "GET /eureka/apps", "");
        poll(&east)?;
        poll(&west)?;

        east.command(&format!("drain {}", dubbo[0]))?;
        wait_for_drain(&east, dubbo[0], |status| status.safe)?;

        east.command(&format!("drain {IN_EAST} --force"))?;
        east.admin().expect(204, "DELETE /v1/instances/shop/plain", "")?;
        wait_for_drain(&east, IN_EAST, |status| {
            !status.safe && status.consumers.missing.len() == 2
        })?;
        poll(&east)?;
        poll(&west)?;
        wait_for_drain(&east, IN_EAST, |status| status.safe).map(drop)
    });
}

#[tier(basic)]
fn a_drain_waits_for_the_consumers_of_other_sites() {
    run_scenario("sites-drain-wait", 0, |scenario| {
        let east = start_site(scenario, "east", 3)?;
        let west = start_site(scenario, "west", 1)?;
        let north = start_site(scenario, "north", 1)?;
        register_providers(
            &east,
            &[(IN_EAST, "application=stock"), ("10.1.0.6:8080", "application=stock")],
        )?;
        register_providers(&north, &[("10.3.0.5:8080", "application=stock")])?;
        let _links = [
            follow(&west, &east, AddSite::default())?,
            follow(&north, &east, AddSite::default())?,
        ];
        let mut in_west = RawClient::connect(west.ports().zookeeper, 40_000)?;
        let mut in_north = RawClient::connect(north.ports().zookeeper, 40_000)?;
        subscribe(&mut in_west)?;
        subscribe(&mut in_north)?;

        east.command(&format!("drain {IN_EAST}"))?;
        let status = wait_for_drain(&east, IN_EAST, |status| {
            has_follower(status, "north", FollowerDrainState::Notified) && !status.consumers.missing.is_empty()
        })?;
        // The consumer in `north` has never had the address, so it need not read its list again.
        ensure!(
            status.state == DrainState::Notifying && status.consumers.missing.len() == 1,
            "{status:?}"
        );
        ensure!(status.consumers.missing[0].site.as_deref() == Some("west"));
        ensure!(
            east.command(&format!("drain {IN_EAST}"))?
                .ends_with("127.0.0.1 in site west\n")
        );

        in_west.next_event(SITE_TIMEOUT)?;
        subscribe(&mut in_west)?;
        let printed = east.command(&format!("drain {IN_EAST} --wait"))?;
        ensure!(
            printed.contains("1 of 1 in site west") && printed.contains("safe to stop"),
            "{printed}"
        );
        // Only one member has got the reports.
        for ports in &east.cluster.ports {
            let member = AdminClient::new(ports.http).with_bearer(&json!(east.admin_token));
            let status = member.get(&format!("drains/{IN_EAST}?wait=30s"))?;
            ensure_fields(&status, json!({"safe": true, "consumers": {"total": 2, "notified": 2}}))?;
        }

        // No site takes over, and `west` has relied on the last one.
        east.command("drain 10.1.0.6:8080 --force")?;
        let status = wait_for_drain(&east, "10.1.0.6:8080", |status| {
            let mut followers = status.followers.iter();
            followers.any(|follower| follower.without_provider == [format!("{STOCK}::")])
        })?;
        ensure!(status.followers[0].site == "north" && status.followers[0].without_provider.is_empty());

        ensure!(east.command("sites")?.contains("north"));
        north.command("site delete east")?;
        eventually(SITE_TIMEOUT, || {
            ensure!(followers(&east)? == ["west"]);
            Ok(())
        })
    });
}

/// The leader cannot tell a dead member from an isolated one, which may fail over to the drained instance.
#[tier(basic)]
fn a_follower_with_local_providers_does_not_confirm_for_an_unreachable_member() {
    run_scenario("sites-drain-hidden-copy", 0, |scenario| {
        let east = start_site(scenario, "east", 1)?;
        let mut west = start_site(scenario, "west", 3)?;
        register_providers(&east, &[(IN_EAST, "application=stock")])?;
        register_providers(&west, &[(IN_WEST, "application=stock")])?;
        let _link = follow(&west, &east, AddSite::default())?;
        let mut consumer = RawClient::connect(west.ports().zookeeper, 40_000)?;
        subscribe(&mut consumer)?;
        keep_alive(consumer);

        west.cluster.members.terminate(2)?;
        east.command(&format!("drain {IN_EAST} --force"))?;
        let status = wait_for_drain(&east, IN_EAST, |status| status.consumers.notified == 1)?;
        ensure!(
            has_follower(&status, "west", FollowerDrainState::Notifying),
            "{status:?}"
        );
        Ok(())
    });
}

#[tier(basic)]
fn an_unresponsive_follower_holds_a_drain_until_it_answers_or_is_forgotten() {
    run_scenario("sites-drain-unresponsive", 0, |scenario| {
        let mut east = start_site(scenario, "east", 1)?;
        let west = start_site(scenario, "west", 1)?;
        for address in ["10.1.0.1:80", "10.1.0.2:80", "10.1.0.3:80", "10.1.0.4:80"] {
            register(&east, "shop", address)?;
        }
        let link = follow(&west, &east, AddSite::default())?;
        let is_unresponsive = |status: &DrainStatus| has_follower(status, "west", FollowerDrainState::NoResponse);

        link.relay.cut();
        east.restart()?;
        east.command("drain 10.1.0.1:80")?;
        let status = wait_for_drain(&east, "10.1.0.1:80", is_unresponsive)?;
        ensure!(!status.safe);
        ensure_rejected(&east, "drain 10.1.0.1:80 --wait --timeout 1s", "site west")?;

        // Another reader confirms the drain under the same name, and then leaves.
        let reader = add_token(&east, json!({"name": "reader", "role": "reader"}))?;
        let consumers = json!({"total": 0, "notified": 0, "missing": []});
        let reports = json!([{"revision": status.drain.revision, "is_notified": true, "consumers": consumers}]);
        east.command("drain 10.1.0.2:80")?;
        let mut forged = json!({"follower": "west", "site": "east", "keep": "1s", "reports": reports});
        reader.expect(200, "POST /v1/site-drains", &forged)?;
        ensure!(!wait_for_drain(&east, "10.1.0.1:80", is_unresponsive)?.safe);
        // It has not confirmed this one, but holds it only for its `keep`.
        wait_for_drain(&east, "10.1.0.2:80", |status| {
            has_follower(status, "west", FollowerDrainState::Expired)
        })?;
        forged["leaves"] = json!(true);
        reader.expect(200, "POST /v1/site-drains", &forged)?;
        reader.expect(403, "DELETE /v1/site-followers/west", "")?;
        forged["keep"] = json!("300d");
        ensure!(reader.request("POST /v1/site-drains", &forged)?.0 != 200);
        ensure!(followers(&east)? == ["west"]);

        link.relay.restore();
        wait_for_drain(&east, "10.1.0.1:80", |status| status.safe)?;

        link.relay.cut();
        east.command("drain 10.1.0.3:80")?;
        wait_for_drain(&east, "10.1.0.3:80", is_unresponsive)?;
        east.command("site forget west")?;
        wait_for_drain(&east, "10.1.0.3:80", |status| status.safe)?;
        ensure_rejected(&east, "site forget west", "no site `west` follows")
    });
}

#[tier(basic)]
fn a_drain_is_safe_when_the_copies_of_an_unresponsive_follower_must_have_gone() {
    run_scenario("sites-drain-expired", 0, |scenario| {
        let east = start_site(scenario, "east", 1)?;
        let west = start_site(scenario, "west", 1)?;
        register(&east, "shop", IN_EAST)?;
        let options = AddSite {
            keep: Some(TimeSpan(Duration::from_secs(10))),
            ..AddSite::default()
        };
        // The follower takes its first token back when it gets another one.
        let _first = follow(&west, &east, AddSite::default())?;
        let link = follow(&west, &east, options)?;
        eventually(SITE_TIMEOUT, || {
            let followers = east.operate(&ListSites {})?.followers;
            ensure!(followers.len() == 1 && followers[0].account.as_deref() == Some("token:follower-1"));
            Ok(())
        })?;
        link.relay.cut();
        let printed = east.command(&format!("drain {IN_EAST} --force --wait"))?;
        ensure!(printed.contains("site west has not confirmed"), "{printed}");
        west.wait_for_link("east", |link| link.instance_count == 0).map(drop)
    });
}

/// Two sites that follow each other, each with one instance of `shop`.
fn start_pair(scenario: &TestScenario) -> Result<(TestSite, TestSite, [TestLink; 2])> {
    let east = start_site(scenario, "east", 1)?;
    let west = start_site(scenario, "west", 1)?;
    register(&east, "shop", IN_EAST)?;
    register(&west, "shop", IN_WEST)?;
    let links = [
        follow(&east, &west, AddSite::default())?,
        follow(&west, &east, AddSite::default())?,
    ];
    Ok((east, west, links))
}

#[tier(basic)]
fn the_last_instance_is_drained_only_while_another_site_can_take_over() {
    run_scenario("sites-drain-last", 0, |scenario| {
        let (east, west, [to_west, _to_east]) = start_pair(scenario)?;
        let (drain, last) = (format!("drain {IN_EAST}"), "is the last instance of shop");
        ensure!(east.command(&format!("{drain} --wait"))?.contains("taken over by west"));
        wait_for_callable(&east, "shop", &[IN_WEST])?;
        ensure_rejected(&west, &format!("drain {IN_WEST}"), last)?;

        // The copy is the last instance here. Its drain concerns this site only.
        ensure_rejected(&east, &format!("drain {IN_WEST}"), last)?;
        let printed = east.command(&format!("drain {IN_WEST} --force --wait"))?;
        ensure!(
            printed.contains("drain it in site west") && !printed.contains("safe to stop"),
            "{printed}"
        );
        wait_for_callable(&west, "shop", &[IN_WEST])?;
        east.command(&format!("{drain} --end"))?;
        ensure_rejected(&east, &drain, last)?;
        east.command(&format!("drain {IN_WEST} --end"))?;

        east.command("site policy update shop local")?;
        ensure_rejected(&east, &drain, last)?;
        east.command("site policy update shop both")?;
        to_west.relay.cut();
        east.wait_for_link("west", |link| {
            link.state == LinkState::NoResponse && link.shown_count == 1
        })?;
        ensure_rejected(&east, &drain, last)?;
        to_west.relay.restore();
        east.wait_following("west")?;
        check_rules(&east, &west)
    });
}

/// The route keeps calls in the region `r1`.
fn check_rules(east: &TestSite, west: &TestSite) -> Result<()> {
    register_providers(east, &[("10.1.0.7:20880", "application=stock&region=r1")])?;
    register_providers(west, &[("10.2.0.7:20880", "application=stock&region=r2")])?;
    east.wait_for_link("west", |link| link.instance_count == 2)?;
    let preview = || east.admin().get("drain-preview?addresses=10.1.0.7");
    let taken_over = json!({"services": [{"remaining": 1, "needs_force": false, "taken_over_by": ["west"]}]});
    ensure_fields(&preview()?, taken_over.clone())?;

    let route = json!({"template": "route", "service": STOCK, "when": "", "then": "region=r1", "force": true});
    east.admin().expect(201, "POST /v1/changes", route)?;
    ensure_fields(&preview()?, json!({"services": [{"needs_force": true}]}))?;
    ensure_rejected(east, "drain 10.1.0.7", "is the last instance")?;

    register_providers(west, &[("10.2.0.8:20880", "application=stock&region=r1")])?;
    east.wait_for_link("west", |link| link.instance_count == 3)?;
    east.command("drain 10.1.0.7").map(drop)
}

#[tier(basic)]
fn a_whole_site_is_drained_for_maintenance() {
    run_scenario("sites-drain-site", 0, |scenario| {
        let (east, west, _links) = start_pair(scenario)?;
        let mut shell = PageShell::new(&scenario.dir().join("operator"))?;
        shell.set_variable("ORANA_SERVER", east.url());
        shell.set_variable("ORANA_TOKEN", &east.admin_token);
        let page = ManualPage::read("docs/operate/site-drains.md")?;
        shell.run_all(&page.section("Drain an instance")?)?;
        shell.run_all(&page.section("Drain a whole site")?)?;
        wait_for_callable(&east, "shop", &[IN_EAST])?;

        ensure_rejected(&east, "drain --site west", "belongs to the site `east`")?;
        let (status, _) = east
            .admin()
            .request("POST /v1/drains", json!({"address": "*", "force": true}))?;
        ensure!((400..500).contains(&status));
        let limited = add_token(&east, json!({"name": "shop", "role": "operator", "scopes": ["shop"]}))?;
        limited.expect(403, "POST /v1/sites/east/drain", json!({}))?;

        register(&east, "cart", "10.1.0.6:8080")?;
        ensure_rejected(&east, "drain --site east", "no other site can take over cart;")?;
        east.command("drain --site east --force --wait")?;
        west.wait_for_link("east", |link| link.instance_count == 0)?;
        register(&east, "shop", "10.1.0.9:8080")?;
        wait_for_callable(&east, "shop", &[IN_WEST])?;
        ensure_rejected(&west, "drain --site west", "no other site can take over shop;")?;
        ensure_rejected(&east, "drain --site west --end", "belongs to the site `east`")?;
        ensure!(limited.request("DELETE /v1/drains/*", "")?.0 >= 400);
        let drains_at = |address: &str| east.admin().get(&format!("addresses/{address}"));
        ensure_fields(&drains_at(IN_EAST)?, json!({"drains": [{"whole_site": "east"}]}))?;
        ensure!(drains_at(IN_WEST)?["drains"] == json!([]));

        east.command("drain --site east --for 1s")?;
        wait_for_callable(&east, "shop", &[IN_EAST, "10.1.0.9:8080"])?;
        west.wait_for_link("east", |link| link.instance_count == 3)?;
        ensure_rejected(&east, "drain --site east --end", "this site is not drained")?;
        check_console(&east)
    });
}

/// Opens a page, or submits its form. Fails unless the answer has the status and all the texts.
fn ensure_page(site: &TestSite, path: &str, form: &str, status: u16, texts: &[&str]) -> Result<()> {
    let method = if form.is_empty() { "GET" } else { "POST" };
    let headers = format!("{}{}Origin: http://localhost\r\n", site.admin().headers(), http::FORM);
    let (actual, html) = http::request(site.ports().http, method, path, &headers, form)?;
    let is_complete = texts.iter().all(|text| html.contains(text));
    ensure!(
        actual == status && is_complete,
        "{path} lacks {texts:?}: {actual} {html}"
    );
    Ok(())
}

fn check_console(east: &TestSite) -> Result<()> {
    let review = "/addresses/drain-site/east";
    ensure_page(east, "/cluster", "", 200, &[review, "Drain this site"])?;
    ensure_page(
        east,
        review,
        "",
        200,
        &["Taken over by west", "Consumers would have no provider"],
    )?;
    ensure_page(east, review, "do=confirm&force=true", 303, &[])?;
    wait_for_drain(east, "*", |status| status.safe)?;
    let progress = [
        "All instances of the site east",
        "Site west: 0 of 0",
        "You can stop the instances now",
    ];
    ensure_page(east, "/addresses/%2A", "", 200, &progress)?;
    ensure_page(east, "/", "", 200, &["Drain of the whole site", "the whole site</a>"])?;
    east.command(&format!("drain {IN_EAST}"))?;
    ensure_page(
        east,
        &format!("/addresses/undrain?address={IN_EAST}"),
        "do=confirm",
        303,
        &[],
    )?;
    ensure_fields(
        &east.admin().get("drains")?,
        json!({"total": 1, "drains": [{"id": "*"}]}),
    )?;
    let undrain = "/addresses/undrain?address=%2A";
    ensure_page(east, undrain, "", 200, &["Undrain the whole site"])?;
    ensure_page(east, undrain, "do=confirm", 303, &[])?;
    ensure_page(east, "/addresses/%2A", "", 200, &["This site is not drained"])
}
