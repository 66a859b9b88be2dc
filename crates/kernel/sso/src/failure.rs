//! Why a login has failed, and the deadline that keeps a hanging provider from holding a request.

use std::fmt::Display;
use std::time::Duration;

use orana_api::sso::LoginStep;
use tokio::time::Instant;

/// For all requests that one login sends to its provider.
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(10);
/// A reason can quote the provider or the browser.
const MAX_REASON_BYTES: usize = 400;

/// A login that has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the step `{step}` failed: {reason}")]
pub struct LoginFailure {
    /// Where it failed.
    pub step: LoginStep,
    /// Whether the person or the provider is at fault.
    pub cause: FailureCause,
    /// For administrators. It can name internal hosts, but never contains a secret.
    pub reason: String,
}

/// Who is at fault for a [`LoginFailure`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureCause {
    /// The person's proof was wrong. This counts as a guess.
    Rejected,
    /// The caller did not allow another guess.
    Throttled,
    /// The provider is down or misconfigured. This says nothing about the person.
    Unavailable,
}

impl LoginFailure {
    /// A failure with a reason of bounded length that is safe to print in a terminal.
    pub fn new(step: LoginStep, cause: FailureCause, reason: impl Display) -> LoginFailure {
        let mut reason = reason.to_string().replace(char::is_control, " ");
        reason.truncate(reason.floor_char_boundary(MAX_REASON_BYTES));
        LoginFailure { step, cause, reason }
    }

    /// A failure with [`FailureCause::Rejected`].
    pub fn rejected(step: LoginStep, reason: impl Display) -> LoginFailure {
        LoginFailure::new(step, FailureCause::Rejected, reason)
    }

    /// A failure with [`FailureCause::Unavailable`].
    pub fn unavailable(step: LoginStep, reason: impl Display) -> LoginFailure {
        LoginFailure::new(step, FailureCause::Unavailable, reason)
    }
}

/// The time at which a login stops waiting for its provider.
#[derive(Clone, Copy)]
pub(crate) struct Deadline(Instant);

impl Deadline {
    pub(crate) fn start() -> Deadline {
        Deadline(Instant::now() + PROVIDER_TIMEOUT)
    }

    /// Runs one step. An error or a timeout means that the provider is unavailable.
    pub(crate) async fn run<T, E: Display>(
        self,
        step: LoginStep,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, LoginFailure> {
        match tokio::time::timeout_at(self.0, work).await {
            Ok(result) => result.map_err(|error| LoginFailure::unavailable(step, error)),
            Err(_) => {
                let reason = format!("the provider did not respond within {PROVIDER_TIMEOUT:?}");
                Err(LoginFailure::unavailable(step, reason))
            }
        }
    }
}
