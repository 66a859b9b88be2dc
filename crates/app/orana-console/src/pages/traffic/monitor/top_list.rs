//! A top list of calls. Each row narrows the page to its calls.

use askama::Template;
use orana_api::Side;
use orana_api::monitor::{Grouping, ListTop, TopList, TopRow};

use super::call_cells;
use crate::html::Html;
use crate::link::Link;
use crate::request::{ApiResult, PageRequest};
use crate::ui;
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "traffic/monitor/top_list.html")]
struct TopListTemplate<'a> {
    request: &'a PageRequest,
    title: Sentence,
    query: &'a ListTop,
    list: &'a TopList,
}

/// A card with the rows of `query`; empty if there are none.
pub(super) async fn card(request: &PageRequest, title: Sentence, query: &ListTop) -> ApiResult<Html> {
    let list = request.call(query).await?;
    if list.page.total == 0 {
        return Ok(Html::default());
    }
    Ok(Html::of(&TopListTemplate {
        request,
        title,
        query,
        list: &list,
    }))
}

/// `INTERFACE:VERSION:GROUP` without the package and without empty parts.
pub(super) fn short_service(name: &str) -> String {
    let mut parts = name.split(':').filter(|part| !part.is_empty());
    let interface = parts.next().unwrap_or_default();
    let class = interface.rsplit('.').next().unwrap_or(interface);
    parts.fold(class.to_owned(), |name, part| format!("{name}:{part}"))
}

impl TopListTemplate<'_> {
    fn grouping(&self) -> Grouping {
        self.query.by.unwrap_or_default()
    }

    /// The name of a row, and the smaller text beside it.
    fn names(&self, row: &TopRow) -> (String, String) {
        let service = row.service.as_deref().unwrap_or_default();
        match self.grouping() {
            Grouping::Method => (row.method.clone().unwrap_or_default(), short_service(service)),
            Grouping::CallerAndService => (row.application.clone().unwrap_or_default(), short_service(service)),
            Grouping::Service => (ui::service_name(service).to_owned(), String::new()),
            Grouping::Application | Grouping::Host => (row.name.clone(), String::new()),
        }
    }

    fn name(&self, row: &TopRow) -> Html {
        match self.names(row) {
            (name, _) if name.is_empty() => self.request.say("applications-unnamed").html(),
            (name, _) => ui::link(self.narrowing_link(row), name),
        }
    }

    fn note(&self, row: &TopRow) -> String {
        let (_, note) = self.names(row);
        note
    }

    fn narrowing_link(&self, row: &TopRow) -> Link {
        let side = self.query.side.as_ref().map(Side::to_string).unwrap_or_default();
        let here = self.request.here().with("page", "").with("by", "").with("side", side);
        let service = row.service.as_deref().unwrap_or_default();
        let method = row.method.as_deref().unwrap_or_default();
        let application = row.application.as_deref().unwrap_or_default();
        match self.grouping() {
            Grouping::Method => here.with("service", service).with("method", method),
            Grouping::CallerAndService => here.with("application", application).with("service", service),
            Grouping::Host => here.with("host", &row.name),
            Grouping::Application => here.with("application", application),
            Grouping::Service => here.with("service", service),
        }
    }

    /// The calls of a row compared with the busiest one, from 0 to 1.
    fn load(&self, row: &TopRow) -> f64 {
        let most = self
            .list
            .rows
            .iter()
            .filter_map(|row| row.calls.calls)
            .max()
            .unwrap_or(1);
        row.calls.calls.unwrap_or_default() as f64 / most.max(1) as f64
    }

    fn cells(&self, row: &TopRow) -> Html {
        call_cells(self.request, &row.calls)
    }
}
