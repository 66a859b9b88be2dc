//! An instance of a plain service as programs see it. It knows no registry product.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_wire::discovery::ServiceInstance as InstanceRecord;

use super::spring_metadata::{self, SECURE_KEY, WEIGHT_KEY, ZONE_KEY};

/// The key under which the gRPC starters of Spring look for the port.
const GRPC_PORT_KEY: &str = "gRPC_port";
/// The same in their older releases.
const PREVIOUS_GRPC_PORT_KEY: &str = "gRPC.port";

/// The limit of Nacos.
const MAX_WEIGHT: f64 = 10_000.0;

/// One server of an HTTP or gRPC service, such as a Spring Cloud application. Cheap to clone.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceInstance {
    record: Arc<InstanceRecord>,
    /// Parsed once, because each call reads the weights of all instances.
    weight: f64,
}

impl ServiceInstance {
    /// An instance of `service` with the weight 1, without zone, TLS and metadata.
    pub fn new(service: &str, host: &str, port: u16) -> ServiceInstance {
        let record = InstanceRecord::new(service, host.trim_matches(['[', ']']), port);
        ServiceInstance::from_record(Arc::new(record))
    }

    pub(super) fn from_record(record: Arc<InstanceRecord>) -> ServiceInstance {
        ServiceInstance {
            weight: spring_metadata::weight(&record).min(MAX_WEIGHT),
            record,
        }
    }

    /// The record to register. The error says why no registry would take it as it is meant.
    pub(super) fn to_record(&self) -> Result<Arc<InstanceRecord>, String> {
        if let Some(text) = self.metadata().get(WEIGHT_KEY)
            && !text
                .parse()
                .is_ok_and(|weight: f64| (0.0..=MAX_WEIGHT).contains(&weight))
        {
            return Err(format!("the weight `{text}` is not a number from 0 to {MAX_WEIGHT}"));
        }
        if self.host().is_empty() || self.port() == 0 {
            return Err(format!("callers cannot reach `{}`", self.address()));
        }
        Ok(Arc::clone(&self.record))
    }

    /// Sets the share of the calls, from 0 to 10000. The default is 1, and 0 means no calls. A registration with
    /// another value fails.
    ///
    /// Spring's load balancer `weighted` reads only whole numbers above 0, and takes each other weight for 1.
    #[must_use]
    pub fn with_weight(self, weight: f64) -> ServiceInstance {
        self.with_metadata(WEIGHT_KEY, &weight.to_string())
    }

    /// Sets the zone. In Nacos it is also the cluster.
    #[must_use]
    pub fn with_zone(self, zone: &str) -> ServiceInstance {
        self.with_metadata(ZONE_KEY, zone)
    }

    /// Says whether the port has TLS, so that callers use `https`.
    #[must_use]
    pub fn with_secure(self, is_secure: bool) -> ServiceInstance {
        self.with_metadata(SECURE_KEY, &is_secure.to_string())
    }

    /// Names the port for gRPC calls, if it is not the port of the instance.
    #[must_use]
    pub fn with_grpc_port(self, port: u16) -> ServiceInstance {
        self.with_metadata(GRPC_PORT_KEY, &port.to_string())
    }

    /// Sets an entry of the metadata.
    #[must_use]
    pub fn with_metadata(mut self, key: &str, value: &str) -> ServiceInstance {
        let record = Arc::make_mut(&mut self.record);
        record.metadata.insert(key.to_owned(), value.to_owned());
        ServiceInstance::from_record(self.record)
    }

    /// The name of the service: `spring.application.name`.
    pub fn service(&self) -> &str {
        &self.record.application
    }

    /// A name or an IP address, without brackets.
    pub fn host(&self) -> &str {
        &self.record.host
    }

    /// The port. Of an instance with a plain port and a TLS port, the TLS port.
    pub fn port(&self) -> u16 {
        self.record.port
    }

    /// `HOST:PORT`, with brackets around an IPv6 address.
    pub fn address(&self) -> String {
        self.record.address()
    }

    /// `http://HOST:PORT` or `https://HOST:PORT`, without a slash at the end.
    pub fn url(&self) -> String {
        self.url_with(self.port())
    }

    /// Like [`url`](Self::url), with the gRPC port if the instance names one.
    pub fn grpc_url(&self) -> String {
        let named = [GRPC_PORT_KEY, PREVIOUS_GRPC_PORT_KEY]
            .into_iter()
            .find_map(|key| self.metadata().get(key)?.parse().ok());
        self.url_with(named.unwrap_or(self.port()))
    }

    fn url_with(&self, port: u16) -> String {
        let scheme = if self.is_secure() { "https" } else { "http" };
        let host = self.host();
        if host.contains(':') && !host.starts_with('[') {
            format!("{scheme}://[{host}]:{port}")
        } else {
            format!("{scheme}://{host}:{port}")
        }
    }

    /// The share of the calls, compared with the other instances. 1 is the default, and 0 means no calls.
    pub fn weight(&self) -> f64 {
        self.weight
    }

    /// The zone: the metadata `zone`, or else the cluster in Nacos.
    pub fn zone(&self) -> Option<&str> {
        self.metadata().get(ZONE_KEY).map(String::as_str)
    }

    /// Whether the port has TLS.
    pub fn is_secure(&self) -> bool {
        spring_metadata::is_secure(&self.record)
    }

    /// All metadata. Weight, zone, TLS and gRPC port are among them, under the keys of Spring Cloud.
    pub fn metadata(&self) -> &BTreeMap<String, String> {
        &self.record.metadata
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_have_the_scheme_and_the_port_for_their_protocol() {
        let plain = ServiceInstance::new("shop", "10.0.0.5", 80);
        let secure = ServiceInstance::new("shop", "[::1]", 443).with_secure(true);
        let previous = plain.clone().with_metadata("gRPC.port", "9091");
        for (instance, url, grpc_url) in [
            (plain, "http://10.0.0.5:80", "http://10.0.0.5:80"),
            (secure.with_grpc_port(9090), "https://[::1]:443", "https://[::1]:9090"),
            (previous, "http://10.0.0.5:80", "http://10.0.0.5:9091"),
        ] {
            assert_eq!(instance.url(), url);
            assert_eq!(instance.grpc_url(), grpc_url);
        }
    }

    #[test]
    fn a_weight_that_callers_would_misread_is_not_registered() {
        for (weight, is_valid) in [(0.0, true), (0.5, true), (-1.0, false), (f64::NAN, false), (1e5, false)] {
            let instance = ServiceInstance::new("shop", "10.0.0.5", 80).with_weight(weight);
            assert_eq!(instance.to_record().is_ok(), is_valid, "{weight}");
        }
    }
}
