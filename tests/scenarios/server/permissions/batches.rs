//! One forbidden key in a batch does not stop the others, and reveals nothing.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::clients::raw_client::ReceivedFrame;
use orana_tests::clients::requests;
use orana_tests::scenario::eventually;
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::nacos::config::{ConfigBatchListenRequest, ConfigListenContext, NacosConfigKey};
use orana_wire::zookeeper::request::SetWatchesRequest;
use orana_wire::zookeeper::{ClientRequest, MultiOp};

use super::client::PermissionsClient;
use super::fixture::{PermissionsFixture, TIMEOUT};

const ALLOWED_NODE: &str = "/dubbo/config/G/cart.yaml";
const FORBIDDEN_NODE: &str = "/dubbo/config/G/common.yaml";

/// A server with `cart.yaml` and `common.yaml`, and an account that may read only the former.
fn start(scenario: &TestScenario) -> Result<(PermissionsFixture, PermissionsClient)> {
    let fixture = PermissionsFixture::start(scenario, &[("anonymous", "none")])?;
    let nacos = fixture.root.http(fixture.ports.nacos);
    for data_id in ["cart.yaml", "common.yaml"] {
        let publish = format!("POST /nacos/v1/cs/configs?group=G&dataId={data_id}&content=content-of-{data_id}");
        nacos.expect(200, &publish, "")?;
    }
    let cart = fixture.add_user("cart", "client", "cart*")?;
    Ok((fixture, cart))
}

fn key(data_id: &str) -> NacosConfigKey {
    NacosConfigKey {
        data_id: data_id.to_owned(),
        group: "G".to_owned(),
        tenant: String::new(),
    }
}

fn ensure_mentions(api: &AdminClient, path: &str, field: &str, text: &str) -> Result<()> {
    let response = api.get(path)?[field].to_string();
    ensure!(response.contains(text), "no `{text}` in {response}");
    Ok(())
}

#[tier(basic)]
fn a_grpc_listener_gets_its_allowed_keys_and_the_forbidden_one_becomes_a_problem() {
    run_scenario("batch-grpc", 0, |scenario| {
        let (fixture, cart) = start(scenario)?;
        let connection = cart.grpc()?;
        let contexts = ["common.yaml", "absent.yaml", "in valid", "cart.yaml"].map(|data_id| ConfigListenContext {
            key: key(data_id),
            md5: "outdated".to_owned(),
        });

        let response = connection.call(&ConfigBatchListenRequest::new(true, contexts.to_vec()))?;

        ensure!(response.changed_configs == [key("cart.yaml")], "{response:?}");
        eventually(Duration::from_secs(120), || {
            ensure_mentions(&fixture.root.api(), "overview", "problems", "common.yaml")
        })
    });
}

#[tier(basic)]
fn a_long_poll_gets_its_allowed_keys_and_waits_if_it_has_none() {
    run_scenario("batch-long-poll", 0, |scenario| {
        let (fixture, cart) = start(scenario)?;
        let nacos = cart.http(fixture.ports.nacos).with(http::FORM.trim());
        let poll = |keys: &[&str]| {
            let keys = String::from_iter(keys.iter().map(|key| format!("{key}%02G%02outdated%01")));
            let client = nacos.with("Long-Pulling-Timeout: 10000");
            client.expect(
                200,
                "POST /nacos/v1/cs/configs/listener",
                format!("Listening-Configs={keys}"),
            )
        };

        let changed = poll(&["common.yaml", "cart.yaml"])?;
        ensure!(changed.as_str().map(str::trim) == Some("cart.yaml%02G%01"), "{changed}");

        let started = Instant::now();
        let changed = poll(&["common.yaml"])?;
        ensure!(changed.as_str().map(str::trim) == Some(""), "{changed}");
        ensure!(
            started.elapsed() >= Duration::from_secs(9),
            "the client would poll in a loop"
        );
        eventually(TIMEOUT, || {
            ensure_mentions(&fixture.root.api(), "audit", "entries", "outside the scopes")
        })
    });
}

#[tier(basic)]
fn a_zookeeper_client_gets_the_allowed_parts_of_a_multi_read_and_of_its_watches() {
    run_scenario("batch-zookeeper", 0, |scenario| {
        let (_fixture, cart) = start(scenario)?;
        let mut session = cart.zookeeper()?;
        let nodes = [FORBIDDEN_NODE, ALLOWED_NODE];

        let reads = nodes.map(|path| MultiOp::GetData(requests::without_watch(path)));
        let reply = session.call(&ClientRequest::MultiRead(reads.to_vec()))?;
        let body = String::from_utf8_lossy(&reply.body);
        ensure!(
            body.contains("content-of-cart") && !body.contains("content-of-common"),
            "{reply:?}"
        );

        session.queue(&ClientRequest::SetWatches(SetWatchesRequest {
            relative_zxid: 0,
            data: Some(nodes.map(|path| Some(path.into())).to_vec()),
            exist: Some(Vec::new()),
            child: Some(Vec::new()),
        }));
        session.flush()?;
        match session.receive(TIMEOUT)? {
            ReceivedFrame::Event(event) if event.path == ALLOWED_NODE => Ok(()),
            other => bail!("expected the event of the allowed node: {other:?}"),
        }
    });
}
