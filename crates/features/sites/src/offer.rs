//! Serves the followers of this site from [`OfferLog`]. Any member with quorum can do so.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use orana_access::{AccessScopes, Caller, Role, RoleBinding};
use orana_api::ProblemCode;
use orana_api::site_offer::{OfferPage, OfferedDirectory, OfferedInstance, ReadOffer};
use orana_catalog::{Exception, OfferedEntry, REVISION_KEY, offered_document};
use orana_kernel::Blocking;
use orana_state::{InstanceKind, ServiceDirectory, State};
use orana_transport::{ApiError, ApiResult};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use crate::Sites;
use crate::offer_log::{OfferChange, OfferLog};
use crate::settings::link_filter;

const MAX_WAIT: Duration = Duration::from_secs(30);
/// A page ends with the change that fills it.
const PAGE_BYTES: usize = 1 << 20;
/// A larger document, or list of interfaces, is left out, so that each page stays within the limit of followers.
const MAX_DESCRIPTION_BYTES: usize = 2 << 20;
/// After a change that the follower does not see, its request sleeps this many times as long as the check took.
const REST_FACTOR: u32 = 4;
/// The log is dropped when no follower has read it for this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// The log, while there are followers.
pub(crate) struct SiteOffer {
    log: OfferLog,
    /// The generation of the catalog that the log contains.
    generation: Option<u64>,
    read_at: Instant,
}

/// What one follower sees.
struct OfferView {
    caller: Caller,
    filter: AccessScopes,
}

/// Collects the changes of one page by directory.
struct PageBuilder<'a> {
    log: &'a OfferLog,
    state: &'a State,
    caller: &'a Caller,
    directories: HashMap<&'a ServiceDirectory, OfferedDirectory>,
    bytes: usize,
}

impl OfferView {
    fn includes(&self, directory: &ServiceDirectory) -> bool {
        self.filter.permit_reading(&directory.namespace, &directory.path)
            && self.caller.sees(&directory.namespace, &directory.path)
    }

    fn identity(&self) -> (&[String], &[RoleBinding]) {
        (self.filter.texts(), self.caller.bindings())
    }
}

fn json_bytes(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).map_or(0, |json| json.len())
}

fn describe_entry(entry: &OfferedEntry) -> OfferedInstance {
    let record = entry.record();
    OfferedInstance {
        name: entry.name().into_owned(),
        dubbo_application: entry.kind() == InstanceKind::DubboApplication,
        host: record.host,
        port: record.port,
        // JSON cannot represent infinity or NaN.
        weight: if record.weight.is_finite() { record.weight } else { 0.0 },
        metadata: record.metadata,
        tls_port: record.tls_port,
        zone: record.zone,
        details: record.details,
    }
}

impl<'a> PageBuilder<'a> {
    fn add(&mut self, change: &'a OfferChange) {
        let directory = &change.directory;
        let offered = self.directories.entry(directory).or_insert_with(|| {
            let empty = OfferedDirectory {
                namespace: directory.namespace.clone(),
                path: directory.path.to_string(),
                ..OfferedDirectory::default()
            };
            self.bytes += json_bytes(&empty);
            empty
        });
        if change.is_removal {
            let name = change.entry.name().into_owned();
            self.bytes += json_bytes(&name);
            offered.removed.push(name);
            return;
        }
        let instance = describe_entry(&change.entry);
        let instance_bytes = json_bytes(&instance);
        // ZooKeeper clients can write larger nodes than a follower accepts.
        if instance_bytes > MAX_DESCRIPTION_BYTES {
            self.bytes += json_bytes(&instance.name);
            offered.removed.push(instance.name);
            return;
        }
        self.bytes += instance_bytes;
        let account = change.entry.lease().and_then(|lease| self.state.lease_account(lease));
        offered.account = offered.account.or(account.map(u64::from));
        if instance.dubbo_application && offered.interfaces.is_empty() {
            let interfaces = self.log.interfaces(directory);
            let bytes = json_bytes(&interfaces);
            if bytes <= MAX_DESCRIPTION_BYTES {
                offered.interfaces = interfaces.to_vec();
                self.bytes += bytes;
            }
        }
        if instance.dubbo_application
            && let Some(revision) = instance.metadata.get(REVISION_KEY)
            && !offered.documents.contains_key(revision)
            && let Some(text) = offered_document(self.state, self.caller, directory, revision)
        {
            let bytes = json_bytes(&text);
            if bytes <= MAX_DESCRIPTION_BYTES {
                offered.documents.insert(revision.clone(), text);
                self.bytes += bytes;
            }
        }
        offered.instances.push(instance);
    }
}

