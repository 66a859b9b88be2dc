//! The lease of a link, which owns its copies, and the time since which the other site is silent.

use std::time::Instant;

use orana_catalog::LinkRecord;
use orana_core::Timestamp;
use orana_state::{Command, CommandAction, CommandEffect, LeaseId, RecordWrite};
use orana_transport::{ApiError, ApiResult};

use crate::Operations;

impl Operations {
    /// Renews the lease of a link, or grants one. Its period is the time for which the copies stay.
    pub(super) async fn renew_link_lease(&self, link: &LinkRecord) -> ApiResult<LeaseId> {
        let period_ms = u32::try_from(link.keep.as_millis()).unwrap_or(u32::MAX);
        let stored = self.member.read(|state| {
            let lease = LinkRecord::lease(state, &link.name)?;
            Some((lease, state.lease(lease)?.period_ms, state.attachments(lease)))
        });
        let Some((lease, stored_period_ms, attachments)) = stored else {
            return self.grant_link_lease(link, period_ms).await;
        };
        if !self.member.renew_lease(lease, Instant::now())? {
            return Err(ApiError::conflict("the lease of the link has just expired"));
        }
        if stored_period_ms != period_ms {
            let change = CommandAction::Attach {
                lease,
                attachments,
                period_ms,
            };
            self.member.propose(Command::of_server(change)).await?.result?;
        }
        Ok(lease)
    }

    async fn grant_link_lease(&self, link: &LinkRecord, period_ms: u32) -> ApiResult<LeaseId> {
        if self.member.read(|state| LinkRecord::version(state, &link.name)) != Some(link.changed) {
            return Err(ApiError::conflict("the link has just been changed or removed"));
        }
        let mut secret = [0; 16];
        getrandom::fill(&mut secret).map_err(ApiError::internal)?;
        let grant = Command::of_server(CommandAction::Grant {
            period_ms,
            secret,
            client: None,
        });
        let CommandEffect::Granted(lease) = self.member.propose(grant).await?.result? else {
            return Err(ApiError::internal("the state has granted no lease"));
        };
        // If this fails, the lease has no copies, and expires.
        self.write_link_record(LinkRecord::set_lease(&link.name, Some(lease)))
            .await?;
        Ok(lease)
    }

    /// Stores the time of the last answer of a site, or forgets it. A new leader gives each lease its full period,
    /// but reads this.
    pub(super) async fn store_silence(&self, name: &str, since: Option<Timestamp>) -> ApiResult<()> {
        if self.member.read(|state| LinkRecord::unresponsive_since(state, name)) == since {
            return Ok(());
        }
        self.write_link_record(LinkRecord::set_unresponsive_since(name, since))
            .await
    }

    /// Removes all copies of a site.
    pub(super) async fn end_link_lease(&self, name: &str) -> ApiResult<()> {
        if let Some(lease) = self.member.read(|state| LinkRecord::lease(state, name)) {
            // A rejection means that it has expired.
            self.member
                .propose(Command::of_server(CommandAction::Revoke(lease)))
                .await?;
            self.write_link_record(LinkRecord::set_lease(name, None)).await?;
        }
        Ok(())
    }

    /// Removes what is left of a link whose record is gone.
    pub(super) async fn clear_removed_link(&self, name: &str) -> ApiResult<()> {
        self.end_link_lease(name).await?;
        self.store_silence(name, None).await
    }

    async fn write_link_record(&self, write: RecordWrite) -> ApiResult<()> {
        // The state rejects only to remove a record that is gone.
        self.member
            .propose(Command::of_server(CommandAction::WriteRecord(write)))
            .await?;
        Ok(())
    }
}
