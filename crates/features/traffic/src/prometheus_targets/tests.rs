//! The targets of a state with Dubbo processes and instances of applications.

use orana_api::monitor::{ListPrometheusTargets, PrometheusTargetList, TargetKind};
use orana_core::Timestamp;
use orana_kernel::fixture::{FixtureNode, view_of_nodes};
use serde_json::{Value, json};

use super::{ReadableServices, nacos, processes};

fn url(text: &str) -> FixtureNode {
    FixtureNode::of_url(text)
}

fn instance(application: &str, host: &str, port: u16, metadata: Value) -> FixtureNode {
    let id = format!("{}:{port}", orana_core::percent::encode(host));
    let data = json!({
        "name": application, "id": id, "address": host, "port": port,
        "payload": {"metadata": metadata}, "registrationTimeUTC": 1,
    });
    FixtureNode {
        path: format!("/services/{application}/{id}"),
        data: Some(data.to_string().into_bytes()),
    }
}

fn registry(nodes: impl IntoIterator<Item = FixtureNode>) -> ReadableServices {
    ReadableServices {
        services: view_of_nodes(nodes).services().cloned().collect(),
        overrides_acls: false,
        now: Timestamp::MAX,
    }
}

/// Each target with the value of a label, in their order.
fn with_label(list: &PrometheusTargetList, name: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for group in &list.0 {
        let value = group.labels.get(name).map_or("", String::as_str);
        lines.extend(group.targets.iter().map(|target| format!("{target} {value}")));
    }
    lines.sort();
    lines
}

fn all_targets(registry: &ReadableServices) -> PrometheusTargetList {
    processes::list_targets(registry, &ListPrometheusTargets::default())
}

#[test]
fn spring_has_its_metrics_at_the_management_port_and_path() {
    for (metadata, expected) in [
        (json!({}), "h:80 /metrics"),
        (
            json!({"preserved.register.source": "SPRING_CLOUD"}),
            "h:80 /actuator/prometheus",
        ),
        (json!({"instance_status": "UP"}), "h:80 /actuator/prometheus"),
        (json!({"management.port": "81"}), "h:81 /actuator/prometheus"),
        (json!({"management.port": "-1"}), "h:80 /actuator/prometheus"),
        (
            json!({"management.context-path": "shop/"}),
            "h:80 /shop/actuator/prometheus",
        ),
        (json!({"management.endpoints.web.base-path": "/"}), "h:80 /prometheus"),
        (
            json!({"management.context-path": "/a/../.."}),
            "h:80 /actuator/prometheus",
        ),
        (
            json!({"management.context-path": "/shutdown?"}),
            "h:80 /actuator/prometheus",
        ),
    ] {
        let list = all_targets(&registry([instance("shop", "h", 80, metadata.clone())]));
        assert_eq!(with_label(&list, "__metrics_path__"), [expected], "{metadata}");
    }
}

#[test]
fn a_process_is_one_target_however_it_is_registered() {
    let registry = registry([
        url("dubbo://a:20880/x.One?application=shop&release=3.3.6"),
        url("dubbo://a:20880/x.Two?application=shop&release=3.3.6"),
        url("tri://a:50051/x.Two?application=shop&release=3.3.6"),
        url("dubbo://b:20880/x.One?application=shop&release=3.3.6"),
        url("consumer://b/x.Old?application=shop&release=3.3.6&category=consumers&qos.port=33333"),
        url("dubbo://c:20880/x.Old?application=old&release=2.7.23"),
        url("dubbo://d:20880/x.One?application=web&release=3.3.6"),
        instance("web", "d", 80, json!({"management.port": "81"})),
        instance("plain", "::1", 80, json!({})),
        instance("plain-alias", "::1", 80, json!({})),
        instance("hostile", "e/shutdown?", 80, json!({})),
    ]);
    assert_eq!(
        with_label(&all_targets(&registry), "__meta_orana_kind"),
        [
            "[::1]:80 other",
            "a:22222 dubbo3",
            "b:33333 dubbo3",
            "c:22222 dubbo2",
            "d:81 spring"
        ]
    );
    let of_dubbo = ListPrometheusTargets {
        kind: Some(TargetKind::Dubbo3),
        port: Some(9),
        ..ListPrometheusTargets::default()
    };
    assert_eq!(
        with_label(&processes::list_targets(&registry, &of_dubbo), "application"),
        ["a:9 shop", "b:33333 shop", "d:9 web"]
    );
}

#[test]
fn a_process_has_the_best_state_of_its_providers() {
    let registry = registry([
        url("dubbo://a:20880/x.One?application=shop&disabled=true"),
        url("dubbo://a:20880/x.Two?application=shop"),
        url("dubbo://b:20880/x.One?application=shop&disabled=true"),
        url("consumer://b/x.Two?application=shop&category=consumers"),
        url("consumer://c/x.Two?application=web&category=consumers"),
    ]);
    assert_eq!(
        with_label(&all_targets(&registry), "__meta_orana_state"),
        ["a:22222 up", "b:22222 disabled", "c:22222 up"]
    );
    assert_eq!(
        with_label(&nacos::list_targets(&registry, None), "__meta_orana_state"),
        ["a:20880 up", "b:20880 disabled"]
    );
}

#[test]
fn the_list_grows_with_the_processes_and_not_with_their_interfaces() {
    let provider = |number: usize| {
        let interface = number / 200;
        let host = number % 200;
        url(&format!(
            "dubbo://h{host}:20880/x.S{interface}?application=shop&release=3.3.6"
        ))
    };
    let registry = registry((0..10_000).map(provider));
    for list in [all_targets(&registry), nacos::list_targets(&registry, None)] {
        let sizes: Vec<_> = list.0.iter().map(|group| group.targets.len()).collect();
        assert_eq!(sizes, [200]);
    }
}
