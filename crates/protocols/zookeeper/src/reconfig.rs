//! The operation `reconfig`: a superuser gives members a vote or removes them with a ZooKeeper client. It
//! does the same as `orana cluster`. A server joins by itself (`orana server --join`), so `joining` names one
//! that runs.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_member::membership::{ChangeRequest, MemberRole};
use orana_member::peer::MemberId;
use orana_member::{ClusterReport, MemberHandle, MemberSummary};
use orana_state::ensemble::{CONFIG_PATH, server_id};
use orana_state::{ClientIdentities, Permission};
use orana_wire::zookeeper::ErrorCode;
use orana_wire::zookeeper::request::ReconfigRequest;

use crate::client_connection::ClientConnection;
use crate::command::ReplyKind;

/// A voter that lacks more log entries than this does not count toward the new quorum.
const MAX_VOTER_LAG: u64 = 1000;

/// Maximum time in which a new member gets its vote.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(5);
const PROMOTION_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The request, independent of the bytes that were received.
struct ReconfigTask {
    joining: Option<String>,
    leaving: Option<String>,
    new_members: Option<String>,
    /// The version of the list that the client wants to change, or -1 for any.
    expected_version: i64,
    identities: ClientIdentities,
}

/// What a request means for the present members.
#[derive(Debug, Default, PartialEq, Eq)]
struct MemberPlan {
    promoted: Vec<MemberId>,
    removed: Vec<MemberId>,
    /// Why the plan cannot be carried out, although ZooKeeper could do it.
    obstacle: Option<(ErrorCode, String)>,
}

/// The error code for the client, and the reason for the log.
type ReconfigRejection = (ErrorCode, String);

impl ClientConnection {
    /// Changes the members in the background and answers the request afterwards.
    pub(crate) fn reconfigure(self: &Arc<Self>, xid: i32, request: &ReconfigRequest<'_>, now: Instant) {
        let owned = |text: &Option<std::borrow::Cow<'_, str>>| text.as_deref().map(str::to_owned);
        let task = ReconfigTask {
            joining: owned(&request.joining),
            leaving: owned(&request.leaving),
            new_members: owned(&request.new_members),
            expected_version: request.current_config,
            identities: self.queue.lock().identities.clone(),
        };
        let tag = self.defer_write(xid, ReplyKind::Members, now);
        let connection = self.clone();
        // It ends, because each change has a time limit.
        tokio::spawn(async move {
            let member = &connection.adapter.member;
            match task.run(member).await {
                // The answer contains the new list, so this member must have applied the change.
                Ok(()) => member.synchronize(connection.clone(), tag),
                Err((code, reason)) => {
                    connection.log_client_error(format_args!("reconfig rejected: {reason}"));
                    connection.reject(tag, code);
                }
            }
        });
    }
}

impl ReconfigTask {
    /// The checks have the order of ZooKeeper, because the client sees the first rejection.
    async fn run(&self, member: &MemberHandle) -> Result<(), ReconfigRejection> {
        if !member.has_other_members() {
            return Err((ErrorCode::Unimplemented, "this server is the only member".to_owned()));
        }
        // The leader promotes new members without a request, which the client cannot know.
        wait_for_change(|| !member.is_changing_members()).await?;
        let (version, may_write) = member.read(|state| {
            let node = state.node(CONFIG_PATH);
            node.map_or((0, false), |node| {
                (node.stat().mzxid.0, node.permits(Permission::Write, &self.identities))
            })
        });
        if self.expected_version != -1 && self.expected_version != version {
            let reason = format!("the members have version {version:x}, not {:x}", self.expected_version);
            return Err((ErrorCode::BadVersion, reason));
        }
        let report = member.cluster_report().await;
        let plan = self.plan(&report.members)?;
        if !may_write {
            return Err((
                ErrorCode::NoAuth,
                "only the superuser may change the members".to_owned(),
            ));
        }
        match plan.obstacle {
            Some(obstacle) => Err(obstacle),
            None => plan.carry_out(member, &report).await,
        }
    }

