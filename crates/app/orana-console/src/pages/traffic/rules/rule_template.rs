//! The form of a rule template, such as a new timeout. It is a review whose effect follows the fields.

use askama::Template;
use orana_api::changes::{ApplyRuleTemplate, ChangeResult, RuleTemplateKind};
use orana_api::services::{ListServices, Service, ServiceKind};
use orana_api::{MAX_PAGE_SIZE, MessageCode, TextList};

use super::choices::{self, Choice, ServiceChoices};
use super::effect::{is_accepted, outcome};
use crate::form::FormValues;
use crate::html::Html;
use crate::link::Link;
use crate::page::{PageResponse, PageResult, Review};
use crate::request::{ApiResult, PageRequest};
use crate::ui::short_name;

const KINDS: [RuleTemplateKind; 9] = [
    RuleTemplateKind::Timeout,
    RuleTemplateKind::Retries,
    RuleTemplateKind::Route,
    RuleTemplateKind::Share,
    RuleTemplateKind::Weight,
    RuleTemplateKind::Balance,
    RuleTemplateKind::Tag,
    RuleTemplateKind::Access,
    RuleTemplateKind::Disable,
];
/// The messages that only say that the form is not complete yet.
const INCOMPLETE: [MessageCode; 3] = [
    MessageCode::MissingField,
    MessageCode::RuleTemplateNoSelection,
    MessageCode::RuleTemplateNoHosts,
];

#[derive(Template)]
#[template(path = "traffic/rules/rule_template.html")]
struct FormTemplate<'a> {
    request: &'a PageRequest,
    kind: RuleTemplateKind,
    tabs: Vec<RuleTemplateTab>,
    /// The hidden fields with the services or the application.
    scope: Html,
    present: Vec<Html>,
    choices: &'a ServiceChoices,
    instances: Vec<Choice>,
    effect: Html,
}

#[derive(Template)]
#[template(path = "traffic/rules/options.html")]
struct OptionsTemplate {
    options: Vec<Choice>,
}

#[derive(Template)]
#[template(path = "traffic/rules/scope.html")]
struct ScopeTemplate<'a> {
    request: &'a PageRequest,
    services: &'a [Service],
    is_complete: bool,
}

struct RuleTemplateTab {
    link: Link,
    label: Html,
    is_current: bool,
}

/// The services or the application that a rule template concerns.
struct RuleTemplateScope {
    services: Vec<String>,
    application: Option<String>,
}

/// The values of check boxes. A box that is not ticked sends nothing, so the URL counts only before the first post.
fn ticked(request: &PageRequest) -> &FormValues {
    if request.form.0.is_empty() {
        &request.query
    } else {
        &request.form
    }
}

fn is_ticked(request: &PageRequest, name: &str) -> bool {
    ticked(request).get(name) == Some("true")
}

fn chosen_addresses(request: &PageRequest) -> Vec<&str> {
    let values = [ticked(request).all("address"), ticked(request).all("addresses")].concat();
    values.into_iter().flat_map(|value| value.split(',')).collect()
}

fn read_rule_template(request: &PageRequest, kind: RuleTemplateKind) -> ApiResult<ApplyRuleTemplate> {
    let addresses = TextList::split(&chosen_addresses(request).join(","));
    let has_force = kind.accepts_force() && !is_ticked(request, "remove");
    Ok(ApplyRuleTemplate {
        service: request.list("service"),
        application: request.text("application"),
        namespace: Some(request.namespace.clone()),
        // The URL keeps the selected instances while the user visits the tabs of other templates.
        addresses: Some(addresses).filter(|list| kind.selects_instances() && !list.0.is_empty()),
        condition: request.text("where"),
        method: request.text("method"),
        weight: request.parsed("weight")?,
        percent: request.parsed("percent")?,
        balance: request.term("balance")?,
        timeout: request.parsed("timeout")?,
        retries: request.parsed("retries")?,
        allow: request.list("allow"),
        deny: request.list("deny"),
        tag: request.text("tag"),
        when: request.text("own_when").or(request.text("when")),
        then: request.text("own_then").or(request.text("then")),
        // The field concerns all routes of the document, so only the user's word changes it.
        force: request.parsed("force")?.filter(|_| has_force),
        remove: is_ticked(request, "remove"),
        revert_after: request.parsed("revert_after")?,
        reason: request.text("reason"),
        ..ApplyRuleTemplate::new(kind)
    })
}

/// Tries the rule template, and makes the change if the user has confirmed it and has accepted its warnings.
async fn submit(request: &PageRequest, kind: RuleTemplateKind, is_confirmed: bool) -> ApiResult<ChangeResult> {
    let mut template = read_rule_template(request, kind)?;
    template.dry_run = true;
    let tried = request.call(&template).await?;
    if !is_confirmed || !is_accepted(request, &tried) {
        return Ok(tried);
    }
    template.dry_run = false;
    request.call(&template).await
}

