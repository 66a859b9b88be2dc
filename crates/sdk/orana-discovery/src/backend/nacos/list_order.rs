//! Orders the lists of one Nacos service by their `lastRefTime`.
//!
//! A list with an earlier timestamp has either been overtaken on its way, or is the newest one from a server whose
//! clock was set back. A client cannot tell which, so it ignores the list and reads the service again. For the same
//! reason, it reads again if a response contradicts a push that arrived while the request was in flight.

/// How a list arrived. Pushes and responses use separate streams, so either can overtake the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListDelivery {
    Push,
    Response,
}

#[derive(Default)]
pub(crate) struct ListOrder {
    /// The timestamp of the last list accepted since the last read began, in milliseconds by the server's clock.
    latest: Option<i64>,
    needs_reread: bool,
}

impl ListOrder {
    /// Returns whether a list replaces the current one. `differs` is whether it has other instances.
    pub(crate) fn accept(&mut self, delivery: ListDelivery, timestamp: i64, differs: bool) -> bool {
        let is_earlier = Some(timestamp) < self.latest;
        let may_be_overtaken = delivery == ListDelivery::Response && self.latest.is_some();
        self.needs_reread |= differs && (is_earlier || may_be_overtaken);
        if !is_earlier {
            self.latest = Some(timestamp);
        }
        !is_earlier
    }

    /// Records that a read ended without a usable list.
    pub(crate) fn read_failed(&mut self) {
        self.needs_reread = true;
    }

    /// Returns whether the caller must read the service again now. If so, the next list can have any timestamp.
    pub(crate) fn take_reread(&mut self) -> bool {
        if self.needs_reread {
            self.latest = None;
        }
        std::mem::take(&mut self.needs_reread)
    }
}

#[cfg(test)]
mod tests;
