//! `/v1/rules` and `/v1/configs`: texts with their versions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use orana_state::history::TextVersion;
use orana_state::{RecordWrite, State, Zxid};
use serde_json::{Value, json};

use super::changes::{PlannedChange, check_access};
use super::rule_editor::parse_to_json;
use super::text_place::{CONFIG_ROOT, TextPlace, TextWrite, etag, unified_diff};
use super::validation;
use crate::api::record_change;
use crate::inventory::{ServiceSummary, find_service, visible_services};
use crate::masking::mask_text;
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult, audit};

/// After this time, a search looks at names only.
const CONTENT_SEARCH_TIME: Duration = Duration::from_millis(200);

fn describe_version(state: &State, version: Option<TextVersion<'_>>) -> Value {
    let author = version
        .filter(|version| version.number > 0)
        .and_then(|version| state.audit_entry(version.zxid));
    let fields = json!({
        "version": version.map(|version| version.number),
        "at": version.map(|version| version.at),
        "bytes": version.map(|version| version.data.len()),
    });
    merge(author.map_or(json!({}), |entry| audit::describe(&entry)), fields)
}

fn describe(state: &State, place: &TextPlace) -> Value {
    merge(
        describe_version(state, state.versions(&place.history_path()).next()),
        json!(place),
    )
}

async fn readable_place(api: &Arc<AdminApi>, request: &ApiRequest) -> Result<TextPlace, ApiError> {
    let place = TextPlace::of_request(request)?;
    check_access(api, request, &place, false).await.map(|()| place)
}

/// All rules that the client may see, each with its state.
pub(crate) fn rule_rows(api: &AdminApi, request: &ApiRequest, services: &[Arc<ServiceSummary>]) -> Vec<Value> {
    let mut matched: HashMap<&str, usize, ahash::RandomState> = HashMap::default();
    for service in services.iter().filter(|service| !service.groups.is_empty()) {
        let applications = service.groups.iter().map(|group| &*group.application);
        for subject in service
            .id
            .split('@')
            .take(1)
            .chain(applications)
            .collect::<std::collections::BTreeSet<_>>()
        {
            *matched.entry(subject).or_default() += 1;
        }
    }
    let state = api.member.clone_state();
    let row = |place: TextPlace| {
        let ((subject, kind), text) = (place.subject_and_kind(), place.read(&state).before);
        let condition = match matched.get(subject) {
            _ if validation::check(&place, &text).is_err() => "invalid",
            _ if parse_to_json(&text)["enabled"] == "false" => "disabled",
            None => "no_match",
            Some(_) => "in_force",
        };
        merge(
            describe(&state, &place),
            json!({
                "kind": kind,
                "subject": subject,
                "state": condition,
                "services": matched.get(subject).unwrap_or(&0),
            }),
        )
    };
    let mut rows: Vec<_> = TextPlace::all(&state)
        .into_iter()
        .filter(|place| place.is_rule() && place.is_visible(&request.caller, services))
        .map(row)
        .collect();
    // Some versions of dubbo-admin write rules directly below the root, where Dubbo does not look.
    let misplaced = state
        .node(CONFIG_ROOT)
        .into_iter()
        .flat_map(|root| root.children())
        .map(|node| TextPlace::of_rule(&node.name()));
    rows.extend(
        misplaced
            .filter(|place| place.is_rule() && place.is_visible(&request.caller, services))
            .map(|place| json!({"key": place.key, "state": "misplaced", "services": 0, "at": null})),
    );
    rows
}

