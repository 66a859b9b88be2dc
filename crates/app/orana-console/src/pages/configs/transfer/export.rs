//! Shows what an export has, and then sends its ZIP file.

use askama::Template;
use axum::http::header;
use axum::response::IntoResponse;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use orana_api::transfers::{ExportConfigs, ExportedConfigs};
use orana_api::{Problem, ProblemCode, encode_segment};

use super::plan::SkippedTemplate;
use super::selected_configs;
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::PageRequest;

#[derive(Template)]
#[template(path = "configs/transfer/export.html")]
struct ExportTemplate<'a> {
    request: &'a PageRequest,
    /// Group and key.
    configs: Vec<(&'a str, &'a str)>,
    skipped: Html,
    selection: Html,
}

fn download(request: &PageRequest, exported: ExportedConfigs) -> PageResult {
    let bytes = BASE64_STANDARD.decode(exported.archive.unwrap_or_default());
    let bytes = bytes.map_err(|error| Problem::new(ProblemCode::Internal, error.to_string()))?;
    let now = chrono::DateTime::from_timestamp_millis(request.now.as_millis()).unwrap_or_default();
    let disposition = format!(
        "attachment; filename=\"configs-{}-{}.zip\"",
        encode_segment(&request.namespace),
        now.format("%Y%m%d-%H%M%S")
    );
    let headers = [
        (header::CONTENT_TYPE, "application/zip".to_owned()),
        (header::CONTENT_DISPOSITION, disposition),
    ];
    Ok(PageResponse::Raw((headers, bytes).into_response()))
}

pub(super) async fn show(request: &PageRequest) -> PageResult {
    let export = ExportConfigs {
        namespace: request.namespace.clone(),
        configs: selected_configs(request),
        zip: true,
        dry_run: !request.is_confirmed(),
        ..ExportConfigs::default()
    };
    let badge = request.namespace_badge(&request.namespace);
    let mut review = Review {
        title: request.say("export-title").markup("namespace", badge).html(),
        concerns_server: true,
        back: request.link("/configs"),
        width: ReviewWidth::Narrow,
        downloads: true,
        ..Review::default()
    };
    match request.call(&export).await {
        Ok(exported) if request.is_confirmed() => return download(request, exported),
        Ok(exported) => {
            let skipped = SkippedTemplate {
                request,
                files: &exported.skipped,
            };
            review.body = Html::of(&ExportTemplate {
                request,
                configs: exported
                    .configs
                    .iter()
                    .filter_map(|name| name.split_once('/'))
                    .collect(),
                skipped: Html::of(&skipped),
                selection: request.posted_fields(&["config"]),
            });
            review.subtitle = request.say("export-hint").html();
            let label = request.say("export-button").count(exported.configs.len());
            review.confirm = request.is_operator().then(|| label.html());
        }
        Err(problem) => review.problem = Some(problem),
    }
    review.show(request)
}
