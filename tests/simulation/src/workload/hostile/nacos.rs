//! Random requests for Nacos' HTTP API and its gRPC service.

use http::Request;
use serde_json::{Value, json};

use super::vocabulary::{Subject, Vocabulary};
use crate::clients::GROUP;
use crate::clients::http::request;
use crate::cluster::PASSWORD;
use crate::model::names::{HOSTILE_USER, SANDBOX};
use crate::os::random::{one_in, pick};

/// Below `/nacos/`. Each is tried with every method.
const PATHS: &[&str] = &[
    "prometheus",
    "prometheus/namespaceId/{namespace}",
    "prometheus/namespaceId/{namespace}/service/{service}",
    "serverlist",
    "v1/auth/login",
    "v1/auth/users/login",
    "v1/console/namespaces",
    "v1/console/server/state",
    "v1/core/cluster/nodes",
    "v1/core/cluster/self",
    "v1/cs/configs",
    "v1/cs/configs/catalog",
    "v1/cs/configs/listener",
    "v1/cs/history",
    "v1/cs/history/configs",
    "v1/cs/history/previous",
    "v1/ns/catalog/instances",
    "v1/ns/catalog/service",
    "v1/ns/catalog/services",
    "v1/ns/cluster",
    "v1/ns/health",
    "v1/ns/health/checkers",
    "v1/ns/health/instance",
    "v1/ns/health/server",
    "v1/ns/instance",
    "v1/ns/instance/beat",
    "v1/ns/instance/list",
    "v1/ns/instance/metadata/batch",
    "v1/ns/instance/statuses",
    "v1/ns/operator/distro/client",
    "v1/ns/operator/metrics",
    "v1/ns/operator/push/state",
    "v1/ns/operator/switches",
    "v1/ns/ops/metrics",
    "v1/ns/ops/switches",
    "v1/ns/service",
    "v1/ns/service/list",
    "v1/ns/service/names",
    "v1/ns/service/selector/types",
    "v1/ns/service/subscribers",
    "v2/console/namespace",
    "v2/console/namespace/list",
    "v2/core/cluster/node/list",
    "v2/core/cluster/node/self",
    "v2/cs/config",
    "v2/cs/config/searchDetail",
    "v2/cs/history",
    "v2/cs/history/configs",
    "v2/cs/history/list",
    "v2/cs/history/previous",
    "v2/ns/client",
    "v2/ns/client/list",
    "v2/ns/client/publish/list",
    "v2/ns/client/service/publisher/list",
    "v2/ns/client/service/subscriber/list",
    "v2/ns/client/subscribe/list",
    "v2/ns/health",
    "v2/ns/health/instance",
    "v2/ns/instance",
    "v2/ns/instance/beat",
    "v2/ns/instance/list",
    "v2/ns/instance/metadata/batch",
    "v2/ns/operator/metrics",
    "v2/ns/operator/switches",
    "v2/ns/ops/metrics",
    "v2/ns/ops/switches",
    "v2/ns/service",
    "v2/ns/service/list",
    "v3/admin/core/cluster/node/list",
    "v3/admin/core/cluster/node/self",
    "v3/admin/core/namespace",
    "v3/admin/core/namespace/check",
    "v3/admin/core/namespace/list",
    "v3/admin/core/state",
    "v3/admin/cs/config",
    "v3/admin/cs/config/batch",
    "v3/admin/cs/config/beta",
    "v3/admin/cs/config/clone",
    "v3/admin/cs/config/export",
    "v3/admin/cs/config/import",
    "v3/admin/cs/config/list",
    "v3/admin/cs/config/listener",
    "v3/admin/cs/config/metadata",
    "v3/admin/cs/history",
    "v3/admin/cs/history/configs",
    "v3/admin/cs/history/list",
    "v3/admin/cs/history/previous",
    "v3/admin/ns/cluster",
    "v3/admin/ns/health/checkers",
    "v3/admin/ns/health/instance",
    "v3/admin/ns/instance",
    "v3/admin/ns/instance/list",
    "v3/admin/ns/instance/metadata/batch",
    "v3/admin/ns/instance/partial",
    "v3/admin/ns/ops/metrics",
    "v3/admin/ns/service",
    "v3/admin/ns/service/list",
    "v3/admin/ns/service/selector/types",
    "v3/admin/ns/service/subscribers",
    "v3/auth/user/login",
    "v3/client/cs/config",
    "v3/client/ns/instance",
    "v3/client/ns/instance/list",
];

/// These store data, so they get a quarter of the requests.
const WRITES: [&str; 2] = ["v1/ns/instance", "v1/cs/configs"];

/// Sent with every request. Nacos ignores the parameters that a path does not have.
const SUBJECT_FIELDS: [&str; 15] = [
    "namespaceId",
    "tenant",
    "customNamespaceId",
    "targetNamespaceId",
    "namespaceName",
    "groupName",
    "group",
    "serviceName",
    "dataId",
    "content",
    "ip",
    "port",
    "clientId",
    "nid",
    "ids",
];

/// These select other functions of a path.
const SWITCHES: [(&str, &str); 13] = [
    ("search", "blur"),
    ("search", "accurate"),
    ("show", "all"),
    ("export", "true"),
    ("exportV2", "true"),
    ("clone", "true"),
    ("beta", "true"),
    ("delType", "ids"),
    ("ephemeral", "false"),
    ("enabled", "false"),
    ("healthy", "false"),
    ("withInstances", "true"),
    ("protectThreshold", "1"),
];

