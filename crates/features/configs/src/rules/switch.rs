//! Switches a rule document off or on.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::changes::ChangeResult;
use orana_api::message;
use orana_api::rules::SwitchRule;
use orana_catalog::{Access, ConfigId};
use orana_core::audit::AuditEvent;
use orana_traffic::{ROUTING_KINDS, rule_subject_of, set_field};
use orana_transport::{ApiError, ApiResult, parse_namespace};

use crate::Configs;
use crate::editing::next_version;
use crate::planned_change::{ChangeOptions, PlannedChange, PlannedWrite};
use crate::versions::editable_text;

impl Configs {
    /// Switches a rule document off or on.
    ///
    /// # Errors
    /// If there is no such override, route or tag rule, or if its layout allows no safe edit.
    pub async fn switch_rule(self: &Arc<Self>, caller: &Caller, request: SwitchRule) -> ApiResult<ChangeResult> {
        let key = &request.data_id;
        let namespace = parse_namespace("namespace", request.namespace.as_deref().unwrap_or_default())?;
        let id = ConfigId::of_rule(&namespace, key)?;
        let view = self.kernel.view(caller).await?;
        view.check_config(caller, &id, Access::Read)?;
        let config = view.config(&id)?;
        let (_, kind) = rule_subject_of(key);
        let Some(present) = config.version().filter(|_| ROUTING_KINDS.contains(&kind)) else {
            let cause = message!(
                UnknownRule,
                "there is no rule `{key}` that can be enabled or disabled",
                key = key
            );
            return Err(ApiError::not_found(cause));
        };
        let text = set_field(
            editable_text(&id, Some(present))?,
            "enabled",
            &request.enabled.to_string(),
        );
        let text = text.map_err(|rejection| rejection.into_error(key))?;
        let write = PlannedWrite::new(&config, Some(next_version(Some(present), text.into())));
        let event = if request.enabled {
            AuditEvent::RuleEnabled(id.to_name())
        } else {
            AuditEvent::RuleDisabled(id.to_name())
        };
        let change = PlannedChange::new(event, vec![write]);
        let options = ChangeOptions::new(request.dry_run, None, request.reason);
        self.publish(view, caller, change, &options).await
    }
}
