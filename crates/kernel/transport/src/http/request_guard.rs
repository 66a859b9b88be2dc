//! Protects the HTTP API from web pages. A page on any site can make a developer's browser send requests to
//! `localhost`. With DNS rebinding, the page can even read the responses: it resolves its own host name to 127.0.0.1,
//! so that the browser treats the server as part of the site.
//!
//! Until the first administrator exists, some administrative routes also accept a caller without credentials, but only
//! from a process on the same host that runs as the server's user or as root. This excludes proxies, which forward the
//! requests of others.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::ConnectInfo;
use axum::http::request::Parts;
use axum::http::uri::{Authority, Uri};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use orana_access::{AccessDenied, Role};
use orana_tls::{TlsIdentity, is_trusted_process};

use super::HttpConnection;
use super::bookmarks::is_nacos_console;
use crate::ApiError;

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const RESOURCE_POLICY: HeaderName = HeaderName::from_static("cross-origin-resource-policy");

/// Decides which requests are answered.
#[derive(Clone)]
pub struct RequestGuard {
    /// Whether the port serves clients without credentials, so that a web page needs none either. The listening address
    /// is no protection: the port of a container is usually published on the developer's loopback address.
    is_open: bool,
    /// The accepted names besides `localhost` and addresses.
    host_names: Arc<[String]>,
    /// The names in its certificate are accepted, too.
    identity: Option<Arc<TlsIdentity>>,
    /// Whether a path is a page of the console.
    is_page: fn(&str) -> bool,
}

impl RequestGuard {
    /// `host_names` is the setting of that name.
    pub fn new(
        is_open: bool,
        host_names: Vec<String>,
        identity: Option<Arc<TlsIdentity>>,
        is_page: fn(&str) -> bool,
    ) -> RequestGuard {
        RequestGuard {
            is_open,
            host_names: host_names.into(),
            identity,
            is_page,
        }
    }

    /// Until the setup, the user of the server's process counts as an administrator.
    pub(crate) fn check_server_user(&self, request: &Parts) -> Result<(), ApiError> {
        let Some(ConnectInfo(connection)) = request.extensions.get::<ConnectInfo<HttpConnection>>() else {
            return Err(AccessDenied::Anonymous(Role::Admin).into());
        };
        let checked = self.check_change(*connection, &request.headers);
        checked.map_err(|(status, rejection)| ApiError::of_status(status, rejection.trim_end()))
    }

    /// Like [`RequestGuard::check`], but a link on another site may open a page of the console. That site
    /// cannot read the page, and opening it changes nothing.
    pub(super) fn check_request<B>(&self, request: &axum::http::Request<B>) -> Result<(), (StatusCode, String)> {
        let headers = request.headers();
        self.check(headers).or_else(|rejection| {
            let is_link = request.method() == "GET" && !headers.contains_key(header::ORIGIN) && is_navigation(headers);
            let path = request.uri().path();
            let is_page = (self.is_page)(path) || is_nacos_console(path);
            if is_link && rejection.0 == StatusCode::FORBIDDEN && is_page {
                Ok(())
            } else {
                Err(rejection)
            }
        })
    }

    fn check_change(&self, connection: HttpConnection, headers: &HeaderMap) -> Result<(), (StatusCode, String)> {
        self.check_host(headers)?;
        let HttpConnection {
            client,
            server,
            is_forwarded,
        } = connection;
        // Reading the table of all connections is slow, so remote clients must not be able to trigger it.
        let is_local = !is_forwarded && (client.ip().to_canonical().is_loopback() || client.ip() == server.ip());
        let rejection = match is_local.then(|| is_trusted_process(client, server)) {
            Some(Ok(true)) => return Ok(()),
            Some(Err(error)) => format!("cannot find out the user of this client: {error}\n"),
            _ => "backups and changes are accepted on the server host only, from its user or root; run the \
                  command there, for example with `sudo`, or send the token of an administrator\n"
                .to_owned(),
        };
        Err((StatusCode::FORBIDDEN, rejection))
    }

