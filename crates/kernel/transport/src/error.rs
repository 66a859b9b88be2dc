//! The error of every request to the HTTP API. It is sent as `application/problem+json` (RFC 9457).

use std::fmt;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::{AccessDenied, FailureCause, JobError, SsoError};
use orana_api::instances::InstanceRequestError;
use orana_api::{Message, Problem, ProblemCode, message};
use orana_catalog::{CatalogError, CorruptRecord};
use orana_core::NamespaceId;
use orana_member::MemberError;
use orana_state::RejectionReason;

/// The content type of a [`Problem`].
pub const PROBLEM_TYPE: &str = "application/problem+json";

/// A request was rejected, or has failed.
#[derive(Clone, Debug, PartialEq)]
pub struct ApiError(Box<Problem>);

/// The result of a request.
pub type ApiResult<T> = Result<T, ApiError>;

impl ApiError {
    /// An error with the status that belongs to `code`.
    pub fn new(code: ProblemCode, detail: impl Into<Message>) -> ApiError {
        Problem::new(code, detail).into()
    }

    /// A field with a wrong value.
    pub fn field(field: &str, reason: impl fmt::Display) -> ApiError {
        Problem::field(field, reason).into()
    }

    /// A field with a wrong value, for a reason that the console can translate.
    pub fn invalid(field: &str, reason: Message) -> ApiError {
        Problem::invalid(field, reason).into()
    }

    /// A required field is absent.
    pub fn missing(field: &str) -> ApiError {
        ApiError::invalid(field, message!(MissingField, "this field is required"))
    }

    /// The subject of the request does not exist.
    pub fn not_found(detail: impl Into<Message>) -> ApiError {
        ApiError::new(ProblemCode::NotFound, detail)
    }

    /// The change is not allowed in the current state.
    pub fn conflict(detail: impl Into<Message>) -> ApiError {
        ApiError::new(ProblemCode::Conflict, detail)
    }

    /// An error with the code that belongs to `status`.
    pub fn of_status(status: StatusCode, detail: impl Into<Message>) -> ApiError {
        Problem::of_status(status, detail).into()
    }

    /// This member cannot answer now; another one may.
    pub fn unavailable(reason: impl Into<Message>) -> ApiError {
        ApiError::new(ProblemCode::Unavailable, reason)
    }

    /// A bug or a failure of the server.
    pub fn internal(error: impl ToString) -> ApiError {
        ApiError::new(ProblemCode::Internal, error.to_string())
    }

    /// Names the path of the request.
    #[must_use]
    pub fn at(mut self, path: &str) -> ApiError {
        self.0.instance = Some(shorten(&path));
        self
    }

    /// The HTTP status.
    pub fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.0.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// The kind of the problem.
    pub fn code(&self) -> ProblemCode {
        self.0.code
    }

    /// The same message as a warning, which does not stop a change.
    pub fn into_message(self) -> Message {
        let Problem { cause, detail, .. } = *self.0;
        cause.map_or_else(|| detail.into(), |cause| *cause)
    }

