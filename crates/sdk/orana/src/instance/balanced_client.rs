//! Sends each HTTP or gRPC request to the instance that the weights choose. The client is the program's own.

use std::collections::{HashMap, HashSet};
use std::convert::Infallible;
use std::error::Error;
use std::fmt;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use http::header::CONTENT_TYPE;
use http::uri::PathAndQuery;
use http::{Request, Uri};
use orana_core::BoxFuture;
use parking_lot::Mutex;
use tokio::time::Instant;
use tower::{BoxError, Service, ServiceExt};

use super::{InstanceWatch, NoInstanceError, ServiceInstance};

/// A client for all instances of a service. [`InstanceWatch::balance`] and [`InstanceWatch::balance_with`] create
/// it. Cheap to clone; the clones share their connections.
///
/// Each request goes to the instance that [`InstanceWatch::choose`] returns. The client replaces the scheme, the
/// host and the port of its URI, so `/items` and `http://shop/items` mean the same. A gRPC request goes to the
/// [gRPC port](ServiceInstance::grpc_url).
///
/// The service is always ready: a request waits for the client of its own instance. Without an instance, it fails
/// at once with a [`NoInstanceError`]. A failed request is not sent again, but an instance that has refused
/// a connection or timed out on it is avoided for 5 seconds, unless all are.
pub struct BalancedClient<S> {
    instances: InstanceWatch,
    clients: Arc<Mutex<ClientPool<S>>>,
}

type ConnectFn<S> = dyn FnMut(&ServiceInstance) -> Result<S, BoxError> + Send;

/// The client of each instance that has had a request.
struct ClientPool<S> {
    connect: Box<ConnectFn<S>>,
    clients: HashMap<ClientKey, S>,
    /// The list to which `clients` belong.
    list: Arc<[ServiceInstance]>,
}

/// What a client depends on. It keeps its connections when the weight or other metadata change.
#[derive(PartialEq, Eq, Hash)]
struct ClientKey {
    url: String,
    grpc_url: String,
}

impl InstanceWatch {
    /// Balances the requests of a client that can reach any address, such as the pooled client of hyper-util.
    pub fn balance<S: Clone + Send + 'static>(&self, client: S) -> BalancedClient<S> {
        self.balance_with(move |_| Ok::<S, Infallible>(client.clone()))
    }

    /// Balances over one client for each instance, such as a `Channel` of tonic.
    ///
    /// `connect` runs at the first request for an instance, and must not block. Its error fails that request. The
    /// first request after an instance has left the list drops its client.
    pub fn balance_with<S, E>(
        &self,
        mut connect: impl FnMut(&ServiceInstance) -> Result<S, E> + Send + 'static,
    ) -> BalancedClient<S>
    where
        E: Into<BoxError>,
    {
        let pool = ClientPool {
            connect: Box::new(move |instance: &ServiceInstance| connect(instance).map_err(Into::into)),
            clients: HashMap::new(),
            list: self.current(),
        };
        BalancedClient {
            instances: self.clone(),
            clients: Arc::new(Mutex::new(pool)),
        }
    }
}

impl<S: Clone> BalancedClient<S> {
    /// Addresses the request to an instance, and returns that instance with its client.
    fn route<B>(&self, request: &mut Request<B>) -> Result<(ServiceInstance, S), BoxError> {
        let content_type = request.headers().get(CONTENT_TYPE);
        let is_grpc = content_type.is_some_and(|text| text.as_bytes().starts_with(b"application/grpc"));
        let mut pool = self.clients.lock();
        let list = self.instances.current();
        pool.follow(&list);
        let chosen = self.instances.choose_from(&list);
        let instance = chosen.map_err(|error| if is_grpc { unavailable(error) } else { error.into() })?;
        let key = ClientKey::of(instance);
        let origin = if is_grpc { &key.grpc_url } else { &key.url };
        *request.uri_mut() = with_origin(request.uri(), origin).map_err(|error| {
            format!(
                "cannot send a request to `{origin}` of `{}`: {error}",
                instance.service()
            )
        })?;
        Ok((instance.clone(), pool.client(key, instance)?))
    }
}

impl<S, B> Service<Request<B>> for BalancedClient<S>
where
    S: Service<Request<B>, Error: Into<BoxError>, Future: Send> + Clone + Send + 'static,
    B: Send + 'static,
{
    type Response = S::Response;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<S::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<B>) -> Self::Future {
        let (routed, instances) = (self.route(&mut request), self.instances.clone());
        Box::pin(async move {
            let (instance, client) = routed?;
            let response = client.oneshot(request).await.map_err(Into::<BoxError>::into);
            match &response {
                Ok(_) => instances.avoided.remove(&instance),
                Err(error) if is_unreachable(&**error) => {
                    instances.avoided.add(&instance, &instances.current(), Instant::now());
                }
                Err(_) => {}
            }
            response
        })
    }
}

