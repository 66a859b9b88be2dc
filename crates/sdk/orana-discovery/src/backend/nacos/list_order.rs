//! Orders the lists of one Nacos service by their `lastRefTime`.
//!
//! A list with an earlier timestamp has either been overtaken on its way, or is the newest one from a server whose
//! clock was set back. A client cannot tell which, so it ignores the list and reads the service again.

#[derive(Default)]
pub(crate) struct ListOrder {
    /// The timestamp of the last accepted list, in milliseconds by the server's clock.
    latest: Option<i64>,
    needs_reread: bool,
}

impl ListOrder {
    /// Returns whether a list replaces the current one. `differs` is whether it has other instances.
    pub(crate) fn accept(&mut self, timestamp: i64, differs: bool) -> bool {
        if Some(timestamp) < self.latest {
            self.needs_reread |= differs;
            return false;
        }
        self.latest = Some(timestamp);
        true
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
mod tests {
    use super::*;

    #[test]
    fn only_an_earlier_list_with_other_instances_causes_a_reread() {
        for (timestamp, differs, is_accepted, rereads) in [
            (11, true, true, false),
            (10, true, true, false),
            (9, false, false, false),
            (9, true, false, true),
        ] {
            let mut order = ListOrder::default();
            assert!(order.accept(10, true));
            assert_eq!(order.accept(timestamp, differs), is_accepted, "{timestamp}");
            assert_eq!(order.take_reread(), rereads, "{timestamp}, {differs}");
            assert_eq!(order.accept(1, true), rereads, "{timestamp}, {differs}");
        }
    }
}
