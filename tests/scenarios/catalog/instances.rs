//! Instances that several clients and protocols register, read and switch.

use std::collections::BTreeMap;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::changes::ListAudit;
use orana_api::drains::StartDrain;
use orana_api::instance_details::GetInstance;
use orana_api::processes::{InstanceState, Process};
use orana_api::services::{ChangeInstance, HealthCheck, ListConsumers, ListInstances, ListServices};
use orana_tests::clients::admin_client::ensure_fields;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TreeClient, run_scenario, tier};
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) fn with_server(name: &str, test: impl FnOnce(&mut ProtocolCluster, &ProtocolClients) -> Result<()>) {
    run_scenario(name, 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let clients = ProtocolClients::new(cluster.ports[0])?;
        test(&mut cluster, &clients)
    });
}

/// Registers through a new gRPC connection, which the instance needs.
fn register_over_grpc(clients: &ProtocolClients, service: &str, port: u16, metadata: Value) -> Result<NacosConnection> {
    let connection = NacosConnection::open(clients.ports.nacos)?;
    let service = NacosServiceKey {
        namespace: "public".into(),
        group_name: "DEFAULT_GROUP".into(),
        service_name: service.into(),
    };
    let metadata: BTreeMap<String, String> = serde_json::from_value(metadata)?;
    connection.call(&InstanceRequest::new(
        service,
        RegisterOp::RegisterInstance,
        Instance::new(HOST, port, metadata),
    ))?;
    Ok(connection)
}

fn nacos_instance(
    clients: &ProtocolClients,
    method: &str,
    service: &str,
    port: &str,
    more: &[(&str, &str)],
) -> Result<()> {
    let fields = [&[("serviceName", service), ("ip", HOST), ("port", port)], more].concat();
    clients.nacos(&format!("{method} ns/instance"), &fields).map(drop)
}

fn processes(clients: &ProtocolClients, service: &str) -> Result<Vec<Process>> {
    let list = clients.operate(&ListInstances {
        id: service.to_owned(),
        ..ListInstances::default()
    })?;
    Ok(list.instances.into_iter().map(|instance| instance.process).collect())
}

fn wait_for_registrations(clients: &ProtocolClients, service: &str, expected: usize) -> Result<()> {
    eventually(TIMEOUT, || {
        let count: usize = processes(clients, service)?
            .iter()
            .map(|one| one.registrations.len())
            .sum();
        ensure!(count == expected, "{count} registrations instead of {expected}");
        Ok(())
    })
}

/// The only node in the directory of a service.
fn only_node(clients: &ProtocolClients, service: &str) -> Result<Value> {
    let tree = TreeClient::new(format!("{HOST}:{}", clients.ports.zookeeper))?;
    let names = tree.children(&format!("/services/{service}"))?;
    ensure!(names.len() == 1, "{names:?}");
    let data = tree.data(&format!("/services/{service}/{}", names[0]))?;
    Ok(serde_json::from_slice(&data.context("data")?)?)
}

