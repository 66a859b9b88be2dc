//! Serves Eureka clients, and Eureka servers that have this one as their peer.
//!
//! ```text
//!  request.rs ─▶ mod.rs ─┬─▶ registrar.rs ─▶ instance_record.rs ─▶ command `Register` ─▶ state
//!                        └─▶ list_cache.rs ─▶ application_list.rs ◀─ service_index.rs ◀─ state changes
//! ```
//!
//! `docs/protocols/eureka.md` lists what is supported.

mod application_list;
mod error;
mod instance_record;
mod list_cache;
mod registrar;
mod replication;
mod request;
mod service_index;
mod status_rules;

pub(crate) use instance_record::renewal_interval;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::body::Body;
use axum::extract::{Query, Request};
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use orana_access::{Caller, Frontend};
use orana_member::MemberHandle;
use orana_operations::ListReads;
use orana_state::{LeaseId, Registration};
use orana_wire::eureka::{
    DocumentFormat, InstanceDetail, InstanceInfo, InstanceStatus, decode_registration, decode_replication,
    encode_replication_results,
};
use tokio::sync::watch;

use crate::app::RunningServer;
use crate::http::{HttpState, read_limited_body};

use error::EurekaError;
use list_cache::{ListCache, ListKey};
use registrar::{EurekaRegistrar, Renewal, RenewalResult};
use request::EurekaRequest;
use service_index::ServiceIndex;

/// Maximum size of a registration.
const MAX_INSTANCE_BYTES: usize = 1 << 20;
/// Maximum size of a batch, which contains up to 250 registrations.
const MAX_BATCH_BYTES: usize = 16 << 20;

/// The client wants short documents.
const EUREKA_ACCEPT: HeaderName = HeaderName::from_static("x-eureka-accept");
/// The request comes from another server.
const REPLICATION: HeaderName = HeaderName::from_static("x-netflix-discovery-replication");

/// The front-end of one member.
pub(crate) struct EurekaFrontend {
    registrar: EurekaRegistrar,
    lists: ListCache,
    started: Instant,
}

/// The paths below `/eureka`, on the port for Eureka clients and on the port of the HTTP API.
pub(crate) fn routes() -> Router<HttpState> {
    Router::new().route("/eureka/{*path}", any(serve))
}

async fn serve(server: RunningServer, request: Request) -> Response {
    let (head, body) = request.into_parts();
    if let Some(removal) = server.member.removal() {
        return EurekaError::Unavailable(removal).into_response();
    }
    let wanted = EurekaRequest::parse(&head.method, head.uri.path());
    let parameters = Query::<Vec<(String, String)>>::try_from_uri(&head.uri).map(|Query(pairs)| pairs);
    let client = ClientOptions::new(&head.headers, parameters.unwrap_or_default());
    // Before the list is read. A drain waits for the clients that poll it.
    let polled = match &wanted {
        Ok(EurekaRequest::ListApplications | EurekaRequest::ListChanges | EurekaRequest::ListVip { .. }) => {
            Caller::current().map(|caller| ((caller.origin().address, 0).into(), server.api.revision()))
        }
        _ => None,
    };
    let result = match wanted {
        Ok(wanted) => server.eureka.answer(wanted, &client, body).await,
        Err(error) => Err(error),
    };
    let response = result.unwrap_or_else(IntoResponse::into_response);
    if let Some((client, revision)) = polled.filter(|_| response.status().is_success()) {
        server.api.list_reads.record(
            Frontend::Eureka,
            client,
            ListReads::ALL_APPLICATIONS,
            revision,
            Instant::now(),
        );
    }
    response
}

/// What a client accepts and sends besides the path and the body.
struct ClientOptions {
    accepts: DocumentFormat,
    detail: InstanceDetail,
    accepts_gzip: bool,
    sends: DocumentFormat,
    is_replicated: bool,
    parameters: Vec<(String, String)>,
}

impl ClientOptions {
    fn new(headers: &HeaderMap, parameters: Vec<(String, String)>) -> ClientOptions {
        let contains = |name, word: &str| {
            let mut values = headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
            values.any(|value| value.to_ascii_lowercase().contains(word))
        };
        ClientOptions {
            // Browsers, scripts and the Python client do not name a format, and get XML.
            accepts: match contains(header::ACCEPT, "json") {
                true => DocumentFormat::Json,
                false => DocumentFormat::Xml,
            },
            detail: match contains(EUREKA_ACCEPT, "compact") {
                true => InstanceDetail::Compact,
                false => InstanceDetail::Full,
            },
            accepts_gzip: crate::frontend::gzip::is_accepted(headers),
            sends: match contains(header::CONTENT_TYPE, "xml") {
                true => DocumentFormat::Xml,
                false => DocumentFormat::Json,
            },
            is_replicated: contains(REPLICATION, "true"),
            parameters,
        }
    }

