//! The workload of a Kubernetes world: pods start, fail their probes, terminate, crash, move and outlive their deletion, and
//! others take over their addresses. Two instances on VMs keep the service above its minimum.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::timeout;

use super::{back_off, record_failure};
use crate::clients::api::ApplicationClient;
use crate::clients::eureka::EurekaClient;
use crate::clients::nacos_grpc::NacosGrpcClient;
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::registration::Registration;
use crate::clients::zookeeper::CuratorClient;
use crate::clients::{Registrar, Subscriber};
use crate::cluster::Site;
use crate::cluster::api_server::{TOPIC, publish, with_pods};
use crate::model::Time;
use crate::model::history::with_history;
use crate::model::instances::HEARTBEAT_INTERVAL;
use crate::model::names::{InstanceId, Service, Slot, Team};
use crate::model::pods::{KubernetesPod, PodCluster, Stage};
use crate::os::clock::now;
use crate::os::host::Host;
use crate::os::process::Process;
use crate::os::random::{millis, one_in, pick, random};
use crate::os::script::{self, wait, wait_for};
use crate::timeline::note;

const SERVICE: Service = Service::Shop;
const ADDRESSES: usize = 4;
/// Longer than a gate waits for consumers.
const MAX_GATE_TIME: Duration = Duration::from_secs(90);

/// Returns when the instances on VMs are registered.
pub(crate) async fn start(site: &Rc<Site>, end: Time) -> Vec<Process> {
    let mut processes =
        Vec::from_iter((0..2).map(|_| start_provider(site, &site.new_client_host(), None, Rc::default())));
    wait(Duration::from_secs(2)).await;
    let route = || site.application_route(Team::Production);
    processes.extend([
        Process::start(&site.new_client_host(), consume(NacosGrpcClient::new(route()))),
        Process::start(&site.new_client_host(), consume(EurekaClient::new(route()))),
        Process::start(&site.new_client_host(), consume(CuratorClient::new(route()))),
        Process::start(&site.new_client_host(), consume(ApplicationClient::new(route()))),
    ]);
    let mut start = now() + millis(3_000..25_000);
    for _ in 0..pick(&[0, 1, 1, 3]) {
        let outage = start..start + millis(pick(&[500..8_000, 500..8_000, 15_000..30_000, 95_000..100_000]));
        note(TOPIC, format!("the API server will be down during {outage:?}"));
        start = outage.end + millis(1_000..15_000);
        with_pods(|cluster| cluster.outages.push(outage));
    }
    for _ in 0..ADDRESSES {
        script::spawn(run_pods(site.clone(), site.new_client_host(), end));
    }
    script::spawn(finish(end));
    processes
}

async fn finish(end: Time) {
    let last_outage = with_pods(|cluster| cluster.outages.last().map(|outage| outage.end));
    wait(last_outage.unwrap_or_default().max(end) - now() + Duration::from_secs(30)).await;
    wait_for(Duration::MAX, || {
        with_history(|history| history.disturbances.is_calm(now()))
    })
    .await;
    let are_gates_open = |cluster: &mut PodCluster| {
        let mut running = cluster
            .pods
            .iter()
            .filter(|pod| pod.is_provider && pod.exited.is_none());
        running.all(|pod| pod.gate_opened.is_some())
    };
    wait_for(MAX_GATE_TIME, || with_pods(are_gates_open)).await;
    with_pods(|cluster| cluster.finished = Some(now()));
}

fn enter(index: usize, stage: Stage) {
    let host = with_pods(|cluster| {
        cluster.pods[index].stages.push((now(), stage));
        cluster.pods[index].host
    });
    note(TOPIC, format!("pod {index} at {host} is {stage:?}"));
    publish(index);
}

