//! `/v1/cluster`: lists the members of the cluster and changes them. A rejected change has status 409 and the
//! reason.

use std::net::IpAddr;
use std::time::Duration;

use axum::http::StatusCode;
use orana_access::{Caller, Role};
use orana_api::Message;
use orana_api::cluster::{
    AddMember, Cluster, ClusterMember, GetCluster, JoinCommand, MemberAddition, MemberDisk, PromoteMember,
    RemoveMember, ReplaceMember, ResyncMember, TransferLeadership,
};
use orana_catalog::{describe_member_role, describe_provisional, describe_state_check};
use orana_core::Address;
use orana_member::membership::{ChangeRequest, MemberRole};
use orana_member::peer::MemberId;
use orana_member::{ClusterReport, MemberHandle, MemberSummary};
use orana_transport::ApiError;
use orana_transport::routing::RouteAccess::AdminOrServerUser;
use orana_transport::routing::{ResponseHead, Routes, route};

/// Maximum time for which `add` waits until a learner has received the data.
const VOTE_TIMEOUT: Duration = Duration::from_secs(20);
const VOTE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A removed member still answers, so that the operator learns of its removal.
pub(crate) fn add_routes(router: Routes, member: &MemberHandle) -> Routes {
    let add = route(AdminOrServerUser, add_member)
        .or_status(StatusCode::ACCEPTED)
        .head(|addition| ResponseHead {
            has_other_status: matches!(addition, MemberAddition::NotRunning(_)),
            ..ResponseHead::default()
        });
    router
        .add(member, route(Role::Viewer, get_cluster))
        .add(member, add)
        .add(member, route(AdminOrServerUser, remove_member))
        .add(member, route(AdminOrServerUser, replace_member))
        .add(member, route(AdminOrServerUser, transfer_leadership))
        .add(member, route(AdminOrServerUser, promote_member))
        .add(member, route(AdminOrServerUser, resync_member))
}

fn conflict(reason: impl Into<Message>) -> ApiError {
    ApiError::of_status(StatusCode::CONFLICT, reason)
}

async fn describe_cluster(own: &MemberHandle) -> Cluster {
    let report = own.cluster_report().await;
    let members = report.members.into_iter().map(|member| ClusterMember {
        id: member.member.to_string(),
        role: describe_member_role(member.role),
        address: member.addresses.peer,
        client_address: member.addresses.client,
        reachable: member.is_reachable,
        lag: member.lag,
        version: member.version,
        connections: member.load.map(|load| load.connections),
        clock_skew_ms: member.load.map(|load| load.clock_skew_ms),
        state_check: member.load.map(|load| describe_state_check(load.state_check)),
        disk: member.load.map(|load| MemberDisk {
            free: load.free_bytes,
            writes_rejected: load.rejects_writes,
            failed: load.has_disk_failed,
        }),
    });
    Cluster {
        cluster: report.cluster.map(|cluster| cluster.to_string()),
        member: report.member.to_string(),
        leader: report.leader.map(|leader| leader.to_string()),
        members: members.collect(),
        removal: report.removal,
        provisional: describe_provisional(own),
    }
}

async fn get_cluster(member: &MemberHandle, _: &Caller, _: GetCluster) -> Result<Cluster, ApiError> {
    Ok(describe_cluster(member).await)
}

/// Gives the member at an address its vote. A server joins by itself, so if none runs there, the answer is
/// the command line that starts it.
async fn add_member(member: &MemberHandle, _: &Caller, request: AddMember) -> Result<MemberAddition, ApiError> {
    let address = request.address;
    let Some(parts) = split_address(&address) else {
        return Err(ApiError::field(
            "address",
            "expected HOST:PORT, for example `orana-4.example.com:7711`",
        ));
    };
    let report = member.cluster_report().await;
    let at_address = report
        .members
        .iter()
        .filter(|one| Address::parse(&one.addresses.peer) == Address::parse(&address));
    // A member with a wiped disk shares the address with its lost predecessor for a moment.
    match at_address.max_by_key(|one| one.role == MemberRole::Learner) {
        Some(one) if one.role == MemberRole::Learner => wait_for_vote(member, one.member).await?,
        Some(one) if one.is_reachable == Some(false) => {
            return Err(conflict(format!(
                "member {} at {address} is not reachable; start it, or remove it before you add another one",
                one.member
            )));
        }
        Some(_) => {}
        None => {
            let reason = "this server has no address for other members; restart it with `--peer` and `--peers`";
            let command = joining_command(&report, &address, parts).ok_or_else(|| conflict(reason))?;
            return Ok(MemberAddition::NotRunning(JoinCommand { command }));
        }
    }
    Ok(MemberAddition::Added(describe_cluster(member).await))
}

/// The leader promotes each learner that has the data, and knows whether it replaces a lost member.
async fn wait_for_vote(member: &MemberHandle, learner: MemberId) -> Result<(), ApiError> {
    let votes = |one: &MemberSummary| one.member == learner && one.role != MemberRole::Learner;
    let waiting = async {
        while !member.cluster_report().await.members.iter().any(votes) {
            tokio::time::sleep(VOTE_CHECK_INTERVAL).await;
        }
    };
    tokio::time::timeout(VOTE_TIMEOUT, waiting).await.map_err(|_| {
        conflict(format!(
            "member {learner} is still not a voter after {VOTE_TIMEOUT:?}; `orana cluster` shows whether it receives \
             the log"
        ))
    })
}

/// Host and port. The host becomes a part of a command line, so it has no special characters.
fn split_address(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
    (!host.is_empty() && host.bytes().all(is_plain)).then_some((host, port.parse().ok()?))
}

