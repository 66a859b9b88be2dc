//! What the pages of one configuration share: its name, the sentence about its state, its menu and its tabs.

use askama::Template;
use orana_api::configs::ListenerCounts;

use super::{OpenConfig, changes};
use crate::html::Html;
use crate::link::Link;
use crate::page::Page;
use crate::request::PageRequest;
use crate::ui;
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "configs/header.html")]
struct HeaderTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    /// The last segment of the path of the page; empty for the content.
    tab: &'a str,
    /// Replace the button "Edit".
    actions: Html,
}

impl HeaderTemplate<'_> {
    fn is_at(&self, tab: &str) -> bool {
        self.tab == tab
    }

    /// A page that exports, clones or compares this configuration.
    fn transfer(&self, path: &str) -> Link {
        let name = &self.config.name;
        let link = self.request.link(path);
        link.with("config", format!("{}/{}", name.group, name.data_id))
    }

    fn publication(&self) -> Sentence {
        let request = self.request;
        let Some(stored) = &self.config.stored else {
            return match self.config.version {
                Some(_) => request.say("configs-is-deleted"),
                None => request.say("configs-is-new").with("group", &self.config.name.group),
            };
        };
        let current = &stored.summary.current;
        match (current.version, current.at) {
            _ if stored.content.is_empty() => request.say("message-config-only-canary"),
            (Some(version), Some(at)) => request
                .say("configs-published")
                .with("version", version)
                .with("user", changes::author(&current.user, &current.client))
                .markup("time", ui::time(at)),
            _ => request.say("configs-published-earlier"),
        }
    }

    fn delivery(&self) -> Option<Sentence> {
        let request = self.request;
        let counts = ListenerCounts::of(&self.config.stored.as_ref()?.listeners);
        Some(if counts.total() == 0 {
            request.say("configs-nobody-listens")
        } else if counts.behind > 0 {
            let sentence = request.say("configs-some-behind").number("all", counts.total());
            sentence.count(counts.behind)
        } else if counts.canary > 0 {
            let sentence = request.say("configs-some-canary").number("all", counts.total());
            sentence.count(counts.canary)
        } else {
            request.say("configs-all-have-it").count(counts.current)
        })
    }

    /// Listeners catch up without a further change of the state.
    fn is_settling(&self) -> bool {
        let mut listeners = self.config.stored.iter().flat_map(|stored| &stored.listeners);
        listeners.any(|listener| !listener.current)
    }
}

impl OpenConfig<'_> {
    /// `actions` may be empty.
    pub(super) fn header(&self, tab: &str, actions: Html) -> Html {
        Html::of(&HeaderTemplate {
            request: self.request,
            config: self,
            tab,
            actions,
        })
    }

    pub(super) fn page(&self, body: &impl Template) -> Page {
        let page = Page::new(Html::text(&self.name.data_id), body);
        if self.is_rule() {
            return page.below(self.request.link("/rules"), self.request.say("section-rules"));
        }
        page
    }

    /// The title of the present text in a difference.
    pub(super) fn live_title(&self) -> Sentence {
        match self.version {
            _ if self.content().is_empty() => self.request.say("changes-side-missing"),
            Some(version) => self.request.say("changes-side-live").with("version", version),
            None => self.request.say("changes-before"),
        }
    }
}
