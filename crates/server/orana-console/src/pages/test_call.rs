//! The tab of a service that calls a method of a real provider.

use orana_api::Problem;
use orana_api::services::{ServiceDetails, ServiceMethod};
use orana_api::test_calls::{CallMethod, CallOutcome};

use super::service::method_names;
use crate::blocks::{PageBlock, PageContent, notice};
use crate::cells::InlineItem;
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest, url};
use crate::tables::{DataTable, RowContent};
use crate::words::fill;

pub(super) async fn add(request: &PageRequest<'_>, page: &mut PageContent, details: &ServiceDetails) {
    let words = request.words;
    let first = details.methods.first();
    page.add(notice("warn", &fill(words.test_warning, &[&request.origin])));
    page.add(
        FormBuilder::action(request, "", labels!(words; call))
            .text("method", words.method, "")
            .or_showing(first.map_or("", |method| &method.name))
            .suggesting(method_names(details))
            .text("arguments", words.arguments, "")
            .or_showing(&example_arguments(first.map_or(&[], parameter_types)))
            .text("types", words.types, "java.lang.String,int")
            .text("attachments", words.attachments, "{\"user\": \"ada\"}")
            .text("address", words.provider, words.any)
            .text("timeout", words.timeout, "5s"),
    );
    if request.action() == "call" {
        match call(request, &details.service.id).await {
            Err(problem) => page.fail(&problem),
            Ok(CallOutcome { error: Some(error), .. }) => page.add(notice("down", &error)),
            Ok(outcome) => {
                page.add(notice(
                    "ok",
                    &fill(words.answered, &[&outcome.provider, &outcome.elapsed_ms]),
                ));
                page.add(PageBlock::Code(format!("{:#}", outcome.result), words.copy));
            }
        }
    }
    let rows = details.methods.iter().map(|method| method_row(request, method));
    page.add(DataTable::new(request, words.method, rows));
}

async fn call(request: &PageRequest<'_>, service: &str) -> ApiResult<CallOutcome> {
    let attachments = request
        .text("attachments")
        .map(|text| serde_json::from_str(&text))
        .transpose();
    let call = CallMethod {
        service: service.to_owned(),
        method: request.value("method").to_owned(),
        // As a text, which keeps all digits of long numbers.
        arguments: request.text("arguments").map(Into::into),
        types: request.list("types"),
        attachments: attachments.map_err(|error| Problem::field("attachments", error))?,
        address: request.text("address"),
        timeout: request.parsed("timeout")?,
        ..CallMethod::default()
    };
    request.call(&call).await
}

/// The name of the method fills the form.
fn method_row(request: &PageRequest<'_>, method: &ServiceMethod) -> RowContent {
    let types = parameter_types(method).join(", ");
    let arguments = example_arguments(parameter_types(method));
    let form = [
        ("tab", "test"),
        ("method", &method.name),
        ("types", &types),
        ("arguments", &arguments),
    ];
    row!(request.words, format!("{}({types})", method.name);
        name: InlineItem::Link(url(request.path, &form), method.name.clone()),
        types: &types,
        returns: &method.returns,
    )
}

fn parameter_types(method: &ServiceMethod) -> &[String] {
    method.types.as_deref().unwrap_or_default()
}

/// A JSON array with an example for each Java type.
fn example_arguments(types: &[String]) -> String {
    let example = |name: &String| match name.trim_start_matches("java.lang.").to_lowercase().as_str() {
        "string" | "char" => "\"\"",
        "boolean" => "false",
        "int" | "integer" | "long" | "short" | "byte" | "double" | "float" => "0",
        name if name.ends_with("[]") || name.starts_with("java.util.list") || name.starts_with("java.util.set") => "[]",
        _ => "{}",
    };
    format!("[{}]", types.iter().map(example).collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_has_an_example() {
        let types = [
            "java.lang.String",
            "boolean",
            "long",
            "int[]",
            "java.util.List<a.B>",
            "a.B",
        ]
        .map(String::from);
        assert_eq!(example_arguments(&types), r#"["",false,0,[],[],{}]"#);
        assert_eq!(example_arguments(&[]), "[]");
    }
}
