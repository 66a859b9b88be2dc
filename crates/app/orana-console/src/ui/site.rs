//! The name of a site beside an instance that is registered there.

use askama::Template;

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui;

#[derive(Template)]
#[template(path = "ui/site.html")]
struct SiteTemplate<'a> {
    request: &'a PageRequest,
    name: &'a str,
}

impl PageRequest {
    pub(crate) fn site_badge(&self, name: &str) -> Html {
        Html::of(&SiteTemplate { request: self, name })
    }
}
