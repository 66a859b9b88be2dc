//! The review that ends drains: the one in the parameter `drain`, or all that hide the given addresses in the present
//! namespace.

use askama::Template;
use orana_api::applications::GetAddress;
use orana_api::drains::{Drain, EndDrain, GetDrain};
use orana_api::site_drains::WHOLE_SITE;
use orana_api::{Problem, message};
use orana_core::NamespaceId;

use super::drain_progress::{origin, scope};
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::pages::diagnostics::addresses::{chosen_addresses, next_page};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, drained_name};
use crate::words::Sentence;

const MAX_ADDRESSES: usize = 100;

#[derive(Template)]
#[template(path = "deployments/undrain.html")]
struct UndrainTemplate<'a> {
    request: &'a PageRequest,
    addresses: &'a [String],
    drains: &'a [Drain],
}

async fn find_drains(request: &PageRequest, addresses: &[String]) -> ApiResult<Vec<Drain>> {
    let whole_site = addresses.iter().find(|address| *address == WHOLE_SITE);
    if let Some(address) = request.text("drain").or(whole_site.cloned()) {
        let query = GetDrain {
            address,
            ..GetDrain::default()
        };
        return Ok(vec![request.call_quietly(&query).await?.drain]);
    }
    if !(1..=MAX_ADDRESSES).contains(&addresses.len()) {
        let cause = message!(DrainAddresses, "select 1 to {limit} addresses", limit = MAX_ADDRESSES);
        return Err(Problem::invalid("address", cause).into());
    }
    let mut drains = Vec::new();
    for address in addresses {
        let (host, namespace) = address.split_once('@').unwrap_or((address, &request.namespace));
        let query = GetAddress {
            host: host.to_owned(),
            namespace: Some(NamespaceId::from_stored(namespace)),
            size: Some(1),
            ..GetAddress::default()
        };
        let found = request.call_quietly(&query).await?;
        drains.extend(found.drains.into_iter().map(|status| status.drain));
    }
    drains.sort_by(|one, other| one.id.cmp(&other.id));
    drains.dedup_by(|one, other| one.id == other.id);
    // The return of an address must not end the maintenance of its site on the side.
    if drains.len() > 1 {
        drains.retain(|drain| drain.whole_site.is_none());
    }
    Ok(drains)
}

async fn end(request: &PageRequest, drains: &[Drain]) -> ApiResult<()> {
    for drain in drains {
        let end = EndDrain {
            address: drain.id.clone(),
            namespace: None,
            reason: request.text("reason"),
        };
        request.call(&end).await?;
    }
    Ok(())
}

pub(crate) async fn review(request: &PageRequest) -> PageResult {
    let addresses = chosen_addresses(request);
    let drains = find_drains(request, &addresses).await?;
    let drained: Vec<String> = drains.iter().map(|drain| drain.address.clone()).collect();
    let back = next_page(request, if addresses.is_empty() { &drained } else { &addresses });
    let mut problem = None;
    if request.is_confirmed() {
        match end(request, &drains).await {
            Ok(()) => return PageResponse::redirect(back),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let title = match &drained[..] {
        [] => request.say("drains-bring-back"),
        [address] => request
            .say("drains-end-title")
            .markup("address", drained_name(request, address)),
        _ => request.say("drains-end-title-many").count(drained.len()),
    };
    let body = UndrainTemplate {
        request,
        addresses: &addresses,
        drains: &drains,
    };
    Review {
        title: title.html(),
        body: Html::of(&body),
        problem,
        asks_reason: !drains.is_empty(),
        confirm: (!drains.is_empty()).then(|| request.say("drains-bring-back").html()),
        back,
        width: ReviewWidth::Narrow,
        ..Review::default()
    }
    .show(request)
}

impl UndrainTemplate<'_> {
    fn scope(&self, drain: &Drain) -> Sentence {
        scope(self.request, drain)
    }

    fn origin(&self, drain: &Drain) -> Sentence {
        origin(self.request, drain)
    }
}
