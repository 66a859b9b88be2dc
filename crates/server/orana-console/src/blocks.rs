//! The parts from which all pages are built. Only the templates write markup, and they escape every text.

use askama::Template;
use axum::http::StatusCode;
use orana_api::Problem;

use crate::cells::{InlineItem, shorten, text};
use crate::charts::ChartGroup;
use crate::forms::PageForm;
use crate::request::{ApiResult, PageRequest, url};
use crate::tables::DataTable;

/// A name in the API and its label.
pub(crate) type FieldLabel = (&'static str, &'static str);

#[derive(Template)]
#[template(path = "block.html", whitespace = "minimize")]
pub(crate) enum PageBlock {
    Heading(String),
    Line(Vec<InlineItem>),
    /// A box with a level: `ok`, `warn`, `down` or `idle`.
    Notice(&'static str, Vec<InlineItem>),
    /// Label, value and link of each large number.
    Figures(Vec<(&'static str, String, &'static str)>),
    /// The name of the group, then link and label of each tab, and whether it is open.
    Tabs(&'static str, Vec<(String, &'static str, bool)>),
    /// Each step, and whether it is reached.
    Steps(Vec<(String, bool)>),
    Table(Box<DataTable>),
    Form(PageForm),
    Charts(ChartGroup),
    /// A text, and the label of the button that copies it.
    Code(String, &'static str),
    Diff(String),
    /// A layout class and its content: `card`, `columns` or `graph`.
    Group(&'static str, Vec<PageBlock>),
    /// A summary that opens its content.
    Folded(String, Vec<PageBlock>),
    /// Content that the browser replaces when it changes: an id, and whether it changes without a write.
    Live(&'static str, bool, Vec<PageBlock>),
}

/// The content of a page, or the place to which the browser continues.
#[derive(Default)]
pub(crate) struct PageContent {
    pub(crate) status: StatusCode,
    pub(crate) title: String,
    pub(crate) summary: Vec<InlineItem>,
    pub(crate) actions: Vec<InlineItem>,
    pub(crate) blocks: Vec<PageBlock>,
    pub(crate) redirect: Option<String>,
}

pub(crate) type PageResult = ApiResult<PageContent>;

impl PageContent {
    pub(crate) fn new(title: &str) -> PageContent {
        PageContent {
            title: title.to_owned(),
            ..PageContent::default()
        }
    }

    pub(crate) fn redirect(target: impl Into<String>) -> PageResult {
        Ok(PageContent {
            redirect: Some(target.into()),
            ..PageContent::default()
        })
    }

    pub(crate) fn add(&mut self, block: impl Into<PageBlock>) {
        self.blocks.push(block.into());
    }

    pub(crate) fn heading(&mut self, title: &str) {
        self.add(PageBlock::Heading(title.to_owned()));
    }

    /// Shows why an action has failed, above the form that still has its values.
    pub(crate) fn fail(&mut self, problem: &Problem) {
        self.status = status_of(problem);
        self.add(notice("down", &shorten(&problem.detail)));
    }

    /// Adds tabs and returns the name of the open one.
    pub(crate) fn tabs(&mut self, request: &PageRequest<'_>, tabs: &[FieldLabel]) -> &'static str {
        let open = tabs
            .iter()
            .find(|(name, _)| *name == request.value("tab"))
            .or(tabs.first())
            .map_or("", |(name, _)| name);
        // The namespace of the URL limits all tabs of an application.
        let namespace = if request.path.starts_with("/applications/") {
            request.value("namespace")
        } else {
            ""
        };
        let target = |tab| url(request.path, &[("tab", tab), ("namespace", namespace)]);
        let links = tabs.iter().map(|&(name, label)| (target(name), label, name == open));
        self.add(PageBlock::Tabs(request.words.sections, links.collect()));
        open
    }
}

pub(crate) fn notice(level: &'static str, message: &str) -> PageBlock {
    PageBlock::Notice(level, vec![text(message)])
}

pub(crate) fn status_of(problem: &Problem) -> StatusCode {
    StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}
