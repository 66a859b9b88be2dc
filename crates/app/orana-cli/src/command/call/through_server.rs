//! `orana call --via-server`. The server says where the consumer's call goes, and makes it as a test
//! call, which needs an operator.

use orana::ErrorCode;
use orana_api::test_calls::{CallMethod, CallOutcome};
use orana_api::{TextList, TimeSpan};
use orana_core::NamespaceId;
use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::{CallCommand, CallFailure, CallReport};
use crate::failure::{CommandError, FailureKind};

impl CallCommand {
    pub(super) fn call_through_server(&self, namespace: &NamespaceId) -> Result<(), CommandError> {
        let server = &self.source.server;
        let unsupported = [("--times", self.times > 1), ("--retries", self.retries > 0)];
        self.consumer.check_via_server(&unsupported)?;
        let question = self
            .consumer
            .explain_request(namespace, &self.method, self.consumer.caller().0);
        let route = server.send(&question)?;
        if let Some(reason) = route.no_provider_reason {
            return Err(CommandError::new(FailureKind::NotFound, reason));
        }
        let provider = route.candidates.into_iter().max_by_key(|candidate| candidate.weight);
        let arguments = self.arguments.trim();
        // A text keeps all digits of long numbers.
        let arguments = if arguments.starts_with('[') {
            arguments.to_owned()
        } else {
            format!("[{arguments}]")
        };
        let outcome = server.send(&CallMethod {
            service: question.id,
            namespace: question.namespace,
            group: question.group,
            method: self.method.clone(),
            arguments: Some(Json::String(arguments)),
            types: self.types.clone().map(TextList),
            address: provider.map(|provider| provider.address),
            timeout: Some(TimeSpan(self.timeout)),
            ..CallMethod::default()
        })?;
        let report = self.to_report(outcome)?;
        self.print(&report)?;
        let error = report
            .error
            .map(|error| CommandError::new(error.failure, error.message));
        error.map_or(Ok(()), Err)
    }

    fn to_report(&self, outcome: CallOutcome) -> Result<CallReport, CommandError> {
        let text = if self.output.is_structured() {
            outcome.result.to_string()
        } else {
            format!("{:#}", outcome.result)
        };
        let result = RawValue::from_string(text).map_err(|error| CommandError::new(FailureKind::Failed, error))?;
        let attachments = outcome.attachments.into_iter().filter(|(name, _)| name != "dubbo");
        Ok(CallReport {
            result: outcome.error.is_none().then_some(result),
            error: outcome.error.map(|message| CallFailure {
                code: ErrorCode::Unknown.number(),
                kind: ErrorCode::Unknown.name(),
                class: None,
                message,
                failure: FailureKind::Failed,
            }),
            provider: Some(outcome.provider),
            attachments: attachments.map(|(name, text)| (name, Json::String(text))).collect(),
            elapsed_us: (outcome.elapsed_ms * 1000.0) as u64,
        })
    }
}