pub(crate) async fn list_rules(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let services = visible_services(api, request).await?;
    let scope = match (request.text("service"), request.text("application")) {
        (Some(id), _) => Some(vec![find_service(api, request, &id).await?]),
        (_, Some(name)) => Some(
            services
                .iter()
                .filter(|service| service.involves(&name))
                .cloned()
                .collect(),
        ),
        _ => None,
    };
    let request = request.clone();
    api.blocking(move |api| {
        let (mut rows, words) = (rule_rows(api, &request, &services), request.search());
        rows.retain(|row| {
            let place = TextPlace::of_rule(row["key"].as_str().unwrap_or_default());
            words.occur_in(&place.key)
                && scope
                    .as_ref()
                    .is_none_or(|scope| scope.iter().any(|service| place.governs(service)))
        });
        api.page_of(&request, "rules", &rows)
    })
    .await?
}

pub(crate) async fn list_configs(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let request = request.clone();
    api.blocking(move |api| {
        let (state, words, deadline) = (
            api.member.clone_state(),
            request.search(),
            Instant::now() + CONTENT_SEARCH_TIME,
        );
        let has_words = |place: &TextPlace| {
            Instant::now() < deadline
                && !place.is_protected(&state)
                && words.occur_in(&mask_text(&place.read(&state).before, request.sees_secrets()))
        };
        let mut places = TextPlace::all(&state);
        places.retain(|place| {
            !place.is_rule()
                && place.is_visible(&request.caller, &[])
                && ["namespace", "group"]
                    .into_iter()
                    .zip(place.names())
                    .all(|(field, name)| request.text(field).is_none_or(|wanted| wanted == name))
                && (words.occur_in(&place.names().join(" ")) || has_words(place))
        });
        let is_complete = Instant::now() < deadline;
        Ok(merge(
            api.page(&request, "configs", places.len(), &|index| {
                describe(&state, &places[index])
            })?,
            json!({ "complete": is_complete }),
        ))
    })
    .await?
}

/// The write that ends the gray release of a configuration, and the record of the release.
fn gray_release(api: &AdminApi, place: &TextPlace) -> Option<(RecordWrite, Value)> {
    let removal = api.frontends.gray_release(place.names(), None);
    let record = api.member.read(|state| {
        serde_json::from_slice(
            state
                .record(&removal.names.iter().map(|name| &**name).collect::<Vec<_>>())?
                .data,
        )
        .ok()
    })?;
    Some((removal, record))
}

pub(crate) async fn get(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let place = readable_place(api, request).await?;
    let (stored, description) = api.member.read(|state| (place.read(state), describe(state, &place)));
    if stored.before.is_empty() {
        return Err(ApiError::not_found(format!(
            "there is no text `{}` in the group `{}`",
            place.key, place.group
        )));
    }
    let listeners = api.config_listeners(place.names()).await;
    Ok(merge(
        description,
        json!({
            "text": mask_text(&stored.before, request.sees_secrets()),
            "etag": etag(stored.changed),
            "revision": stored.changed.0,
            "warnings": validation::check(&place, &stored.before).unwrap_or_else(|error| vec![error.detail]),
            "listeners": listeners,
            "gray_addresses": gray_release(api, &place).map(|(_, mut record)| record["addresses"].take()),
        }),
    ))
}

/// Refuses a write that is not based on the present text.
fn check_precondition(request: &ApiRequest, write: &TextWrite, is_required: bool) -> Result<(), ApiError> {
    let (tag, exists) = (etag(write.changed), !write.before.is_empty());
    let holds = match (request.text("if_match"), request.text("if_none_match").as_deref()) {
        (Some(known), _) => exists && (known == "*" || known.trim_matches('"') == tag.trim_matches('"')),
        (None, Some("*")) => !exists,
        (None, _) if !is_required => true,
        (None, _) => {
            return Err(ApiError::new(
                StatusCode::PRECONDITION_REQUIRED,
                "send the ETag of the text as `If-Match`, or `If-None-Match: *` to create it",
            ));
        }
    };
    if holds {
        return Ok(());
    }
    let current = json!({"text": mask_text(&write.before, request.sees_secrets()), "etag": exists.then_some(tag)});
    let error = ApiError::new(
        StatusCode::PRECONDITION_FAILED,
        format!("another client has changed `{}` since it was read", write.place.key),
    );
    Err(error.with("current", current).with(
        "diff",
        unified_diff(&write.before, &write.after, request.sees_secrets()),
    ))
}

