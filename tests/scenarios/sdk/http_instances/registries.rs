//! Instances and their callers in each of the four protocol adapters of Orana's server.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use orana::Application;
use orana_api::drains::{EndDrain, GetDrain, StartDrain};
use orana_api::services::ChangeInstance;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::protocol_clients::ProtocolClients;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::json;
use tokio::runtime::Runtime;

use super::shop::{AN_HOUR, AxumShop, WAIT_LIMIT, ensure_shares, registry, wait_for_ports};

const SCHEMES: [&str; 4] = ["orana", "nacos", "eureka", "zookeeper"];

#[tier(basic)]
fn calls_follow_the_weights_a_drain_and_a_stop() {
    run_scenario("http-instances-calls", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("drain-apply-other", "100ms")])?;
        let operator = ProtocolClients::new(cluster.ports[0])?;
        for scheme in SCHEMES {
            check_calls(&operator, scheme).context(scheme)?;
        }
        Ok(())
    });
}

fn check_calls(operator: &ProtocolClients, scheme: &str) -> Result<()> {
    let runtime = Runtime::new()?;
    let name = format!("shop-{scheme}");
    let app = Application::new(&name).registry(&registry(operator.ports, scheme))?;
    let light = AxumShop::start(&runtime, &app, |server| server)?;
    let mut heavy = AxumShop::start(&runtime, &app, |server| server.weight(3.0).drain_time(AN_HOUR))?;
    let idle = AxumShop::start(&runtime, &app, |server| server.weight(0.0))?;
    let shop = runtime.block_on(app.instances(&name))?;
    // `/v1` tells its clients not to call an instance with weight 0. The other registries leave that to the SDK.
    let listed_idle = Vec::from_iter((scheme != "orana").then_some(idle.port));
    let wait_for_weighted = |ports: &[u16]| wait_for_ports(&shop, &[ports, &listed_idle[..]].concat());
    wait_for_weighted(&[light.port, heavy.port])?;
    ensure_shares(&runtime, &shop, &[(light.port, 25), (heavy.port, 75)])?;

    let address = format!("127.0.0.1:{}", heavy.port);
    operator.operate(&StartDrain {
        address: address.clone(),
        ..StartDrain::default()
    })?;
    eventually(WAIT_LIMIT, || {
        let status = operator.operate(&GetDrain {
            address: address.clone(),
            ..GetDrain::default()
        })?;
        ensure!(status.safe, "{status:?}");
        Ok(())
    })?;
    wait_for_weighted(&[light.port])?;
    ensure_shares(&runtime, &shop, &[(light.port, 100)])?;
    operator.operate(&EndDrain {
        address,
        ..EndDrain::default()
    })?;
    wait_for_weighted(&[light.port, heavy.port])?;

    heavy.begin_stop();
    wait_for_weighted(&[light.port])?;
    ensure!(heavy.get("/port")? == (200, heavy.port.to_string()));
    Ok(())
}

#[tier(basic)]
fn callers_follow_a_weight_that_an_operator_changes() {
    run_scenario("http-instances-weights", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let operator = ProtocolClients::new(cluster.ports[0])?;
        let runtime = Runtime::new()?;
        let to_one = |weight| ChangeInstance {
            weight: Some(weight),
            ..ChangeInstance::default()
        };
        let by_metadata = ChangeInstance {
            metadata: Some(BTreeMap::from([("weight".to_owned(), Some("1".to_owned()))])),
            ..ChangeInstance::default()
        };
        for (scheme, change) in [("nacos", to_one(1.0)), ("orana", to_one(1.0)), ("eureka", by_metadata)] {
            let name = format!("shop-{scheme}");
            let app = Application::new(&name).registry(&registry(operator.ports, scheme))?;
            let light = AxumShop::start(&runtime, &app, |server| server)?;
            let heavy = AxumShop::start(&runtime, &app, |server| server.weight(3.0))?;
            let shop = runtime.block_on(app.instances(&name))?;
            wait_for_ports(&shop, &[light.port, heavy.port])?;

            operator.operate(&ChangeInstance {
                id: name,
                address: format!("127.0.0.1:{}", heavy.port),
                ..change
            })?;

            let equal = [(light.port, 50), (heavy.port, 50)];
            eventually(WAIT_LIMIT, || ensure_shares(&runtime, &shop, &equal)).context(scheme)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn an_operators_weight_means_the_same_in_each_registry() {
    run_scenario("http-instances-weight-unit", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let runtime = Runtime::new()?;
        for scheme in SCHEMES {
            let name = format!("shop-{scheme}");
            let app = Application::new(&name).registry(&registry(cluster.ports[0], scheme))?;
            let light = AxumShop::start(&runtime, &app, |server| server)?;
            let heavy = AxumShop::start(&runtime, &app, |server| server)?;
            // A ZooKeeper client reads the node of another ZooKeeper client as it was written.
            let caller_scheme = if scheme == "zookeeper" { "orana" } else { scheme };
            let caller = Application::new("caller").registry(&registry(cluster.ports[0], caller_scheme))?;
            let shop = runtime.block_on(caller.instances(&name))?;
            wait_for_ports(&shop, &[light.port, heavy.port])?;

            let update = format!("instance update {name} 127.0.0.1:{} --weight 5", heavy.port);
            AdminClient::new(cluster.ports[0].http).command(&update)?;

            let shares = [(light.port, 17), (heavy.port, 83)];
            eventually(WAIT_LIMIT, || ensure_shares(&runtime, &shop, &shares)).context(scheme)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_callers_of_each_registry_read_the_settings_of_each_other() {
    run_scenario("http-instances-settings", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let runtime = Runtime::new()?;
        let mut shops = Vec::new();
        for scheme in SCHEMES {
            let app = Application::new("shop").registry(&registry(ports, scheme))?;
            shops.push(AxumShop::start(&runtime, &app, |server| {
                let server = server.weight(2.0).zone("east").metadata("version", "1.4");
                server.secure(true).grpc_port(9090)
            })?);
        }
        let all: Vec<u16> = shops.iter().map(|shop| shop.port).collect();
        for scheme in SCHEMES {
            let app = Application::new("web").registry(&registry(ports, scheme))?;
            let shop = runtime.block_on(app.instances("shop"))?;
            wait_for_ports(&shop, &all).context(scheme)?;
            for instance in shop.current().iter() {
                let has_settings = instance.weight() == 2.0
                    && instance.zone() == Some("east")
                    && instance.metadata()["version"] == "1.4"
                    && instance.url() == format!("https://127.0.0.1:{}", instance.port())
                    && instance.grpc_url() == "https://127.0.0.1:9090";
                ensure!(has_settings, "{scheme}: {instance:?}");
            }
        }

        let [_, of_nacos, of_eureka, _] = all[..] else {
            unreachable!("there is one port for each scheme");
        };
        let nacos = ports.nacos_list("shop")?;
        let own = nacos.iter().find(|instance| instance["port"] == of_nacos);
        let own = own.context("Nacos lacks its instance")?;
        ensure!(own["weight"] == 2.0 && own["clusterName"] == "east", "{own}");
        let eureka = ports.eureka_list("shop")?;
        let own = eureka.iter().find(|instance| instance["port"]["$"] == of_eureka);
        let own = own.context("Eureka lacks its instance")?;
        ensure!(
            own["securePort"] == json!({"$": of_eureka, "@enabled": "true"}),
            "{own}"
        );
        Ok(())
    });
}
