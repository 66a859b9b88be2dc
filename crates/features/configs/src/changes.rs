//! Applies rule templates, and shows and undoes changes.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::changes::{ApplyRuleTemplate, ChangeDetails, ChangeResult, GetChange, RuleTemplateKind, UndoChange};
use orana_api::{ProblemCode, message};
use orana_catalog::{Service, ServiceKind, View};
use orana_core::audit::AuditEvent;
use orana_core::{NamespaceId, Revision, Timestamp};
use orana_kernel::Blocking;
use orana_kernel::lookup::{ServiceRef, find_service, may_read_details, services_in};
use orana_kernel::masking::sees_service_secrets;
use orana_member::wall_time;
use orana_state::Record;
use orana_traffic::{RuleIndex, plan_rule_template};
use orana_transport::{ApiError, ApiResult};

use crate::Configs;
use crate::audit_entries::describe_change;
use crate::editing::next_version;
use crate::expiry::{DueRevert, IdempotencyKey};
use crate::planned_change::{ChangeOptions, PlannedChange, PlannedWrite};
use crate::undo::{find_change, plan_undo};
use crate::versions::editable_text;

/// A rule template is planned again if another client has changed one of its texts.
const MAX_ATTEMPTS: usize = 16;
const MAX_SERVICES: usize = 1_000;

/// The services that a rule template concerns. All are Dubbo interfaces of one namespace.
struct RuleTemplateScope {
    namespace: NamespaceId,
    services: Vec<Arc<Service>>,
}

fn parse_change_id(text: &str) -> ApiResult<Revision> {
    match text.parse() {
        Ok(revision @ 0..) => Ok(Revision(revision)),
        _ => Err(ApiError::invalid(
            "id",
            message!(InvalidChangeId, "expected a change ID"),
        )),
    }
}

/// The interfaces that an application provides in one namespace.
fn provided_interfaces(
    view: &View,
    caller: &Caller,
    name: &str,
    namespace: &NamespaceId,
) -> ApiResult<Vec<Arc<Service>>> {
    let mut services = services_in(view, Some(namespace));
    services.retain(|service| service.involves(name));
    if services.is_empty() {
        return Err(ApiError::not_found(message!(
            RuleTemplateUnknownApplication,
            "no process of the application `{name}` is registered in the namespace `{namespace}`",
            name = name,
            namespace = namespace
        )));
    }
    services.retain(|service| {
        service.kind == ServiceKind::Interface
            && service.provided_by.contains(name)
            && may_read_details(service, caller)
    });
    if services.is_empty() {
        let reason = message!(
            RuleTemplateOnlyConsumer,
            "`{name}` provides no Dubbo interface; specify the `service` that it calls, or use a drain",
            name = name
        );
        return Err(ApiError::invalid("application", reason));
    }
    Ok(services)
}

impl RuleTemplateScope {
    fn find(view: &View, caller: &Caller, request: &ApplyRuleTemplate) -> ApiResult<RuleTemplateScope> {
        let ids = request.service.as_ref().map_or(&[][..], |ids| &ids.0);
        let services = match &request.application {
            Some(name) if ids.is_empty() => provided_interfaces(
                view,
                caller,
                name,
                &request.namespace.clone().unwrap_or(NamespaceId::public()),
            )?,
            None if (1..=MAX_SERVICES).contains(&ids.len()) => {
                let find = |id: &String| {
                    find_service(
                        view,
                        caller,
                        ServiceRef::new(id, &request.namespace, &None).for_change(),
                    )
                };
                ids.iter().map(find).collect::<ApiResult<_>>()?
            }
            _ => {
                return Err(ApiError::invalid(
                    "service",
                    message!(RuleTemplateNoScope, "specify either `service` or `application`"),
                ));
            }
        };
        let namespace = match services.first() {
            Some(first) if services.iter().all(|service| service.kind == ServiceKind::Interface) => {
                first.id.namespace.clone()
            }
            _ => {
                return Err(ApiError::invalid(
                    "service",
                    message!(
                        RuleTemplateNoInterface,
                        "rule templates apply to Dubbo interfaces; a drain works for all services"
                    ),
                ));
            }
        };
        if services.iter().any(|service| service.id.namespace != namespace) {
            return Err(ApiError::field(
                "namespace",
                "the services are in several namespaces; specify one",
            ));
        }
        Ok(RuleTemplateScope { namespace, services })
    }