impl Sites {
    /// For sites only: reads the instances that were registered here, or waits for their next change.
    ///
    /// # Errors
    /// If this site has no name, or this member no quorum.
    pub async fn read_offer(self: &Arc<Self>, caller: &Caller, request: ReadOffer) -> ApiResult<OfferPage> {
        let nameless = || ApiError::conflict("this site has no name; start its members with `--site NAME`");
        let site = self.kernel.site().ok_or_else(nameless)?;
        let view = Arc::new(OfferView {
            caller: caller.clone(),
            filter: link_filter(&request.namespaces, &request.services)?,
        });
        let arrived = Instant::now();
        let deadline = arrived + Duration::from_millis(request.wait_ms).min(MAX_WAIT);
        let mut changes = self.kernel.service_changes();
        let mut cursor = request.cursor;
        loop {
            let started = Instant::now();
            let may_wait = cursor.is_some() && started < deadline;
            changes.mark_unchanged();
            self.check_offering()?;
            let page = {
                let view = view.clone();
                self.run_job(caller, move |sites, _| Ok(sites.read_page(&view, cursor.as_deref())))
                    .await?
            };
            self.check_offering()?;
            if !may_wait || page.cursor.is_none() || !page.directories.is_empty() {
                return Ok(OfferPage {
                    site: site.to_owned(),
                    waited_ms: (started - arrived).as_millis() as u64,
                    members: self.kernel.members().list().len(),
                    token_can_write: caller
                        .account()
                        .is_some_and(|account| account.role() > Some(Role::Reader)),
                    ..page
                });
            }
            cursor = page.cursor;
            let rested = Instant::now() + started.elapsed() * REST_FACTOR;
            tokio::select! {
                _ = changes.changed() => sleep_until(rested.min(deadline)).await,
                () = sleep_until(deadline) => {}
                () = self.kernel.stopped() => return Err(ApiError::new(ProblemCode::Unavailable, "shutting down")),
            }
        }
    }

    /// The lists of a minority can be old, and have provisional instances.
    fn check_offering(&self) -> ApiResult<()> {
        self.kernel.members().check_quorum()?;
        if self.kernel.members().is_provisional() {
            let detail = "this member still merges its provisional registrations";
            return Err(ApiError::new(ProblemCode::Unavailable, detail));
        }
        Ok(())
    }

    /// Blocks.
    fn read_page(&self, view: &OfferView, cursor: Option<&str>) -> OfferPage {
        let mut offer = self.offer.lock();
        if offer.is_none() && cursor.is_some() {
            return OfferPage::default();
        }
        let offer = offer.get_or_insert_with(|| SiteOffer {
            log: OfferLog::default(),
            generation: None,
            read_at: Instant::now(),
        });
        // In this order, so that the log contains at least this revision.
        let revision = self.kernel.revision();
        let generation = Some(self.kernel.service_generation());
        if offer.generation != generation {
            let listings = self.kernel.unfiltered_listings(Exception::SiteOffer);
            offer
                .log
                .update(&self.kernel.unfiltered_state(Exception::SiteOffer), &listings);
            offer.generation = generation;
        }
        offer.read_at = Instant::now();
        let log = &offer.log;
        let cursor = match cursor {
            Some(text) => log.resume(view.identity(), text),
            None => Some(log.begin(view.identity())),
        };
        let Some(mut cursor) = cursor else {
            return OfferPage::default();
        };

        let state = self.kernel.unfiltered_state(Exception::SiteOffer);
        let mut page = PageBuilder {
            log,
            state: &state,
            caller: &view.caller,
            directories: HashMap::new(),
            bytes: 0,
        };
        let mut has_more = false;
        for (position, change) in log.after(cursor) {
            if page.bytes >= PAGE_BYTES {
                has_more = true;
                break;
            }
            if page.directories.contains_key(&change.directory) || view.includes(&change.directory) {
                page.add(change);
            }
            cursor.position = position;
        }
        if !has_more {
            cursor.position = log.end();
        }
        OfferPage {
            revision,
            cursor: Some(cursor.to_string()),
            has_more,
            skipped: log.skipped(|directory| view.includes(directory)),
            directories: page.directories.into_values().collect(),
            ..OfferPage::default()
        }
    }

    /// Frees the memory of a log that no follower reads.
    pub(crate) fn drop_idle_offer(&self) {
        if let Some(mut offer) = self.offer.try_lock() {
            offer.take_if(|offer| offer.read_at.elapsed() > IDLE_TIMEOUT);
        }
    }
}
