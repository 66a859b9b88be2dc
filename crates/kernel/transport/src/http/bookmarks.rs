//! Leads a browser from the addresses of the consoles of Nacos and Eureka to the console of this server.

use std::net::SocketAddr;

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};

use super::{PathPrefix, is_read};

/// Where the console is, seen from one HTTP port.
pub enum ConsoleAddress {
    /// On the same port.
    Here,
    /// On another port of the same host.
    Port {
        /// The address of the HTTP port.
        address: SocketAddr,
        /// Whether it accepts TLS.
        has_tls: bool,
        /// Its `http-prefix`.
        prefix: PathPrefix,
    },
    /// The HTTP port is disabled.
    Off,
}

/// Whether Nacos serves its console at this path. Nacos 3 has no prefix.
pub(super) fn is_nacos_console(path: &str) -> bool {
    matches!(path, "/nacos" | "/nacos/" | "/nacos/index.html" | "/index.html")
}

impl ConsoleAddress {
    /// Turns a request for the Nacos console into one for the start page, if this port serves it. Scripts that wait for
    /// Nacos expect status 200 there and do not follow redirects.
    pub(super) fn serve_in_place(&self, request: &mut Request) {
        if matches!(self, ConsoleAddress::Here) && is_read(request.method()) && is_nacos_console(request.uri().path()) {
            *request.uri_mut() = Uri::from_static("/");
        }
    }

    /// `None` if the request is for no such address. `reached` is the address at which it has arrived.
    pub(super) fn handle_bookmark(&self, request: &Request, reached: SocketAddr) -> Option<Response> {
        let path = request.uri().path();
        let is_of_nacos = is_nacos_console(path);
        let is_root = matches!(path, "/" | "/lastn") && !matches!(self, ConsoleAddress::Here);
        if !is_read(request.method()) || !(is_of_nacos || is_root) {
            return None;
        }
        let host = request.headers().get(header::HOST);
        let host = host.and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let host = host.as_ref().or(request.uri().authority()).map(Authority::host);
        Some(match self.target(host, reached) {
            Ok(target) => Redirect::to(&target).into_response(),
            Err(reason) => (StatusCode::NOT_FOUND, reason).into_response(),
        })
    }

    /// The URL of the console for a browser that has asked for `host`, or the reason why there is none.
    fn target(&self, host: Option<&str>, reached: SocketAddr) -> Result<String, &'static str> {
        let (address, has_tls, prefix) = match self {
            ConsoleAddress::Here => return Ok("/".to_owned()),
            ConsoleAddress::Off => return Err("This server has no console, because its setting `http` is off.\n"),
            ConsoleAddress::Port {
                address,
                has_tls,
                prefix,
            } => (address, has_tls, &prefix.0),
        };
        let scheme = if *has_tls { "https" } else { "http" };
        let reached_ip = reached.ip().to_canonical();
        if address.ip().is_loopback() && !reached_ip.is_loopback() {
            return Err("The console of this server is open only on its own host; see its setting `http`.\n");
        }
        let shares_host = address.ip().is_unspecified() || address.ip() == reached_ip;
        let authority = match host {
            Some(host) if shares_host => format!("{host}:{}", address.port()),
            None if shares_host => SocketAddr::new(reached_ip, address.port()).to_string(),
            _ => address.to_string(),
        };
        Ok(format!("{scheme}://{authority}{prefix}/"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_target_keeps_the_host_of_the_browser_where_the_console_listens_there() {
        let cases = [
            ("0.0.0.0:7710", "10.0.0.1:8848", Some("https://nacos.shop:7710/orana/")),
            ("10.0.0.1:7710", "10.0.0.1:8848", Some("https://nacos.shop:7710/orana/")),
            ("10.9.0.1:7710", "10.0.0.1:8848", Some("https://10.9.0.1:7710/orana/")),
            ("127.0.0.1:7710", "10.0.0.1:8848", None),
        ];
        for (console, reached, expected) in cases {
            let console = ConsoleAddress::Port {
                address: console.parse().unwrap(),
                has_tls: true,
                prefix: PathPrefix("/orana".into()),
            };
            let target = console.target(Some("nacos.shop"), reached.parse().unwrap());
            assert_eq!(target.ok().as_deref(), expected);
        }
    }
}
