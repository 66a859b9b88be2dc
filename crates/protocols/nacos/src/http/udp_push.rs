//! Pushes lists over UDP to clients of Nacos 1.x. A client that lists a service and names a UDP port gets
//! each new list for a few seconds, until it asks again. A packet may be lost: the next question repairs
//! that.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ahash::RandomState;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use orana_access::Caller;
use orana_catalog::ServiceId;
use orana_member::{MemberHandle, PushCost, PushPacer, Reservation, TopicPace, wall_time};
use orana_transport::gzip;
use orana_transport::traffic::TrafficCounters;
use serde::Serialize;
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::naming::{InstanceFilter, NameStyle, NamingService, NamingSubscription};

/// A subscription ends this time after the last question. Clients ask every 10 s.
const SUBSCRIPTION_TIME: Duration = Duration::from_secs(25);
/// Maximum number of questions that wait. Further clients only ask.
const MAX_PENDING: usize = 1024;
/// Longer packets are compressed.
const MAX_PLAIN_BYTES: usize = 1024;
/// The buffer of the clients is 64 KiB; a UDP packet has a little less.
const MAX_PACKET_BYTES: usize = 65_000;
/// The clients that receive pushes, by the beginning of their `User-Agent`.
const CAPABLE_CLIENTS: [&str; 3] = ["Nacos-Java-Client", "Nacos-Go-Client", "Nacos-CSharp-Client"];

/// The list that a client has asked for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PushTopic {
    service: ServiceId,
    clusters: String,
}

/// A client asks for pushes.
struct PushRequest {
    topic: PushTopic,
    caller: Caller,
    port: u16,
}

/// Takes the subscriptions.
pub(crate) struct UdpPushes {
    subscriptions: mpsc::Sender<PushRequest>,
}

/// Sends the pushes.
pub(crate) struct UdpPushTask {
    naming: Arc<NamingService>,
    subscriptions: mpsc::Receiver<PushRequest>,
    member: MemberHandle,
    traffic: Arc<TrafficCounters>,
    /// The clients of each list.
    clients: HashMap<PushTopic, HashMap<SocketAddr, PushClient, RandomState>, RandomState>,
}

struct PushClient {
    /// The end of its subscription.
    end: Instant,
    /// The subscription also ends when the caller's permissions change. Its next question is then checked anew.
    caller: Caller,
    _reservation: Reservation,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PushPacket<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    data: &'a str,
    /// In nanoseconds. The client only repeats it in its acknowledgment, which this server ignores.
    last_ref_time: i64,
}

impl UdpPushes {
    /// The caller must run the task.
    pub(crate) fn new(
        naming: Arc<NamingService>,
        member: MemberHandle,
        traffic: Arc<TrafficCounters>,
    ) -> (UdpPushes, UdpPushTask) {
        let (sender, receiver) = mpsc::channel(MAX_PENDING);
        let task = UdpPushTask {
            naming,
            subscriptions: receiver,
            clients: HashMap::default(),
            member,
            traffic,
        };
        (UdpPushes { subscriptions: sender }, task)
    }

    /// Subscribes a client, or prolongs its subscription. Returns false if it gets no pushes. The packets go
    /// to the address of its connection: a client must not direct them elsewhere.
    pub(super) fn subscribe(
        &self,
        caller: &Caller,
        service: &ServiceId,
        filter: &InstanceFilter,
        port: u16,
        agent: &str,
    ) -> bool {
        let is_capable = CAPABLE_CLIENTS.iter().any(|capable| agent.starts_with(capable));
        if port == 0 || !is_capable || filter.healthy_only {
            return false;
        }
        let topic = PushTopic {
            service: service.clone(),
            clusters: filter.clusters.clone(),
        };
        self.subscriptions
            .try_send(PushRequest {
                topic,
                caller: caller.clone(),
                port,
            })
            .is_ok()
    }
}

/// Returns the subscription after a change, or after a while.
fn wait_for_change(mut watched: WatchedTopic, pacer: Arc<PushPacer>) -> BoxFuture<'static, TopicChange> {
    Box::pin(async move {
        let changed = timeout(SUBSCRIPTION_TIME, watched.subscription.changed()).await;
        let changed_at = changed.is_ok().then(Instant::now);
        if changed_at.is_some() {
            let now = std::time::Instant::now();
            sleep(pacer.due(&watched.pace, now) - now).await;
        }
        TopicChange { watched, changed_at }
    })
}

struct WatchedTopic {
    topic: PushTopic,
    subscription: NamingSubscription,
    pace: TopicPace,
    /// The content of the latest push.
    pushed: Option<u64>,
}

struct TopicChange {
    watched: WatchedTopic,
    /// `None` if the service has not changed.
    changed_at: Option<Instant>,
}

impl UdpPushTask {
    /// Runs until the server stops.
    pub(crate) async fn run(mut self, mut stopping: watch::Receiver<bool>) {
        let mut stopped = pin!(async move {
            // Fails if the server has stopped already.
            let _ = stopping.wait_for(|stopping| *stopping).await;
        });
        let mut changes = FuturesUnordered::new();
        let mut socket = None;
        let pacer = self.member.push_pacer().clone();
        loop {
            tokio::select! {
                Some(PushRequest { topic, caller, port }) = self.subscriptions.recv() => {
                    if socket.is_none() {
                        socket = open_socket().await;
                    }
                    if let Some(subscription) = self.add(&topic, &caller, port) {
                        let watched = WatchedTopic { topic, subscription, pace: TopicPace::default(), pushed: None };
                        changes.push(wait_for_change(watched, pacer.clone()));
                    }
                }
                Some(change) = changes.next() => {
                    let TopicChange { mut watched, changed_at } = change;
                    let clients = self.live_clients(&watched.topic);
                    if clients.is_empty() {
                        self.clients.remove(&watched.topic);
                        continue;
                    }
                    if let Some(changed_at) = changed_at && let Some(socket) = &socket {
                        self.push_change(socket, &mut watched, &clients, changed_at).await;
                    }
                    changes.push(wait_for_change(watched, pacer.clone()));
                }
                () = &mut stopped => return,
            }
        }
    }

