//! The server under test: an Orana cluster or a peer that the benchmark starts, or any Nacos server that is already running.

use std::net::SocketAddr;

use anyhow::{Context, Result};

use super::arguments::{ApplicationArguments, NacosPeer};
use super::client::Credentials;
use super::plan::ServiceId;
use crate::paths;
use crate::product::haproxy;
use crate::product::nacos_server::{NacosProduct, NacosServer};
use crate::product::orana_cluster::{OranaCluster, PASSWORD};

pub(super) enum Target {
    Started(OranaCluster),
    Peer(Box<NacosServer>),
    /// The HTTP addresses of its members. The benchmark can neither restart it nor see its CPU and memory.
    External(Vec<SocketAddr>),
}

/// The accounts that the applications share; none for a server without authentication.
#[derive(Clone)]
pub(super) struct Accounts(Vec<Credentials>);

impl Target {
    /// Starts the server and creates its accounts, unless the arguments name a running one.
    pub(super) async fn prepare(arguments: &ApplicationArguments) -> Result<(Target, Accounts)> {
        if let Some(peer) = arguments.peer {
            let product = match peer {
                NacosPeer::Rnacos => NacosProduct::Rnacos,
                NacosPeer::Java => NacosProduct::java().context("set NACOS_JAR to the path of a nacos-server.jar")?,
            };
            let server = NacosServer::start_product(&product).await?;
            return Ok((Target::Peer(Box::new(server)), Accounts(Vec::new())));
        }
        if !arguments.nacos.is_empty() {
            let login = arguments.user.clone().zip(arguments.password.clone());
            let accounts = login.map(|(user, password)| Credentials { user, password });
            let addresses = arguments.nacos.iter().copied().map(SocketAddr::V4).collect();
            return Ok((Target::External(addresses), Accounts(Vec::from_iter(accounts))));
        }
        let binary = match &arguments.orana {
            Some(named) => std::path::absolute(named)?,
            None => paths::orana_binary()?,
        };
        let anonymous = if arguments.accounts == 0 { "nacos" } else { "none" };
        let mut options = vec![format!("--anonymous={anonymous}")];
        if arguments.haproxy {
            options.extend(haproxy::MEMBER_OPTIONS.map(str::to_owned));
        }
        options.extend(arguments.server_options.iter().cloned());
        let mut cluster = OranaCluster::start(&binary, arguments.members.get(), &options).await?;
        if arguments.haproxy {
            cluster.start_load_balancer().await?;
        }
        let numbers = 0..arguments.accounts;
        let users: Vec<_> = numbers.map(|number| format!("application-{number}")).collect();
        cluster.add_client_accounts(&users).await?;
        let accounts = users.into_iter().map(|user| Credentials {
            user,
            password: PASSWORD.to_owned(),
        });
        Ok((Target::Started(cluster), Accounts(accounts.collect())))
    }

    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        match self {
            Target::Started(cluster) => cluster.nacos_addresses(),
            Target::Peer(server) => vec![server.address],
            Target::External(addresses) => addresses.clone(),
        }
    }

    /// The running members; empty for an external server.
    pub(super) fn process_ids(&self) -> Vec<u32> {
        match self {
            Target::Started(cluster) => cluster.process_ids(),
            Target::Peer(server) => Vec::from_iter(server.process.id()),
            Target::External(_) => Vec::new(),
        }
    }
}

impl Accounts {
    /// All processes of an application use the same account.
    pub(super) fn of(&self, service: ServiceId) -> Option<Credentials> {
        let index = service.0.checked_rem(self.0.len())?;
        Some(self.0[index].clone())
    }
}
