//! Everything on one host or address, in all namespaces: its drains, its registrations and its event log.

use askama::Template;
use orana_api::Side;
use orana_api::applications::{AddressDetails, AddressRegistration, GetAddress};
use orana_api::events::{EventEntry, EventList, ListEvents};
use orana_api::processes::InstanceState;
use orana_api::site_drains::WHOLE_SITE;
use orana_core::Address;

use super::{events, instances};
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult};
use crate::pages::deployments::{drain, site_drain, undrain};
use crate::request::PageRequest;
use crate::ui::{self, Level};

pub(crate) use crate::pages::deployments::drain_progress::drain_cards;

#[derive(Template)]
#[template(path = "diagnostics/addresses/address.html")]
struct AddressTemplate<'a> {
    request: &'a PageRequest,
    found: &'a AddressDetails,
    events: &'a EventList,
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    match *path {
        ["drain"] => drain::review(request).await,
        ["undrain"] => undrain::review(request).await,
        ["drain-site", name] => site_drain::review(request, name).await,
        [WHOLE_SITE] => site_drain::show(request).await,
        [address] => show(request, address).await,
        _ => PageResponse::not_found(),
    }
}

/// The addresses of a review, each once.
pub(crate) fn chosen_addresses(request: &PageRequest) -> Vec<String> {
    let mut addresses = request.list("address").unwrap_or_default().0;
    addresses.sort_unstable();
    addresses.dedup();
    addresses
}

/// Where a review leads back to: the parameter `next` if it is a path of this server, or else the first address.
pub(crate) fn next_page(request: &PageRequest, addresses: &[String]) -> Link {
    let next = request.value("next");
    let is_plain = next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if next.starts_with('/') && !next.starts_with("//") && is_plain {
        return Link::new(next);
    }
    match addresses.first() {
        Some(address) => request.link("/addresses").segment(address),
        None => request.link("/services"),
    }
}

/// `address` can be the id of a drain, which ends with a namespace.
async fn show(request: &PageRequest, address: &str) -> PageResult {
    let query = GetAddress {
        host: address.split('@').next().unwrap_or(address).to_owned(),
        sort: request.text("sort"),
        page: request.parsed("page")?,
        ..GetAddress::default()
    };
    let found = request.call(&query).await?;
    let query = ListEvents {
        subject: Some(found.address.clone()),
        to: request.parsed("to")?,
        ..ListEvents::default()
    };
    let events = request.call(&query).await?;
    let template = AddressTemplate {
        request,
        found: &found,
        events: &events,
    };
    Page::new(Html::text(&found.address), &template).show()
}

impl AddressTemplate<'_> {
    fn own_link(&self) -> Link {
        self.request.link("/addresses").segment(&self.found.address)
    }

    /// The review opens in the present namespace if the address is serving there, and else in one where it does.
    fn drain_link(&self) -> Option<Link> {
        let rows = self.found.registrations.iter();
        let listed =
            rows.filter(|row| row.process.side == Side::Provider && row.process.state != InstanceState::Drained);
        let row = listed.min_by_key(|row| row.namespace != self.request.namespace)?;
        let review = Link::new("/addresses/drain").with("address", &self.found.address);
        self.request
            .may_operate()
            .then(|| review.with("next", self.own_link()).in_namespace(&row.namespace))
    }

    fn host(&self) -> String {
        Address::parse(&self.found.address).host.into_owned()
    }

    /// `None` if this is the page of a host.
    fn host_link(&self) -> Option<Link> {
        (self.host() != self.found.address).then(|| self.request.link("/addresses").segment(self.host()))
    }

    fn clients_link(&self) -> Link {
        self.request.link("/clients").with("q", self.host())
    }

    fn calls_link(&self) -> Link {
        self.request.link("/monitor").with("host", &self.found.address)
    }

    fn drains(&self) -> Html {
        drain_cards(self.request, &self.found.drains, &self.own_link())
    }

    /// How the last registration went, if none is left.
    fn departure(&self) -> Option<&EventEntry> {
        let is_newest = self.request.value("to").is_empty();
        self.events
            .entries
            .first()
            .filter(|_| self.found.page.total == 0 && is_newest)
    }

    fn level(&self, entry: &EventEntry) -> Level {
        events::level(entry.event)
    }

    fn service(&self, row: &AddressRegistration) -> Html {
        instances::service_link(&row.service)
    }

    fn state(&self, row: &AddressRegistration) -> Html {
        instances::state(self.request, &row.process)
    }

    fn instance(&self, row: &AddressRegistration) -> Html {
        let address = &row.process.address;
        match row.process.side {
            Side::Provider => ui::link(instances::link(&row.service, address), address),
            Side::Consumer => Html::text(address),
        }
    }

    fn application(&self, row: &AddressRegistration) -> Html {
        let name = &row.process.application;
        if name.is_empty() {
            return Html::default();
        }
        ui::link(
            Link::new("/applications").segment(name).in_namespace(&row.namespace),
            name,
        )
    }

    fn timeline(&self) -> Html {
        events::timeline(self.request, &self.events.entries)
    }

    fn earlier(&self) -> Option<Link> {
        events::earlier(self.request, self.events)
    }
}
