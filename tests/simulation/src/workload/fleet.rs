//! The workload of a rollout world: pods that start slowly behind a readiness gate, and an operator who rolls out good and
//! bad versions of their config.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

use super::{back_off, outcome_of, record_failure, record_reply};
use crate::clients::api::{ApplicationClient, ConsoleClient};
use crate::clients::eureka::EurekaClient;
use crate::clients::nacos_grpc::NacosGrpcClient;
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::registration::Registration;
use crate::clients::zookeeper::CuratorClient;
use crate::clients::{ConfigListener, Registrar, Reply, Subscriber, text, version_text};
use crate::cluster::Site;
use crate::model::Time;
use crate::model::fleet::{ConfigChange, Fleet, Pod};
use crate::model::history::{Version, with_history};
use crate::model::instances::HEARTBEAT_INTERVAL;
use crate::model::names::{InstanceId, Service, Slot, Team, Topic};
use crate::model::register::Outcome;
use crate::os::clock::now;
use crate::os::process::Process;
use crate::os::random::{millis, one_in, random};
use crate::os::script::{self, execute, wait};
use crate::timeline::note;

const TEAM: Team = Team::Production;
const SERVICE: Service = Service::Shop;
const TOPIC: Topic = Topic::Service(SERVICE);
const MAX_START_TIME_MS: u64 = 20_000;
/// Longer than the recovery from a fault, so that a running pod that was gated again is still missing afterward.
const GATE_DELAY: Duration = Duration::from_secs(25);
const NOT_FOUND: i64 = 404;
const CONFLICT: i64 = 409;

fn with_fleet<T>(access: impl FnOnce(&mut Fleet) -> T) -> T {
    with_history(|history| access(history.fleet.get_or_insert_default()))
}

/// Returns when the first pods are running and the gate is set.
pub(crate) async fn start(site: &Rc<Site>, end: Time) -> Vec<Process> {
    let mut processes = Vec::from_iter((0..random(3..6)).map(|_| start_pod(site, Duration::ZERO)));
    wait(Duration::from_secs(3)).await;
    let delay = one_in(2).then_some(GATE_DELAY);
    with_fleet(|fleet| fleet.gate_delay = delay);
    let gate = json!({"settings": {"probe": delay.is_none(), "delay": format!("{GATE_DELAY:?}")}});
    let mut console = site.console(TEAM);
    let request = async move { console.http.send_json("PUT", "/v1/gates/public", gate).await };
    execute(&site.new_client_host(), request)
        .await
        .expect("the gate is set");

    let route = || site.application_route(TEAM);
    processes.extend([
        Process::start(&site.new_client_host(), consume(NacosGrpcClient::new(route()))),
        Process::start(&site.new_client_host(), consume(EurekaClient::new(route()))),
        Process::start(&site.new_client_host(), consume(CuratorClient::new(route()))),
        Process::start(&site.new_client_host(), consume(ApplicationClient::new(route()))),
        Process::start(&site.new_client_host(), operate(site.clone(), end)),
    ]);
    script::spawn(scale_out(site.clone(), end));
    processes
}

async fn scale_out(site: Rc<Site>, end: Time) {
    let mut pods = Vec::new();
    wait(millis(1_000..10_000)).await;
    while now() < end {
        pods.push(start_pod(&site, millis(0..MAX_START_TIME_MS)));
        wait(millis(8_000..20_000)).await;
    }
    wait(script::FOREVER).await;
}

fn start_pod(site: &Site, start_time: Duration) -> Process {
    let host = site.new_client_host();
    let index = with_fleet(|fleet| {
        fleet.pods.push(Pod {
            host: host.ip,
            started: now(),
            ready: now() + start_time,
            registered: None,
            refreshes: Vec::new(),
            versions: Vec::new(),
        });
        fleet.pods.len() - 1
    });
    let mut registration = Registration::new(InstanceId {
        site: site.id,
        service: SERVICE,
        slot: Slot::First,
    });
    registration.host = host.ip.to_string();
    let [naming, config] = [(); 2].map(|()| site.application_route(TEAM));
    if one_in(3) {
        let clients = (NacosHttpClient::new(naming), NacosHttpClient::new(config));
        Process::start(&host, run_pod(index, registration, clients))
    } else {
        let clients = (NacosGrpcClient::new(naming), NacosGrpcClient::new(config));
        Process::start(&host, run_pod(index, registration, clients))
    }
}

async fn run_pod(index: usize, registration: Registration, (naming, config): (impl Registrar, impl ConfigListener)) {
    let port = TcpListener::bind(registration.authority()).await.expect("a free port");
    let counters = Cell::default();
    tokio::join!(
        serve_requests(index, &counters),
        serve_actuator(index, port, &counters),
        Box::pin(stay_registered(index, registration, naming)),
        Box::pin(follow_config(index, config)),
    );
}

