//! What the form of a rule template offers: the methods, callers, parameters and instances that exist, and the value
//! that is in force.

use std::fmt::Display;

use orana_api::applications::GetApplication;
use orana_api::changes::RuleTemplateKind;
use orana_api::configs::ListRules;
use orana_api::explain::ExplainCall;
use orana_api::rules::RuleAction;
use orana_api::services::{GetService, ServiceDetails};
use orana_api::traffic::{GetTraffic, ServiceTraffic};
use orana_api::{Problem, message};

use super::clause_sentence;
use crate::html::Html;
use crate::request::{ApiResult, PageRequest};
use crate::ui;

/// Every provider has this method, and no rule names it.
const NEUTRAL_METHOD: &str = "$echo";
const BALANCERS: [&str; 5] = [
    "random",
    "roundrobin",
    "leastactive",
    "shortestresponse",
    "consistenthash",
];
const REVERT_MINUTES: [u32; 5] = [10, 30, 60, 240, 1_440];
/// Further instances are selected by a parameter, or on the page of the service.
const MAX_INSTANCES: usize = 100;

/// An option of a list, or a check box.
pub(super) struct Choice {
    pub(super) value: String,
    pub(super) label: Html,
    pub(super) is_chosen: bool,
}

/// The first service of a rule template. It stands for the others.
pub(super) struct ServiceChoices {
    details: ServiceDetails,
    traffic: ServiceTraffic,
}

fn choice(value: impl Display, label: Html) -> Choice {
    Choice {
        value: value.to_string(),
        label,
        is_chosen: false,
    }
}

/// Marks the options with the chosen values, and adds those that are missing. Spaces do not count.
fn choosing(mut options: Vec<Choice>, chosen: &[&str]) -> Vec<Choice> {
    for value in chosen {
        let plain = value.replace(' ', "");
        match options.iter_mut().find(|known| known.value.replace(' ', "") == plain) {
            Some(known) => known.is_chosen = true,
            None => options.push(Choice {
                is_chosen: true,
                ..choice(value, Html::text(value))
            }),
        }
    }
    options
}

pub(super) fn balancers(request: &PageRequest) -> Vec<Choice> {
    let mut options = vec![choice("", request.say("rules-choose").html())];
    options.extend(BALANCERS.map(|name| choice(name, request.label("rules-balancer", name).html())));
    choosing(options, &[request.value("balance")])
}

pub(super) fn revert_times(request: &PageRequest) -> Vec<Choice> {
    let mut options = vec![choice("", request.say("rules-revert-never").html())];
    for minutes in REVERT_MINUTES {
        let label = request
            .say("rules-revert-in")
            .markup("duration", request.duration(minutes * 60_000));
        options.push(choice(format!("{minutes}m"), label.html()));
    }
    choosing(options, &[request.value("revert_after")])
}

impl ServiceChoices {
    /// `id` is the first service of the request; without one, it has an application.
    pub(super) async fn read(request: &PageRequest, id: Option<String>) -> ApiResult<ServiceChoices> {
        let namespace = Some(request.namespace.clone());
        let id = match id {
            Some(id) => id,
            None => first_service(request).await?,
        };
        let details = GetService {
            id: id.clone(),
            namespace: namespace.clone(),
            group: None,
        };
        let traffic = GetTraffic {
            id,
            namespace,
            group: None,
        };
        Ok(ServiceChoices {
            details: request.call_quietly(&details).await?,
            traffic: request.call_quietly(&traffic).await?,
        })
    }

    pub(super) fn service_id(&self) -> &str {
        &self.details.service.id
    }

