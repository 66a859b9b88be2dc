//! The clients that follow a configuration, and the text that each has.

use askama::Template;
use orana_api::configs::{ConfigListener, ListListeners};

use super::OpenConfig;
use crate::html::Html;
use crate::page::PageResult;
use crate::request::PageRequest;
use crate::ui::{self, Level, address_of, connection_host, connection_of};

pub(super) const MAX_ROWS: usize = 500;

#[derive(Template)]
#[template(path = "configs/listeners.html")]
struct ListenersTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    header: Html,
    listeners: Vec<ConfigListener>,
    hidden: usize,
    is_incomplete: bool,
}

impl OpenConfig<'_> {
    /// Which text a listener has.
    pub(super) fn state_of(&self, listener: &ConfigListener) -> Html {
        let request = self.request;
        match (&listener.tag, self.version) {
            _ if listener.rejection.is_some() => ui::state(Level::Warn, request.say("clients-state-rejected")),
            _ if !listener.current => ui::state(Level::Warn, request.say("configs-has-older")),
            _ if listener.canary => ui::state(Level::Info, request.say("configs-canary-text")),
            (Some(tag), _) => ui::state(Level::Info, request.say("configs-has-tag").with("tag", tag)),
            _ if self.content().is_empty() => ui::state(Level::Idle, request.say("configs-has-nothing")),
            (None, Some(version)) => ui::state(
                Level::Ok,
                request.say("configs-version-number").with("version", version),
            ),
            (None, None) => ui::state(Level::Ok, request.say("configs-has-present")),
        }
    }
}

pub(super) async fn show(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let list = request.call(&ListListeners { config: config.path() }).await?;
    let mut listeners = list.listeners;
    // Those that are behind must not be cut off.
    listeners.sort_by_key(|listener| listener.current);
    let hidden = listeners.len().saturating_sub(MAX_ROWS);
    listeners.truncate(MAX_ROWS);
    let template = ListenersTemplate {
        request,
        config,
        header: config.header("listeners", Html::default()),
        listeners,
        hidden,
        is_incomplete: list.incomplete,
    };
    config.page(&template).show()
}
