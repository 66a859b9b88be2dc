//! Keeps a lagging member from giving a config listener an older version. Nacos clients send only a checksum, which
//! does not say whether their version is older or newer than this member's, so the member has to catch up before it
//! responds.

use std::time::Duration;

use orana_member::{LeaderError, MemberError};

use crate::{Catalog, CatalogError};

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
        let caught_up = tokio::time::timeout(MAX_CATCH_UP_TIME, self.member.catch_up()).await;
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
}