impl FormTemplate<'_> {
    fn options(&self, field: &str) -> Html {
        let request = self.request;
        let options = match field {
            "balance" => choices::balancers(request),
            "revert_after" => choices::revert_times(request),
            "method" => self.choices.methods(request),
            "when" => self.choices.calls(request),
            _ => self.choices.groups(request, field),
        };
        if options.is_empty() {
            return Html::default();
        }
        Html::of(&OptionsTemplate { options })
    }

    fn is_removal(&self) -> bool {
        is_ticked(self.request, "remove")
    }

    fn has_own_conditions(&self) -> bool {
        self.request.text("own_when").is_some() || self.request.text("own_then").is_some()
    }
}

impl RuleTemplateScope {
    fn fields(&self) -> impl Iterator<Item = (&'static str, &String)> {
        let services = self.services.iter().map(|id| ("service", id));
        services.chain(self.application.iter().map(|name| ("application", name)))
    }

    fn tabs(&self, request: &PageRequest, current: RuleTemplateKind) -> Vec<RuleTemplateTab> {
        let mut form = request.link("/change");
        for (name, value) in self.fields() {
            form = form.and(name, value);
        }
        form = form.with("address", chosen_addresses(request).join(","));
        let tab = |kind: RuleTemplateKind| RuleTemplateTab {
            link: form.clone().with("template", kind),
            label: request.label("rules-tab", kind).html(),
            is_current: kind == current,
        };
        KINDS.into_iter().map(tab).collect()
    }

    fn subtitle(&self, request: &PageRequest) -> Html {
        match (&self.application, &self.services[..]) {
            (Some(name), _) => request.say("rules-for-application").with("name", name).html(),
            (None, [id]) => request.say("rules-for-service").with("name", short_name(id)).html(),
            (None, ids) => request.say("rules-for-services").count(ids.len()).html(),
        }
    }

    fn page(&self, request: &PageRequest, choices: &ServiceChoices) -> Link {
        match (&self.application, self.services.len()) {
            (Some(name), _) => request.link("/applications").segment(name),
            (None, 1) => Link::service(choices.service_id()),
            (None, _) => request.link("/rules"),
        }
    }
}

/// The first step if the link names no service.
async fn choose_service(request: &PageRequest) -> PageResult {
    let query = ListServices {
        namespace: Some(request.namespace.clone()),
        kind: Some(ServiceKind::Interface),
        size: Some(MAX_PAGE_SIZE),
        ..ListServices::default()
    };
    let list = request.call_quietly(&query).await?;
    let template = ScopeTemplate {
        request,
        services: &list.services,
        is_complete: list.page.total == list.services.len(),
    };
    let review = Review {
        title: request.say("rules-add").html(),
        body: Html::of(&template),
        confirm: (!list.services.is_empty()).then(|| request.say("rules-continue").html()),
        back: request.link("/rules"),
        ..Review::default()
    };
    review.show(request)
}

pub(super) async fn review(request: &PageRequest) -> PageResult {
    let scope = RuleTemplateScope {
        services: request.list("service").unwrap_or_default().0,
        application: request.text("application"),
    };
    if scope.fields().next().is_none() {
        return choose_service(request).await;
    }
    let choices = ServiceChoices::read(request, scope.services.first().cloned()).await?;
    if request.value("template") == "compare" {
        let comparison = Link::service(choices.service_id()).segment("compare");
        return PageResponse::redirect(comparison.with("address", chosen_addresses(request).join(",")));
    }
    let kind = request.term("template")?.unwrap_or(RuleTemplateKind::Timeout);
    let mut review = Review {
        title: request.label("rules-title", kind).html(),
        subtitle: scope.subtitle(request),
        asks_reason: true,
        confirm: request.may_operate().then(|| request.say("rules-publish").html()),
        back: scope.page(request, &choices),
        ..Review::default()
    };
    // The main button of the first step has only chosen the service.
    let is_confirmed = request.is_confirmed() && !request.flag("chooses_service");
    let mut effect = Html::default();
    match submit(request, kind, is_confirmed).await {
        Ok(ChangeResult { id: Some(id), .. }) => return PageResponse::redirect(review.back.with("change", id)),
        Ok(tried) => effect = outcome(request, &tried),
        Err(problem) if is_confirmed => review.problem = Some(problem),
        Err(problem) => {
            let code = problem.cause.as_ref().map_or(MessageCode::Other, |cause| cause.code);
            if !INCOMPLETE.contains(&code) {
                effect = request.problem_notice(&problem);
            }
        }
    }
    let hidden = scope.fields().map(|(name, value)| request.hidden_field(name, value));
    review.body = Html::of(&FormTemplate {
        request,
        kind,
        tabs: scope.tabs(request, kind),
        scope: Html::join(hidden, ""),
        present: choices.present(request, kind).await?,
        choices: &choices,
        instances: choices.instances(request, &chosen_addresses(request)),
        effect,
    });
    review.show(request)
}
