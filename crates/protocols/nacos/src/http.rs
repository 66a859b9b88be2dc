//! The naming API of Nacos over HTTP, and the paths that its clients need besides: logins, namespaces,
//! targets for Prometheus.
//!
//! ```text
//!  request ─▶ NamingRequest (query and form) ─▶ handler ─▶ Answer ─▶ plain (v1) or enveloped (v2, v3)
//! ```

mod admin;
mod client;
mod instance;
mod members;
mod namespace;
mod operator;
mod paging;
mod parameters;
mod prometheus;
mod response;
mod service;
mod udp_push;

use std::sync::Arc;

use axum::Router;
use axum::routing::{get, post, put};

use crate::NacosAdapter;
use crate::features::NacosFeatures;
use response::{NamingRequest, enveloped, enveloped_on_error, plain};

pub(crate) use paging::MAX_PAGE_ROWS;
pub(crate) use parameters::RequestParameters;
pub(crate) use response::{admitted_caller, read_supported, server_down};
pub(crate) use udp_push::UdpPushes;

const LOGIN_PATHS: [&str; 3] = ["v1/auth/login", "v1/auth/users/login", "v3/auth/user/login"];
/// Nacos needs no login for these, so scripts use them as probes. `http/probe.rs` has the probes that need no data.
const STATE_PATHS: [&str; 3] = ["v1/ns/health/server", "v1/console/server/state", "v3/admin/core/state"];
/// Clients send no credentials to the address server: they need its response to find out where to log in.
const SERVER_LIST_PATH: &str = "serverlist";

/// Whether a client without permissions may use the path.
pub(crate) fn is_public(path: &str) -> bool {
    let path = path.strip_prefix("/nacos/").unwrap_or_default();
    LOGIN_PATHS.contains(&path) || STATE_PATHS.contains(&path) || path == SERVER_LIST_PATH
}

/// A handler with the answers of version 1.
macro_rules! v1 {
    ($handler:path) => {
        |request: NamingRequest| async move { plain($handler(request).await) }
    };
}

/// A handler with the answers of versions 2 and 3.
macro_rules! v2 {
    ($handler:path) => {
        |request: NamingRequest| async move { enveloped($handler(request).await) }
    };
}

/// The paths below `/nacos`, without the configuration service.
pub(crate) fn routes(features: &Arc<dyn NacosFeatures>) -> Router<Arc<NacosAdapter>> {
    naming_v1()
        .merge(naming_v2())
        .merge(naming_v3())
        .merge(admin_v3())
        .merge(operators())
        .merge(console())
        .merge(prometheus::routes(features))
}

fn naming_v1() -> Router<Arc<NacosAdapter>> {
    let instance = get(v1!(instance::get))
        .post(v1!(instance::register))
        .delete(v1!(instance::deregister))
        .put(v1!(instance::update))
        .patch(v1!(instance::patch));
    let service = get(v1!(service::get))
        .post(v1!(service::create))
        .delete(v1!(service::delete))
        .put(v1!(service::update_v1));
    let metadata = put(v1!(instance::add_metadata)).delete(v1!(instance::remove_metadata));
    Router::new()
        .route("/nacos/v1/ns/instance", instance)
        .route("/nacos/v1/ns/instance/list", get(v1!(instance::list)))
        .route("/nacos/v1/ns/instance/beat", put(v1!(instance::beat)))
        .route("/nacos/v1/ns/instance/statuses", get(v1!(instance::statuses)))
        .route("/nacos/v1/ns/instance/metadata/batch", metadata)
        .route("/nacos/v1/ns/service", service)
        .route("/nacos/v1/ns/service/list", get(v1!(service::list)))
        .route("/nacos/v1/ns/service/names", get(v1!(service::names)))
        .route("/nacos/v1/ns/service/selector/types", get(v1!(service::selector_types)))
        .route("/nacos/v1/ns/cluster", put(v1!(service::update_cluster)))
        .route("/nacos/v1/ns/catalog/services", get(v1!(service::catalog)))
        .route("/nacos/v1/ns/catalog/service", get(v1!(service::catalog_service)))
        .route("/nacos/v1/ns/catalog/instances", get(v1!(service::catalog_instances)))
        .route("/nacos/v1/ns/health", put(v1!(operator::set_health)))
        .route("/nacos/v1/ns/health/instance", put(v1!(operator::set_health)))
        .route("/nacos/v1/ns/health/server", get(v1!(operator::naming_health)))
        .route("/nacos/v1/ns/health/checkers", get(v1!(operator::checkers)))
        .route("/nacos/v1/ns/service/subscribers", get(v1!(client::subscribers_v1)))
}

