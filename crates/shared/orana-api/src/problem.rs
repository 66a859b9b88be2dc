//! The body of every error, as in RFC 9457. `code` is for programs, `detail` for people, and `cause` for
//! translations.

use std::fmt;

use http::StatusCode;
use serde::{Deserialize, Serialize};

use crate::{Message, MessageCode};

/// The kind of a problem. Each has one status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ProblemCode {
    /// 400: the request cannot be read.
    BadRequest,
    /// 401: the request needs an account, or the credentials are wrong.
    Unauthorized,
    /// 403: the account does not have the required role or scope.
    Forbidden,
    /// 404: the path or its subject does not exist.
    NotFound,
    /// 405: the path does not support the method.
    MethodNotAllowed,
    /// 408: the body arrived too slowly.
    RequestTimeout,
    /// 409: the change is unsafe in the current state.
    Conflict,
    /// 409: the change would leave the consumers of `services` without a provider.
    LastInstance,
    /// 409: the service still has instances or consumers.
    ServiceInUse,
    /// 412: another client has changed the configuration.
    PreconditionFailed,
    /// 413: the body or the content is too large.
    PayloadTooLarge,
    /// 422: `field` has a wrong value.
    InvalidField,
    /// 422: the content has the `errors`.
    InvalidContent,
    /// 428: the write needs `If-Match` or `If-None-Match`.
    PreconditionRequired,
    /// 429: too many logins have failed.
    TooManyRequests,
    /// 500: the server has failed.
    Internal,
    /// 502: a provider or Prometheus did not respond correctly.
    BadGateway,
    /// 503: this member cannot respond now; another one may.
    Unavailable,
    /// Any other problem, also one that only a newer version knows.
    #[default]
    #[serde(other)]
    Other,
}
display_as_name!(ProblemCode);

/// The body of an error, as in RFC 9457.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Problem {
    /// The path that explains the status.
    #[serde(rename = "type", default)]
    pub kind: String,
    /// The meaning of the status.
    pub title: String,
    /// The status of the response.
    pub status: u16,
    /// The kind of the problem.
    #[serde(default)]
    pub code: ProblemCode,
    /// What is wrong and what to do, for people.
    pub detail: String,
    /// The same with a code and arguments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Box<Message>>,
    /// The field or parameter of the request that is wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The path of the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The validation errors in the content.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<ContentError>,
    /// The content that another client has written in the meantime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current: Option<CurrentContent>,
    /// The difference from `current` to the content of the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diff: Option<String>,
    /// The ids of the services that would have no provider.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
}

/// A validation error in the content of a configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ContentError {
    /// From 1.
    pub line: u32,
    /// From 1.
    pub column: u32,
    /// What is wrong.
    pub message: String,
}

/// The current content of a configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CurrentContent {
    /// Empty if the configuration does not exist.
    pub content: crate::ContentBytes,
    /// The value for `If-Match`; `null` if the configuration does not exist.
    pub etag: Option<String>,
}

/// Explains the `type` of a problem.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ExplainProblem {
    /// The last segment of `type`, such as `not-found`.
    #[serde(skip)]
    pub kind: String,
}
endpoint!(ExplainProblem => ProblemHint, GET "/v1/problems/{kind}", Query, path(kind));

/// The meaning of a kind of problem.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ProblemHint {
    /// What to do.
    pub hint: String,
}

const STATUSES: [(ProblemCode, StatusCode); 18] = [
    (ProblemCode::BadRequest, StatusCode::BAD_REQUEST),
    (ProblemCode::Unauthorized, StatusCode::UNAUTHORIZED),
    (ProblemCode::Forbidden, StatusCode::FORBIDDEN),
    (ProblemCode::NotFound, StatusCode::NOT_FOUND),
    (ProblemCode::MethodNotAllowed, StatusCode::METHOD_NOT_ALLOWED),
    (ProblemCode::RequestTimeout, StatusCode::REQUEST_TIMEOUT),
    (ProblemCode::Conflict, StatusCode::CONFLICT),
    (ProblemCode::LastInstance, StatusCode::CONFLICT),
    (ProblemCode::ServiceInUse, StatusCode::CONFLICT),
    (ProblemCode::PreconditionFailed, StatusCode::PRECONDITION_FAILED),
    (ProblemCode::PayloadTooLarge, StatusCode::PAYLOAD_TOO_LARGE),
    (ProblemCode::InvalidField, StatusCode::UNPROCESSABLE_ENTITY),
    (ProblemCode::InvalidContent, StatusCode::UNPROCESSABLE_ENTITY),
    (ProblemCode::PreconditionRequired, StatusCode::PRECONDITION_REQUIRED),
    (ProblemCode::TooManyRequests, StatusCode::TOO_MANY_REQUESTS),
    (ProblemCode::Internal, StatusCode::INTERNAL_SERVER_ERROR),
    (ProblemCode::BadGateway, StatusCode::BAD_GATEWAY),
    (ProblemCode::Unavailable, StatusCode::SERVICE_UNAVAILABLE),
];

impl ProblemCode {
    /// The status of a response with this code.
    pub fn status(self) -> StatusCode {
        let known = STATUSES.iter().find(|(code, _)| *code == self);
        known.map_or(StatusCode::INTERNAL_SERVER_ERROR, |(_, status)| *status)
    }

    /// The most general code with this status.
    pub fn of_status(status: StatusCode) -> ProblemCode {
        let known = STATUSES.iter().find(|(_, known)| *known == status);
        known.map_or(ProblemCode::Other, |(code, _)| *code)
    }
}

impl Problem {
    /// A problem without additional fields.
    pub fn new(code: ProblemCode, detail: impl Into<Message>) -> Problem {
        Problem {
            code,
            ..Problem::of_status(code.status(), detail)
        }
    }

    /// A problem with the most general code of a status.
    pub fn of_status(status: StatusCode, detail: impl Into<Message>) -> Problem {
        let message = detail.into();
        let title = status.canonical_reason().unwrap_or_default();
        Problem {
            kind: format!("/v1/problems/{}", title.to_lowercase().replace(' ', "-")),
            title: title.to_owned(),
            status: status.as_u16(),
            code: ProblemCode::of_status(status),
            detail: message.text.clone(),
            cause: (message.code != MessageCode::Other).then(|| Box::new(message)),
            ..Problem::default()
        }
    }

    /// A field or parameter with a wrong value.
    pub fn field(field: &str, reason: impl fmt::Display) -> Problem {
        Problem {
            field: Some(field.to_owned()),
            ..Problem::new(ProblemCode::InvalidField, format!("`{field}`: {reason}"))
        }
    }

    /// Like [`Problem::field`], with a reason that can be translated.
    pub fn invalid(field: &str, reason: Message) -> Problem {
        Problem {
            cause: Some(Box::new(reason.clone())),
            ..Problem::field(field, reason)
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.detail)
    }
}

impl std::error::Error for Problem {}
