//! Lets reqwest call services by name, as Spring's `@LoadBalanced` does for its clients.

use std::collections::HashSet;
use std::error::Error as _;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use http::Extensions;
use indexmap::IndexMap;
use parking_lot::Mutex;
use reqwest::{Request, Response, Url};
use reqwest_middleware::{ClientBuilder, ClientWithMiddleware, Error, Middleware, Next};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use super::{InstanceWatch, ServiceInstance};
use crate::{Application, SetupError};

/// A gateway may take names from its callers, so the watches must be bounded.
const MAX_WATCHED_SERVICES: usize = 1024;
/// After this time, a request that cannot connect tries no third instance.
const MAX_CONNECT_TIME: Duration = Duration::from_secs(10);
/// The limit of the connection attempt that [`is_unsent`] makes itself.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A reqwest client that calls services by name, from [`Application::http_client`]. Cheap to clone.
pub type HttpClient = ClientWithMiddleware;

/// A middleware of `reqwest-middleware` that sends requests for a service to one of its instances, by weight.
/// [`Application::load_balancer`] creates it. Cheap to clone.
///
/// | URL | goes to |
/// |---|---|
/// | `http://stock/items`: a host without a dot and without a port, other than `localhost` | an instance of `stock` |
/// | `lb://Stock.v2/items`, for a name with dots or capitals | an instance of `Stock.v2` |
/// | any other | its own host |
///
/// If an instance accepts no connection, the request goes on to the others, for up to 10 seconds. It has not been sent then,
/// so this is safe for every method. That instance is avoided for 5 seconds, unless all are. A request with a streamed body is tried once. Without an instance, the request fails with
/// a [`NoInstanceError`](super::NoInstanceError) inside [`Error::Middleware`].
#[derive(Clone)]
pub struct LoadBalancerMiddleware {
    application: Application,
    /// The oldest one first.
    services: Arc<Mutex<IndexMap<String, InstanceWatch>>>,
}

impl Application {
    /// Makes `client` call services by name; see [`LoadBalancerMiddleware`].
    ///
    /// ```no_run
    /// # async fn run(app: orana::Application) -> Result<(), Box<dyn std::error::Error>> {
    /// let http = app.http_client(reqwest::Client::new());
    /// let items = http.get("http://stock/items").send().await?.text().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn http_client(&self, client: reqwest::Client) -> HttpClient {
        ClientBuilder::new(client).with(self.load_balancer()).build()
    }

    /// The middleware of [`Application::http_client`], for a client with others. Add it after one that retries, so that each
    /// attempt gets its own instance.
    pub fn load_balancer(&self) -> LoadBalancerMiddleware {
        LoadBalancerMiddleware {
            application: self.clone(),
            services: Arc::default(),
        }
    }
}

impl LoadBalancerMiddleware {
    async fn instances(&self, service: &str) -> Result<InstanceWatch, SetupError> {
        if let Some(instances) = self.services.lock().get(service) {
            return Ok(instances.clone());
        }
        let instances = self.application.instances(service).await?;
        let mut services = self.services.lock();
        if services.len() >= MAX_WATCHED_SERVICES {
            services.shift_remove_index(0);
        }
        Ok(services.entry(service.to_owned()).or_insert(instances).clone())
    }
}

