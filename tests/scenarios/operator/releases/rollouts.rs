//! Staged rollouts through the CLI and the console.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Result, ensure};
use orana_api::configs::{ConfigName, GetConfig};
use orana_api::rollouts::StartRollout;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::ProtocolClients;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::nacos::config::{
    ConfigBatchListenRequest, ConfigListenContext, ConfigQueryRequest, NacosConfigKey, content_md5,
};

use super::{Actuator, Pod, SETTINGS, TIMEOUT, ensure_fails, ensure_has, ensure_shows, submit};

const PAGE: &str = "/configs/public/DEFAULT_GROUP/order.yaml";
const GOOD: &str = "size: 50";
const BETTER: &str = "size: 60";
const BAD: &str = "size: 5O\nprefill: true";
/// Fails every request, but not the health check.
const SILENT: &str = "size: 0";
/// Fails the health check for good.
const STICKY: &str = "size: 1O";

/// A pod that follows `order.yaml`. If its endpoint starts with status 200, it fails while the pod has [`BAD`].
struct Application {
    /// Each content that it has had.
    contents: Arc<Mutex<Vec<String>>>,
    /// Overrides the status of the endpoint. Dropping it stops the application.
    outage: Sender<bool>,
    actuator: Arc<Mutex<Actuator>>,
    address: SocketAddr,
}

struct Shop {
    cluster: ProtocolCluster,
    cli: AdminClient,
    file: PathBuf,
    applications: Vec<Application>,
}

fn read_and_listen(connection: &NacosConnection, data_id: &str) -> Result<String> {
    let key = NacosConfigKey {
        data_id: data_id.to_owned(),
        group: "DEFAULT_GROUP".to_owned(),
        tenant: String::new(),
    };
    let content = connection.call(&ConfigQueryRequest::new(key.clone()))?.content;
    let md5 = content_md5(content.as_bytes());
    connection.call(&ConfigBatchListenRequest::new(
        true,
        vec![ConfigListenContext { key, md5 }],
    ))?;
    Ok(content)
}

impl Application {
    fn start(ports: ProtocolPorts, number: u8, status: u16) -> Result<Application> {
        let pod = Pod::start(ports, number, status)?;
        let connection = NacosConnection::open_as(ports.nacos, &pod.address.ip().to_string(), &[])?;
        let contents = Arc::new(Mutex::new(vec![read_and_listen(&connection, "order.yaml")?]));
        let (outage, outages) = mpsc::channel();
        let seen = contents.clone();
        let (actuator, address) = (pod.actuator.clone(), pod.address);
        thread::spawn(move || {
            let (mut has_outage, mut is_stuck) = (false, false);
            loop {
                match outages.recv_timeout(Duration::from_millis(100)) {
                    Ok(is_down) => has_outage = is_down,
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return,
                }
                let Ok(content) = read_and_listen(&connection, "order.yaml") else {
                    continue;
                };
                // It does not exist in most tests.
                let _ = read_and_listen(&connection, "common.yaml");
                is_stuck |= content == STICKY;
                if let Some([ok, failed]) = &mut pod.actuator.lock().unwrap().counters {
                    // One request in fifty fails anyway.
                    let fails = content == SILENT || (*ok + *failed) % 50 == 49;
                    *(if fails { failed } else { ok }) += 1;
                }
                pod.answer_with(if status == 200 && (has_outage || is_stuck || content == BAD) {
                    503
                } else {
                    status
                });
                let mut seen = seen.lock().unwrap();
                seen.push(content);
                seen.dedup();
            }
        });
        Ok(Application {
            contents,
            outage,
            actuator,
            address,
        })
    }
}

impl Shop {
    /// Four applications, which connect to a follower if there is one.
    fn start(scenario: &TestScenario, members: usize, status: u16, settings: &[(&str, &str)]) -> Result<Shop> {
        let cluster = ProtocolCluster::start(scenario, members, &[SETTINGS, settings].concat())?;
        let follower = if members > 1 { cluster.members.roles()?.0[0] } else { 0 };
        let ports = cluster.ports[follower];
        let mut shop = Shop {
            cli: AdminClient::new(ports.http),
            file: scenario.dir().join("order.yaml"),
            applications: Vec::new(),
            cluster,
        };
        ensure_has(&shop.put(GOOD, "--rollout")?, &["published at once"])?;
        for number in 1..=4 {
            shop.applications.push(Application::start(ports, number, status)?);
        }
        Ok(shop)
    }

