//! Several sites, and the links between them. Each link passes a relay that a scenario delays, cuts and heals.
//!
//! ```no_run
//! # fn example(scenario: &orana_tests::TestScenario) -> anyhow::Result<()> {
//! use orana_tests::servers::test_sites::TestSite;
//!
//! let east = TestSite::start(scenario, "east")?;
//! let mut west = TestSite::start_with(scenario, "west", 3, &[])?;
//! let link = east.follow(&west)?;
//! link.relay.cut();
//! west.restart()?;
//! link.relay.restore();
//! east.wait_following("west")?;
//! # Ok(())
//! # }
//! ```

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use http::HeaderValue;
use http::header::AUTHORIZATION;
use orana_api::Endpoint;
use orana_api::client::{ApiClient, ConnectionMode, HttpSettings};
use orana_api::sites::{AddSite, LinkState, ListSites, SiteLink};
use serde_json::json;
use tokio::runtime::{Builder, Runtime};

use crate::clients::admin_client::AdminClient;
use crate::clients::protocol_clients::ProtocolClients;
use crate::faults::tcp_proxy::TcpProxy;
use crate::host::paths;
use crate::scenario::eventually;
use crate::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use crate::{TestScenario, Tier};

/// Limit until a change has reached another site, or a link has a new state, on a busy host.
pub const SITE_TIMEOUT: Duration = Duration::from_secs(90);

/// One server or one cluster with a name, all protocol adapters and an administrator. Applications need no login.
pub struct TestSite {
    /// The value of `--site`.
    pub name: String,
    /// Its members.
    pub cluster: ProtocolCluster,
    /// A token of an administrator.
    pub admin_token: String,
    /// Each token needs a name of its own.
    token_count: AtomicUsize,
    runtime: Runtime,
}

/// The way of one follower to another site. Dropping it cuts the link.
#[must_use = "dropping the relay cuts the link"]
#[derive(Debug)]
pub struct TestLink {
    /// Leads to the first member of the other site that runs.
    pub relay: TcpProxy,
    /// A token of the other site that can only read.
    pub token: String,
}

impl TestSite {
    /// Starts a site of one server.
    pub fn start(scenario: &TestScenario, name: &str) -> Result<TestSite> {
        TestSite::start_with(scenario, name, 1, &[])
    }

    /// Starts a site of `members` servers with further `settings`.
    pub fn start_with(
        scenario: &TestScenario,
        name: &str,
        members: usize,
        settings: &[(&str, &str)],
    ) -> Result<TestSite> {
        let mut cluster = ProtocolCluster::start(scenario, members, &[&[("site", name)], settings].concat())?;
        let root = eventually(SITE_TIMEOUT, || {
            let mut directories = (0..members).map(|number| (number, cluster.members.server(number).data()));
            let with_secret = directories.find(|(_, data)| data.join("setup-secret").exists());
            let (number, data) = with_secret.context("no member has a setup secret")?;
            AdminClient::new(cluster.ports[number].http).set_up(&data)
        })?;
        Ok(TestSite {
            name: name.to_owned(),
            cluster,
            admin_token: add_token(&root, "scenario", "admin")?,
            token_count: AtomicUsize::new(0),
            runtime: Builder::new_current_thread().enable_all().build()?,
        })
    }

    /// The ports of the first member that runs.
    pub fn ports(&self) -> ProtocolPorts {
        let running = self.cluster.members.running();
        self.cluster.ports[running.first().copied().unwrap_or(0)]
    }

    /// Applications of Nacos, Eureka and HTTP. They have no login.
    pub fn clients(&self) -> Result<ProtocolClients> {
        ProtocolClients::new(self.ports())
    }

    /// The administrator, for requests in JSON.
    pub fn admin(&self) -> AdminClient {
        AdminClient::new(self.ports().http).with_bearer(&json!(self.admin_token))
    }

    /// Sends a request of the operator API as the administrator.
    pub fn operate<E: Endpoint>(&self, request: &E) -> Result<E::Response> {
        let settings = HttpSettings {
            connections: ConnectionMode::OnePerRequest,
            ..HttpSettings::new(SITE_TIMEOUT, 64 << 20)
        };
        let bearer = HeaderValue::from_str(&format!("Bearer {}", self.admin_token))?;
        let api = ApiClient::new(self.url(), settings).with_header(AUTHORIZATION, bearer);
        Ok(self.runtime.block_on(api.send(request))?)
    }