    fn parameter(&self, name: &str) -> Option<&str> {
        let mut parameters = self.parameters.iter();
        parameters
            .find(|(key, _)| key.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }

    fn status(&self, name: &str) -> Result<Option<InstanceStatus>, EurekaError> {
        let read = |value| {
            InstanceStatus::from_name(value).ok_or_else(|| {
                let expected = "expected UP, DOWN, STARTING, OUT_OF_SERVICE or UNKNOWN";
                EurekaError::Invalid(format!("`{name}`: {expected}"))
            })
        };
        self.parameter(name)
            .filter(|value| !value.is_empty())
            .map(read)
            .transpose()
    }

    fn last_dirty(&self) -> Result<Option<u64>, EurekaError> {
        let read = |value: &str| value.parse().ok();
        match self.parameter("lastDirtyTimestamp").map(|value| (value, read(value))) {
            None | Some(("" | "null", _)) => Ok(None),
            Some((_, Some(timestamp))) => Ok(Some(timestamp)),
            Some((_, None)) => Err(EurekaError::Invalid(
                "`lastDirtyTimestamp`: expected milliseconds".to_owned(),
            )),
        }
    }
}

impl EurekaFrontend {
    pub(crate) fn new(member: MemberHandle) -> Arc<EurekaFrontend> {
        let index = Arc::new(ServiceIndex::new(member.clone()));
        Arc::new(EurekaFrontend {
            registrar: EurekaRegistrar::new(member.clone(), index.clone()),
            lists: ListCache::new(member, index),
            started: Instant::now(),
        })
    }

    /// Forgets lists that no client reads. Runs until the server stops.
    pub(crate) async fn run(self: Arc<Self>, stopping: watch::Receiver<bool>) {
        self.lists.run(stopping).await;
    }

    /// The registration of an instance in another server, as a copy that its own one replaces.
    pub(crate) fn copy(&self, instance: &InstanceInfo, lease: LeaseId) -> Registration {
        self.registrar.copy(instance, lease)
    }

