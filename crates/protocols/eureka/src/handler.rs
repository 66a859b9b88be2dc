//! Answers one request. An account with scopes gets only the applications that it may see.

use std::collections::BTreeMap;
use std::time::Instant;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::Caller;
use orana_catalog::{Access, ClientLabel, ListRead, application_directory};
use orana_core::Revision;
use orana_member::wall_time;
use orana_state::ServiceDirectory;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_transport::http::read_limited_body;
use orana_wire::eureka::{
    DocumentFormat, InstanceInfo, InstanceStatus, decode_registration, decode_replication, encode_replication_results,
};

use crate::application_list::{Application, ApplicationEntry, as_text};
use crate::client_options::ClientOptions;
use crate::error::EurekaError;
use crate::instance_record::{directory_of, to_eureka_status};
use crate::list_cache::ListKey;
use crate::registrar::{EurekaRegistrar, Renewal, RenewalResult};
use crate::request::{EurekaRequest, InstanceName};
use crate::{EurekaAdapter, replication};

/// Maximum size of a registration.
const MAX_INSTANCE_BYTES: usize = 1 << 20;
/// Maximum size of a batch, which contains up to 250 registrations.
const MAX_BATCH_BYTES: usize = 16 << 20;
/// The directory of all applications.
const ALL_APPLICATIONS: &str = "/services";

type HandlerResult = Result<Response, EurekaError>;

pub(crate) struct RequestHandler<'r> {
    adapter: &'r EurekaAdapter,
    caller: &'r Caller,
    head: &'r Parts,
    client: ClientOptions,
    registrar: EurekaRegistrar<'r>,
}

