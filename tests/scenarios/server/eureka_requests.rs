//! The requests of Eureka's REST interface, one by one: the answers that clients depend on, and invalid
//! input.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::servers::eureka::EurekaServer;
use orana_tests::{run_scenario, scenario::eventually, tier};
use serde_json::{Value, json};

const JSON: &str = "Accept: application/json\r\nContent-Type: application/json\r\n";
/// The server may cache lists for a second.
const CACHE_TIMEOUT: Duration = Duration::from_secs(10);

#[tier(basic, upstream)]
fn each_request_has_the_response_that_clients_depend_on() {
    run_scenario("eureka-requests", 1, |scenario| {
        let server = EurekaServer::launch_subject(scenario)?;
        let status = |method: &str, path: &str, body: &str| -> Result<u16> {
            Ok(server.send(method, path, JSON, body).context(path.to_owned())?.0)
        };
        let expect = |method: &str, path: &str, expected: u16| -> Result<()> {
            let found = status(method, path, "")?;
            ensure!(found == expected, "{method} {path}: {found} instead of {expected}");
            Ok(())
        };
        let instance = |id: &str, last_dirty: u64| {
            let mut fields = registration(id);
            fields["instance"]["lastDirtyTimestamp"] = last_dirty.to_string().into();
            fields.to_string()
        };
        let status_of = |id: &str| -> Result<String> {
            let response = server.request("GET", &format!("apps/SHOP/{id}"), "")?;
            let response: Value = serde_json::from_str(&response)?;
            Ok(response["instance"]["status"].as_str().context("a status")?.to_owned())
        };

        // Registrations and renewals.
        expect("GET", "apps/SHOP", 404)?;
        expect("PUT", "apps/SHOP/a1?status=UP&lastDirtyTimestamp=1000", 404)?;
        ensure!(status("POST", "apps/SHOP", &instance("a1", 1000))? == 204);
        ensure!(status("POST", "v2/apps/shop", &instance("a2", 1000))? == 204);
        ensure!(status("POST", "apps/OTHER", &instance("a1", 1000))? == 400);
        expect("PUT", "apps/SHOP/a1?status=UP&lastDirtyTimestamp=1000", 200)?;
        expect("PUT", "apps/SHOP/a1?status=UP&lastDirtyTimestamp=999", 200)?;
        expect("PUT", "apps/SHOP/a1", 200)?;
        expect("PUT", "apps/SHOP/a1?status=UP&lastDirtyTimestamp=1001", 404)?;

        // Another server passes on a renewal.
        let replicated = format!("{JSON}x-netflix-discovery-replication: true\r\n");
        let (conflict, newer) = server.send("PUT", "apps/SHOP/a1?lastDirtyTimestamp=999", &replicated, "")?;
        ensure!(conflict == 409 && newer.contains("\"a1\""), "{conflict} {newer}");

        // A client's own status is its latest one, whereas Eureka keeps the first `UP` or `OUT_OF_SERVICE`.
        if server.orana().is_some() {
            for own in ["STARTING", "OUT_OF_SERVICE", "UP", "OUT_OF_SERVICE", "UP"] {
                let mut fields = registration("a2");
                fields["instance"]["status"] = own.into();
                fields["instance"]["lastDirtyTimestamp"] = "1000".into();
                ensure!(status("POST", "apps/SHOP", &fields.to_string())? == 204);
                ensure!(status_of("a2")? == own, "{own}");
            }
        }

        // The status of an operator.
        expect("PUT", "apps/SHOP/a1/status?value=OUT_OF_SERVICE", 200)?;
        ensure!(status_of("a1")? == "OUT_OF_SERVICE");
        // Netflix's server has this path, but Spring Cloud's does not.
        if server.orana().is_some() {
            let overrides = server.request("GET", "serverinfo/statusoverrides", "")?;
            ensure!(overrides.contains("\"a1\":\"OUT_OF_SERVICE\""), "{overrides}");
        }
        ensure!(status("POST", "apps/SHOP", &instance("a1", 1002))? == 204);
        ensure!(status_of("a1")? == "OUT_OF_SERVICE", "the application cannot change it");
        expect("DELETE", "apps/SHOP/a1/status", 200)?;
        ensure!(status_of("a1")? == "UNKNOWN");
        expect("PUT", "apps/SHOP/a1?status=UP&lastDirtyTimestamp=1002", 404)?;
        ensure!(status("POST", "apps/SHOP", &instance("a1", 1003))? == 204);
        ensure!(status_of("a1")? == "UP");
        expect("PUT", "apps/SHOP/none/status?value=DOWN", 404)?;
        expect("PUT", "apps/SHOP/a1/metadata?color=red", 200)?;

        // Lists.
        eventually(CACHE_TIMEOUT, || {
            for path in ["apps", "apps/", "apps/delta", "vips/shop", "svips/shop"] {
                let response = server.request("GET", path, "")?;
                ensure!(
                    response.contains("\"a1\"") && response.contains("\"a2\""),
                    "{path}: {response}"
                );
                ensure!(response.contains("\"color\":\"red\""), "{path}: {response}");
            }
            Ok(())
        })?;
        let (_, xml) = server.send("GET", "apps/SHOP", "", "")?;
        ensure!(xml.starts_with("<application>"), "{xml}");
        expect("GET", "instances/a2", 200)?;
        expect("GET", "instances/none", 404)?;
        expect("GET", "vips/none", 200)?;
        expect("DELETE", "apps/SHOP/a1", 200)?;
        expect("DELETE", "apps/SHOP/a1", 404)?;
        eventually(CACHE_TIMEOUT, || {
            let changes = server.request("GET", "apps/delta", "")?;
            ensure!(changes.contains("DELETED"), "{changes}");
            ensure!(changes.contains("\"apps__hashcode\":\"UP_1_\""), "{changes}");
            Ok(())
        })
    });
}

