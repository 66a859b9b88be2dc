//! One health check of one instance.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::time::Duration;

use http::{HeaderName, HeaderValue, Request, Response, StatusCode, header};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use orana_access::FairQueue;
use orana_state::Address;
use orana_state::setting::{CheckMethod, HealthCheck};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::ProbeOwner;
use super::reach::AllowedTargets;

/// Time for a connection, and then for an answer.
pub(super) const CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// Each lookup blocks a thread.
const MAX_LOOKUPS: usize = 128;

/// The name lookups that are running. One that hangs outlasts its probe, so an owner can use only a share of them.
pub(crate) struct Lookups(FairQueue<ProbeOwner>);

impl Default for Lookups {
    fn default() -> Lookups {
        Lookups(FairQueue::with_share(MAX_LOOKUPS, MAX_LOOKUPS / 4))
    }
}

/// The result of one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckResult {
    Healthy,
    /// The instance may only be slow.
    Unhealthy,
    /// There is nothing at this address, or it says that it does not work.
    Refused,
    /// The check may not connect to this address.
    OutOfReach,
    /// The server has made no check, because too many lookups are running.
    Postponed,
}

/// Names a check for operators.
pub(super) fn describe(check: &HealthCheck, address: &Address<'_>) -> String {
    let port = check.port.unwrap_or(address.port);
    match &check.method {
        CheckMethod::Http { path, .. } => format!("HTTP GET /{} at port {port}", path.trim_start_matches('/')),
        CheckMethod::Tcp | CheckMethod::Manual => format!("TCP connection to port {port}"),
    }
}

/// Follows no redirect, so the only connection is the one to the instance. Resolving a host name takes a permit from
/// `lookups`; if none is free, the check is postponed.
pub(super) async fn run(
    check: &HealthCheck,
    address: &Address<'_>,
    reach: &AllowedTargets,
    lookups: &Lookups,
    owner: ProbeOwner,
) -> CheckResult {
    let target = address.with_port(check.port.unwrap_or(address.port));
    let stream = match timeout(CHECK_TIMEOUT, connect(&target, reach, lookups, owner)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(result)) => return result,
        Err(_) => return CheckResult::Unhealthy,
    };
    let CheckMethod::Http { path, headers } = &check.method else {
        return CheckResult::Healthy;
    };
    let Some(request) = request(&target, path, headers) else {
        return CheckResult::Refused;
    };
    match timeout(CHECK_TIMEOUT, status(stream, request)).await {
        Ok(Some(StatusCode::OK)) => CheckResult::Healthy,
        // Overloaded or moved; everything else is certain.
        Ok(Some(StatusCode::SERVICE_UNAVAILABLE | StatusCode::FOUND) | None) | Err(_) => CheckResult::Unhealthy,
        Ok(Some(_)) => CheckResult::Refused,
    }
}

pub(super) async fn connect(
    target: &Address<'_>,
    reach: &AllowedTargets,
    lookups: &Lookups,
    owner: ProbeOwner,
) -> Result<TcpStream, CheckResult> {
    let addresses = allowed_addresses(target, reach, lookups, owner).await?;
    TcpStream::connect(&addresses[..])
        .await
        .map_err(|error| match error.kind() {
            io::ErrorKind::ConnectionRefused => CheckResult::Refused,
            _ => CheckResult::Unhealthy,
        })
}

/// The addresses of a target that the outbound policy allows; never empty.
pub(super) async fn allowed_addresses(
    target: &Address<'_>,
    reach: &AllowedTargets,
    lookups: &Lookups,
    owner: ProbeOwner,
) -> Result<Vec<SocketAddr>, CheckResult> {
    let mut addresses = resolve(target, lookups, owner).await?;
    addresses.retain(|address| reach.includes(address.ip()));
    if addresses.is_empty() {
        return Err(CheckResult::OutOfReach);
    }
    Ok(addresses)
}

async fn resolve(target: &Address<'_>, lookups: &Lookups, owner: ProbeOwner) -> Result<Vec<SocketAddr>, CheckResult> {
    if let Ok(address) = target.host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, target.port)]);
    }
    let permit = lookups.0.try_acquire(owner).ok_or(CheckResult::Postponed)?;
    let name = (target.host.to_string(), target.port);
    let lookup = orana_member::panic_policy::spawn_blocking(move || {
        let _permit = permit;
        name.to_socket_addrs()
    });
    match lookup.await {
        Ok(Ok(addresses)) => Ok(addresses.collect()),
        _ => Err(CheckResult::Unhealthy),
    }
}

