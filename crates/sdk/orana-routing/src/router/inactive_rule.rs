//! A router for a rule without effect, so that explanations can show the rule.

use super::{RouteReport, Router, RouterOutput};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::route_key::RouteKey;

/// Removes no provider and only reports a note.
#[derive(Clone, Debug)]
pub struct InactiveRule {
    name: String,
    note: String,
}

impl InactiveRule {
    /// A rule for the router `name`. `note` names the rule and the reason why it has no effect.
    pub fn new(name: &str, note: &str) -> InactiveRule {
        InactiveRule {
            name: name.to_owned(),
            note: note.to_owned(),
        }
    }
}

impl Router for InactiveRule {
    fn name(&self) -> &str {
        &self.name
    }

    fn route_key(&self, _: &RoutingCall<'_>, _: &mut RouteKey) {}

    fn route<'l>(
        &self,
        _: &RoutingCall<'_>,
        set: Candidates<'l>,
        report: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        report.add_stage(|| self.note.clone(), &set, &set);
        Ok(RouterOutput::Set(set))
    }
}
