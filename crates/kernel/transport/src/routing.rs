//! Builds the router of `/v1` together with its OpenAPI document. A route is declared once, with its role.
//! That declaration checks the role of each request and describes it in the document.
//!
//! ```text
//!  request ─▶ axum ─▶ RouteAccess ─▶ dispatch.rs ─▶ fields.rs ─▶ struct of orana-api ─▶ handler ─▶ JSON, or export.rs
//! ```

mod dispatch;
mod document;
mod export;
mod fields;
mod scope;
mod typed_route;

use std::sync::Arc;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::IntoResponse;
use axum::routing::{MethodRouter, any, get};
use axum::{Json, Router};
use orana_access::{AccessDenied, Caller, Role};
use orana_api::Endpoint;
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};

use self::dispatch::{Route, RouteEnvironment};
use crate::ApiError;
use crate::http::RequestGuard;

pub use dispatch::{RequestCheck, ResponseHead};
pub use document::BinaryBody;
pub use scope::RequestScope;
pub(crate) use typed_route::TypedRoute;
pub use typed_route::route;

/// The clients that may use a route.
#[derive(Clone, Copy)]
pub enum RouteAccess {
    /// All, also those that may do nothing but log in.
    Public,
    /// Those with at least this role. A dry run needs only a viewer.
    Role(Role),
    /// Those with at least this role and without scopes, because the route concerns all services.
    RoleEverywhere(Role),
    /// Those with at least this role, and drainers. The operation checks the scopes.
    RoleOrDrainer(Role),
    /// Those with at least this role, but no guests, because the route shows configurations or what other clients have done.
    RoleButNoGuest(Role),
    /// Administrators. Until there is one, also processes of the server's own user on its host.
    AdminOrServerUser,
}

/// The routes of one feature or protocol adapter.
#[derive(Default)]
pub struct Routes {
    typed: Vec<Route>,
    handlers: Vec<(RouteAccess, UtoipaMethodRouter)>,
}

/// The routes of one port so far, with their description.
pub struct ApiRouter {
    router: OpenApiRouter,
    guard: RequestGuard,
}

impl From<Role> for RouteAccess {
    fn from(role: Role) -> RouteAccess {
        RouteAccess::Role(role)
    }
}

impl RouteAccess {
    /// The value of `x-role` in the document.
    fn role(&self) -> Option<Role> {
        match self {
            RouteAccess::Public => None,
            RouteAccess::Role(role)
            | RouteAccess::RoleEverywhere(role)
            | RouteAccess::RoleOrDrainer(role)
            | RouteAccess::RoleButNoGuest(role) => Some(*role),
            RouteAccess::AdminOrServerUser => Some(Role::Admin),
        }
    }

    /// Returns the caller in the role that the route needs.
    fn check(&self, head: &Parts, guard: &RequestGuard) -> Result<Caller, ApiError> {
        let caller = caller_of(head)?;
        let assume = |role| caller.assume(role, head.method.as_str(), head.uri.path());
        Ok(match self {
            RouteAccess::Public => caller.clone(),
            RouteAccess::RoleOrDrainer(_) if caller.role() == Some(Role::Drainer) => assume(Role::Drainer)?,
            RouteAccess::Role(role) | RouteAccess::RoleOrDrainer(role) => assume(*role)?,
            RouteAccess::RoleEverywhere(role) => {
                let caller = assume(*role)?;
                caller.check_path("*", "/")?;
                caller
            }
            RouteAccess::RoleButNoGuest(role) => {
                if caller.is_guest() {
                    let denial = AccessDenied::Anonymous(*role);
                    return Err(caller.reject(head.method.as_str(), head.uri.path(), denial).into());
                }
                assume(*role)?
            }
            RouteAccess::AdminOrServerUser => {
                assume(Role::Viewer)?;
                if caller.account().is_some() || !caller.precedes_setup() {
                    assume(Role::Admin)?;
                } else {
                    guard.check_server_user(head)?;
                }
                // A web page on the server's host can send a form to any address, but not JSON.
                if head.method == Method::POST && !is_json(&head.headers) {
                    let detail = "this request needs the header `Content-Type: application/json`";
                    return Err(ApiError::of_status(StatusCode::UNSUPPORTED_MEDIA_TYPE, detail));
                }
                caller.acting_as(Role::Admin)
            }
        })
    }

