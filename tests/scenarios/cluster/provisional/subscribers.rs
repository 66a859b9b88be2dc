//! Each kind of subscriber gets the new list when provisional changes begin, continue and end.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::thread;

use anyhow::{Context, Result, ensure};
use orana::Application;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::protocol_clients::HOST;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::client::{ClientGroup, LeasedClient, Protocol, Reply};
use super::{LONG_LEASE, MAX_WAIT, stop, wait_for_merge};

const PROVIDER: &str = "dubbo%3A%2F%2F127.0.0.1%3A20880%2Fa.Stock%3Finterface%3Da.Stock%26side%3Dprovider";

/// A client of `GET /v1/events`.
struct EventReader {
    lines: BufReader<TcpStream>,
    last_id: String,
}

impl EventReader {
    fn open(port: u16, query: &str, last_id: &str) -> Result<EventReader> {
        let mut stream = TcpStream::connect((HOST, port))?;
        stream.set_read_timeout(Some(MAX_WAIT))?;
        write!(
            stream,
            "GET /v1/events?{query} HTTP/1.0\r\nHost: localhost\r\nLast-Event-ID: {last_id}\r\n\r\n"
        )?;
        Ok(EventReader {
            lines: BufReader::new(stream),
            last_id: last_id.to_owned(),
        })
    }

    /// `None` at the end of the stream. The comment that the server sends after 15 s without an event is an error.
    fn next(&mut self) -> Result<Option<Value>> {
        loop {
            let mut line = String::new();
            if self.lines.read_line(&mut line)? == 0 {
                return Ok(None);
            }
            ensure!(!line.starts_with(':'), "no event has arrived");
            if let Some(id) = line.strip_prefix("id: ") {
                self.last_id = id.trim().to_owned();
            } else if let Some(data) = line.strip_prefix("data: ") {
                return Ok(Some(serde_json::from_str(data)?));
            }
        }
    }

    fn wait_for(&mut self, is_wanted: impl Fn(&Value) -> bool) -> Result<Value> {
        loop {
            let event = self.next()?.context("the stream has ended")?;
            if is_wanted(&event) {
                return Ok(event);
            }
        }
    }
}

fn has_instances(list: &Value, count: usize) -> bool {
    list["service"] == "shop" && list["instances"].as_array().map(Vec::len) == Some(count)
}

#[tier(basic)]
fn pushes_deltas_and_long_polls_follow_provisional_changes() {
    run_scenario("provisional-subscribers", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let api = AdminClient::new(survivor.http);
        let register = |base| ClientGroup::new(&[Protocol::Http], "shop", base, LONG_LEASE, survivor).registered();
        let mut old = register(10)?;
        let runtime = Runtime::new()?;
        let mut watches = Vec::new();
        for registry in [
            format!("orana://{HOST}:{}?", survivor.http),
            format!("nacos://{HOST}:{}?", survivor.nacos),
            format!("eureka://{HOST}:{}?registry-fetch-interval=200&", survivor.eureka),
        ] {
            let application = Application::new("web").registry(&format!("{registry}file-cache=false"))?;
            let watch = runtime.block_on(application.instances("shop"))?;
            watches.push((registry, application, watch));
        }
        let mut events = EventReader::open(survivor.http, "topics=service:shop", "")?;
        let mut follow = |change: &mut dyn FnMut() -> Result<BTreeSet<u16>>| {
            let poll = format!(
                "instances/shop?wait=9s&revision={}",
                api.get("instances/shop")?["revision"]
            );
            let (expected, polled) = thread::scope(|scope| {
                let polling = scope.spawn(|| api.get(&poll));
                (change(), polling.join().expect("no panic"))
            });
            let expected = expected?;
            ensure!(
                has_instances(&polled?, expected.len()),
                "the long poll has another list"
            );
            events.wait_for(|list| has_instances(list, expected.len()))?;
            for (registry, _, watch) in &watches {
                eventually(MAX_WAIT, || {
                    let ports: BTreeSet<u16> = watch.current().iter().map(|instance| instance.port()).collect();
                    ensure!(ports == expected, "{registry} has {ports:?} instead of {expected:?}");
                    Ok(())
                })?;
            }
            Ok(())
        };

        stop(&mut cluster, &[1, 2])?;
        follow(&mut || Ok(&register(20)?.ports() | &old.ports()))?;
        follow(&mut || {
            old.expect(LeasedClient::deregister, &[Reply::Done])?;
            Ok(BTreeSet::from([25]))
        })?;
        cluster.members.restart(&[1, 2])?;
        wait_for_merge(&mut cluster, "shop", &BTreeSet::from([25]))?;
        eventually(MAX_WAIT, || {
            let own = &api.get("instances/shop")?["revision"];
            ensure!(*own == AdminClient::new(cluster.ports[1].http).get("instances/shop")?["revision"]);
            Ok(())
        })?;
        follow(&mut || Ok(&register(30)?.ports() | &BTreeSet::from([25])))
    });
}

