//! The frame around each page: navigation, the namespace switch, breadcrumbs, search and the account.

use askama::Template;
use orana_api::Problem;
use orana_core::Revision;

use crate::html::Html;
use crate::link::Link;
use crate::page::Page;
use crate::pages::configs::changes;
use crate::pages::{Section, shown_subject};
use crate::request::PageRequest;
use crate::words::Language;
use crate::{assets, ui};

#[derive(Template)]
#[template(path = "frame/frame.html")]
struct FrameTemplate<'a> {
    request: &'a PageRequest,
    page: &'a Page,
    section: Section,
    assets: &'a str,
    theme: &'a str,
    /// Confirms the change that has led to this page.
    change_notice: Html,
    /// The revision of the data; `None` if the page cannot be loaded again.
    revision: Option<Revision>,
    /// The topic of `/v1/events` that reports changes of the data.
    topic: String,
    commands: Vec<String>,
}

#[derive(Template)]
#[template(path = "frame/error.html")]
struct ErrorTemplate<'a> {
    request: &'a PageRequest,
    problem: &'a Problem,
}

impl FrameTemplate<'_> {
    /// The login has no navigation.
    fn has_navigation(&self) -> bool {
        self.request.session.role.is_some() && self.section != Section::Login
    }

    /// The start of this section in another namespace. The object of this page need not exist there.
    fn switch_link(&self, namespace: &str) -> Link {
        Link::new(self.section.path()).in_namespace(namespace)
    }

    fn is_start_of_section(&self) -> bool {
        self.request.path == self.section.path() || self.section.icon().is_empty()
    }
}

pub(crate) async fn surround(request: &PageRequest, page: &Page, theme: &str) -> Html {
    let can_reload = request.session.role.is_some() && request.form.0.is_empty() && page.status.is_success();
    let change_notice = changes::notice(request).await;
    let commands = std::mem::take(&mut request.calls().commands);
    Html::of(&FrameTemplate {
        request,
        page,
        section: Section::of(&request.path).unwrap_or(Section::Search),
        assets: &assets::DIRECTORY,
        theme,
        change_notice,
        revision: can_reload.then_some(request.context.revision),
        topic: shown_subject(request).to_string(),
        commands,
    })
}

pub(crate) fn error_page(request: &PageRequest, problem: &Problem) -> Page {
    let title = request.label("error", problem.code);
    Page::new(title, &ErrorTemplate { request, problem }).failed(Some(problem))
}
