//! Bad input on the ports for HTTP, Nacos and Eureka. Each bad request costs only its own client an error.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::encode_segment;
use orana_tests::clients::http::{self, FORM, JSON};
use orana_tests::servers::health;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TestServer, run_scenario, tier};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};

const INSTANCE: &str = "serviceName=s&groupName=g&namespaceId=n&clusterName=c&ip=127.0.0.1&port=1&weight=1&enabled=true&healthy=true&ephemeral=true&metadata={}";
const SERVICE: &str =
    "serviceName=s&groupName=g&namespaceId=n&protectThreshold=0.5&metadata={}&selector={}&pageNo=1&pageSize=1";
const CONFIG: &str = "dataId=d&group=g&groupName=g&tenant=n&namespaceId=n&content=c&type=text&tag=t&config_tags=a";
const SEARCH: &str = "dataId=d&group=g&tenant=n&search=blur&pageNo=1&pageSize=1&nid=1&id=1";

/// Paths below `/nacos`, their methods, and valid parameters.
#[rustfmt::skip]
const NACOS_REQUESTS: &[(&str, &str, &str)] = &[
    ("v1/ns/instance v2/ns/instance", "POST GET PUT PATCH DELETE", INSTANCE),
    ("v3/client/ns/instance", "POST DELETE", INSTANCE),
    ("v1/ns/health/instance v1/ns/instance/beat", "PUT", INSTANCE),
    ("v1/ns/instance/beat v2/ns/instance/beat", "PUT", r#"serviceName=s&beat={"ip":"127.0.0.1","port":1}"#),
    ("v1/ns/instance/list v2/ns/instance/list v3/client/ns/instance/list", "GET", "serviceName=s&clusters=c&healthyOnly=true&udpPort=0"),
    ("v1/ns/instance/metadata/batch", "PUT DELETE", "serviceName=s&metadata={}&instances=[]&consistencyType=ephemeral"),
    ("v1/ns/instance/statuses", "GET", "key=g@@s"),
    ("v1/ns/service v2/ns/service", "POST GET PUT DELETE", SERVICE),
    ("v1/ns/service/list v2/ns/service/list v1/ns/catalog/services v1/ns/catalog/instances", "GET", SERVICE),
    ("v1/ns/cluster", "PUT", r#"serviceName=s&clusterName=c&checkPort=1&useInstancePort4Check=true&healthChecker={"type":"NONE"}"#),
    ("v1/cs/configs v2/cs/config", "POST GET DELETE", CONFIG),
    ("v3/client/cs/config", "GET", CONFIG),
    ("v1/cs/configs v1/cs/history v1/cs/history/previous v2/cs/history/list v2/cs/config/searchDetail", "GET", SEARCH),
    ("v1/cs/configs/listener", "POST", "Listening-Configs=d%02g%02x%01"),
    ("v1/console/namespaces v2/console/namespace", "POST GET PUT DELETE", "customNamespaceId=n&namespaceId=n&namespace=n&namespaceName=n&namespaceDesc=d"),
    ("v1/auth/login", "POST", "username=u&password=p"),
];

#[tier(quick)]
fn each_field_can_be_absent_null_empty_mistyped_odd_or_huge() {
    with_server("http-fields", |server, ports| {
        let mut failures = Vec::new();
        let mut send = |method: &str, path: &str, headers: &str, body: &str, field: &str| -> Result<()> {
            let request = format!("{method} {path:.60} with a bad `{field}`");
            let (status, response) = http::request(ports.http, method, path, headers, body).context(request.clone())?;
            // An error that repeats a huge value is not clear any more.
            // 501 says that the server does not support such a request.
            let has_failed = status >= 500 && status != 501;
            if has_failed || (status >= 400 && response.len() > 10_000) {
                failures.push(format!(
                    "{request}: {status}, {} bytes: {response:.100}",
                    response.len()
                ));
            }
            Ok(())
        };
        let values = bad_values();
        let texts: Vec<_> = values
            .iter()
            .map(|value| encode_segment(&value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
            .collect();
        for (paths, methods, valid) in NACOS_REQUESTS {
            for (path, method) in paths
                .split(' ')
                .flat_map(|path| methods.split(' ').map(move |method| (path, method)))
            {
                for (name, _) in valid.split('&').filter_map(|pair| pair.split_once('=')) {
                    let others: Vec<_> = valid
                        .split('&')
                        .filter(|pair| !pair.starts_with(&format!("{name}=")))
                        .collect();
                    for field in texts
                        .iter()
                        .map(|text| format!("&{name}={text}"))
                        .chain([String::new(), format!("&{name}=%f")])
                    {
                        send(
                            method,
                            &format!("/nacos/{path}"),
                            FORM,
                            &(others.join("&") + &field),
                            name,
                        )?;
                    }
                }
            }
        }
        for (path, valid) in json_requests() {
            for (field, body) in mutations(&valid, &values) {
                send("POST", path, JSON, &body.to_string(), &field)?;
            }
        }
        let templates = "GET /v1/instances/$,GET /v1/instances/s?wait=$,GET /v1/instances/s?revision=$,DELETE /v1/instances/$/$,\
            PUT /v1/instances/$/$/lease,PUT /v1/leases/$,GET /v1/events?topics=$,GET /v1/interfaces?root=$,PUT /v1/documents/dubbo/config/$?version=$,\
            GET /eureka/apps/$,GET /eureka/vips/$,GET /eureka/instances/$,PUT /eureka/apps/$/$,PUT /eureka/apps/S/i?status=$&lastDirtyTimestamp=$,\
            PUT /eureka/apps/S/i/status?value=$,PUT /eureka/apps/S/i/metadata?$=$,DELETE /eureka/apps/$/$";
        for (method, template) in templates.split(',').filter_map(|template| template.split_once(' ')) {
            texts
                .iter()
                .try_for_each(|text| send(method, &template.replace('$', text), "", "", template))?;
        }
        // Nothing that was accepted spoils the lists of other clients.
        ports
            .http_list("s")
            .and(ports.nacos_list("s"))
            .and(ports.eureka_list("s"))?;
        failures.dedup();
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        ensure_small(server)
    });
}

#[tier(basic)]
fn smuggled_requests_and_pages_of_other_origins_register_nothing() {
    with_server("http-smuggling", |_, ports| {
        let nacos = "/nacos/v1/ns/instance?serviceName=s&ip=127.0.0.1&port=1";
        let inner = format!("POST {nacos} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        let length = inner.len();
        for rest in [
            format!("Content-Length: 0\r\nContent-Length: {length}\r\n\r\n{inner}"),
            format!(
                "Content-Length: {}\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n{inner}",
                length + 5
            ),
            format!(
                "Transfer-Encoding: chunked\r\nContent-Length: {}\r\n\r\n0\r\n\r\n{inner}",
                length + 5
            ),
            format!("Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n{inner}"),
            format!("Transfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n{inner}"),
            format!("Transfer-Encoding: chunked\r\n\r\n10000000000000000\r\n\r\n{inner}"),
            format!("Content-Length: -1\r\n\r\n{inner}"),
        ] {
            for path in ["/v1/instances", "/nacos/v1/ns/instance"] {
                let response = http::exchange(
                    ports.http,
                    &format!("POST {path} HTTP/1.1\r\nHost: localhost\r\n{rest}"),
                )?;
                ensure!(
                    response.starts_with("HTTP/1.1 400") && response.matches("HTTP/1.1 ").count() == 1,
                    "{path} {rest}: {response}"
                );
            }
        }
        let [(instances, instance), (eureka, eureka_instance), ..] = json_requests();
        let requests = [
            (ports.http, instances, instance.to_string()),
            (ports.nacos, nacos, String::new()),
            (ports.eureka, eureka, eureka_instance.to_string()),
        ];
        for (port, path, body) in &requests {
            for header in [
                "Origin: http://evil.example",
                "Origin: null",
                "Sec-Fetch-Site: cross-site",
            ] {
                for port in [*port, ports.http] {
                    ensure!(
                        http::request(port, "POST", path, &format!("{JSON}{header}\r\n"), body)?.0 == 403,
                        "{path} with {header}"
                    );
                }
            }
        }
        ensure!(ports.http_list("s")?.is_empty());
        requests.iter().try_for_each(|(port, path, body)| {
            ensure!(http::request(*port, "POST", path, JSON, body)?.0 < 300);
            Ok(())
        })
    });
}

#[tier(interop)]
fn ten_thousand_long_polls_and_slow_senders_delay_no_other_client() {
    with_server("http-long-polls", |server, ports| {
        let maximum = getrlimit(Resource::Nofile).maximum;
        setrlimit(
            Resource::Nofile,
            Rlimit {
                current: maximum,
                maximum,
            },
        )?;
        let open = |request: &str, count: usize| -> Result<Vec<TcpStream>> {
            let open_one = |_| {
                let mut stream = TcpStream::connect(("127.0.0.1", ports.http))?;
                stream.set_read_timeout(Some(Duration::from_secs(20)))?;
                stream.write_all(request.as_bytes())?;
                Ok(stream)
            };
            (0..count).map(open_one).collect()
        };
        let before = resident_mib(server)?;
        let mut polls = open("GET /v1/instances/s?wait=2m&revision=0 HTTP/1.1\r\n\r\n", 5000)?;
        let listen = "POST /nacos/v1/cs/configs/listener?Listening-Configs=d%02g%02%01 HTTP/1.1\r\nLong-Pulling-Timeout: 60000\r\n\r\n";
        polls.extend(open(listen, 5000)?);
        let _slow_heads = open("POST /v1/instances HTTP/1.1\r\nHo", 200)?;
        let _slow_bodies = open("POST /eureka/apps/S HTTP/1.1\r\nContent-Length: 900000\r\n\r\n{", 200)?;
        let each = (resident_mib(server)?.saturating_sub(before) << 20) / polls.len() as u64;
        ensure!(each < 100_000, "each long poll takes {each} bytes");
        ports.http_list("s")?;

        server.http_request("POST", "/v1/instances", r#"{"service":"s","address":"h:1"}"#)?;
        server.http_request("POST", "/nacos/v1/cs/configs?dataId=d&group=g&content=c", "")?;
        for poll in &mut polls {
            let mut status = [0; 12];
            poll.read_exact(&mut status)?;
            ensure!(status == *b"HTTP/1.1 200");
        }
        ensure_small(server)
    });
}

fn with_server(name: &str, test: fn(&mut TestServer, ProtocolPorts) -> Result<()>) {
    run_scenario(name, 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let server = cluster.members.server(0);
        test(server, cluster.ports[0])?;
        health::ensure_healthy(server)
    });
}

fn resident_mib(server: &mut TestServer) -> Result<u64> {
    health::resident_mib(server.process()?.id())
}

fn ensure_small(server: &mut TestServer) -> Result<()> {
    let resident = resident_mib(server)?;
    ensure!(resident < 600, "the server has {resident} MiB");
    Ok(())
}

fn bad_values() -> Vec<Value> {
    let texts = [
        "",
        "@@",
        ":",
        "%",
        "..",
        "商店",
        "a\0\n",
        "NaN",
        &"n".repeat(1000),
        &"n".repeat(1_000_000),
    ]
    .map(Value::from);
    [json!(null), json!(-1), json!(u64::MAX), json!([[]]), json!({"a": {}})]
        .into_iter()
        .chain(texts)
        .collect()
}

/// Valid requests with a body in JSON.
fn json_requests() -> [(&'static str, Value); 4] {
    let eureka = json!({
        "instanceId": "i", "app": "S", "hostName": "h", "ipAddr": "127.0.0.1", "status": "UP", "vipAddress": "s",
        "port": {"$": 1, "@enabled": "true"}, "dataCenterInfo": {"name": "MyOwn"}, "metadata": {"a": "b"},
        "leaseInfo": {"renewalIntervalInSecs": 30, "durationInSecs": 90}, "lastDirtyTimestamp": "1",
    });
    let replicated = json!({"appName": "S", "id": "i", "action": "Register", "status": "UP", "instanceInfo": eureka});
    let instance =
        json!({"service": "s", "id": "i", "address": "h:1", "metadata": {"a": "b"}, "ttl": "15s", "weight": 1});
    [
        ("/v1/instances", instance),
        ("/eureka/apps/S", json!({"instance": eureka})),
        (
            "/eureka/peerreplication/batch/",
            json!({"replicationList": [replicated]}),
        ),
        ("/v1/leases", json!({"ttl": "15s"})),
    ]
}

/// The document with one field at any depth removed or replaced, and the path of that field.
fn mutations(valid: &Value, values: &[Value]) -> Vec<(String, Value)> {
    let mut all: Vec<_> = values.iter().map(|value| (String::new(), value.clone())).collect();
    for element in valid.as_array().into_iter().flatten() {
        all.extend(
            mutations(element, values)
                .into_iter()
                .map(|(path, bad)| (path, json!([bad]))),
        );
    }
    for (name, field) in valid.as_object().into_iter().flatten() {
        let mut others = valid.as_object().cloned().unwrap_or_default();
        others.remove(name);
        all.push((name.clone(), others.clone().into()));
        for (path, bad) in mutations(field, values) {
            others.insert(name.clone(), bad);
            all.push((format!("{name}/{path}"), others.clone().into()));
        }
    }
    all
}
