//! An axum router or a tonic server as a registered instance: its settings, and the order of its start and stop.

use std::convert::Infallible;
use std::fmt;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::pin::pin;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::response::IntoResponse;
use axum::serve::Listener;
use futures_util::FutureExt;
use futures_util::stream::{self, BoxStream, StreamExt};
use orana_core::{BoxFuture, ServiceUrl};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::Service;

use super::ServiceInstance;
use super::connections::ConnectionSet;
use super::health::HealthState;
use super::listing::InstanceListing;
use crate::advertise::advertised_address;
use crate::name_use::NameUse;
use crate::setup_error::{SetupErrorKind, SetupResult};
use crate::{Application, SetupError, shutdown_signal};

/// The default of `spring.cloud.loadbalancer.cache.ttl`.
const LOAD_BALANCER_CACHE: Duration = Duration::from_secs(35);
/// A Eureka server caches its answers for 30 s, and its clients ask every 30 s.
const EUREKA_DELAY: Duration = Duration::from_secs(60);
/// As for a provider.
const DEFAULT_STOP_LIMIT: Duration = Duration::from_secs(10);
/// The default of Spring Boot's `server.tomcat.max-connections`.
const DEFAULT_MAX_CONNECTIONS: usize = 8192;

/// A server that is an instance of its application. [`Application::serve`] creates it, and `.await` runs it:
///
/// 1. The server accepts connections, with HTTP/1 and HTTP/2.
/// 2. When it is [ready](Self::ready_when), it registers.
/// 3. At [SIGTERM](Self::shutdown_on) it unregisters, and goes on serving for the [drain time](Self::drain_time).
/// 4. It closes its port, and finishes the running requests within the [stop limit](Self::stop_limit).
///
/// Awaiting it fails if the application has no registry, if other hosts can reach no address of the server, or if
/// the first registration fails. With `check=false` in the address of the registry, it starts anyway and registers
/// later. Dropping the future stops the server at once.
#[must_use = "the server runs only when it is awaited"]
pub struct InstanceServer<L = TcpListener> {
    application: Application,
    listener: L,
    router: Router,
    /// Has the metadata. The address is not known yet.
    template: ServiceInstance,
    advertise: Option<String>,
    has_health_routes: bool,
    readiness: BoxStream<'static, bool>,
    shutdown: Option<BoxFuture<'static, ()>>,
    drain_time: Option<Duration>,
    stop_limit: Duration,
    max_connections: usize,
}

impl Application {
    /// Like `axum::serve`, but the server is an instance of this application in its registries, so that Spring
    /// Cloud can call it by name. `service` is an axum `Router`, a generated server of tonic, or tonic's `Routes`.
    /// Handlers can extract `ConnectInfo<SocketAddr>`.
    ///
    /// ```no_run
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// let router = axum::Router::new().route("/hello", axum::routing::get(|| async { "Hello" }));
    /// let listener = tokio::net::TcpListener::bind("0.0.0.0:8080").await?;
    ///
    /// let app = orana::Application::new("shop").registry("nacos://127.0.0.1:8848")?;
    /// app.serve(listener, router).zone("east").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn serve<L, S>(&self, listener: L, service: S) -> InstanceServer<L>
    where
        L: Listener<Addr = SocketAddr>,
        S: Service<Request, Error = Infallible> + Clone + Send + Sync + 'static,
        S::Response: IntoResponse,
        S::Future: Send + 'static,
    {
        InstanceServer {
            application: self.clone(),
            listener,
            router: Router::new().fallback_service(service),
            template: ServiceInstance::new(self.name(), "", 0),
            advertise: None,
            has_health_routes: true,
            readiness: stream::iter([true]).boxed(),
            shutdown: None,
            drain_time: None,
            stop_limit: DEFAULT_STOP_LIMIT,
            max_connections: DEFAULT_MAX_CONNECTIONS,
        }
    }
}

