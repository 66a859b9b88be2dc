//! Shares a fixed number of streams among accounts. One account can have most of them, but never all.

use std::collections::HashMap;
use std::sync::Arc;

use orana_member::panic_policy::Mutex;

use crate::binding::Role;
use crate::caller::Caller;

/// An account may hold this many streams for each one that is still free.
const HELD_PER_FREE: usize = 15;
/// Only administrators get the last streams: one of this many.
const RESERVE_DIVISOR: usize = 16;

/// The open streams of one kind at one member.
pub struct StreamLimit {
    capacity: usize,
    /// By [`Caller::name`].
    held: Mutex<HashMap<String, usize>>,
}

/// Counts a stream as open until it is dropped.
pub struct StreamPermit {
    limit: Arc<StreamLimit>,
    account: String,
}

#[derive(Clone, Copy, Debug)]
struct StreamUsage {
    own: usize,
    total: usize,
}

fn has_room(usage: StreamUsage, capacity: usize, is_administrator: bool) -> bool {
    let reserve = if is_administrator {
        0
    } else {
        capacity / RESERVE_DIVISOR
    };
    let free = capacity.saturating_sub(reserve + usage.total);
    usage.own < HELD_PER_FREE * free
}

impl StreamLimit {
    /// A limit of `capacity` streams.
    pub fn new(capacity: usize) -> Arc<StreamLimit> {
        Arc::new(StreamLimit {
            capacity,
            held: Mutex::default(),
        })
    }

    /// Returns `None` if the caller has reached its share.
    pub fn try_acquire(self: &Arc<Self>, caller: &Caller) -> Option<StreamPermit> {
        let account = caller.name().to_owned();
        let mut held = self.held.lock();
        let usage = StreamUsage {
            own: held.get(&account).copied().unwrap_or(0),
            total: held.values().sum(),
        };
        if !has_room(usage, self.capacity, caller.role() == Some(Role::Admin)) {
            return None;
        }
        held.insert(account.clone(), usage.own + 1);
        Some(StreamPermit {
            limit: self.clone(),
            account,
        })
    }
}

impl Drop for StreamPermit {
    fn drop(&mut self) {
        let mut held = self.limit.held.lock();
        match held.get_mut(&self.account) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = held.remove(&self.account),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_leaves_streams_for_others_and_all_leave_some_for_administrators() {
        for (own, total, is_administrator, expected) in [
            (0, 0, false, true),
            (28, 28, false, true),
            (29, 29, false, false),
            (0, 29, false, true),
            (0, 30, false, false),
            (1, 31, true, true),
            (0, 32, true, false),
        ] {
            let usage = StreamUsage { own, total };
            assert_eq!(has_room(usage, 32, is_administrator), expected, "{usage:?}");
        }
    }
}
