//! The lease of a link, which owns its copies, and the time since which the other site is silent.

use std::time::Instant;

use orana_catalog::LinkRecord;
use orana_core::Timestamp;
use orana_kernel::SystemCaller;
use orana_state::{Command, CommandAction, CommandEffect, LeaseId, RecordWrite, State};
use orana_transport::{ApiError, ApiResult};

/// Renews the lease of a link, or grants one. Its period is the time for which the copies stay.
pub(crate) async fn renew_link_lease(system: &SystemCaller, link: &LinkRecord) -> ApiResult<LeaseId> {
    let period_ms = u32::try_from(link.keep.as_millis()).unwrap_or(u32::MAX);
    let stored = system.member().read(|state| {
        let lease = LinkRecord::lease(state, &link.name)?;
        Some((lease, state.lease(lease)?.period_ms, state.attachments(lease)))
    });
    let Some((lease, stored_period_ms, attachments)) = stored else {
        return grant_link_lease(system, link, period_ms).await;
    };
    if !system.member().renew_lease(lease, Instant::now())? {
        return Err(ApiError::conflict("the lease of the link has just expired"));
    }
    if stored_period_ms != period_ms {
        let change = CommandAction::Attach {
            lease,
            attachments,
            period_ms,
        };
        system.member().propose(Command::of_server(change)).await?.result?;
    }
    Ok(lease)
}

async fn grant_link_lease(system: &SystemCaller, link: &LinkRecord, period_ms: u32) -> ApiResult<LeaseId> {
    if system.member().read(|state| LinkRecord::version(state, &link.name)) != Some(link.changed) {
        return Err(ApiError::conflict("the link has just been changed or removed"));
    }
    let mut secret = [0; 16];
    getrandom::fill(&mut secret).map_err(ApiError::internal)?;
    let grant = Command::of_server(CommandAction::Grant {
        period_ms,
        secret,
        client: None,
    });
    let CommandEffect::Granted(lease) = system.member().propose(grant).await?.result? else {
        return Err(ApiError::internal("the state has granted no lease"));
    };
    // If this fails, the lease has no copies, and expires.
    write_link_record(system, LinkRecord::set_lease(&link.name, Some(lease))).await?;
    Ok(lease)
}

/// Stores the time of the last answer of a site, or forgets it. A new leader gives each lease its full period,
/// but reads this.
pub(crate) async fn store_silence(system: &SystemCaller, name: &str, since: Option<Timestamp>) -> ApiResult<()> {
    if system
        .member()
        .read(|state| LinkRecord::unresponsive_since(state, name))
        == since
    {
        return Ok(());
    }
    write_link_record(system, LinkRecord::set_unresponsive_since(name, since)).await
}

/// Removes all copies of a site.
pub(crate) async fn end_link_lease(system: &SystemCaller, name: &str) -> ApiResult<()> {
    if let Some(lease) = system.member().read(|state| LinkRecord::lease(state, name)) {
        // A rejection means that it has expired.
        system
            .member()
            .propose(Command::of_server(CommandAction::Revoke(lease)))
            .await?;
        write_link_record(system, LinkRecord::set_lease(name, None)).await?;
    }
    Ok(())
}

async fn write_link_record(system: &SystemCaller, write: RecordWrite) -> ApiResult<()> {
    // The state rejects only to remove a record that is gone.
    system
        .member()
        .propose(Command::of_server(CommandAction::WriteRecord(write)))
        .await?;
    Ok(())
}

/// The commands that delete the copies and records that a removed link has left behind.
pub(crate) fn cleanup(state: &State, name: &str) -> Vec<CommandAction> {
    let mut actions = Vec::new();
    if let Some(lease) = LinkRecord::lease(state, name) {
        actions.push(CommandAction::Revoke(lease));
        actions.push(CommandAction::WriteRecord(LinkRecord::set_lease(name, None)));
    }
    if LinkRecord::unresponsive_since(state, name).is_some() {
        actions.push(CommandAction::WriteRecord(LinkRecord::set_unresponsive_since(
            name, None,
        )));
    }
    actions
}