impl<L: Listener<Addr = SocketAddr>> InstanceServer<L> {
    /// Sets the share of the calls, see [`ServiceInstance::with_weight`]. The default is 1.
    pub fn weight(mut self, weight: f64) -> InstanceServer<L> {
        self.template = self.template.with_weight(weight);
        self
    }

    /// Sets the zone. In Nacos it is also the cluster.
    pub fn zone(mut self, zone: &str) -> InstanceServer<L> {
        self.template = self.template.with_zone(zone);
        self
    }

    /// Tells callers to use `https`. The listener, or a proxy at the advertised address, must provide the TLS.
    pub fn secure(mut self, is_secure: bool) -> InstanceServer<L> {
        self.template = self.template.with_secure(is_secure);
        self
    }

    /// Names the port of a separate gRPC server of this process. Without it, gRPC callers use this server's port.
    pub fn grpc_port(mut self, port: u16) -> InstanceServer<L> {
        self.template = self.template.with_grpc_port(port);
        self
    }

    /// Sets an entry of the metadata.
    pub fn metadata(mut self, key: &str, value: &str) -> InstanceServer<L> {
        self.template = self.template.with_metadata(key, value);
        self
    }

    /// Sets the address for callers: `HOST` or `HOST:PORT`.
    ///
    /// The default host is that of a provider: `DUBBO_IP_TO_REGISTRY`, else the address of the listener, else the
    /// address from which this host reaches the registry. The default port is that of the listener.
    /// `DUBBO_PORT_TO_REGISTRY` does not apply, because it names the Dubbo port of the same process.
    pub fn advertise(mut self, address: impl Into<String>) -> InstanceServer<L> {
        self.advertise = Some(address.into());
        self
    }

    /// Registers only after `ready` has completed, for example when a cache is filled. Replaces
    /// [`ready_while`](Self::ready_while).
    pub fn ready_when(mut self, ready: impl Future<Output = ()> + Send + 'static) -> InstanceServer<L> {
        self.readiness = stream::once(ready).map(|()| true).boxed();
        self
    }

    /// Keeps the instance registered only while the channel holds `true`. The last value stays in force when the
    /// sender is dropped. Replaces [`ready_when`](Self::ready_when).
    pub fn ready_while(mut self, mut is_ready: watch::Receiver<bool>) -> InstanceServer<L> {
        is_ready.mark_changed();
        let values = stream::unfold(is_ready, |mut is_ready| async move {
            is_ready.changed().await.ok()?;
            let value = *is_ready.borrow_and_update();
            Some((value, is_ready))
        });
        self.readiness = values.boxed();
        self
    }

    /// Whether the server answers these requests itself, as Spring Boot does. The default is `true`.
    ///
    /// | `GET` | 200 `{"status":"UP"}` | 503 `{"status":"OUT_OF_SERVICE"}` |
    /// |---|---|---|
    /// | `/actuator/health`, `/actuator/health/readiness` | while it is ready, even if the registry is down | before and after |
    /// | `/actuator/health/liveness` | always | never |
    pub fn health_routes(mut self, has_routes: bool) -> InstanceServer<L> {
        self.has_health_routes = has_routes;
        self
    }

    /// Stops when `shutdown` completes, in place of [`shutdown_signal`].
    pub fn shutdown_on(mut self, shutdown: impl Future<Output = ()> + Send + 'static) -> InstanceServer<L> {
        self.shutdown = Some(shutdown.boxed());
        self
    }

    /// How long the server goes on after it has unregistered, because callers keep their lists for a while. The
    /// default suits the defaults of Spring Cloud: 35 s, or 95 s if a registry is `eureka://`.
    pub fn drain_time(mut self, time: Duration) -> InstanceServer<L> {
        self.drain_time = Some(time);
        self
    }

