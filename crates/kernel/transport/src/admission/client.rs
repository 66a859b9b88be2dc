//! One admitted connection, as its protocol adapter sees it: where it comes from, how far it has got with its login,
//! and whether it must close.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use futures_util::task::AtomicWaker;

use super::limits::LimitReached;
use super::{AddressGroup, Admission, ClientRoute, PortKind};
use crate::scheduler::Scheduler;

/// Time in which a rejected client must send its request to learn the reason.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// How long an operator may use a reserved connection.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection on a client port.
pub struct AdmittedClient {
    pub(super) admission: Arc<Admission>,
    pub(super) id: u64,
    pub(super) port: PortKind,
    /// When the connection was accepted.
    pub accepted: Instant,
    route: ClientRoute,
    rejection: Option<LimitReached>,
    has_tls: AtomicBool,
    has_sent_request: AtomicBool,
    is_logged_in: AtomicBool,
    pub(super) open_requests: AtomicUsize,
    /// The open requests during which the client need not log in.
    pub(super) deadline_waivers: AtomicUsize,
    is_closed: AtomicBool,
    /// The task of the connection.
    waker: AtomicWaker,
}

impl AdmittedClient {
    pub(super) fn new(
        admission: Arc<Admission>,
        port: PortKind,
        route: ClientRoute,
        rejection: Option<LimitReached>,
        accepted: Instant,
    ) -> Arc<AdmittedClient> {
        Arc::new(AdmittedClient {
            id: admission.next_id(),
            admission,
            port,
            accepted,
            route,
            rejection,
            has_tls: false.into(),
            has_sent_request: false.into(),
            is_logged_in: false.into(),
            open_requests: 0.into(),
            deadline_waivers: 0.into(),
            is_closed: false.into(),
            waker: AtomicWaker::new(),
        })
    }

    /// The way on which the connection has come.
    pub fn route(&self) -> ClientRoute {
        ClientRoute {
            is_encrypted: self.route.is_encrypted || self.has_tls.load(Relaxed),
            ..self.route
        }
    }

    /// The way on which one request over HTTP has come.
    pub(crate) fn route_of(&self, headers: &HeaderMap) -> ClientRoute {
        self.admission.proxies.follow_headers(self.route(), headers)
    }

    pub(crate) fn scheduler(&self) -> &Scheduler {
        &self.admission.scheduler
    }

    pub(super) fn group(&self) -> AddressGroup {
        AddressGroup::of(self.route.client.ip())
    }

    /// Set if the connection is beyond a limit. It lives for one request: a probe, that of an operator, or one
    /// that is told the reason.
    pub(crate) fn rejection(&self) -> Option<LimitReached> {
        self.rejection
    }

    pub(super) fn note_tls(&self) {
        self.has_tls.store(true, Relaxed);
    }

    /// The client has sent a complete request.
    pub fn note_request(&self) {
        self.has_sent_request.store(true, Relaxed);
    }

    pub(super) fn has_sent_request(&self) -> bool {
        self.has_sent_request.load(Relaxed)
    }

    /// The client has a role. Its connection has no deadline any more, and does not give way to others.
    pub fn note_login(&self) {
        if !self.is_logged_in() && self.rejection.is_none() && !self.is_logged_in.swap(true, Relaxed) {
            self.admission.ledger.lock().remove_waiting(self);
        }
    }

    /// Whether the client has completed its login, or needs none.
    pub fn is_logged_in(&self) -> bool {
        self.is_logged_in.load(Relaxed)
    }

    /// Whether the connection should end with its present response, so that its deadline interrupts no request.
    pub(crate) fn is_near_deadline(&self, now: Instant) -> bool {
        let age = now.saturating_duration_since(self.accepted);
        self.rejection.is_some() || (!self.is_logged_in() && age >= self.admission.limits.login_timeout / 2)
    }

    /// The reason to close the connection, if its time is over.
    pub(super) fn overdue(&self, now: Instant) -> Option<String> {
        let limits = &self.admission.limits;
        let age = now.saturating_duration_since(self.accepted);
        let has_waiver = self.deadline_waivers.load(Relaxed) > 0;
        if let Some(limit) = self.rejection {
            let timeout = if has_waiver {
                OPERATOR_TIMEOUT
            } else {
                REJECTION_TIMEOUT
            };
            return (age >= timeout).then(|| limit.to_string());
        }
        if self.is_logged_in() || has_waiver {
            return None;
        }
        let (timeout, missing) = if self.port.speaks_dubbo() {
            (limits.dubbo_timeout, "permitted request")
        } else if self.has_sent_request.load(Relaxed) {
            (limits.login_timeout, "login")
        } else {
            let reason = "no complete request within `handshake-timeout`";
            return (age >= limits.handshake_timeout).then(|| reason.to_owned());
        };
        (age >= timeout).then(|| format!("no {missing} within {timeout:?}"))
    }

    /// Tells the task of the connection to end, and logs the reason.
    pub fn close(&self, reason: impl Display) {
        if self.is_closed.swap(true, AcqRel) {
            return;
        }
        self.admission.counters(self.port).dropped.fetch_add(1, Relaxed);
        let line = format_args!("client disconnected: {reason}");
        self.admission.warn(self.port, self.route.client, line);
        self.waker.wake();
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Acquire)
    }

    /// Ready when the connection must close at once. Only the task of the connection may call it.
    pub fn poll_closed(&self, context: &mut Context<'_>) -> Poll<()> {
        self.waker.register(context.waker());
        if self.is_closed() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    /// See [`AdmittedClient::poll_closed`].
    pub(crate) async fn closed(&self) {
        std::future::poll_fn(|context| self.poll_closed(context)).await;
    }
}

impl fmt::Debug for AdmittedClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.route, f)
    }
}