    /// The problem as the client gets it.
    pub fn into_problem(self) -> Box<Problem> {
        self.0
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl std::error::Error for ApiError {}

impl From<Problem> for ApiError {
    fn from(problem: Problem) -> ApiError {
        ApiError(Box::new(problem))
    }
}

impl From<Box<Problem>> for ApiError {
    fn from(problem: Box<Problem>) -> ApiError {
        ApiError(problem)
    }
}

impl From<AccessDenied> for ApiError {
    fn from(denial: AccessDenied) -> ApiError {
        let code = match denial {
            AccessDenied::Anonymous(_) | AccessDenied::WrongCredentials => ProblemCode::Unauthorized,
            AccessDenied::TooManyAttempts => ProblemCode::TooManyRequests,
            AccessDenied::Unavailable(_) => ProblemCode::Unavailable,
            AccessDenied::PlainText(_) | AccessDenied::Forbidden(_) => ProblemCode::Forbidden,
        };
        let mut cause = match &denial {
            AccessDenied::Anonymous(_) => message!(LoginNeeded, "authentication is required"),
            AccessDenied::WrongCredentials => message!(WrongCredentials, "invalid username or password"),
            AccessDenied::TooManyAttempts => message!(TooManyLogins, "too many failed logins"),
            AccessDenied::PlainText(_) => message!(PlainLogin, "a login needs TLS"),
            AccessDenied::Forbidden(_) => message!(NotPermitted, "permission denied"),
            AccessDenied::Unavailable(_) => Message::default(),
        };
        // All protocol adapters reject with the same words.
        cause.text = denial.to_string();
        ApiError::new(code, cause)
    }
}

impl From<SsoError> for ApiError {
    fn from(error: SsoError) -> ApiError {
        let (code, cause) = match error {
            SsoError::Denied(denial) => return denial.into(),
            SsoError::NoRole(name) => (
                ProblemCode::Forbidden,
                message!(
                    SsoNoRole,
                    "`{name}` is in no group that has a role; ask an administrator to give one of your groups a role \
                     with `orana group create`",
                    name = name
                ),
            ),
            SsoError::Provider(failure) if failure.cause == FailureCause::Rejected => (
                ProblemCode::Unauthorized,
                message!(
                    SsoRejected,
                    "single sign-on was rejected at the step `{step}`; start the login again; the audit log has the reason",
                    step = failure.step
                ),
            ),
            SsoError::Provider(failure) => (
                ProblemCode::BadGateway,
                message!(
                    SsoUnavailable,
                    "single sign-on is unavailable at the step `{step}`; local users can still log in, and an \
                     administrator can find the cause with `orana auth test-login`",
                    step = failure.step
                ),
            ),
        };
        ApiError::new(code, cause)
    }
}

impl From<JobError> for ApiError {
    fn from(error: JobError) -> ApiError {
        match error {
            JobError::Busy => ApiError::unavailable(error.to_string()),
            JobError::Aborted => ApiError::internal(error),
        }
    }
}

impl From<CatalogError> for ApiError {
    fn from(error: CatalogError) -> ApiError {
        let code = match error {
            CatalogError::Denied(denial) => return denial.into(),
            CatalogError::Rejected(reason) => return reason.into(),
            CatalogError::Protected(_) => ProblemCode::Forbidden,
            CatalogError::Invalid(_) => ProblemCode::InvalidField,
            CatalogError::TooLarge(_) => ProblemCode::PayloadTooLarge,
            CatalogError::NotFound(_) => ProblemCode::NotFound,
            CatalogError::Conflict(_) | CatalogError::Contested(_) => ProblemCode::Conflict,
            CatalogError::Replaced(_) => ProblemCode::PreconditionFailed,
            CatalogError::Corrupt(_) => ProblemCode::Internal,
            CatalogError::Unavailable(_) | CatalogError::OverShare(_) | CatalogError::Overloaded(_) => {
                ProblemCode::Unavailable
            }
        };
        ApiError::new(code, translatable(&error))
    }
}

/// The text of the error, with a code if a user of the console can meet it.
fn translatable(error: &CatalogError) -> Message {
    let coded = match error {
        CatalogError::Protected(key) => message!(ConfigProtected, "{key}", key = key),
        CatalogError::Replaced(key) => message!(ConfigReplaced, "{key}", key = key),
        CatalogError::Contested(key) => message!(ConfigContested, "{key}", key = key),
        CatalogError::TooLarge(bytes) => message!(ConfigTooLarge, "{count}", count = bytes),
        CatalogError::Unavailable(error) => cause_of(error),
        _ => Message::default(),
    };
    Message {
        text: error.to_string(),
        ..coded
    }
}

impl From<CorruptRecord> for ApiError {
    fn from(corrupt: CorruptRecord) -> ApiError {
        ApiError::internal(corrupt)
    }
}

impl From<MemberError> for ApiError {
    fn from(error: MemberError) -> ApiError {
        let code = match error {
            MemberError::TooLarge(_) => ProblemCode::PayloadTooLarge,
            _ => ProblemCode::Unavailable,
        };
        ApiError::new(code, cause_of(&error))
    }
}

/// Why a member has rejected a write, in its own words and with a code.
fn cause_of(error: &MemberError) -> Message {
    let coded = match error {
        MemberError::NoQuorum | MemberError::NoLeader(_) => message!(NoQuorum, "quorum lost"),
        MemberError::StateFull { .. } | MemberError::AccountShareExceeded { .. } => {
            message!(StateFull, "storage is full")
        }
        MemberError::QuotaExceeded { namespace, .. } => {
            message!(QuotaExceeded, "{namespace}", namespace = namespace)
        }
        MemberError::OutcomeUnknown(_) => message!(OutcomeUnknown, "the outcome is unknown"),
        _ => Message::default(),
    };
    Message {
        text: error.to_string(),
        ..coded
    }
}

impl From<RejectionReason> for ApiError {
    fn from(reason: RejectionReason) -> ApiError {
        let code = match reason {
            RejectionReason::NoAuth => ProblemCode::Forbidden,
            RejectionReason::NoNode => ProblemCode::NotFound,
            _ => ProblemCode::Conflict,
        };
        ApiError::new(code, reason.to_string())
    }
}

impl From<InstanceRequestError> for ApiError {
    fn from(error: InstanceRequestError) -> ApiError {
        match error {
            InstanceRequestError::Syntax(_) => ApiError::of_status(StatusCode::BAD_REQUEST, error.to_string()),
            InstanceRequestError::Field { field, reason } => ApiError::field(&field, reason),
        }
    }
}

impl From<QueryRejection> for ApiError {
    fn from(rejection: QueryRejection) -> ApiError {
        ApiError::of_status(rejection.status(), rejection.body_text())
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let status = self.status();
        let mut problem = self.0;
        problem.detail = shorten(&problem.detail);
        problem.field = problem.field.as_ref().map(shorten);
        let mut response = (status, Json(problem)).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM_TYPE));
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static("Basic realm=\"orana\""),
            );
        } else if status == StatusCode::TOO_MANY_REQUESTS {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("60"));
        }
        response
    }
}

/// The text of an error for a client. It can quote a value of the request, which can have a megabyte.
pub fn shorten(error: &impl ToString) -> String {
    const MAX_BYTES: usize = 2000;
    let mut text = error.to_string();
    if text.len() > MAX_BYTES {
        let start = text.floor_char_boundary(MAX_BYTES / 2);
        let end = text.ceil_char_boundary(text.len() - MAX_BYTES / 2);
        text.replace_range(start..end, "…");
    }
    text
}

/// Parses the namespace ID in the request field `field`, with an error that the console can translate.
///
/// # Errors
/// As [`NamespaceId::parse`], with the code `namespace-id`.
pub fn parse_namespace(field: &str, id: &str) -> ApiResult<NamespaceId> {
    NamespaceId::parse(id).map_err(|error| {
        let mut reason = message!(NamespaceId, "{limit}", limit = NamespaceId::MAX_BYTES);
        reason.text = error.to_string();
        ApiError::invalid(field, reason)
    })
}
