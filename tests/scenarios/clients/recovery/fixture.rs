//! The cluster of the recovery scenarios, and the refusals that it can cause.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use orana_tests::TestScenario;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, USER};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use serde_json::{Value, json};

use super::applications::Application;

/// The service that the applications subscribe to.
pub(super) const SERVICE: &str = "crowd";
/// The config that they listen to.
pub(super) const GROUP: &str = "G";
pub(super) const DATA_ID: &str = "large";

const FIRST_INSTANCES: u16 = 50;
const CONFIG_BYTES: usize = 500_000;
/// Long enough for every client to send a request, and for some to give up retrying.
const REFUSAL_TIME: Duration = Duration::from_secs(35);
/// A token is renewed within two minutes. A client then has to reconnect, and may register only on its next timer.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(240);
const WRITE_TIMEOUT: Duration = Duration::from_secs(90);
/// The member that the applications know.
const OWN_MEMBER: usize = 0;
const OTHER_MEMBERS: [usize; 2] = [1, 2];

#[derive(Clone, Copy, Debug)]
pub(super) enum Refusal {
    InvalidToken,
    ForbiddenKey,
    /// The account can still read everything.
    ForbiddenWrite,
    Overload,
    NoQuorum,
    StartingMember,
}

pub(super) const REFUSALS: [Refusal; 5] = [
    Refusal::InvalidToken,
    Refusal::ForbiddenKey,
    Refusal::Overload,
    Refusal::NoQuorum,
    Refusal::StartingMember,
];

pub(super) struct RecoveryFixture {
    cluster: ProtocolCluster,
    /// Those of [`OWN_MEMBER`].
    pub(super) ports: ProtocolPorts,
    /// The administrator, at another member.
    pub(super) root: AdminClient,
    /// The number of times that everything was changed.
    pub(super) round: u16,
}

impl RecoveryFixture {
    pub(super) fn start(scenario: &TestScenario) -> Result<RecoveryFixture> {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[("anonymous", "none")])?;
        let root = AdminClient::set_up_with_user(cluster.members.server(OTHER_MEMBERS[0]))?;
        let fixture = RecoveryFixture {
            ports: cluster.ports[OWN_MEMBER],
            cluster,
            root,
            round: 0,
        };
        fixture.write_service_and_config()?;
        Ok(fixture)
    }

    pub(super) fn eureka_url(&self) -> String {
        format!("http://{USER}:{PASSWORD}@127.0.0.1:{}/eureka/", self.ports.eureka)
    }

    /// The ports of the instances that [`SERVICE`] has now.
    pub(super) fn instance_ports(&self) -> Vec<u16> {
        (1..=FIRST_INSTANCES + self.round).collect()
    }

    /// The content that the config has now. Its length differs in each round.
    pub(super) fn content(&self) -> String {
        "a".repeat(CONFIG_BYTES + usize::from(self.round))
    }

    /// Adds an instance, and publishes new content.
    pub(super) fn change_everything(&mut self) -> Result<()> {
        self.round += 1;
        self.write_service_and_config()
    }

    fn write_service_and_config(&self) -> Result<()> {
        let nacos = self.root.with(http::FORM.trim());
        let write = |line: &str, form: String| eventually(WRITE_TIMEOUT, || nacos.expect(200, line, &form));
        let lifetime = "preserved.heart.beat.timeout%3D3600000,preserved.ip.delete.timeout%3D3600000";
        for port in self.instance_ports() {
            let instance = format!("serviceName={SERVICE}&ip=127.0.0.1&port={port}&metadata={lifetime}");
            write("POST /nacos/v1/ns/instance", instance)?;
        }
        let config = format!("group={GROUP}&dataId={DATA_ID}&content={}", self.content());
        write("POST /nacos/v1/cs/configs", config).map(drop)
    }

    /// Fails unless a service has a healthy instance.
    pub(super) fn ensure_listed(&self, service: &str) -> Result<()> {
        let line = format!("GET /nacos/v1/ns/instance/list?serviceName={service}&healthyOnly=true");
        let list = self.root.expect(200, &line, "")?;
        ensure!(list["hosts"][0].is_object(), "`{service}` is not registered");
        Ok(())
    }

    pub(super) fn wait_for_recovery(&self, application: &mut dyn Application) -> Result<()> {
        eventually(RECOVERY_TIMEOUT, || application.ensure_current(self))
    }

    pub(super) fn cause_and_remove(&mut self, refusal: Refusal) -> Result<()> {
        match refusal {
            Refusal::InvalidToken => {
                // The same password gets a new key for its tokens.
                self.change_user(json!({"password": PASSWORD}))?;
                // The registrations from before must be gone, or they would pass for a recovery.
                thread::sleep(REFUSAL_TIME);
            }
            Refusal::ForbiddenKey => self.restrict_user(json!({"role": "client", "scopes": ["other*"]}))?,
            Refusal::ForbiddenWrite => self.restrict_user(json!({"role": "reader", "scopes": []}))?,
            Refusal::Overload => self.starve_member()?,
            Refusal::NoQuorum => {
                self.cluster.members.kill(&OTHER_MEMBERS)?;
                thread::sleep(REFUSAL_TIME);
                self.cluster.members.restart(&OTHER_MEMBERS)?;
            }
            // Without the others, the member takes longest to become ready.
            Refusal::StartingMember => {
                self.cluster.members.kill(&[0, 1, 2])?;
                self.cluster.members.restart(&[OWN_MEMBER])?;
                thread::sleep(REFUSAL_TIME);
                self.cluster.members.restart(&OTHER_MEMBERS)?;
            }
        }
        Ok(())
    }

    fn restrict_user(&self, binding: Value) -> Result<()> {
        self.change_user(binding)?;
        thread::sleep(REFUSAL_TIME);
        self.change_user(json!({"role": "client", "scopes": []}))
    }

    fn change_user(&self, change: Value) -> Result<()> {
        let line = format!("PUT /v1/users/{USER}");
        eventually(WRITE_TIMEOUT, || self.root.expect(200, &line, &change)).map(drop)
    }

    /// Gives the member a few percent of its CPU time, so that it falls behind and sheds what it can.
    fn starve_member(&mut self) -> Result<()> {
        let members = &mut self.cluster.members;
        let log_start = members.server(OWN_MEMBER).log().length();
        let started = Instant::now();
        while started.elapsed() < REFUSAL_TIME {
            members.pause(OWN_MEMBER)?;
            thread::sleep(Duration::from_millis(2800));
            members.resume(OWN_MEMBER)?;
            thread::sleep(Duration::from_millis(100));
        }
        let log = members.server(OWN_MEMBER).log().text_from(log_start);
        ensure!(log.contains("overloaded"), "the member was never overloaded");
        Ok(())
    }
}
