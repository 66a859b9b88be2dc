//! The table of all requests. It decides about rights and fields, and `openapi.rs` describes it.

use std::sync::Arc;

use axum::http::StatusCode;
use orana_access::Role::{self, Admin, Operator, Viewer};
use orana_core::{BoxFuture, nearest_name, percent};
use serde_json::{Map, Value};

use crate::governance::{changes, drafts, dry_run, test_calls, texts};
use crate::inventory::{addresses, applications, overview, services};
use crate::{
    AdminApi, ApiError, ApiRequest, ApiResult, accounts, audit, drains, journal, members, monitor, openapi, self_check,
};

/// One method of one path.
pub(crate) struct ApiRoute {
    pub(crate) method: &'static str,
    /// Below `/v1/`, with `{name}` for a field.
    pub(crate) path: &'static str,
    /// `None` if every client may send the request.
    pub(crate) role: Option<Role>,
    /// The names of further fields, with spaces. `LIST` stands for those of a list.
    fields: &'static str,
    pub(crate) summary: &'static str,
    handler: for<'a> fn(&'a Arc<AdminApi>, &'a ApiRequest) -> BoxFuture<'a, ApiResult>,
}

macro_rules! routes {
    ($($method:ident $path:literal $role:expr, $handler:path, $fields:expr, $summary:literal;)*) => {
        &[$(ApiRoute {
            method: stringify!($method),
            path: $path,
            role: $role,
            fields: $fields,
            summary: $summary,
            handler: |api, request| Box::pin($handler(api, request)),
        }),*]
    };
}

const VIEW: Option<Role> = Some(Viewer);
const OPERATE: Option<Role> = Some(Operator);
const ADMINISTER: Option<Role> = Some(Admin);
const TEXT: &str = "text dry_run revert_after";
const STATISTICS: &str = "by side service method application host from to step source LIST";
const INTENT: &str = "intent service application address addresses where method weight percent balance timeout retries \
                      allow deny tag when then force remove dry_run revert_after";
/// Fields that come from headers. Every request may have them.
pub(crate) const HEADER_FIELDS: [(&str, &str); 4] = [
    ("Orana-Reason", "reason"),
    ("If-Match", "if_match"),
    ("If-None-Match", "if_none_match"),
    ("Idempotency-Key", "idempotency_key"),
];