    async fn push_change(&self, socket: &UdpSocket, watched: &mut WatchedTopic, clients: &[SocketAddr], at: Instant) {
        let filter = InstanceFilter {
            clusters: watched.topic.clusters.clone(),
            healthy_only: false,
        };
        // Without the push, the clients get the change when they poll.
        let Ok(list) = watched.subscription.current(&filter, NameStyle::Grouped).await else {
            return;
        };
        let content = list.content_hash();
        let mut cost = PushCost::of_encoding(list.len());
        if self.member.is_provisional() {
            // The clients may have polled the majority since. A push would replace that list, unnoticed by drains.
            watched.pushed = None;
        } else if watched.pushed.replace(content) != Some(content)
            && let Some(packet) = encode(&list.to_bytes())
        {
            send(socket, &packet, clients).await;
            clients.iter().for_each(|_| self.traffic.record_push(at.elapsed()));
            cost = cost + PushCost::of_sending(clients.len(), packet.len());
        }
        let now = std::time::Instant::now();
        self.member.push_pacer().record(&mut watched.pace, cost, now, now);
    }

    /// Returns the subscription of a new topic.
    fn add(&mut self, topic: &PushTopic, caller: &Caller, port: u16) -> Option<NamingSubscription> {
        let address = SocketAddr::new(caller.origin().address, port);
        // A client beyond its share only asks.
        let share = self.member.subscription_budget().share(address.ip());
        let name_bytes = topic.service.directory().path.len() + topic.clusters.len();
        let client = PushClient {
            end: Instant::now() + SUBSCRIPTION_TIME,
            caller: caller.clone(),
            _reservation: share.reserve_subscription(name_bytes).ok()?,
        };
        if let Some(clients) = self.clients.get_mut(topic) {
            clients.insert(address, client);
            return None;
        }
        let mut subscription = self.naming.subscribe(caller, &share, &topic.service).ok()?;
        // The client has this list already.
        subscription.mark_unchanged();
        self.clients.entry(topic.clone()).or_default().insert(address, client);
        Some(subscription)
    }

    fn live_clients(&mut self, topic: &PushTopic) -> Vec<SocketAddr> {
        let Some(clients) = self.clients.get_mut(topic) else {
            return Vec::new();
        };
        let now = Instant::now();
        clients.retain(|_, client| client.end > now && client.caller.is_current());
        clients.keys().copied().collect()
    }
}

/// For IPv4 and IPv6, if the host has both.
async fn open_socket() -> Option<UdpSocket> {
    let both = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).await;
    let opened = match both {
        Ok(socket) => Ok(socket),
        Err(_) => UdpSocket::bind(("0.0.0.0", 0)).await,
    };
    opened
        .inspect_err(
            |error| tracing::warn!(%error, "no UDP socket: clients of Nacos 1.x hear of changes when they ask"),
        )
        .ok()
}

async fn send(socket: &UdpSocket, packet: &[u8], clients: &[SocketAddr]) {
    let is_ipv6 = socket.local_addr().is_ok_and(|address| address.is_ipv6());
    for client in clients {
        let address = match client.ip().to_canonical() {
            IpAddr::V4(ip) if is_ipv6 => IpAddr::V6(ip.to_ipv6_mapped()),
            ip => ip,
        };
        if let Err(error) = socket.send_to(packet, (address, client.port())).await {
            tracing::debug!(%client, %error, "cannot push a list of instances");
        }
    }
}

/// `None` if the list is too long for a packet.
fn encode(list: &[u8]) -> Option<Vec<u8>> {
    let packet = PushPacket {
        kind: "dom",
        data: std::str::from_utf8(list).ok()?,
        last_ref_time: wall_time().as_millis().saturating_mul(1_000_000),
    };
    let mut packet = serde_json::to_vec(&packet).ok()?;
    if packet.len() >= MAX_PLAIN_BYTES {
        packet = gzip::compress(&packet);
    }
    (packet.len() <= MAX_PACKET_BYTES).then_some(packet)
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn a_packet_contains_the_list_as_text() {
        let read = |packet: &[u8]| {
            let packet: serde_json::Value = serde_json::from_slice(packet).expect("json");
            assert_eq!(packet["type"], "dom");
            packet["data"].as_str().expect("a text").to_owned()
        };
        assert_eq!(read(&encode(br#"{"hosts":[]}"#).expect("a packet")), r#"{"hosts":[]}"#);
        let long = "x".repeat(2000);
        let packet = encode(long.as_bytes()).expect("a packet");
        assert!(packet.starts_with(&[0x1f, 0x8b]) && packet.len() < 1000);
        let mut plain = Vec::new();
        let mut decoder = flate2::read::GzDecoder::new(&packet[..]);
        decoder.read_to_end(&mut plain).expect("a compressed packet");
        assert_eq!(read(&plain), long);
    }
}