pub(crate) async fn put(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let place = readable_place(api, request).await?;
    let write = TextWrite {
        after: request.required("text")?.into(),
        ..api.member.read(|state| place.read(state))
    };
    check_precondition(request, &write, !request.flag("dry_run")?)?;
    let (changed, is_new) = (write.changed, write.before.is_empty());
    let mut change = PlannedChange::new("write", &place.key, vec![write]);
    // The clients of a gray release would otherwise keep its text.
    change
        .records
        .extend(gray_release(api, &place).map(|(removal, _)| removal));
    let answer = change.publish(api, request).await?;
    if !request.flag("dry_run")? {
        // The text is published, even if its draft stays.
        let _ = super::drafts::discard(api, request, &place).await;
    }
    let tag = answer["writes"][0].get("etag").cloned().unwrap_or(etag(changed).into());
    Ok(merge(answer, json!({"etag": tag, "created": is_new})))
}

pub(crate) async fn delete(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let place = readable_place(api, request).await?;
    let write = TextWrite {
        after: String::new(),
        ..api.member.read(|state| place.read(state))
    };
    if write.before.is_empty() {
        return Err(ApiError::not_found(format!("there is no text `{}`", place.key)));
    }
    check_precondition(request, &write, false)?;
    PlannedChange::new("delete", &place.key, vec![write])
        .publish(api, request)
        .await
}

async fn write_gray(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
    action: &str,
    release: Option<(&str, Vec<String>)>,
) -> ApiResult {
    let place = TextPlace::of_request(request)?;
    check_access(api, request, &place, true).await?;
    let warnings = validation::check(&place, release.as_ref().map_or("", |(text, _)| text))?;
    let Zxid(revision) = api
        .commit(
            request,
            action,
            &place.key,
            record_change([api.frontends.gray_release(place.names(), release)]),
        )
        .await??;
    Ok(json!({"revision": revision, "warnings": warnings}))
}

pub(crate) async fn start_gray(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    request.required("addresses")?;
    write_gray(
        api,
        request,
        "gray release",
        Some((&request.required("text")?, request.list("addresses")?)),
    )
    .await
}

pub(crate) async fn end_gray(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    write_gray(api, request, "end gray release", None).await
}

pub(crate) async fn versions(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let path = readable_place(api, request).await?.history_path();
    let rows: Vec<_> = api.member.read(|state| {
        state
            .versions(&path)
            .map(|version| describe_version(state, Some(version)))
            .collect()
    });
    api.page_of(request, "versions", &rows)
}

fn read_version(api: &AdminApi, place: &TextPlace, number: i64) -> Result<(String, Value), ApiError> {
    api.member.read(|state| {
        match state
            .versions(&place.history_path())
            .find(|version| version.number == number.unsigned_abs())
        {
            None if number > 0 => Err(ApiError::not_found(format!(
                "version {number} of `{}` is not kept",
                place.key
            ))),
            version => Ok((
                place.decode(version.map_or(&[], |version| version.data)),
                describe_version(state, version),
            )),
        }
    })
}

pub(crate) async fn version(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (text, description) = read_version(
        api,
        &readable_place(api, request).await?,
        request.required_number("number", 0..=i64::MAX)?,
    )?;
    Ok(merge(
        description,
        json!({"text": mask_text(&text, request.sees_secrets())}),
    ))
}

pub(crate) async fn diff(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (place, number) = (
        readable_place(api, request).await?,
        request.required_number("number", 0..=i64::MAX)?,
    );
    let other = request.number("with", 0..=i64::MAX)?.unwrap_or((number - 1).max(0));
    let diff = unified_diff(
        &read_version(api, &place, other)?.0,
        &read_version(api, &place, number)?.0,
        request.sees_secrets(),
    );
    Ok(json!({"version": number, "with": other, "diff": diff}))
}
