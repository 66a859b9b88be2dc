//! `mock`: providers with protocol `mock` only answer calls that request them (`MockInvokersSelector`).

use super::{RouteReport, Router, RouterOutput};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::route_key::RouteKey;

const MOCK_PROTOCOL: &str = "mock";

/// The attachment that requests mocks. `true`: only mocks are called; absent: no mock is called; any
/// other value: both.
const NEED_MOCK: &str = "invocation.need.mock";

/// Separates mock providers from real ones. Always the first router of a chain.
#[derive(Clone, Copy, Debug, Default)]
pub struct MockSelector;

impl Router for MockSelector {
    fn name(&self) -> &str {
        "mock"
    }

    fn route_key(&self, call: &RoutingCall<'_>, key: &mut RouteKey) {
        key.push_text(call.invocation.attachments.get(NEED_MOCK));
    }

    fn route<'l>(
        &self,
        call: &RoutingCall<'_>,
        set: Candidates<'l>,
        report: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        let wants_mock = match call.invocation.attachments.get(NEED_MOCK) {
            None => false,
            Some(value) if value.eq_ignore_ascii_case("true") => true,
            Some(_) => return Ok(RouterOutput::Set(set)),
        };
        let remaining = set.filtered(|endpoint| (endpoint.url().protocol() == Some(MOCK_PROTOCOL)) == wants_mock);
        if remaining.len() != set.len() {
            let note = match wants_mock {
                true => "the call requests only mock providers",
                false => "the call does not request mock providers",
            };
            report.add_stage(|| note.to_owned(), &set, &remaining);
        }
        Ok(RouterOutput::Set(remaining))
    }
}
