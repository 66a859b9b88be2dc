//! The parameters in which some instances of a service differ.

use askama::Template;
use orana_api::services::{CompareInstances, Comparison};

use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResult};
use crate::request::PageRequest;
use crate::ui::short_name;

#[derive(Template)]
#[template(path = "diagnostics/services/comparison.html")]
struct ComparisonTemplate<'a> {
    request: &'a PageRequest,
    id: &'a str,
    comparison: Comparison,
}

impl ComparisonTemplate<'_> {
    fn instance_page(&self, address: &str) -> Link {
        self.request.link("/instances").segment(self.id).segment(address)
    }
}

pub(super) async fn show(request: &PageRequest, id: &str) -> PageResult {
    let query = CompareInstances {
        id: id.to_owned(),
        namespace: Some(request.namespace.clone()),
        group: None,
        addresses: request.values("address").join(","),
    };
    let comparison = request.call(&query).await?;
    let template = ComparisonTemplate {
        request,
        id,
        comparison,
    };
    let service = request.link("/services").segment(id);
    let page = Page::new(request.say("services-compare-title"), &template);
    page.below(service, Html::text(short_name(id))).show()
}
