//! Publishes changes of texts, and undoes them. The id of a change is the revision of its command.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::StatusCode;
use orana_access::{AccessDenied, random_text};
use orana_member::unix_ms;
use orana_state::audit::{AuditEntry, AuditedChange, describe_client};
use orana_state::{RecordWrite, RefusalReason, State, Zxid};
use serde_json::{Value, json};

use super::intents::IntentPlan;
use super::text_place::{TextPlace, TextWrite, etag, unified_diff};
use super::{dry_run, legacy_rules, rule_editor, validation};
use crate::expiry::{REQUESTS, REVERTS, timed_record};
use crate::inventory::{ServiceKind, applications, find_service, visible_services};
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult, audit, shorten};

const IDEMPOTENCY_MS: i64 = 86_400_000;
/// An intent is planned again if another client has changed one of its texts.
const MAX_ATTEMPTS: usize = 16;
const MAX_CHANGE_BYTES: usize = 8 << 20;

/// Checks the patterns of the client, and the access list of the node.
pub(super) async fn check_access(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
    place: &TextPlace,
    is_write: bool,
) -> Result<(), ApiError> {
    let caller = &request.caller;
    if caller.patterns().is_some() && !place.has_visible_service(caller, &api.services().await?) {
        if is_write {
            caller.check_path(&place.namespace, &place.tree_path())?
        } else {
            caller.check_reading(&place.namespace, &place.tree_path())?
        }
    }
    if !request.is_administrator() && api.member.read(|state| place.is_protected(state)) {
        let denial = AccessDenied::Forbidden(format!(
            "a ZooKeeper access list protects `{}`; only administrators can use it here",
            place.key
        ));
        return Err(caller.refuse("access", &place.key, denial).into());
    }
    Ok(())
}

fn to_change(state: &State, writes: &[TextWrite]) -> AuditedChange {
    let mut change = AuditedChange::default();
    for write in writes {
        write.add_to(&mut change, state);
        change.writes.extend(legacy_rules::update_copies(state, write));
    }
    change
}

fn describe_writes(writes: &[TextWrite], written: Option<Zxid>, request: &ApiRequest) -> Value {
    let describe = |write: &TextWrite| {
        merge(
            json!(write.place),
            json!({
                "etag": etag(written.unwrap_or(write.changed)),
                "diff": unified_diff(&write.before, &write.after, request.sees_secrets()),
            }),
        )
    };
    writes.iter().map(describe).collect()
}

/// A change of texts with its entry in the audit log.
pub(super) struct PlannedChange {
    pub(super) action: String,
    pub(super) subject: String,
    pub(super) writes: Vec<TextWrite>,
    pub(super) records: Vec<RecordWrite>,
    pub(super) warnings: Vec<String>,
}