/// `None` if the path is invalid. Invalid headers are left out.
pub(super) fn request(target: &Address<'_>, path: &str, headers: &[(String, String)]) -> Option<Request<String>> {
    let request = Request::get(format!("/{}", path.trim_start_matches('/')))
        .header(header::HOST, target.to_string())
        .header(header::USER_AGENT, "Orana")
        .header(header::CONNECTION, "close");
    let mut request = request.body(String::new()).ok()?;
    for (name, value) in headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes())) {
            request.headers_mut().insert(name, value);
        }
    }
    Some(request)
}

pub(super) async fn status(stream: TcpStream, request: Request<String>) -> Option<StatusCode> {
    exchange(stream, request, async |response| Some(response.status())).await
}

/// Sends the request, and keeps the connection open until `read` is done with the response.
pub(super) async fn exchange<T>(
    stream: TcpStream,
    request: Request<String>,
    read: impl AsyncFnOnce(Response<Incoming>) -> Option<T>,
) -> Option<T> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.ok()?;
    let mut reading = std::pin::pin!(async move { read(sender.send_request(request).await.ok()?).await });
    tokio::select! {
        result = &mut reading => result,
        // A connection that has ended has delivered its response or its error.
        _ = connection => reading.await,
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn an_instance_is_checked_over_tcp_and_http() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let address = Address::parse(&address);
        let server = tokio::spawn(async move {
            drop(listener.accept().await);
            for status in ["200 OK", "404 No", "503 Busy"] {
                let (mut stream, _) = listener.accept().await.expect("a connection");
                let _ = stream.read(&mut [0; 200]).await;
                let _ = stream.write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes()).await;
            }
        });
        let lookups = Lookups::default();
        let check = |method| HealthCheck { method, port: None };
        let tcp = check(CheckMethod::Tcp);
        let http = check(CheckMethod::Http {
            path: "/health".into(),
            headers: Vec::new(),
        });
        assert_eq!(
            run(&tcp, &address, &AllowedTargets::Everywhere, &lookups, owner("dev")).await,
            CheckResult::Healthy
        );
        assert_eq!(
            run(&http, &address, &AllowedTargets::Everywhere, &lookups, owner("dev")).await,
            CheckResult::Healthy
        );
        assert_eq!(
            run(&http, &address, &AllowedTargets::Everywhere, &lookups, owner("dev")).await,
            CheckResult::Refused
        );
        assert_eq!(
            run(&http, &address, &AllowedTargets::Everywhere, &lookups, owner("dev")).await,
            CheckResult::Unhealthy
        );
        server.await.expect("the server ends");
        assert_eq!(
            run(&tcp, &address, &AllowedTargets::Everywhere, &lookups, owner("dev")).await,
            CheckResult::Refused
        );
    }

    #[tokio::test]
    async fn no_spelling_of_loopback_is_reached_for_a_remote_client() {
        let lookups = Lookups::default();
        let check = HealthCheck {
            method: CheckMethod::Tcp,
            port: None,
        };
        for host in [
            "127.0.0.1",
            "localhost",
            "::ffff:127.0.0.1",
            "0.0.0.0",
            "2130706433",
            "127.1",
        ] {
            let address = Address::new(host, 1);
            let result = run(
                &check,
                &address,
                &AllowedTargets::Networks([].into()),
                &lookups,
                owner("dev"),
            )
            .await;
            assert_eq!(result, CheckResult::OutOfReach, "{host}");
        }
    }

    #[tokio::test]
    async fn hanging_lookups_postpone_only_the_host_names_of_their_owner() {
        let lookups = Lookups::default();
        let _hanging = Vec::from_iter(std::iter::from_fn(|| lookups.0.try_acquire(owner("dev"))));
        let resolved = async |target, namespace| resolve(&Address::parse(target), &lookups, owner(namespace)).await;
        assert_eq!(resolved("localhost:1", "dev").await, Err(CheckResult::Postponed));
        assert!(resolved("127.0.0.1:1", "dev").await.is_ok());
        assert!(resolved("localhost:1", "prod").await.is_ok());
    }

    fn owner(namespace: &str) -> ProbeOwner {
        ProbeOwner::new(None, namespace)
    }

    #[test]
    fn path_and_headers_cannot_add_another_request() {
        let target = Address::parse("h:1");
        assert!(request(&target, "/a\r\nb", &[]).is_none());
        let headers = [("bad\r\nname", "1"), ("X-A", "1")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        let request = request(&target, "/a", &headers).expect("a request");
        assert_eq!(request.headers().len(), 4);
    }
}
