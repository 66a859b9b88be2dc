//! Configurations, of which rules are a part.
//!
//! ```text
//!  list.rs ─▶ content.rs ─▶ editor.rs ─▶ publish.rs: merge.rs, review ─▶ content.rs with the notice of the change
//!             tabs: listeners.rs, canary.rs, rollout.rs, history.rs└─▶ canary.rs: the same text for some listeners
//! ```

mod canary;
pub(crate) mod changes;
mod content;
mod deletion;
mod editor;
mod header;
mod history;
mod line_endings;
mod list;
mod listeners;
mod merge;
mod publish;
mod rollout;
pub(crate) mod rollouts;
pub(crate) mod transfer;

use std::borrow::Cow;

use axum::http::StatusCode;
use orana_api::configs::{Config, ConfigName, GetConfig, ListListeners};
use orana_api::rollouts::RolloutState;
use orana_core::NamespaceId;

use crate::link::Link;
use crate::page::{PageResponse, PageResult};
use crate::request::{ApiResult, PageRequest};

/// The types that Nacos knows, with their names.
const TYPES: [(&str, &str); 7] = [
    ("yaml", "YAML"),
    ("properties", "Properties"),
    ("json", "JSON"),
    ("xml", "XML"),
    ("toml", "TOML"),
    ("html", "HTML"),
    ("text", "Text"),
];

/// The configuration that a page is about.
struct OpenConfig<'a> {
    request: &'a PageRequest,
    name: ConfigName,
    /// `None` if it does not exist.
    stored: Option<Config>,
    /// The number of its latest version, which may be its deletion.
    version: Option<u64>,
}

/// An option of a list in a form.
struct Choice {
    value: String,
    label: String,
    is_chosen: bool,
}

fn type_name(format: &str) -> &str {
    let known = TYPES.iter().find(|(known, _)| *known == format);
    known.map_or(format, |(_, name)| name)
}

pub(super) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    let (name, rest) = match path {
        [] => return list::show(request).await,
        ["deleted"] => return list::show_deleted(request).await,
        ["new"] => return editor::ask_for_name(request).await,
        ["delete"] => return deletion::review_several(request).await,
        [namespace, group, data_id, rest @ ..] => {
            let name = ConfigName {
                namespace: NamespaceId::from_stored(namespace),
                group: (*group).to_owned(),
                data_id: (*data_id).to_owned(),
            };
            (name, rest)
        }
        _ => return PageResponse::not_found(),
    };
    let config = OpenConfig::read(request, name).await?;
    let uses_editor = match rest {
        ["edit"] => request.action() != "discard",
        ["check"] | ["publish", ..] | ["rollout", "start" | "publish"] => true,
        _ => false,
    };
    if uses_editor {
        config.check_editable()?;
    }
    match rest {
        [] => content::show(&config).await,
        ["edit"] => editor::show(&config).await,
        ["check"] => editor::check(&config).await,
        ["publish"] | ["publish", "now" | "staged"] => Box::pin(publish::review_edit(&config)).await,
        ["listeners"] => listeners::show(&config).await,
        ["history"] => history::show(&config).await,
        ["restore"] => history::review_restore(&config).await,
        ["delete"] => deletion::review_one(&config).await,
        ["rollout"] if config.has_manual_stage() || config.rollout_state().is_none() => canary::show(&config).await,
        ["rollout"] => rollout::show(&config).await,
        ["rollout", "audience"] if config.has_active_rollout() && !config.has_manual_stage() => {
            PageResponse::redirect(config.link_to("rollout"))
        }
        ["rollout", "audience"] => canary::show(&config).await,
        ["rollout", "start"] => canary::review_start(&config).await,
        ["rollout", "publish"] => Box::pin(publish::review_canary(&config)).await,
        ["rollout", "abort"] if config.has_manual_stage() => canary::review_abort(&config).await,
        ["rollout", action] => rollout::review_action(&config, action).await,
        _ => PageResponse::not_found(),
    }
}

impl<'a> OpenConfig<'a> {
    async fn read(request: &'a PageRequest, name: ConfigName) -> ApiResult<OpenConfig<'a>> {
        let config = name.clone();
        let stored = match request.call(&GetConfig { config: config.clone() }).await {
            Ok(stored) => Some(stored),
            Err(problem) if problem.status == StatusCode::NOT_FOUND => None,
            Err(problem) => return Err(problem),
        };
        let version = match &stored {
            Some(stored) => stored.summary.current.version,
            None => request.call_quietly(&ListListeners { config }).await?.latest.version,
        };
        Ok(OpenConfig {
            request,
            name,
            stored,
            version,
        })
    }

    fn path(&self) -> ConfigName {
        self.name.clone()
    }

    fn link(&self) -> Link {
        Link::config(&self.name)
    }

    fn rollout_state(&self) -> Option<RolloutState> {
        self.stored.as_ref()?.rollout
    }

    fn has_active_rollout(&self) -> bool {
        self.rollout_state().is_some_and(RolloutState::is_active)
    }

    fn has_manual_stage(&self) -> bool {
        self.release().is_some_and(|release| release.is_manual)
    }

    /// One of its other pages.
    fn link_to(&self, page: &str) -> Link {
        page.split('/').fold(self.link(), Link::segment)
    }

    /// Fails if the editor would corrupt the live content or that of the canary release.
    fn check_editable(&self) -> ApiResult<()> {
        if let Some(stored) = &self.stored {
            editor::editable_text(stored.content.as_utf8())?;
        }
        editor::editable_text(Some(self.canary_content().unwrap_or_default())).map(drop)
    }

    /// Empty if it does not exist. It is only exact if [`Self::check_editable`] succeeds.
    fn content(&self) -> Cow<'_, str> {
        self.stored
            .as_ref()
            .map(|stored| stored.content.display())
            .unwrap_or_default()
    }

    /// Empty if it does not exist.
    fn etag(&self) -> &str {
        self.stored.as_ref().map_or("", |stored| &stored.etag)
    }

    fn canary_content(&self) -> Option<&str> {
        self.stored.as_ref()?.canary_content.as_deref()
    }

    fn is_rule(&self) -> bool {
        orana_access::subject_of_key(&self.name.data_id) != self.name.data_id
    }

    /// The syntax of the present text, or the one that the key of a new configuration suggests.
    fn syntax(&self) -> &str {
        if let Some(stored) = &self.stored {
            return &stored.syntax;
        }
        match self.name.data_id.rsplit('.').next().unwrap_or_default() {
            ending if self.is_rule() || ending == "yml" => "yaml",
            ending if TYPES.iter().any(|(known, _)| *known == ending) => ending,
            _ => "text",
        }
    }
}
