//! The links to other sites, as the system part of the state stores them. `orana-diagnostics` follows them.
//!
//! ```text
//!  site-links / NAME     what the administrator has set, as JSON
//!  site-leases / NAME    the id of the lease that owns the copies
//!  site-outages / NAME   the time of the last answer, while the other site does not answer
//! ```

use std::time::Duration;

use orana_core::{Revision, Timestamp};
use orana_state::{Area, LeaseId, Record, RecordWrite, State};
use serde::{Deserialize, Serialize};

use crate::{Catalog, CorruptRecord};

/// A site that this one follows. It has no `Debug`, because it contains a key.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct LinkRecord {
    /// The name of the other site.
    pub name: String,
    /// The addresses of its HTTP API, as `SCHEME://HOST:PORT`.
    pub urls: Vec<String>,
    /// Reads the offer of the other site, and nothing else.
    pub key: Option<String>,
    /// The certificates that sign those of the other site, as PEM.
    pub ca: Option<String>,
    /// Only these namespaces are copied; all if empty.
    pub namespaces: Vec<String>,
    /// Only the services that match one of these patterns are copied; all if empty.
    pub services: Vec<String>,
    /// How long the copies stay after the last answer.
    pub keep: Duration,
    /// The maximum number of copies.
    pub max_instances: usize,
    /// The command that has last changed the record; 0 for a new link.
    #[serde(skip)]
    pub changed: Revision,
}

/// The lease that owns the instances copied from a site.
#[derive(Serialize, Deserialize)]
struct LinkLease(LeaseId);

/// Exists while a site does not respond.
#[derive(Serialize, Deserialize)]
struct LinkOutage {
    /// The last response.
    since: Timestamp,
}

impl Record for LinkLease {
    const AREA: Area = Area::SiteLeases;
    const VERSION: u8 = 1;
}

impl Record for LinkOutage {
    const AREA: Area = Area::SiteOutages;
    const VERSION: u8 = 1;
}

impl Record for LinkRecord {
    const AREA: Area = Area::SiteLinks;
    const VERSION: u8 = 1;
}

impl LinkRecord {
    /// The names of the sites that this one follows, sorted.
    pub fn names(state: &State) -> Vec<String> {
        let mut names: Vec<String> = state.record_names(Area::SiteLinks, &[]).map(str::to_owned).collect();
        names.sort();
        names
    }

    /// The command that has last changed a link; `None` if there is no such link.
    pub fn version(state: &State, name: &str) -> Option<Revision> {
        state.record(Area::SiteLinks, &[name]).map(|record| record.changed)
    }

    /// Reads one link.
    ///
    /// # Errors
    /// If its record is corrupted.
    pub fn read(state: &State, name: &str) -> Result<Option<LinkRecord>, CorruptRecord> {
        let stored = LinkRecord::load(state, &[name])?;
        Ok(stored.map(|stored| LinkRecord {
            changed: stored.changed,
            ..stored.value
        }))
    }

    /// The write that stores this link.
    pub fn save(&self) -> RecordWrite {
        self.put(&[&self.name])
    }

    /// The write that removes a link. The leader then ends its lease.
    pub fn removal(name: &str) -> RecordWrite {
        LinkRecord::delete(&[name])
    }

    /// The lease that owns the copies of a site. It may have ended.
    pub fn lease(state: &State, name: &str) -> Option<LeaseId> {
        let LinkLease(lease) = LinkLease::load(state, &[name]).ok()??.value;
        Some(lease)
    }

    /// The sites that have a lease, also those whose link was just removed.
    pub fn names_with_lease(state: &State) -> Vec<String> {
        state.record_names(Area::SiteLeases, &[]).map(str::to_owned).collect()
    }

    /// The write that stores the lease of a site, or forgets it.
    pub fn set_lease(name: &str, lease: Option<LeaseId>) -> RecordWrite {
        RecordWrite::new(
            Area::SiteLeases,
            &[name],
            lease.map(|lease| LinkLease(lease).to_bytes()),
        )
    }

    /// The last answer of a site that has stopped to answer.
    pub fn unresponsive_since(state: &State, name: &str) -> Option<Timestamp> {
        let outage = LinkOutage::load(state, &[name]).ok()??;
        Some(outage.value.since)
    }

    /// The write that sets [`LinkRecord::unresponsive_since`].
    pub fn set_unresponsive_since(name: &str, time: Option<Timestamp>) -> RecordWrite {
        RecordWrite::new(
            Area::SiteOutages,
            &[name],
            time.map(|since| LinkOutage { since }.to_bytes()),
        )
    }

    /// The removed links of which a lease or a time is left. A name can appear twice.
    pub fn removed_names(state: &State) -> Vec<String> {
        let names = state
            .record_names(Area::SiteLeases, &[])
            .chain(state.record_names(Area::SiteOutages, &[]));
        let removed = names.filter(|name| LinkRecord::version(state, name).is_none());
        removed.map(str::to_owned).collect()
    }
}

impl Catalog {
    /// The name of this site: the setting `site`.
    pub fn site(&self) -> Option<&str> {
        self.config.site.as_deref()
    }
}
