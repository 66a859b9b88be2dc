//! The editor of a configuration, with its draft, its dry run and its gray release.

use orana_api::changes::ChangeResult;
use orana_api::configs::{
    Config, ConfigPath, DeleteConfig, DeleteDraft, Draft, EndGrayRelease, GetDraft, GetVersion, PutConfig, PutDraft,
    StartGrayRelease,
};
use orana_api::{Problem, Protocol};

use super::changes;
use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, path_of, text, time};
use crate::request::{ApiResult, PageRequest, url};
use crate::words::fill;

pub(super) struct Editor<'a> {
    pub(super) request: &'a PageRequest<'a>,
    pub(super) path: &'a ConfigPath,
    /// `None` for a new configuration.
    pub(super) stored: Option<&'a Config>,
    /// The user types it to confirm a change that leaves consumers without a provider.
    pub(super) subject: &'a str,
}

/// What the form shows.
#[derive(Default)]
struct EditorState {
    text: String,
    /// The tag of the version on which the edit is based; empty for a new configuration.
    etag: String,
    /// Whether the user has another draft, which the browser must not overwrite unasked.
    has_unopened_draft: bool,
    /// The line of the first error, from 1.
    error_line: Option<u32>,
    tried: Option<ChangeResult>,
}

/// What follows an action.
enum Outcome {
    /// The browser continues at this page.
    Redirect(String),
    /// The editor shows the effect of a change that was not made.
    Tried(Box<ChangeResult>),
}