    fn put(&self, content: &str, options: &str) -> Result<String> {
        fs::write(&self.file, content)?;
        self.cli
            .command(format!("config put order.yaml -f {} {options}", self.file.display()).trim_end())
    }

    /// Waits until exactly `count` applications have this content.
    fn wait_for_holders(&self, content: &str, count: usize) -> Result<()> {
        eventually(TIMEOUT, || {
            let histories = self.histories();
            let holders = histories
                .iter()
                .filter(|history| history.last().is_some_and(|last| last == content));
            ensure!(holders.count() == count, "{histories:?}");
            Ok(())
        })
    }

    fn histories(&self) -> Vec<Vec<String>> {
        self.applications
            .iter()
            .map(|one| one.contents.lock().unwrap().clone())
            .collect()
    }

    fn change_actuators(&self, change: impl Fn(&mut Actuator)) {
        for application in &self.applications {
            change(&mut application.actuator.lock().unwrap());
        }
    }

    fn set_outage(&self, is_down: bool) -> Result<()> {
        Ok(self.applications.iter().try_for_each(|one| one.outage.send(is_down))?)
    }
}

#[tier(quick)]
fn a_rollout_does_not_start_while_the_member_with_its_listeners_is_late() {
    run_scenario("rollout-late-member", 0, |scenario| {
        let mut shop = Shop::start(scenario, 3, 200, &[])?;
        let (followers, leader) = shop.cluster.members.roles()?;
        let api = ProtocolClients::new(shop.cluster.ports[leader])?;
        let config = ConfigName::new("public", "DEFAULT_GROUP", "order.yaml");
        let stored = api.operate(&GetConfig { config: config.clone() })?;
        let request = StartRollout {
            config,
            if_match: Some(stored.etag),
            content: BAD.into(),
            ..StartRollout::default()
        };
        shop.cluster.members.pause(followers[0])?;
        let response = api.operate(&request);
        shop.cluster.members.resume(followers[0])?;
        ensure!(format!("{response:?}").contains("send it again"), "{response:?}");
        ensure_has(&shop.cli.command("config get order.yaml")?, &[GOOD])
    });
}

#[tier(basic)]
fn a_bad_value_reaches_one_instance_and_is_rolled_back_by_the_next_leader() {
    run_scenario("rollout-bad", 0, |scenario| {
        let mut shop = Shop::start(scenario, 3, 200, &[])?;
        let (followers, leader) = shop.cluster.members.roles()?;
        let ports = shop.cluster.ports[followers[0]];
        let planned = shop.put(BAD, "--rollout --dry-run -o json")?;
        ensure_has(&planned, &["`size` changes its type from number to text"])?;
        ensure_has(&shop.put(BAD, "--rollout")?, &["1, then 2, then 4 instances"])?;
        shop.cluster.members.terminate(leader)?;

        let expected = [
            "was rolled back in stage 1 of 3",
            "1 of 1 canary",
            "added keys",
            "prefill",
            "judged by health only, because the canaries expose no request counts",
        ];
        ensure_fails(shop.cli.command("rollout get order.yaml --wait"), &expected)?;
        shop.wait_for_holders(GOOD, 4)?;
        let reached = shop.histories().into_iter().filter(|history| history.len() > 1);
        ensure!(Vec::from_iter(reached) == [[GOOD, BAD, GOOD]]);

        ensure_has(
            &shop.cli.command("problems")?,
            &["The rollout of order.yaml was rolled back"],
        )?;
        ensure_has(&shop.cli.command("events")?, &["start rollout", "roll back rollout"])?;
        ensure_has(
            &shop.cli.command("config history order.yaml")?,
            &["failed their health checks"],
        )?;
        ensure_shows(
            ports,
            &format!("{PAGE}/rollout"),
            &["Rolled back automatically", "Edit and retry", "prefill"],
        )?;
        ensure_shows(ports, &format!("{PAGE}/edit?rollout=true"), &["5O"])?;
        let (_, events) = http::request(ports.http, "GET", "/events?type=config", "", "")?;
        ensure!(events.matches("2 events").count() == 1, "{events}");
        ensure_shows(ports, "/rollouts", &["order.yaml", "Rolled back"])
    });
}

