//! Records what routers did with a call, for explanations. Normal calls use a disabled report, which
//! costs nothing.

use std::sync::Arc;

use serde::Serialize;

use crate::candidates::Candidates;
use crate::work_budget::spend;

/// Where a router records what it has removed, so that an explanation can show it. Only explanations keep the records.
#[derive(Debug, Default)]
pub struct RouteReport {
    stages: Option<Vec<ExplainStage>>,
    router: String,
}

/// One stage of an explanation: what a part of a rule removed.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ExplainStage {
    /// The name of the router (`tag`, `condition`, …) or of another stage.
    pub name: String,
    /// The rule and its line: `tag gray (rule order-service.tag-router line 4)`.
    pub rule: String,
    /// Number of providers before this stage.
    #[serde(rename = "in")]
    pub before: usize,
    /// Number of providers after this stage.
    #[serde(rename = "out")]
    pub after: usize,
    /// Addresses of the removed providers, as `host:port`.
    pub removed: Vec<Arc<str>>,
}

impl ExplainStage {
    /// A stage that reduced `before` to `after`.
    pub(crate) fn new(name: &str, rule: String, before: &Candidates<'_>, after: &Candidates<'_>) -> ExplainStage {
        ExplainStage {
            name: name.to_owned(),
            rule,
            before: before.len(),
            after: after.len(),
            removed: before.removed_in(after),
        }
    }
}

impl RouteReport {
    /// A report that records nothing.
    #[doc(hidden)]
    pub fn disabled() -> RouteReport {
        RouteReport::default()
    }

    /// A report that records stages.
    #[doc(hidden)]
    pub fn recording() -> RouteReport {
        RouteReport {
            stages: Some(Vec::new()),
            router: String::new(),
        }
    }

    /// Records that a part of a rule reduced `before` to `after`. Routers also record a rule that
    /// removed nothing or did not apply.
    pub fn add_stage(&mut self, rule: impl FnOnce() -> String, before: &Candidates<'_>, after: &Candidates<'_>) {
        if let Some(stages) = &mut self.stages
            && spend(before.len() + size_of::<ExplainStage>())
        {
            let stage = ExplainStage::new(&self.router, rule(), before, after);
            spend(stage.rule.len() + size_of_val(&stage.removed[..]));
            stages.push(stage);
        }
    }

    /// The recorded stages in order.
    #[doc(hidden)]
    pub fn into_stages(self) -> Vec<ExplainStage> {
        self.stages.unwrap_or_default()
    }

    pub(super) fn set_router(&mut self, name: &str) {
        if self.stages.is_some() {
            name.clone_into(&mut self.router);
        }
    }
}