/// Runs one pod after the other at an address. The last one keeps running.
async fn run_pods(site: Rc<Site>, host: Rc<Host>, end: Time) {
    loop {
        // A successor ends its predecessor's record too, so some addresses must stay free.
        wait(millis(pick(&[0..2_000, 0..2_000, 10_000..20_000]))).await;
        let (index, is_provider) = with_pods(|cluster| {
            let earlier = cluster.rebooted.pop().map(|index| &cluster.pods[index]);
            let is_provider = earlier.map_or_else(|| !one_in(3), |pod| pod.is_provider);
            let uid = earlier.map_or(cluster.pods.len(), |pod| pod.uid);
            cluster.pods.push(KubernetesPod {
                uid,
                host: host.ip,
                is_provider,
                stages: Vec::new(),
                registrations: Vec::new(),
                exited: None,
                gate_opened: None,
                version: 0,
            });
            (cluster.pods.len() - 1, is_provider)
        });
        enter(index, Stage::Starting);
        wait(millis(200..3_000)).await;
        let is_stopping = Rc::new(Cell::new(false));
        let process = is_provider.then(|| start_provider(&site, &host, Some(index), is_stopping.clone()));
        wait(millis(0..10_000)).await;
        enter(index, Stage::Ready);
        wait(millis(1_000..15_000)).await;
        if one_in(4) {
            enter(index, Stage::Failing);
            wait(millis(500..15_000)).await;
            enter(index, Stage::Ready);
            wait(millis(1_000..10_000)).await;
        }
        if now() >= end {
            wait(script::FOREVER).await;
        }
        match random(0..5) {
            // A forced deletion leaves the process running.
            0 => {
                enter(index, Stage::Deleted);
                wait(millis(0..15_000)).await;
            }
            // The process is killed at once, and its lease outlives it.
            1 => enter(index, Stage::Deleted),
            2 => {
                enter(index, Stage::Rebooted);
                with_pods(|cluster| cluster.rebooted.push(index));
            }
            _ => {
                enter(index, Stage::Terminating);
                wait(millis(0..12_000)).await;
                is_stopping.set(true);
                wait_for(Duration::from_secs(5), || {
                    process.as_ref().is_none_or(Process::is_finished)
                })
                .await;
                enter(index, Stage::Deleted);
            }
        }
        drop(process);
        with_pods(|cluster| cluster.pods[index].exited = Some(now()));
    }
}

fn start_provider(site: &Site, host: &Rc<Host>, pod: Option<usize>, is_stopping: Rc<Cell<bool>>) -> Process {
    let mut registration = Registration::new(InstanceId {
        site: site.id,
        service: SERVICE,
        slot: Slot::First,
    });
    registration.host = host.ip.to_string();
    // With an ID that is made from the address, a new pod takes over the registration of its predecessor.
    registration.id = pod
        .filter(|_| one_in(2))
        .map_or(host.ip.to_string(), |index| format!("pod-{index}"));
    let route = site.application_route(Team::Production);
    let provider = Provider {
        pod,
        registration,
        is_stopping,
    };
    match random(0..4) {
        0 => Process::start(host, provider.run(NacosGrpcClient::new(route))),
        1 => Process::start(host, provider.run(NacosHttpClient::new(route))),
        2 => Process::start(host, provider.run(EurekaClient::new(route))),
        _ => Process::start(host, provider.run(CuratorClient::new(route))),
    }
}

struct Provider {
    /// `None` on a VM.
    pod: Option<usize>,
    registration: Registration,
    is_stopping: Rc<Cell<bool>>,
}

impl Provider {
    async fn run(self, mut client: impl Registrar) {
        while !self.is_stopping.get() {
            self.record(|pod| pod.registrations.push(now()..Time::MAX));
            if let Err(failure) = client.register(&self.registration).await {
                record_failure(TOPIC, "a pod registers", &failure);
                back_off().await;
                continue;
            }
            note(
                TOPIC,
                format!("pod {:?} registers {}", self.pod, self.registration.host),
            );
            self.record(|pod| pod.registrations.last_mut().expect("a request").end = now());
            while !self.is_stopping.get() {
                let _ = timeout(HEARTBEAT_INTERVAL, client.disconnected()).await;
                if !matches!(client.heartbeat(&self.registration).await, Ok(Some(_))) {
                    break;
                }
            }
        }
        if let Err(failure) = client.deregister(&self.registration).await {
            record_failure(TOPIC, "a pod deregisters", &failure);
        }
    }

    fn record(&self, change: impl FnOnce(&mut KubernetesPod)) {
        if let Some(index) = self.pod {
            with_pods(|cluster| change(&mut cluster.pods[index]));
        }
    }
}

async fn consume(mut client: impl Subscriber) {
    loop {
        match client.next_list(SERVICE).await {
            Ok(view) => with_pods(|cluster| cluster.lists.push(view)),
            Err(failure) => {
                record_failure(TOPIC, "a consumer subscribes", &failure);
                back_off().await;
            }
        }
    }
}
