//! What the requests of applications use of the server.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use axum::extract::path::ErrorKind;
use axum::extract::rejection::PathRejection;
use axum::extract::{ConnectInfo, FromRequestParts, Path, Query};
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use orana_access::{AccessDenied, Caller, Role};
use orana_catalog::{Catalog, ClientLabel, ListRead};
use orana_core::{Address, NamespaceId, Revision};
use orana_member::MemberHandle;
use orana_state::{
    CommandAction, CommandEffect, LeaseId, RejectionReason, ServiceDirectory, State, is_provisional_revision,
};
use orana_transport::ApiError;
use orana_transport::http::HttpConnection;
use orana_transport::traffic::TrafficCounters;
use serde::Deserialize;
use tokio::sync::watch;

use crate::granted_leases::GrantedLeases;
use crate::imports::CopyTranslators;
use crate::new_instance::service_directory;
use crate::open_streams::OpenStreams;

/// The state of the routes for applications and of all streams. The HTTP ports of a server share it.
pub struct InstanceApi {
    pub(crate) catalog: Arc<Catalog>,
    /// Serves the operator topics in `/v1/events`.
    pub(crate) operator_topics: Arc<dyn OperatorTopics>,
    pub(crate) translators: CopyTranslators,
    pub(crate) granted_leases: GrantedLeases,
    pub(crate) streams: Arc<OpenStreams>,
    pub(crate) traffic: Arc<TrafficCounters>,
    pub(crate) stopping: watch::Receiver<bool>,
}

/// The topics of `/v1/events` that belong to features, such as `overview`. The server supplies an implementation.
pub trait OperatorTopics: Send + Sync {
    /// Whether the topic is one of them.
    fn includes(&self, topic: &str) -> bool;

    /// Streams these comma-separated topics. `last_id` is the client's `Last-Event-ID`.
    ///
    /// # Errors
    /// If a topic is unknown, or too many streams are open.
    fn stream(&self, caller: Caller, topics: &str, last_id: Option<Revision>) -> Result<Response, ApiError>;
}

impl InstanceApi {
    /// Also registers its open streams with the catalog. `traffic` counts the pushes.
    pub fn new(
        catalog: Arc<Catalog>,
        operator_topics: Arc<dyn OperatorTopics>,
        translators: CopyTranslators,
        traffic: Arc<TrafficCounters>,
        stopping: watch::Receiver<bool>,
    ) -> Arc<InstanceApi> {
        let streams = Arc::<OpenStreams>::default();
        catalog.add_source(Arc::downgrade(&streams) as _);
        Arc::new(InstanceApi {
            catalog,
            operator_topics,
            translators,
            granted_leases: GrantedLeases::default(),
            streams,
            traffic,
            stopping,
        })
    }
}

/// The server for one request. It answers while it is a member of its cluster.
pub(crate) struct InstanceServer {
    pub(crate) api: Arc<InstanceApi>,
    pub(crate) caller: Caller,
    pub(crate) client: SocketAddr,
    user_agent: Option<HeaderValue>,
    /// As the parameter `namespace` spells it.
    namespace: String,
    /// What the client of a stream says about itself.
    pub(crate) identity: ReportedIdentity,
}

/// The parameter that all requests for instances, interfaces and documents have.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct NamespaceQuery {
    /// The ID of the namespace; `public` if absent.
    namespace: Option<String>,
}

#[derive(Default)]
pub(crate) struct ReportedIdentity {
    pub(crate) application: String,
    /// Behind NAT or a proxy, this differs from the address of the connection.
    pub(crate) address: Option<IpAddr>,
}

impl FromRequestParts<Arc<InstanceApi>> for InstanceServer {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<InstanceApi>) -> Result<InstanceServer, ApiError> {
        if let Some(removal) = api.catalog.member().removal() {
            return Err(ApiError::unavailable(removal));
        }
        let caller = parts
            .extensions
            .get::<Caller>()
            .ok_or(AccessDenied::Anonymous(Role::Viewer))?;
        let connection = parts.extensions.get::<ConnectInfo<HttpConnection>>();
        let client = connection.map_or((caller.origin().address, 0).into(), |connection| connection.client);
        let Query(NamespaceQuery { namespace }) = Query::try_from_uri(&parts.uri)?;
        Ok(InstanceServer {
            namespace: namespace.unwrap_or_default(),
            identity: ReportedIdentity::default(),
            api: api.clone(),
            caller: caller.clone(),
            client,
            user_agent: parts.headers.get(header::USER_AGENT).cloned(),
        })
    }
}

