//! Remembers the services whose health checks a remote client has influenced: with a persistent instance, a check, or
//! the settings of a cluster. Each of the three can lead a check to another target, so the mark belongs to the service.

use std::time::Duration;

use orana_access::Caller;
use orana_core::Timestamp;
use orana_member::wall_time;
use orana_state::{Area, Command, CommandAction, RecordWrite, ServiceDirectory, State};

use crate::{Author, Catalog, CatalogError, ServiceSettings};

/// An older mark is written again before it is relied on.
const REFRESH_INTERVAL: Duration = Duration::from_mins(30);
/// A mark without use is removed at this age. The distance to [`REFRESH_INTERVAL`] protects in-flight writes.
const RETENTION: Duration = REFRESH_INTERVAL.saturating_mul(2);

/// The key in [`Area::RemoteChecks`]. The record names the first remote client.
fn record_name(directory: &ServiceDirectory) -> String {
    [&*directory.namespace, &directory.path].concat()
}

/// The account or address of the remote client, if there is one.
pub(super) fn remote_author(state: &State, directory: &ServiceDirectory) -> Option<String> {
    let record = state.record(Area::RemoteChecks, &[&record_name(directory)])?;
    Some(String::from_utf8_lossy(record.data).into_owned())
}

impl Catalog {
    /// Must precede each write that can start or change a health check in the directory.
    pub(crate) async fn note_author_of_checks(
        &self,
        caller: &Caller,
        directory: &ServiceDirectory,
    ) -> Result<(), CatalogError> {
        if caller.is_local() {
            return Ok(());
        }
        let name = record_name(directory);
        let data = self
            .member
            .read(|state| match state.record(Area::RemoteChecks, &[&name]) {
                Some(record) if wall_time() - record.changed_at < REFRESH_INTERVAL => None,
                Some(record) => Some(record.data.to_vec()),
                None => Some(caller.name().into()),
            });
        if data.is_some() {
            let write = CommandAction::WriteRecord(RecordWrite::new(Area::RemoteChecks, &[&name], data));
            // The mark stays even if the client's write is rejected, so its account has to pay for it.
            let account = caller.account_name();
            let author = account.as_deref().map_or(Author::Server, Author::ServerFor);
            self.execute(author, &directory.path, write).await?;
        }
        Ok(())
    }

    /// Removes the marks of the services that have neither persistent instances nor settings.
    pub(crate) fn forget_authors_of_checks(&self, now: Timestamp) {
        let state = self.member.clone_state();
        for record in state
            .records(Area::RemoteChecks, &[])
            .filter(|record| now - record.changed_at > RETENTION)
        {
            let (namespace, path) = record.name.split_at(record.name.find('/').unwrap_or_default());
            let directory = ServiceDirectory::from_stored(namespace, path);
            let is_used = self.index.listing(&directory).has_persistent
                || state.settings(&directory).next().is_some()
                || !ServiceSettings::services_in(&state, &directory).is_empty();
            if !is_used {
                let removal = RecordWrite::new(Area::RemoteChecks, &[record.name], None).expecting(record.changed);
                self.member
                    .submit_and_forget(Command::of_server(CommandAction::WriteRecord(removal)));
            }
        }
    }
}
