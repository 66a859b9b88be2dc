//! The request for a page: its language and namespace, the values of its URL and its form, and its calls of the API.

use std::fmt::Display;
use std::str::FromStr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use axum::http::{HeaderValue, header};
use orana_api::accounts::{Role, Session};
use orana_api::client::{ClientError, EncodedResponse};
use orana_api::services::Namespace;
use orana_api::{EncodedRequest, Endpoint, Problem, ProblemCode, TextList, message, parse_term};
use orana_core::{NamespaceId, Timestamp};
use serde::de::DeserializeOwned;

use crate::commands::shell_commands;
use crate::context::ConsoleContext;
use crate::form::FormValues;
use crate::link::Link;
use crate::words::{Language, Sentence, label_id};

/// Parameters that concern one view of a page. Links to variants of the page drop them.
const PASSING_PARAMETERS: [&str; 3] = ["lang", "theme", "change"];

/// The result of a call of the API, or of reading a value for one.
pub(crate) type ApiResult<T> = Result<T, Box<Problem>>;

pub(crate) struct PageRequest {
    pub(crate) context: ConsoleContext,
    pub(crate) language: Language,
    /// As the browser has sent it, with escapes.
    pub(crate) path: String,
    /// `http://HOST:PORT`, with the prefix of the paths.
    pub(crate) origin: String,
    pub(crate) query: FormValues,
    /// Empty unless the method is POST.
    pub(crate) form: FormValues,
    /// The header `Cookie`.
    pub(crate) cookies: String,
    pub(crate) session: Session,
    /// The id of the namespace that the page shows. Pages are only opened if it exists.
    pub(crate) namespace: NamespaceId,
    /// Those that the user may see.
    pub(crate) namespaces: Vec<Namespace>,
    /// Whether the scopes of the user exclude changes to the service or configuration that the page shows.
    pub(crate) subject_is_read_only: bool,
    pub(crate) now: Timestamp,
    pub(crate) calls: Mutex<CallLog>,
}

/// What the calls of the API have left for the response.
#[derive(Default)]
pub(crate) struct CallLog {
    /// The calls, for a shell.
    pub(crate) commands: Vec<String>,
    /// The latest `Set-Cookie` of the API. It starts, extends or ends the session.
    pub(crate) cookie: Option<HeaderValue>,
    /// A `Set-Cookie` of the page itself.
    pub(crate) own_cookie: Option<String>,
}

// Values

impl PageRequest {
    /// A field of the form or a parameter of the URL; empty if there is none.
    pub(crate) fn value(&self, name: &str) -> &str {
        self.form.get(name).or(self.query.get(name)).unwrap_or_default()
    }

    /// All values with this name, as check boxes send them.
    pub(crate) fn values(&self, name: &str) -> Vec<&str> {
        let posted = self.form.all(name);
        if posted.is_empty() {
            self.query.all(name)
        } else {
            posted
        }
    }

    /// A value that is not empty.
    pub(crate) fn text(&self, name: &str) -> Option<String> {
        Some(self.value(name).to_owned()).filter(|value| !value.is_empty())
    }

    /// The namespace that a field names, if any.
    pub(crate) fn namespace_in(&self, field: &str) -> Option<NamespaceId> {
        self.text(field).map(|id| NamespaceId::from_stored(&id))
    }

    pub(crate) fn cookie(&self, name: &str) -> Option<&str> {
        let mut cookies = self.cookies.split("; ");
        cookies.find_map(|cookie| cookie.strip_prefix(name)?.strip_prefix('='))
    }

    /// Whether a check box is set.
    pub(crate) fn flag(&self, name: &str) -> bool {
        !matches!(self.value(name), "" | "false")
    }

    /// All values with this name, each split at its commas.
    pub(crate) fn list(&self, name: &str) -> Option<TextList> {
        Some(TextList::split(&self.values(name).join(","))).filter(|list| !list.0.is_empty())
    }

