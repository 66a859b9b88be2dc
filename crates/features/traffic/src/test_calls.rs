//! Calls a method of a provider for an operator, as a generic call.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana::{Application, json};
use orana_access::Caller;
use orana_api::services::ServiceMethod;
use orana_api::test_calls::{CallMethod, CallOutcome};
use orana_api::{ProblemCode, message};
use orana_catalog::{Instance, Service, View};
use orana_core::Address;
use orana_core::audit::AuditEvent;
use orana_kernel::lookup::{ServiceRef, find_service};
use orana_member::wall_time;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_transport::{ApiError, ApiResult};
use serde::Deserialize;
use serde_json::Value;

use crate::Traffic;
use crate::example_arguments::ExampleBuilder;

const MAX_RESULT_BYTES: usize = 1 << 20;
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_TIMEOUT: Duration = Duration::from_secs(60);

/// The part of Dubbo's `FullServiceDefinition` that a call needs.
#[derive(Deserialize)]
struct ServiceDefinition {
    methods: Vec<MethodDefinition>,
    /// Their form differs between the versions of Dubbo.
    #[serde(default)]
    types: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MethodDefinition {
    name: String,
    parameter_types: Option<Vec<String>>,
    return_type: Option<String>,
}

/// The definition that an application has published. Clients write it, so it can be any text.
fn read_definition(view: &View, service: &Service, application: &str) -> ApiResult<Option<ServiceDefinition>> {
    let published = view.service_definition(service, application)?;
    Ok(published.and_then(|version| serde_json::from_slice(version.content.as_bytes()).ok()))
}

/// The methods of a service, with their types if a provider has published its definition.
pub fn methods_of(view: &View, service: &Service) -> ApiResult<Vec<ServiceMethod>> {
    if service.id.key().is_none() {
        return Ok(Vec::new());
    }
    for application in &service.provided_by {
        if let Some(definition) = read_definition(view, service, application)? {
            let mut examples = ExampleBuilder::new(&definition.types);
            let describe = |method: MethodDefinition| ServiceMethod {
                example: method.parameter_types.as_deref().map(|types| examples.arguments(types)),
                name: method.name,
                types: method.parameter_types,
                returns: method.return_type,
            };
            return Ok(definition.methods.into_iter().map(describe).collect());
        }
    }
    let mut names = BTreeSet::new();
    for provider in service.instances.iter() {
        names.extend(provider.url().list("methods").map(str::to_owned));
    }
    Ok(names
        .into_iter()
        .map(|name| ServiceMethod {
            name,
            types: None,
            returns: None,
            example: None,
        })
        .collect())
}

/// The JSON text of the arguments.
fn arguments_text(arguments: Option<&Value>) -> String {
    match arguments {
        None => "[]".to_owned(),
        Some(Value::String(text)) => text.clone(),
        Some(array) => array.to_string(),
    }
}

impl Traffic {
    /// Calls a method of a registered provider.
    pub async fn call_method(self: &Arc<Self>, caller: &Caller, request: CallMethod) -> ApiResult<CallOutcome> {
        let wanted = ServiceRef::new(&request.service, &request.namespace, &request.group).for_change();
        let service = find_service(&self.kernel.view(caller).await?, caller, wanted)?;
        let arguments = json::to_value(&arguments_text(request.arguments.as_ref()), "java.lang.Object");
        let arguments = arguments
            .map_err(|error| ApiError::invalid("arguments", message!(ArgumentsSyntax, "{error}", error = error)))?;
        let Some(arguments) = arguments.as_list().map(|list| list.items.clone()) else {
            return Err(ApiError::invalid(
                "arguments",
                message!(ArgumentsNoArray, "expected a JSON array"),
            ));
        };
        let is_wanted = |provider: &&Instance| match &request.address {
            Some(address) => provider.address == Address::parse(address),
            None => provider.health(wall_time()).is_listed(),
        };
        let (Some(key), Some(provider)) = (service.id.key(), service.providers().find(is_wanted)) else {
            return Err(ApiError::not_found(message!(
                NoProviderToCall,
                "`{service}` has no such Dubbo provider",
                service = service.id
            )));
        };
        let target = self.kernel.test_call_target(caller, provider).await?;
        let event = AuditEvent::MethodCalled {
            instance: service.id.audited_instance(&provider.address),
            method: request.method.clone(),
        };
        let note = AuditNote::new(event, request.reason.as_deref());
        self.kernel.commit(caller, note, AuditedChange::default()).await??;

        // The URL of a provider must not configure filters in this process.
        let url = service
            .url_of(provider)
            .edit()
            .host(&Address::new(target.ip().to_string(), target.port()).url_host())
            .retain(|name, _| name == "token")
            .build();
        let timeout = request
            .timeout
            .map_or(DEFAULT_TIMEOUT, |timeout| timeout.0)
            .min(MAX_TIMEOUT);
        let connected = Application::new("orana-console")
            .consumer()
            .refer_to(key.interface())
            .group(key.group().unwrap_or_default())
            .version(key.version().unwrap_or_default())
            .direct(&url.full_text())
            .retries(0)
            .timeout(timeout)
            .check_wait(timeout)
            .await;
        let mut reference = connected.map_err(|error| ApiError::new(ProblemCode::BadGateway, error.to_string()))?;
        for (name, text) in request.attachments.iter().flatten() {
            reference = reference.attachment(name, text);
        }

        let types: Vec<&str> = request
            .types
            .iter()
            .flat_map(|types| &types.0)
            .map(String::as_str)
            .collect();
        let started = Instant::now();
        let call = reference.call_generic(&request.method, (!types.is_empty()).then_some(&types), &arguments);
        let (returned, response) = orana::call::with_response_context(call).await;
        let attachments = response.attachments.iter().filter(|(name, _)| *name != "dubbo");
        let mut outcome = CallOutcome {
            result: Value::Null,
            error: None,
            provider: provider.address.to_string(),
            elapsed_ms: started.elapsed().as_micros() as f64 / 1e3,
            attachments: attachments
                .map(|(name, text)| (name.to_owned(), text.to_owned()))
                .collect(),
        };
        match returned.map(|value| json::to_text(&value, MAX_RESULT_BYTES)) {
            Ok(Ok(text)) => outcome.result = serde_json::from_str(&text).unwrap_or(Value::String(text)),
            Ok(Err(error)) => outcome.error = Some(error.to_string()),
            Err(error) => outcome.error = Some(error.to_string()),
        }
        Ok(outcome)
    }
}
