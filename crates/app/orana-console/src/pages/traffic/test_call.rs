//! Calls a method of a real provider. The form starts with arguments that fit the types of the method.

use std::collections::BTreeMap;

use askama::Template;
use orana_api::processes::ServiceInstance;
use orana_api::services::{GetService, ListInstances, ServiceMethod};
use orana_api::test_calls::{CallMethod, CallOutcome};
use orana_api::{MAX_PAGE_SIZE, Problem, message};

use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResult};
use crate::pages::diagnostics::instances::{link, service_link};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, short_name};

/// Longer arguments get one line for each value.
const MAX_SINGLE_LINE: usize = 60;

#[derive(Template)]
#[template(path = "traffic/test_call.html")]
struct TestCallTemplate<'a> {
    request: &'a PageRequest,
    service: &'a str,
    methods: &'a [ServiceMethod],
    instances: &'a [ServiceInstance],
    fields: CallFields,
    outcome: Option<CallOutcome>,
    problem: Option<&'a Problem>,
}

/// The fields that the choice of a method fills.
struct CallFields {
    method: String,
    types: String,
    arguments: String,
}

/// A generic call names classes, so the types lose their parameters.
fn classes_of(method: &ServiceMethod) -> String {
    let class = |name: &String| match name.split_once('<').zip(name.rsplit_once('>')) {
        Some(((class, _), (_, dimensions))) => [class, dimensions].concat(),
        None => name.clone(),
    };
    let classes: Vec<String> = method.types.iter().flatten().map(class).collect();
    classes.join(",")
}

impl CallFields {
    fn read(request: &PageRequest, methods: &[ServiceMethod]) -> CallFields {
        let given = CallFields {
            method: request.value("method").to_owned(),
            types: request.value("types").to_owned(),
            arguments: request.value("arguments").to_owned(),
        };
        let fits = |method: &&ServiceMethod| {
            (given.method.is_empty() || method.name == given.method)
                && (given.types.is_empty() || classes_of(method) == given.types)
        };
        match methods.iter().find(fits) {
            Some(method) if given.arguments.is_empty() && request.action().is_empty() => CallFields::of(method),
            _ => given,
        }
    }

    fn of(method: &ServiceMethod) -> CallFields {
        let arguments = match &method.example {
            Some(example) if example.to_string().len() > MAX_SINGLE_LINE => format!("{example:#}"),
            Some(example) => example.to_string(),
            None => "[]".to_owned(),
        };
        CallFields {
            method: method.name.clone(),
            types: classes_of(method),
            arguments,
        }
    }
}

/// A JSON object, or one `KEY=VALUE` on each line. `None` if it is neither.
fn parse_attachments(text: &str) -> Option<BTreeMap<String, String>> {
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text).ok();
    }
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    let pair = |line: &str| {
        line.split_once('=')
            .map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned()))
    };
    lines.map(pair).collect()
}

async fn call(request: &PageRequest, service: &str) -> ApiResult<CallOutcome> {
    let Some(attachments) = parse_attachments(request.value("attachments")) else {
        let cause = message!(InvalidAttachments, "expected one `KEY=VALUE` on each line");
        return Err(Problem::invalid("attachments", cause).into());
    };
    let call = CallMethod {
        service: service.to_owned(),
        method: request.value("method").trim().to_owned(),
        // As a text, which keeps all digits of long numbers.
        arguments: request.text("arguments").map(Into::into),
        types: request.list("types"),
        attachments: Some(attachments),
        address: request.text("address"),
        timeout: request.parsed("timeout")?,
        reason: request.text("reason"),
        ..CallMethod::default()
    };
    request.call(&call).await
}

pub(crate) async fn show(request: &PageRequest, service: &str) -> PageResult {
    let query = GetService {
        id: service.to_owned(),
        namespace: Some(request.namespace.clone()),
        ..GetService::default()
    };
    let details = request.call_quietly(&query).await?;
    let id = &details.service.id;
    let query = ListInstances {
        id: id.clone(),
        size: Some(MAX_PAGE_SIZE),
        ..ListInstances::default()
    };
    let instances = request.call_quietly(&query).await?.instances;
    let mut outcome = None;
    let mut problem = None;
    if request.action() == "call" {
        match call(request, id).await {
            Ok(response) => outcome = Some(response),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let template = TestCallTemplate {
        request,
        service: id,
        methods: &details.methods,
        instances: &instances,
        fields: CallFields::read(request, &details.methods),
        outcome,
        problem: problem.as_deref(),
    };
    Page::new(request.say("calls-title"), &template)
        .below(Link::service(id), Html::text(short_name(id)))
        .failed(problem.as_deref())
        .show()
}

impl TestCallTemplate<'_> {
    fn introduction(&self) -> Html {
        let sentence = self
            .request
            .say("calls-introduction")
            .markup("service", service_link(self.service));
        sentence
            .markup("namespace", self.request.namespace_badge(&self.request.namespace))
            .html()
    }

    fn target(&self) -> Link {
        link(self.service, "test")
    }

    fn method_link(&self, method: &ServiceMethod) -> Link {
        let link = self
            .target()
            .with("method", &method.name)
            .with("types", classes_of(method));
        link.with("address", self.request.value("address"))
    }

    fn is_chosen(&self, method: &ServiceMethod) -> bool {
        method.name == self.fields.method && classes_of(method) == self.fields.types
    }

    fn is_addressed(&self, instance: &ServiceInstance) -> bool {
        instance.process.address == self.request.value("address")
    }

    /// Such as `(String, int) → boolean`; empty if no provider has published the types.
    fn signature(&self, method: &ServiceMethod) -> String {
        let Some(types) = &method.types else {
            return String::new();
        };
        let signature = format!(
            "({}) → {}",
            types.join(", "),
            method.returns.as_deref().unwrap_or("void")
        );
        signature.replace("java.lang.", "").replace("java.util.", "")
    }

    fn answered(&self, outcome: &CallOutcome) -> Html {
        let sentence = if outcome.error.is_some() {
            self.request.say("calls-failed")
        } else {
            self.request.say("calls-answered")
        };
        sentence
            .with("provider", &outcome.provider)
            .with("time", ui::millis(outcome.elapsed_ms))
            .html()
    }

    fn result(&self, outcome: &CallOutcome) -> Html {
        match &outcome.error {
            Some(error) => self.request.snippet(error),
            None => self.request.snippet(format!("{:#}", outcome.result)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attachments_are_lines_or_json() {
        let expected = BTreeMap::from([("user".to_owned(), "a=b".to_owned())]);
        assert_eq!(parse_attachments("user = a=b\r\n\n").as_ref(), Some(&expected));
        assert_eq!(parse_attachments(r#"{"user": "a=b"}"#), Some(expected));
        assert_eq!(parse_attachments("user"), None);
    }

    #[test]
    fn a_call_names_classes_without_their_parameters() {
        let types = ["java.util.Map<a.B,java.util.List<a.C>>", "java.util.List<a.B>[]", "int"];
        let method = ServiceMethod {
            name: String::new(),
            types: Some(types.map(str::to_owned).to_vec()),
            returns: None,
            example: None,
        };
        assert_eq!(classes_of(&method), "java.util.Map,java.util.List[],int");
    }
}
