//! A server with an administrator, for the scenarios about permissions.

use std::time::Duration;

use anyhow::Result;
use orana_api::accounts::RoleBinding;
use orana_tests::TestScenario;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use serde_json::{Value, json};

use super::client::PermissionsClient;

pub(super) const TIMEOUT: Duration = Duration::from_secs(20);

/// All clients are remote. Nacos needs a login, and the other ports are open.
pub(super) const REMOTE: [(&str, &str); 3] = [
    ("test-remote-clients", "true"),
    ("anonymous", "zookeeper,eureka,dubbo,http"),
    ("plain-logins", "zookeeper,nacos,eureka,http"),
];

/// The ZooKeeper clients of the scenarios send no pings.
pub(super) const LONG_SESSIONS: (&str, &str) = ("max-session-timeout", "10m");

/// The field `bindings` of a request.
pub(super) fn parse_bindings(text: &str) -> Result<Value> {
    let bindings: Result<Vec<RoleBinding>, _> = text.split(' ').map(str::parse).collect();
    Ok(json!(bindings.map_err(anyhow::Error::msg)?))
}

pub(super) struct PermissionsFixture {
    pub(super) cluster: ProtocolCluster,
    pub(super) ports: ProtocolPorts,
    /// The administrator.
    pub(super) root: PermissionsClient,
}

impl PermissionsFixture {
    pub(super) fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<PermissionsFixture> {
        let cluster = ProtocolCluster::start(scenario, 1, &[settings, &[LONG_SESSIONS]].concat())?;
        let ports = cluster.ports[0];
        PermissionsFixture::set_up(cluster, ports)
    }

    /// Creates the administrator through `ports`.
    pub(super) fn set_up(mut cluster: ProtocolCluster, ports: ProtocolPorts) -> Result<PermissionsFixture> {
        let data = cluster.members.server(0).data();
        eventually(TIMEOUT, || AdminClient::new(ports.http).set_up(&data))?;
        Ok(PermissionsFixture {
            cluster,
            ports,
            root: PermissionsClient::user(ports, "root"),
        })
    }

    /// `scopes` are separated by spaces.
    pub(super) fn add_user(&self, name: &str, role: &str, scopes: &str) -> Result<PermissionsClient> {
        let scopes: Vec<_> = scopes.split_whitespace().collect();
        let user = json!({"name": name, "password": PASSWORD, "role": role, "scopes": scopes});
        self.root.api().expect(201, "POST /v1/users", user)?;
        Ok(PermissionsClient::user(self.ports, name))
    }

    /// `bindings` are separated by spaces, each as `--binding` takes it.
    pub(super) fn add_user_with(&self, name: &str, bindings: &str) -> Result<PermissionsClient> {
        let user = json!({"name": name, "password": PASSWORD, "bindings": parse_bindings(bindings)?});
        self.root.api().expect(201, "POST /v1/users", user)?;
        Ok(PermissionsClient::user(self.ports, name))
    }

    /// Creates a namespace with each of these IDs.
    pub(super) fn add_namespaces(&self, ids: &[&str]) -> Result<()> {
        for id in ids {
            self.root.api().expect(201, "POST /v1/namespaces", json!({"id": id}))?;
        }
        Ok(())
    }

    pub(super) fn anonymous(&self) -> PermissionsClient {
        PermissionsClient::without_password(self.ports)
    }
}