    /// How long running requests may take after the drain time. Then their connections are closed, with a warning
    /// in the log. The default is 10 s.
    pub fn stop_limit(mut self, limit: Duration) -> InstanceServer<L> {
        self.stop_limit = limit;
        self
    }

    /// How many connections may be open. At the limit, the caller with the most connections loses its oldest one to
    /// another caller, and its own new ones are closed. The default is 8192. With 0, awaiting the server fails.
    pub fn max_connections(mut self, limit: usize) -> InstanceServer<L> {
        self.max_connections = limit;
        self
    }

    async fn run(self) -> SetupResult<()> {
        let max_connections = NonZeroUsize::new(self.max_connections)
            .ok_or_else(|| SetupError::invalid("`max_connections` is 0, but must be at least 1"))?;
        let shutdown = self.shutdown.unwrap_or_else(|| shutdown_signal().boxed());
        let registries = self.application.registries_for_instance(self.template.service())?;
        self.application.note_name_use(NameUse::HttpPort);
        let listening = self.listener.local_addr().map_err(|error| {
            SetupError::new(SetupErrorKind::Listen, format!("the listener has no address: {error}")).with_source(error)
        })?;
        let (host, port) = advertised_address(self.advertise.as_deref(), None, listening, &registries).await?;
        let health = HealthState::default();
        let router = if self.has_health_routes {
            health.in_front_of(self.router)
        } else {
            self.router
        };
        let listing = InstanceListing {
            application: self.application,
            instance: at_address(&self.template, &host, port),
            health,
            drain_time: self.drain_time.unwrap_or_else(|| default_drain_time(&registries)),
            registries,
        };

        let mut connections = ConnectionSet::default();
        let result = tokio::select! {
            never = connections.accept(self.listener, router, max_connections) => match never {},
            result = list_until(listing, self.readiness, shutdown) => result,
        };
        let unfinished = connections.close(self.stop_limit).await;
        if unfinished > 0 {
            tracing::warn!(
                connections = unfinished,
                limit = ?self.stop_limit,
                "closed connections with running requests; a longer `stop_limit` lets them finish"
            );
        }
        result
    }
}

impl<L: Listener<Addr = SocketAddr>> IntoFuture for InstanceServer<L> {
    type Output = Result<(), SetupError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.run())
    }
}

impl<L> fmt::Debug for InstanceServer<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InstanceServer")
            .field("service", &self.template.service())
            .field("metadata", self.template.metadata())
            .finish_non_exhaustive()
    }
}

/// Runs the listing, and lets it drain after `shutdown`.
async fn list_until(
    listing: InstanceListing,
    readiness: BoxStream<'static, bool>,
    shutdown: BoxFuture<'static, ()>,
) -> SetupResult<()> {
    let stop = CancellationToken::new();
    let mut listed = pin!(listing.run(readiness, stop.clone()));
    tokio::select! {
        biased;
        () = shutdown => stop.cancel(),
        result = &mut listed => return result,
    }
    listed.await
}

fn default_drain_time(registries: &[ServiceUrl]) -> Duration {
    if registries.iter().any(|url| url.protocol() == Some("eureka")) {
        LOAD_BALANCER_CACHE + EUREKA_DELAY
    } else {
        LOAD_BALANCER_CACHE
    }
}

/// The instance with the metadata of `template` at this address.
fn at_address(template: &ServiceInstance, host: &str, port: u16) -> ServiceInstance {
    let mut instance = ServiceInstance::new(template.service(), host, port);
    for (key, value) in template.metadata() {
        instance = instance.with_metadata(key, value);
    }
    instance
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_of_eureka_get_more_time() {
        let nacos = ServiceUrl::parse("nacos://a").unwrap();
        let eureka = ServiceUrl::parse("eureka://a").unwrap();
        assert_eq!(default_drain_time(std::slice::from_ref(&nacos)).as_secs(), 35);
        assert_eq!(default_drain_time(&[nacos, eureka]).as_secs(), 95);
    }
}
