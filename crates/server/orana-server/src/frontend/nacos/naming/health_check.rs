//! Checks persistent instances, whose clients send no beats. The reachable members share the instances. A
//! member connects to each of its instances, or sends a request over HTTP, and writes changes to the log.
//!
//! ```text
//!  refused ─▶ unhealthy at once      no answer, or an answer again ─▶ counts from the third time on
//! ```

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ahash::RandomState;
use orana_state::{ClientProtocol, CommandAction, RefusalReason, RegistrationKey, State, Zxid};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::registration::{cluster_of_record, find, propose};
use super::settings::{ClusterSettings, ServiceSettings};
use super::{NamingError, NamingService, ServiceId};
use crate::instances::{InstanceRecord, ServicePath};

/// Time between two looks at the instances that are due.
const TICK: Duration = Duration::from_millis(500);
/// Time between two searches for persistent instances.
const SEARCH_INTERVAL: Duration = Duration::from_secs(3);
/// Time for a connection, and then for an answer.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// Results in a row after which the health changes.
const NECESSARY_RESULTS: u32 = 3;
/// Checks at the same time. The others wait.
const MAX_RUNNING_CHECKS: usize = 256;
/// Time between two checks of an instance: while its health changes, and afterwards.
const CHECK_INTERVAL: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(5));
/// Maximum time between two checks of an instance that stays unhealthy.
const MAX_INTERVAL: Duration = Duration::from_secs(15);

/// How an instance is checked.
#[derive(Clone, Debug, PartialEq, Eq)]
enum CheckMethod {
    /// Connects.
    Tcp,
    /// Requests this path, with these headers.
    Http { path: String, headers: String },
}

/// The result of one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CheckResult {
    Healthy,
    /// It may only be slow.
    Unhealthy,
    /// There is nothing at this address.
    Refused,
}

/// A persistent instance.
#[derive(Clone, Debug)]
struct CheckedInstance {
    key: RegistrationKey,
    service: ServiceId,
    record: InstanceRecord,
    /// The command that has last changed it.
    changed: Zxid,
}

/// When an instance is checked next, and what the last checks said.
#[derive(Clone, Debug)]
struct CheckSchedule {
    due: Instant,
    last: Option<CheckResult>,
    /// Number of results like the last one.
    repeated: u32,
    is_running: bool,
}

/// The persistent instances of one directory.
type DirectoryInstances = (Zxid, Vec<Arc<CheckedInstance>>);

/// All persistent instances. A directory is read again when it has changed.
#[derive(Default)]
struct PersistentInstances {
    directories: HashMap<ServicePath, DirectoryInstances, RandomState>,
}

impl PersistentInstances {
    fn update(&mut self, state: &State) {
        let mut previous = std::mem::take(&mut self.directories);
        for namespace in state.registration_namespaces() {
            for directory in state.registration_directories(namespace) {
                let Some(changed) = state.registrations_changed(namespace, &directory) else {
                    continue;
                };
                let path = ServicePath {
                    namespace: namespace.into(),
                    directory: directory.into(),
                };
                let known = previous.remove(&path).filter(|(known, _)| *known == changed);
                let instances = known.unwrap_or_else(|| (changed, read_directory(state, &path)));
                self.directories.insert(path, instances);
            }
        }
    }

    fn iter(&self) -> impl Iterator<Item = &Arc<CheckedInstance>> {
        self.directories.values().flat_map(|(_, instances)| instances)
    }
}

fn read_directory(state: &State, path: &ServicePath) -> Vec<Arc<CheckedInstance>> {
    let registrations = state.registrations(&path.namespace, &path.directory);
    let persistent = registrations
        .filter(|registration| registration.protocol == ClientProtocol::Nacos && registration.lease.is_none());
    let checked = persistent.filter_map(|registration| {
        Some(Arc::new(CheckedInstance {
            key: path.key(ClientProtocol::Nacos, registration.name),
            service: ServiceId::of_registration(path, registration.name)?,
            record: InstanceRecord::decode(registration.record)?,
            changed: registration.changed,
        }))
    });
    checked.collect()
}

