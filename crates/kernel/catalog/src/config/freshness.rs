//! Keeps a lagging member from giving a config listener an older version. Nacos clients send only a checksum, which
//! does not say whether their version is older or newer than this member's, so the member has to catch up before it
//! responds.

use std::time::Duration;

use orana_access::Caller;
use orana_member::{LeaderError, MemberError};

use crate::{Catalog, CatalogError, ConfigId};

/// Nacos clients wait 3 seconds for a response.
const MAX_CATCH_UP_TIME: Duration = Duration::from_secs(2);

impl Catalog {
    /// Waits until this member has all acknowledged writes. Returns false if it cannot tell, and must then report no
    /// changes to config listeners. Concurrent callers share one round trip to the leader.
    pub async fn confirm_current(&self) -> bool {
        if !self.member.has_other_members() {
            return true;
        }
        if !self.member.has_quorum() {
            return false;
        }
        // Boxed, because the future of every Nacos request has room for this one.
        let caught_up = Box::pin(tokio::time::timeout(MAX_CATCH_UP_TIME, self.member.catch_up())).await;
        matches!(caught_up, Ok(Ok(())))
    }

    /// Called before a client reads a config. Without quorum, the client gets what this member has, so that it can start.
    /// Returns whether a quorum has confirmed that this member is up to date.
    ///
    /// # Errors
    /// If this member has quorum but cannot catch up in time.
    pub async fn prepare_config_read(&self) -> Result<bool, CatalogError> {
        let is_current = self.confirm_current().await;
        if is_current || !self.member.has_quorum() {
            Ok(is_current)
        } else {
            Err(MemberError::NoLeader(LeaderError::NotResponding).into())
        }
    }

    /// [`Catalog::prepare_config_read`] for a client that polls. Behind a load balancer, its read can reach another member
    /// than the one that announced the change.
    ///
    /// # Errors
    /// If the client should try another member.
    pub async fn prepare_polled_read(&self, caller: &Caller, id: &ConfigId) -> Result<(), CatalogError> {
        // An election is over before the client gives up, and some clients do not ask twice.
        if self.member.may_be_isolated() {
            let _ = tokio::time::timeout(MAX_CATCH_UP_TIME, self.member.catch_up()).await;
        }
        self.refresh_config(caller, id).await?;
        if !self.prepare_config_read().await? {
            self.member
                .admit_config_read(caller.name(), (caller.origin().address, id))?;
        }
        Ok(())
    }

    /// Records that a polling client listens to a config with another version than this member's.
    pub fn note_other_version(&self, caller: &Caller, id: &ConfigId) {
        self.member
            .note_other_config_version(caller.name(), (caller.origin().address, id));
    }
}