    fn method_names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.details.methods.iter().map(|one| one.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Empty if the providers have not published theirs.
    pub(super) fn methods(&self, request: &PageRequest) -> Vec<Choice> {
        if self.details.methods.is_empty() {
            return Vec::new();
        }
        let mut options = vec![choice("", request.say("rules-all-methods").html())];
        options.extend(
            self.method_names()
                .into_iter()
                .map(|name| choice(name, Html::text(name))),
        );
        choosing(options, &[request.value("method")])
    }

    /// The calls that a route can select.
    pub(super) fn calls(&self, request: &PageRequest) -> Vec<Choice> {
        let mut options = vec![choice("", request.say("rules-all-calls").html())];
        for caller in self.traffic.callers.iter().filter(|one| !one.application.is_empty()) {
            let label = request.say("rules-calls-from").with("name", &caller.application);
            options.push(choice(format!("application = {}", caller.application), label.html()));
        }
        for name in self.method_names() {
            let label = request.say("rules-calls-of").with("name", name);
            options.push(choice(format!("method = {name}"), label.html()));
        }
        choosing(options, &[request.value("when")])
    }

    /// The groups of instances, for the field `where` or `then`.
    pub(super) fn groups(&self, request: &PageRequest, field: &str) -> Vec<Choice> {
        let mut options = vec![choice("", request.say("rules-choose").html())];
        for parameter in &self.traffic.parameters {
            for value in &parameter.values {
                let condition = format!("{} = {}", parameter.name, value.value);
                let label = request.say("rules-group").with("condition", &condition);
                options.push(choice(condition, label.count(value.addresses.len()).html()));
            }
        }
        choosing(options, &[request.value(field)])
    }

    pub(super) fn instances(&self, request: &PageRequest, chosen: &[&str]) -> Vec<Choice> {
        let mut options = Vec::new();
        for instance in self.traffic.shares.iter().take(MAX_INSTANCES) {
            let label = request.say("rules-instance-now").number("weight", instance.weight);
            let label = label.with("address", &instance.address);
            let label = label.with("share", ui::percent(instance.share));
            options.push(choice(&instance.address, label.html()));
        }
        choosing(options, chosen)
    }

    /// What is in force now. The list of instances shows that for their weights.
    pub(super) async fn present(&self, request: &PageRequest, kind: RuleTemplateKind) -> ApiResult<Vec<Html>> {
        match kind {
            RuleTemplateKind::Timeout | RuleTemplateKind::Retries | RuleTemplateKind::Balance => {
                Ok(vec![self.present_setting(request, kind).await?])
            }
            RuleTemplateKind::Route | RuleTemplateKind::Access | RuleTemplateKind::Tag => {
                self.present_rules(request, kind).await
            }
            RuleTemplateKind::Weight | RuleTemplateKind::Share | RuleTemplateKind::Disable => Ok(Vec::new()),
        }
    }

    async fn present_setting(&self, request: &PageRequest, kind: RuleTemplateKind) -> ApiResult<Html> {
        let query = ExplainCall {
            id: self.service_id().to_owned(),
            method: Some(request.text("method").unwrap_or_else(|| NEUTRAL_METHOD.to_owned())),
            ..ExplainCall::default()
        };
        let call = request.call_quietly(&query).await?;
        let (value, source) = match kind {
            RuleTemplateKind::Timeout => (ui::millis(call.timeout.value), call.timeout.source),
            RuleTemplateKind::Retries => (ui::number(call.retries.value), call.retries.source),
            _ => (call.loadbalance.value, call.loadbalance.source),
        };
        Ok(request.label("rules-present", source).with("value", value).html())
    }

    async fn present_rules(&self, request: &PageRequest, kind: RuleTemplateKind) -> ApiResult<Vec<Html>> {
        let query = ListRules {
            service: Some(self.service_id().to_owned()),
            ..ListRules::default()
        };
        let list = request.call_quietly(&query).await?;
        let mut sentences = Vec::new();
        for clause in list.rules.iter().flat_map(|rule| &rule.clauses) {
            let kind_of_clause = match &clause.action {
                RuleAction::Route { then, .. } if then.is_empty() => RuleTemplateKind::Access,
                RuleAction::Route { .. } => RuleTemplateKind::Route,
                RuleAction::Tag { .. } => RuleTemplateKind::Tag,
                _ => continue,
            };
            if clause.enabled && kind_of_clause == kind {
                let sentence = clause_sentence(request, &clause.action);
                sentences.push(request.say("rules-present-clause").markup("rule", sentence).html());
            }
        }
        if sentences.is_empty() {
            sentences.push(request.say("rules-present-none").html());
        }
        Ok(sentences)
    }
}

/// A Dubbo interface of the application in the request, or else its first service.
async fn first_service(request: &PageRequest) -> ApiResult<String> {
    let query = GetApplication {
        name: request.value("application").to_owned(),
        namespace: Some(request.namespace.clone()),
        ..GetApplication::default()
    };
    let mut provided = request.call_quietly(&query).await?.provides;
    provided.sort_by_key(|id| !id.contains(':'));
    provided.into_iter().next().ok_or_else(|| {
        let cause = message!(
            RuleTemplateOnlyConsumer,
            "`{name}` provides no Dubbo interface",
            name = query.name
        );
        Problem::invalid("application", cause).into()
    })
}
