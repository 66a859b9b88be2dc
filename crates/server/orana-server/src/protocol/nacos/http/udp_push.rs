//! Pushes lists over UDP to clients of Nacos 1.x. A client that lists a service and names a UDP port gets
//! each new list for a few seconds, until it asks again. A packet may be lost: the next question repairs
//! that.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ahash::RandomState;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use orana_access::Caller;
use orana_catalog::ServiceId;
use orana_member::{Reservation, SubscriptionBudget};
use serde::Serialize;
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::protocol::gzip;
use crate::protocol::nacos::naming::{InstanceFilter, NameStyle, NamingService, NamingSubscription};
use crate::traffic::TrafficCounters;

/// A subscription ends this time after the last question. Clients ask every 10 s.
const SUBSCRIPTION_TIME: Duration = Duration::from_secs(25);
/// Changes during this time are pushed together.
const PUSH_DELAY: Duration = Duration::from_millis(200);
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
    budget: Arc<SubscriptionBudget>,
    traffic: Arc<TrafficCounters>,
    /// The clients of each list.
    clients: HashMap<PushTopic, HashMap<SocketAddr, PushClient, RandomState>, RandomState>,
}

struct PushClient {
    /// The end of its subscription.
    end: Instant,
    _reservation: Reservation,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PushPacket<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    data: &'a str,
    last_ref_time: i64,
}

impl UdpPushes {
    /// The caller must run the task.
    pub(crate) fn new(
        naming: Arc<NamingService>,
        budget: Arc<SubscriptionBudget>,
        traffic: Arc<TrafficCounters>,
    ) -> (UdpPushes, UdpPushTask) {
        let (sender, receiver) = mpsc::channel(MAX_PENDING);
        let task = UdpPushTask {
            naming,
            subscriptions: receiver,
            clients: HashMap::default(),
            budget,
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
fn wait_for_change(topic: PushTopic, mut subscription: NamingSubscription) -> BoxFuture<'static, TopicChange> {
    Box::pin(async move {
        let changed = timeout(SUBSCRIPTION_TIME, subscription.changed()).await;
        let changed_at = changed.is_ok().then(Instant::now);
        if changed_at.is_some() {
            sleep(PUSH_DELAY).await;
        }
        TopicChange {
            topic,
            subscription,
            changed_at,
        }
    })
}

struct TopicChange {
    topic: PushTopic,
    subscription: NamingSubscription,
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
        loop {
            tokio::select! {
                Some(PushRequest { topic, caller, port }) = self.subscriptions.recv() => {
                    if socket.is_none() {
                        socket = open_socket().await;
                    }
                    if let Some(subscription) = self.add(&topic, &caller, port) {
                        changes.push(wait_for_change(topic, subscription));
                    }
                }
                Some(change) = changes.next() => {
                    let TopicChange { topic, mut subscription, changed_at } = change;
                    let clients = self.live_clients(&topic);
                    if clients.is_empty() {
                        self.clients.remove(&topic);
                        continue;
                    }
                    if let Some(changed_at) = changed_at && let Some(socket) = &socket {
                        let filter = InstanceFilter { clusters: topic.clusters.clone(), healthy_only: false };
                        push(socket, &subscription.current(&filter, NameStyle::Grouped), &clients).await;
                        clients.iter().for_each(|_| self.traffic.record_push(changed_at.elapsed()));
                    }
                    changes.push(wait_for_change(topic, subscription));
                }
                () = &mut stopped => return,
            }
        }
    }

    /// Returns the subscription of a new topic.
    fn add(&mut self, topic: &PushTopic, caller: &Caller, port: u16) -> Option<NamingSubscription> {
        let address = SocketAddr::new(caller.origin().address, port);
        // A client beyond its share only asks.
        let share = self.budget.share(address.ip());
        let name_bytes = topic.service.directory().path.len() + topic.clusters.len();
        let client = PushClient {
            end: Instant::now() + SUBSCRIPTION_TIME,
            _reservation: share.reserve_subscription(name_bytes).ok()?,
        };
        if let Some(clients) = self.clients.get_mut(topic) {
            clients.insert(address, client);
            return None;
        }
        let mut subscription = self.naming.subscribe(caller, &share, &topic.service).ok()?;
        // The client has this list already.
        subscription.current(&InstanceFilter::default(), NameStyle::Grouped);
        self.clients.entry(topic.clone()).or_default().insert(address, client);
        Some(subscription)
    }

    fn live_clients(&mut self, topic: &PushTopic) -> Vec<SocketAddr> {
        let Some(clients) = self.clients.get_mut(topic) else {
            return Vec::new();
        };
        let now = Instant::now();
        clients.retain(|_, client| client.end > now);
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

async fn push(socket: &UdpSocket, list: &Bytes, clients: &[SocketAddr]) {
    let Some(packet) = encode(list) else { return };
    let is_ipv6 = socket.local_addr().is_ok_and(|address| address.is_ipv6());
    for client in clients {
        let address = match client.ip().to_canonical() {
            IpAddr::V4(ip) if is_ipv6 => IpAddr::V6(ip.to_ipv6_mapped()),
            ip => ip,
        };
        if let Err(error) = socket.send_to(&packet, (address, client.port())).await {
            tracing::debug!(%client, %error, "cannot push a list of instances");
        }
    }
}

/// `None` if the list is too long for a packet.
fn encode(list: &[u8]) -> Option<Vec<u8>> {
    let elapsed = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let packet = PushPacket {
        kind: "dom",
        data: std::str::from_utf8(list).ok()?,
        last_ref_time: i64::try_from(elapsed.unwrap_or_default().as_nanos()).unwrap_or_default(),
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