/// The command line of a new member. `None` if no present member has an address.
fn joining_command(report: &ClusterReport, address: &str, (host, port): (&str, u16)) -> Option<String> {
    let members = report.members.iter();
    let known = members.filter(|one| !one.addresses.peer.is_empty() && one.is_reachable != Some(false));
    let known = &known.max_by_key(|one| report.leader == Some(one.member))?.addresses;
    let listening = match Address::new(host, port).ip() {
        Some(ip) if ip.is_loopback() => format!("--peer {address}"),
        _ if host == "localhost" => format!("--peer 127.0.0.1:{port}"),
        Some(IpAddr::V6(_)) => format!("--peer [::]:{port} --certificates DIRECTORY"),
        _ => format!("--peer 0.0.0.0:{port} --certificates DIRECTORY"),
    };
    // Clients no longer learn the members if one of them has no address for clients.
    let client_port = known.client.as_ref().and_then(|client| client.rsplit_once(':'));
    let for_clients = client_port.map_or_else(String::new, |(_, port)| format!(" --client-address {host}:{port}"));
    Some(format!(
        "orana server {listening} --peer-address {address}{for_clients} --join {}",
        known.peer
    ))
}

async fn remove_member(member: &MemberHandle, _: &Caller, request: RemoveMember) -> Result<Cluster, ApiError> {
    change(member, ChangeRequest::Remove(parse_id(&request.member)?)).await
}

async fn replace_member(member: &MemberHandle, _: &Caller, request: ReplaceMember) -> Result<Cluster, ApiError> {
    let replacement = parse_id(&request.replacement)?;
    change(member, ChangeRequest::Replace(parse_id(&request.member)?, replacement)).await
}

async fn transfer_leadership(
    member: &MemberHandle,
    _: &Caller,
    request: TransferLeadership,
) -> Result<Cluster, ApiError> {
    change(member, ChangeRequest::Transfer(parse_id(&request.member)?)).await
}

async fn promote_member(member: &MemberHandle, _: &Caller, request: PromoteMember) -> Result<Cluster, ApiError> {
    change(member, ChangeRequest::Promote(parse_id(&request.member)?)).await
}

/// Responds with the members before the resync, because the member that restarts can be this one.
async fn resync_member(member: &MemberHandle, _: &Caller, request: ResyncMember) -> Result<Cluster, ApiError> {
    let cluster = describe_cluster(member).await;
    let resynced = member.resync_member(parse_id(&request.member)?).await;
    resynced.map_err(|reason| conflict(reason.to_string()))?;
    Ok(cluster)
}

/// Makes a change and answers with the members after it.
async fn change(member: &MemberHandle, change: ChangeRequest) -> Result<Cluster, ApiError> {
    member
        .change_members(change)
        .await
        .map_err(|reason| conflict(reason.to_string()))?;
    Ok(describe_cluster(member).await)
}

fn parse_id(text: &str) -> Result<MemberId, ApiError> {
    match u64::from_str_radix(text, 16) {
        Ok(id) if text.bytes().all(|byte| byte.is_ascii_hexdigit()) => Ok(MemberId(id)),
        _ => Err(ApiError::of_status(
            StatusCode::BAD_REQUEST,
            format!("`{}` is not a member ID", text.escape_debug()),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_of_a_new_member_fits_its_address() {
        let member = |id, peer: &str| MemberSummary {
            member: MemberId(id),
            role: MemberRole::Follower,
            addresses: orana_member::membership::MemberAddresses {
                peer: peer.to_owned(),
                client: None,
            },
            is_reachable: Some(true),
            lag: None,
            version: None,
            load: None,
        };
        let mut report = ClusterReport {
            cluster: None,
            member: MemberId(1),
            leader: Some(MemberId(2)),
            members: vec![member(1, ""), member(2, "b:7711"), member(3, "c:7711")],
            removal: None,
        };
        let command = |report: &ClusterReport, address| joining_command(report, address, split_address(address)?);
        for (address, options) in [
            ("d:7711", "--peer 0.0.0.0:7711 --certificates DIRECTORY"),
            ("[fd00::4]:9", "--peer [::]:9 --certificates DIRECTORY"),
            ("127.0.0.1:9", "--peer 127.0.0.1:9"),
            ("localhost:9", "--peer 127.0.0.1:9"),
        ] {
            let expected = format!("orana server {options} --peer-address {address} --join b:7711");
            assert_eq!(command(&report, address), Some(expected));
        }
        report.members[1].addresses.client = Some("clients-b:2182".to_owned());
        let line = command(&report, "d:7711").unwrap();
        assert!(line.ends_with(" --client-address d:2182 --join b:7711"), "{line}");
        for address in ["d", "d:", ":7711", "d; rm:1"] {
            assert_eq!(command(&report, address), None, "{address}");
        }
    }

    #[test]
    fn members_are_named_by_hexadecimal_ids() {
        for (text, id) in [("a1", 0xa1), ("A1", 0xa1), ("ffffffffffffffff", u64::MAX)] {
            assert_eq!(parse_id(text).ok(), Some(MemberId(id)));
        }
        for id in ["", "+1", "0x1", "g", "10000000000000000"] {
            assert!(parse_id(id).is_err(), "{id}");
        }
    }

    #[test]
    fn only_a_replacement_names_two_members() {
        assert!(serde_json::from_str::<ReplaceMember>(r#"{"member":"1"}"#).is_err());
        assert!(serde_json::from_str::<RemoveMember>(r#"{"member":"1","replacement":"2"}"#).is_err());
    }
}
