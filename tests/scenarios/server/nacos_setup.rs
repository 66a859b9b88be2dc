//! What existing Nacos deployments and their setup scripts rely on, besides instances and configs.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, USER, ensure_fields};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(60);

#[tier(basic)]
fn a_custom_context_path_has_the_same_routes_probes_and_permissions() {
    run_scenario("nacos-context-path", 0, |scenario| {
        for (setting, prefix) in [("/", ""), ("/tools/registry", "/tools/registry")] {
            let settings = [("nacos-context-path", setting), ("anonymous", "none")];
            let mut cluster = ProtocolCluster::start(scenario, 1, &settings)?;
            let root = AdminClient::set_up_with_user(cluster.members.server(0))?;
            let nacos = AdminClient::new(cluster.ports[0].nacos);
            let login = format!("username={USER}&password={PASSWORD}");
            let config = "v1/cs/configs?group=G&dataId=a";
            nacos.expect(200, &format!("GET {prefix}/v1/console/health/readiness"), "")?;
            nacos.expect(200, &format!("POST {prefix}/v1/auth/login"), &login)?;
            nacos.expect(200, &format!("POST {prefix}/{config}&content=one"), &login)?;
            nacos.expect(403, &format!("GET {prefix}/{config}"), "")?;
            ensure!(nacos.expect(200, &format!("GET /nacos/{config}&{login}"), "")? == "one");
            root.get("configs/public/G/a")?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_single_server_lists_the_address_that_the_client_used_without_a_login() {
    run_scenario("nacos-server-list", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("anonymous", "none")])?;
        let request = "GET /nacos/serverlist?namespace=dev HTTP/1.0\r\nHost: nacos:18848\r\n\r\n";
        let response = http::exchange(cluster.ports[0].nacos, request)?;
        ensure!(response.ends_with("\r\n\r\nnacos:18848\n"), "{response}");
        Ok(())
    });
}

#[tier(basic)]
fn a_cluster_lists_the_nacos_ports_of_all_members_even_if_one_is_down() {
    run_scenario("nacos-members", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        let addresses = cluster.addresses(|ports| ports.nacos);
        let lists_all = || {
            let list = nacos.expect(200, "GET /nacos/serverlist", "")?;
            let listed: BTreeSet<_> = list.as_str().context("plain text")?.lines().collect();
            ensure!(listed == BTreeSet::from_iter(addresses.split(',')), "{list}");
            Ok(())
        };
        eventually(TIMEOUT, lists_all)?;
        cluster.members.terminate(2)?;
        let stopped = cluster.ports[2].nacos;
        for version in ["v2", "v3/admin"] {
            let path = format!("/nacos/{version}/core/cluster/node");
            for filter in ["state=down".to_owned(), format!("address=127.0.0.1:{stopped}")] {
                eventually(TIMEOUT, || {
                    let found = nacos.expect(200, &format!("GET {path}/list?{filter}"), "")?;
                    ensure_fields(&found["data"], json!([{"port": stopped, "state": "DOWN"}, null]))
                })?;
            }
            nacos.expect(400, &format!("GET {path}/list?state=asleep"), "")?;
            ensure!(nacos.expect(200, &format!("GET {path}/self"), "")?["data"]["state"] == "UP");
        }
        lists_all()
    });
}

#[tier(basic)]
fn a_remote_script_creates_namespaces_only_on_an_open_nacos_port() {
    run_scenario("nacos-open-namespaces", 0, |scenario| {
        for (anonymous, is_open) in [("nacos,http", true), ("http", false)] {
            let settings = [
                ("test-remote-clients", "true"),
                ("plain-logins", "nacos,http"),
                ("anonymous", anonymous),
            ];
            let mut cluster = ProtocolCluster::start(scenario, 1, &settings)?;
            let root = AdminClient::set_up_with_user(cluster.members.server(0))?;
            let nacos = AdminClient::new(cluster.ports[0].nacos);
            for (id, path) in [
                ("one", "v1/console/namespaces"),
                ("two", "v2/console/namespace"),
                ("three", "v3/admin/core/namespace"),
            ] {
                let target = format!("/nacos/{path}?namespaceId={id}&namespaceName=name-of-{id}");
                let create = format!("POST {target}");
                nacos.expect(403, &create, format!("username={USER}&password={PASSWORD}"))?;
                let too_long = format!("namespaceDesc={}", "a".repeat(2_000));
                nacos.expect(if is_open { 400 } else { 403 }, &create, too_long)?;
                nacos.expect(if is_open { 200 } else { 403 }, &create, "")?;
                nacos.expect(403, &format!("PUT {target}"), "")?;
                nacos.expect(403, &format!("DELETE {target}"), "")?;
                let listed = root.get("namespaces")?.to_string();
                ensure!(listed.contains(&format!("name-of-{id}")) == is_open, "{listed}");
            }
        }
        Ok(())
    });
}

#[tier(basic)]
fn version_2_describes_services_and_instances_with_its_own_fields() {
    run_scenario("nacos-v2-fields", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        let shop = "namespaceId=dev&groupName=G&serviceName=shop";
        let service = format!("/nacos/v2/ns/service?{shop}");
        let instance = format!("/nacos/v2/ns/instance?{shop}&ip=127.0.0.1&port=1&clusterName=east");
        nacos.expect(200, &format!("POST {service}"), "protectThreshold=0.5&metadata=team=a")?;
        nacos.expect(200, &format!("POST {instance}"), "")?;
        let expected = json!({
            "namespace": "dev",
            "groupName": "G",
            "serviceName": "shop",
            "protectThreshold": 0.5,
            "metadata": {"team": "a"},
            "ephemeral": true,
            "clusterMap": {"east": {"clusterName": "east", "healthChecker": {"type": "TCP"}}},
        });
        ensure_fields(&nacos.expect(200, &format!("GET {service}"), "")?["data"], expected)?;
        let found = nacos.expect(200, &format!("GET {instance}"), "")?;
        ensure_fields(&found["data"], json!({"serviceName": "G@@shop", "port": 1}))
    });
}