impl CheckSchedule {
    fn new(now: Instant) -> CheckSchedule {
        CheckSchedule {
            due: now + jitter(CHECK_INTERVAL.0),
            last: None,
            repeated: 0,
            is_running: false,
        }
    }

    /// Plans the next check. Returns the new health, if it is certain and differs from `is_healthy`.
    fn record(&mut self, result: CheckResult, is_healthy: bool, now: Instant) -> Option<bool> {
        self.is_running = false;
        let is_repeated = self
            .last
            .is_some_and(|last| (last == CheckResult::Healthy) == (result == CheckResult::Healthy));
        self.repeated = if is_repeated {
            self.repeated.saturating_add(1)
        } else {
            1
        };
        self.last = Some(result);
        let found_healthy = result == CheckResult::Healthy;
        let is_certain = result == CheckResult::Refused || self.repeated >= NECESSARY_RESULTS;
        let interval = match (found_healthy == is_healthy, found_healthy) {
            (false, _) => CHECK_INTERVAL.0,
            (true, true) => CHECK_INTERVAL.1,
            (true, false) => (CHECK_INTERVAL.0 * self.repeated.min(100)).min(MAX_INTERVAL),
        };
        self.due = now + jitter(interval);
        (is_certain && found_healthy != is_healthy).then_some(found_healthy)
    }
}

/// Spreads the checks: 75 to 125 % of the interval.
fn jitter(interval: Duration) -> Duration {
    interval.mul_f64(0.75 + fastrand::f64() / 2.0)
}

impl CheckMethod {
    /// `None` if the cluster wants no checks.
    fn of_cluster(settings: &ClusterSettings) -> Option<CheckMethod> {
        let text = |key: &str| {
            settings
                .health_checker
                .get(key)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        match text("type") {
            "NONE" => None,
            "HTTP" => Some(CheckMethod::Http {
                path: text("path").to_owned(),
                headers: text("headers").to_owned(),
            }),
            // A database is checked without its password.
            _ => Some(CheckMethod::Tcp),
        }
    }

    async fn check(&self, host: &str, port: u16) -> CheckResult {
        let mut stream = match timeout(CHECK_TIMEOUT, TcpStream::connect((host, port))).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) if error.kind() == std::io::ErrorKind::ConnectionRefused => return CheckResult::Refused,
            _ => return CheckResult::Unhealthy,
        };
        let CheckMethod::Http { path, headers } = self else {
            return CheckResult::Healthy;
        };
        let request = http_request(host, port, path, headers);
        let answer = async {
            stream.write_all(request.as_bytes()).await.ok()?;
            let mut status_line = [0; 12];
            stream.read_exact(&mut status_line).await.ok()?;
            let status = std::str::from_utf8(&status_line).ok()?;
            status.strip_prefix("HTTP/1.")?.split(' ').nth(1)?.parse::<u16>().ok()
        };
        match timeout(CHECK_TIMEOUT, answer).await {
            Ok(Some(200)) => CheckResult::Healthy,
            // Overloaded or moved; everything else is certain.
            Ok(Some(503 | 302) | None) | Err(_) => CheckResult::Unhealthy,
            Ok(Some(_)) => CheckResult::Refused,
        }
    }
}

/// `headers` is `NAME:VALUE|NAME:VALUE`.
fn http_request(host: &str, port: u16, path: &str, headers: &str) -> String {
    // Blanks and line ends would begin another part of the request.
    let is_safe = |text: &str| text.chars().all(|letter| letter.is_ascii_graphic());
    let path = match path.trim_start_matches('/') {
        path if is_safe(path) => path,
        _ => "",
    };
    let mut request =
        format!("GET /{path} HTTP/1.1\r\nHost: {host}:{port}\r\nUser-Agent: Orana\r\nConnection: close\r\n");
    for (name, value) in headers.split('|').filter_map(|header| header.split_once(':')) {
        let (name, value) = (name.trim(), value.trim());
        if is_safe(name) && !name.is_empty() && !value.contains(char::is_control) {
            request += &format!("{name}: {value}\r\n");
        }
    }
    request + "\r\n"
}