    fn plan(&self, members: &[MemberSummary]) -> Result<MemberPlan, ReconfigRejection> {
        let invalid = |reason: String| (ErrorCode::BadArguments, reason);
        let listed = self.new_members.as_ref().or(self.joining.as_ref());
        let listed: Vec<_> = entries(listed)
            .map(ListedServer::parse)
            .collect::<Result<_, _>>()
            .map_err(invalid)?;
        let removed: Vec<MemberId> = match &self.new_members {
            Some(_) if self.joining.is_some() || self.leaving.is_some() => {
                return Err(invalid("a complete list excludes `joining` and `leaving`".to_owned()));
            }
            Some(_) => {
                let is_absent = |one: &&MemberSummary| !listed.iter().any(|server| server.is(one));
                members.iter().filter(is_absent).map(|one| one.member).collect()
            }
            None => {
                let ids = entries(self.leaving.as_ref()).map(|id| id.parse::<i64>().map_err(|_| id));
                let ids: Vec<i64> = ids
                    .collect::<Result<_, _>>()
                    .map_err(|id| invalid(format!("`{id}` is not an id")))?;
                let leaving = members.iter().filter(|one| ids.contains(&server_id(one.member.0)));
                leaving.map(|one| one.member).collect()
            }
        };
        let mut plan = MemberPlan {
            removed,
            ..MemberPlan::default()
        };
        for server in &listed {
            let found = members.iter().find(|one| server.is(one));
            match found {
                _ if server.is_observer => {
                    let reason = format!(
                        "{} cannot stay an observer, every member becomes a voter",
                        server.peer_address
                    );
                    plan.obstacle = Some((ErrorCode::Unimplemented, reason));
                }
                Some(one) if one.role == MemberRole::Learner => plan.promoted.push(one.member),
                Some(_) => {}
                None => {
                    let reason = format!("{} is not running; start it with `--join`", server.peer_address);
                    plan.obstacle = Some((ErrorCode::NewConfigNoQuorum, reason));
                }
            }
        }
        let votes = |one: &&MemberSummary| {
            (one.role != MemberRole::Learner || plan.promoted.contains(&one.member))
                && !plan.removed.contains(&one.member)
        };
        let voters: Vec<_> = members.iter().filter(votes).collect();
        if voters.len() < 2 {
            return Err(invalid(
                "a change must leave two voters; `orana cluster remove-member` can leave one".to_owned(),
            ));
        }
        let is_ready =
            |one: &&&MemberSummary| one.is_reachable == Some(true) && one.lag.is_some_and(|lag| lag <= MAX_VOTER_LAG);
        let ready = voters.iter().filter(is_ready).count();
        if ready > voters.len() / 2 {
            Ok(plan)
        } else {
            let reason = format!(
                "only {ready} of {} new voters are connected and have the log",
                voters.len()
            );
            Err((ErrorCode::NewConfigNoQuorum, reason))
        }
    }
}

impl MemberPlan {
    async fn carry_out(self, member: &MemberHandle, report: &ClusterReport) -> Result<(), ReconfigRejection> {
        let votes = |one: &&MemberSummary| one.role != MemberRole::Learner || self.promoted.contains(&one.member);
        let voters: Vec<_> = report.members.iter().filter(votes).map(|one| one.member).collect();
        // This member comes last, because the others no longer talk to it afterwards.
        let (own, others): (Vec<_>, Vec<_>) = self.removed.into_iter().partition(|one| *one == report.member);
        for promoted in self.promoted {
            promote(member, promoted).await?;
        }
        // A promotion has two log entries. The report shows the vote after the first, clients after the
        // second.
        wait_for_change(|| member.read(|state| voters.iter().all(|voter| state.has_published_vote(voter.0)))).await?;
        for removed in others.into_iter().chain(own) {
            let changed = member.change_members(ChangeRequest::Remove(removed)).await;
            changed.map_err(|reason| (ErrorCode::NewConfigNoQuorum, reason.to_string()))?;
        }
        Ok(())
    }
}

/// Gives a member a vote. New members get theirs without a request, and both can happen at the same time.
async fn promote(member: &MemberHandle, promoted: MemberId) -> Result<(), ReconfigRejection> {
    let start = Instant::now();
    loop {
        let Err(reason) = member.change_members(ChangeRequest::Promote(promoted)).await else {
            return Ok(());
        };
        if start.elapsed() > PROMOTION_TIMEOUT {
            return Err((ErrorCode::NewConfigNoQuorum, reason.to_string()));
        }
        tokio::time::sleep(PROMOTION_RETRY_DELAY).await;
    }
}

/// Waits for the end of a change of the members that this request has not started.
async fn wait_for_change(is_complete: impl Fn() -> bool) -> Result<(), ReconfigRejection> {
    let start = Instant::now();
    while !is_complete() {
        if start.elapsed() > PROMOTION_TIMEOUT {
            let reason = "another membership change is not complete yet".to_owned();
            return Err((ErrorCode::ReconfigInProgress, reason));
        }
        tokio::time::sleep(PROMOTION_RETRY_DELAY).await;
    }
    Ok(())
}

/// A server in the notation of ZooKeeper: `server.ID=HOST:PORT:PORT:ROLE;HOST:PORT`. Members choose their ids
/// themselves, so only the address tells which one is meant.
struct ListedServer {
    peer_address: String,
    is_observer: bool,
}

impl ListedServer {
    fn parse(text: &str) -> Result<ListedServer, String> {
        let invalid = || {
            format!(
                "`{}` does not have the form `server.ID=HOST:PORT:PORT;PORT`",
                text.escape_debug()
            )
        };
        let (id, server) = text.split_once('=').ok_or_else(invalid)?;
        let id = id.trim().strip_prefix("server.").and_then(|id| id.parse::<i64>().ok());
        let (server, client) = server.trim().split_once(';').ok_or_else(invalid)?;
        let client_port = client.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
        // The host can be an IPv6 address in brackets.
        let host_end = server
            .find(']')
            .map_or_else(|| server.find(':'), |end| Some(end + 1))
            .ok_or_else(invalid)?;
        let (host, rest) = server.split_at_checked(host_end).ok_or_else(invalid)?;
        let mut rest = rest.strip_prefix(':').ok_or_else(invalid)?.split(':');
        let mut port = || rest.next().and_then(|port| port.parse::<u16>().ok());
        let (Some(_), Some(_), Some(port), Some(_)) = (id, client_port, port(), port()) else {
            return Err(invalid());
        };
        let is_observer = match (rest.next(), rest.next()) {
            (None | Some("participant"), None) => false,
            (Some("observer"), None) => true,
            _ => return Err(invalid()),
        };
        Ok(ListedServer {
            peer_address: format!("{host}:{port}"),
            is_observer,
        })
    }

