//! Queries for data that each member keeps to itself, such as its connections and its event log.
//!
//! A query is a type, and so is its answer. The result names the members that did not answer, so that the asking code
//! has to decide what their silence means.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{CALL_TIMEOUT, ClusterMember, method};
use crate::MemberError;
use crate::peer::{CallError, ConnectionPurpose, MemberId, PeerError};
use crate::runtime::blocking::spawn_blocking;

/// A question that each member answers from its own data.
pub trait MemberQuery: Serialize + DeserializeOwned + 'static {
    /// Identifies the query between members. One word, unique among all queries.
    const NAME: &'static str;
    /// The encoding of both the query and its answer.
    const ENCODING: QueryEncoding = QueryEncoding::Postcard;
    /// How long to wait for the other members.
    const TIMEOUT: Duration = CALL_TIMEOUT;

    /// The answer of one member.
    type Answer: Serialize + DeserializeOwned;
}

/// How a [`MemberQuery`] travels.
#[derive(Clone, Copy, Debug)]
pub enum QueryEncoding {
    /// Compact and fast, but positional.
    Postcard,
    /// For the types of the HTTP API, which omit or flatten fields.
    Json,
}

/// The outcome of a query to all members.
#[derive(Debug)]
pub struct Answers<A> {
    /// The answers, starting with that of this member.
    pub received: Vec<MemberAnswer<A>>,
    /// The members without an answer. Their data is unknown, not empty.
    pub silent: Vec<SilentMember>,
}

/// The answer of one member.
#[derive(Debug)]
pub struct MemberAnswer<A> {
    /// The member's peer address; empty in a cluster of one.
    pub address: String,
    /// What it answered.
    pub value: A,
}

/// A member that did not answer a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SilentMember {
    /// The member's peer address; empty in a cluster of one.
    pub address: String,
    /// Whether it is connected and only missed the timeout. Otherwise it is down, cut off, or cannot answer yet.
    pub is_late: bool,
}

/// Decodes a query, answers it and encodes the answer. May block.
pub(super) type QueryHandler = Arc<dyn Fn(&[u8]) -> Result<Vec<u8>, CallError> + Send + Sync>;

/// The encoded answer of one member, or the reason why there is none.
type RawAnswer = MemberAnswer<Result<Vec<u8>, PeerError>>;

impl QueryEncoding {
    fn encode(self, value: &impl Serialize) -> Result<Vec<u8>, CallError> {
        match self {
            QueryEncoding::Postcard => postcard::to_vec(value).map_err(CallError::invalid_message),
            QueryEncoding::Json => serde_json::to_vec(value).map_err(CallError::invalid_message),
        }
    }

    fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<T, CallError> {
        match self {
            QueryEncoding::Postcard => postcard::from_bytes(bytes).map_err(CallError::invalid_message),
            QueryEncoding::Json => serde_json::from_slice(bytes).map_err(CallError::invalid_message),
        }
    }
}

impl<A> Answers<A> {
    /// All answers, or `None` if a member is silent.
    pub fn complete(self) -> Option<Vec<A>> {
        self.silent.is_empty().then(|| self.partial().collect())
    }

    /// The answers that have arrived. Use this only if the data of a silent member is not needed.
    pub fn partial(self) -> impl Iterator<Item = A> {
        self.received.into_iter().map(|answer| answer.value)
    }

    /// Checks that no member is late. A member that is down or isolated has lost its clients, but a late one has not.
    ///
    /// # Errors
    /// [`MemberError::LateMember`], which tells the client to try again.
    pub fn check_none_late(&self) -> Result<(), MemberError> {
        match self.silent.iter().find(|member| member.is_late) {
            Some(member) => Err(MemberError::LateMember(member.address.clone())),
            None => Ok(()),
        }
    }

    /// The peer addresses of the silent members.
    pub fn silent_addresses(&self) -> Vec<String> {
        self.silent.iter().map(|member| member.address.clone()).collect()
    }
}

/// The name of the query, a space, and the encoded query.
fn message_of<Q: MemberQuery>(query: &Q) -> Result<Vec<u8>, CallError> {
    Ok([Q::NAME.as_bytes(), b" ", &Q::ENCODING.encode(query)?].concat())
}

fn decode_answers<Q: MemberQuery>(answers: Vec<RawAnswer>) -> Answers<Q::Answer> {
    let mut received = Vec::new();
    let mut silent = Vec::new();
    for MemberAnswer { address, value } in answers {
        match value.and_then(|bytes| Q::ENCODING.decode(&bytes).map_err(PeerError::Failed)) {
            Ok(value) => received.push(MemberAnswer { address, value }),
            Err(error) => silent.push(SilentMember {
                address,
                is_late: matches!(error, PeerError::TimedOut(_)),
            }),
        }
    }
    Answers { received, silent }
}

