//! Collects the edits of one rule template in the rule documents, and makes the documents that do not exist yet.

use std::collections::BTreeMap;

use orana_api::message;
use orana_core::ServiceKey;
use orana_transport::{ApiError, ApiResult};

use crate::rules::editor::{replace_items, set_field};
use crate::rules::routed_service::{RuleSource, rule_subject};
use crate::rules::value::RuleValue;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RuleKind {
    Override,
    Condition,
    Tag,
}

#[derive(Clone, Copy)]
pub(super) enum RuleSubject<'a> {
    Service(&'a ServiceKey),
    Application(&'a str),
}

/// Replaces some items of a document.
pub(super) struct ItemEdit<'a> {
    pub(super) kind: RuleKind,
    pub(super) is_replaced: &'a dyn Fn(&RuleValue) -> bool,
    /// YAML without the dash.
    pub(super) added: Vec<String>,
}

pub(super) struct DocumentEditor<'a> {
    stored: &'a RuleSource<'a>,
    /// The field `force` of the routes that are edited; `None` leaves it as it is.
    force: Option<bool>,
    edited: BTreeMap<String, String>,
}

/// JSON strings are valid YAML, so no text of a client can add keys.
pub(super) fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

impl RuleKind {
    /// The end of the key of a document.
    fn suffix(self) -> &'static str {
        match self {
            RuleKind::Override => "configurators",
            RuleKind::Condition => "condition-router",
            RuleKind::Tag => "tag-router",
        }
    }

    /// The top-level list with the items.
    fn list(self) -> &'static str {
        match self {
            RuleKind::Override => "configs",
            RuleKind::Condition => "conditions",
            RuleKind::Tag => "tags",
        }
    }
}

impl RuleSubject<'_> {
    fn document_key(self, kind: RuleKind) -> String {
        match self {
            RuleSubject::Service(key) => format!("{}.{}", rule_subject(key), kind.suffix()),
            RuleSubject::Application(name) => format!("{name}.{}", kind.suffix()),
        }
    }

    /// The value of `key` within a document.
    fn inner_key(self) -> String {
        match self {
            RuleSubject::Service(key) => key.to_string(),
            RuleSubject::Application(name) => name.to_owned(),
        }
    }

    fn new_document(self, kind: RuleKind) -> String {
        let scope = match self {
            RuleSubject::Service(_) => "service",
            RuleSubject::Application(_) => "application",
        };
        let options = if kind == RuleKind::Override {
            ""
        } else {
            "force: false\nruntime: true\n"
        };
        let key = quote(&self.inner_key());
        format!("configVersion: v2.7\nscope: {scope}\nkey: {key}\nenabled: true\n{options}")
    }
}

impl<'a> DocumentEditor<'a> {
    pub(super) fn new(stored: &'a RuleSource<'a>, force: Option<bool>) -> DocumentEditor<'a> {
        DocumentEditor {
            stored,
            force,
            edited: BTreeMap::new(),
        }
    }

    pub(super) fn edit(&mut self, subject: RuleSubject<'_>, edit: &ItemEdit<'_>) -> ApiResult<()> {
        let key = subject.document_key(edit.kind);
        let present = self
            .edited
            .remove(&key)
            .or_else(|| Some((self.stored)(&key)?.to_string()));
        let mut text = match present {
            Some(text) if !text.trim().is_empty() => text,
            _ => subject.new_document(edit.kind),
        };

        let document = RuleValue::parse(&text);
        let inner_key = subject.inner_key();
        let has_other_key = edit.kind == RuleKind::Override && !document.says("key", &inner_key);
        if !edit.added.is_empty() && (document.is_disabled() || has_other_key) {
            return Err(ApiError::conflict(message!(
                RuleIgnored,
                "cannot change `{key}`, because it is disabled, or its `key` is not `{inner_key}`; edit its content \
                 instead",
                key = key,
                inner_key = inner_key
            )));
        }
        if let Some(force) = self.force
            && edit.kind != RuleKind::Override
        {
            text = set_field(&text, "force", &force.to_string()).map_err(|rejection| rejection.into_error(&key))?;
        }
        let text = replace_items(&text, edit.kind.list(), edit.is_replaced, &edit.added);
        let text = text.map_err(|rejection| rejection.into_error(&key))?;
        self.edited.insert(key, text);
        Ok(())
    }

    pub(super) fn into_texts(self) -> BTreeMap<String, String> {
        self.edited
    }
}
