//! The review page for draining one or more addresses. The drain applies to the current namespace, unless the user
//! chooses all namespaces.

use askama::Template;
use orana_api::drains::{DrainPreview, DrainedService, PreviewDrain, StartDrain};
use orana_api::{Problem, ProblemCode, message};
use orana_core::NamespaceId;

use super::drain_progress::badges;
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review};
use crate::pages::diagnostics::addresses::{chosen_addresses, next_page};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, service_name};
use crate::words::Sentence;

/// A host can have hundreds of services, so the page shows only this many, starting with those at risk.
const SHOWN_SERVICES: usize = 12;
/// The values of the `for` field, each with the suffix of its label's message ID.
const DURATIONS: [(&str, &str); 5] = [
    ("", "hand"),
    ("exit", "exit"),
    ("30m", "30m"),
    ("2h", "2h"),
    ("24h", "24h"),
];

#[derive(Template)]
#[template(path = "deployments/drain.html")]
struct DrainTemplate<'a> {
    request: &'a PageRequest,
    addresses: &'a [String],
    preview: &'a DrainPreview,
    /// Whether the user must accept that consumers lose their last provider.
    is_last: bool,
}

#[derive(Template)]
#[template(path = "deployments/drain_effect.html")]
struct EffectTemplate<'a> {
    request: &'a PageRequest,
    preview: &'a DrainPreview,
}

pub(super) struct DurationOption {
    pub(super) value: &'static str,
    pub(super) label: Sentence,
    pub(super) is_chosen: bool,
}

pub(super) fn durations(request: &PageRequest) -> Vec<DurationOption> {
    let option = |(value, name): (&'static str, &str)| DurationOption {
        value,
        label: request.label("drains-for", name),
        is_chosen: request.value("for") == value,
    };
    DURATIONS.into_iter().map(option).collect()
}

/// What a drain leaves of each service.
pub(super) fn effect_table(request: &PageRequest, preview: &DrainPreview) -> Html {
    Html::of(&EffectTemplate { request, preview })
}

fn is_everywhere(request: &PageRequest) -> bool {
    request.value("scope") == "all"
}

fn namespace(request: &PageRequest) -> Option<NamespaceId> {
    (!is_everywhere(request)).then(|| request.namespace.clone())
}

pub(super) fn takes_last_provider(preview: &DrainPreview) -> bool {
    preview.services.iter().any(|service| service.needs_force)
}

async fn start(request: &PageRequest, addresses: &[String], preview: &DrainPreview) -> ApiResult<()> {
    let force = request.flag("force");
    // The server would reject only the last of the addresses, after it has drained the others.
    if addresses.len() > 1 && !force && takes_last_provider(preview) {
        let cause = message!(
            LastInstanceUnconfirmed,
            "consumers would have no provider; confirm the warning to continue"
        );
        return Err(Problem::new(ProblemCode::LastInstance, cause).into());
    }
    let until_exit = request.value("for") == "exit";
    let duration = if until_exit { None } else { request.parsed("for")? };
    for address in addresses {
        let drain = StartDrain {
            address: address.clone(),
            namespace: namespace(request),
            duration,
            until_exit,
            force,
            wait: None,
            reason: request.text("reason"),
        };
        request.call(&drain).await?;
    }
    Ok(())
}

pub(crate) async fn review(request: &PageRequest) -> PageResult {
    let addresses = chosen_addresses(request);
    let query = PreviewDrain {
        addresses: addresses.join(","),
        namespace: namespace(request),
    };
    let mut preview = request.call(&query).await?;
    let mut problem = None;
    if request.is_confirmed() {
        match start(request, &addresses, &preview).await {
            Ok(()) => return PageResponse::redirect(next_page(request, &addresses)),
            Err(rejection) => problem = Some(rejection),
        }
        // The addresses before the rejected one are drained now.
        preview = request.call_quietly(&query).await?;
    }
    let was_rejected_as_last = problem
        .as_ref()
        .is_some_and(|problem| problem.code == ProblemCode::LastInstance);
    let body = DrainTemplate {
        request,
        addresses: &addresses,
        preview: &preview,
        is_last: was_rejected_as_last || takes_last_provider(&preview),
    };
    let title = match &addresses[..] {
        [address] => request.say("drains-title").with("address", address),
        _ => request.say("drains-title-many").count(addresses.len()),
    };
    Review {
        title: title.html(),
        subtitle: request.say("drains-subtitle").html(),
        body: Html::of(&body),
        problem,
        asks_reason: true,
        confirm: Some(request.say("drains-drain").html()),
        back: next_page(request, &addresses),
        ..Review::default()
    }
    .show(request)
}

impl DrainTemplate<'_> {
    fn is_everywhere(&self) -> bool {
        is_everywhere(self.request)
    }

    fn effect(&self) -> Html {
        effect_table(self.request, self.preview)
    }

    fn warnings(&self) -> Vec<Sentence> {
        let request = self.request;
        let preview = self.preview;
        let mut warnings = Vec::new();
        if !preview.serves_elsewhere.is_empty() {
            warnings.push(
                request
                    .say("drains-elsewhere")
                    .markup("namespaces", badges(request, &preview.serves_elsewhere)),
            );
        }
        if !preview.vacant.is_empty() {
            warnings.push(
                request
                    .say("drains-vacant")
                    .with("addresses", preview.vacant.join(", ")),
            );
        }
        warnings
    }

    fn durations(&self) -> Vec<DurationOption> {
        durations(self.request)
    }
}

impl EffectTemplate<'_> {
    fn services(&self) -> &[DrainedService] {
        &self.preview.services[..self.preview.services.len().min(SHOWN_SERVICES)]
    }

    fn further_services(&self) -> usize {
        self.preview.services.len().saturating_sub(SHOWN_SERVICES)
    }

    fn name(&self, service: &DrainedService) -> String {
        service_name(&service.id).to_owned()
    }
}
