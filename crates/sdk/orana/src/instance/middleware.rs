//! Lets reqwest call services by name, as Spring's `@LoadBalanced` does for its clients.

use std::fmt;
use std::sync::Arc;

use http::Extensions;
use indexmap::IndexMap;
use parking_lot::Mutex;
use reqwest::{Request, Response, Url};
use reqwest_middleware::{ClientBuilder, ClientWithMiddleware, Error, Middleware, Next};

use super::{InstanceWatch, ServiceInstance};
use crate::{Application, SetupError};

/// A gateway may take names from its callers, so the watches must be bounded.
const MAX_WATCHED_SERVICES: usize = 1024;
/// The instances that one request tries.
const MAX_ATTEMPTS: usize = 3;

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
/// If an instance accepts no connection, the request goes to another one, up to three in all. It has not been sent then, so
/// this is safe for every method. A request with a streamed body is tried once. Without an instance, the request fails with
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
        let mut instance = instances.choose().map_err(Error::middleware)?;
        let mut tried = Vec::new();
        loop {
            let copy = request.try_clone();
            *request.url_mut() = url_at(&instance, request.url())?;
            let response = next.clone().run(request, extensions).await;
            if !matches!(&response, Err(Error::Reqwest(error)) if error.is_connect()) {
                return response;
            }
            tried.push(instance);
            let other = instances.choose_except(&tried).filter(|_| tried.len() < MAX_ATTEMPTS);
            let Some(retry) = copy.zip(other) else {
                return response;
            };
            (request, instance) = retry;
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
