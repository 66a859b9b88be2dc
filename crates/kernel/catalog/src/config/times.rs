//! Gives a configuration that was copied from another registry the times of its original.

use orana_state::State;
use orana_state::stat_import::{ImportedStat, ImportedTimes};
use orana_wire::nacos::content_md5;

use super::id::ConfigLocation;
use super::{Config, ConfigId};
use crate::CatalogError;

impl ConfigId {
    /// What gives the configuration these times; `None` if it has them. `md5` is the checksum of the original.
    ///
    /// # Errors
    /// If the configuration does not exist, has another text, or cannot be read.
    pub fn import_times(
        &self,
        state: &State,
        md5: &str,
        times: ImportedTimes,
    ) -> Result<Option<ImportedStat>, CatalogError> {
        let config = Config::read(state, self)?;
        let Some(current) = &config.current else {
            return Err(CatalogError::NotFound(format!("`{self}` does not exist")));
        };
        if content_md5(&current.version.content) != md5 {
            return Err(CatalogError::Replaced(self.to_string()));
        }
        if current.created_at == times.created_at && current.modified_at == times.modified_at {
            return Ok(None);
        }
        let path = match self.document_path() {
            Some(document) if config.is_generated && self.location() == ConfigLocation::Node => document,
            _ => self.history_path(state),
        };
        Ok(Some(ImportedStat {
            path: path.into(),
            expected: config.changed,
            times: Some(times),
            ..ImportedStat::default()
        }))
    }
}