    /// Checks each request before its body is read.
    fn protect(self, methods: MethodRouter, guard: RequestGuard) -> MethodRouter {
        methods.route_layer(middleware::from_fn(move |request: Request, next: Next| {
            let (mut head, body) = request.into_parts();
            let checked = self.check(&head, &guard);
            async move {
                match checked {
                    Ok(caller) => {
                        head.extensions.insert(caller);
                        next.run(Request::from_parts(head, body)).await
                    }
                    Err(rejection) => rejection.at(head.uri.path()).into_response(),
                }
            }
        }))
    }
}

/// A request that has not passed the login has no permissions.
fn caller_of(head: &Parts) -> Result<&Caller, AccessDenied> {
    head.extensions.get().ok_or(AccessDenied::Anonymous(Role::Viewer))
}

fn reject_unknown(head: &Parts, error: ApiError) -> ApiError {
    let assume = |caller: &Caller| caller.assume(Role::Viewer, head.method.as_str(), head.uri.path());
    let denial = caller_of(head).and_then(assume).err();
    denial.map_or(error, ApiError::from).at(head.uri.path())
}

impl Routes {
    /// Adds the route of a request of `orana-api`. Its handler gets `context`.
    #[must_use]
    pub fn add<C: Clone + Send + Sync + 'static, E: Endpoint>(
        mut self,
        context: &C,
        route: TypedRoute<C, E>,
    ) -> Routes {
        self.typed.push(route.bind(context.clone()));
        self
    }

    /// Adds handlers that read their requests themselves, and that `#[utoipa::path]` describes.
    #[must_use]
    pub fn add_handlers<S: Clone + Send + Sync + 'static>(
        mut self,
        state: &S,
        access: impl Into<RouteAccess>,
        handlers: UtoipaMethodRouter<S>,
    ) -> Routes {
        let (schemas, paths, methods) = handlers;
        let handlers = (schemas, paths, methods.with_state(state.clone()));
        self.handlers.push((access.into(), handlers));
        self
    }
}

impl ApiRouter {
    /// `guard` belongs to this port.
    pub fn new(guard: RequestGuard) -> ApiRouter {
        ApiRouter {
            router: OpenApiRouter::with_openapi(document::frame()),
            guard,
        }
    }

    /// Adds routes. `check` runs before the handler of each typed route.
    #[must_use]
    pub fn mount(mut self, routes: Routes, check: Option<&Arc<dyn RequestCheck>>) -> ApiRouter {
        for route in routes.typed {
            let (schemas, mut paths) = document::describe(&route.spec);
            document::complete(&mut paths, route.spec.access.role());
            let methods = route.into_methods(RouteEnvironment {
                guard: self.guard.clone(),
                check: check.cloned(),
            });
            self.router = self.router.routes((schemas, paths, methods));
        }
        for (access, (schemas, mut paths, methods)) in routes.handlers {
            document::complete(&mut paths, access.role());
            let methods = access.protect(methods, self.guard.clone());
            self.router = self.router.routes((schemas, paths, methods));
        }
        self
    }

    /// Adds the document itself, and the answers to unknown paths and methods. Only viewers learn which exist.
    pub fn finish(self) -> Router {
        let viewers = RouteAccess::Role(Role::Viewer);
        let (router, mut description) = self.router.split_for_parts();
        document::finish(&mut description, viewers.role());
        let description = Arc::new(description);
        let response = get(move || std::future::ready(Json(description)));
        router
            .route(document::PATH, viewers.protect(response, self.guard))
            .method_not_allowed_fallback(async |head: Parts| {
                let detail = "this path does not support the method; the header `Allow` lists the supported ones";
                reject_unknown(&head, ApiError::of_status(StatusCode::METHOD_NOT_ALLOWED, detail))
            })
            .route(
                "/v1/{*unknown}",
                any(async |head: Parts| {
                    reject_unknown(
                        &head,
                        ApiError::not_found("unknown path; `/v1/openapi.json` lists the known ones"),
                    )
                }),
            )
    }
}

fn is_json(headers: &HeaderMap) -> bool {
    let declared = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let media_type = declared.and_then(|declared| declared.split(';').next());
    media_type.is_some_and(|media_type| media_type.trim().eq_ignore_ascii_case("application/json"))
}
