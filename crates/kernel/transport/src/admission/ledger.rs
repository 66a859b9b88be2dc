//! Counts the open connections of all client ports, and finds a place for a new one.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use super::limits::{AdmissionLimits, ConnectionUse, LimitReached};
use super::{AddressGroup, Admission, AdmittedClient, ClientRoute, PortKind};

/// Connections by their id, so the oldest comes first.
type ClientsByAge = BTreeMap<u64, Arc<AdmittedClient>>;

/// The open connections.
#[derive(Default)]
pub(super) struct ConnectionLedger {
    total: usize,
    /// The parts of `total`, by [`PortKind`].
    by_port: [usize; PortKind::ALL.len()],
    by_address: HashMap<AddressGroup, usize>,
    without_login: HashMap<AddressGroup, ClientsByAge>,
    without_login_count: usize,
    /// Connections beyond the limits, which get one response over HTTP. They are no part of the other fields.
    rejected: ClientsByAge,
}

/// The place of one connection. Dropping it frees the place.
pub(super) struct ConnectionSlot(pub(super) Arc<AdmittedClient>);

impl Admission {
    /// Finds a place for a connection. Returns nothing if it must be closed at once.
    pub(super) fn admit(self: &Arc<Self>, port: PortKind, route: ClientRoute, now: Instant) -> Option<ConnectionSlot> {
        let group = AddressGroup::of(route.client.ip());
        let is_proxy = self.proxies.contains(route.client.ip());
        let is_storm = port == PortKind::NacosGrpc && self.scheduler.has_waiting_connections();
        let mut ledger = self.ledger.lock();
        // A client that has just reconnected has not logged in yet. It must not give way to one that would only wait.
        if is_storm && ledger.total >= self.limits.connections {
            self.scheduler.record_refused_connection();
            return None;
        }
        let room = ledger.make_room(&self.limits, group, is_proxy);
        let rejection = room.as_ref().err().copied();
        let needs_spare = rejection.filter(|_| port.speaks_http1());
        let has_spare = needs_spare.is_some_and(|limit| ledger.has_spare(&self.limits, port, group, limit));
        let silent = needs_spare
            .filter(|_| !has_spare)
            .and_then(|_| ledger.silent_spare(&self.limits, port));
        let is_served = rejection.is_none() || has_spare || silent.is_some();
        let client = is_served.then(|| AdmittedClient::new(self.clone(), port, route, rejection, now));
        if let Some(client) = &client {
            ledger.insert(client.clone());
        }
        drop(ledger);
        if let Some(silent) = silent {
            silent.close("it has sent no request on a reserved connection");
        }
        match room {
            Ok(None) => {}
            Ok(Some((displaced, limit))) => displaced.close(format_args!("it has not logged in, and {limit}")),
            Err(limit) => {
                self.counters(port).rejected.fetch_add(1, Relaxed);
                self.warn(port, route.client, format_args!("connection refused: {limit}"));
            }
        }
        client.map(ConnectionSlot)
    }

    /// The number of open connections of one port.
    pub fn connections(&self, port: PortKind) -> usize {
        self.ledger.lock().by_port[port as usize]
    }

    /// Whether so many displaced connections are still closing that the next one would be rejected.
    pub(super) fn is_overdrawn(&self) -> bool {
        self.ledger.lock().is_overdrawn(&self.limits)
    }
}

impl ConnectionLedger {
    /// Returns the connection that must give way, if any, with the limit that is reached.
    fn make_room(
        &mut self,
        limits: &AdmissionLimits,
        group: AddressGroup,
        is_proxy: bool,
    ) -> Result<Option<(Arc<AdmittedClient>, LimitReached)>, LimitReached> {
        let of_address = self.by_address.get(&group).copied().unwrap_or(0);
        let waiting_here = self.without_login.get(&group).map_or(0, BTreeMap::len);
        let open = ConnectionUse {
            total: self.total,
            of_address: (!is_proxy).then_some(of_address),
            settled_elsewhere: (self.total - self.without_login_count) - (of_address - waiting_here),
        };
        let Err(limit) = limits.check_connection(open) else {
            return Ok(None);
        };
        if self.is_overdrawn(limits) {
            return Err(limits.exhausted());
        }
        let waiting = match limit {
            LimitReached::AddressConnections(_) => self.without_login.get(&group),
            _ => self.without_login.values().max_by_key(|clients| clients.len()),
        };
        let oldest = waiting.and_then(|clients| clients.values().next());
        let displaced = oldest.cloned().ok_or(limit)?;
        self.remove_waiting(&displaced);
        Ok(Some((displaced, limit)))
    }

    fn is_overdrawn(&self, limits: &AdmissionLimits) -> bool {
        self.total >= limits.connections.saturating_add(limits.spare)
    }

    /// Each port has its own spare places, so applications that keep reconnecting to theirs cannot lock operators out.
    /// One address gets only half of them, and so do all addresses at their own limit.
    fn has_spare(&self, limits: &AdmissionLimits, port: PortKind, group: AddressGroup, limit: LimitReached) -> bool {
        let of_port = || self.rejected.values().filter(|client| client.port == port);
        let places = match limit {
            LimitReached::AddressConnections(_) => limits.spare / 2,
            _ => limits.spare,
        };
        of_port().count() < places && of_port().filter(|client| client.group() == group).count() < limits.spare / 2
    }

    /// The oldest connection in a spare place that has sent no request, and so gives way to a new one.
    fn silent_spare(&self, limits: &AdmissionLimits, port: PortKind) -> Option<Arc<AdmittedClient>> {
        let mut of_port = self.rejected.values().filter(|client| client.port == port);
        // Those that are closing still hold a file.
        if of_port.clone().count() >= 2 * limits.spare {
            return None;
        }
        of_port
            .find(|client| !client.has_sent_request() && !client.is_closed())
            .cloned()
    }

    fn insert(&mut self, client: Arc<AdmittedClient>) {
        if client.rejection().is_some() {
            self.rejected.insert(client.id, client);
            return;
        }
        let group = client.group();
        self.total += 1;
        self.by_port[client.port as usize] += 1;
        *self.by_address.entry(group).or_default() += 1;
        self.without_login_count += 1;
        self.without_login.entry(group).or_default().insert(client.id, client);
    }

    /// The connection has logged in, or is closing.
    pub(super) fn remove_waiting(&mut self, client: &AdmittedClient) {
        let Some(clients) = self.without_login.get_mut(&client.group()) else {
            return;
        };
        if clients.remove(&client.id).is_some() {
            self.without_login_count -= 1;
        }
        if clients.is_empty() {
            self.without_login.remove(&client.group());
        }
    }

    fn remove(&mut self, client: &AdmittedClient) {
        if self.rejected.remove(&client.id).is_some() {
            return;
        }
        self.remove_waiting(client);
        self.total -= 1;
        self.by_port[client.port as usize] -= 1;
        client.group().count_down(&mut self.by_address);
    }

    /// The connections that have a deadline.
    pub(super) fn without_login(&self) -> Vec<Arc<AdmittedClient>> {
        let tables = self.without_login.values().chain([&self.rejected]);
        tables.flat_map(BTreeMap::values).cloned().collect()
    }

    /// The number of all connections, and of those without a login.
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.total, self.without_login_count)
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.0.admission.ledger.lock().remove(&self.0);
    }
}
