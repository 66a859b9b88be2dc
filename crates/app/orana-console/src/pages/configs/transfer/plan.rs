//! The review of an import or a clone. It has the sentences of all three policies, and the style sheet shows those of
//! the chosen one.

use askama::Template;
use orana_api::Problem;
use orana_api::transfers::{ConflictPolicy, PlannedConfig, SkippedFile, TransferPlan, TransferStatus};

use crate::html::Html;
use crate::page::{PageResult, Review};
use crate::pages::traffic::rules;
use crate::request::PageRequest;
use crate::ui;
use crate::words::Sentence;

const POLICIES: [ConflictPolicy; 3] = [ConflictPolicy::Abort, ConflictPolicy::Skip, ConflictPolicy::Overwrite];
const MAX_SHOWN_DIFFS: usize = 50;

pub(super) struct PlanReview {
    pub(super) title: Html,
    /// The file or the namespace that the configurations come from.
    pub(super) source: Html,
    /// The hidden fields of the first step.
    pub(super) passed_on: Html,
    pub(super) problem: Option<Box<Problem>>,
}

#[derive(Template)]
#[template(path = "configs/transfer/plan.html")]
struct PlanTemplate<'a> {
    request: &'a PageRequest,
    plan: &'a TransferPlan,
    review: &'a PlanReview,
    policies: &'a [ConflictPolicy],
}

#[derive(Template)]
#[template(path = "configs/transfer/skipped.html")]
pub(super) struct SkippedTemplate<'a> {
    pub(super) request: &'a PageRequest,
    pub(super) files: &'a [SkippedFile],
}

#[derive(Template)]
#[template(
    source = r#"{% for (policy, text) in variants %}<span data-policy="{{ policy }}">{{ text }}</span>{% endfor %}"#,
    ext = "html"
)]
struct VariantsTemplate {
    variants: Vec<(ConflictPolicy, Html)>,
}

#[derive(Template)]
#[template(source = "<b>{{ text }}</b>", ext = "html")]
struct HeadlineTemplate {
    text: Html,
}

/// The number of lines that differ. A replaced line counts once.
pub(super) fn changed_lines(diff: &str) -> usize {
    let count = |mark: char| diff.lines().filter(|line| line.starts_with(mark)).count();
    count('-').max(count('+'))
}

