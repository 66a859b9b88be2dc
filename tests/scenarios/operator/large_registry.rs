//! What keeps pages cheap in a large registry must not change what they say: results that viewers share, and streams
//! that report only some writes.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields, keep_alive, register_all, registration_path};
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use orana_wire::nacos::naming::{NacosServiceKey, SubscribeServiceRequest};
use serde_json::{Value, json};

const MAX_WAIT: Duration = Duration::from_secs(60);
/// Enough for the server to share their health.
const SERVICES: usize = 600;

/// The stream with which a page of the console learns of changes.
struct ChangeStream(BufReader<TcpStream>);

impl ChangeStream {
    fn open(api: &AdminClient, subject: &str) -> Result<ChangeStream> {
        let mut stream = TcpStream::connect(("127.0.0.1", api.port))?;
        stream.set_read_timeout(Some(MAX_WAIT))?;
        let (topic, headers) = (percent::encode(subject), api.headers());
        write!(
            stream,
            "GET /v1/events?topics=revision,changes:{topic} HTTP/1.0\r\nHost: localhost\r\n{headers}\r\n"
        )?;
        let mut stream = ChangeStream(BufReader::new(stream));
        while stream.next()?["topic"] == "revision" {}
        Ok(stream)
    }

    fn next(&mut self) -> Result<Value> {
        // The stream sends a comment every 15 s, so the timeout alone would never end the wait.
        for line in (&mut self.0).lines().take(20) {
            if let Some(data) = line?.strip_prefix("data:") {
                return Ok(serde_json::from_str(data)?);
            }
        }
        bail!("the stream has no further event")
    }

    /// Reads up to the next event of the subject, and returns its revision.
    fn next_change(&mut self) -> Result<Value> {
        loop {
            let event = self.next()?;
            if event["topic"] != "revision" {
                return Ok(event["revision"].clone());
            }
        }
    }

    /// Fails if the subject has an event before the stream has reached the present revision.
    fn ensure_silent(&mut self, api: &AdminClient) -> Result<()> {
        let present = api.get("namespaces")?["revision"].as_i64();
        loop {
            let event = self.next()?;
            ensure!(event["topic"] == "revision", "an unrelated write was reported: {event}");
            if event["revision"].as_i64() >= present {
                return Ok(());
            }
        }
    }
}

fn register(api: &AdminClient, service: &str, port: u16) -> Result<()> {
    let instance = json!({"service": service, "address": format!("127.0.0.1:{port}"), "ttl": "1h"});
    api.expect(201, "POST /v1/instances", instance).map(drop)
}

/// Returns the revision of the write.
fn create_config(api: &AdminClient, data_id: &str) -> Result<Value> {
    let files = json!([{"path": format!("G/{data_id}"), "content": "a=1"}]);
    api.expect(
        200,
        "POST /v1/transfers/import",
        json!({"namespace": "public", "files": files}),
    )?;
    Ok(api.get(&format!("configs/public/G/{data_id}"))?["revision"].clone())
}

fn viewer_of(root: &AdminClient, scope: &str) -> Result<AdminClient> {
    let account = json!({"name": "team", "role": "viewer", "scopes": [scope]});
    Ok(root.with_bearer(&root.expect(201, "POST /v1/service-accounts", account)?["token"]))
}

#[tier(basic)]
fn a_page_is_told_only_of_the_writes_that_it_shows_and_may_see() {
    run_scenario("page-changes", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let root = AdminClient::new(cluster.ports[0].http).set_up(&cluster.members.server(0).data())?;
        let team = viewer_of(&root, "service:cart")?;
        register(&root, "shop", 1)?;
        let mut shop = ChangeStream::open(&root, "service/public/shop")?;
        let mut foreign = ChangeStream::open(&team, "service/public/shop")?;
        let mut config = ChangeStream::open(&root, "config/public/G/a")?;
        let mut configs = ChangeStream::open(&root, "configs/public")?;

        // A stream sends the event of `revision` first, so each silence is only proved by the round after it.
        for port in [1, 2] {
            register(&root, "cart", port)?;
            for stream in [&mut shop, &mut foreign, &mut config, &mut configs] {
                stream.ensure_silent(&root)?;
            }
        }

        let other = create_config(&root, "b")?;
        ensure!(configs.next_change()? == other);
        config.ensure_silent(&root)?;
        let own = create_config(&root, "a")?;
        ensure!(config.next_change()? == own);

        register(&root, "shop", 2)?;
        ensure!(shop.next_change()? == root.get("instances/shop")?["revision"]);
        foreign.ensure_silent(&root)?;
        register(&root, "cart", 3)?;
        foreign.ensure_silent(&root)
    });
}

#[tier(basic)]
fn shared_results_show_each_write_at_once_and_only_what_the_viewer_may_see() {
    run_scenario("shared-results", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let provider = |number| registration_path(&format!("a.S{number}"), "10.0.0.1:20880", "application=stock");
        let mut session = RawClient::connect(ports.zookeeper, 20_000)?;
        register_all(&mut session, &Vec::from_iter((0..SERVICES).map(provider)))?;
        keep_alive(session);
        register(&AdminClient::new(ports.http), "shop", 1)?;
        let gateway = NacosConnection::open_as(ports.nacos, "10.0.0.2", &[("AppName", "gateway")])?;
        let shop = NacosServiceKey {
            namespace: "public".to_owned(),
            service_name: "shop".to_owned(),
            group_name: "DEFAULT_GROUP".to_owned(),
        };
        gateway.call(&SubscribeServiceRequest::new(shop, true, String::new()))?;
        let root = AdminClient::new(ports.http).set_up(&cluster.members.server(0).data())?;
        let team = viewer_of(&root, "service:a.S7")?;

        ensure_fields(
            &root.get("overview")?,
            json!({"services": SERVICES + 1, "failing_services": 0}),
        )?;
        ensure_fields(&team.get("overview")?, json!({"services": 1}))?;
        ensure_fields(&team.get("namespaces?brief")?, json!({"namespaces": [{"services": 1}]}))?;
        ensure_fields(&root.get("applications/gateway")?, json!({"calls": ["shop"]}))?;
        team.expect(404, "GET /v1/applications/gateway", "")?;

        root.expect(
            200,
            "PUT /v1/services/shop/instances/127.0.0.1:1",
            json!({"enabled": false}),
        )?;
        ensure_fields(&root.get("overview")?, json!({"failing_services": 1}))?;
        ensure_fields(&team.get("overview")?, json!({"failing_services": 0}))?;

        let files = (0..60).map(|number| json!({"path": format!("G/c{number}"), "content": "a=1"}));
        let import = json!({"namespace": "public", "files": Vec::from_iter(files)});
        root.expect(200, "POST /v1/transfers/import", import)?;
        ensure_fields(&root.get("configs?details=true")?, json!({"total": 60}))?;
        ensure_fields(
            &team.get("configs?details=true")?,
            json!({"total": 0, "details": {"groups": []}}),
        )?;
        let row = &root.get("audit?configs=true")?["entries"][0];
        ensure!(row["config_count"] == 60 && row["configs"][50].is_null(), "{row}");
        create_config(&root, "newest")?;
        ensure_fields(
            &root.get("configs?sort=-at")?,
            json!({"total": 61, "configs": [{"data_id": "newest"}]}),
        )
    });
}
