//! Clients of each protocol that has leased instances. They send single requests, and never repeat one by themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use orana_api::encode_segment;
use orana_tests::clients::http::{self, JSON};
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{HOST, eureka_instance};
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp};
use orana_wire::nacos::setup::HealthCheckRequest;
use serde_json::{Value, json};

const RENEWAL_INTERVAL: Duration = Duration::from_millis(400);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    NacosV1 = 1,
    NacosV2,
    NacosV3,
    Eureka,
    Http,
    /// `/v1/instances` with a lease of `/v1/leases`.
    SharedLease,
    /// Its lease has 30 s, whatever the scenario asks for.
    NacosGrpc,
}

pub(super) const ALL: &[Protocol] = &[
    Protocol::NacosV1,
    Protocol::NacosV2,
    Protocol::NacosV3,
    Protocol::Eureka,
    Protocol::Http,
    Protocol::SharedLease,
    Protocol::NacosGrpc,
];
/// All but the last one.
pub(super) const OVER_HTTP: &[Protocol] = ALL.split_at(6).0;

/// What an answer tells a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    Done,
    /// It must register again.
    Unknown,
    /// It must try its next server.
    Rejected,
}

/// The client of one instance.
pub(super) struct LeasedClient {
    protocol: Protocol,
    service: &'static str,
    port: u16,
    period: Duration,
    member: ProtocolPorts,
    connection: Option<NacosConnection>,
    /// The path of a shared lease.
    lease: Option<String>,
}

/// One client for each of some protocols.
pub(super) struct ClientGroup(Vec<LeasedClient>);

pub(super) type Request = fn(&mut LeasedClient) -> Result<Reply>;

impl LeasedClient {
    /// Without a shared lease, it asks for one first.
    pub(super) fn register(&mut self) -> Result<Reply> {
        let mut fields = json!({"service": self.service, "id": self.port.to_string()});
        fields["address"] = format!("{HOST}:{}", self.port).into();
        let ttl = format!("{}s", self.period.as_secs());
        match self.protocol {
            Protocol::NacosV1 | Protocol::NacosV2 | Protocol::NacosV3 => {
                let metadata = json!({
                    "preserved.heart.beat.interval": "500",
                    "preserved.heart.beat.timeout": self.period.as_millis().to_string(),
                    "preserved.ip.delete.timeout": self.period.as_millis().to_string(),
                });
                self.nacos(
                    "POST",
                    "",
                    &format!("&metadata={}", encode_segment(&metadata.to_string())),
                )
            }
            Protocol::Eureka => {
                let mut instance = eureka_instance(self.service, self.port);
                instance["instanceId"] = self.eureka_id().into();
                // An instance lives twice as long as its client asks for.
                instance["leaseInfo"]["durationInSecs"] = (self.period.as_secs() / 2).into();
                self.eureka("POST", "", &json!({"instance": instance}).to_string())
            }
            Protocol::Http => {
                fields["ttl"] = ttl.into();
                self.api("POST", "/v1/instances", &fields.to_string())
            }
            Protocol::SharedLease => {
                if self.lease.is_none() {
                    let request = json!({"ttl": ttl}).to_string();
                    let (status, body) = http::request(self.member.http, "POST", "/v1/leases", JSON, &request)?;
                    if status != 201 {
                        return answer((status, body));
                    }
                    self.lease = serde_json::from_str::<Value>(&body)?["lease"]
                        .as_str()
                        .map(str::to_owned);
                }
                fields["lease"] = self.lease()?.into();
                self.api("POST", "/v1/instances", &fields.to_string())
            }
            Protocol::NacosGrpc => self.grpc(RegisterOp::RegisterInstance),
        }
    }

