//! The review of every change of configurations: its differences, who receives it, and its warnings.

use askama::Template;
use axum::http::StatusCode;
use orana_api::changes::{ChangeResult, ConfigWrite};
use orana_api::configs::{ConfigListener, ConfigName, ListListeners, VersionSummary};
use orana_api::{Endpoint, Message, MessageCode, Problem};

use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review};
use crate::pages::traffic::rules;
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};
use crate::words::Sentence;

/// Each one costs a question to all members.
pub(super) const MAX_SHOWN_WRITES: usize = 50;
const MAX_SHOWN_RECEIVERS: usize = 8;

/// The result of a dry run. The caller may add to it before it concludes.
#[derive(Default)]
pub(crate) struct Preview {
    /// Precedes the differences.
    pub(in crate::pages) preface: Html,
    pub(in crate::pages) differences: Vec<Html>,
    pub(in crate::pages) receivers: Vec<ConfigListener>,
    /// The change is only made if the user ticks this sentence.
    pub(in crate::pages) warning: Option<Sentence>,
    /// Set if the user has yet to see or to enter something. The main button then leads to this review again.
    pub(in crate::pages) is_preserved: bool,
    /// Set if the change would write nothing.
    pub(in crate::pages) is_empty: bool,
    /// The rejection of the dry run.
    pub(in crate::pages) problem: Option<Box<Problem>>,
    checks: Vec<Check>,
    /// The number of configurations that are neither shown nor counted.
    hidden_writes: usize,
    /// Whether a member did not name its listeners.
    lacks_receivers: bool,
    effect: Html,
    cuts_off_consumers: bool,
}

struct Check {
    level: Level,
    text: Html,
}

#[derive(Template)]
#[template(path = "configs/changes/preview.html")]
struct PreviewTemplate<'a> {
    request: &'a PageRequest,
    preview: &'a Preview,
    shown_receivers: &'a [ConfigListener],
    hidden_receivers: usize,
    /// The fields of the caller.
    fields: &'a Html,
}

#[derive(Template)]
#[template(
    source = r#"<div class="card"><header><b>{{ name.data_id }}</b><small>{{ name.group }}</small></header>{{ table }}</div>"#,
    ext = "html"
)]
struct NamedDifference<'a> {
    name: &'a ConfigName,
    table: Html,
}

impl Check {
    fn icon(&self) -> &'static str {
        match self.level {
            Level::Ok => "done",
            Level::Down => "block",
            Level::Warn => "alert",
            Level::Info | Level::Idle => "ring",
        }
    }
}

fn difference(request: &PageRequest, write: &ConfigWrite, latest: &VersionSummary, is_named: bool) -> Html {
    let old_title = match latest.version {
        _ if latest.bytes.unwrap_or_default() == 0 => request.say("changes-side-missing"),
        Some(version) => request.say("changes-side-live").with("version", version),
        None => request.say("changes-before"),
    };
    let new_title = if write.deleted {
        request.say("changes-side-deleted")
    } else {
        let version = latest.version.unwrap_or_default() + 1;
        request.say("changes-side-next").with("version", version)
    };
    if !is_named {
        return request.diff(&write.diff, old_title, new_title);
    }
    Html::of(&NamedDifference {
        name: &write.name,
        table: request.diff_table(&write.diff, old_title, new_title),
    })
}