fn naming_v2() -> Router<Arc<NacosAdapter>> {
    let instance = get(v2!(instance::get_v2))
        .post(v2!(instance::register))
        .delete(v2!(instance::deregister))
        .put(v2!(instance::update))
        .patch(async |request| enveloped_on_error(instance::patch(request).await));
    let service = get(v2!(service::get_v2))
        .post(v2!(service::create))
        .delete(v2!(service::delete))
        .put(v2!(service::update));
    let metadata = put(v2!(instance::add_metadata)).delete(v2!(instance::remove_metadata));
    Router::new()
        .route("/nacos/v2/ns/instance", instance)
        .route("/nacos/v2/ns/instance/list", get(v2!(instance::list)))
        .route(
            "/nacos/v2/ns/instance/beat",
            put(async |request| enveloped_on_error(instance::beat(request).await)),
        )
        .route("/nacos/v2/ns/instance/metadata/batch", metadata)
        .route("/nacos/v2/ns/service", service)
        .route("/nacos/v2/ns/service/list", get(v2!(service::list_v2)))
        .route("/nacos/v2/ns/health", put(v2!(operator::set_health)))
        .route("/nacos/v2/ns/health/instance", put(v2!(operator::set_health)))
        .route("/nacos/v2/ns/client", get(v2!(client::get)))
        .route("/nacos/v2/ns/client/list", get(v2!(client::list)))
        .route("/nacos/v2/ns/client/publish/list", get(v2!(client::published)))
        .route("/nacos/v2/ns/client/subscribe/list", get(v2!(client::subscribed)))
        .route(
            "/nacos/v2/ns/client/service/publisher/list",
            get(v2!(client::publishers)),
        )
        .route(
            "/nacos/v2/ns/client/service/subscriber/list",
            get(v2!(client::subscribers_v2)),
        )
}

/// The part that applications use.
fn naming_v3() -> Router<Arc<NacosAdapter>> {
    let instance = post(v2!(instance::register_or_renew)).delete(v2!(instance::deregister));
    Router::new()
        .route("/nacos/v3/client/ns/instance", instance)
        .route("/nacos/v3/client/ns/instance/list", get(v2!(instance::list_array)))
}

/// The part that `nacos-maintainer-client` uses for namespaces, services and instances.
fn admin_v3() -> Router<Arc<NacosAdapter>> {
    let namespace = get(v2!(namespace::get_v3))
        .post(v2!(namespace::create_v3))
        .put(v2!(namespace::update))
        .delete(v2!(namespace::delete));
    let service = get(v2!(admin::get_service))
        .post(v2!(service::create))
        .put(v2!(service::update))
        .delete(v2!(service::delete));
    let instance = get(v2!(admin::get_instance))
        .post(v2!(instance::register))
        .put(v2!(instance::update))
        .delete(v2!(instance::deregister));
    let metadata = put(v2!(instance::add_metadata)).delete(v2!(instance::remove_metadata));
    Router::new()
        .route("/nacos/v3/admin/core/namespace", namespace)
        .route("/nacos/v3/admin/core/namespace/list", get(v2!(namespace::list_v3)))
        .route(
            "/nacos/v3/admin/core/namespace/check",
            get(v2!(namespace::count_created)),
        )
        .route("/nacos/v3/admin/ns/service", service)
        .route("/nacos/v3/admin/ns/service/list", get(v2!(admin::list_services)))
        .route(
            "/nacos/v3/admin/ns/service/subscribers",
            get(v2!(client::subscribers_v3)),
        )
        .route(
            "/nacos/v3/admin/ns/service/selector/types",
            get(v2!(admin::selector_types)),
        )
        .route("/nacos/v3/admin/ns/instance", instance)
        .route("/nacos/v3/admin/ns/instance/list", get(v2!(admin::list_instances)))
        .route("/nacos/v3/admin/ns/instance/partial", put(v2!(instance::patch)))
        .route("/nacos/v3/admin/ns/instance/metadata/batch", metadata)
        .route("/nacos/v3/admin/ns/cluster", put(v2!(service::update_cluster)))
        .route("/nacos/v3/admin/ns/health/instance", put(v2!(operator::set_health)))
        .route("/nacos/v3/admin/ns/health/checkers", get(v2!(operator::checkers)))
        .route("/nacos/v3/admin/ns/ops/metrics", get(v2!(operator::metrics)))
}