impl PlannedChange {
    pub(super) fn new(action: &str, subject: &str, writes: Vec<TextWrite>) -> PlannedChange {
        PlannedChange {
            action: action.to_owned(),
            subject: subject.to_owned(),
            writes,
            records: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Checks the change and finds its effect. Then writes it, unless the request is a dry run.
    pub(super) async fn publish(mut self, api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
        let (is_dry_run, revert_at) = (request.flag("dry_run")?, request.deadline("revert_after")?);
        // A viewer could otherwise guess a masked value, by trying texts until nothing changes.
        self.writes
            .retain(|write| write.before != write.after || !request.sees_secrets());
        if self.writes.iter().map(|write| write.after.len()).sum::<usize>() > MAX_CHANGE_BYTES {
            return Err(ApiError::new(
                StatusCode::PAYLOAD_TOO_LARGE,
                "the change has too many texts; make it in parts",
            ));
        }
        for write in &self.writes {
            check_access(api, request, &write.place, true).await?;
            self.warnings.extend(validation::check(&write.place, &write.after)?);
            if write.place.is_rule() && legacy_rules::has_too_many_copies(&rule_editor::parse_to_json(&write.after)) {
                self.warnings
                    .push("Dubbo 2.6 does not get this rule, because it names too many addresses".to_owned());
            }
        }
        let (services, state) = (visible_services(api, request).await?, api.member.clone_state());
        let effect = dry_run::effect(&state, &services, &self.writes, request, &mut self.warnings).await?;
        let mut written = None;
        if !is_dry_run && (!self.writes.is_empty() || !self.records.is_empty()) {
            let mut change = to_change(&state, &self.writes);
            change.records.extend(self.records);
            if let Some(at) = revert_at {
                change
                    .records
                    .push(timed_record(REVERTS, &random_text().map_err(ApiError::internal)?, at));
            }
            written = Some(
                api.commit(request, &self.action, &self.subject, change)
                    .await?
                    .map_err(|refusal| match refusal {
                        RefusalReason::BadVersion => ApiError::new(
                            StatusCode::PRECONDITION_FAILED,
                            "another client has just changed the text; read it again",
                        ),
                        other => other.into(),
                    })?,
            );
        }
        self.warnings.sort();
        self.warnings.dedup();
        Ok(json!({
            "id": written.map(|zxid| zxid.0.to_string()),
            "revision": written.unwrap_or(state.zxid()).0,
            "dry_run": is_dry_run,
            "revert_at": revert_at,
            "writes": describe_writes(&self.writes, written, request),
            "effect": effect,
            "warnings": self.warnings,
        }))
    }
}

async fn plan_intent(api: &Arc<AdminApi>, request: &ApiRequest) -> Result<PlannedChange, ApiError> {
    let (intent, ids, mut services) = (
        request.required("intent")?.into_owned(),
        request.list("service")?,
        Vec::new(),
    );
    let subject = match (request.text("application"), &ids[..]) {
        (Some(name), []) => {
            services = applications::services_of(api, request, &name).await?;
            services.retain(|service| {
                service.kind == ServiceKind::Interface && service.applications(false).contains(&*name)
            });
            name.into_owned()
        }
        (None, [_, ..]) => ids.join(", "),
        _ => return Err(ApiError::field("service", "name either `service` or `application`")),
    };
    for id in &ids {
        services.push(find_service(api, request, id).await?);
    }
    if services.is_empty()
        || services
            .iter()
            .any(|service| service.kind != ServiceKind::Interface || *service.directory.namespace != *"public")
    {
        return Err(ApiError::field(
            "service",
            "intents apply to Dubbo interfaces in the namespace `public`; a drain works for all services",
        ));
    }
    let request = request.clone();
    api.blocking(move |api| {
        let state = api.member.clone_state();
        let mut plan = IntentPlan {
            request: &request,
            state: &state,
            services: &services,
            writes: BTreeMap::new(),
            warnings: Vec::new(),
        };
        plan.build()?;
        Ok(PlannedChange {
            warnings: plan.warnings,
            ..PlannedChange::new(&intent, &subject, plan.writes.into_values().collect())
        })
    })
    .await?
}

pub(crate) async fn apply_intent(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let key = request
        .text("idempotency_key")
        .map(|key| shorten(&format!("{} {key}", describe_client(request.caller.identities())[0])));
    for _ in 0..MAX_ATTEMPTS {
        if let Some(earlier) = api
            .member
            .read(|state| Some(state.record(&[REQUESTS, key.as_ref()?])?.created))
        {
            return describe(api, request, earlier).await;
        }
        let mut change = plan_intent(api, request).await?;
        change.records.extend(
            key.iter()
                .map(|key| timed_record(REQUESTS, key, unix_ms() + IDEMPOTENCY_MS)),
        );
        match change.publish(api, request).await {
            Err(error) if error.status == StatusCode::PRECONDITION_FAILED => {}
            answer => return answer,
        }
    }
    Err(ApiError::conflict("other clients keep changing these rules; try again"))
}

/// A change with its texts before and after it.
fn recorded(state: &State, id: Zxid) -> Result<(AuditEntry, Vec<TextWrite>), ApiError> {
    let entry = state
        .audit_entry(id)
        .ok_or_else(|| ApiError::not_found(format!("there is no change {}", id.0)))?;
    let writes = recorded_writes(state, &entry);
    Ok((entry, writes))
}

/// Leaves out the texts whose versions are no longer kept.
pub(super) fn recorded_writes(state: &State, entry: &AuditEntry) -> Vec<TextWrite> {
    let id = entry.zxid;
    let read = |path: &Arc<str>| {
        let (place, mut versions) = (
            TextPlace::of_path(path)?,
            state.versions(path).skip_while(|version| version.zxid != id),
        );
        let after = versions.next()?;
        let before = versions
            .next()
            .map(|version| version.data)
            .or((after.number == 1).then_some(&[][..]))?;
        Some(TextWrite {
            before: place.decode(before),
            after: place.decode(after.data),
            place,
            changed: id,
        })
    };
    entry.texts.iter().filter_map(read).collect()
}

fn plan_undo(state: &State, id: Zxid) -> Result<PlannedChange, ApiError> {
    let (entry, made) = recorded(state, id)?;
    if made.is_empty() || made.len() < entry.texts.len() {
        return Err(ApiError::conflict(
            "this change has written no text, or its versions are no longer kept",
        ));
    }
    let reverse = |made: TextWrite| {
        let present = made.place.read(state);
        let reverted = match present.before == made.after {
            true => Some(made.before),
            false if made.place.is_rule() => rule_editor::revert_items(&made.before, &made.after, &present.before),
            false => None,
        };
        reverted.map(|after| TextWrite { after, ..present }).ok_or_else(|| {
            ApiError::conflict(format!(
                "`{}` was changed again; undo the later changes first, or edit the text",
                made.place.key
            ))
        })
    };
    Ok(PlannedChange::new(
        "undo",
        &entry.note.subject,
        made.into_iter().map(reverse).collect::<Result<_, _>>()?,
    ))
}

/// The subject of a change, and the command that undoes it.
pub(crate) fn reversal(api: &AdminApi, id: Zxid) -> Result<(String, AuditedChange), ApiError> {
    api.member
        .read(|state| plan_undo(state, id).map(|undo| (undo.subject, to_change(state, &undo.writes))))
}

pub(crate) async fn undo(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let id = Zxid(request.required_number("id", 0..=i64::MAX)?);
    let mut undo = api.member.read(|state| plan_undo(state, id))?;
    undo.records = api.member.read(|state| {
        state
            .records(&[REVERTS])
            .filter(|timer| timer.created == id)
            .map(|timer| RecordWrite::new(&[REVERTS, timer.name], None))
            .collect()
    });
    undo.publish(api, request).await
}

async fn describe(api: &Arc<AdminApi>, request: &ApiRequest, id: Zxid) -> ApiResult {
    let (entry, writes) = api.member.read(|state| recorded(state, id))?;
    if writes.is_empty() && !audit::is_visible(&entry, request) {
        return Err(ApiError::not_found(format!("there is no change {}", id.0)));
    }
    for write in &writes {
        check_access(api, request, &write.place, false).await?;
    }
    let timer = api.member.read(|state| {
        state
            .records(&[REVERTS])
            .find(|timer| timer.created == id)
            .and_then(|timer| serde_json::from_slice::<i64>(timer.data).ok())
    });
    Ok(merge(
        audit::describe(&entry),
        json!({"writes": describe_writes(&writes, None, request), "revert_at": timer}),
    ))
}

pub(crate) async fn get(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    describe(api, request, Zxid(request.required_number("id", 0..=i64::MAX)?)).await
}
