//! Lists the audit log.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::changes::{self as api, AuditLog, ListAudit};
use orana_configs::{AuditSearch, describe_change, describe_change_row};
use orana_core::Revision;
use orana_kernel::Blocking;
use orana_kernel::audit::AuditQuery;
use orana_member::wall_time;
use orana_state::audit::AuditEntry;
use orana_transport::ApiResult;

use crate::Accounts;

/// A part of the audit log for a reader that follows it.
pub struct AuditStreamPage {
    /// The entries that the reader may see, the oldest one first.
    pub entries: Vec<api::AuditEntry>,
    /// The revision after which the next page starts.
    pub through: Revision,
}

/// The number of entries that a reader of the stream gets at once.
const STREAM_PAGE_SIZE: usize = 1000;

impl Accounts {
    /// The entries that follow the revision `after`.
    pub async fn audit_after(self: &Arc<Self>, caller: &Caller, after: Revision) -> ApiResult<AuditStreamPage> {
        let records = self.kernel.records(caller);
        self.run_job(caller, move |_, _| {
            let (entries, through) = records.audit_log_after(after, STREAM_PAGE_SIZE);
            Ok(AuditStreamPage {
                entries: entries.iter().map(|entry| describe_change(&records, entry)).collect(),
                through,
            })
        })
        .await
    }

    /// Lists changes and rejections. The log is never counted, so a page only names the start of the next one.
    pub async fn list_audit(self: &Arc<Self>, caller: &Caller, request: ListAudit) -> ApiResult<AuditLog> {
        let size = self.kernel.pages(&request).size()?;
        let now = wall_time();
        let query = AuditQuery {
            namespace: request.namespace,
            hides_routine: request.routine == Some(false),
            from: request.from.map(|time| time.resolve(now)),
            to: request.to.map(|time| time.resolve(now)),
            before: request.before,
            limit: if request.format.is_some() { usize::MAX } else { size },
        };
        // An export is complete.
        let describe = if request.format.is_some() {
            describe_change
        } else {
            describe_change_row
        };
        let records = self.kernel.records(caller);
        self.run_job(caller, move |_, _| {
            let search = AuditSearch::new(&request.q.unwrap_or_default(), request.lines == Some(false));
            let is_wanted = |entry: &AuditEntry| request.configs != Some(true) || !entry.configs.is_empty();
            let entries = query.search(&records, |entry| is_wanted(entry) && search.matches(&records, entry));
            Ok(AuditLog {
                revision: records.revision(),
                next: entries.get(size - 1).map(|last| last.zxid),
                entries: entries.iter().map(|entry| describe(&records, entry)).collect(),
            })
        })
        .await
    }
}