    pub(super) fn renew(&mut self) -> Result<Reply> {
        match self.protocol {
            Protocol::NacosV1 | Protocol::NacosV2 => self.nacos("PUT", "/beat", ""),
            Protocol::NacosV3 => self.nacos("POST", "", "&heartBeat=true"),
            Protocol::Eureka => self.eureka("PUT", &format!("/{}", self.eureka_id()), ""),
            Protocol::Http => self.api("PUT", &format!("{}/lease", self.instance_path()), ""),
            Protocol::SharedLease => {
                let response = self.api("PUT", self.lease()?, "")?;
                self.lease.take_if(|_| response == Reply::Unknown);
                Ok(response)
            }
            Protocol::NacosGrpc => {
                self.connection
                    .take_if(|open| open.call(&HealthCheckRequest {}).is_err());
                Ok(if self.connection.is_some() {
                    Reply::Done
                } else {
                    Reply::Unknown
                })
            }
        }
    }

    /// Removes the instance, and keeps a shared lease or a connection.
    pub(super) fn deregister(&mut self) -> Result<Reply> {
        match self.protocol {
            Protocol::NacosV1 | Protocol::NacosV2 | Protocol::NacosV3 => self.nacos("DELETE", "", ""),
            Protocol::Eureka => self.eureka("DELETE", &format!("/{}", self.eureka_id()), ""),
            Protocol::Http => self.api("DELETE", &self.instance_path(), ""),
            Protocol::SharedLease => {
                let path = format!("{}?keep-lease=true&lease={}", self.instance_path(), self.lease()?);
                self.api("DELETE", &path, "")
            }
            Protocol::NacosGrpc => self.grpc(RegisterOp::DeregisterInstance),
        }
    }

    /// Ends the shared lease or the connection. The other protocols have neither, and deregister.
    pub(super) fn leave(&mut self) -> Result<Reply> {
        match self.protocol {
            Protocol::SharedLease => self.api("DELETE", self.lease()?, ""),
            Protocol::NacosGrpc => {
                self.connection = None;
                Ok(Reply::Done)
            }
            _ => self.deregister(),
        }
    }

    fn lease(&self) -> Result<&str> {
        self.lease.as_deref().context("the client has no lease")
    }

    fn instance_path(&self) -> String {
        format!("/v1/instances/{}/{}", self.service, self.port)
    }

    /// As Spring Cloud makes it.
    fn eureka_id(&self) -> String {
        format!("{HOST}:{}:{}", self.service, self.port)
    }

    fn api(&self, method: &str, path: &str, body: &str) -> Result<Reply> {
        answer(http::request(self.member.http, method, path, JSON, body)?)
    }

    fn eureka(&self, method: &str, rest: &str, body: &str) -> Result<Reply> {
        let path = format!("/eureka/apps/{}{rest}", self.service.to_uppercase());
        answer(http::request(self.member.eureka, method, &path, JSON, body)?)
    }

    fn nacos(&self, method: &str, rest: &str, parameters: &str) -> Result<Reply> {
        let api = match self.protocol {
            Protocol::NacosV1 => "v1",
            Protocol::NacosV2 => "v2",
            _ => "v3/client",
        };
        let instance = format!("serviceName={}&ip={HOST}&port={}", self.service, self.port);
        let path = format!("/nacos/{api}/ns/instance{rest}?{instance}{parameters}");
        let (status, body) = http::request(self.member.nacos, method, &path, "", "")?;
        if body.contains(r#""code":20404"#) || body.contains(r#""code":21003"#) {
            return Ok(Reply::Unknown);
        }
        answer((status, body))
    }

    fn grpc(&mut self, operation: RegisterOp) -> Result<Reply> {
        let connection = match self.connection.take() {
            Some(open) => open,
            None => NacosConnection::open(self.member.nacos)?,
        };
        let service = NacosServiceKey {
            namespace: "public".to_owned(),
            service_name: self.service.to_owned(),
            group_name: "DEFAULT_GROUP".to_owned(),
        };
        let request = InstanceRequest::new(service, operation, Instance::new(HOST, self.port, BTreeMap::new()));
        match self.connection.insert(connection).call(&request) {
            Ok(_) => Ok(Reply::Done),
            Err(error) if error.to_string().contains("quorum") => Ok(Reply::Rejected),
            Err(error) => Err(error),
        }
    }
}