    /// The check of every request.
    pub fn check(&self, headers: &HeaderMap) -> Result<(), (StatusCode, String)> {
        // A port that requires credentials may be reached under any host name. But browsers send the origin with every
        // request that changes something, and then the name may belong to a web page.
        if (self.is_open && is_of_browser(headers)) || headers.contains_key(header::ORIGIN) {
            self.check_host(headers)?;
        }
        let text = |name| headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()));
        let authority = |origin: &str| origin.parse::<Uri>().ok()?.into_parts().authority;
        let is_foreign = |url: &str| {
            let host = text(header::HOST).and_then(|host| host.parse::<Authority>().ok());
            host.is_none() || authority(url) != host
        };
        let is_from_foreign_page = match text(SEC_FETCH_SITE).as_deref() {
            Some("cross-site") => true,
            // Another port or subdomain.
            Some("same-site") => self.is_open,
            Some(_) => false,
            // Browsers send `Sec-Fetch-Site` only over TLS and to localhost. They leave characters in a query that
            // `Uri` rejects.
            None => {
                self.is_open
                    && is_of_browser(headers)
                    && text(header::REFERER).is_some_and(|page| is_foreign(page.split('?').next().unwrap_or_default()))
            }
        };
        if is_from_foreign_page || text(header::ORIGIN).is_some_and(|origin| is_foreign(&origin)) {
            let rejection = "requests from pages of other sites are rejected\n".to_owned();
            return Err((StatusCode::FORBIDDEN, rejection));
        }
        Ok(())
    }

    fn check_host(&self, headers: &HeaderMap) -> Result<(), (StatusCode, String)> {
        // Only clients other than browsers leave out the host.
        let host = headers
            .get(header::HOST)
            .map(|host| String::from_utf8_lossy(host.as_bytes()));
        match host {
            Some(host) if !self.accepts_host(&host) => {
                let rejection = format!("unknown host `{}`; add its name to `host-names`\n", host.escape_debug());
                Err((StatusCode::MISDIRECTED_REQUEST, rejection))
            }
            _ => Ok(()),
        }
    }

    /// DNS rebinding needs a name, so addresses are accepted.
    fn accepts_host(&self, host: &str) -> bool {
        if host.parse::<std::net::SocketAddrV4>().is_ok() {
            return true;
        }
        let Ok(authority) = host.parse::<Authority>() else {
            return false;
        };
        let name = authority.host().trim_end_matches('.').to_ascii_lowercase();
        let address = name.trim_start_matches('[').trim_end_matches(']');
        name == "localhost"
            || address.parse::<IpAddr>().is_ok()
            || self.host_names.contains(&name)
            || self
                .identity
                .as_ref()
                .is_some_and(|identity| identity.is_valid_for(&name))
    }
}

/// Whether the browser opens a page, as opposed to loading a resource for one.
fn is_navigation(headers: &HeaderMap) -> bool {
    match headers.get("sec-fetch-dest") {
        Some(destination) => destination == "document",
        None => headers
            .get(header::ACCEPT)
            .is_some_and(|types| types.as_bytes().starts_with(b"text/html")),
    }
}

/// Tells the browser to withhold this response from other origins. A page that suppresses `Referer` can send a `GET`
/// over plain HTTP that looks like the user's own, and could otherwise load a config as a script.
pub(super) fn forbid_embedding(response: &mut HeaderMap) {
    response.insert(RESOURCE_POLICY, HeaderValue::from_static("same-origin"));
}