/// Ten requests a second, of which one in fifty fails anyway.
async fn serve_requests(index: usize, counters: &Cell<Counters>) {
    loop {
        sleep(Duration::from_millis(500)).await;
        let is_broken = with_fleet(|fleet| {
            fleet.has_outage || fleet.pods[index].version().is_some_and(|version| fleet.is_bad(version))
        });
        let failed = if is_broken { 5 } else { u64::from(one_in(10)) };
        counters.update(|old| Counters {
            succeeded: old.succeeded + 5 - failed,
            failed: old.failed + failed,
        });
    }
}

/// The requests of a pod since it started.
#[derive(Clone, Copy, Default)]
struct Counters {
    succeeded: u64,
    failed: u64,
}

async fn serve_actuator(index: usize, port: TcpListener, counters: &Cell<Counters>) {
    loop {
        let Ok((mut client, _)) = port.accept().await else {
            continue;
        };
        let mut request = Vec::with_capacity(1_024);
        if !matches!(
            timeout(Duration::from_secs(1), client.read_buf(&mut request)).await,
            Ok(Ok(_))
        ) {
            continue;
        }
        let is_passing = with_fleet(|fleet| {
            let pod = &fleet.pods[index];
            if request.starts_with(b"GET /actuator/health/readiness ") {
                now() >= pod.ready
            } else {
                // Every second bad version fails only the requests.
                let fails_health = |version: Version| fleet.is_bad(version) && !version.is_multiple_of(4);
                !fleet.has_outage && !pod.version().is_some_and(fails_health)
            }
        });
        let (status, body) = if request.starts_with(b"GET /actuator/prometheus ") {
            let line = |status, count| format!("http_server_requests_seconds_count{{status=\"{status}\"}} {count}\n");
            (
                "200 OK",
                line(200, counters.get().succeeded) + &line(500, counters.get().failed),
            )
        } else if is_passing {
            ("200 OK", String::new())
        } else {
            ("503 Service Unavailable", String::new())
        };
        let response = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        let _ = client.write_all(response.as_bytes()).await;
    }
}

async fn stay_registered(index: usize, registration: Registration, mut client: impl Registrar) {
    loop {
        match client.register(&registration).await {
            Ok(contact) => note(TOPIC, format!("a pod registers at {}", contact.member)),
            Err(failure) => {
                record_failure(TOPIC, "a pod registers", &failure);
                back_off().await;
                continue;
            }
        }
        let disturbed_since = with_history(|history| {
            let mut faults = history.disturbances.in_progress(now()).iter();
            Some(faults.find(|period| period.fault.threatens_quorum())?.start)
        });
        with_fleet(|fleet| {
            let pod = &mut fleet.pods[index];
            let may_be_provisional = |at| disturbed_since.is_some_and(|since| since <= at);
            if pod.registered.is_none_or(may_be_provisional) {
                pod.registered = Some(now());
            }
            if let Some(refresh) = pod.refreshes.last_mut()
                && (refresh.end == Time::MAX || may_be_provisional(refresh.end))
            {
                refresh.end = now();
            }
        });
        loop {
            let _ = timeout(HEARTBEAT_INTERVAL, client.disconnected()).await;
            if one_in(20) {
                with_fleet(|fleet| fleet.pods[index].refreshes.push(now()..Time::MAX));
                match client.deregister(&registration).await {
                    Ok(contact) => note(TOPIC, format!("a pod deregisters for a refresh at {}", contact.member)),
                    Err(failure) => record_failure(TOPIC, "a pod deregisters for a refresh", &failure),
                }
                break;
            }
            if !matches!(client.heartbeat(&registration).await, Ok(Some(_))) {
                break;
            }
        }
    }
}

async fn follow_config(index: usize, mut client: impl ConfigListener) {
    loop {
        match client.next_config().await {
            Ok((contact, view)) => {
                let previous = with_fleet(|fleet| fleet.pods[index].version());
                if let Some(version) = view.content.filter(|version| Some(*version) != previous) {
                    note(TOPIC, format!("a pod gets version {version} from {}", contact.member));
                    with_fleet(|fleet| fleet.pods[index].versions.push((now(), version)));
                }
            }
            Err(failure) => {
                record_failure(TOPIC, "a pod listens", &failure);
                back_off().await;
            }
        }
    }
}