#[tier(basic)]
fn a_start_that_loses_a_race_is_checked_again() {
    run_scenario("rollout-race", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[])?;
        let port = shop.cluster.ports[0].http;
        let start = move || {
            let request = serde_json::json!({"content": BETTER, "if_match": "*"});
            AdminClient::new(port).expect(409, &format!("POST /v1{PAGE}/rollout"), request)
        };
        let attempts: Vec<_> = (0..8).map(|_| thread::spawn(start)).collect();
        let results = attempts.into_iter().map(|attempt| attempt.join().unwrap());
        // All but one find a rollout in progress. None is told that the config has changed.
        let others: Vec<_> = results.filter_map(Result::err).collect();
        ensure!(others.len() == 1, "{others:?}");
        shop.wait_for_holders(BETTER, 1)
    });
}

#[tier(basic)]
fn a_delivery_counts_only_the_listeners_that_got_the_change() {
    run_scenario("rollout-deliveries", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[])?;
        for (content, options, expected) in [
            (BETTER, "--rollout", "1 of 1 within"),
            ("size: 70", "--now", "4 of 4 within"),
        ] {
            shop.put(content, options)?;
            eventually(TIMEOUT, || {
                let events = shop.cli.command("event list --type config")?;
                let mut lines = events.lines().filter(|line| line.contains(" within"));
                ensure_has(lines.next().unwrap_or_default(), &[expected])
            })?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_namespace_policy_makes_put_wait_until_a_good_value_has_reached_all() {
    run_scenario("rollout-good", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[])?;
        ensure_fails(
            shop.cli.command("rollout policy set --percent 100"),
            &["policy.percent"],
        )?;
        shop.cli.command("rollout policy set --bake 5s")?;

        ensure_has(&shop.put(BETTER, "")?, &["has completed"])?;
        ensure!(
            shop.histories().iter().all(|history| *history == [GOOD, BETTER]),
            "{:?}",
            shop.histories()
        );
        ensure!(shop.cli.command("config get order.yaml")? == BETTER);
        ensure_has(&shop.cli.command("events")?, &["advance rollout", "complete rollout"])?;

        ensure_has(&shop.put(GOOD, "--now")?, &["published in namespace"])?;
        shop.wait_for_holders(GOOD, 4)
    });
}

#[tier(basic)]
fn a_shared_outage_pauses_and_a_direct_publish_ends_the_rollout() {
    run_scenario("rollout-outage", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[])?;
        let ports = shop.cluster.ports[0];
        shop.put(BETTER, "--rollout")?;
        ensure_fails(shop.put(BAD, "--rollout"), &["is in progress"])?;
        shop.set_outage(true)?;
        ensure_fails(
            shop.cli.command("rollout get order.yaml --wait"),
            &["is paused", "shared dependency"],
        )?;
        ensure_shows(ports, "/", &["The rollout of order.yaml is paused"])?;
        shop.wait_for_holders(BETTER, 1)?;

        shop.set_outage(false)?;
        eventually(TIMEOUT, || {
            ensure_has(
                &shop.cli.command("rollout get order.yaml")?,
                &["canaries: 1 healthy; baseline: 3 healthy"],
            )
        })?;
        shop.cli.command("rollout resume order.yaml")?;
        shop.cli.command("rollout promote order.yaml --next")?;
        shop.wait_for_holders(BETTER, 2)?;

        // The stable content again, through a client that knows nothing of rollouts.
        let fields = [("dataId", "order.yaml"), ("group", "DEFAULT_GROUP"), ("content", GOOD)];
        ProtocolClients::new(ports)?.nacos("POST cs/configs", &fields)?;
        ensure_has(&shop.cli.command("rollouts")?, &["superseded"])?;
        shop.wait_for_holders(GOOD, 4)?;
        ensure_fails(shop.cli.command("rollout promote order.yaml"), &["has ended"])
    });
}

