//! The rules of a namespace.

use askama::Template;
use orana_api::configs::ListRules;
use orana_api::services::{ListServices, ServiceFilter};

use super::{RuleContext, rule_rows};
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResult};
use crate::request::PageRequest;
use crate::ui;

#[derive(Template)]
#[template(path = "traffic/rules/list.html")]
struct ListTemplate<'a> {
    request: &'a PageRequest,
    headline: Html,
    rows: Html,
    pager: Html,
    new_text: Link,
}

pub(super) async fn show(request: &PageRequest) -> PageResult {
    let query = ListRules {
        namespace: Some(request.namespace.clone()),
        service: request.text("service"),
        application: request.text("application"),
        q: request.text("q"),
        page: request.parsed("page")?,
        ..ListRules::default()
    };
    let list = request.call(&query).await?;
    let blocked = ListServices {
        namespace: query.namespace,
        state: Some(ServiceFilter::Blocked),
        ..ListServices::default()
    };
    let blocked = request.call_quietly(&blocked).await?;
    let headline = match blocked.page.total {
        0 => request.say("rules-headline").count(list.page.total),
        count => request.say("rules-headline-blocked").count(count),
    };
    let context = RuleContext {
        services: &blocked.services,
        traffic: None,
    };
    let template = ListTemplate {
        request,
        headline: headline.html(),
        rows: rule_rows(request, &list.rules, context),
        pager: request.pager(&list.page),
        new_text: request.link("/configs/new").with("group", "dubbo"),
    };
    Page::new(request.say("section-rules"), &template).show()
}