#[tier(basic)]
fn an_address_of_two_nacos_clients_is_listed_while_either_lives() {
    with_server("two-clients", |_, clients| {
        for earlier_one_stays in [true, false] {
            let mut connections = vec![
                register_over_grpc(clients, "shop", 1, json!({}))?,
                register_over_grpc(clients, "shop", 1, json!({}))?,
            ];
            wait_for_registrations(clients, "shop", 2)?;
            ensure!(clients.ports.nacos_list("shop")?.len() == 1);

            connections.remove(usize::from(earlier_one_stays));
            wait_for_registrations(clients, "shop", 1)?;
            ensure!(clients.ports.nacos_list("shop")?.len() == 1 && clients.ports.eureka_list("shop")?.len() == 1);
            connections.clear();
            wait_for_registrations(clients, "shop", 0)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_switch_is_explained_and_audited_and_belongs_to_one_application() {
    with_server("switch", |_, clients| {
        for service in ["shop", "cart"] {
            clients.register_in_eureka(&eureka_instance(service, 1))?;
            nacos_instance(clients, "POST", service, "2", &[])?;
        }
        clients.eureka("PUT apps/SHOP/eureka-1/status?value=OUT_OF_SERVICE", "")?;
        nacos_instance(clients, "PUT", "shop", "2", &[("enabled", "false")])?;
        clients.register_in_eureka(&eureka_instance("cart", 1))?;

        for process in processes(clients, "shop")? {
            ensure!(process.state == InstanceState::Disabled, "{process:?}");
            ensure!(
                process.disabled_by.is_some() && process.disabled_at.is_some(),
                "{process:?}"
            );
        }
        ensure!(clients.ports.nacos_list("shop")?.is_empty() && clients.ports.nacos_list("cart")?.len() == 2);
        let audit = clients.operate(&ListAudit::default())?.entries;
        let switches: Vec<_> = audit
            .iter()
            .filter(|entry| entry.action == "disable instance")
            .map(|entry| &entry.subject)
            .collect();
        ensure!(switches == ["127.0.0.1:2 of shop", "127.0.0.1:1 of shop"], "{audit:?}");
        Ok(())
    });
}

#[tier(basic)]
fn a_status_set_through_eureka_ends_with_the_lease() {
    with_server("eureka-status", |_, clients| {
        clients.register_in_eureka(&eureka_instance("shop", 1))?;
        clients.eureka("PUT apps/SHOP/eureka-1/status?value=OUT_OF_SERVICE", "")?;
        let mut short_lived = eureka_instance("shop", 1);
        short_lived["leaseInfo"]["durationInSecs"] = 1.into();
        clients.register_in_eureka(&short_lived)?;
        wait_for_registrations(clients, "shop", 0)?;

        clients.register_in_eureka(&eureka_instance("shop", 1))?;
        ensure_fields(
            &clients.ports.eureka_list("shop")?[0],
            json!({"status": "UP", "overriddenStatus": "UNKNOWN"}),
        )?;
        ensure!(clients.ports.nacos_list("shop")?.len() == 1);
        Ok(())
    });
}

#[tier(interop)]
fn a_switch_set_through_nacos_ends_a_minute_after_its_instance() {
    with_server("nacos-switch", |_, clients| {
        let first = register_over_grpc(clients, "shop", 1, json!({}))?;
        nacos_instance(clients, "PUT", "shop", "1", &[("enabled", "false")])?;
        drop(first);
        wait_for_registrations(clients, "shop", 0)?;
        let reconnected = register_over_grpc(clients, "shop", 1, json!({}))?;
        ensure!(clients.ports.nacos_list("shop")?.is_empty());
        drop(reconnected);
        wait_for_registrations(clients, "shop", 0)?;

        std::thread::sleep(Duration::from_secs(61));
        let _successor = register_over_grpc(clients, "shop", 1, json!({}))?;
        ensure!(clients.ports.nacos_list("shop")?.len() == 1);
        Ok(())
    });
}

#[tier(basic)]
fn only_changed_entries_are_laid_over_an_instance() {
    with_server("changed-entries", |_, clients| {
        nacos_instance(
            clients,
            "POST",
            "shop",
            "1",
            &[("metadata", r#"{"build":"1","tag":"a"}"#)],
        )?;
        nacos_instance(
            clients,
            "PUT",
            "shop",
            "1",
            &[("weight", "2.5"), ("metadata", r#"{"build":"1","tag":"b"}"#)],
        )?;
        nacos_instance(
            clients,
            "POST",
            "shop",
            "1",
            &[("metadata", r#"{"build":"2","tag":"a"}"#)],
        )?;

        let metadata = json!({"build": "2", "tag": "b"});
        ensure_fields(
            &clients.ports.nacos_list("shop")?[0],
            json!({"weight": 2.5, "metadata": metadata}),
        )?;
        ensure_fields(
            &clients.ports.http_list("shop")?[0],
            json!({"weight": 250, "metadata": metadata}),
        )?;
        ensure_fields(&clients.ports.eureka_list("shop")?[0], json!({"metadata": metadata}))?;
        ensure_fields(&only_node(clients, "shop")?, json!({"metadata": metadata}))?;
        ensure!(processes(clients, "shop")?[0].weight == Some(2.5));
        Ok(())
    });
}

#[tier(basic)]
fn weight_zero_stops_the_calls_to_a_eureka_instance_until_the_weight_is_raised() {
    with_server("weight-zero", |_, clients| {
        let set_weight = |weight| {
            clients.operate(&ChangeInstance {
                id: "shop".to_owned(),
                address: format!("{HOST}:1"),
                weight: Some(weight),
                ..ChangeInstance::default()
            })
        };
        let wait_for_status = |status: &str| {
            eventually(TIMEOUT, || {
                ensure_fields(&clients.ports.eureka_list("shop")?[0], json!({"status": status}))
            })
        };
        let instance = eureka_instance("shop", 1);
        clients.register_in_eureka(&instance)?;
        set_weight(0.0)?;
        wait_for_status("OUT_OF_SERVICE")?;
        ensure_fields(&clients.ports.http_list("shop")?[0], json!({"healthy": false}))?;
        ensure_fields(
            &clients.ports.nacos_list("shop")?[0],
            json!({"weight": 0.0, "enabled": true}),
        )?;

        // The status in the list does not become part of the next registration.
        clients.register_in_eureka(&instance)?;
        set_weight(100.0)?;
        wait_for_status("UP")
    });
}

#[tier(basic)]
fn an_instance_with_weight_zero_is_withheld_from_dubbo_and_does_not_allow_a_drain() {
    with_server("weight-zero-drain", |_, clients| {
        let dubbo = ("metadata", r#"{"dubbo.endpoints":"[]"}"#);
        nacos_instance(clients, "POST", "shop", "1", &[dubbo])?;
        nacos_instance(clients, "POST", "shop", "2", &[dubbo, ("weight", "0")])?;
        ensure!(clients.ports.nacos_list("shop")?.len() == 1);

        let drain = |port: u16| {
            clients.operate(&StartDrain {
                address: format!("{HOST}:{port}"),
                ..StartDrain::default()
            })
        };
        ensure!(drain(1).is_err(), "the last serving instance was drained");
        drain(2).map(drop)
    });
}

#[tier(basic)]
fn enabling_a_dubbo_provider_lifts_the_weight_zero_of_a_nacos_script() {
    with_server("weight-zero-dubbo", |_, clients| {
        let service = "providers:a.B::";
        nacos_instance(clients, "POST", service, "1", &[])?;
        nacos_instance(clients, "PATCH", service, "1", &[("weight", "0")])?;
        ensure!(clients.ports.nacos_list(service)?.is_empty());
        clients.operate(&ChangeInstance {
            id: "a.B".to_owned(),
            address: format!("{HOST}:1"),
            enabled: Some(true),
            ..ChangeInstance::default()
        })?;
        ensure!(clients.ports.nacos_list(service)?.len() == 1);
        Ok(())
    });
}

#[tier(basic)]
fn disabling_an_instance_that_is_deregistering_fails_only_without_effect() {
    with_server("disable-while-deregistering", |_, clients| {
        let provider = ProtocolClients::new(clients.ports)?;
        for round in 0..50 {
            let service = format!("shop-{round}");
            nacos_instance(&provider, "POST", &service, "1", &[])?;
            // Without a second instance, the service disappears as well.
            let others = round % 2;
            if others > 0 {
                nacos_instance(&provider, "POST", &service, "2", &[])?;
            }
            let disable = ChangeInstance {
                id: service.clone(),
                address: format!("{HOST}:1"),
                enabled: Some(false),
                ..ChangeInstance::default()
            };
            let response = thread::scope(|scope| {
                let disabling = scope.spawn(|| clients.operate(&disable));
                // The later rounds give the operator a longer head start, so that some requests overlap on any host.
                thread::sleep(Duration::from_micros(200) * round as u32);
                nacos_instance(&provider, "DELETE", &service, "1", &[]).map(|()| disabling.join().unwrap())
            })?;

            nacos_instance(&provider, "POST", &service, "1", &[])?;
            let is_disabled = clients.ports.nacos_list(&service)?.len() == others;
            ensure!(is_disabled == response.is_ok(), "{service}: {response:?}");
            if let Ok(instance) = response {
                ensure!(instance.process.state == InstanceState::Disabled, "{instance:?}");
            }
        }
        Ok(())
    });
}

#[tier(basic)]
fn an_added_instance_does_not_inherit_the_weight_of_a_removed_one() {
    with_server("weight-of-removed", |_, clients| {
        nacos_instance(clients, "POST", "shop", "1", &[("ephemeral", "false")])?;
        nacos_instance(clients, "PATCH", "shop", "1", &[("weight", "0")])?;
        nacos_instance(clients, "DELETE", "shop", "1", &[])?;
        let instance = json!({"address": format!("{HOST}:1"), "weight": 5});
        let added = clients.http("POST /v1/services/shop/instances", &instance.to_string())?;
        ensure_fields(&added, json!({"weight": 5.0}))
    });
}

#[tier(basic)]
fn an_ephemeral_registration_does_not_replace_a_persistent_one() {
    with_server("persistent-stays", |_, clients| {
        // The name of a Dubbo provider's registration contains its metadata.
        for service in ["shop", "providers:a.B::"] {
            nacos_instance(clients, "POST", service, "1", &[("ephemeral", "false")])?;
            let ephemeral = nacos_instance(clients, "POST", service, "1", &[("metadata", "a=b")]);
            let error = ephemeral.err().context("the registration was accepted")?.to_string();
            ensure!(
                error.contains("status 400") && error.contains("is persistent"),
                "{error}"
            );
            ensure_fields(&clients.ports.nacos_list(service)?[0], json!({"ephemeral": false}))?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn operators_learn_that_the_protect_threshold_sends_calls_to_unhealthy_instances() {
    with_server("protect-threshold", |_, clients| {
        nacos_instance(clients, "POST", "shop", "1", &[])?;
        nacos_instance(clients, "POST", "shop", "2", &[("healthy", "false")])?;
        for (threshold, unhealthy_called, share) in [("0.4", 0, 1.0), ("0.5", 1, 0.5)] {
            clients.nacos(
                "PUT ns/service",
                &[("serviceName", "shop"), ("protectThreshold", threshold)],
            )?;
            let list = clients.ports.nacos_list("shop")?;
            ensure!(list.iter().filter(|host| host["healthy"] == true).count() == 1 + unhealthy_called);
            let details = clients.http("GET /v1/services/shop", "")?;
            ensure_fields(&details, json!({"listed_as_healthy": unhealthy_called}))?;
            let traffic = clients.http("GET /v1/services/shop/traffic", "")?;
            ensure_fields(&traffic["shares"][0], json!({"share": share}))?;
            let page = clients.http("GET /services/shop", "")?.to_string();
            ensure!(
                page.contains("reached its protect threshold") == (unhealthy_called > 0),
                "{page}"
            );
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_drain_must_leave_an_instance_in_the_list_of_each_protocol() {
    with_server("dual-registration-drain", |_, clients| {
        nacos_instance(clients, "POST", "shop", "2", &[])?;
        for (eureka_status, nacos_weight, is_safe) in [("UP", "0", false), ("DOWN", "1", false), ("UP", "1", true)] {
            let mut instance = eureka_instance("shop", 1);
            instance["status"] = json!(eureka_status);
            clients.register_in_eureka(&instance)?;
            nacos_instance(clients, "POST", "shop", "1", &[("weight", nacos_weight)])?;

            eventually(TIMEOUT, || {
                let details = clients.operate(&GetInstance {
                    id: "shop".to_owned(),
                    address: format!("{HOST}:2"),
                    ..GetInstance::default()
                })?;
                ensure!(details.may_be_called && details.others_serving == usize::from(is_safe));
                Ok(())
            })?;
            let drain = clients.operate(&StartDrain {
                address: format!("{HOST}:2"),
                ..StartDrain::default()
            });
            ensure!(drain.is_ok() == is_safe, "{eureka_status}, weight {nacos_weight}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn after_a_start_every_instance_is_in_the_delta() {
    with_server("delta-after-start", |cluster, clients| {
        clients.register_in_eureka(&eureka_instance("shop", 1))?;
        cluster.members.terminate(0)?;
        cluster.members.restart(&[0])?;
        let delta = clients.eureka("GET apps/delta", "")?;
        let instance = json!({"instanceId": "eureka-1", "actionType": "ADDED"});
        ensure_fields(
            &delta,
            json!({"applications": {"application": [{"instance": [instance]}]}}),
        )
    });
}

#[tier(basic)]
fn eureka_and_nacos_share_a_name_with_capitals_in_any_order() {
    with_server("capitals", |_, clients| {
        clients.register_in_eureka(&eureka_instance("userService", 1))?;
        nacos_instance(clients, "POST", "userService", "2", &[])?;
        nacos_instance(clients, "POST", "orderService", "2", &[])?;
        clients.register_in_eureka(&eureka_instance("orderService", 1))?;
        for service in ["userService", "orderService"] {
            ensure!(clients.ports.nacos_list(service)?.len() == 2 && clients.ports.eureka_list(service)?.len() == 2);
        }
        ensure!(clients.operate(&ListServices::default())?.services.len() == 2);
        Ok(())
    });
}

#[tier(basic)]
fn a_eureka_port_can_be_a_plain_number_but_must_be_a_port() {
    with_server("eureka-port", |_, clients| {
        let mut instance = eureka_instance("shop", 1);
        instance["port"] = 8080.into();
        clients.register_in_eureka(&instance)?;
        for wrong in [
            json!("http"),
            json!({"$": "http"}),
            json!(65536),
            json!(-1),
            json!([80]),
        ] {
            instance["port"] = wrong;
            let (status, body) = clients.try_eureka("POST apps/SHOP", &json!({"instance": instance}).to_string())?;
            ensure!(
                status == 400 && body.contains("port"),
                "{}: {status} {body}",
                instance["port"]
            );
        }
        ensure_fields(
            &clients.ports.eureka_list("shop")?[0],
            json!({"status": "UP", "port": {"$": 8080}}),
        )?;
        ensure_fields(&clients.ports.nacos_list("shop")?[0], json!({"port": 8080}))
    });
}

#[tier(basic)]
fn a_dubbo_consumer_of_nacos_is_a_consumer_of_the_interface() {
    with_server("nacos-consumer", |_, clients| {
        let _provider = register_over_grpc(
            clients,
            "providers:com.example.A::",
            20880,
            json!({"application": "shop"}),
        )?;
        let metadata =
            json!({"application": "front", "side": "consumer", "category": "consumers", "protocol": "consumer"});
        let _consumer = register_over_grpc(clients, "consumers:com.example.A::", 0, metadata)?;

        let services = clients.operate(&ListServices::default())?.services;
        ensure!(
            services.len() == 1 && services[0].providers == 1 && services[0].consumers == 1,
            "{services:?}"
        );
        let request = ListConsumers {
            id: services[0].id.clone(),
            ..ListConsumers::default()
        };
        ensure!(clients.operate(&request)?.consumers[0].application.as_deref() == Some("front"));
        let tree = TreeClient::new(format!("{HOST}:{}", clients.ports.zookeeper))?;
        ensure!(tree.children("/dubbo/com.example.A/consumers")?.len() == 1);
        Ok(())
    });
}

#[tier(basic)]
fn tls_port_zone_and_status_arrive_in_the_other_protocols() {
    with_server("shared-facts", |_, clients| {
        let mut secure = eureka_instance("secure", 80);
        secure["securePort"] = json!({"$": 443, "@enabled": "true"});
        secure["metadata"] = json!({"zone": "east"});
        clients.register_in_eureka(&secure)?;
        ensure_fields(&clients.ports.http_list("secure")?[0], json!({"tls_port": 443}))?;
        ensure_fields(&clients.ports.nacos_list("secure")?[0], json!({"clusterName": "east"}))?;
        ensure_fields(&only_node(clients, "secure")?, json!({"port": 80, "sslPort": 443}))?;

        nacos_instance(
            clients,
            "POST",
            "zoned",
            "8443",
            &[("clusterName", "west"), ("metadata", r#"{"secure":"true"}"#)],
        )?;
        let expected = json!({"securePort": {"$": 8443, "@enabled": "true"}, "metadata": {"zone": "west"}});
        ensure_fields(&clients.ports.eureka_list("zoned")?[0], expected)?;

        let mut starting = eureka_instance("starting", 80);
        starting["status"] = "STARTING".into();
        clients.register_in_eureka(&starting)?;
        ensure_fields(&clients.ports.http_list("starting")?[0], json!({"healthy": false}))?;
        ensure!(processes(clients, "starting")?[0].state == InstanceState::Starting);
        Ok(())
    });
}

#[tier(basic)]
fn a_persistent_instance_of_any_protocol_can_have_a_health_check() {
    with_server("health-check", |_, clients| {
        let listener = std::net::TcpListener::bind((HOST, 0))?;
        let address = listener.local_addr()?.to_string();
        clients.http(
            "POST /v1/instances",
            &json!({"service": "db", "address": address, "persistent": true}).to_string(),
        )?;
        clients.operate(&ChangeInstance {
            id: "db".to_owned(),
            address,
            check: Some(HealthCheck::Tcp),
            ..ChangeInstance::default()
        })?;
        ensure!(processes(clients, "db")?[0].state == InstanceState::Up);

        drop(listener);
        eventually(Duration::from_secs(60), || {
            ensure_fields(&clients.ports.eureka_list("db")?[0], json!({"status": "DOWN"}))
        })?;
        let process = &processes(clients, "db")?[0];
        ensure!(
            process.state == InstanceState::Unhealthy
                && process.reason.as_ref().is_some_and(|reason| reason.contains("TCP")),
            "{process:?}"
        );
        Ok(())
    });
}
