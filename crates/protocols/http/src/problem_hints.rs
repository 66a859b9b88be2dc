//! `/v1/problems/{kind}`: what the `type` of an error response means.

use orana_access::Caller;
use orana_api::{ExplainProblem, ProblemHint};
use orana_transport::ApiError;

pub(crate) async fn explain_problem((): &(), _: &Caller, request: ExplainProblem) -> Result<ProblemHint, ApiError> {
    let hint = match &*request.kind {
        "bad-request" | "unprocessable-entity" => {
            "The request is invalid. `field` or `errors` identifies the invalid input."
        }
        "unauthorized" => "Send a user with basic authentication, or a token as `Authorization: Bearer`.",
        "forbidden" => "The account does not have the required role or scope, or the credentials came without TLS.",
        "not-found" | "method-not-allowed" => "The path, its method or its subject does not exist.",
        "conflict" => "The change is unsafe in the current state. Nothing was written.",
        "precondition-failed" => "Another client has changed the content. `current` and `diff` show how.",
        "precondition-required" => "Send the ETag as `If-Match`, or `If-None-Match: *` for a new configuration.",
        "payload-too-large" | "request-timeout" => "The body is too large, or it arrived too slowly.",
        "too-many-requests" => "Too many logins have failed. Wait for a minute.",
        "bad-gateway" => "A provider, an identity provider or Prometheus did not respond correctly.",
        "service-unavailable" => "This member is starting, or has lost quorum. Try another one.",
        "internal-server-error" => "The server has failed. Its log has the reason.",
        _ => return Err(ApiError::not_found("unknown kind of problem")),
    };
    Ok(ProblemHint { hint: hint.to_owned() })
}