/// Only a browser can be led to send the request of a stranger. Other clients may use any name of this host,
/// such as an alias in the hosts file. A page can change `User-Agent` in some browsers, but it cannot remove
/// `Accept-Language`, nor add a header that begins with `Sec-`. `Referer` proves nothing: a page can suppress it, and
/// Go clients such as the kubelet send it when they follow a redirect.
pub(super) fn is_of_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT);
    // The `fetch` of Node.js sends a language and this header. Browsers send it only with `Sec-Fetch-Site`.
    let is_of_node = headers.contains_key("sec-fetch-mode");
    headers.contains_key(SEC_FETCH_SITE)
        || agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
        || (headers.contains_key(header::ACCEPT_LANGUAGE) && !is_of_node)
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, TcpListener, TcpStream};

    use super::*;

    const OPEN: bool = true;
    const CLOSED: bool = false;

    fn status(is_open: bool, names: &[&str], headers: &[(&'static str, &str)]) -> u16 {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let guard = RequestGuard::new(is_open, names, None, |path| {
            path == "/" || path.starts_with("/services")
        });
        let headers = headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), value.parse().expect("a value")));
        guard
            .check(&headers.collect())
            .map_or_else(|(status, _)| status.as_u16(), |()| 200)
    }

    #[test]
    fn on_an_open_port_browsers_are_answered_only_under_known_host_names() {
        let browser = ("user-agent", "Mozilla/5.0");
        for host in [
            "localhost",
            "LocalHost:7710",
            "127.0.0.1:7710",
            "[::1]:7710",
            "192.168.0.7",
            "registry.example.com:7710",
        ] {
            let names = ["registry.example.com"];
            assert_eq!(status(OPEN, &names, &[("host", host), browser]), 200, "{host}");
        }
        for host in [
            "evil.example.com",
            "localhost.example.com",
            "",
            "127.0.0.1.example.com",
            "a b",
        ] {
            assert_eq!(status(OPEN, &[], &[("host", host), browser]), 421, "{host}");
            assert_eq!(status(CLOSED, &[], &[("host", host), browser]), 200, "{host}");
        }
        assert_eq!(status(OPEN, &[], &[]), 200);
    }

    #[test]
    fn other_clients_may_use_an_alias_of_this_host() {
        let cases: [(&[(&'static str, &str)], u16); 7] = [
            (&[], 200),
            (
                &[
                    ("user-agent", "kube-probe/1.31"),
                    ("referer", "http://nacos-server:8761/"),
                ],
                200,
            ),
            (&[("user-agent", "Nacos-Java-Client:v2.5.1")], 200),
            (&[("accept-language", "*"), ("sec-fetch-mode", "cors")], 200),
            (&[("user-agent", "curl/8"), ("accept-language", "")], 421),
            (&[("sec-fetch-mode", "cors"), ("sec-fetch-site", "same-origin")], 421),
            (&[("origin", "http://nacos-server:8848")], 421),
        ];
        for (others, expected) in cases {
            let headers = [&[("host", "nacos-server:8848")], others].concat();
            assert_eq!(status(OPEN, &[], &headers), expected, "{others:?}");
        }
    }

    #[test]
    fn requests_from_other_sites_are_rejected_on_all_addresses() {
        for is_open in [OPEN, CLOSED] {
            let status = |header, value| status(is_open, &[], &[("host", "localhost:7710"), (header, value)]);
            assert_eq!(status("origin", "http://localhost:7710"), 200);
            for origin in [
                "http://evil.example.com",
                "http://localhost:3000",
                "null",
                "",
                "file://",
            ] {
                assert_eq!(status("origin", origin), 403, "{origin}");
            }
            assert_eq!(status("sec-fetch-site", "cross-site"), 403);
            for site in ["same-origin", "none"] {
                assert_eq!(status("sec-fetch-site", site), 200, "{site}");
            }
        }
    }

    #[test]
    fn a_page_cannot_register_anything_under_its_own_name() {
        let names = ["registry.example.com"];
        for (host, expected) in [
            ("evil.example.com", 421),
            ("registry.example.com", 200),
            ("10.0.0.5", 200),
        ] {
            let origin = format!("http://{host}");
            let headers = [("host", host), ("origin", origin.as_str())];
            assert_eq!(status(CLOSED, &names, &headers), expected, "{host}");
        }
        assert_eq!(status(CLOSED, &names, &[("host", "any.example.com")]), 200);
    }

    #[test]
    fn changes_are_accepted_from_own_processes_only() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).expect("a port");
        let own = TcpStream::connect(listener.local_addr().expect("an address")).expect("a connection");
        let client = own.local_addr().expect("an address");
        let server = own.peer_addr().expect("an address");
        let status = |client: SocketAddr, server: SocketAddr, host: &str| {
            let guard = RequestGuard::new(OPEN, Vec::new(), None, |path| {
                path == "/" || path.starts_with("/services")
            });
            let headers = [(header::HOST, host.parse().expect("a value"))];
            let checked = guard.check_change(
                HttpConnection {
                    client,
                    server,
                    is_forwarded: false,
                },
                &headers.into_iter().collect(),
            );
            checked.map_or_else(|(status, _)| status.as_u16(), |()| 200)
        };
        assert_eq!(status(client, server, "localhost:7710"), 200);
        assert_eq!(status(client, server, "evil.example.com"), 421);
        let remote = "10.0.0.6:40000".parse().expect("an address");
        assert_eq!(status(remote, server, "10.0.0.5:7710"), 403);
        // A connection that this host does not know.
        let unknown = SocketAddr::from(([127, 0, 0, 1], 1));
        assert_eq!(status(unknown, server, "localhost:7710"), 403);
    }
}