impl Editor<'_> {
    pub(super) async fn show(&self, mut page: PageContent) -> PageResult {
        let request = self.request;
        let drafts = request
            .call(&GetDraft {
                config: self.path.clone(),
            })
            .await?;
        for name in &drafts.editors {
            page.summary
                .push(InlineItem::State("warn", fill(request.words.is_editing, &[name])));
        }
        let mut state = if request.form.contains_key("text") {
            self.read_form()
        } else {
            self.open(&mut page, drafts.draft).await?
        };
        if !request.action().is_empty() {
            match self.act(&state.text).await {
                Ok(Outcome::Redirect(target)) => return PageContent::redirect(target),
                Ok(Outcome::Tried(change)) => state.tried = Some(*change),
                Err(problem) => self.show_problem(&mut page, &mut state, &problem),
            }
        }
        page.blocks.extend(self.gray_notice());
        page.add(self.form(&state));
        Ok(page)
    }

    fn read_form(&self) -> EditorState {
        EditorState {
            // Browsers send each line end as CR LF.
            text: self.request.value("text").replace("\r\n", "\n"),
            etag: self.request.value("etag").to_owned(),
            has_unopened_draft: self.request.flag("unopened_draft"),
            ..EditorState::default()
        }
    }

    /// Starts with the present version, or with the draft or the version that `restore` names.
    async fn open(&self, page: &mut PageContent, draft: Option<Draft>) -> ApiResult<EditorState> {
        let request = self.request;
        let mut state = EditorState::default();
        if let Some(stored) = self.stored {
            state.text.clone_from(&stored.text);
            state.etag.clone_from(&stored.etag);
            page.blocks
                .extend(stored.warnings.iter().map(|warning| notice("warn", warning)));
        }
        if let Some(draft) = draft {
            page.add(self.offer_draft(&draft));
            if request.value("restore") == "draft" {
                state.text = draft.text;
                state.etag = draft.based_on.unwrap_or_default();
            } else {
                state.has_unopened_draft = true;
            }
        }
        if let Ok(number) = request.value("restore").parse() {
            state.text = request
                .call(&GetVersion {
                    config: self.path.clone(),
                    number,
                })
                .await?
                .text;
            let trial = PutConfig {
                config: self.path.clone(),
                text: state.text.clone(),
                dry_run: true,
                ..PutConfig::default()
            };
            state.tried = Some(request.call(&trial).await?.change);
        }
        Ok(state)
    }

    async fn act(&self, text: &str) -> ApiResult<Outcome> {
        let request = self.request;
        let config = self.path.clone();
        let text = text.to_owned();
        let etag = request.text("etag");
        let reason = request.text("reason");
        let revert_after = request.parsed("revert_after")?;
        match (request.action(), request.text("gray")) {
            ("save_draft", _) => {
                request
                    .call(&PutDraft {
                        config,
                        text,
                        based_on: etag,
                    })
                    .await?;
                return Ok(Outcome::Redirect(url(request.path, &[("restore", "draft")])));
            }
            ("discard_draft", _) => {
                request.call(&DeleteDraft { config }).await?;
            }
            ("end_gray", _) => {
                request.call(&EndGrayRelease { config, reason }).await?;
            }
            ("publish", Some(addresses)) => {
                request
                    .call(&StartGrayRelease {
                        config,
                        text,
                        addresses,
                        reason,
                    })
                    .await?;
            }
            ("remove", _) => {
                let removal = DeleteConfig {
                    config,
                    if_match: etag,
                    dry_run: false,
                    revert_after,
                    reason,
                };
                return Ok(request.call(&removal).await?.into());
            }
            _ => {
                let write = PutConfig {
                    config,
                    text,
                    if_none_match: etag.is_none().then(|| "*".to_owned()),
                    if_match: etag,
                    revert_after,
                    reason,
                    ..PutConfig::default()
                };
                return Ok(changes::submit(request, &write, self.subject).await?.into());
            }
        }
        Ok(Outcome::Redirect(request.path.to_owned()))
    }

    fn show_problem(&self, page: &mut PageContent, state: &mut EditorState, problem: &Problem) {
        page.fail(problem);
        state.error_line = problem.errors.first().map(|error| error.line);
        if let Some(diff) = &problem.diff {
            let advice = PageBlock::Line(vec![text(self.request.words.conflict)]);
            page.add(PageBlock::Group("card", vec![advice, PageBlock::Diff(diff.clone())]));
            // The user has now seen the other version, so the next attempt may replace it.
            let current = problem.current.as_ref();
            state.etag = current.and_then(|current| current.etag.clone()).unwrap_or_default();
        }
    }

    fn offer_draft(&self, draft: &Draft) -> PageBlock {
        let PageRequest { words, path, .. } = *self.request;
        let line = vec![
            text(words.own_draft),
            time(draft.at),
            InlineItem::Action(url(path, &[("restore", "draft")]), words.open_draft, ""),
            InlineItem::Post(path.into(), "discard_draft", words.discard_draft),
        ];
        PageBlock::Notice("idle", line)
    }

    fn gray_notice(&self) -> Option<PageBlock> {
        let PageRequest { words, path, .. } = *self.request;
        let addresses = self.stored?.gray_addresses.as_ref()?;
        let end = InlineItem::Post(path.into(), "end_gray", words.undo);
        Some(PageBlock::Notice(
            "warn",
            vec![text(words.gray_active), text(&addresses.join(", ")), end],
        ))
    }

    fn form(&self, state: &EditorState) -> PageBlock {
        let request = self.request;
        let words = request.words;
        let error_line = state.error_line.map(|line| line.to_string()).unwrap_or_default();
        let mut form = changes::form(request)
            .hidden("etag", &state.etag)
            .hidden("unopened_draft", if state.has_unopened_draft { "true" } else { "" })
            .field("editor", "text", words.text, &error_line)
            .showing(&state.text);
        if request.may_operate() {
            form = form.or_action("save_draft", words.save_draft);
        }
        let mut listeners = self.stored.into_iter().flat_map(|stored| &stored.listeners);
        let has_nacos_clients = listeners.any(|listener| listener.frontend == Protocol::Nacos);
        if has_nacos_clients && matches!(self.path, ConfigPath::Config(_)) {
            form = form.text("gray", words.gray, "");
        }
        changes::beside_effect(request, form, state.tried.as_ref(), self.subject)
    }
}

impl From<ChangeResult> for Outcome {
    fn from(change: ChangeResult) -> Outcome {
        match &change.id {
            Some(id) => Outcome::Redirect(path_of("changes", id)),
            None => Outcome::Tried(Box::new(change)),
        }
    }
}
