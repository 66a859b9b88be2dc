//! Follows `docs/operate/sites.md` and the other pages about sites word for word, on two hosts with TLS and users.

use anyhow::Result;
use orana_tests::host::network;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::manual::page_hosts::{PageHosts, TYPED_PASSWORD};
use orana_tests::{run_scenario, tier};

const SITES: [&str; 2] = ["east", "west"];

/// The applications that the page assumes: site, service and address.
const INSTANCES: [(&str, &str, &str); 3] = [
    ("east", "shop", "10.1.0.5:8080"),
    ("west", "shop", "10.2.0.5:8080"),
    ("west", "mail", "10.2.0.6:25"),
];

/// The configurations that the page assumes: site, key and text.
const CONFIGS: [(&str, &str, &str); 3] = [
    ("east", "shop.yaml", "timeout: 5s"),
    ("east", "cart.yaml", "size: 20"),
    ("west", "shop.yaml", "timeout: 3s"),
];

#[tier(interop)]
fn each_command_of_the_page_holds() -> Result<()> {
    if !network::is_isolated() {
        return network::run_test_inside("");
    }
    run_scenario("manual-sites", 0, |scenario| {
        let hosts = PageHosts::start_named(scenario, &SITES)?;
        for site in SITES {
            start_server(&hosts, site)?;
        }
        for (site, service, address) in INSTANCES {
            register(&hosts, site, service, address)?;
        }
        for (site, key, text) in CONFIGS {
            hosts.run(
                site,
                &format!("echo '{text}' > {key} && orana config put {key} --file {key} --yes"),
            )?;
        }
        let page = ManualPage::read("docs/operate/sites.md")?;
        hosts.follow(&page.section("Link two sites")?)?;
        hosts.follow(&ManualPage::read("docs/operate/site-failover.md")?)?;
        hosts.follow(&ManualPage::read("docs/operate/site-drains.md")?)?;
        hosts.follow(&ManualPage::read("docs/operate/site-configs.md")?)?;
        hosts.follow(&page.section("Handle a link outage")?)?;
        hosts.follow(&page.section("Remove a link")?)
    });
    Ok(())
}

/// The steps of the page on clusters, for one member.
fn start_server(hosts: &PageHosts, site: &str) -> Result<()> {
    for step in [
        &format!("orana init --members {site}"),
        &format!("cp -r orana-cluster/{site}/* /etc/orana && chown -R orana: /etc/orana/certificates"),
        "systemctl enable --now orana",
        "orana user setup admin",
        "orana login --user admin",
    ] {
        hosts.run(site, step)?;
    }
    Ok(())
}

fn register(hosts: &PageHosts, site: &str, service: &str, address: &str) -> Result<()> {
    let instance = serde_json::json!({"service": service, "address": address, "ttl": "1h"});
    let curl = "curl --silent --show-error --fail --cacert /etc/orana/certificates/ca.pem";
    let request = format!("--user admin:{TYPED_PASSWORD} --data '{instance}' https://{site}:7710/v1/instances");
    hosts.run(site, &format!("{curl} {request}")).map(drop)
}
