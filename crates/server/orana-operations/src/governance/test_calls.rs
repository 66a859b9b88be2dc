//! Calls a method of a provider for an operator, as a generic call.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana::{Application, json_text, json_value};
use orana_core::{ServiceUrl, percent};
use orana_state::State;
use orana_state::audit::AuditedChange;
use serde_json::{Map, Value, json};

use crate::inventory::{RegisteredProcess, ServiceKind, ServiceSummary, find_service};
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

const MAX_RESULT_BYTES: usize = 1 << 20;
const MAX_TIMEOUT: Duration = Duration::from_secs(60);

/// The methods of a service, with their types if a provider has published its definition.
pub(crate) fn methods(state: &State, service: &ServiceSummary, providers: &[RegisteredProcess]) -> Vec<Value> {
    let definition = service.applications(false).into_iter().find_map(|application| {
        let (key, mut seen) = (&service.key, BTreeSet::from([""]));
        let interface = percent::encode(key.interface());
        let mut names = vec![
            "/dubbo/metadata",
            &interface,
            key.version().unwrap_or_default(),
            key.group().unwrap_or_default(),
            "provider",
            application,
        ];
        // Dubbo leaves out a name that the path has already.
        names.retain(|name| seen.insert(name));
        serde_json::from_slice::<Value>(state.node(&names.join("/"))?.data()?).ok()
    });
    match definition
        .as_ref()
        .and_then(|definition| definition["methods"].as_array())
    {
        Some(methods) => methods
            .iter()
            .map(|method| {
                json!({
                    "name": method["name"],
                    "types": method["parameterTypes"],
                    "returns": method["returnType"],
                })
            })
            .collect(),
        None => providers
            .iter()
            .flat_map(|provider| provider.url.list("methods"))
            .collect::<BTreeSet<_>>()
            .into_iter()
            .map(|name| {
                json!({
                    "name": name,
                })
            })
            .collect(),
    }
}

pub(crate) async fn call(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (service, method) = (
        find_service(api, request, &request.required("service")?).await?,
        request.required("method")?,
    );
    let arguments = json_value(request.text("arguments").as_deref().unwrap_or("[]"), "java.lang.Object")
        .map_err(|error| ApiError::field("arguments", error))?;
    let arguments = arguments
        .as_list()
        .map(|list| list.items.clone())
        .ok_or_else(|| ApiError::field("arguments", "expected a JSON array"))?;
    let attachments: std::collections::BTreeMap<String, String> =
        serde_json::from_str(request.text("attachments").as_deref().unwrap_or("{}"))
            .map_err(|error| ApiError::field("attachments", error))?;
    let (types, timeout) = (
        request.list("types")?,
        request
            .duration("timeout")?
            .unwrap_or(Duration::from_secs(5))
            .min(MAX_TIMEOUT),
    );
    let types: Vec<&str> = types.iter().map(String::as_str).collect();

    // Only registered providers are called, and their URLs cannot configure filters in this process.
    let is_wanted = |provider: &RegisteredProcess| {
        request
            .text("address")
            .map_or(provider.is_listed(), |address| provider.address.to_string() == address)
    };
    let provider = service
        .read_providers(&api.member.clone_state())
        .into_iter()
        .find(is_wanted)
        .filter(|_| service.kind == ServiceKind::Interface);
    let provider =
        provider.ok_or_else(|| ApiError::not_found(format!("`{}` has no such Dubbo provider", service.id)))?;
    let url: ServiceUrl = provider.url.edit().retain(|key, _| key == "token").build();
    api.commit(
        request,
        "call",
        &format!("{} {method} at {}", service.id, provider.address),
        AuditedChange::default(),
    )
    .await??;

    let key = &service.key;
    let reference = Application::new("orana-console")
        .consumer()
        .refer_to(key.interface())
        .group(key.group().unwrap_or_default())
        .version(key.version().unwrap_or_default());
    let reference = reference
        .direct(&url.full_text())
        .retries(0)
        .timeout(timeout)
        .check_wait(timeout)
        .await;
    let reference = reference.map_err(|error| ApiError::new(axum::http::StatusCode::BAD_GATEWAY, error.to_string()))?;
    let reference = attachments
        .iter()
        .fold(reference, |reference, (name, text)| reference.attachment(name, text));
    let started = Instant::now();
    let (result, response) = orana::with_response_context(reference.call_generic(
        &method,
        (!types.is_empty()).then_some(&types),
        &arguments,
    ))
    .await;
    let outcome = match result
        .map_err(|error| error.to_string())
        .and_then(|value| json_text(&value, MAX_RESULT_BYTES).map_err(|error| error.to_string()))
    {
        Ok(text) => json!({"result": serde_json::from_str(&text).unwrap_or(Value::String(text))}),
        Err(error) => json!({ "error": error }),
    };
    let attachments: Map<_, _> = response
        .attachments
        .iter()
        .filter(|(name, _)| *name != "dubbo")
        .map(|(name, text)| (name.to_owned(), text.into()))
        .collect();
    Ok(merge(
        outcome,
        json!({
            "provider": provider.address.to_string(),
            "elapsed_ms": started.elapsed().as_micros() as f64 / 1e3,
            "attachments": attachments,
        }),
    ))
}