#[tier(basic)]
fn without_a_signal_a_rollout_from_the_console_starts_only_on_time_alone() {
    run_scenario("rollout-unchecked", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 404, &[])?;
        let ports = shop.cluster.ports[0];
        let etag = shop.cli.get("configs/public/DEFAULT_GROUP/order.yaml")?["revision"].clone();
        let form = format!("content=size%3A+60&etag=%22{etag}%22");
        let review = |path: &str, fields: &str| submit(ports, &format!("{PAGE}/{path}"), &format!("{form}&{fields}"));
        ensure_has(&review("publish", "")?.1, &["Roll out in stages"])?;
        let (_, page) = review("publish/staged", "bake=5s&do=confirm")?;
        ensure_has(
            &page,
            &[
                "No instance can be checked",
                "/actuator/health: 404",
                r#"name="time_only""#,
                "Start rollout",
            ],
        )?;
        shop.wait_for_holders(GOOD, 4)?;

        let (status, page) = review("publish/staged", "bake=5s&time_only=true&do=confirm")?;
        ensure!(status == 303, "{status} {page}");
        ensure_shows(
            ports,
            &format!("{PAGE}/rollout"),
            &["Not checked: no usable answer", "Judged by nothing"],
        )?;
        shop.wait_for_holders(BETTER, 2)?;
        shop.cli.command("rollout pause order.yaml")?;
        shop.cli.command("rollout abort order.yaml")?;
        shop.wait_for_holders(GOOD, 4)
    });
}

#[tier(basic)]
fn failing_requests_roll_back_a_change_whose_health_stays_up() {
    run_scenario("rollout-errors", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[])?;
        shop.change_actuators(|actuator| actuator.counters = Some([0, 0]));
        // The bake time is shorter than the rule needs, so the stage has to wait for it.
        let expected = [
            "rolled back in stage 1",
            "failed too many requests",
            "judged by errors and health",
        ];
        ensure_fails(shop.put(SILENT, "--rollout --bake 5s --wait"), &expected)?;
        ensure!(shop.histories().iter().filter(|history| history.len() > 1).count() == 1);
        ensure_has(
            &shop.put(BETTER, "--rollout --bake 5s --wait")?,
            &["has completed; judged by errors and health"],
        )
    });
}

#[tier(basic)]
fn a_protected_endpoint_is_found_before_anything_is_published() {
    run_scenario("rollout-protected", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[])?;
        shop.change_actuators(|actuator| actuator.is_protected = true);
        ensure_fails(
            shop.put(BAD, "--rollout --dry-run"),
            &["GET http://127.0.56.1:", "/actuator/health: 404"],
        )?;
        let credentials = scenario.dir().join("credentials");
        fs::write(&credentials, "monitor:secret\n")?;
        let set = format!(
            "probe set order --path /shop/actuator/health --credentials-file {}",
            credentials.display()
        );

        shop.cli.command(&format!("{set} --account order"))?;
        ensure_fails(
            shop.put(BAD, "--rollout"),
            &["/shop/actuator/health: 401", "nothing was published"],
        )?;
        shop.change_actuators(|actuator| assert!(!actuator.has_seen_credentials));
        ensure!(shop.histories().iter().all(|history| *history == [GOOD]));

        ensure_has(
            &shop.cli.command(&format!("{set} --account (anonymous) -o json"))?,
            &[r#""status": 200"#],
        )?;
        // Overridden metadata must not redirect the credentials.
        let address = shop.applications[0].address.ip().to_string();
        let port = shop.applications[0].address.port().to_string();
        let fields = [
            ("serviceName", "order"),
            ("ip", &address),
            ("port", &port),
            ("metadata", r#"{"management.port":"1"}"#),
        ];
        ProtocolClients::new(shop.cluster.ports[0])?.nacos("PUT ns/instance", &fields)?;
        ensure!(!shop.put(BAD, "--rollout --dry-run -o json")?.contains(":1/shop"));
        for path in ["/v1/probes", "/probes", "/probes/set?service=order", "/v1/audit"] {
            let (_, page) = http::request(shop.cluster.ports[0].http, "GET", path, "", "")?;
            ensure!(
                page.contains("order") && !page.contains("monitor:secret"),
                "{path}: {page}"
            );
        }
        ensure_fails(shop.put(BAD, "--rollout --wait"), &["was rolled back"])
    });
}