    /// The address of the API, without a relay.
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports().http)
    }

    /// `orana` of the administrator, before its arguments are added.
    pub fn cli(&self) -> Result<Command> {
        let mut command = Command::new(paths::orana_binary()?);
        command.env_remove("ORANA_BIN");
        command.env("ORANA_SERVER", format!("127.0.0.1:{}", self.ports().http));
        command.env("ORANA_TOKEN", &self.admin_token);
        Ok(command)
    }

    /// Runs `orana` with these arguments, which are separated by spaces. Returns its output. The error has the
    /// message of a command that fails.
    pub fn command(&self, arguments: &str) -> Result<String> {
        let output = self.cli()?.args(arguments.split(' ')).output()?;
        let printed = String::from_utf8(output.stdout)?;
        ensure!(
            output.status.success(),
            "orana {arguments} in {}: {printed}{}({})",
            self.name,
            String::from_utf8_lossy(&output.stderr),
            output.status
        );
        Ok(printed)
    }

    /// A new relay to this site with a new reading token, for a scenario that adds the link itself.
    pub fn entrance(&self) -> Result<TestLink> {
        let number = self.token_count.fetch_add(1, Ordering::Relaxed);
        let ports = self.cluster.ports.iter().map(|ports| ports.http);
        Ok(TestLink {
            relay: TcpProxy::to_first_of(ports.collect())?,
            token: add_token(&self.admin(), &format!("follower-{number}"), "reader")?,
        })
    }

    /// Makes this site follow `other`, and waits until it has the first copy.
    pub fn follow(&self, other: &TestSite) -> Result<TestLink> {
        self.follow_with(other, AddSite::default())
    }

    /// Like [`TestSite::follow`], with the `options` of a request. Its name, addresses and token are replaced.
    pub fn follow_with(&self, other: &TestSite, options: AddSite) -> Result<TestLink> {
        let link = other.entrance()?;
        self.operate(&AddSite {
            name: other.name.clone(),
            urls: vec![link.url()],
            token: Some(link.token.as_str().into()),
            ..options
        })?;
        self.wait_following(&other.name)?;
        Ok(link)
    }

    /// The link to the site with this name.
    pub fn link(&self, name: &str) -> Result<SiteLink> {
        let links = self.operate(&ListSites {})?.links;
        let link = links.into_iter().find(|link| link.name == name);
        link.with_context(|| format!("{} has no link to {name}", self.name))
    }

    /// Waits until `is_expected` holds for the link to the site with this name, and returns the link.
    pub fn wait_for_link(&self, name: &str, is_expected: impl Fn(&SiteLink) -> bool) -> Result<SiteLink> {
        eventually(SITE_TIMEOUT, || {
            let link = self.link(name)?;
            ensure!(is_expected(&link), "{} has {link:?}", self.name);
            Ok(link)
        })
    }

    /// Waits until the link to the site with this name has its first copy and gets the changes.
    pub fn wait_following(&self, name: &str) -> Result<SiteLink> {
        self.wait_for_link(name, |link| link.state == LinkState::Following)
    }

    /// Stops all members: with `kill -9`, or orderly in tier 1.
    pub fn stop(&mut self) -> Result<()> {
        let members = &mut self.cluster.members;
        let running = members.running();
        if Tier::current() == Tier::Basic {
            return running.into_iter().try_for_each(|number| members.terminate(number));
        }
        members.kill(&running)
    }

    /// Stops the members that run, and starts all of them with their data.
    pub fn restart(&mut self) -> Result<()> {
        self.stop()?;
        let all: Vec<_> = (0..self.cluster.ports.len()).collect();
        self.cluster.members.restart(&all)?;
        self.cluster.members.roles().map(drop)
    }
}

impl TestLink {
    /// The value for `--url`.
    pub fn url(&self) -> String {
        format!("http://{}", self.relay.address())
    }
}

/// Makes each site follow each other one, with this delay in each direction.
pub fn link_all(sites: &[&TestSite], delay: Duration) -> Result<Vec<TestLink>> {
    let mut links = Vec::new();
    for follower in sites {
        for other in sites.iter().filter(|other| other.name != follower.name) {
            let link = follower.follow(other)?;
            link.relay.set_delay(delay);
            links.push(link);
        }
    }
    Ok(links)
}

fn add_token(admin: &AdminClient, name: &str, role: &str) -> Result<String> {
    let added = admin.expect(201, "POST /v1/service-accounts", json!({"name": name, "role": role}))?;
    Ok(added["token"].as_str().context("no token in the answer")?.to_owned())
}