async fn consume(mut client: impl Subscriber) {
    loop {
        match client.next_list(SERVICE).await {
            Ok(view) => with_fleet(|fleet| fleet.lists.push(view)),
            Err(failure) => {
                record_failure(TOPIC, "a consumer subscribes", &failure);
                back_off().await;
            }
        }
    }
}

/// Records a write of a new version.
async fn write_version<T>(
    version: Version,
    is_bad: bool,
    action: &str,
    request: impl Future<Output = Reply<T>>,
) -> Reply<T> {
    let sent = now();
    let change = ConfigChange {
        is_bad,
        sent,
        is_in_doubt: false,
        is_disrupted: false,
        outcome: None,
    };
    with_fleet(|fleet| fleet.changes.insert(version, change));
    let reply = request.await;
    record_reply(
        TOPIC,
        &format!("{action} version {version} (bad: {is_bad})"),
        &reply,
        &[],
    );
    let is_in_doubt = matches!(outcome_of(&reply, sent), Outcome::Unknown { .. });
    update(version, |change| change.is_in_doubt = is_in_doubt);
    reply
}

fn update(version: Version, change: impl FnOnce(&mut ConfigChange)) {
    with_fleet(|fleet| fleet.changes.get_mut(&version).map(change));
}

async fn operate(site: Rc<Site>, end: Time) {
    let mut console = site.console(TEAM);
    let path = console.config_path() + "/rollout";
    let mut version = 0;
    while now() < end {
        sleep(millis(1_000..4_000)).await;
        version += 2;
        let request = json!({"content": version_text(version), "if_match": "*", "policy": {"bake": "10s"}});
        let is_bad = one_in(2);
        let started = write_version(
            version,
            is_bad,
            "rollout of",
            console.http.send_json("POST", &path, request),
        )
        .await;
        if let Ok(response) = started {
            match random(0..5) {
                0 if !is_bad => fail_dependency(version).await,
                1 => publish_over(&site, version).await,
                _ => {}
            }
            let id = response.json()["rollout"]["id"].as_i64();
            let state = wait_until_stopped(&mut console, &path, id).await;
            update(version, |change| change.outcome = Some((now(), state)));
        }
        abort(&mut console, &path, version).await;
    }
    // A restore can bring back an earlier rollout, and a request that timed out can still start one.
    while !with_history(|history| history.disturbances.is_calm(now())) {
        sleep(HEARTBEAT_INTERVAL).await;
    }
    abort(&mut console, &path, version).await;
    with_fleet(|fleet| fleet.finished = Some(now()));
}

async fn fail_dependency(version: Version) {
    sleep(millis(0..8_000)).await;
    note(TOPIC, "a shared dependency fails".to_owned());
    update(version, |change| change.is_disrupted = true);
    with_fleet(|fleet| fleet.has_outage = true);
    sleep(millis(1_000..12_000)).await;
    with_fleet(|fleet| fleet.has_outage = false);
}

async fn publish_over(site: &Site, version: Version) {
    sleep(millis(0..8_000)).await;
    update(version, |change| change.is_disrupted = true);
    let mut nacos = NacosGrpcClient::new(site.application_route(TEAM));
    let _ = write_version(
        version + 1,
        false,
        "direct publish of",
        nacos.publish(version + 1, false),
    )
    .await;
}

/// Returns the state in which the rollout with this ID is no longer running; empty if it cannot be found.
async fn wait_until_stopped(console: &mut ConsoleClient, path: &str, id: Option<i64>) -> String {
    loop {
        sleep(Duration::from_secs(1)).await;
        let was_calm = with_history(|history| history.disturbances.is_calm(now()));
        let rollout = match console.http.call("GET", path).await {
            Ok(response) => response.json(),
            Err(failure) if failure.has_code(NOT_FOUND) => json!({}),
            Err(_) => continue,
        };
        let is_own = id.is_some() && rollout["id"].as_i64() == id;
        if is_own && rollout["state"] != "running" {
            note(
                TOPIC,
                format!("the rollout is {}: {}", rollout["state"], rollout["cause"]["text"]),
            );
            return text(&rollout["state"]).to_owned();
        }
        if !is_own && was_calm {
            return String::new();
        }
    }
}

/// Returns once no rollout is in progress.
async fn abort(console: &mut ConsoleClient, path: &str, version: Version) {
    update(version, |change| change.is_disrupted |= change.outcome.is_none());
    loop {
        let reply = console.http.send_json("PATCH", path, json!({"action": "abort"})).await;
        record_reply(TOPIC, "the operator aborts any rollout", &reply, &[NOT_FOUND, CONFLICT]);
        match reply {
            Err(failure) if !failure.has_code(NOT_FOUND) && !failure.has_code(CONFLICT) => back_off().await,
            _ => return,
        }
    }
}
