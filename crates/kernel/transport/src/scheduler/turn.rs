//! What an adapter tells the scheduler about a request, and what it gets when the request may start.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use orana_access::Caller;
use orana_state::AccountId;

use super::held_back::HeldBack;

/// How urgent a request is, from most to least. Heartbeats and deregistrations have no priority, because they never wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestPriority {
    /// A config read. An application may fail to start without the response.
    Startup,
    /// A registration or a config write. Its adapter must keep later writes of the client from overtaking it.
    Write,
    /// Any other request of an application.
    Normal,
    /// A subscription that a client repeats after it has reconnected. It still has its previous list.
    Resubscription,
    /// A new gRPC connection. It brings many requests, so those that are already waiting come first. Shedding
    /// them later would cost almost as much as serving them.
    Connection,
    /// A console page, or a list of the operator API.
    OperatorQuery,
}

/// A request that needs a turn.
#[derive(Clone, Copy, Debug)]
pub struct TurnRequest {
    /// Selects its queue.
    pub priority: RequestPriority,
    /// Accounts take turns, and so do the addresses of anonymous clients. `None` for a connection.
    pub account: Option<AccountId>,
    /// Whether the client may be restoring what it had on a previous connection, so that a delay endangers its lease.
    pub is_recovery: bool,
    /// Whether its client retries, and has other requests open. Holding back such a client does not slow it down, so
    /// the request is shed at once if many are waiting.
    pub is_expendable: bool,
}

/// Permission to start. A write counts as running until its turn is dropped.
#[derive(Debug, Default)]
pub struct Turn(Option<Arc<AtomicUsize>>);

/// The number of writes that hold a turn.
#[derive(Default)]
pub(super) struct RunningWrites(Arc<AtomicUsize>);

impl TurnRequest {
    /// A new connection, whose client is not known yet.
    pub(crate) const CONNECTION: TurnRequest = TurnRequest {
        priority: RequestPriority::Connection,
        account: None,
        is_recovery: true,
        is_expendable: false,
    };

    /// A request that has just arrived.
    pub fn new(priority: RequestPriority, caller: &Caller) -> TurnRequest {
        TurnRequest {
            priority,
            account: Some(AccountId::new(caller.name())),
            is_recovery: false,
            is_expendable: false,
        }
    }

    /// What it means if this request is held back.
    pub(super) fn if_held_back(&self) -> HeldBack {
        match self.account {
            _ if self.priority == RequestPriority::OperatorQuery => HeldBack::Nobody,
            Some(account) if !self.is_recovery => HeldBack::OneAccount(account),
            _ => HeldBack::Clients,
        }
    }
}

impl RunningWrites {
    /// Enough for a full batch in each of the rounds that a commit takes under overload.
    pub(super) const MAX: usize = 3_072;

    /// How many more requests of this priority may run.
    pub(super) fn room_for(&self, priority: RequestPriority) -> usize {
        match priority {
            RequestPriority::Write => Self::MAX.saturating_sub(self.0.load(Relaxed)),
            _ => usize::MAX,
        }
    }

    pub(super) fn start(&self, priority: RequestPriority) -> Turn {
        if priority != RequestPriority::Write {
            return Turn(None);
        }
        self.0.fetch_add(1, Relaxed);
        Turn(Some(self.0.clone()))
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(running) = &self.0 {
            running.fetch_sub(1, Relaxed);
        }
    }
}