const GRPC_REQUESTS: [&str; 16] = [
    "InstanceRequest",
    "BatchInstanceRequest",
    "PersistentInstanceRequest",
    "ServiceListRequest",
    "ServiceQueryRequest",
    "SubscribeServiceRequest",
    "NamingFuzzyWatchRequest",
    "ConfigQueryRequest",
    "ConfigPublishRequest",
    "ConfigRemoveRequest",
    "ConfigBatchListenRequest",
    "ConfigFuzzyWatchRequest",
    "LockOperationRequest",
    "ServerCheckRequest",
    "HealthCheckRequest",
    "ConnectionSetupRequest",
];

pub(super) fn http_request(words: &Vocabulary) -> Request<String> {
    let subject = words.subject();
    let (method, path) = if one_in(4) {
        ("POST", pick(&WRITES))
    } else {
        (
            pick(&["GET", "GET", "GET", "POST", "PUT", "DELETE", "PATCH"]),
            pick(PATHS),
        )
    };
    let path = path
        .replace("{namespace}", subject.namespace)
        .replace("{service}", pick(&["shop", "sandbox"]));

    // A search without a name matches everything.
    let named = SUBJECT_FIELDS.into_iter().filter(|_| method != "GET" || !one_in(8));
    let mut fields = Vec::from_iter(named.map(|name| (name, subject.text(name).unwrap_or_default())));
    let switches = SWITCHES.into_iter().filter(|_| one_in(6));
    fields.extend(switches.map(|(name, value)| (name, value.to_owned())));
    let listening = format!(
        "{}\u{2}{}\u{2}0\u{2}{}\u{1}",
        subject.data_id, subject.group, subject.namespace
    );
    fields.extend([
        ("id", subject.number("id").to_string()),
        ("pageNo", "1".to_owned()),
        ("pageSize", "100".to_owned()),
        ("Listening-Configs", listening),
        ("metadata", subject.metadata().to_string()),
    ]);
    let has_body = method != "GET";
    fields.retain(|(_, value)| has_body || value.len() < 1_000);
    let form = serde_urlencoded::to_string(fields).expect("pairs of strings");
    let path = format!("/nacos/{path}?username={HOSTILE_USER}&password={PASSWORD}");
    if has_body {
        request(
            method,
            &path,
            &[("content-type", "application/x-www-form-urlencoded")],
            form,
        )
    } else {
        request(method, &format!("{path}&{form}"), &[], String::new())
    }
}

/// The type and the body of a request. The body has the fields of all types.
pub(super) fn grpc_request(words: &Vocabulary) -> (&'static str, Value) {
    let subject = words.subject();
    let Subject { namespace, group, .. } = subject;
    let instance = json!({
        "ip": subject.address.ip(),
        "port": subject.address.port(),
        "weight": 1.0,
        "healthy": true,
        "enabled": !one_in(4),
        "metadata": subject.metadata(),
    });
    let kind = pick(&GRPC_REQUESTS);
    let action = match kind {
        "BatchInstanceRequest" => "batchRegisterInstance",
        _ => pick(&["registerInstance", "registerInstance", "deregisterInstance"]),
    };
    let pattern = format!("{namespace}>>{}>>*", pick(&[group, "*"]));
    let body = json!({
        "namespace": namespace,
        "tenant": namespace,
        "groupName": group,
        "group": group,
        "serviceName": subject.service,
        "dataId": subject.data_id,
        "content": subject.text("content"),
        "type": action,
        "instance": instance,
        "instances": [instance],
        "subscribe": true,
        "pageNo": 1,
        "pageSize": 100,
        "listen": true,
        "configListenContexts": [{"dataId": subject.data_id, "group": group, "tenant": namespace, "md5": "0"}],
        "groupKeyPattern": pattern,
        "watchType": "WATCH",
        "initializing": true,
        "receivedGroupKeys": [],
    });
    (kind, body)
}

/// A request that stores the account's `number`th instance or config.
pub(super) fn new_data(namespace: &str, number: u32) -> (&'static str, Value) {
    let (name, data) = (format!("{SANDBOX}-{number}"), "x".repeat(pick(&[1, 2_000, 60_000])));
    if one_in(4) {
        let config = json!({"tenant": namespace, "group": GROUP, "dataId": name, "content": data});
        return ("ConfigPublishRequest", config);
    }
    let registration = json!({
        "namespace": namespace,
        "groupName": GROUP,
        "serviceName": name,
        "type": "registerInstance",
        "instance": {"ip": "10.9.9.1", "port": 80, "metadata": {"note": data}},
    });
    ("InstanceRequest", registration)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::hostile::vocabulary::tests::server_source;

    #[test]
    fn every_path_is_attacked() {
        let source = server_source("protocols/nacos/src");
        let literals = source
            .split(".route(")
            .skip(1)
            .filter_map(|rest| rest.trim_start().strip_prefix("\"/nacos/"));
        let paths = Vec::from_iter(literals.filter_map(|rest| rest.split('"').next()));
        assert!(paths.len() > 50, "the routes are declared in another way now");
        for path in paths {
            assert!(path == "{*path}" || PATHS.contains(&path), "add `{path}` to `PATHS`");
        }
    }

    #[test]
    fn every_grpc_request_is_attacked() {
        let source = server_source("shared/orana-wire/src/nacos");
        let literals = source.split('"').filter(|text| text.chars().all(char::is_alphabetic));
        let kinds = Vec::from_iter(literals.filter(|text| text.ends_with("Request") && *text != "Request"));
        assert!(kinds.len() > 10, "the requests are declared in another way now");
        // The server sends these to its clients.
        let pushes = [
            "Notify",
            "Sync",
            "SetupAck",
            "ConnectReset",
            "ClientDetection",
            "ClientConfigMetric",
        ];
        for kind in kinds {
            let is_push = pushes.iter().any(|part| kind.contains(part));
            assert!(
                is_push || GRPC_REQUESTS.contains(&kind),
                "add `{kind}` to `GRPC_REQUESTS`"
            );
        }
    }
}
