//! The request for a page, and its calls of the API.

use std::sync::{Arc, Mutex, PoisonError};

use orana_access::{Caller, Role};
use orana_core::percent;
use orana_operations::{AdminApi, ApiRequest, ApiResult};
use serde_json::{Map, Value};

use crate::cells::plain;
use crate::words::ConsoleWords;

pub(crate) struct PageRequest<'a> {
    pub(crate) api: &'a Arc<AdminApi>,
    pub(crate) caller: Caller,
    pub(crate) words: &'static ConsoleWords,
    /// As the browser has sent it, with escapes.
    pub(crate) path: &'a str,
    /// `http://HOST:PORT`.
    pub(crate) origin: String,
    pub(crate) query: Map<String, Value>,
    /// Empty unless the method is POST.
    pub(crate) form: Map<String, Value>,
    /// The answer of `GET /v1/session`.
    pub(crate) session: Value,
    /// The calls of this page, for a shell.
    pub(crate) commands: Mutex<Vec<String>>,
}

/// A path with the parameters that are not empty.
pub(crate) fn url(path: &str, parameters: &[(&str, &str)]) -> String {
    let pairs = parameters
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("{}={}", percent::encode(name), percent::encode(value)));
    match pairs.collect::<Vec<_>>().join("&") {
        query if query.is_empty() => path.to_owned(),
        query => format!("{path}?{query}"),
    }
}

pub(crate) fn shell_word(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

impl PageRequest<'_> {
    /// A field of the form or a parameter of the URL; empty if there is none.
    pub(crate) fn value(&self, name: &str) -> &str {
        self.form
            .get(name)
            .or(self.query.get(name))
            .and_then(Value::as_str)
            .unwrap_or_default()
    }

    /// The button that has sent the form. A link can never cause an action.
    pub(crate) fn action(&self) -> &str {
        self.form.get("do").and_then(Value::as_str).unwrap_or_default()
    }

    pub(crate) fn may_operate(&self) -> bool {
        self.caller.role() >= Some(Role::Operator)
    }

    /// The values with these names, separated by spaces, as fields for the API.
    pub(crate) fn fields(&self, names: &str) -> Value {
        names
            .split(' ')
            .map(|name| (name, self.value(name)))
            .filter(|(_, value)| !value.is_empty())
            .collect()
    }

    /// This page with other parameters.
    pub(crate) fn with(&self, changed: &[(&str, &str)]) -> String {
        let kept = self
            .query
            .iter()
            .filter(|(name, _)| !changed.iter().any(|(other, _)| other == name));
        url(
            self.path,
            &kept
                .filter_map(|(name, value)| Some((&**name, value.as_str()?)))
                .chain(changed.iter().copied())
                .collect::<Vec<_>>(),
        )
    }

    /// `path` is below `/v1`.
    pub(crate) async fn call(&self, method: &str, path: &str, fields: Value) -> ApiResult {
        let path = format!("/v1{path}");
        if fields["password"].is_null() && fields["ticket"].is_null() {
            self.record(method, &path, &fields);
        }
        self.api
            .call(method, &path, ApiRequest::new(self.caller.clone(), fields))
            .await
    }

    /// Reads with the named values of this request.
    pub(crate) async fn get(&self, path: &str, names: &str) -> ApiResult {
        self.call("GET", path, self.fields(names)).await
    }

    /// Adds a request to the commands at the end of the page.
    pub(crate) fn record(&self, method: &str, path: &str, fields: &Value) {
        let texts: Vec<_> = fields
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(name, _)| *name != "text")
            .map(|(name, value)| (name, plain(value)))
            .collect();
        let path = url(
            path,
            &texts
                .iter()
                .map(|(name, value)| (&***name, &**value))
                .collect::<Vec<_>>(),
        );
        let (for_orana, for_curl) = if fields["text"].is_null() {
            ("", "")
        } else {
            (" --file FILE", " --data-binary @FILE")
        };
        let token = self
            .caller
            .account()
            .map_or("", |_| " -H \"Authorization: Bearer $ORANA_TOKEN\"");
        let commands = [
            format!("orana api {method} {}{for_orana}", shell_word(&path)),
            format!(
                "curl -X {method} {}{for_curl}{token}",
                shell_word(&format!("{}{path}", self.origin))
            ),
        ];
        self.commands
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .extend(commands);
    }
}
