//! The error of every operation. It has the code and the fields that the client gets.

use std::fmt;

use orana_access::AccessDenied;
use orana_api::{Message, Problem, ProblemCode, message};
use orana_catalog::{CatalogError, CorruptRecord};
use orana_member::MemberError;
use orana_state::RejectionReason;

/// An operation was rejected, or has failed.
#[derive(Clone, Debug, PartialEq)]
pub struct OperationError(Box<Problem>);

/// The result of an operation.
pub type OperationResult<T> = Result<T, OperationError>;

impl OperationError {
    pub(crate) fn new(code: ProblemCode, detail: impl Into<Message>) -> OperationError {
        Problem::new(code, detail).into()
    }

    /// A field with a wrong value.
    pub(crate) fn field(field: &str, reason: impl fmt::Display) -> OperationError {
        Problem::field(field, reason).into()
    }

    /// A field with a wrong value, for a reason that the console can translate.
    pub(crate) fn invalid(field: &str, reason: Message) -> OperationError {
        Problem::invalid(field, reason).into()
    }

    pub(crate) fn missing(field: &str) -> OperationError {
        OperationError::invalid(field, message!(MissingField, "this field is required"))
    }

    pub(crate) fn not_found(detail: impl Into<Message>) -> OperationError {
        OperationError::new(ProblemCode::NotFound, detail)
    }

    pub(crate) fn conflict(detail: impl Into<Message>) -> OperationError {
        OperationError::new(ProblemCode::Conflict, detail)
    }

    pub(crate) fn internal(error: impl ToString) -> OperationError {
        OperationError::new(ProblemCode::Internal, error.to_string())
    }

    /// The kind of the problem.
    pub fn code(&self) -> ProblemCode {
        self.0.code
    }

    /// The same message as a warning, which does not stop a change.
    pub(crate) fn into_message(self) -> Message {
        let Problem { cause, detail, .. } = *self.0;
        cause.map_or_else(|| detail.into(), |cause| *cause)
    }

    /// The problem as the client gets it.
    pub fn into_problem(self) -> Box<Problem> {
        self.0
    }
}

impl fmt::Display for OperationError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl std::error::Error for OperationError {}

impl From<Problem> for OperationError {
    fn from(problem: Problem) -> OperationError {
        OperationError(Box::new(problem))
    }
}

impl From<AccessDenied> for OperationError {
    fn from(denial: AccessDenied) -> OperationError {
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
        OperationError::new(code, cause)
    }
}

impl From<CatalogError> for OperationError {
    fn from(error: CatalogError) -> OperationError {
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
        OperationError::new(code, translatable(&error))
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

impl From<CorruptRecord> for OperationError {
    fn from(corrupt: CorruptRecord) -> OperationError {
        OperationError::internal(corrupt)
    }
}

impl From<MemberError> for OperationError {
    fn from(error: MemberError) -> OperationError {
        let code = match error {
            MemberError::TooLarge(_) => ProblemCode::PayloadTooLarge,
            _ => ProblemCode::Unavailable,
        };
        OperationError::new(code, cause_of(&error))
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

impl From<RejectionReason> for OperationError {
    fn from(reason: RejectionReason) -> OperationError {
        let code = match reason {
            RejectionReason::NoAuth => ProblemCode::Forbidden,
            RejectionReason::NoNode => ProblemCode::NotFound,
            _ => ProblemCode::Conflict,
        };
        OperationError::new(code, reason.to_string())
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
