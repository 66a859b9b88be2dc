//! The permissions of `dubbo://` clients. The protocol has no credentials, so a client is anonymous, or the user of its
//! certificate.

use orana_access::resources::DirectoryEntry;
use orana_access::{ACCOUNT_CHECK_INTERVAL, Caller, Role};
use orana_core::{RpcError, ServiceUrl};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{NodeLifetime, path};

use crate::exception;
use crate::layout::{self, RegistrationNode};
use crate::query::{REGISTRY_SERVICES, SubscriptionQuery};

/// Checks a call of the registry service before its URL is read.
pub(crate) fn check_role(caller: &Caller, method: &str) -> Result<(), RpcError> {
    let role = if is_write(method) { Role::Client } else { Role::Reader };
    caller
        .require(role, method, "RegistryService")
        .map_err(|denial| match caller.account() {
            Some(_) => exception::illegal_argument(denial),
            None => exception::illegal_argument(
                "this registry serves no anonymous clients; add `dubbo` to its setting `anonymous`",
            ),
        })
}

/// Checks the places that the URL of a call names.
pub(crate) fn check_url(caller: &Caller, method: &str, url: &ServiceUrl) -> Result<(), RpcError> {
    if method == "unsubscribe" || (caller.writes_everywhere() && !caller.is_guest()) {
        return Ok(());
    }
    let checked = if is_write(method) {
        let node = RegistrationNode::from_url(url)?;
        let (directory, name) = path::split(&node.path).unwrap_or_default();
        caller
            .check_provider_application(PUBLIC_NAMESPACE, directory, name)
            .map_err(exception::illegal_argument)?;
        caller.check_entry(DirectoryEntry {
            namespace: PUBLIC_NAMESPACE,
            directory,
            name,
            data_bytes: 0,
            is_ephemeral: node.lifetime == NodeLifetime::Ephemeral,
        })
    } else {
        let query = SubscriptionQuery::from_url(url)?;
        if query.is_wildcard() {
            caller.check_reading(PUBLIC_NAMESPACE, layout::ROOT)
        } else if REGISTRY_SERVICES.contains(&&**query.interface()) {
            // Each client looks up the members of the registry.
            Ok(())
        } else {
            query.categories().iter().try_for_each(|category| {
                caller.check_reading(PUBLIC_NAMESPACE, &layout::category_path(query.interface(), category))
            })
        }
    };
    checked.map_err(exception::illegal_argument)
}

/// Completes when the account of the caller has changed; never for an anonymous one.
pub(crate) async fn account_changed(caller: &Caller) {
    if caller.account().is_none() {
        return std::future::pending().await;
    }
    while caller.is_current() {
        tokio::time::sleep(ACCOUNT_CHECK_INTERVAL).await;
    }
}

fn is_write(method: &str) -> bool {
    matches!(method, "register" | "unregister")
}
