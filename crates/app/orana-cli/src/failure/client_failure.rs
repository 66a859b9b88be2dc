//! The messages and exit codes for failed HTTP requests.

use http::StatusCode;
use orana_api::Problem;
use orana_api::client::{ClientError, ClientFailure, HttpError, Rejection};
use orana_tls::HandshakeFailure;

use crate::connection::server_target::DEFAULT_PORT;
use crate::failure::manual_section::{ManualSection, is_from_other_port};
use crate::failure::{CommandError, FailureKind};

/// For a request to `orana server`.
impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> CommandError {
        let section = ManualSection::of(&error.failure);
        server_failure(error).with_section(section)
    }
}

fn server_failure(error: ClientError) -> CommandError {
    if error.rejection().is_some_and(is_from_other_port) {
        let message = format!(
            "`{}` returned 404 Not Found: this does not look like Orana's HTTP port (default {DEFAULT_PORT})",
            error.url
        );
        return CommandError::new(FailureKind::NotFound, message);
    }
    let ClientFailure::Http(cause) = &error.failure else {
        return foreign_failure(error);
    };
    let hint = match cause {
        HttpError::NotConnected(cause) if cause.kind == HandshakeFailure::Closed => {
            "; if a load balancer has picked a member that is down, try again; otherwise, check the server's TLS settings"
        }
        HttpError::NotConnected(cause) if cause.kind == HandshakeFailure::UnknownCa => {
            "; pass the certificate of the cluster's CA with `--ca ca.pem`"
        }
        HttpError::NotConnected(cause) if cause.kind == HandshakeFailure::OtherProtocol => {
            "; this port has no TLS, so enable `http-tls` on the server, or use `http://` and `--allow-plain`"
        }
        HttpError::NotConnected(_) | HttpError::Closed(_) if error.url.starts_with("https://") => {
            "; check the certificates, and that `orana server` is running there with TLS"
        }
        HttpError::NotConnected(_) | HttpError::Closed(_) => "; check that `orana server` is running there",
        HttpError::TimedOut(_) | HttpError::TooLong(_) => "",
        HttpError::Invalid(reason) => {
            let message = format!("cannot send this request to `{}`: {reason}", error.url);
            return CommandError::new(FailureKind::Usage, message);
        }
    };
    let message = format!("cannot reach the admin API at `{}`: {cause}{hint}", error.url);
    CommandError::new(kind_of(cause), message)
}

/// For a request to another product.
pub(crate) fn foreign_failure(error: ClientError) -> CommandError {
    let url = &error.url;
    match &error.failure {
        ClientFailure::Http(cause) => CommandError::new(kind_of(cause), format!("cannot reach `{url}`: {cause}")),
        ClientFailure::Rejected(rejection) => rejected(url, rejection),
        ClientFailure::Undecodable(reason) => CommandError::new(
            FailureKind::Failed,
            format!("unexpected response from `{url}`: {reason}"),
        ),
    }
}

fn kind_of(error: &HttpError) -> FailureKind {
    match error {
        HttpError::Invalid(_) => FailureKind::Usage,
        HttpError::NotConnected(_) | HttpError::Closed(_) | HttpError::TimedOut(_) => FailureKind::Unreachable,
        HttpError::TooLong(_) => FailureKind::Failed,
    }
}

fn rejected(url: &str, rejection: &Rejection) -> CommandError {
    let status = rejection.status;
    if let Some(problem) = &rejection.problem {
        let kind = match status {
            StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY => FailureKind::Usage,
            StatusCode::NOT_FOUND => FailureKind::NotFound,
            StatusCode::UNAUTHORIZED => {
                let message = format!(
                    "{}; run `orana login`, or use `--user NAME` or ORANA_TOKEN",
                    problem.detail
                );
                return CommandError::new(FailureKind::Forbidden, message);
            }
            StatusCode::FORBIDDEN | StatusCode::TOO_MANY_REQUESTS => FailureKind::Forbidden,
            StatusCode::SERVICE_UNAVAILABLE => FailureKind::Unreachable,
            _ => FailureKind::Failed,
        };
        return CommandError::new(kind, describe(problem));
    }
    let text = String::from_utf8_lossy(&rejection.body);
    let kind = match status {
        // The reason is about the cluster, not about the request.
        StatusCode::CONFLICT => return CommandError::new(FailureKind::Failed, text.trim()),
        StatusCode::NOT_FOUND => FailureKind::NotFound,
        StatusCode::FORBIDDEN => FailureKind::Forbidden,
        _ => FailureKind::Failed,
    };
    CommandError::new(kind, format_args!("`{url}` returned {status}: {}", text.trim()))
}

/// The detail of a problem, without the API's names for the values of `--scope` and `--binding`.
fn describe(problem: &Problem) -> String {
    let (prefix, subject) = match problem.field.as_deref() {
        Some("scopes") => ("`scopes`: ", "scope"),
        Some("bindings") => ("`bindings`: ", "role bindings"),
        _ => return problem.detail.clone(),
    };
    let reason = problem.detail.strip_prefix(prefix).unwrap_or(&problem.detail);
    format!("invalid {subject}: {reason}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_scope_is_reported_without_the_field_of_the_api() {
        let problem = Problem::field("scopes", "`a:b` is unknown");
        assert_eq!(describe(&problem), "invalid scope: `a:b` is unknown");
    }
}
