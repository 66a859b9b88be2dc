//! What the function of a page returns: content for the frame, a review of a change, or another response.

use std::fmt::Display;

use askama::Template;
use askama::filters::HtmlSafe;
use axum::http::StatusCode;
use axum::response::Response;
use orana_api::{Problem, ProblemCode, message};

use crate::html::Html;
use crate::link::Link;
use crate::request::{ApiResult, PageRequest};
use crate::ui;

pub(crate) type PageResult = ApiResult<PageResponse>;

pub(crate) enum PageResponse {
    Page(Page),
    /// To a path of this server.
    Redirect(String),
    /// Markup without the frame, for a script.
    Fragment(Html),
    /// A download, or JSON for a script.
    Raw(Response),
}

/// The content of `<main>`.
pub(crate) struct Page {
    /// For the tab of the browser, and the last breadcrumb. It has no tags.
    pub(crate) title: Html,
    /// The breadcrumbs between the section and the title.
    pub(crate) parents: Vec<(Link, Html)>,
    pub(crate) body: Html,
    pub(crate) status: StatusCode,
    /// Whether the content has the height of the window.
    pub(crate) fills_window: bool,
}

/// The step before a change: what will happen, where, and a button to do it. With a script it is a dialog over the
/// previous page, which opens it with `data-dialog` on a link or a button; without, it is a page.
///
/// Its form posts to the URL of the request, and the main button sends `do=confirm`.
#[derive(Default)]
pub(crate) struct Review {
    /// Names the change. The namespace is shown beside it, unless `concerns_server` is set.
    pub(crate) title: Html,
    pub(crate) concerns_server: bool,
    pub(crate) subtitle: Html,
    /// Effect, warnings and fields.
    pub(crate) body: Html,
    /// A rejection of the change or of its dry run.
    pub(crate) problem: Option<Box<Problem>>,
    /// Whether the field `reason` follows the body.
    pub(crate) asks_reason: bool,
    /// A note or further buttons at the start of the footer.
    pub(crate) footer: Html,
    /// The label of the main button; `None` if the change is not possible.
    pub(crate) confirm: Option<Html>,
    pub(crate) is_destructive: bool,
    /// Where Cancel leads without a script.
    pub(crate) back: Link,
    pub(crate) width: ReviewWidth,
    /// Whether the body has a field for a file.
    pub(crate) uploads: bool,
    /// Whether the answer to the main button is a file.
    pub(crate) downloads: bool,
}

#[derive(Clone, Copy, Default)]
pub(crate) enum ReviewWidth {
    Narrow,
    #[default]
    Medium,
    Wide,
}

#[derive(Template)]
#[template(path = "frame/review.html")]
struct ReviewTemplate<'a> {
    request: &'a PageRequest,
    review: &'a Review,
}

impl PageResponse {
    pub(crate) fn redirect(target: impl Display) -> PageResult {
        Ok(PageResponse::Redirect(target.to_string()))
    }

    pub(crate) fn not_found() -> PageResult {
        Err(Problem::new(ProblemCode::NotFound, message!(NoSuchPage, "there is no such page")).into())
    }
}

impl Page {
    pub(crate) fn new(title: impl HtmlSafe, body: &impl Template) -> Page {
        Page {
            title: Html::keep(title),
            parents: Vec::new(),
            body: Html::of(body),
            status: StatusCode::OK,
            fills_window: false,
        }
    }

    /// Adds a breadcrumb.
    pub(crate) fn below(mut self, link: Link, title: impl HtmlSafe) -> Page {
        self.parents.push((link, Html::keep(title)));
        self
    }

    pub(crate) fn filling_window(mut self) -> Page {
        self.fills_window = true;
        self
    }

    /// Gives the page the status of a problem that it shows.
    pub(crate) fn failed(mut self, problem: Option<&Problem>) -> Page {
        if let Some(problem) = problem {
            self.status = status_of(problem);
        }
        self
    }

    pub(crate) fn show(self) -> PageResult {
        Ok(PageResponse::Page(self))
    }
}

impl Review {
    pub(crate) fn show(self, request: &PageRequest) -> PageResult {
        let template = ReviewTemplate { request, review: &self };
        Page::new(self.title.without_tags(), &template)
            .failed(self.problem.as_deref())
            .show()
    }
}

impl ReviewWidth {
    fn class(self) -> &'static str {
        match self {
            ReviewWidth::Narrow => "narrow",
            ReviewWidth::Medium => "medium",
            ReviewWidth::Wide => "wide",
        }
    }
}

pub(crate) fn status_of(problem: &Problem) -> StatusCode {
    StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}