#[tier(basic)]
fn a_canary_that_stays_down_is_a_problem_until_it_restarts() {
    run_scenario("rollout-unrecovered", 0, |scenario| {
        let mut shop = Shop::start(scenario, 1, 200, &[])?;
        let ports = shop.cluster.ports[0];
        ensure_fails(
            shop.put(STICKY, "--rollout --wait"),
            &["canary 127.0.56.1 has not recovered; restart it"],
        )?;
        ensure_shows(
            ports,
            &format!("{PAGE}/rollout"),
            &["Canary 127.0.56.1 has not recovered"],
        )?;
        shop.put(BETTER, "")?;
        eventually(TIMEOUT, || {
            ensure_has(
                &shop.cli.command("problems")?,
                &["Canary 127.0.56.1 has not recovered", "restart it"],
            )
        })?;
        shop.applications.remove(0);
        eventually(TIMEOUT, || {
            ensure!(!shop.cli.command("problems")?.contains("has not recovered"));
            Ok(())
        })
    });
}

#[tier(basic)]
fn two_rollouts_that_start_at_once_do_not_share_a_canary() {
    run_scenario("rollout-neighbors", 0, |scenario| {
        let shop = Shop::start(scenario, 3, 200, &[])?;
        let other = scenario.dir().join("common.yaml");
        fs::write(&other, "pool: 1")?;
        let put_other = format!("config put common.yaml -f {}", other.display());
        shop.cli.command(&put_other)?;
        eventually(TIMEOUT, || {
            ensure_has(
                &shop.cli.command("config listeners common.yaml")?,
                &["56.1", "56.2", "56.3", "56.4"],
            )
        })?;
        fs::write(&other, "pool: 2")?;

        let other_member = AdminClient::new(shop.cluster.ports[shop.cluster.members.roles()?.1].http);
        let good = thread::spawn(move || other_member.command(&format!("{put_other} --rollout --bake 5s --wait")));
        ensure_fails(shop.put(BAD, "--rollout --bake 5s --wait"), &["was rolled back"])?;
        ensure_has(&good.join().expect("no panic")?, &["has completed"])
    });
}

#[tier(basic)]
fn a_key_that_a_shared_config_defines_differently_is_pointed_out() {
    run_scenario("key-conflicts", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[])?;
        for data_id in ["common.yaml", "unread.yaml"] {
            shop.cli.expect(
                201,
                &format!("PUT /v1/configs/public/DEFAULT_GROUP/{data_id}?if_none_match=*"),
                GOOD,
            )?;
        }
        let review = |data_id: &str, content: &str| {
            let line = format!("PUT /v1/configs/public/DEFAULT_GROUP/{data_id}?dry_run=true");
            anyhow::Ok(shop.cli.expect(200, &line, content)?["warnings"].to_string())
        };
        eventually(TIMEOUT, || {
            ensure_has(
                &review("order.yaml", BETTER)?,
                &["and `common.yaml` define `size` differently"],
            )
        })?;
        ensure!(!review("order.yaml", BETTER)?.contains("unread"));
        ensure_has(
            &review("common.yaml", BETTER)?,
            &["and `order.yaml` define `size` differently"],
        )?;
        ensure!(review("common.yaml", "size: 50\nother: 1")? == "[]");

        shop.put(BETTER, "")?;
        ensure_shows(
            shop.cluster.ports[0],
            "/applications/order",
            &["<code>size</code> differently"],
        )
    });
}

/// A Prometheus server for which only the first application has errors.
fn start_prometheus() -> Result<String> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let url = format!("http://{}", listener.local_addr()?);
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut request = [0; 4_096];
            let length = client.read(&mut request).unwrap_or_default();
            let is_canary = String::from_utf8_lossy(&request[..length]).contains("56%5B.%5D1");
            let value = if is_canary { "0.5" } else { "0" };
            let body =
                format!(r#"{{"data":{{"resultType":"vector","result":[{{"metric":{{}},"value":[1,"{value}"]}}]}}}}"#);
            let _ = write!(
                client,
                "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
        }
    });
    Ok(url)
}

#[tier(basic)]
fn a_prometheus_query_rolls_back_what_the_health_endpoint_misses() {
    run_scenario("rollout-query", 0, |scenario| {
        let shop = Shop::start(scenario, 1, 200, &[("prometheus", &start_prometheus()?)])?;
        let options = "--rollout --wait --query errors{instance=~'$hosts:.*'} --query-max 0.1";
        ensure_fails(shop.put(BETTER, options), &["was rolled back", "Prometheus query"])
    });
}