impl Preview {
    /// `tried` is the answer to the dry run.
    pub(in crate::pages) async fn of(request: &PageRequest, tried: ApiResult<ChangeResult>) -> ApiResult<Preview> {
        let change = match tried {
            Ok(change) => change,
            Err(problem) => return Preview::rejected(problem),
        };
        let mut preview = Preview {
            is_empty: change.writes.is_empty(),
            hidden_writes: change.writes.len().saturating_sub(MAX_SHOWN_WRITES),
            ..Preview::default()
        };
        for write in change.writes.iter().take(MAX_SHOWN_WRITES) {
            let query = ListListeners {
                config: write.name.clone(),
            };
            let mut list = request.call_quietly(&query).await?;
            let is_named = change.writes.len() > 1 || request.path.starts_with("/changes");
            preview
                .differences
                .push(difference(request, write, &list.latest, is_named));
            // Clients are not told of other attributes. One client can listen to several of these texts.
            list.listeners.retain(|listener| {
                let is_known = preview.receivers.iter().any(|known| known.address == listener.address);
                !write.diff.is_empty() && listener.tag.is_none() && !is_known
            });
            preview.receivers.append(&mut list.listeners);
            preview.lacks_receivers |= list.incomplete;
        }
        if preview.lacks_receivers {
            preview.add_check(Level::Warn, request.say("configs-listeners-incomplete"));
        }
        preview.add_warnings(request, &change.validation_warnings);
        if let Some(effect) = &change.effect {
            preview.effect = rules::effect(request, effect);
            preview.cuts_off_consumers = effect.consumers.without_provider > 0;
        }
        Ok(preview)
    }

    /// Fails if the user has to log in.
    pub(in crate::pages) fn rejected(problem: Box<Problem>) -> ApiResult<Preview> {
        if problem.status == StatusCode::UNAUTHORIZED {
            return Err(problem);
        }
        Ok(Preview {
            problem: Some(problem),
            ..Preview::default()
        })
    }

    pub(in crate::pages) fn add_check(&mut self, level: Level, text: Sentence) {
        let text = text.html();
        self.checks.push(Check { level, text });
    }

    /// A text with an error in its syntax needs a tick.
    pub(in crate::pages) fn add_warnings(&mut self, request: &PageRequest, validation_warnings: &[Message]) {
        for warning in validation_warnings {
            let is_error = warning.code.is_content_error();
            if is_error {
                self.warning = Some(request.say("changes-accept-invalid"));
            } else if warning.code == MessageCode::NotUtf8 {
                self.warning
                    .get_or_insert_with(|| request.say("changes-accept-not-utf8"));
            } else if warning.code == MessageCode::RevisionInUse {
                self.warning = Some(request.say("changes-accept-revision-in-use"));
            }
            self.checks.push(Check {
                level: if is_error { Level::Down } else { Level::Warn },
                text: request.message(warning),
            });
        }
    }

    /// Browsers insist on the ticks, but a form can be sent without one.
    fn is_accepted(&self, request: &PageRequest) -> bool {
        let has_ticks = (self.warning.is_none() || request.flag("despite_warning"))
            && (!self.cuts_off_consumers || request.flag("accept"));
        request.is_confirmed() && has_ticks && !self.is_preserved
    }

    /// Makes the change if the user has confirmed it, and leads to `next`. Shows the review otherwise; its `body`
    /// follows the preview. `id_of` finds the id of the change in the response.
    pub(in crate::pages) async fn conclude<E: Endpoint>(
        mut self,
        request: &PageRequest,
        mut review: Review,
        change: &E,
        id_of: fn(E::Response) -> Option<String>,
        next: &str,
    ) -> PageResult {
        if let Some(problem) = self.problem.take() {
            review.problem = Some(problem);
            review.confirm = None;
            return review.show(request);
        }
        if self.is_accepted(request) {
            match request.call(change).await.map(id_of) {
                Ok(Some(id)) => {
                    let separator = if next.contains('?') { '&' } else { '?' };
                    return PageResponse::redirect(format!("{next}{separator}change={id}"));
                }
                Ok(None) => return PageResponse::redirect(next),
                Err(problem) => review.problem = Preview::rejected(problem)?.problem,
            }
        } else {
            request.record(change);
        }
        if self.is_empty || !request.is_operator() {
            review.confirm = None;
        }
        review.asks_reason = review.confirm.is_some();
        let (shown_receivers, hidden) = self.receivers.split_at(self.receivers.len().min(MAX_SHOWN_RECEIVERS));
        review.body = Html::of(&PreviewTemplate {
            request,
            preview: &self,
            shown_receivers,
            hidden_receivers: hidden.len(),
            fields: &review.body,
        });
        review.show(request)
    }
}