#[tier(basic, upstream)]
fn invalid_input_gets_an_error_and_harms_no_other_client() {
    run_scenario("eureka-invalid", 0, |scenario| {
        let server = EurekaServer::launch_orana(scenario)?;
        let send = |method: &str, path: &str, body: &str| {
            let response = server.send(method, path, JSON, body);
            response.with_context(|| format!("{method} {path} {}", body.get(..200).unwrap_or(body)))
        };
        let mut values = vec![
            Value::Null,
            json!(""),
            json!(7),
            json!(true),
            json!([1]),
            json!({ "a": 1 }),
        ];
        values.push("x".repeat(1 << 20).into());
        let complete = registration("a1");
        let fields = complete["instance"].as_object().context("an object")?;
        for field in fields.keys() {
            for value in values.iter().map(Some).chain([None]) {
                let mut changed = complete.clone();
                let instance = changed["instance"].as_object_mut().context("an object")?;
                match value {
                    Some(value) => drop(instance.insert(field.clone(), value.clone())),
                    None => drop(instance.remove(field)),
                }
                let (status, response) = send("POST", "apps/SHOP", &changed.to_string())?;
                let is_clear = match status {
                    204 => response.is_empty(),
                    400 | 413 => !response.is_empty(),
                    _ => false,
                };
                ensure!(is_clear, "`{field}`: {status} {response}");
            }
        }
        for body in ["", "{", "[]", "null", "{\"instance\":[]}", "<instance>", "\u{0}"] {
            for path in ["apps/SHOP", "peerreplication/batch/"] {
                let (status, response) = send("POST", path, body)?;
                ensure!(
                    status == 400 && !response.is_empty(),
                    "{path} `{body}`: {status} {response}"
                );
            }
        }
        let long = "n".repeat(2000);
        for name in [
            "@@",
            "a:b",
            "%25",
            "%E6%97%A5%E6%9C%AC",
            "%FF",
            "%2F",
            "%00",
            "..",
            "%",
            &long,
        ] {
            for path in [
                format!("apps/{name}"),
                format!("apps/SHOP/{name}"),
                format!("vips/{name}"),
            ] {
                let (status, _) = send("GET", &path, "")?;
                ensure!([200, 400, 404].contains(&status), "{path}: {status}");
            }
            let (status, _) = send("PUT", &format!("apps/SHOP/{name}/status?value=UP"), "")?;
            ensure!([400, 404].contains(&status), "{name}: {status}");
        }
        for parameters in [
            "value=WRONG",
            "value=",
            "",
            "value=UP&lastDirtyTimestamp=x",
            "value=%FF",
        ] {
            let (status, response) = send("PUT", &format!("apps/SHOP/a1/status?{parameters}"), "")?;
            ensure!(
                status == 400 && !response.is_empty(),
                "{parameters}: {status} {response}"
            );
        }
        // The registration that was complete is still there, and clients can read everything.
        ensure!(send("POST", "apps/SHOP", &complete.to_string())?.0 == 204);
        let listed: Value = serde_json::from_str(&server.request("GET", "apps/", "")?)?;
        ensure!(listed["applications"]["application"].is_array(), "{listed}");
        let mut process = server;
        orana_tests::servers::health::ensure_healthy(process.orana_mut().context("Orana")?)
    });
}

fn registration(id: &str) -> Value {
    json!({ "instance": {
        "instanceId": id,
        "hostName": "127.0.0.1",
        "app": "SHOP",
        "ipAddr": "127.0.0.1",
        "status": "UP",
        "overriddenStatus": "UNKNOWN",
        "port": { "$": 8080, "@enabled": "true" },
        "securePort": { "$": 443, "@enabled": "false" },
        "countryId": 1,
        "dataCenterInfo": { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", "name": "MyOwn" },
        "leaseInfo": { "renewalIntervalInSecs": 30, "durationInSecs": 90 },
        "metadata": { "zone": "a" },
        "homePageUrl": "http://127.0.0.1:8080/",
        "vipAddress": "shop",
        "secureVipAddress": "shop",
        "isCoordinatingDiscoveryServer": "false",
        "lastUpdatedTimestamp": "1",
        "lastDirtyTimestamp": "1",
    }})
}