    /// A number, a duration or a time.
    pub(crate) fn parsed<T: FromStr>(&self, name: &str) -> ApiResult<Option<T>> {
        let parsed = self.text(name).map(|text| text.trim().parse()).transpose();
        parsed.map_err(|_| self.unreadable(name))
    }

    /// A term of the API, such as a state or a role.
    pub(crate) fn term<T: DeserializeOwned>(&self, name: &str) -> ApiResult<Option<T>> {
        let parsed = self.text(name).map(|text| parse_term(&text)).transpose();
        parsed.map_err(|_| self.unreadable(name))
    }

    fn unreadable(&self, name: &str) -> Box<Problem> {
        let cause = message!(UnreadableValue, "`{value}` is not valid here", value = self.value(name));
        Problem::invalid(name, cause).into()
    }

    /// The button that has sent the form. A link can never cause an action.
    pub(crate) fn action(&self) -> &str {
        self.form.get("do").unwrap_or_default()
    }

    /// Whether the user has pressed the main button of a review.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.action() == "confirm"
    }

    /// Whether the role allows changes. Grants may still limit them.
    pub(crate) fn is_operator(&self) -> bool {
        self.session.role >= Some(Role::Operator)
    }

    /// Whether the user may change what the page shows.
    pub(crate) fn may_operate(&self) -> bool {
        self.may_operate_in(&self.namespace) && !self.subject_is_read_only
    }

    /// This only decides what a page offers. The API checks each change.
    pub(crate) fn may_operate_in(&self, namespace: &str) -> bool {
        let is_read_only = self
            .namespaces
            .iter()
            .any(|known| known.id == namespace && known.read_only);
        self.is_operator() && !is_read_only
    }
}

// Sentences and links

impl PageRequest {
    pub(crate) fn say(&self, id: &str) -> Sentence {
        self.language.say(id)
    }

    /// The label of a term of the API. `words/term_tests.rs` lists the enums that have labels.
    pub(crate) fn label(&self, kind: &str, term: impl Display) -> Sentence {
        self.say(&label_id(kind, term))
    }

    /// Another page in the same namespace.
    pub(crate) fn link(&self, path: &str) -> Link {
        Link::new(path).in_namespace(&self.namespace)
    }

    /// This page with its parameters.
    pub(crate) fn here(&self) -> Link {
        let kept = self
            .query
            .0
            .iter()
            .filter(|(name, _)| !PASSING_PARAMETERS.contains(&name.as_str()));
        kept.fold(Link::new(&self.path), |link, (name, value)| link.and(name, value))
    }
}

// Calls of the API

impl PageRequest {
    /// Sends a request, and shows it among the commands at the end of the page.
    pub(crate) async fn call<E: Endpoint>(&self, request: &E) -> ApiResult<E::Response> {
        self.record(request);
        self.call_quietly(request).await
    }

    /// Sends a request that the page does not show: it has a secret, or it is not what the page is about.
    pub(crate) async fn call_quietly<E: Endpoint>(&self, request: &E) -> ApiResult<E::Response> {
        let request = self.context.api.encode(request).map_err(to_problem)?;
        Ok(self.send(request).await?.decode().map_err(to_problem)?)
    }

    async fn send(&self, request: EncodedRequest) -> ApiResult<EncodedResponse<'_>> {
        let response = Box::pin(self.context.api.send_encoded(request)).await;
        let response = response.map_err(to_problem)?;
        if let Some(cookie) = response.headers().get(header::SET_COOKIE) {
            self.calls().cookie = Some(cookie.clone());
        }
        Ok(response)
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

pub(crate) fn to_problem(error: ClientError) -> Problem {
    match error.rejection() {
        Some(rejection) => match &rejection.problem {
            Some(problem) => problem.clone(),
            None => Problem::of_status(rejection.status, rejection.detail().to_string()),
        },
        None if error.is_invalid() => Problem::new(ProblemCode::BadRequest, error.to_string()),
        None => Problem::new(ProblemCode::Internal, error.to_string()),
    }
}