#[tier(basic)]
fn event_streams_show_new_interfaces_and_resume_without_provisional_lists() {
    run_scenario("provisional-streams", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let api = AdminClient::new(survivor.http);
        let register =
            |service, base| ClientGroup::new(&[Protocol::Http], service, base, LONG_LEASE, survivor).registered();
        register("shop", 10)?;
        // Its revision is later than that of `shop`.
        register("cart", 10)?;
        let mut names = EventReader::open(survivor.http, "topics=interfaces:/dubbo", "")?;
        names.wait_for(|list| list["interfaces"] == json!([]))?;

        stop(&mut cluster, &[1, 2])?;
        api.expect(
            201,
            "POST /v1/instances",
            json!({"service": "/dubbo/a.Stock/providers", "id": PROVIDER}),
        )?;
        names.wait_for(|list| list["interfaces"] == json!(["a.Stock"]))?;
        register("shop", 20)?;
        let topics = "topics=service:shop,service:cart";
        let mut before = EventReader::open(survivor.http, topics, "")?;
        before.wait_for(|list| has_instances(list, 2))?;
        before.wait_for(|list| list["service"] == "cart")?;

        // The restart drops the provisional instance, and `shop` has its earlier revision again.
        stop(&mut cluster, &[0])?;
        cluster.members.restart(&[0, 1, 2])?;
        let mut resumed = EventReader::open(survivor.http, topics, &before.last_id)?;
        resumed.wait_for(|list| has_instances(list, 1)).map(drop)
    });
}

#[tier(basic)]
fn a_stream_with_a_provisional_lease_outlasts_the_merge_and_ends_with_the_lease() {
    run_scenario("provisional-stream-lease", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 5, &[])?;
        stop(&mut cluster, &[2, 3, 4])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let open = |member: usize| {
            let granted = api.expect(201, "POST /v1/leases", json!({"ttl": "10m"}))?;
            let lease = granted["lease"].as_str().context("a lease")?.to_owned();
            let other = AdminClient::new(cluster.ports[member].http);
            eventually(MAX_WAIT, || other.expect(204, &format!("PUT {lease}"), ""))?;
            let mut stream = EventReader::open(other.port, &format!("topics=service:shop&lease={lease}"), "")?;
            stream.wait_for(|list| has_instances(list, 0))?;
            anyhow::Ok((lease, stream))
        };
        let end = |(lease, mut stream): (String, EventReader)| {
            api.expect(204, &format!("DELETE {lease}"), "")?;
            while stream.next()?.is_some() {}
            anyhow::Ok(())
        };
        // The second member knows these leases only from the first one.
        end(open(0)?)?;
        end(open(1)?)?;
        let streams = [open(0)?, open(1)?];

        cluster.members.restart(&[2])?;
        wait_for_merge(&mut cluster, "shop", &BTreeSet::new())?;
        ClientGroup::new(&[Protocol::Http], "shop", 10, LONG_LEASE, cluster.ports[2]).registered()?;
        for (lease, mut stream) in streams {
            stream.wait_for(|list| has_instances(list, 1))?;
            end((lease, stream))?;
        }
        Ok(())
    });
}
