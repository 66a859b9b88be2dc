//! Moves clients to a member that has just started or returned. Clients never move by themselves, so after a rolling
//! restart the last member would have none.
//!
//! A member cannot name the target, because clients may know the members under other addresses. It asks a client to
//! connect to its next member, which passes on its own surplus. The instances of the client stay listed meanwhile.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_member::MemberQuery;
use orana_member::peer::CallError;
use serde::{Deserialize, Serialize};

use super::NacosGrpcAdapter;
use super::connection_table::ConnectionTable;

/// Moved clients have registered again within this time.
const ROUND_INTERVAL: Duration = Duration::from_secs(10);
/// A member that has served for longer and still has few clients is not in their lists.
const NEW_MEMBER_TIME: Duration = Duration::from_secs(600);
/// A move fails the requests in flight, and an application exits if its first registration fails.
const MIN_CONNECTION_AGE: Duration = Duration::from_secs(5);
/// Each moved client registers and subscribes again.
const MAX_MOVES_PER_ROUND: usize = 500;

/// Asks a member how many Nacos clients it has.
#[derive(Serialize, Deserialize)]
struct LoadQuery;

/// The answer to a [`LoadQuery`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct ConnectionLoad {
    connections: usize,
    is_new: bool,
}

/// The number of clients that the first member gives away in this round.
fn surplus(loads: &[ConnectionLoad]) -> usize {
    let Some(own) = loads.first() else { return 0 };
    let total: usize = loads.iter().map(|load| load.connections).sum();
    let average = total.div_ceil(loads.len());
    let tolerance = (average / 10).max(1);
    let lacks_clients = |load: &ConnectionLoad| load.is_new && load.connections + tolerance < average;
    if own.connections <= average || !loads.iter().any(lacks_clients) {
        return 0;
    }
    // The other members move clients at the same time.
    (own.connections - average).div_ceil(2).min(MAX_MOVES_PER_ROUND)
}

/// A connection that was opened after the first move may belong to a client that knows no other member.
fn may_move(connected_at: Instant, first_move: Instant, now: Instant) -> bool {
    connected_at <= first_move && connected_at + MIN_CONNECTION_AGE <= now
}

/// Runs until it is dropped.
pub(super) async fn move_surplus(adapter: &NacosGrpcAdapter) {
    let mut first_move: Option<Instant> = None;
    loop {
        tokio::time::sleep(ROUND_INTERVAL).await;
        let Some(loads) = ask_members(adapter).await else {
            first_move = None;
            continue;
        };
        let now = Instant::now();
        first_move.take_if(|first| now - *first > NEW_MEMBER_TIME);
        let wanted = surplus(&loads);
        if wanted == 0 {
            continue;
        }
        let first = *first_move.get_or_insert(now);
        let mut connections = adapter.connections.all();
        connections.retain(|connection| may_move(connection.connected_at, first, now));
        let asked = connections.iter().filter(|connection| connection.ask_to_move(now));
        let clients = asked.take(wanted).count();
        if clients > 0 {
            tracing::info!(
                clients,
                "Nacos clients are asked to move, because a new member has few of them"
            );
        }
    }
}

/// `None` unless all members serve clients.
async fn ask_members(adapter: &NacosGrpcAdapter) -> Option<Vec<ConnectionLoad>> {
    if !adapter.member.has_other_members() || !adapter.member.has_stable_quorum() {
        return None;
    }
    adapter.member.ask(&LoadQuery).await.complete()
}

impl MemberQuery for LoadQuery {
    const NAME: &'static str = "nacos-load";
    type Answer = ConnectionLoad;
}

/// Lets the table answer the other members.
pub(super) fn answer_members(connections: &Arc<ConnectionTable>) {
    connections.member.answer(connections, |connections, LoadQuery| {
        connections.member.check_quorum().map_err(|_| CallError::NoQuorum)?;
        Ok(ConnectionLoad {
            connections: connections.len(),
            is_new: connections.member.connected_for() < NEW_MEMBER_TIME,
        })
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_not_moved_while_it_starts_or_a_second_time() {
        let start = Instant::now();
        let second = |second| start + Duration::from_secs(second);
        for (connected_at, now, expected) in [(0, 10, true), (9, 10, false), (9, 20, true), (11, 20, false)] {
            let found = may_move(second(connected_at), second(10), second(now));
            assert_eq!(found, expected, "connected at {connected_at} s, now {now} s");
        }
    }

    #[test]
    fn a_member_gives_away_half_of_its_surplus_while_a_new_one_lacks_clients() {
        for (connections, is_new, expected) in [
            ([19, 11, 0], true, 5),
            ([10, 20, 0], true, 0),
            ([22, 22, 16], true, 1),
            ([12, 9, 9], true, 0),
            ([2, 0, 0], true, 0),
            ([19, 11, 0], false, 0),
            ([9000, 0, 0], true, MAX_MOVES_PER_ROUND),
        ] {
            let loads = connections.map(|connections| ConnectionLoad { connections, is_new });
            assert_eq!(surplus(&loads), expected, "{connections:?}");
        }
    }
}
