//! One account, or an anonymous client, on all protocol adapters.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use orana_wire::zookeeper::request::{AuthRequest, SetAclRequest};
use orana_wire::zookeeper::{Acl, ClientRequest};

use super::fixture::TIMEOUT;

/// All permission bits of ZooKeeper.
pub(super) const ALL: i32 = 31;

#[derive(Clone)]
pub(super) struct PermissionsClient {
    pub(super) ports: ProtocolPorts,
    /// Name and password.
    login: Option<(String, String)>,
}

impl PermissionsClient {
    pub(super) fn without_password(ports: ProtocolPorts) -> PermissionsClient {
        PermissionsClient { ports, login: None }
    }

    /// A user with the usual password of the scenarios.
    pub(super) fn user(ports: ProtocolPorts, name: &str) -> PermissionsClient {
        PermissionsClient::with_password(ports, name, PASSWORD)
    }

    pub(super) fn with_password(ports: ProtocolPorts, name: &str, password: &str) -> PermissionsClient {
        PermissionsClient {
            ports,
            login: Some((name.to_owned(), password.to_owned())),
        }
    }

    pub(super) fn api(&self) -> AdminClient {
        self.http(self.ports.http)
    }

    /// A client of one of the HTTP ports, with basic authentication.
    pub(super) fn http(&self, port: u16) -> AdminClient {
        let client = AdminClient::new(port).with("Accept: application/json");
        match &self.login {
            Some((name, password)) => {
                let proof = STANDARD.encode(format!("{name}:{password}"));
                client.with(&format!("Authorization: Basic {proof}"))
            }
            None => client,
        }
    }

    pub(super) fn zookeeper(&self) -> Result<RawClient> {
        let mut session = RawClient::connect(self.ports.zookeeper, 600_000)?;
        if let Some((name, password)) = &self.login {
            let proof = format!("{name}:{password}");
            let request = AuthRequest {
                kind: 0,
                scheme: Some("digest".into()),
                auth: Some(proof.as_bytes()),
            };
            ensure!(
                session.call(&ClientRequest::Auth(request))?.is_ok(),
                "the login has failed"
            );
        }
        Ok(session)
    }

    pub(super) fn grpc(&self) -> Result<NacosConnection> {
        let mut connection = NacosConnection::open(self.ports.nacos)?;
        if let Some((name, password)) = &self.login {
            let form = format!("username={name}&password={password}");
            let nacos = AdminClient::new(self.ports.nacos).with(http::FORM.trim());
            let login = nacos.expect(200, "POST /nacos/v1/auth/login", form)?;
            connection.set_header("accessToken", login["accessToken"].as_str().context("a token")?);
        }
        Ok(connection)
    }

    /// The lines of an endless answer of the API, from its status line on.
    pub(super) fn stream(&self, path: &str) -> Result<impl Iterator<Item = String> + use<>> {
        self.stream_of(&format!("GET {path}"), "")
    }

    /// Like [`PermissionsClient::stream`]. `line` has the method and the path.
    pub(super) fn stream_of(&self, line: &str, body: &str) -> Result<impl Iterator<Item = String> + use<>> {
        let mut socket = TcpStream::connect((Ipv4Addr::LOCALHOST, self.ports.http))?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        let request = format!(
            "{line} HTTP/1.0\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {}\r\n{}\r\n{body}",
            body.len(),
            self.api().headers()
        );
        socket.write_all(request.as_bytes())?;
        Ok(BufReader::new(socket).lines().map_while(Result::ok))
    }
}

/// Creates the missing parents of a node, all open.
pub(super) fn create_parents(session: &mut RawClient, path: &str) -> Result<()> {
    for (end, _) in path.match_indices('/').skip(1) {
        session.call(&requests::create(&path[..end], b"", NodeMode::Persistent))?;
    }
    Ok(())
}

/// Creates a persistent node with its parents.
pub(super) fn create_node(session: &mut RawClient, path: &str, data: &str) -> Result<()> {
    create_parents(session, path)?;
    let reply = session.call(&requests::create(path, data.as_bytes(), NodeMode::Persistent))?;
    ensure!(reply.is_ok(), "cannot create {path}: {:?}", reply.header);
    Ok(())
}

pub(super) fn create_with_list<'a>(path: &'a str, mode: NodeMode, entry: Acl<'a>) -> ClientRequest<'a> {
    let mut record = requests::create_record(path, b"", mode);
    record.acl = Some(vec![entry]);
    ClientRequest::Create(record)
}

pub(super) fn set_list<'a>(path: &'a str, entry: Acl<'a>) -> ClientRequest<'a> {
    ClientRequest::SetAcl(SetAclRequest {
        path: Some(path.into()),
        acl: Some(vec![entry]),
        version: -1,
    })
}

/// An entry that locks out all clients of the scenarios.
pub(super) fn stranger_only() -> Acl<'static> {
    Acl::new(ALL, "digest", "stranger:c2VjcmV0LWhhc2g=")
}
