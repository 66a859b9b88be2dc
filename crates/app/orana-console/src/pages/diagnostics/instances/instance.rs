//! The page of one instance. It answers: is it alive, does it get calls, may I stop it?

use askama::Template;
use orana_api::changes::{AuditEntry, AuditEvent, ListAudit, RuleTemplateKind};
use orana_api::events::{EventEntry, EventKind, ListEvents};
use orana_api::instance_details::{InstanceDetails, MetadataEntry, StateCause};
use orana_api::processes::ListState;
use orana_api::services::{GetService, ListConsumers, Service, ServiceKind};
use orana_api::traffic::{GetTraffic, InstanceShare, ServiceTraffic};
use orana_api::{MAX_PAGE_SIZE, ProblemCode, Side};
use orana_core::{Address, Timestamp};

use super::facts::{self, Figure};
use super::{level, link_of, read, service_link};
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResult};
use crate::pages::configs::changes;
use crate::pages::diagnostics::{addresses, events};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level, service_name, short_name};
use crate::words::Sentence;

/// The event log of an address also has the entries of its other services.
const SEARCHED_ENTRIES: u32 = 200;
const SHOWN_ENTRIES: usize = 8;
/// The number of other instances in a comparison.
const COMPARED_INSTANCES: usize = 3;

#[derive(Template)]
#[template(path = "diagnostics/instances/instance.html")]
struct InstanceTemplate<'a> {
    request: &'a PageRequest,
    details: &'a InstanceDetails,
    service: &'a Service,
    /// Of all instances of the service.
    shares: &'a [InstanceShare],
    share_conditions: &'a [orana_api::Message],
    figures: [Figure; 5],
    /// Set after a change.
    delivery: Option<ListDelivery>,
    /// The newest one first.
    entries: &'a [EventEntry],
    /// Empty if operators have changed nothing.
    changes: Html,
}

#[derive(Template)]
#[template(path = "diagnostics/instances/gone.html")]
struct GoneTemplate<'a> {
    request: &'a PageRequest,
    address: &'a str,
    service: Html,
    everything: Link,
    timeline: Html,
}

/// How many subscribers of the service have its present list.
struct ListDelivery {
    current: usize,
    total: usize,
}

struct CauseNotice {
    level: Level,
    heading: Sentence,
    effect: Sentence,
    since: Option<Timestamp>,
}

pub(super) async fn show(request: &PageRequest, service: &str, address: &str) -> PageResult {
    let details = match read(request, service, address).await {
        Ok(details) => details,
        Err(problem) if problem.code == ProblemCode::NotFound => return show_gone(request, service, address).await,
        Err(problem) => return Err(problem),
    };
    let query = GetService {
        id: details.service.clone(),
        ..GetService::default()
    };
    let service = request.call_quietly(&query).await?.service;
    let query = GetTraffic {
        id: details.service.clone(),
        ..GetTraffic::default()
    };
    let ServiceTraffic {
        shares,
        share_conditions,
        ..
    } = request.call_quietly(&query).await?;
    let share = shares.iter().find(|share| share.address == details.process.address);
    let mut entries = events_of(request, &details.process.address).await?;
    // A provider of Dubbo 3 may have registered only its application.
    let has_own_entries = entries.iter().any(|entry| entry.service == service.interface);
    let name = if has_own_entries {
        &service.interface
    } else {
        &details.process.application
    };
    entries.retain(|entry| entry.service == *name);
    entries.truncate(SHOWN_ENTRIES);
    let audited = changes_of(request, &details).await;
    let delivery = if request.flag("saved") {
        Some(ListDelivery::read(request, &details.service).await?)
    } else {
        None
    };
    let template = InstanceTemplate {
        request,
        details: &details,
        service: &service,
        shares: &shares,
        share_conditions: &share_conditions,
        figures: facts::figures(request, &details, share),
        delivery,
        entries: &entries,
        changes: if audited.is_empty() {
            Html::default()
        } else {
            changes::list(request, &audited)
        },
    };
    Page::new(Html::text(&details.process.address), &template)
        .below(
            Link::service(&details.service),
            Html::text(short_name(&details.service)),
        )
        .show()
}

/// The page stays useful while its process restarts, and after it has ended.
async fn show_gone(request: &PageRequest, service: &str, address: &str) -> PageResult {
    let mut entries = events_of(request, address).await?;
    entries.truncate(SHOWN_ENTRIES);
    let template = GoneTemplate {
        request,
        address,
        service: ui::link(
            request.link("/services").with("q", service_name(service)),
            service_name(service),
        ),
        everything: request.link("/addresses").segment(address),
        timeline: events::timeline(request, &entries),
    };
    Page::new(Html::text(address), &template).show()
}

async fn events_of(request: &PageRequest, address: &str) -> ApiResult<Vec<EventEntry>> {
    let query = ListEvents {
        subject: Some(address.to_owned()),
        namespace: Some(request.namespace.clone()),
        size: Some(SEARCHED_ENTRIES),
        ..ListEvents::default()
    };
    let mut entries = request.call_quietly(&query).await?.entries;
    entries.retain(|entry| entry.side == Side::Provider);
    Ok(entries)
}

/// Empty for a guest, who may not read the audit log.
async fn changes_of(request: &PageRequest, details: &InstanceDetails) -> Vec<AuditEntry> {
    let address = &details.process.address;
    let query = ListAudit {
        q: Some(address.clone()),
        lines: Some(false),
        namespace: Some(details.namespace.clone()),
        size: Some(SHOWN_ENTRIES as u32),
        ..ListAudit::default()
    };
    let log = request.call_quietly(&query).await;
    let mut entries = log.map(|log| log.entries).unwrap_or_default();
    // The search also finds a longer port.
    entries.retain(|entry| {
        let event_address = entry.event.as_ref().and_then(AuditEvent::address);
        !entry.configs.is_empty() || event_address == Some(address.as_str())
    });
    entries
}

