//! ZooKeeper sessions that stay at one member and keep renewing there without quorum. Unlike the lease of an instance,
//! a session that the quorum has expired must never come back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_state::{CommandAction, CommandOutcome, LeaseId, State, Zxid};
use tokio::time::sleep;

use super::clients::{ClientAccess, ClientRequest};
use crate::os::random::random;

const PERIOD: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Sessions(BTreeMap<LeaseId, Session>);

struct Session {
    granted: Zxid,
    /// The first state that was seen without it.
    ended: Option<Zxid>,
}

impl Sessions {
    /// Checks the state that a member shows to ZooKeeper clients.
    pub(super) fn check(&mut self, state: &State) -> Result<(), String> {
        if state.is_fork() {
            return Err("ZooKeeper clients read a provisional state".to_owned());
        }
        let zxid = state.zxid();
        for (lease, session) in self.0.iter_mut().filter(|(_, session)| session.granted <= zxid) {
            if state.lease(*lease).is_none() {
                session.ended.get_or_insert(zxid);
            } else if session.ended.is_some_and(|ended| ended < zxid) {
                return Err(format!("the expired session {lease} has returned"));
            }
        }
        Ok(())
    }
}

pub(super) async fn hold(access: Arc<ClientAccess>, member: usize) {
    while !access.is_ending() {
        sleep(PERIOD / 4).await;
        let lease = LeaseId::drawn(random(0..u64::MAX));
        let grant = CommandAction::GrantWithId {
            lease,
            period_ms: PERIOD.as_millis() as u32,
            secret: [1; 16],
            client: None,
        };
        let Some(Ok(CommandOutcome { zxid, result: Ok(_) })) = access.write(member, grant).await else {
            continue;
        };
        access.sessions.lock().0.insert(
            lease,
            Session {
                granted: zxid,
                ended: None,
            },
        );
        let _connection = access
            .call(member, PERIOD, |response| ClientRequest::Resume(lease, response))
            .await;
        while access
            .call(member, PERIOD, |response| ClientRequest::Renew(lease, response))
            .await
            == Some(true)
        {
            sleep(PERIOD / 4).await;
        }
    }
}
