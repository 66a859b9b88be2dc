//! The routes for configs, rules, changes and rollouts. Each line names the role and the handler. Method and path follow from the request type.

use std::sync::Arc;

use axum::http::StatusCode;
use orana_access::Role::{Operator, Viewer};
use orana_api::configs::MAX_CONFIG_BYTES;
use orana_api::transfers::MAX_IMPORT_BYTES;
use orana_transport::routing::RouteAccess::RoleButNoGuest;
use orana_transport::routing::{ResponseHead, Routes, route};

use crate::Configs;

impl Configs {
    /// The routes of this feature.
    pub fn routes(self: &Arc<Self>) -> Routes {
        Routes::default()
            .add(self, route(Viewer, Configs::list_rules).rows(|list| list.rules))
            .add(
                self,
                route(RoleButNoGuest(Viewer), Configs::list_configs).rows(|list| list.configs),
            )
            .add(
                self,
                route(RoleButNoGuest(Viewer), Configs::get_config).head(|config| ResponseHead {
                    etag: Some(config.etag.clone()),
                    ..ResponseHead::default()
                }),
            )
            .add(
                self,
                route(Operator, Configs::put_config)
                    .or_status(StatusCode::CREATED)
                    .head(|written| ResponseHead {
                        has_other_status: written.created,
                        etag: Some(written.etag.clone()),
                        session_token: None,
                    }),
            )
            .add(self, route(Operator, Configs::delete_config))
            .add(self, route(Operator, Configs::delete_configs))
            .add(self, route(Operator, Configs::restore_version))
            .add(self, route(RoleButNoGuest(Viewer), Configs::list_listeners))
            .add(
                self,
                route(RoleButNoGuest(Viewer), Configs::list_versions).rows(|list| list.versions),
            )
            .add(self, route(RoleButNoGuest(Viewer), Configs::get_version))
            .add(self, route(RoleButNoGuest(Viewer), Configs::diff_versions))
            .add(self, route(RoleButNoGuest(Viewer), Configs::get_draft))
            .add(self, route(Operator, Configs::put_draft))
            .add(self, route(Operator, Configs::delete_draft))
            .add(
                self,
                route(Operator, Configs::start_rollout).body_limit(2 * MAX_CONFIG_BYTES),
            )
            .add(self, route(RoleButNoGuest(Viewer), Configs::get_rollout))
            .add(self, route(Operator, Configs::change_rollout))
            .add(self, route(RoleButNoGuest(Viewer), Configs::list_rollouts))
            .add(self, route(Viewer, Configs::list_rollout_policies))
            .add(self, route(Operator, Configs::set_rollout_policy))
            .add(self, route(Operator, Configs::delete_rollout_policy))
            .add(self, route(Operator, Configs::apply_rule_template).creates())
            .add(self, route(Operator, Configs::switch_rule))
            .add(self, route(RoleButNoGuest(Viewer), Configs::get_change))
            .add(self, route(Operator, Configs::undo_change))
            .add(
                self,
                route(Operator, Configs::import_configs).body_limit(MAX_IMPORT_BYTES),
            )
            .add(self, route(Operator, Configs::export_configs))
            .add(self, route(Operator, Configs::clone_configs))
            .add(self, route(RoleButNoGuest(Viewer), Configs::compare_namespaces))
    }
}
