//! The request for a page: the values of its URL and its form, and its calls of the API.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use axum::http::{HeaderValue, header};
use orana_api::accounts::{Role, Session};
use orana_api::client::ClientError;
use orana_api::{Endpoint, Problem, ProblemCode, TextList, parse_term};
use orana_core::percent;
use serde::de::DeserializeOwned;

use crate::commands::shell_commands;
use crate::layout::ConsoleContext;
use crate::words::ConsoleWords;

/// Further fields of a query or a form are ignored.
const MAX_FORM_FIELDS: usize = 2_000;

/// The result of a call of the API, or of reading a value for one.
pub(crate) type ApiResult<T> = Result<T, Box<Problem>>;

/// The values of a query or a form. Those with the same name are joined with commas.
pub(crate) type FormValues = BTreeMap<String, String>;

pub(crate) struct PageRequest<'a> {
    pub(crate) context: ConsoleContext,
    pub(crate) words: &'static ConsoleWords,
    /// As the browser has sent it, with escapes.
    pub(crate) path: &'a str,
    /// `http://HOST:PORT`, with the prefix of the paths.
    pub(crate) origin: String,
    pub(crate) query: FormValues,
    /// Empty unless the method is POST.
    pub(crate) form: FormValues,
    pub(crate) session: Session,
    pub(crate) calls: Mutex<CallLog>,
}

/// What the calls of the API have left for the response.
#[derive(Default)]
pub(crate) struct CallLog {
    /// The calls, for a shell.
    pub(crate) commands: Vec<String>,
    /// The latest `Set-Cookie` of the API. It starts, extends or ends the session.
    pub(crate) cookie: Option<HeaderValue>,
}

impl PageRequest<'_> {
    /// A field of the form or a parameter of the URL; empty if there is none.
    pub(crate) fn value(&self, name: &str) -> &str {
        let value = self.form.get(name).or(self.query.get(name));
        value.map_or("", String::as_str)
    }

    /// A value that is not empty.
    pub(crate) fn text(&self, name: &str) -> Option<String> {
        Some(self.value(name).to_owned()).filter(|value| !value.is_empty())
    }

    /// Whether a check box is set.
    pub(crate) fn flag(&self, name: &str) -> bool {
        !matches!(self.value(name), "" | "false")
    }

    /// A value with commas between its items.
    pub(crate) fn list(&self, name: &str) -> Option<TextList> {
        self.text(name).map(|text| TextList::split(&text))
    }

    /// A number, a duration or a time.
    pub(crate) fn parsed<T: FromStr<Err: Display>>(&self, name: &str) -> ApiResult<Option<T>> {
        let parsed = self.text(name).map(|text| text.trim().parse()).transpose();
        Ok(parsed.map_err(|error| Problem::field(name, error))?)
    }

    /// A term of the API, such as a state or a role.
    pub(crate) fn term<T: DeserializeOwned>(&self, name: &str) -> ApiResult<Option<T>> {
        let parsed = self.text(name).map(|text| parse_term(&text)).transpose();
        Ok(parsed.map_err(|error| Problem::field(name, error))?)
    }

    /// The button that has sent the form. A link can never cause an action.
    pub(crate) fn action(&self) -> &str {
        self.form.get("do").map_or("", String::as_str)
    }

    pub(crate) fn may_operate(&self) -> bool {
        self.session.role >= Some(Role::Operator)
    }

    /// This page with other parameters.
    pub(crate) fn with(&self, changed: &[(&str, &str)]) -> String {
        let present = self.query.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let kept = present.filter(|(name, _)| !changed.iter().any(|(other, _)| other == name));
        url(self.path, &kept.chain(changed.iter().copied()).collect::<Vec<_>>())
    }

    /// Sends a request, and shows it among the commands at the end of the page.
    pub(crate) async fn call<E: Endpoint>(&self, request: &E) -> ApiResult<E::Response> {
        self.record(request);
        self.call_secretly(request).await
    }

    /// Sends a request that has a password or a ticket, which the page must not show.
    pub(crate) async fn call_secretly<E: Endpoint>(&self, request: &E) -> ApiResult<E::Response> {
        let response = self.context.api.send_with_head(request).await.map_err(to_problem)?;
        if let Some(cookie) = response.headers().get(header::SET_COOKIE) {
            self.calls().cookie = Some(cookie.clone());
        }
        Ok(response.into_body())
    }

    /// Adds a request to the commands at the end of the page.
    pub(crate) fn record(&self, request: &impl Endpoint) {
        let commands = shell_commands(request, &self.origin, self.session.name.is_some());
        self.calls().commands.extend(commands);
    }

    pub(crate) fn calls(&self) -> MutexGuard<'_, CallLog> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn to_problem(error: ClientError) -> Problem {
    match error.refusal() {
        Some(refusal) => match &refusal.problem {
            Some(problem) => problem.clone(),
            None => Problem::of_status(refusal.status, refusal.detail()),
        },
        None if error.is_invalid() => Problem::new(ProblemCode::BadRequest, error.to_string()),
        None => Problem::new(ProblemCode::Internal, error.to_string()),
    }
}

/// A path with the parameters that are not empty.
pub(crate) fn url(path: &str, parameters: &[(&str, &str)]) -> String {
    let present = parameters.iter().filter(|(_, value)| !value.is_empty());
    let encode = |(name, value): &(&str, &str)| format!("{}={}", percent::encode(name), percent::encode(value));
    let pairs: Vec<_> = present.map(encode).collect();
    if pairs.is_empty() {
        return path.to_owned();
    }
    format!("{path}?{}", pairs.join("&"))
}

/// Reads a query, or the body of a form.
pub(crate) fn parse_form(text: &str) -> ApiResult<FormValues> {
    let mut values = FormValues::new();
    for pair in text.split('&').filter(|pair| !pair.is_empty()).take(MAX_FORM_FIELDS) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, "true"));
        let value = decode(value)?;
        let known = values.entry(decode(name)?).or_default();
        if !known.is_empty() {
            known.push(',');
        }
        known.push_str(&value);
    }
    Ok(values)
}

/// Decodes a segment of a path, where `+` is no space.
pub(crate) fn decode_segment(segment: &str) -> ApiResult<String> {
    decode(&segment.replace('+', "%2B"))
}

fn decode(text: &str) -> ApiResult<String> {
    match percent::decode(text) {
        Ok(decoded) => Ok(decoded.into_owned()),
        Err(error) => Err(Problem::new(ProblemCode::BadRequest, format!("invalid URL or form: {error}")).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_boxes_with_one_name_are_one_list() {
        let values = parse_form("addresses=a%3A1&q=x+y&addresses=b&flag").unwrap();
        let values: Vec<_> = values.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(values, ["addresses=a:1,b", "flag=true", "q=x y"]);
        assert_eq!(parse_form("q=%9d%b").unwrap_err().status, 400);
        assert_eq!(decode_segment("a+b%2Fc").unwrap(), "a+b/c");
    }
}