impl ClusterMember {
    pub(crate) fn answer<Q: MemberQuery, T: Send + Sync + 'static>(
        &self,
        owner: Weak<T>,
        respond: fn(&T, Q) -> Result<Q::Answer, CallError>,
    ) {
        let handler = move |query: &[u8]| {
            let owner = owner.upgrade().ok_or(CallError::Starting)?;
            Q::ENCODING.encode(&respond(&owner, Q::ENCODING.decode(query)?)?)
        };
        self.query_handlers.lock().insert(Q::NAME, Arc::new(handler));
    }

    pub(crate) async fn ask_all<Q: MemberQuery>(&self, query: &Q, timeout: Duration) -> Answers<Q::Answer> {
        decode_answers::<Q>(self.send_to_all(message_of(query), timeout).await)
    }

    /// Asks one other member. `None` if it does not answer, and at once if it is not connected.
    pub(crate) async fn ask_one<Q: MemberQuery>(&self, member: MemberId, query: &Q) -> Option<Q::Answer> {
        let answer = self.send_query(member, message_of(query).ok()?, Q::TIMEOUT).await;
        Q::ENCODING.decode(&answer.ok()?).ok()
    }

    pub(super) async fn handle_query(&self, mut message: Vec<u8>) -> Result<Vec<u8>, CallError> {
        let name_end = message.iter().position(|byte| *byte == b' ');
        let name_end = name_end.ok_or_else(|| CallError::invalid_message("the query has no name"))?;
        let name = Vec::from_iter(message.drain(..=name_end));
        let name = String::from_utf8_lossy(&name);
        let handler = self.query_handlers.lock().get(name.trim_end()).cloned();
        let handler = handler.ok_or(CallError::Starting)?;
        let answer = spawn_blocking(move || handler(&message)).await;
        answer.map_err(CallError::internal)?
    }

    async fn send_to_all(&self, message: Result<Vec<u8>, CallError>, timeout: Duration) -> Vec<RawAnswer> {
        let mut members = self.raft.members();
        // A member that is still joining is not in the list yet.
        let own = members.iter().position(|(report, _)| report.member == self.member);
        let own_address = own.map(|own| members.remove(own).1.peer).unwrap_or_default();
        let others = members
            .into_iter()
            .map(|(report, addresses)| (report.member, addresses.peer));
        let message = &message;
        let send = |member: MemberId| async move {
            let message = message.clone().map_err(PeerError::Failed)?;
            if member == self.member {
                self.handle_query(message).await.map_err(PeerError::Failed)
            } else {
                self.send_query(member, message, timeout).await
            }
        };
        let (members, addresses): (Vec<_>, Vec<_>) = std::iter::once((self.member, own_address)).chain(others).unzip();
        let values = join_all(Vec::from_iter(members.into_iter().map(send))).await;
        let answers = addresses.into_iter().zip(values);
        answers
            .map(|(address, value)| MemberAnswer { address, value })
            .collect()
    }

    async fn send_query(&self, member: MemberId, message: Vec<u8>, timeout: Duration) -> Result<Vec<u8>, PeerError> {
        // A member whose last connection attempt timed out is cut off, not late.
        let connection = self.links.connected(member, ConnectionPurpose::Control);
        let connection = connection.map_err(|_| PeerError::Disconnected)?;
        connection.call(method::QUERY, message, timeout).await
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Connections;

    impl MemberQuery for Connections {
        const NAME: &'static str = "connections";
        type Answer = Vec<u8>;
    }

    #[test]
    fn a_member_without_a_readable_answer_is_silent_and_not_empty() {
        let answer = |address: &str, value| MemberAnswer {
            address: address.to_owned(),
            value,
        };
        let answers = decode_answers::<Connections>(vec![
            answer("empty", Ok(vec![0])),
            answer("late", Err(PeerError::TimedOut(CALL_TIMEOUT))),
            answer("down", Err(PeerError::Disconnected)),
            answer("garbled", Ok(vec![9])),
        ]);
        let silent = Vec::from_iter(answers.silent.iter().map(|one| (&*one.address, one.is_late)));
        assert_eq!(silent, [("late", true), ("down", false), ("garbled", false)]);
        assert_eq!(answers.received[0].address, "empty");
        let late = answers.check_none_late();
        assert!(matches!(late, Err(MemberError::LateMember(address)) if address == "late"));
        assert_eq!(answers.complete(), None);
    }
}