impl NamingService {
    /// Checks this member's share of the persistent instances. Runs until the server stops.
    pub(crate) async fn check_instances(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        let mut stopped = pin!(async move {
            // Fails if the server has stopped already.
            let _ = stopping.wait_for(|stopping| *stopping).await;
        });
        let mut instances = PersistentInstances::default();
        let mut schedules: HashMap<RegistrationKey, CheckSchedule, RandomState> = HashMap::default();
        let mut checks: JoinSet<(Arc<CheckedInstance>, Option<CheckResult>)> = JoinSet::new();
        let mut searched: Option<Instant> = None;
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                now = tick.tick() => {
                    if !self.member.has_majority() {
                        (instances, searched) = (PersistentInstances::default(), None);
                        schedules.clear();
                        continue;
                    }
                    if searched.is_none_or(|searched| now.duration_since(searched) >= SEARCH_INTERVAL) {
                        searched = Some(now);
                        self.member.read(|state| instances.update(state));
                        let previous = std::mem::take(&mut schedules);
                        schedules = self.own_share(&instances).await.into_iter().map(|instance| {
                            let known = previous.get(&instance.key).cloned();
                            (instance.key.clone(), known.unwrap_or_else(|| CheckSchedule::new(now)))
                        }).collect();
                    }
                    for instance in instances.iter() {
                        if let Some(schedule) = schedules.get_mut(&instance.key)
                            && schedule.due <= now && !schedule.is_running && checks.len() < MAX_RUNNING_CHECKS
                        {
                            schedule.is_running = true;
                            checks.spawn(self.clone().check(instance.clone()));
                        }
                    }
                }
                Some(Ok((instance, result))) = checks.join_next() => {
                    let Some(schedule) = schedules.get_mut(&instance.key) else { continue };
                    let Some(result) = result else {
                        // The cluster wants no checks now.
                        *schedule = CheckSchedule { due: Instant::now() + MAX_INTERVAL, ..CheckSchedule::new(Instant::now()) };
                        continue;
                    };
                    if let Some(is_healthy) = schedule.record(result, instance.record.healthy, Instant::now()) {
                        self.report_health(&instance, is_healthy).await;
                        // Read the changed record before the next check.
                        searched = None;
                    }
                }
                () = &mut stopped => return,
            }
        }
    }

    /// The instances that this member checks. All members compute the same distribution.
    async fn own_share<'i>(&self, instances: &'i PersistentInstances) -> Vec<&'i Arc<CheckedInstance>> {
        let mut share: Vec<_> = instances.iter().collect();
        if !share.is_empty() {
            let mut report = self.member.cluster_report().await;
            report
                .members
                .retain(|one| one.member == report.member || one.is_reachable == Some(true));
            let position = report.members.iter().filter(|one| one.member < report.member).count();
            share.retain(|instance| {
                let host: usize = instance.record.host.bytes().map(usize::from).sum();
                (host + usize::from(instance.record.port)) % report.members.len().max(1) == position
            });
        }
        share
    }

    async fn check(self: Arc<Self>, instance: Arc<CheckedInstance>) -> (Arc<CheckedInstance>, Option<CheckResult>) {
        let (settings, _) = self
            .member
            .read(|state| ServiceSettings::read(state, &instance.service));
        let cluster = settings.clusters.get(&*cluster_of_record(&instance.record));
        let cluster = cluster.cloned().unwrap_or_default();
        let port = match cluster.use_instance_port {
            true => instance.record.port,
            false => cluster.check_port,
        };
        let result = match CheckMethod::of_cluster(&cluster) {
            Some(method) => Some(method.check(&instance.record.host, port).await),
            None => None,
        };
        (instance, result)
    }

    async fn report_health(&self, instance: &CheckedInstance, is_healthy: bool) {
        let address = instance.record.address();
        match self
            .set_health(
                instance.key.clone(),
                instance.record.clone(),
                instance.changed,
                is_healthy,
            )
            .await
        {
            Ok(()) => tracing::info!(service = %instance.service, address, is_healthy, "health check of an instance"),
            // Its client has registered it again or removed it.
            Err(NamingError::Refused(RefusalReason::BadVersion | RefusalReason::NoNode)) => {}
            Err(error) => tracing::warn!(%error, address, "cannot write the result of a health check; trying again"),
        }
    }

    /// An operator decides about a persistent instance that is not checked.
    pub(crate) async fn set_persistent_health(
        &self,
        service: &ServiceId,
        ip: &str,
        port: u16,
        healthy: bool,
    ) -> Result<(), NamingError> {
        let found = self.member.read(|state| {
            let registration = find(state, service, ip, port).filter(|found| found.lease.is_none())?;
            let key = service.path().key(ClientProtocol::Nacos, registration.name);
            Some((key, InstanceRecord::decode(registration.record)?, registration.changed))
        });
        let unknown = || NamingError::UnknownInstance("no matched ip found!".to_owned());
        let (key, record, changed) = found.ok_or_else(unknown)?;
        self.set_health(key, record, changed, healthy).await
    }

    async fn set_health(
        &self,
        key: RegistrationKey,
        record: InstanceRecord,
        expected: Zxid,
        healthy: bool,
    ) -> Result<(), NamingError> {
        let record = InstanceRecord { healthy, ..record }.encode();
        let action = CommandAction::UpdateRegistration { key, record, expected };
        propose(&self.member, action).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn the_health_changes_when_the_result_is_certain() {
        use CheckResult::{Healthy, Refused, Unhealthy};
        let now = Instant::now();
        let mut schedule = CheckSchedule::new(now);
        assert_eq!(schedule.record(Unhealthy, true, now), None);
        assert_eq!(schedule.record(Unhealthy, true, now), None);
        assert_eq!(schedule.record(Unhealthy, true, now), Some(false));
        assert_eq!(schedule.record(Healthy, false, now), None);
        assert_eq!(schedule.record(Unhealthy, false, now), None);
        assert_eq!(schedule.record(Refused, true, now), Some(false));
        for _ in 0..100 {
            schedule.record(Refused, false, now);
        }
        let delay = schedule.due.duration_since(now);
        assert!(delay > CHECK_INTERVAL.1 && delay < MAX_INTERVAL * 2, "{delay:?}");
    }

    #[tokio::test]
    async fn an_instance_is_checked_over_tcp_and_http() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let server = tokio::spawn(async move {
            for answer in [
                "",
                "HTTP/1.1 200 OK\r\n\r\n",
                "HTTP/1.1 404 No\r\n\r\n",
                "HTTP/1.1 503 \r\n\r\n",
            ] {
                let (mut stream, _) = listener.accept().await.expect("a connection");
                let mut request = [0; 200];
                if !answer.is_empty() {
                    let _ = stream.read(&mut request).await;
                    let _ = stream.write_all(answer.as_bytes()).await;
                }
            }
        });
        let cluster = |checker: Value| ClusterSettings {
            health_checker: checker,
            ..ClusterSettings::default()
        };
        let tcp = CheckMethod::of_cluster(&ClusterSettings::default()).expect("a method");
        let http = cluster(serde_json::json!({"type": "HTTP", "path": "/health", "headers": ""}));
        let http = CheckMethod::of_cluster(&http).expect("a method");
        assert_eq!(tcp.check("127.0.0.1", port).await, CheckResult::Healthy);
        assert_eq!(http.check("127.0.0.1", port).await, CheckResult::Healthy);
        assert_eq!(http.check("127.0.0.1", port).await, CheckResult::Refused);
        assert_eq!(http.check("127.0.0.1", port).await, CheckResult::Unhealthy);
        server.await.expect("the server ends");
        assert_eq!(tcp.check("127.0.0.1", port).await, CheckResult::Refused);
        assert_eq!(
            CheckMethod::of_cluster(&cluster(serde_json::json!({"type": "NONE"}))),
            None
        );
    }

    #[test]
    fn headers_cannot_add_another_request() {
        let request = http_request("h", 1, "/a\r\nb", "X-A: 1|bad\r\nname:2|Y:3");
        assert_eq!(
            request,
            "GET / HTTP/1.1\r\nHost: h:1\r\nUser-Agent: Orana\r\nConnection: close\r\nX-A: 1\r\nY: 3\r\n\r\n"
        );
    }
}