impl<'r> RequestHandler<'r> {
    pub(crate) fn new(adapter: &'r EurekaAdapter, caller: &'r Caller, head: &'r Parts) -> RequestHandler<'r> {
        RequestHandler {
            adapter,
            caller,
            head,
            client: ClientOptions::new(head),
            registrar: EurekaRegistrar {
                catalog: &adapter.catalog,
                caller,
            },
        }
    }

    pub(crate) async fn respond(&self, request: EurekaRequest, body: Body) -> HandlerResult {
        if self.is_limited() {
            match &request {
                // Its handler checks the names in the body.
                EurekaRequest::Register { .. } => {}
                EurekaRequest::ListApplications => {
                    return self
                        .list_selected(|entry| self.sees(entry.directory).then(|| entry.info()))
                        .await;
                }
                EurekaRequest::ListVip { name, is_secure } => {
                    return self
                        .list_selected(|entry| {
                            self.sees(entry.directory)
                                .then(|| entry.info())
                                .filter(|info| has_vip(info, name, *is_secure))
                        })
                        .await;
                }
                // A 403, as with Eureka's `disableDelta`, would leave py_eureka_client with its first list forever.
                EurekaRequest::ListChanges => return self.list_visible_changes().await,
                other => match other.application() {
                    Some(name) => self.check_application(name, Access::Read)?,
                    None => self.caller.check_reading(PUBLIC_NAMESPACE, ALL_APPLICATIONS)?,
                },
            }
        }
        match request {
            EurekaRequest::ListApplications => self.list(false).await,
            EurekaRequest::ListChanges => self.list(true).await,
            EurekaRequest::GetApplication(name) => self.get_application(&name).await,
            EurekaRequest::GetInstance(name) => self.get_instance(&name).await,
            EurekaRequest::FindInstance { id } => self.find_instance(&id).await,
            EurekaRequest::ListVip { name, is_secure } => {
                self.list_selected(|entry| Some(entry.info()).filter(|info| has_vip(info, &name, is_secure)))
                    .await
            }
            EurekaRequest::Register { app } => self.register(&app, body).await,
            EurekaRequest::Renew(name) => self.renew(&name).await,
            EurekaRequest::Cancel(name) => self.registrar.cancel(&name).await.map(done),
            EurekaRequest::SetStatus(name) => self.set_status(&name).await.map(done),
            EurekaRequest::DeleteStatus(name) => self.delete_status(&name).await.map(done),
            EurekaRequest::SetMetadata(name) => self.set_metadata(&name).await.map(done),
            EurekaRequest::ReplicateBatch => {
                self.caller.check_path(PUBLIC_NAMESPACE, ALL_APPLICATIONS)?;
                self.replicate(body).await
            }
            EurekaRequest::ListStatusOverrides => self.list_status_overrides().await,
            EurekaRequest::GetServerStatus => Ok(self.server_status()),
            EurekaRequest::SetAsgStatus => Err(EurekaError::Invalid(
                "auto-scaling groups exist at Amazon only".to_owned(),
            )),
        }
    }

    fn is_limited(&self) -> bool {
        !self.caller.sees(PUBLIC_NAMESPACE, ALL_APPLICATIONS)
    }

    fn sees(&self, directory: &ServiceDirectory) -> bool {
        self.caller.sees(&directory.namespace, &directory.path)
    }

    /// The caller needs the right for one of the spellings of the name.
    fn check_application(&self, name: &str, access: Access) -> Result<(), EurekaError> {
        let mut spellings = self.adapter.catalog.applications_named(name);
        spellings.push(application_directory(name));
        let is_granted = |directory: &ServiceDirectory| match access {
            Access::Read => self.sees(directory),
            Access::Write => self.caller.may_write(&directory.namespace, &directory.path),
        };
        if spellings.iter().any(is_granted) {
            return Ok(());
        }
        let usual = application_directory(&name.to_lowercase());
        Ok(self.caller.check_path(&usual.namespace, &usual.path)?)
    }

    async fn list(&self, only_changes: bool) -> HandlerResult {
        if only_changes {
            self.admit_poll()?;
        }
        let key = ListKey {
            only_changes,
            style: self.client.style,
            is_compressed: self.client.accepts_gzip,
        };
        let list = self.adapter.lists.encoded(key).await?;
        self.record_poll(list.revision);
        let mut response = self.client.document(list.bytes);
        if key.is_compressed {
            response
                .headers_mut()
                .insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
        Ok(response)
    }

    async fn list_selected(&self, select: impl Fn(&ApplicationEntry<'_>) -> Option<InstanceInfo>) -> HandlerResult {
        let revision = self.adapter.catalog.revision();
        let list = self.adapter.lists.current().await?;
        self.record_poll(revision);
        Ok(self.client.document(list.encode_selected(self.client.style, select)))
    }

    async fn list_visible_changes(&self) -> HandlerResult {
        self.admit_poll()?;
        let revision = self.adapter.catalog.revision();
        let list = self.adapter.lists.current().await?;
        self.record_poll(revision);
        let changes = list.encode_changes(self.client.style, wall_time(), &|directory| self.sees(directory));
        Ok(self.client.document(changes))
    }

    /// A client keeps polling one member for changes, wherever its renewals go. One that starts needs the whole list at
    /// once, so that request is never checked.
    fn admit_poll(&self) -> Result<(), EurekaError> {
        let client = ("eureka", self.caller.origin().address);
        Ok(self.adapter.catalog.member().admit_poll(client)?)
    }

    /// A drain waits for the clients that poll.
    fn record_poll(&self, revision: Revision) {
        let read = ListRead {
            caller: self.caller,
            port: 0,
            polls: true,
            service: None,
            directory: None,
            revision,
            lease: None,
        };
        self.adapter.catalog.list_reads.record(&read, Instant::now(), || {
            let agent = self.head.headers.get(header::USER_AGENT);
            ClientLabel::new("", agent.and_then(|agent| agent.to_str().ok()).unwrap_or_default())
        });
    }

    async fn get_application(&self, name: &str) -> HandlerResult {
        let list = self.adapter.lists.current().await?;
        let application = list.application(name).ok_or(EurekaError::NotFound)?;
        let style = self.client.style;
        if self.is_limited() {
            return self.get_visible_part(application);
        }
        let encoded = application.encoded(&self.adapter.catalog, style);
        Ok(self.client.document(style.format.application(as_text(&encoded))))
    }

    fn get_visible_part(&self, application: &Application) -> HandlerResult {
        let visible = application
            .entries()
            .into_iter()
            .filter(|entry| self.sees(entry.directory));
        let visible: Vec<_> = visible.map(|entry| entry.info()).collect();
        if visible.is_empty() {
            return Err(EurekaError::NotFound);
        }
        let style = self.client.style;
        let instances = visible.iter().map(|instance| (instance, instance.action));
        let encoded = style
            .format
            .encode_application(style.detail, application.name(), instances);
        Ok(self.client.document(style.format.application(&encoded)))
    }

    async fn get_instance(&self, name: &InstanceName) -> HandlerResult {
        let list = self.adapter.lists.current().await?;
        let listed = list
            .application(&name.app)
            .and_then(|application| application.entry(&name.id));
        let instance = match listed.filter(|entry| self.sees(entry.directory)) {
            Some(entry) => entry.info(),
            None => self.registrar.instance(name)?.ok_or(EurekaError::NotFound)?,
        };
        Ok(self.client.instance(&instance))
    }

    async fn find_instance(&self, id: &str) -> HandlerResult {
        let list = self.adapter.lists.current().await?;
        let entry = list.applications().find_map(|application| application.entry(id));
        Ok(self.client.instance(&entry.ok_or(EurekaError::NotFound)?.info()))
    }

    async fn register(&self, app: &str, body: Body) -> HandlerResult {
        let body = match read_limited_body(body, MAX_INSTANCE_BYTES).await {
            Ok(body) => body,
            Err(error) => return Ok(error.into_response()),
        };
        let instance = decode_registration(self.client.sends, &body)?;
        if instance.app != app {
            let reason = format!("Mismatched appName, expecting {app} but was {}", instance.app);
            return Err(EurekaError::Invalid(reason));
        }
        if !self.caller.may_write(PUBLIC_NAMESPACE, ALL_APPLICATIONS) {
            let directory = directory_of(&instance);
            self.caller.check_path(&directory.namespace, &directory.path)?;
            // Spring Cloud finds instances by these names.
            let names = instance.vip_address.iter().chain(&instance.secure_vip_address);
            for name in names.flat_map(|names| names.split(',')).filter(|name| !name.is_empty()) {
                self.check_application(name, Access::Write)?;
            }
        }
        self.registrar.register(instance).await?;
        // Java clients take 200 for a failure.
        Ok(StatusCode::NO_CONTENT.into_response())
    }

    async fn renew(&self, name: &InstanceName) -> HandlerResult {
        let renewal = Renewal {
            last_dirty: self.client.last_dirty()?,
            overridden_status: self.client.status("overriddenstatus")?,
            is_replicated: self.client.is_replicated,
        };
        let renewed = self.registrar.renew(name, renewal).await;
        if !renewal.is_replicated && matches!(renewed, Ok(_) | Err(EurekaError::NotFound)) {
            self.adapter.catalog.admit_renewal(self.caller, (&name.app, &name.id))?;
        }
        Ok(match renewed? {
            RenewalResult::Renewed => done(()),
            RenewalResult::Newer(instance) => (StatusCode::CONFLICT, self.client.instance(&instance)).into_response(),
        })
    }

    async fn set_status(&self, name: &InstanceName) -> Result<(), EurekaError> {
        let missing = || EurekaError::Invalid("`value` is missing".to_owned());
        let status = self.client.status("value")?.ok_or_else(missing)?;
        match self.registrar.set_status(name, status, self.client.last_dirty()?).await {
            Err(EurekaError::NotFound) => self.switch_other_protocol(name, Some(status)).await,
            result => result,
        }
    }

    async fn delete_status(&self, name: &InstanceName) -> Result<(), EurekaError> {
        let status = self.client.status("value")?;
        match self
            .registrar
            .delete_status(name, status, self.client.last_dirty()?)
            .await
        {
            Err(EurekaError::NotFound) => self.switch_other_protocol(name, None).await,
            result => result,
        }
    }

    /// Tools that take instances out of service find those of all protocols in the lists.
    async fn switch_other_protocol(
        &self,
        name: &InstanceName,
        status: Option<InstanceStatus>,
    ) -> Result<(), EurekaError> {
        let list = self.adapter.lists.current().await?;
        let entry = list
            .application(&name.app)
            .and_then(|application| application.entry(&name.id));
        let entry = entry.ok_or(EurekaError::NotFound)?;
        self.registrar
            .write_status(entry.directory, &entry.listed.instance.key(), status, None)
            .await
    }

    async fn set_metadata(&self, name: &InstanceName) -> Result<(), EurekaError> {
        let mut entries = BTreeMap::new();
        for (key, value) in &self.client.parameters {
            entries.entry(key.clone()).or_insert_with(|| value.clone());
        }
        self.registrar.set_metadata(name, entries).await
    }

    async fn replicate(&self, body: Body) -> HandlerResult {
        let body = match read_limited_body(body, MAX_BATCH_BYTES).await {
            Ok(body) => body,
            Err(error) => return Ok(error.into_response()),
        };
        let results = replication::apply_batch(&self.registrar, decode_replication(&body)?).await;
        let content_type = [(header::CONTENT_TYPE, DocumentFormat::Json.content_type())];
        Ok((content_type, encode_replication_results(&results)).into_response())
    }

    async fn list_status_overrides(&self) -> HandlerResult {
        let list = self.adapter.lists.current().await?;
        let mut statuses = BTreeMap::new();
        for entry in list.applications().flat_map(Application::entries) {
            if let Some(status) = entry.listed.set_status() {
                statuses.insert(entry.listed.registration.id(), to_eureka_status(status).name());
            }
        }
        Ok(axum::Json(statuses).into_response())
    }

    fn server_status(&self) -> Response {
        let seconds = self.adapter.started.elapsed().as_secs();
        // The name of the flag is wrong in the original.
        self.client.document(match self.client.style.format {
            DocumentFormat::Json => {
                format!(r#"{{"generalStats":{{"server-uptime":"{seconds} s"}},"isHeathly":true}}"#)
            }
            DocumentFormat::Xml => format!(
                "<com.netflix.eureka.util.StatusInfo><generalStats><server-uptime>{seconds} s</server-uptime>\
                 </generalStats><isHeathly>true</isHeathly></com.netflix.eureka.util.StatusInfo>"
            ),
        })
    }
}

fn done((): ()) -> Response {
    StatusCode::OK.into_response()
}

/// Whether callers find an instance under this name.
fn has_vip(instance: &InstanceInfo, name: &str, is_secure: bool) -> bool {
    let names = if is_secure {
        &instance.secure_vip_address
    } else {
        &instance.vip_address
    };
    let mut names = names.iter().flat_map(|names| names.split(','));
    names.any(|vip| vip.trim().to_uppercase() == name.to_uppercase())
}