fn answer((status, body): (u16, String)) -> Result<Reply> {
    match status {
        200..300 => Ok(Reply::Done),
        404 => Ok(Reply::Unknown),
        503 => Ok(Reply::Rejected),
        _ => bail!("status {status}: {body}"),
    }
}

impl ClientGroup {
    /// The port of an instance is `base` plus the number of its protocol. Nothing is registered yet.
    pub(super) fn new(
        protocols: &[Protocol],
        service: &'static str,
        base: u16,
        period: Duration,
        member: ProtocolPorts,
    ) -> ClientGroup {
        let client = |protocol: &Protocol| LeasedClient {
            protocol: *protocol,
            service,
            port: base + *protocol as u16,
            period,
            member,
            connection: None,
            lease: None,
        };
        ClientGroup(protocols.iter().map(client).collect())
    }

    /// Registers all instances. No request may be rejected.
    pub(super) fn registered(mut self) -> Result<ClientGroup> {
        self.expect(LeasedClient::register, &[Reply::Done])?;
        Ok(self)
    }

    pub(super) fn ports(&self) -> BTreeSet<u16> {
        self.0.iter().map(|client| client.port).collect()
    }

    /// Further requests go to this member.
    pub(super) fn move_to(&mut self, member: ProtocolPorts) {
        self.0.iter_mut().for_each(|client| client.member = member);
    }

    /// Each client sends a request once for each of the answers, and must get them.
    pub(super) fn expect(&mut self, request: Request, responses: &[Reply]) -> Result<()> {
        for client in &mut self.0 {
            let name = format!("{:?} with port {}", client.protocol, client.port);
            let got: Vec<Reply> = responses
                .iter()
                .map(|_| request(client))
                .collect::<Result<_>>()
                .context(name.clone())?;
            ensure!(got == responses, "{name} got {got:?} instead of {responses:?}");
        }
        Ok(())
    }

    /// Each client sends a request once, which must not be rejected.
    pub(super) fn send(&mut self, request: Request) -> Result<()> {
        for client in &mut self.0 {
            ensure!(
                request(client)? != Reply::Rejected,
                "{:?} was rejected",
                client.protocol
            );
        }
        Ok(())
    }

    /// Renews all instances while `step` runs. Each answer must be one of `allowed`.
    pub(super) fn renew_during<T>(&mut self, allowed: &[Reply], step: impl FnOnce() -> Result<T>) -> Result<T> {
        let renew = || self.0.iter_mut().try_for_each(|client| ensure_renewal(client, allowed));
        repeat_during(RENEWAL_INTERVAL, renew, step)
    }

    /// As [`ClientGroup::renew_during`], but each client has a thread and makes no pause. So at any moment, the
    /// member is in the middle of some renewals.
    pub(super) fn renew_without_pause_during(
        &mut self,
        allowed: &[Reply],
        step: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let mut step: Box<dyn FnOnce() -> Result<()>> = Box::new(step);
        for client in &mut self.0 {
            step = Box::new(move || repeat_during(Duration::ZERO, || ensure_renewal(client, allowed), step));
        }
        step()
    }
}

fn ensure_renewal(client: &mut LeasedClient, allowed: &[Reply]) -> Result<()> {
    let response = client.renew()?;
    ensure!(
        allowed.contains(&response),
        "a renewal of {:?} got {response:?}",
        client.protocol
    );
    Ok(())
}

/// Repeats `check` in another thread while `step` runs. Both must succeed.
pub(super) fn repeat_during<T>(
    interval: Duration,
    mut check: impl FnMut() -> Result<()> + Send,
    step: impl FnOnce() -> Result<T>,
) -> Result<T> {
    thread::scope(|scope| {
        let (running, ended) = mpsc::channel::<()>();
        let checks = scope.spawn(move || {
            check()?;
            while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                check()?;
            }
            anyhow::Ok(())
        });
        let result = step();
        drop(running);
        checks.join().expect("no panic")?;
        result
    })
}