impl InstanceServer {
    pub(crate) fn catalog(&self) -> &Arc<Catalog> {
        &self.api.catalog
    }

    pub(crate) fn member(&self) -> &MemberHandle {
        self.api.catalog.member()
    }

    /// Completes when the server stops.
    pub(crate) async fn stopped(&self) {
        // An error means that the server has stopped, too.
        let _ = self.api.stopping.clone().wait_for(|stopping| *stopping).await;
    }

    pub(crate) fn label(&self) -> ClientLabel {
        let agent = self.user_agent.as_ref().and_then(|agent| agent.to_str().ok());
        ClientLabel::new(&self.identity.application, agent.unwrap_or_default())
    }

    /// The IP address that canary releases select the client by.
    pub(crate) fn reported_host(&self) -> String {
        let address = self.identity.address.unwrap_or(self.client.ip());
        Address::new(address.to_canonical().to_string(), 0).host.into_owned()
    }

    /// The namespace of the request.
    pub(crate) fn namespace(&self) -> Result<NamespaceId, ApiError> {
        NamespaceId::parse(&self.namespace).map_err(|error| ApiError::field("namespace", error))
    }

    /// The directory of a service in the namespace of the request. `field` is the part of the request that names it.
    pub(crate) fn service_directory(&self, field: &str, service: &str) -> Result<ServiceDirectory, ApiError> {
        Ok(ServiceDirectory {
            namespace: self.namespace()?,
            ..service_directory(field, service)?
        })
    }

    /// Records that the client has the list of this revision. `port` is 0 if it polls.
    pub(crate) fn record_read(
        &self,
        port: u16,
        directory: &ServiceDirectory,
        revision: Revision,
        lease: Option<LeaseId>,
    ) {
        let read = ListRead {
            caller: &self.caller,
            port,
            polls: port == 0,
            service: None,
            directory: Some(directory),
            revision,
            lease,
        };
        self.catalog().list_reads.record(&read, Instant::now(), || self.label());
    }

    /// Executes a command that concerns no instance and no configuration.
    pub(crate) async fn propose(
        &self,
        action: CommandAction,
    ) -> Result<Result<CommandEffect, RejectionReason>, ApiError> {
        self.member().wait_for_capacity().await;
        Ok(self.member().propose(self.caller.command(action)).await?.result)
    }

    /// Grants or ends a lease of instances, provisionally if there is no quorum.
    pub(crate) async fn propose_for_lease(
        &self,
        action: CommandAction,
    ) -> Result<Result<CommandEffect, RejectionReason>, ApiError> {
        let command = self.caller.command(action);
        Ok(self.member().propose_for_instance(command).await?.result)
    }

    /// The client may have the revision `known` from another member, which is ahead of this one.
    pub(crate) async fn catch_up_with(&self, known: Option<Revision>) -> Result<(), ApiError> {
        if known > Some(self.catalog().revision()) {
            self.member().catch_up_with_instances().await?;
        }
        if self.is_behind(known) {
            self.member().admit_poll(("ahead", self.client.ip(), known))?;
        }
        Ok(())
    }

    /// Whether this member has no quorum, and lacks the command that a client knows.
    pub(crate) fn is_behind(&self, known: Option<Revision>) -> bool {
        self.member().is_provisional() && known > Some(self.member().read(State::zxid))
    }

    /// Whether a client that has the revision `known` of a list or a document must get `revision`. A member that
    /// cannot catch up sends it nothing older, except with provisional changes.
    pub(crate) fn is_news(&self, known: Option<Revision>, revision: Revision) -> bool {
        known != Some(revision) && (is_provisional_revision(revision) || !self.is_behind(known))
    }
}

/// The service in the path of a request.
pub(crate) type PathName = Result<Path<String>, PathRejection>;

/// The names in the path of a request.
pub(crate) fn decode_path<T>(path: Result<Path<T>, PathRejection>) -> Result<T, ApiError> {
    path.map(|Path(names)| names).map_err(|rejection| match &rejection {
        PathRejection::FailedToDeserializePathParams(error) => match error.kind() {
            ErrorKind::InvalidUtf8InPathParam { key } => ApiError::field(key, "the decoded name is not valid UTF-8"),
            _ => ApiError::of_status(rejection.status(), rejection.body_text()),
        },
        _ => ApiError::of_status(rejection.status(), rejection.body_text()),
    })
}
