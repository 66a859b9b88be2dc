//! Requests that are not sent to the two servers, and known differences between them. Both lists are
//! printed with the coverage, because they limit what the test proves.

use super::observation::Observation;

/// Inputs that are never sent, and the reason.
pub const NOT_SENT: &[(&str, &str)] = &[
    (
        "createTTL with flags other than 5 and 6",
        "3.8.0 crashes, and again at every start (a negative time to live)",
    ),
    (
        "create, create2 with flags 4 to 6; createContainer with others than 4",
        "3.8.0 mixes up the kinds of nodes; Orana replies BADARGUMENTS, except to flag 4 (see `go_zk`)",
    ),
    (
        "addWatch and persistent setWatches2 of a null path",
        "3.8.0 never closes the connection",
    ),
    (
        "check outside a multi",
        "3.8.0 does not reply and cannot start again; current releases do not support it",
    ),
    (
        "deleteContainer, createSession from a client",
        "internal to servers; Orana refuses them",
    ),
    (
        "one-shot and persistent watches of one connection on one path",
        "3.8.0 loses the persistent watch; Orana keeps both, like 3.9",
    ),
    (
        "removeWatches of kinds 4 and 5; 1 and 2 on a persistent watch",
        "new in 3.9; 3.8.0 removes half of the persistent watch",
    ),
    (
        "resuming with a wrong password while the session is connected",
        "3.8.0 closes the existing connection first; Orana does not",
    ),
    (
        "setACL in a burst",
        "the original may check later requests against the old list",
    ),
    (
        "auth and sasl in a burst",
        "the original replies to them before earlier requests",
    ),
    (
        "setData and setACL of the server's own nodes",
        "would affect later episodes",
    ),
    (
        "concurrent writes of several connections",
        "their order is not determined",
    ),
];

/// An intended difference from ZooKeeper 3.8.0.
pub struct KnownDifference {
    /// The difference.
    pub what: &'static str,
    /// Why our behavior is right.
    pub why: &'static str,
    /// Whether the two servers have different state afterwards, so that the episode ends there.
    pub diverges: bool,
    /// Whether the observations of the original and of our server show this difference.
    pub matches: fn(&Observation, &Observation) -> bool,
}

/// All intended differences.
pub const KNOWN_DIFFERENCES: &[KnownDifference] = &[
    KnownDifference {
        what: "the result of create2, createContainer and createTTL in a multi has a stat",
        why: "3.8.0 omits it; fixed in 3.8.2 and 3.9.0",
        diverges: false,
        matches: is_stat_in_multi,
    },
    KnownDifference {
        what: "exists needs READ",
        why: "otherwise every client can find every node (CVE-2024-23944); fixed in 3.8.4 and 3.9.2",
        diverges: true,
        matches: |original, ours| answered(original, "exists", "OK") && answered(ours, "exists", "NOAUTH"),
    },
    KnownDifference {
        what: "checkWatches covers the watches of its own connection only",
        why: "3.8.0 also succeeds if only another connection watches the path",
        diverges: false,
        matches: |original, ours| {
            answered(original, "checkWatches", "OK") && answered(ours, "checkWatches", "NOWATCHER")
        },
    },
    KnownDifference {
        what: "a multi with a null path uses a zxid and reports it",
        why: "3.8.0 uses one as well, but reports it with the next write",
        diverges: true,
        matches: |original, ours| {
            let rejected = |seen: &Observation| answered(seen, "multi", "MARSHALLINGERROR");
            let body = |seen: &Observation| {
                if let Observation::Reply { body, .. } = seen {
                    body.clone()
                } else {
                    String::new()
                }
            };
            rejected(original) && rejected(ours) && body(original) == body(ours) && !body(ours).is_empty()
        },
    },
    KnownDifference {
        what: "sync returns a path with characters above U+FFFF unchanged",
        why: "3.8.0 encodes them as surrogates, which is not UTF-8; no node has such a path",
        diverges: false,
        matches: |original, ours| {
            let spelled = |seen: &Observation| matches!(seen, Observation::Reply { body, .. } if body.chars().any(|c| c > '\u{ffff}'));
            answered(original, "sync", "OK") && answered(ours, "sync", "OK") && spelled(ours)
        },
    },
];

fn answered(seen: &Observation, asked: &str, with: &str) -> bool {
    matches!(seen, Observation::Reply { op, code, .. } if *op == asked && code == with)
}

/// Equal except for the stats that follow the paths of created nodes.
fn is_stat_in_multi(original: &Observation, ours: &Observation) -> bool {
    let (Observation::Reply { op, body, .. }, Observation::Reply { body: our_body, .. }) = (original, ours) else {
        return false;
    };
    let mut without_stats = original.clone();
    if let Observation::Reply { body, .. } = &mut without_stats {
        body.clone_from(our_body);
    }
    let results = || body.split(" | ").zip(our_body.split(" | "));
    let same = |(theirs, our): (&str, &str)| {
        let stat = our.strip_prefix(theirs).filter(|_| theirs.starts_with("created "));
        theirs == our || stat.is_some_and(|stat| stat.starts_with(" {"))
    };
    *op == "multi"
        && without_stats == *ours
        && body.split(" | ").count() == our_body.split(" | ").count()
        && results().all(same)
}

/// Result of comparing two observations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObservationMatch {
    /// Equal, or different as intended.
    Equal,
    /// Different as intended, and the servers have different state from here on.
    Diverged,
    /// Different.
    Different,
}

/// Compares an observation of the original with ours.
pub fn compare(original: &Observation, ours: &Observation) -> ObservationMatch {
    if original == ours {
        return ObservationMatch::Equal;
    }
    match KNOWN_DIFFERENCES.iter().find(|place| (place.matches)(original, ours)) {
        Some(place) if place.diverges => ObservationMatch::Diverged,
        Some(_) => ObservationMatch::Equal,
        None => ObservationMatch::Different,
    }
}