pub(crate) const ROUTES: &[ApiRoute] = routes! {
    GET "now" VIEW, overview::now, "", "Totals, and the problems that need an operator";
    GET "search" VIEW, overview::search, "q", "Services, applications, addresses and texts with these words";
    GET "services" VIEW, services::list, "state group app LIST", "Services with their numbers";
    GET "services/{id}" VIEW, services::get, "", "One service, with the reason if it has no provider";
    GET "services/{id}/instances" VIEW, services::instances, "LIST", "Its providers, also drained ones";
    GET "services/{id}/consumers" VIEW, services::consumers, "LIST", "Its consumers and subscribers";
    GET "services/{id}/explain" VIEW, dry_run::explain, "as method", "The providers that APP@HOST reaches, and why";
    GET "services/{id}/compare" VIEW, services::compare, "addresses", "The parameters in which instances differ";
    GET "applications" VIEW, applications::list, "LIST", "Applications with their Dubbo versions";
    GET "applications/{name}" VIEW, applications::get, "LIST", "One application with its instances";
    GET "applications/{name}/graph" VIEW, applications::graph, "", "Its callers, and the applications that it calls";
    GET "addresses" VIEW, addresses::get, "host LIST", "All registrations of a host";
    GET "addresses/{host}" VIEW, addresses::get, "LIST", "All registrations of HOST or HOST:PORT";
    GET "journal" VIEW, journal::list, "subject from to size", "When and why instances came, changed and went";
    GET "drains" VIEW, drains::list, "LIST", "The drained addresses";
    POST "drains" OPERATE, drains::start, "address for until_exit force wait", "Takes an address out of all lists";
    GET "drains/{address}" VIEW, drains::get, "wait", "Whether it is safe to stop the instance";
    DELETE "drains/{address}" OPERATE, drains::end, "", "Lists the address again";
    GET "rules" VIEW, texts::list_rules, "service application LIST", "The rule documents";
    GET "rules/{key}" VIEW, texts::get, "", "One rule document";
    PUT "rules/{key}" OPERATE, texts::put, TEXT, "Checks and writes a rule document";
    DELETE "rules/{key}" OPERATE, texts::delete, "dry_run revert_after", "Deletes a rule document";
    GET "rules/{key}/draft" VIEW, drafts::get, "", "The client's draft, and other editors";
    PUT "rules/{key}/draft" OPERATE, drafts::put, "text based_on", "Saves a draft";
    DELETE "rules/{key}/draft" OPERATE, drafts::delete, "", "Discards the draft";
    GET "rules/{key}/versions" VIEW, texts::versions, "LIST", "Its history";
    GET "rules/{key}/versions/{number}" VIEW, texts::version, "", "One version";
    GET "rules/{key}/versions/{number}/diff" VIEW, texts::diff, "with", "The difference between two versions";
    GET "configs" VIEW, texts::list_configs, "namespace group LIST", "Configurations, by name or content";
    GET "configs/{namespace}/{group}/{key}" VIEW, texts::get, "", "One configuration with its listeners";
    PUT "configs/{namespace}/{group}/{key}" OPERATE, texts::put, TEXT, "Checks and writes a configuration";
    DELETE "configs/{namespace}/{group}/{key}" OPERATE, texts::delete, "dry_run revert_after", "Deletes it";
    PUT "configs/{namespace}/{group}/{key}/gray" OPERATE, texts::start_gray, "text addresses",
        "Shows a text to the Nacos clients at some addresses first";
    DELETE "configs/{namespace}/{group}/{key}/gray" OPERATE, texts::end_gray, "", "Ends the gray release";
    GET "configs/{namespace}/{group}/{key}/draft" VIEW, drafts::get, "", "The client's draft, and other editors";
    PUT "configs/{namespace}/{group}/{key}/draft" OPERATE, drafts::put, "text based_on", "Saves a draft";
    DELETE "configs/{namespace}/{group}/{key}/draft" OPERATE, drafts::delete, "", "Discards the draft";
    GET "configs/{namespace}/{group}/{key}/versions" VIEW, texts::versions, "LIST", "Its history";
    GET "configs/{namespace}/{group}/{key}/versions/{number}" VIEW, texts::version, "", "One version";
    GET "configs/{namespace}/{group}/{key}/versions/{number}/diff" VIEW, texts::diff, "with",
        "The difference between two versions";
    GET "changes" VIEW, audit::changes, "q from to before size format", "Changes of rules and configurations";
    POST "changes" OPERATE, changes::apply_intent, INTENT, "Writes the rules for an intent";
    GET "changes/{id}" VIEW, changes::get, "", "One change with its differences";
    POST "changes/{id}/undo" OPERATE, changes::undo, "dry_run", "Writes the previous texts again";
    POST "calls" OPERATE, test_calls::call, "service method arguments types attachments address timeout",
        "Calls a method of a provider";
    GET "monitor/series" VIEW, monitor::series, STATISTICS, "Calls, errors and times over time";
    GET "monitor/top" VIEW, monitor::top, STATISTICS, "Calls by service, method, application or host";
    GET "prometheus/targets" VIEW, monitor::targets, "port path", "Dubbo 3 hosts, for Prometheus' HTTP discovery";
    GET "centre" VIEW, members::centre, "", "The members with their load";
    GET "self-check" VIEW, self_check::report, "", "Open ports, defaults in use, and clients that bypass the API";
    GET "audit" VIEW, audit::list, "q from to before size format", "Changes and refusals";
    GET "users" ADMINISTER, accounts::list_users, "LIST", "The users";
    POST "users" ADMINISTER, accounts::add_user, "name password role patterns digest_md5", "Creates a user";
    PUT "users/{name}" ADMINISTER, accounts::change_user, "password role patterns digest_md5", "Changes a user";
    DELETE "users/{name}" ADMINISTER, accounts::remove_user, "", "Removes a user";
    GET "tokens" ADMINISTER, accounts::list_tokens, "LIST", "The tokens";
    POST "tokens" ADMINISTER, accounts::add_token, "name role patterns for", "Creates a token and shows it once";
    DELETE "tokens/{name}" ADMINISTER, accounts::remove_token, "", "Revokes a token";
    POST "setup" None, accounts::set_up, "secret name password", "Creates an administrator with the setup secret";
    GET "session" None, accounts::session, "ticket", "The user and the role of this client";
    POST "session" None, accounts::log_in, "name password", "Logs in";
    DELETE "session" None, accounts::log_out, "ticket", "Logs out";
    GET "openapi.json" VIEW, openapi::document, "", "This description";
    GET "problems/{kind}" None, openapi::problem, "", "The meaning of the `type` of an error";
};