    async fn answer(
        &self,
        request: EurekaRequest,
        client: &ClientOptions,
        body: Body,
    ) -> Result<Response, EurekaError> {
        let ClientOptions { accepts, detail, .. } = *client;
        let document = |text: String| ([(header::CONTENT_TYPE, accepts.content_type())], text).into_response();
        let path =
            |application: &str| format!("/services/{}", orana_core::percent::encode(&application.to_lowercase()));
        let limited = Caller::current().filter(|caller| !caller.sees("public", "/services"));
        if let Some(caller) = &limited {
            match &request {
                EurekaRequest::ListApplications => {
                    let is_visible = |instance: &InstanceInfo| caller.sees("public", &path(&instance.app));
                    return Ok(document(self.lists.current().await?.encode_selected(
                        &is_visible,
                        accepts,
                        detail,
                    )));
                }
                // As with Eureka's `disableDelta`, the client then asks for the whole list.
                EurekaRequest::ListChanges => return Ok(StatusCode::FORBIDDEN.into_response()),
                other => caller.check_path("public", &other.application().map_or("/services".to_owned(), path))?,
            }
        }
        Ok(match request {
            EurekaRequest::ListApplications => self.list(client, false).await?,
            EurekaRequest::ListChanges => self.list(client, true).await?,
            EurekaRequest::GetApplication(name) => {
                let list = self.lists.current().await?;
                let application = list.application(&name).ok_or(EurekaError::NotFound)?;
                document(accepts.application(application.encoded(accepts, detail)))
            }
            EurekaRequest::GetInstance(name) => {
                let instance = match self.registrar.instance(&name) {
                    Some(instance) => instance,
                    // Registered through another protocol.
                    None => {
                        let list = self.lists.current().await?;
                        let instance = list.application(&name.app).and_then(|list| list.instance(&name.id));
                        instance.cloned().ok_or(EurekaError::NotFound)?
                    }
                };
                document(accepts.instance(&instance, detail))
            }
            EurekaRequest::FindInstance { id } => {
                let list = self.lists.current().await?;
                let instance = list.instances_with_id(&id).next().ok_or(EurekaError::NotFound)?;
                document(accepts.instance(instance, detail))
            }
            EurekaRequest::ListVip { name, is_secure } => {
                let list = self.lists.current().await?;
                document(list.encode_vip(&name, is_secure, accepts, detail))
            }
            EurekaRequest::Register { app } => {
                let body = match read_limited_body(body, MAX_INSTANCE_BYTES).await {
                    Ok(body) => body,
                    Err(error) => return Ok(error.into_response()),
                };
                let instance = decode_registration(client.sends, &body)?;
                if instance.app != app {
                    let found = &instance.app;
                    let reason = format!("Mismatched appName, expecting {app} but was {found}");
                    return Err(EurekaError::Invalid(reason));
                }
                // Spring Cloud finds instances by these names.
                for name in instance
                    .vip_address
                    .iter()
                    .chain(&instance.secure_vip_address)
                    .flat_map(|names| names.split(','))
                    .filter(|name| !name.is_empty())
                {
                    limited
                        .as_ref()
                        .map_or(Ok(()), |caller| caller.check_path("public", &path(name)))?;
                }
                self.registrar.register(instance, client.is_replicated).await?;
                // Java clients take 200 for a failure.
                StatusCode::NO_CONTENT.into_response()
            }
            EurekaRequest::Renew(name) => {
                let renewal = Renewal {
                    last_dirty: client.last_dirty()?,
                    overridden_status: client.status("overriddenstatus")?,
                    is_replicated: client.is_replicated,
                };
                match self.registrar.renew(&name, renewal).await? {
                    RenewalResult::Renewed => StatusCode::OK.into_response(),
                    RenewalResult::Newer(instance) => {
                        (StatusCode::CONFLICT, document(accepts.instance(&instance, detail))).into_response()
                    }
                }
            }
            EurekaRequest::Cancel(name) => {
                self.registrar.cancel(&name).await?;
                StatusCode::OK.into_response()
            }
            EurekaRequest::SetStatus(name) => {
                let missing = || EurekaError::Invalid("`value` is missing".to_owned());
                let status = client.status("value")?.ok_or_else(missing)?;
                self.registrar.set_status(&name, status, client.last_dirty()?).await?;
                StatusCode::OK.into_response()
            }
            EurekaRequest::DeleteStatus(name) => {
                let status = client.status("value")?;
                self.registrar
                    .delete_status(&name, status, client.last_dirty()?)
                    .await?;
                StatusCode::OK.into_response()
            }
            EurekaRequest::SetMetadata(name) => {
                let mut entries = BTreeMap::new();
                for (key, value) in &client.parameters {
                    entries.entry(key.clone()).or_insert_with(|| value.clone());
                }
                self.registrar.set_metadata(&name, entries).await?;
                StatusCode::OK.into_response()
            }
            EurekaRequest::ReplicateBatch => {
                let body = match read_limited_body(body, MAX_BATCH_BYTES).await {
                    Ok(body) => body,
                    Err(error) => return Ok(error.into_response()),
                };
                let results = replication::apply_batch(&self.registrar, decode_replication(&body)?).await;
                let content_type = [(header::CONTENT_TYPE, DocumentFormat::Json.content_type())];
                (content_type, encode_replication_results(&results)).into_response()
            }
            EurekaRequest::ListStatusOverrides => {
                let statuses = self.registrar.status_overrides().into_iter();
                let statuses: BTreeMap<_, _> = statuses.map(|(id, status)| (id, status.name())).collect();
                axum::Json(statuses).into_response()
            }
            EurekaRequest::GetServerStatus => {
                let seconds = self.started.elapsed().as_secs();
                // The name of the flag is wrong in the original.
                document(match accepts {
                    DocumentFormat::Json => {
                        format!(r#"{{"generalStats":{{"server-uptime":"{seconds} s"}},"isHeathly":true}}"#)
                    }
                    DocumentFormat::Xml => format!(
                        "<com.netflix.eureka.util.StatusInfo><generalStats><server-uptime>{seconds} s</server-uptime>\
                         </generalStats><isHeathly>true</isHeathly></com.netflix.eureka.util.StatusInfo>"
                    ),
                })
            }
            EurekaRequest::SetAsgStatus => {
                let reason = "auto-scaling groups exist at Amazon only";
                return Err(EurekaError::Invalid(reason.to_owned()));
            }
        })
    }

    async fn list(&self, client: &ClientOptions, only_changes: bool) -> Result<Response, EurekaError> {
        let key = ListKey {
            only_changes,
            format: client.accepts,
            detail: client.detail,
            is_compressed: client.accepts_gzip,
        };
        let bytes = self.lists.encoded(key).await?;
        let mut response = ([(header::CONTENT_TYPE, client.accepts.content_type())], bytes).into_response();
        if client.accepts_gzip {
            let encoding = header::HeaderValue::from_static("gzip");
            response.headers_mut().insert(header::CONTENT_ENCODING, encoding);
        }
        Ok(response)
    }
}