impl<S> Clone for BalancedClient<S> {
    fn clone(&self) -> BalancedClient<S> {
        BalancedClient {
            instances: self.instances.clone(),
            clients: Arc::clone(&self.clients),
        }
    }
}

impl<S> fmt::Debug for BalancedClient<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BalancedClient").field(&self.instances).finish()
    }
}

impl<S: Clone> ClientPool<S> {
    /// Drops the clients of instances that have left.
    fn follow(&mut self, list: &Arc<[ServiceInstance]>) {
        if Arc::ptr_eq(&self.list, list) {
            return;
        }
        let listed: HashSet<ClientKey> = list.iter().map(ClientKey::of).collect();
        self.clients.retain(|key, _| listed.contains(key));
        self.list = Arc::clone(list);
    }

    fn client(&mut self, key: ClientKey, instance: &ServiceInstance) -> Result<S, BoxError> {
        if let Some(client) = self.clients.get(&key) {
            return Ok(client.clone());
        }
        let client = (self.connect)(instance)?;
        self.clients.insert(key, client.clone());
        Ok(client)
    }
}

impl ClientKey {
    fn of(instance: &ServiceInstance) -> ClientKey {
        ClientKey {
            url: instance.url(),
            grpc_url: instance.grpc_url(),
        }
    }
}

/// Whether an error of any client comes from a connection that could not be opened.
fn is_unreachable(error: &(dyn Error + 'static)) -> bool {
    use io::ErrorKind::{ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    let causes = std::iter::successors(Some(error), |&error| error.source());
    let mut kinds = causes.filter_map(|cause| cause.downcast_ref().map(io::Error::kind));
    kinds.any(|kind| {
        matches!(
            kind,
            ConnectionRefused | HostUnreachable | NetworkUnreachable | TimedOut
        )
    })
}

/// Keeps the path and the query of `uri`.
fn with_origin(uri: &Uri, origin: &str) -> Result<Uri, http::Error> {
    let mut parts = origin.parse::<Uri>()?.into_parts();
    let path = uri.path_and_query().cloned();
    parts.path_and_query = Some(path.unwrap_or_else(|| PathAndQuery::from_static("/")));
    Ok(Uri::from_parts(parts)?)
}

/// tonic reports `Unknown` for an error that is not a status.
fn unavailable(error: NoInstanceError) -> BoxError {
    #[cfg(feature = "tonic")]
    let error = tonic::Status::unavailable(error.to_string());
    error.into()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn a_request_gets_the_origin_for_its_protocol() {
        let instance = ServiceInstance::new("shop", "::1", 443).with_secure(true);
        let (_lists, instances) = InstanceWatch::of_list(vec![instance.with_grpc_port(9090)]);
        let client = instances.balance(());
        for (uri, content_type, expected) in [
            ("/a?b=c", "text/plain", "https://[::1]:443/a?b=c"),
            ("http://shop", "text/plain", "https://[::1]:443/"),
            ("/p.Echo/One", "application/grpc+proto", "https://[::1]:9090/p.Echo/One"),
        ] {
            let mut request = Request::post(uri).header(CONTENT_TYPE, content_type).body(()).unwrap();
            client.route(&mut request).unwrap();
            assert_eq!(request.uri().to_string(), expected);
        }
    }

    #[test]
    fn a_client_outlasts_a_change_of_weight_and_ends_with_its_instance() {
        let first = ServiceInstance::new("shop", "h", 1);
        let (lists, instances) = InstanceWatch::of_list(vec![first.clone()]);
        let list_only = |instance| lists.send_modify(|list| list.instances = Arc::new([instance]));
        let connects = AtomicUsize::new(0);
        let connect =
            move |_: &ServiceInstance| Ok::<_, Infallible>(Arc::new(connects.fetch_add(1, Ordering::Relaxed)));
        let client = instances.balance_with(connect);
        let route = || client.route(&mut Request::new(())).unwrap().1;

        let of_first = route();
        list_only(first.with_weight(2.0));
        assert_eq!(*route(), 0);
        list_only(ServiceInstance::new("shop", "h", 2));
        assert_eq!((*route(), Arc::strong_count(&of_first)), (1, 1));
    }
}
