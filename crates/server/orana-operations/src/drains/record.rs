//! A drain as the state stores it.

use std::collections::BTreeSet;
use std::time::Duration;

use orana_access::Caller;
use orana_api::drains::Drain;
use orana_catalog::{CorruptRecord, application_directory};
use orana_core::{NamespaceId, Timestamp};
use orana_state::system::RecordRef;
use orana_state::{Area, Record, RecordWrite, ServiceDirectory, State, Zxid, drain};
use serde::{Deserialize, Serialize};

/// Stored as JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct DrainRecord {
    pub(crate) address: String,
    /// The only namespace in which it holds. It is a part of the name of the record.
    #[serde(skip)]
    pub(super) namespace: Option<NamespaceId>,
    /// The name of this site, if the drain empties all of it.
    pub(super) whole_site: Option<String>,
    /// The other site to which all of its instances belong.
    pub(super) remote_site: Option<String>,
    pub(super) by: String,
    pub(super) reason: String,
    pub(super) until: Option<Timestamp>,
    /// The start times of the processes with whose end the drain ends.
    pub(super) processes: BTreeSet<Timestamp>,
    pub(super) directories: Vec<ServiceDirectory>,
    pub(super) applications: BTreeSet<String>,
    /// The time that its slowest consumer needs to use a new list.
    pub(super) apply_ms: u64,
    #[serde(skip)]
    pub(super) created: Zxid,
    #[serde(skip)]
    pub(crate) changed: Zxid,
    #[serde(skip)]
    pub(super) at: Timestamp,
}

/// All records in the area of drains.
#[derive(Default)]
pub(crate) struct StoredDrains {
    pub(crate) drains: Vec<DrainRecord>,
    pub(crate) corrupt: Vec<CorruptRecord>,
}

/// Whether the caller may drain an instance of this application in this directory. The other providers of the
/// service do not matter, because several applications can provide one interface.
pub(super) fn is_own_instance(caller: &Caller, directory: &ServiceDirectory, application: &str) -> bool {
    caller.may_write(&directory.namespace, &directory.path)
        || caller.may_write(&directory.namespace, &application_path(directory, application))
}

/// The place that patterns must allow for an application, in the group of `directory`.
fn application_path(directory: &ServiceDirectory, application: &str) -> String {
    match directory.path.split('/').nth(1) {
        None | Some("dubbo") => application_directory(application).path.to_string(),
        Some(root) => format!("/{root}/{application}"),
    }
}

impl Record for DrainRecord {
    const AREA: Area = Area::Drains;
    const VERSION: u8 = 1;
}

impl DrainRecord {
    fn decode(record: RecordRef<'_>) -> Result<DrainRecord, CorruptRecord> {
        let stored = DrainRecord::from_bytes(&[record.name], record.data)?;
        let (address, namespace) = drain::split_name(record.name);
        Ok(DrainRecord {
            address: address.to_owned(),
            namespace: namespace.map(NamespaceId::from_stored),
            created: record.created,
            changed: record.changed,
            at: record.changed_at,
            ..stored
        })
    }

    /// The time that the slowest consumer needs to start using a new list.
    pub(super) fn apply_time(&self) -> Duration {
        Duration::from_millis(self.apply_ms)
    }

    /// The name of its record.
    pub(crate) fn id(&self) -> String {
        drain::name(&self.address, self.namespace.as_deref())
    }

    pub(super) fn read(state: &State, id: &str) -> Result<Option<DrainRecord>, CorruptRecord> {
        state.record(Area::Drains, &[id]).map(DrainRecord::decode).transpose()
    }

    pub(crate) fn all(state: &State) -> StoredDrains {
        let mut stored = StoredDrains::default();
        for record in state.records(Area::Drains, &[]) {
            match DrainRecord::decode(record) {
                Ok(drain) => stored.drains.push(drain),
                Err(corrupt) => stored.corrupt.push(corrupt),
            }
        }
        stored
    }

    pub(super) fn save(&self) -> RecordWrite {
        self.put(&[&self.id()])
    }

    pub(crate) fn removal(id: &str) -> RecordWrite {
        DrainRecord::delete(&[id])
    }

    pub(super) fn is_whole_site(&self) -> bool {
        self.address == drain::WHOLE_SITE
    }

    /// Whether the sites that follow this one can have had one of its instances from here.
    pub(super) fn concerns_followers(&self) -> bool {
        !self.directories.is_empty() && self.remote_site.is_none()
    }

    /// The directories of which the caller may have read an instance of this drain.
    pub(super) fn visible_directories<'d>(&'d self, caller: &'d Caller) -> impl Iterator<Item = &'d ServiceDirectory> {
        self.directories.iter().filter(move |directory| {
            let sees = |path: &str| caller.sees(&directory.namespace, path);
            let mut applications = self.applications.iter();
            sees(&directory.path) || applications.any(|name| sees(&application_path(directory, name)))
        })
    }

    /// An account with patterns sees a drain if it sees each of its services, or all of its applications.
    pub(crate) fn is_visible(&self, caller: &Caller) -> bool {
        caller.reads_everywhere() || self.is_granted(|namespace, path| caller.sees(namespace, path))
    }

    /// Like [`DrainRecord::is_visible`], for a change.
    pub(super) fn is_writable(&self, caller: &Caller) -> bool {
        if caller.writes_everywhere() {
            return true;
        }
        !self.is_whole_site() && self.is_granted(|namespace, path| caller.may_write(namespace, path))
    }

    fn is_granted(&self, permits: impl Fn(&str, &str) -> bool) -> bool {
        let permits_service = |directory: &ServiceDirectory| {
            let permits_application = |name: &String| permits(&directory.namespace, &application_path(directory, name));
            permits(&directory.namespace, &directory.path)
                || (!self.applications.is_empty() && self.applications.iter().all(permits_application))
        };
        !self.directories.is_empty() && self.directories.iter().all(permits_service)
    }

    pub(super) fn holds_in(&self, namespace: &str) -> bool {
        self.namespace.as_deref().is_none_or(|own| own == namespace)
    }

    /// A drain in advance, and that of the whole site, concern every namespace in which they hold.
    pub(crate) fn concerns(&self, namespace: Option<&str>) -> bool {
        if namespace.is_some_and(|name| !self.holds_in(name)) {
            return false;
        }
        let is_open_ended = self.directories.is_empty() || self.is_whole_site();
        is_open_ended || namespace.is_none_or(|name| self.namespaces().contains(name))
    }

    fn namespaces(&self) -> BTreeSet<&str> {
        self.directories
            .iter()
            .map(|directory| directory.namespace.owner_name())
            .collect()
    }

    pub(crate) fn describe(&self) -> Drain {
        Drain {
            id: self.id(),
            namespace: self.namespace.as_deref().map(str::to_owned),
            address: self.address.clone(),
            whole_site: self.whole_site.clone(),
            remote_site: self.remote_site.clone(),
            namespaces: self.namespaces().into_iter().map(str::to_owned).collect(),
            revision: self.created.0,
            at: self.at,
            until: self.until,
            until_exit: !self.processes.is_empty(),
            by: self.by.clone(),
            reason: self.reason.clone(),
            services: self.directories.len(),
        }
    }
}