    fn plan(
        &self,
        caller: &Caller,
        book: &RuleIndex,
        request: &ApplyRuleTemplate,
        now: Timestamp,
    ) -> ApiResult<PlannedChange> {
        let services: Vec<_> = self
            .services
            .iter()
            .filter_map(|service| Some(book.routed(service, now)?.masked(sees_service_secrets(caller, service))))
            .collect();
        let plan = plan_rule_template(request, &services, &book.texts(&self.namespace))?;
        let mut writes = Vec::new();
        for (key, text) in plan.texts {
            let present = book.config(&self.namespace, &key)?;
            // The plan has edited a view of the rule, which is only exact for UTF-8.
            editable_text(&present.id, present.version())?;
            let after = (!text.is_empty()).then(|| next_version(present.version(), text.into()));
            writes.push(PlannedWrite::new(&present, after));
        }
        // A reader of an application's rule may not be allowed to see all of the application's services.
        let named_services = match request.application {
            Some(_) => Vec::new(),
            None => self.services.iter().map(|service| service.id.audited()).collect(),
        };
        let event = AuditEvent::RuleTemplateApplied {
            template: request.template,
            application: request.application.clone(),
            services: named_services,
        };
        let mut change = PlannedChange::new(event, writes);
        change.warnings = plan.warnings;
        Ok(change)
    }
}

fn change_details(view: &View, caller: &Caller, id: Revision) -> ApiResult<ChangeDetails> {
    let records = view.records();
    let entry = find_change(view, id)?;
    let writes = records
        .recorded_writes(&entry, entry.configs.len())?
        .into_iter()
        .map(|made| {
            let write = PlannedWrite {
                id: made.id,
                existed: made.before.is_some(),
                before: made.before,
                after: made.after,
                changed: id,
            };
            write.describe(caller)
        });
    let timer = DueRevert::all(view.records())
        .into_iter()
        .find(|timer| timer.created == id);
    Ok(ChangeDetails {
        entry: describe_change(records, &entry),
        writes: writes.collect(),
        revert_at: timer.map(|timer| timer.due_at),
    })
}

impl Configs {
    /// Writes the rules for a rule template.
    pub async fn apply_rule_template(
        self: &Arc<Self>,
        caller: &Caller,
        request: ApplyRuleTemplate,
    ) -> ApiResult<ChangeResult> {
        let key = request
            .idempotency_key
            .as_ref()
            .map(|key| IdempotencyKey::name(caller, key));
        let options = ChangeOptions {
            method: request.method.clone().filter(|method| !method.is_empty()),
            sets_weights: matches!(request.template, RuleTemplateKind::Weight | RuleTemplateKind::Share)
                && !request.remove,
            ..ChangeOptions::new(request.dry_run, request.revert_after, request.reason.clone())
        };
        for _ in 0..MAX_ATTEMPTS {
            let view = self.kernel.view(caller).await?;
            if let Some(earlier) = key
                .as_ref()
                .and_then(|key| view.records().entry::<IdempotencyKey>(&[key]))
            {
                let id = earlier.created.to_string();
                let details = self.get_change(caller, GetChange { id }).await?;
                return Ok(ChangeResult {
                    id: Some(details.entry.id),
                    revision: details.entry.revision,
                    dry_run: request.dry_run,
                    revert_at: details.revert_at,
                    writes: details.writes,
                    effect: None,
                    warnings: Vec::new(),
                    validation_warnings: Vec::new(),
                });
            }
            let scope = RuleTemplateScope::find(&view, caller, &request)?;
            let book = self.traffic.rule_index(&view).await?;
            let template = request.clone();
            let mut change = self
                .run_job(caller, move |_, caller| {
                    scope.plan(caller, &book, &template, wall_time())
                })
                .await?;
            if let Some(key) = &key {
                change
                    .records
                    .push(IdempotencyKey {}.put(&[key]).expecting(Revision(0)));
            }
            match self.publish(view, caller, change, &options).await {
                Err(error) if error.code() == ProblemCode::PreconditionFailed => {}
                result => return result,
            }
        }
        Err(ApiError::conflict(message!(
            RulesContested,
            "other clients keep changing these rules; try again"
        )))
    }

    /// Shows one change with its differences.
    pub async fn get_change(self: &Arc<Self>, caller: &Caller, request: GetChange) -> ApiResult<ChangeDetails> {
        let id = parse_change_id(&request.id)?;
        let view = self.kernel.view(caller).await?;
        self.run_job(caller, move |_, caller| change_details(&view, caller, id))
            .await
    }

    /// Writes the previous versions again, with their attributes.
    pub async fn undo_change(self: &Arc<Self>, caller: &Caller, request: UndoChange) -> ApiResult<ChangeResult> {
        let id = parse_change_id(&request.id)?;
        let view = self.kernel.view(caller).await?;
        // Before the plan, whose rejections name the configurations.

        let undo = plan_undo(&view, id, AuditEvent::ChangeUndone)?;
        self.publish(
            view,
            caller,
            undo,
            &ChangeOptions::new(request.dry_run, None, request.reason),
        )
        .await
    }
}