impl ApiRoute {
    pub(crate) fn fields(&self) -> impl Iterator<Item = &'static str> {
        self.fields.split_whitespace().flat_map(|name| {
            if name == "LIST" {
                "q sort page size format"
            } else {
                name
            }
            .split(' ')
        })
    }

    /// The status of a success that is no dry run.
    pub(crate) fn status(&self) -> StatusCode {
        match (self.method, self.path) {
            ("POST", "drains" | "changes" | "users" | "tokens" | "setup") => StatusCode::CREATED,
            _ => StatusCode::OK,
        }
    }

    /// The fields in `path`, if it belongs to this route.
    fn match_path(&self, path: &str) -> Option<Map<String, Value>> {
        let (mut segments, mut fields) = (path.strip_prefix("/v1/")?.split('/'), Map::new());
        for pattern in self.path.split('/') {
            let segment = segments.next().filter(|segment| !segment.is_empty())?;
            match pattern.strip_prefix('{') {
                Some(name) => {
                    _ = fields.insert(
                        name.trim_end_matches('}').to_owned(),
                        percent::decode(&segment.replace('+', "%2B")).ok()?.into(),
                    )
                }
                None if pattern == segment => {}
                None => return None,
            }
        }
        segments.next().is_none().then_some(fields)
    }

    pub(crate) fn find(method: &str, path: &str) -> Result<&'static ApiRoute, ApiError> {
        let routes: Vec<_> = ROUTES.iter().filter(|route| route.match_path(path).is_some()).collect();
        routes
            .iter()
            .copied()
            .find(|route| route.method == method)
            .ok_or_else(
                || match routes.iter().map(|route| route.method).collect::<Vec<_>>().join(", ") {
                    methods if methods.is_empty() => {
                        ApiError::not_found("unknown path; `/v1/openapi.json` lists the known ones")
                    }
                    methods => ApiError::new(StatusCode::METHOD_NOT_ALLOWED, format!("this path supports {methods}"))
                        .with("allow", methods),
                },
            )
    }
}

impl AdminApi {
    /// Checks the rights and the fields of a request, and answers it. `path` starts with `/v1/`.
    ///
    /// # Errors
    /// The problem for the client.
    pub async fn call(self: &Arc<Self>, method: &str, path: &str, mut request: ApiRequest) -> ApiResult {
        let route = ApiRoute::find(method, path)?;
        let is_dry_run = route.fields().any(|name| name == "dry_run") && request.flag("dry_run").unwrap_or(false);
        if let Some(role) = if is_dry_run { VIEW } else { route.role } {
            request.caller.require(role, method, path)?;
        }
        // A misspelt `dry_run` must not cause a write.
        let is_known = |name: &str| {
            route
                .fields()
                .chain(HEADER_FIELDS.map(|(_, field)| field))
                .any(|known| known == name)
        };
        if let Some(unknown) = request.fields.keys().find(|name| !is_known(name)) {
            let hint = nearest_name(unknown, route.fields())
                .map_or(String::new(), |known| format!("; did you mean `{known}`?"));
            return Err(ApiError::field(unknown, format_args!("unknown field{hint}")));
        }
        request.extend(route.match_path(path).unwrap_or_default());
        if let Some(removal) = self.member.removal() {
            return Err(ApiError::unavailable(removal));
        }
        // A change is decided on the latest state, also at a follower.
        if method != "GET" && self.member.has_other_members() && self.member.has_majority() {
            self.member.catch_up().await?;
        }
        (route.handler)(self, &request).await
    }
}