/// When a cause began, if the event log shows that. Its newest entry comes first.
fn start_of(cause: StateCause, entries: &[EventEntry]) -> Option<Timestamp> {
    let event = match cause {
        StateCause::SelfPreservation => EventKind::SelfPreservation,
        StateCause::Disconnected => EventKind::Disconnected,
        StateCause::Hidden => EventKind::Hidden,
        StateCause::MissedHeartbeats => EventKind::MissedHeartbeats,
        StateCause::FailedCheck => EventKind::Changed,
        StateCause::PodStarting | StateCause::PodFailing => EventKind::PodNotReady,
        StateCause::PodTerminating => EventKind::PodTerminating,
        StateCause::PodGone => EventKind::PodGone,
        _ => return None,
    };
    // These entries come from the server, and a change by an operator has a client.
    let entry = entries
        .iter()
        .find(|entry| entry.event == event && entry.client.is_none())?;
    Some(entry.at)
}

impl ListDelivery {
    async fn read(request: &PageRequest, service: &str) -> ApiResult<ListDelivery> {
        let query = ListConsumers {
            id: service.to_owned(),
            size: Some(MAX_PAGE_SIZE),
            ..ListConsumers::default()
        };
        let consumers = request.call_quietly(&query).await?.consumers;
        let lists: Vec<ListState> = consumers.iter().filter_map(|consumer| consumer.list).collect();
        Ok(ListDelivery {
            current: lists.iter().filter(|list| **list == ListState::Current).count(),
            total: lists.len(),
        })
    }

    fn is_complete(&self) -> bool {
        self.current == self.total
    }
}

impl InstanceTemplate<'_> {
    fn is_draining(&self) -> bool {
        !self.details.drains.is_empty() && !self.details.drains.iter().any(|drain| drain.state.is_finished())
    }

    fn level(&self) -> Level {
        if self.is_draining() {
            Level::Info
        } else {
            level(self.details.process.state)
        }
    }

    fn state(&self) -> Sentence {
        if self.is_draining() {
            return self.request.say("instances-state-draining");
        }
        self.request.label("instances-state", self.details.process.state)
    }

    fn is_dubbo(&self) -> bool {
        self.service.kind == ServiceKind::Interface
    }

    fn introduction(&self) -> Sentence {
        let request = self.request;
        let process = &self.details.process;
        let address = Address::parse(&process.address);
        let host = &*address.host;
        let sentence = if self.is_dubbo() && !process.application.is_empty() {
            let application = request.link("/applications").segment(&process.application);
            request
                .say("instances-of-application")
                .markup("application", ui::link(application, &process.application))
        } else {
            request.say("instances-of-service").with("group", &self.service.group)
        };
        sentence
            .markup("service", service_link(&self.details.service))
            .markup("host", ui::link(request.link("/addresses").segment(host), host))
    }

    fn action(&self, name: &str) -> Link {
        link_of(self.details).segment(name)
    }

    fn drain_link(&self) -> Link {
        let review = self.request.link("/addresses/drain");
        review
            .with("address", &self.details.process.address)
            .with("next", link_of(self.details))
    }

    fn weight_rule_link(&self) -> Link {
        let form = self.request.link("/change").with("template", RuleTemplateKind::Weight);
        form.with("service", &self.details.service)
            .with("address", &self.details.process.address)
    }

    fn test_link(&self) -> Link {
        super::link(&self.details.service, "test").with("address", &self.details.process.address)
    }

    fn service_page(&self) -> Link {
        Link::service(&self.details.service)
    }

    /// `None` if it is the only instance.
    fn comparison(&self) -> Option<Link> {
        let own = &self.details.process.address;
        let others = self.shares.iter().filter(|share| share.address != *own);
        let start = self.service_page().segment("compare").with("address", own);
        let link = others
            .take(COMPARED_INSTANCES)
            .fold(start, |link, other| link.and("address", &other.address));
        (self.shares.len() > 1).then_some(link)
    }

    fn address_page(&self) -> Link {
        self.request.link("/addresses").segment(&self.details.process.address)
    }

    /// A parameter in the URL of a Dubbo provider cannot be overridden.
    fn can_be_enabled(&self) -> bool {
        let is_off_in_url = self.is_dubbo() && self.details.cause == Some(StateCause::DisabledByClient);
        !self.details.enabled && !is_off_in_url && self.details.process.site.is_none()
    }

    fn is_disabled_by_rule(&self) -> bool {
        self.details.cause == Some(StateCause::DisabledByRule)
    }

    fn fails_check(&self) -> bool {
        self.details.cause == Some(StateCause::FailedCheck)
    }

    /// A drain has its own card.
    fn cause(&self) -> Option<CauseNotice> {
        let cause = self.details.cause.filter(|cause| *cause != StateCause::Drained)?;
        Some(CauseNotice {
            level: level(self.details.process.state),
            heading: facts::cause_heading(self.request, self.details, cause),
            effect: self.request.label("instances-effect", cause),
            since: start_of(cause, self.entries),
        })
    }

    fn timeline(&self) -> Html {
        events::timeline_of_instance(self.request, self.entries)
    }

    fn drains(&self) -> Html {
        addresses::drain_cards(self.request, &self.details.drains, &link_of(self.details))
    }

    fn override_note(&self, entry: &MetadataEntry) -> Option<Sentence> {
        if !entry.overridden {
            return None;
        }
        Some(match &entry.registered {
            Some(value) => self.request.say("instances-overridden").with("value", value),
            None => self.request.say("instances-added-by-operator"),
        })
    }
}