#[async_trait::async_trait]
impl Middleware for LoadBalancerMiddleware {
    async fn handle(
        &self,
        mut request: Request,
        extensions: &mut Extensions,
        next: Next<'_>,
    ) -> Result<Response, Error> {
        let Some(service) = service_of(request.url()) else {
            return next.run(request, extensions).await;
        };
        let instances = self.instances(service).await.map_err(Error::middleware)?;
        let mut instance = instances
            .choose_from(&instances.current())
            .map_err(Error::middleware)?
            .clone();
        let end = Instant::now() + MAX_CONNECT_TIME;
        let mut tried = HashSet::new();
        loop {
            let copy = request.try_clone();
            *request.url_mut() = url_at(&instance, request.url())?;
            let response = next.clone().run(request, extensions).await;
            match &response {
                Err(Error::Reqwest(error)) if is_unsent(error, &instance).await => {}
                Err(_) => return response,
                Ok(_) => {
                    instances.avoided.remove(&instance);
                    return response;
                }
            }
            let (listed, now) = (instances.current(), Instant::now());
            instances.avoided.add(&instance, &listed, now);
            tried.insert(instance.address());
            let others = listed.iter().filter(|other| !tried.contains(&other.address()));
            // This must not move the position of the watch, or the failing instance would get more than its share.
            let other = instances.avoided.choose(others, fastrand::f64(), now);
            let Some((copy, other)) = copy.zip(other).filter(|_| now < end || tried.len() == 1) else {
                return response;
            };
            (request, instance) = (copy, other.clone());
        }
    }
}

/// Whether the connection to `instance` has failed. reqwest reports the same error, with the same URL, if the instance has
/// answered with a redirect to an unreachable host. Only the debug form of the cause names the address that has failed.
/// Errors of DNS and TLS and some timeouts name none, and count only if the instance accepts no connection now.
async fn is_unsent(error: &reqwest::Error, instance: &ServiceInstance) -> bool {
    if !error.is_connect() {
        return false;
    }
    let cause = format!("{:?}", error.source());
    let failed = cause.split(", ").find_map(|part| part.parse::<SocketAddr>().ok());
    let own_ip = instance.host().parse::<IpAddr>().ok();
    match failed {
        Some(failed) => failed.port() == instance.port() && own_ip.is_none_or(|ip| ip == failed.ip()),
        None => {
            let probe = timeout(PROBE_TIMEOUT, TcpStream::connect(instance.address())).await;
            !matches!(probe, Ok(Ok(_)))
        }
    }
}

impl fmt::Debug for LoadBalancerMiddleware {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LoadBalancerMiddleware")
            .field(&self.application)
            .finish()
    }
}

fn service_of(url: &Url) -> Option<&str> {
    let host = url.host_str()?;
    let is_name = !host.contains(['.', ':']) && host != "localhost" && url.port().is_none();
    (url.scheme() == "lb" || is_name).then_some(host)
}

/// Keeps the path and the query of `url`. A request for `https` never goes out in plain text.
fn url_at(instance: &ServiceInstance, url: &Url) -> Result<Url, Error> {
    let scheme = if instance.is_secure() || url.scheme() == "https" {
        "https"
    } else {
        "http"
    };
    let mut target = Url::parse(&format!("{scheme}://{}", instance.address())).map_err(Error::middleware)?;
    target.set_path(url.path());
    target.set_query(url.query());
    Ok(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_name_or_the_scheme_lb_is_a_service() {
        for (url, expected) in [
            ("http://stock/items", Some("stock")),
            ("https://stock", Some("stock")),
            ("lb://Stock.v2/items", Some("Stock.v2")),
            ("http://stock:8080/items", None),
            ("https://example.com/", None),
            ("http://localhost/", None),
            ("http://10.0.0.5/", None),
            ("http://[::1]/", None),
        ] {
            assert_eq!(service_of(&Url::parse(url).unwrap()), expected, "{url}");
        }
    }

    #[test]
    fn a_request_keeps_its_path_its_query_and_its_tls() {
        let plain = ServiceInstance::new("stock", "::1", 8080);
        for (instance, url, expected) in [
            (&plain, "lb://stock/a%2Fb?c=d", "http://[::1]:8080/a%2Fb?c=d"),
            (&plain, "http://stock//other/a", "http://[::1]:8080//other/a"),
            (&plain, "https://stock", "https://[::1]:8080/"),
            (
                &plain.clone().with_secure(true),
                "http://stock/a",
                "https://[::1]:8080/a",
            ),
        ] {
            assert_eq!(url_at(instance, &Url::parse(url).unwrap()).unwrap().as_str(), expected);
        }
    }
}
