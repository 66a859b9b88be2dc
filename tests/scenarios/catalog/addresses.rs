//! An address is one instance however clients and operators spell it.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::ensure;
use orana_api::encode_segment;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::scenario::eventually;
use orana_tests::tier;
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp};
use serde_json::json;

use super::instances::with_server;

const TIMEOUT: Duration = Duration::from_secs(20);
const JAVA_SPELLING: &str = "[2001:DB8:0:0:0:0:0:1%eth0]";

pub(super) fn shop() -> NacosServiceKey {
    NacosServiceKey {
        namespace: "public".into(),
        group_name: "DEFAULT_GROUP".into(),
        service_name: "shop".into(),
    }
}

#[tier(basic)]
fn an_ipv6_instance_is_usable_in_every_protocol_and_can_be_drained() {
    with_server("address-ipv6", |_, clients| {
        let ports = clients.ports;
        let connection = NacosConnection::open(ports.nacos)?;
        let instance = Instance {
            ip: JAVA_SPELLING.to_owned(),
            ..Instance::new("", 80, BTreeMap::new())
        };
        connection.call(&InstanceRequest::new(shop(), RegisterOp::RegisterInstance, instance))?;

        ensure!(ports.nacos_list("shop")?[0]["ip"] == JAVA_SPELLING);
        ensure!(ports.http_list("shop")?[0]["address"] == "[2001:db8::1]:80");
        eventually(TIMEOUT, || {
            let list = ports.eureka_list("shop")?;
            ensure!(list.len() == 1, "{list:?}");
            ensure!(list[0]["hostName"] == "[2001:db8::1]", "{list:?}");
            ensure!(list[0]["ipAddr"] == "2001:db8::1", "{list:?}");
            ensure!(list[0]["homePageUrl"] == "http://[2001:db8::1]:80/", "{list:?}");
            Ok(())
        })?;

        let drain = json!({"address": "[2001:0db8::0001]:80", "force": true});
        clients.http("POST /v1/drains", &drain.to_string())?;
        ensure!(ports.nacos_list("shop")?.is_empty());
        Ok(())
    });
}

#[tier(basic)]
fn heartbeats_overrides_and_deregistrations_accept_any_spelling() {
    with_server("address-spellings", |_, clients| {
        for (registered, other) in [
            (JAVA_SPELLING, "[2001:db8::0:1]"),
            ("10.0.0.1", "[::ffff:10.0.0.1]"),
            ("Shop-1.Example", "SHOP-1.example"),
        ] {
            let at = |ip: &'static str| [("serviceName", "shop"), ("ip", ip), ("port", "80")];
            let address = format!("{other}:80");
            clients.nacos("POST ns/instance", &at(registered))?;
            let over_http = json!({"service": "shop", "address": address, "ttl": "10m"});
            clients.http("POST /v1/instances", &over_http.to_string())?;
            let path = format!("/v1/instances/shop/{}", encode_segment(&address));

            ensure!(clients.nacos("PUT ns/instance/beat", &at(other))?["code"] == 10200);
            clients.http(&format!("PUT {path}/lease"), "")?;
            clients.nacos("PATCH ns/instance", &[&at(other)[..], &[("weight", "3")]].concat())?;
            let hosts = clients.ports.nacos_list("shop")?;
            ensure!(hosts.len() == 1, "{hosts:?}");
            ensure!(hosts[0]["ip"] == registered && hosts[0]["weight"] == 3.0, "{hosts:?}");
            ensure!(clients.ports.http_list("shop")?[0]["address"] == address);

            clients.nacos("DELETE ns/instance", &at(other))?;
            clients.http(&format!("DELETE {path}"), "")?;
            ensure!(clients.ports.nacos_list("shop")?.is_empty());
        }
        Ok(())
    });
}