impl PlanTemplate<'_> {
    fn count(&self, status: TransferStatus) -> usize {
        self.plan.count(status)
    }

    fn has_conflicts(&self) -> bool {
        self.count(TransferStatus::Changed) > 0
    }

    /// Without conflicts, there is no choice, and all policies do the same.
    fn variants(&self, say: impl Fn(ConflictPolicy) -> Sentence) -> Html {
        if !self.has_conflicts() {
            return say(ConflictPolicy::Skip).html();
        }
        let variants = POLICIES.map(|policy| (policy, say(policy).html())).to_vec();
        Html::of(&VariantsTemplate { variants })
    }

    fn is_chosen(&self, policy: &ConflictPolicy) -> bool {
        self.request
            .term("policy")
            .ok()
            .flatten()
            .unwrap_or(ConflictPolicy::Abort)
            == *policy
    }

    fn summary(&self) -> Html {
        let request = self.request;
        let counts = request
            .say("plan-summary")
            .markup("source", &self.review.source)
            .count(self.plan.configs.len())
            .number("new", self.count(TransferStatus::New))
            .number("changed", self.count(TransferStatus::Changed))
            .number("same", self.count(TransferStatus::Same));
        let invalid = self.plan.configs.iter().filter(|config| config.error_line.is_some());
        let validity = match invalid.count() {
            0 => request.say("plan-valid"),
            count => request.say("plan-invalid").count(count),
        };
        Html::join([counts, validity], " ")
    }

    /// Names the namespace of a config unless it is the current one.
    fn other_namespace(&self, config: &PlannedConfig) -> Html {
        if config.name.namespace == self.request.namespace {
            return Html::default();
        }
        self.request.namespace_badge(&config.name.namespace)
    }

    fn badge(&self, config: &PlannedConfig) -> &'static str {
        match config.status {
            TransferStatus::New => "badge ok",
            TransferStatus::Changed | TransferStatus::Absent => "badge warn",
            TransferStatus::Same => "badge",
        }
    }

    fn difference(&self, config: &PlannedConfig) -> Html {
        let request = self.request;
        match config.status {
            TransferStatus::New => request.say("plan-lines").count(config.lines).html(),
            TransferStatus::Changed if config.diff.is_empty() => request.say("plan-attributes-differ").html(),
            TransferStatus::Changed => request
                .say("plan-lines-differ")
                .count(changed_lines(&config.diff))
                .html(),
            TransferStatus::Same | TransferStatus::Absent => Html::default(),
        }
    }

    fn outcome(&self, config: &PlannedConfig) -> Html {
        let request = self.request;
        let listeners = config.listeners.unwrap_or(0);
        self.variants(|policy| match (config.status, policy) {
            (TransferStatus::Same | TransferStatus::Absent, _) | (TransferStatus::New, ConflictPolicy::Abort) => {
                request.say("plan-nothing")
            }
            (TransferStatus::New, _) if listeners > 0 => request.say("plan-create-followed").count(listeners),
            (TransferStatus::New, _) => request.say("plan-create"),
            (TransferStatus::Changed, ConflictPolicy::Abort) => request.say("plan-stops"),
            (TransferStatus::Changed, ConflictPolicy::Skip) => request.say("plan-policy-skip"),
            (TransferStatus::Changed, _) if listeners > 0 => request.say("plan-overwrite-followed").count(listeners),
            (TransferStatus::Changed, _) => request.say("plan-policy-overwrite"),
        })
    }

    fn diffs(&self) -> Vec<&PlannedConfig> {
        let changed = self.plan.configs.iter().filter(|config| !config.diff.is_empty());
        changed.take(MAX_SHOWN_DIFFS).collect()
    }

    fn diff(&self, config: &PlannedConfig) -> Html {
        let request = self.request;
        request.diff(&config.diff, request.say("plan-present"), self.review.source.clone())
    }

    fn skipped(&self) -> Html {
        Html::of(&SkippedTemplate {
            request: self.request,
            files: &self.plan.skipped,
        })
    }

    /// The dry run overwrites, so this is the largest effect of any policy.
    fn effect_of_rules(&self) -> Html {
        let effect = self.plan.change.effect.as_ref();
        effect.map_or_else(Html::default, |effect| rules::effect(self.request, effect))
    }

    fn headline(&self, policy: ConflictPolicy) -> Sentence {
        let is_written = |config: &&PlannedConfig| match config.status {
            TransferStatus::New => true,
            TransferStatus::Changed => policy == ConflictPolicy::Overwrite,
            TransferStatus::Same | TransferStatus::Absent => false,
        };
        let written: Vec<&PlannedConfig> = self.plan.configs.iter().filter(is_written).collect();
        let clients: usize = written.iter().filter_map(|config| config.listeners).sum();
        let request = self.request;
        if policy == ConflictPolicy::Abort {
            request.say("plan-aborts").count(self.count(TransferStatus::Changed))
        } else if written.is_empty() && self.plan.new_namespaces.is_empty() {
            request.say("plan-changes-nothing")
        } else if written.iter().any(|config| config.listeners.is_none()) {
            request.say("plan-clients-at-least").count(clients)
        } else if clients == 0 {
            request.say("plan-no-client")
        } else {
            request.say("plan-clients").count(clients)
        }
    }

    fn button(&self, policy: ConflictPolicy) -> Sentence {
        let new = self.count(TransferStatus::New);
        let overwritten = match policy {
            ConflictPolicy::Overwrite => self.count(TransferStatus::Changed),
            ConflictPolicy::Abort | ConflictPolicy::Skip => 0,
        };
        let request = self.request;
        match (new, overwritten) {
            (0, 0) if !self.plan.new_namespaces.is_empty() => request.say("namespaces-create"),
            (0, 0) => request.say("close"),
            (_, 0) => request.say("plan-button-create").count(new),
            (0, _) => request.say("plan-button-overwrite").count(overwritten),
            _ => request
                .say("plan-button-both")
                .count(new)
                .number("changed", overwritten),
        }
    }
}

impl PlanReview {
    pub(super) fn show(self, request: &PageRequest, plan: &TransferPlan) -> PageResult {
        let template = PlanTemplate {
            request,
            plan,
            review: &self,
            policies: &POLICIES,
        };
        let has_changes = plan.count(TransferStatus::Same) < plan.configs.len() || !plan.new_namespaces.is_empty();
        let can_write = request.is_operator() && has_changes;
        let headline = template.variants(|policy| template.headline(policy));
        let review = Review {
            title: self.title.clone(),
            concerns_server: true,
            subtitle: template.summary(),
            body: Html::of(&template),
            problem: self.problem.clone(),
            asks_reason: can_write,
            footer: Html::of(&HeadlineTemplate { text: headline }),
            confirm: can_write.then(|| template.variants(|policy| template.button(policy))),
            back: request.link("/configs"),
            ..Review::default()
        };
        review.show(request)
    }
}