    fn is(&self, member: &MemberSummary) -> bool {
        member.addresses.peer.eq_ignore_ascii_case(&self.peer_address)
    }
}

/// The entries of a list. Clients separate them by commas, configuration files by lines.
fn entries(list: Option<&String>) -> impl Iterator<Item = &str> {
    let entries = list.map_or("", String::as_str).split([',', '\n']).map(str::trim);
    entries.filter(|entry| !entry.is_empty() && !entry.starts_with("version="))
}

#[cfg(test)]
mod tests {
    use orana_member::membership::MemberAddresses;

    use super::*;

    fn member(id: u64, role: MemberRole, is_reachable: bool) -> MemberSummary {
        MemberSummary {
            member: MemberId(id),
            role,
            addresses: MemberAddresses {
                peer: format!("host-{id}:7711"),
                client: None,
            },
            is_reachable: Some(is_reachable),
            lag: Some(0),
            version: None,
            load: None,
        }
    }

    /// Plans a change of three voters, of which the last one is lost, and a learner.
    fn plan(joining: Option<&str>, leaving: Option<&str>, all: Option<&str>) -> Result<MemberPlan, ErrorCode> {
        let members = [
            member(1, MemberRole::Leader, true),
            member(2, MemberRole::Follower, true),
            member(3, MemberRole::Follower, false),
            member(u64::MAX, MemberRole::Learner, true),
        ];
        let task = ReconfigTask {
            joining: joining.map(str::to_owned),
            leaving: leaving.map(str::to_owned),
            new_members: all.map(str::to_owned),
            expected_version: -1,
            identities: Arc::from([]),
        };
        task.plan(&members).map_err(|(code, _)| code)
    }

    fn server(host: u64) -> String {
        format!("server.9=host-{host}:7711:7712:participant;2181")
    }

    #[test]
    fn a_request_is_translated_to_changes_of_members() {
        let learner = MemberId(u64::MAX);
        let joined = plan(Some(&server(u64::MAX)), Some("3"), None).expect("a plan");
        assert_eq!(
            (joined.promoted, joined.removed, joined.obstacle),
            (vec![learner], vec![MemberId(3)], None)
        );
        let removed = plan(None, Some(&format!("3,77,{}", i64::MAX)), None).expect("a plan");
        assert_eq!(
            removed.removed,
            [MemberId(3), learner],
            "unknown ids are ignored, as in ZooKeeper"
        );
        let all = [server(1), server(2), server(u64::MAX)].join(",");
        let replaced = plan(None, None, Some(&all)).expect("a plan");
        assert_eq!(
            (replaced.promoted, replaced.removed),
            (vec![learner], vec![MemberId(3)])
        );
    }

    #[test]
    fn a_request_is_rejected_with_the_code_of_zookeeper() {
        for text in [
            "",
            "server.1",
            "server.x=a:1:2;3",
            "server.1=a:1:2",
            "server.1=a:1;3",
            "server.1=a:1:2:boss;3",
        ] {
            let rejected = plan(Some(&format!("{},{text}x", server(1))), None, None);
            assert_eq!(rejected, Err(ErrorCode::BadArguments), "{text}");
        }
        assert_eq!(plan(None, Some("one"), None), Err(ErrorCode::BadArguments));
        assert_eq!(plan(None, Some("1"), Some(&server(1))), Err(ErrorCode::BadArguments));
        assert_eq!(
            plan(None, Some("1,2"), None),
            Err(ErrorCode::BadArguments),
            "one voter remains"
        );
        assert_eq!(
            plan(None, Some("1"), None),
            Err(ErrorCode::NewConfigNoQuorum),
            "one of two is lost"
        );
    }

    #[test]
    fn a_server_that_does_not_run_cannot_join() {
        let obstacle = |text: &str| {
            plan(Some(text), None, None)
                .expect("a plan")
                .obstacle
                .map(|(code, _)| code)
        };
        assert_eq!(obstacle(&server(7)), Some(ErrorCode::NewConfigNoQuorum));
        assert_eq!(
            obstacle("server.1=host-1:7711:7712:observer;[::1]:2181"),
            Some(ErrorCode::Unimplemented)
        );
        assert_eq!(obstacle("server.1=HOST-1:7711:7712;2181"), None);
        assert_eq!(
            obstacle("server.1=[::1]:7711:7712;2181"),
            Some(ErrorCode::NewConfigNoQuorum)
        );
    }
}
