//! The configurations of a namespace, and the deleted ones.

use askama::Template;
use orana_api::configs::{ConfigActivity, ConfigList, ConfigListDetails, ConfigSummary, ListConfigs, ListenerCounts};

use super::{Choice, changes, type_name};
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResult};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "configs/list.html")]
struct ListTemplate<'a> {
    request: &'a PageRequest,
    list: &'a ConfigList,
    details: &'a ConfigListDetails,
    rows: Vec<ConfigRow<'a>>,
    filters: Vec<Filter>,
}

#[derive(Template)]
#[template(path = "configs/deleted.html")]
struct DeletedTemplate<'a> {
    request: &'a PageRequest,
    list: &'a ConfigList,
}

struct ConfigRow<'a> {
    config: &'a ConfigSummary,
    activity: &'a ConfigActivity,
}

/// A list of the values that a parameter can have.
struct Filter {
    name: &'static str,
    choices: Vec<Choice>,
}

impl Filter {
    fn new(request: &PageRequest, name: &'static str, values: &[String]) -> Filter {
        let choice = |value: &String| Choice {
            value: value.clone(),
            label: if name == "type" { type_name(value) } else { value }.to_owned(),
            is_chosen: request.value(name) == value,
        };
        Filter {
            name,
            choices: values.iter().map(choice).collect(),
        }
    }
}

impl ListTemplate<'_> {
    /// Whether the listeners of the rows are up to date.
    fn headline(&self) -> Sentence {
        let counts = || self.rows.iter().map(|row| &row.activity.listeners);
        let behind: usize = counts().map(|counts| counts.behind).sum();
        if behind > 0 {
            self.request.say("configs-headline-behind").count(behind)
        } else if self.rows.len() < self.list.page.total || counts().all(|counts| counts.total() == 0) {
            self.request.say("configs-headline-count").count(self.list.page.total)
        } else {
            self.request.say("configs-headline-current").count(self.list.page.total)
        }
    }

    fn listeners(&self, counts: &ListenerCounts) -> Html {
        let request = self.request;
        let (level, sentence) = if counts.total() == 0 {
            (Level::Idle, request.say("configs-listeners-none"))
        } else if counts.behind > 0 {
            (Level::Warn, request.say("configs-listeners-behind"))
        } else if counts.canary > 0 {
            (Level::Info, request.say("configs-listeners-canary"))
        } else {
            (Level::Ok, request.say("configs-listeners-current"))
        };
        let sentence = sentence.number("behind", counts.behind).number("canary", counts.canary);
        ui::state(level, sentence.count(counts.current))
    }
}

impl DeletedTemplate<'_> {
    /// The version before the deletion.
    fn restore_link(&self, config: &ConfigSummary) -> Link {
        let version = config.current.version.unwrap_or_default().saturating_sub(1);
        Link::config(&config.name).segment("restore").with("version", version)
    }
}

/// The newest change comes first, unless the user has chosen an order.
fn query(request: &PageRequest) -> ApiResult<ListConfigs> {
    Ok(ListConfigs {
        namespace: Some(request.namespace.clone()),
        group: request.text("group"),
        config_type: request.text("type"),
        application: request.text("application"),
        tag: request.text("tag"),
        q: request.text("q"),
        sort: request.text("sort").or_else(|| Some("-at".to_owned())),
        page: request.parsed("page")?,
        ..ListConfigs::default()
    })
}

pub(super) async fn show(request: &PageRequest) -> PageResult {
    let mut query = query(request)?;
    query.details = Some(true);
    let mut list = request.call(&query).await?;
    let details = list.details.take().unwrap_or_default();
    let rows = list.configs.iter().zip(&details.activity);
    let template = ListTemplate {
        request,
        list: &list,
        details: &details,
        rows: rows.map(|(config, activity)| ConfigRow { config, activity }).collect(),
        filters: vec![
            Filter::new(request, "group", &details.groups),
            Filter::new(request, "type", &details.types),
            Filter::new(request, "application", &details.applications),
            Filter::new(request, "tag", &details.tags),
        ],
    };
    Page::new(request.say("section-configs"), &template).show()
}

pub(super) async fn show_deleted(request: &PageRequest) -> PageResult {
    let mut query = query(request)?;
    query.deleted = Some(true);
    let list = request.call(&query).await?;
    Page::new(
        request.say("configs-deleted"),
        &DeletedTemplate { request, list: &list },
    )
    .show()
}