/// The state of the server and of its members.
fn operators() -> Router<Arc<NacosAdapter>> {
    let (metrics, metrics_v2) = (get(v1!(operator::metrics)), get(v2!(operator::metrics)));
    let switches = get(v1!(operator::switches));
    let switches_v2 = get(v2!(operator::switches));
    let members = get(v2!(members::list));
    let own_member = get(v2!(members::own));
    Router::new()
        .route("/nacos/v1/ns/operator/metrics", metrics.clone())
        .route("/nacos/v1/ns/ops/metrics", metrics)
        .route("/nacos/v2/ns/operator/metrics", metrics_v2.clone())
        .route("/nacos/v2/ns/ops/metrics", metrics_v2)
        .route("/nacos/v1/ns/operator/switches", switches.clone())
        .route("/nacos/v1/ns/ops/switches", switches)
        .route("/nacos/v2/ns/operator/switches", switches_v2.clone())
        .route("/nacos/v2/ns/ops/switches", switches_v2)
        .route("/nacos/v1/ns/operator/push/state", get(v1!(operator::push_state)))
        .route(
            "/nacos/v1/ns/operator/distro/client",
            get(v1!(operator::responsible_server)),
        )
        .route("/nacos/v1/core/cluster/nodes", get(v1!(members::list_v1)))
        .route("/nacos/v1/core/cluster/self", get(v1!(members::own_v1)))
        .route("/nacos/v2/core/cluster/node/list", members.clone())
        .route("/nacos/v3/admin/core/cluster/node/list", members)
        .route("/nacos/v2/core/cluster/node/self", own_member.clone())
        .route("/nacos/v3/admin/core/cluster/node/self", own_member)
        .route(&format!("/nacos/{SERVER_LIST_PATH}"), get(members::server_list))
}

/// What belongs to the server as a whole.
fn console() -> Router<Arc<NacosAdapter>> {
    let namespaces_v1 = get(v1!(namespace::list_v1))
        .post(v1!(namespace::create_v1))
        .put(v1!(namespace::update))
        .delete(v1!(namespace::delete));
    let namespace_v2 = get(v2!(namespace::get))
        .post(v2!(namespace::create))
        .put(v2!(namespace::update))
        .delete(v2!(namespace::delete));
    let mut router = Router::new()
        .route("/nacos/v1/console/namespaces", namespaces_v1)
        .route("/nacos/v2/console/namespace", namespace_v2)
        .route("/nacos/v2/console/namespace/list", get(v2!(namespace::list_v2)))
        .route("/nacos/v1/console/server/state", get(identified_state))
        .route("/nacos/v3/admin/core/state", get(v2!(operator::server_state)));
    for path in LOGIN_PATHS {
        router = router.route(&format!("/nacos/{path}"), post(operator::login));
    }
    router
}

/// The header lets a migration notice that the address of Nacos leads to this cluster.
async fn identified_state(request: NamingRequest) -> impl axum::response::IntoResponse {
    let cluster = request.catalog().member().cluster_id().to_string();
    let response = plain(operator::server_state(request).await);
    ([(orana_core::registry::CLUSTER_ID_HEADER, cluster)], response)
}
