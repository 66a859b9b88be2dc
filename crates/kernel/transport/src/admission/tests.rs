//! The decisions of the admission, without sockets. The scenarios `server::admission` cover the ports.

use bytes::Bytes;

use super::ledger::ConnectionSlot;
use super::limits::LimitReached;
use super::*;

const MIB: usize = 1 << 20;

fn admission(adjust: impl FnOnce(&mut TransportSettings)) -> Arc<Admission> {
    let mut config = TransportSettings::default();
    adjust(&mut config);
    Admission::new(&config, HostCapacity::UNLIMITED)
}

fn route(host: u8) -> ClientRoute {
    ClientRoute {
        client: ([10, 0, 0, host], 1).into(),
        server: ([10, 0, 0, 0], 2).into(),
        is_loopback_port: false,
        is_encrypted: false,
        proxy: None,
        is_forwarded: false,
    }
}

fn connect(admission: &Arc<Admission>, host: u8) -> Option<ConnectionSlot> {
    admission.admit(PortKind::NacosGrpc, route(host), Instant::now())
}

impl AdmittedClient {
    pub(crate) fn for_test() -> Arc<AdmittedClient> {
        log_in(&admission(|_| {}), 1).0.clone()
    }
}

fn log_in(admission: &Arc<Admission>, host: u8) -> ConnectionSlot {
    let slot = connect(admission, host).unwrap();
    slot.0.note_login();
    slot
}

#[test]
fn a_flood_without_a_login_displaces_only_itself() {
    let admission = admission(|config| config.max_connections = 20);
    let settled = log_in(&admission, 1);
    let slow = connect(&admission, 2).unwrap();
    let mut flood = Vec::new();
    for number in 0..200 {
        flood.push(connect(&admission, 10 + number % 3).unwrap());
        flood.retain(|slot| !slot.0.is_closed());
    }
    assert_eq!(flood.len(), 18);
    assert!(!settled.0.is_closed() && !slow.0.is_closed());
    drop((settled, slow, flood));
    assert_eq!(admission.ledger.lock().counts(), (0, 0));
}

#[test]
fn a_connection_has_a_short_time_for_its_request_and_a_longer_one_for_its_login() {
    let admission = admission(|_| {});
    let slots = [1, 2, 3, 4].map(|host| connect(&admission, host).unwrap());
    let [_silent, stranger, idle, user] = &slots;
    stranger.0.note_request();
    let stream = idle.0.admit_request(route(3)).unwrap();
    stream.waive_login_deadline();
    user.0.note_login();
    let closed_after = |seconds| {
        admission.sweep(Instant::now() + Duration::from_secs(seconds));
        slots.each_ref().map(|slot| slot.0.is_closed())
    };
    assert_eq!(closed_after(1), [false; 4]);
    assert_eq!(closed_after(10), [true, false, false, false]);
    assert_eq!(closed_after(60), [true, true, false, false]);
    drop(stream);
    assert_eq!(closed_after(60), [true, true, true, false]);
}

#[test]
fn old_bytes_and_those_of_a_heavy_address_go_first() {
    // The hosts of the stalled senders, and the age of their bytes.
    for (hosts, age) in [(1..=64, 1000), (1..=1, 0)] {
        let admission = admission(|_| {});
        let start = Instant::now();
        let hosts = hosts.cycle().take(62);
        let stalled: Vec<_> = hosts.map(|host| log_in(&admission, host)).collect();
        let mut claims: Vec<_> = stalled.iter().map(|slot| slot.0.claim_received()).collect();
        claims.iter_mut().for_each(|claim| claim.set_at(MIB, start));

        let honest = log_in(&admission, 100);
        let mut claim = honest.0.claim_received();
        claim.set_at(5 * MIB, start + Duration::from_millis(age));
        assert!(!honest.0.is_closed());
        assert_eq!(stalled.iter().filter(|slot| slot.0.is_closed()).count(), 3);
        drop((claims, claim));
        assert_eq!(admission.received.bytes(), 0);
    }
}

#[test]
fn clients_without_a_login_share_a_quarter_of_the_bytes() {
    let admission = admission(|_| {});
    let user = log_in(&admission, 100);
    let mut claims = vec![user.0.claim_received()];
    claims[0].set(40 * MIB);
    let strangers: Vec<_> = (0..40).map(|host| connect(&admission, host).unwrap()).collect();
    for stranger in &strangers {
        let mut claim = stranger.0.claim_received();
        claim.set(4 * MIB);
        claims.push(claim);
    }
    assert_eq!(admission.received.bytes(), 56 * MIB);
    assert!(!user.0.is_closed());
}

#[test]
fn a_shared_response_counts_once_until_its_last_reader_has_it() {
    let admission = admission(|_| {});
    let list = Bytes::from(vec![0; MIB]);
    let reader = log_in(&admission, 1);
    let mut responses: Vec<_> = (0..1000).map(|_| reader.0.count_unsent(list.clone())).collect();
    assert_eq!(admission.unsent.bytes(), MIB);
    responses.truncate(1);
    assert_eq!(admission.unsent.bytes(), MIB);
    responses.clear();
    assert_eq!(admission.unsent.bytes(), 0);
}

#[test]
fn abandoned_sessions_count_until_they_expire() {
    let admission = admission(|_| {});
    let timeout = Duration::from_secs(4);
    let open = |host, owns_nodes| connect(&admission, host).unwrap().0.admit_session(owns_nodes, timeout);
    for _ in 0..2 * unauthenticated_sessions::MAX_PER_ADDRESS {
        let user = connect(&admission, 1).unwrap();
        let _session = user.0.admit_session(false, timeout).unwrap();
        user.0.note_login();
    }
    for _ in 0..unauthenticated_sessions::MAX_PER_ADDRESS {
        open(1, false).unwrap();
    }
    assert!(matches!(open(1, false), Err(LimitReached::UnauthenticatedSessions(_))));
    assert!(open(1, true).is_ok() && open(2, false).is_ok());
    admission.sweep(Instant::now() + timeout);
    assert!(open(1, false).is_err(), "a short timeout allows no more writes");
    admission.sweep(Instant::now() + Duration::from_secs(40));
    assert!(open(1, false).is_ok());
}
