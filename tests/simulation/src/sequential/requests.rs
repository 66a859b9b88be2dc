//! Single requests of scripts and operators, for any service or config.

use serde_json::Value;

use crate::clients::Reply;
use crate::clients::api::ConsoleClient;
use crate::clients::http::{HttpClient, Response, found};
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::route::Route;
use crate::cluster::Port;

pub(super) struct Requests {
    pub(super) route: Route,
    pub(super) api: HttpClient,
    pub(super) eureka: HttpClient,
    nacos: NacosHttpClient,
}

impl Requests {
    pub(super) fn new(route: Route) -> Requests {
        Requests {
            api: ConsoleClient::new(route.clone()).http,
            eureka: HttpClient::new(route.clone(), Port::Eureka),
            nacos: NacosHttpClient::new(route.clone()),
            route,
        }
    }

    /// Reads from `/v1`. Returns `null` if the subject does not exist.
    pub(super) async fn get(&mut self, path: &str) -> Reply<Value> {
        let response = found(self.api.call("GET", path).await)?;
        Ok(response.map(|response| response.json()).unwrap_or_default())
    }

    /// `path` is relative to `/nacos/v1/`.
    pub(super) async fn nacos(&mut self, method: &str, path: &str, fields: &[(&'static str, &str)]) -> Reply<Response> {
        self.nacos_with_headers(method, path, &[], fields).await
    }

    pub(super) async fn nacos_with_headers(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        fields: &[(&'static str, &str)],
    ) -> Reply<Response> {
        let fields = fields.iter().map(|(name, value)| (*name, (*value).to_owned()));
        self.nacos.call(method, path, headers, fields.collect()).await
    }
}
