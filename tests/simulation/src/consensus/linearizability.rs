//! Checks the history of one node: is there an order of all operations that explains the responses? Each
//! operation takes effect at one moment between its request and its response. One without a response takes
//! effect at any later time, or never.
//!
//! The search follows Wing and Gong, with Lowe's memory of the situations that it has seen. Lost operations
//! with the same effect can replace each other, so it only tries the earliest one.

use std::collections::{HashMap, HashSet};

use orana_state::RejectionReason;

/// Far more than a history of some hundred operations needs.
const MAX_SITUATIONS: usize = 500_000;

/// Version and value of a node. `None` if it does not exist.
pub(super) type NodeContent = Option<(i32, u64)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum NodeAction {
    Create { value: u64 },
    Set { value: u64, version: i32 },
    Delete { version: i32 },
    Read,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum NodeResponse {
    /// With the new version.
    Written(i32),
    Deleted,
    Rejected(RejectionReason),
    Content(NodeContent),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct NodeOperation {
    /// Position of the request among all requests and responses.
    pub(super) start: u64,
    pub(super) action: NodeAction,
    /// The response and its position.
    pub(super) end: Option<(u64, NodeResponse)>,
}

impl NodeAction {
    /// The same action, without the value if no read has returned it.
    fn without_unread(self, reads: &HashMap<u64, Vec<usize>>) -> NodeAction {
        let keep = |value| if reads.contains_key(&value) { value } else { 0 };
        match self {
            NodeAction::Create { value } => NodeAction::Create { value: keep(value) },
            NodeAction::Set { value, version } => NodeAction::Set {
                value: keep(value),
                version,
            },
            other => other,
        }
    }

    /// What the action does if no other client is there.
    fn perform(self, content: NodeContent) -> (NodeContent, NodeResponse) {
        let reject = |reason| (content, NodeResponse::Rejected(reason));
        match (self, content) {
            (NodeAction::Read, _) => (content, NodeResponse::Content(content)),
            (NodeAction::Create { value }, None) => (Some((0, value)), NodeResponse::Written(0)),
            (NodeAction::Create { .. }, Some(_)) => reject(RejectionReason::NodeExists),
            (_, None) => reject(RejectionReason::NoNode),
            (NodeAction::Set { version, .. } | NodeAction::Delete { version }, Some((present, _)))
                if version != -1 && version != present =>
            {
                reject(RejectionReason::BadVersion)
            }
            (NodeAction::Set { value, .. }, Some((present, _))) => {
                (Some((present + 1, value)), NodeResponse::Written(present + 1))
            }
            (NodeAction::Delete { .. }, Some(_)) => (None, NodeResponse::Deleted),
        }
    }
}

/// The operations that have taken effect, one bit for each, and the content after them.
type Situation = (Vec<u64>, NodeContent);

/// Checks operations that are sorted by their start.
///
/// # Errors
/// The reason for which no order was found.
pub(super) fn check_history(operations: &[NodeOperation]) -> Result<(), String> {
    // The reads that have returned each value.
    let mut reads: HashMap<u64, Vec<usize>> = HashMap::new();
    for (at, one) in operations.iter().enumerate() {
        if let Some((_, NodeResponse::Content(Some((_, value))))) = one.end {
            reads.entry(value).or_default().push(at);
        }
    }
    let operations = operations.iter().map(|one| NodeOperation {
        action: one.action.without_unread(&reads),
        ..*one
    });
    let operations: Vec<_> = operations.collect();
    let mut seen: HashSet<Situation> = HashSet::new();
    let mut open: Vec<Situation> = vec![(vec![0; operations.len().div_ceil(64)], None)];
    let mut longest = (0, String::new());
    while let Some((done, content)) = open.pop() {
        let is_done = |at: usize| done[at / 64] >> (at % 64) & 1 == 1;
        let waiting = || operations.iter().enumerate().filter(|(at, _)| !is_done(*at));
        let first_end = waiting()
            .filter_map(|(_, one)| Some((one.end?.0, one)))
            .min_by_key(|end| end.0);
        let Some((first_end, first)) = first_end else {
            return Ok(());
        };
        let count = done.iter().map(|bits| bits.count_ones()).sum::<u32>() + 1;
        if count > longest.0 {
            longest = (count, format!("{first:?} does not fit to {content:?}"));
        }
        // Each value is written once, so a read cannot return it later.
        let must_stay = content.is_some_and(|(_, value)| {
            let mut reads = reads.get(&value).into_iter().flatten();
            reads.any(|read| !is_done(*read))
        });
        let (mut next, mut lost) = (Vec::new(), HashSet::new());
        for (at, one) in waiting().take_while(|(_, one)| one.start < first_end) {
            let (changed, response) = one.action.perform(content);
            let is_known = one.end.is_some();
            if (!is_known && !lost.insert(one.action)) || (changed != content && must_stay) {
                continue;
            }
            if one.end.is_some_and(|(_, seen)| seen != response) || (changed == content && !is_known) {
                continue;
            }
            let mut done = done.clone();
            done[at / 64] |= 1 << (at % 64);
            if changed == content {
                // It can come first, because it does not keep others from doing the same later.
                next = vec![(is_known, (done, changed))];
                break;
            }
            next.push((is_known, (done, changed)));
        }
        // The last one is tried first. Most lost operations have no effect.
        next.sort_by_key(|(is_known, _)| *is_known);
        let next = next.into_iter().map(|(_, situation)| situation);
        open.extend(next.filter(|situation| seen.insert(situation.clone())));
        if seen.len() > MAX_SITUATIONS {
            return Err(format!("no order found in {MAX_SITUATIONS} attempts; {}", longest.1));
        }
    }
    Err(format!("no order of the operations explains that {}", longest.1))
}

#[cfg(test)]
mod tests {
    use super::NodeAction::{Create, Delete, Read, Set};
    use super::NodeResponse::{Content, Deleted, Rejected, Written};
    use super::*;

    fn operation(start: u64, end: u64, action: NodeAction, response: NodeResponse) -> NodeOperation {
        NodeOperation {
            start,
            action,
            end: Some((end, response)),
        }
    }

    fn lost(start: u64, action: NodeAction) -> NodeOperation {
        NodeOperation {
            start,
            action,
            end: None,
        }
    }

    #[test]
    fn operations_at_the_same_time_may_have_any_order() {
        let history = [
            operation(1, 2, Create { value: 1 }, Written(0)),
            operation(3, 9, Set { value: 2, version: -1 }, Written(2)),
            operation(4, 8, Set { value: 3, version: 0 }, Written(1)),
            operation(5, 6, Read, Content(Some((0, 1)))),
            operation(10, 11, Read, Content(Some((2, 2)))),
            operation(12, 13, Delete { version: 1 }, Rejected(RejectionReason::BadVersion)),
            operation(14, 15, Delete { version: 2 }, Deleted),
        ];
        assert_eq!(check_history(&history), Ok(()));
    }

    #[test]
    fn a_lost_write_takes_effect_later_or_never() {
        let written = operation(1, 2, Create { value: 1 }, Written(0));
        let set = lost(3, Set { value: 2, version: 0 });
        let old = |at| operation(at, at + 1, Read, Content(Some((0, 1))));
        let new = |at| operation(at, at + 1, Read, Content(Some((1, 2))));
        assert_eq!(check_history(&[written, set, old(4), old(6)]), Ok(()));
        assert_eq!(check_history(&[written, set, old(4), new(6)]), Ok(()));
        assert!(
            check_history(&[written, set, new(4), old(6)]).is_err(),
            "a read went back in time"
        );
        assert!(
            check_history(&[written, new(4)]).is_err(),
            "a read found a value that nobody wrote"
        );
    }

    #[test]
    fn many_lost_writes_do_not_prolong_the_search() {
        let mut history: Vec<_> = (1..=60)
            .map(|value| match value % 4 {
                0 => lost(value, Create { value }),
                1 => lost(value, Delete { version: 1 }),
                2 => lost(value, Set { value, version: 0 }),
                _ => lost(value, Set { value, version: -1 }),
            })
            .collect();
        history.push(operation(61, 62, Read, Content(Some((9, 7)))));
        assert_eq!(check_history(&history), Ok(()));
    }

    #[test]
    fn an_acknowledged_write_must_be_seen() {
        let history = [
            operation(1, 2, Create { value: 1 }, Written(0)),
            operation(3, 4, Read, Content(None)),
        ];
        assert!(check_history(&history).is_err());
    }
}
