//! The routes for accounts, sessions and the audit log. Each line names the role and the handler. Method and path follow from the request type.

use std::sync::Arc;

use orana_access::Role::{Admin, Viewer};
use orana_core::Secret;
use orana_transport::routing::RouteAccess::{Public, RoleButNoGuest, RoleOrDrainer};
use orana_transport::routing::{ResponseHead, Routes, route};
use utoipa_axum::routes;

use crate::{Accounts, audit_stream};

impl Accounts {
    /// The routes of this feature.
    pub fn routes(self: &Arc<Self>) -> Routes {
        Routes::default()
            .add_handlers(self, RoleButNoGuest(Viewer), routes!(audit_stream::follow_audit))
            .add(
                self,
                route(RoleButNoGuest(Viewer), Accounts::list_audit).rows(|list| list.entries),
            )
            .add(self, route(Admin, Accounts::list_users).rows(|list| list.users))
            .add(self, route(Admin, Accounts::add_user).creates())
            .add(self, route(Admin, Accounts::change_user))
            .add(self, route(Admin, Accounts::remove_user))
            .add(
                self,
                route(Admin, Accounts::list_service_accounts).rows(|list| list.service_accounts),
            )
            .add(self, route(Admin, Accounts::add_service_account).creates())
            .add(self, route(Admin, Accounts::change_service_account))
            .add(self, route(Admin, Accounts::remove_service_account))
            .add(self, route(Admin, Accounts::rotate_token).creates())
            .add(self, route(Admin, Accounts::revoke_token))
            .add(self, route(Admin, Accounts::list_groups).rows(|list| list.groups))
            .add(self, route(Admin, Accounts::add_group).creates())
            .add(self, route(Admin, Accounts::change_group))
            .add(self, route(Admin, Accounts::remove_group))
            .add(self, route(Admin, Accounts::test_ldap_login))
            .add(self, route(Admin, Accounts::test_oidc_login))
            .add(self, route(Viewer, Accounts::add_personal_token).creates())
            .add(self, route(Public, Accounts::start_oidc_login))
            .add(
                self,
                route(Public, Accounts::finish_oidc_login).head(|login| cookie(Some(&login.session_token))),
            )
            .add(self, route(RoleOrDrainer(Viewer), Accounts::check_permission))
            .add(
                self,
                route(Viewer, Accounts::change_password).head(|login| cookie(Some(&login.session_token))),
            )
            .add(
                self,
                route(Public, Accounts::set_up)
                    .creates()
                    .head(|login| cookie(Some(&login.session_token))),
            )
            .add(
                self,
                route(Public, Accounts::log_in).head(|login| cookie(Some(&login.session_token))),
            )
            .add(
                self,
                route(Public, Accounts::session).head(|session| cookie(session.session_token.as_ref())),
            )
            .add(
                self,
                route(Public, Accounts::log_out).head(|ended| cookie(Some(&ended.session_token))),
            )
    }
}

fn cookie(session_token: Option<&Secret>) -> ResponseHead {
    ResponseHead {
        session_token: session_token.cloned(),
        ..ResponseHead::default()
    }
}
