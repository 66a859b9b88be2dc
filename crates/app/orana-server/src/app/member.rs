//! Starts the member of this server: its thread, its port for the other members, and its settings.

use std::sync::Arc;

use orana_catalog::full_record;
use orana_member::peer::{PeerTransport, TcpTransport};
use orana_member::{
    ClientDescription, ClusterConfig, MassExpiryConfig, MemberConfig, MemberHandle, StartError, StartProgress,
};
use orana_state::{ClientProtocol, RegistrationRef};
use orana_tls::TlsIdentity;
use orana_transport::peer_transport::{TlsPeerListener, TlsTransport};
use tokio::sync::watch;

use super::ServerError;
use super::ports::{ACCEPT_BACKLOG, bind, bind_socket};
use crate::config::ServerConfig;

/// The thread for the engine of a cluster and its peer connections. Heartbeats must not wait behind the
/// requests of clients. A cluster of one has no heartbeats, and no such thread.
#[derive(Default)]
pub(super) struct MemberRuntime(Option<tokio::runtime::Runtime>);

impl MemberRuntime {
    pub(super) async fn start_member(
        &mut self,
        config: MemberConfig,
        cluster: Option<ClusterConfig>,
        progress: watch::Sender<StartProgress>,
    ) -> Result<MemberHandle, StartError> {
        let Some(cluster) = cluster else {
            return MemberHandle::start(config, progress).await;
        };
        if orana_member::simulation::is_active() {
            return MemberHandle::start_member(config, cluster, progress).await;
        }
        // A second worker would move the entries and the tree between the caches of two CPUs. During a long command,
        // the member moves the other tasks to a new thread.
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder
            .worker_threads(1)
            .thread_name("orana-member")
            .enable_all()
            .build();
        let runtime = self.0.insert(runtime.map_err(StartError::Threads)?);
        let started = runtime
            .spawn(MemberHandle::start_member(config, cluster, progress))
            .await;
        started.map_err(StartError::Interrupted)?
    }
}

impl Drop for MemberRuntime {
    fn drop(&mut self) {
        // A task of another runtime must not wait for threads.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Reserves the port for the other members of a cluster, if there are any.
pub(super) async fn cluster_config(
    config: &ServerConfig,
    identity: Option<&Arc<TlsIdentity>>,
) -> Result<Option<ClusterConfig>, ServerError> {
    let Some((socket, _)) = bind("peer", config.peer, async |address| bind_socket(address)).await? else {
        return Ok(None);
    };
    let bound = socket.local_addr().ok().filter(|_| config.peers.is_empty());
    let identity = identity.cloned();
    let transport: Arc<dyn PeerTransport> = match &identity {
        Some(identity) => Arc::new(TlsTransport(identity.clone())),
        None => Arc::new(TcpTransport),
    };
    Ok(Some(ClusterConfig {
        listen: Box::new(|| {
            let listener = socket.listen(ACCEPT_BACKLOG)?;
            Ok(match identity {
                Some(identity) => Box::new(TlsPeerListener { listener, identity }),
                None => Box::new(listener),
            })
        }),
        transport,
        peers: config.peers.clone(),
        join: config.join.clone(),
        peer_address: config.peer_address.clone().or(bound.map(|address| address.to_string())),
        client_address: config.client_address.clone(),
        fingerprint: super::fingerprint::of(config),
        may_start_without_quorum: config.start_without_quorum,
        claimed_log_format: u32::try_from(config.test_upgrade_format)
            .ok()
            .filter(|format| *format > 0),
    }))
}

pub(super) fn member_config(config: &ServerConfig) -> MemberConfig {
    MemberConfig {
        dir: config.data.clone(),
        // The shortest session must get several confirmations from the leader within its timeout.
        tick: config.tick_time.min(config.min_session_timeout() / 2),
        max_push_delay: config.max_push_delay,
        max_outstanding_bytes: config.transport.received_bytes_limit(),
        disk_reserve: config.disk_reserve as u64,
        snapshot_log_bytes: config.snapshot_log_bytes as u64,
        snapshot_log_entries: config.snapshot_log_entries as u64,
        write_timeout: config.write_timeout,
        reap_interval: config.reap_interval,
        state_limits: config.state_limits(),
        max_subscription_bytes: config.subscription_limit(),
        mass_expiry: MassExpiryConfig {
            min_clients: config.mass_expiry_clients,
            min_remaining_percent: config.min_remaining_percent,
            hold: config.mass_expiry_hold,
            describe_client,
        },
        lost_connection_grace: config.lost_connection_grace,
        provisional_registrations: config.provisional_registrations,
        maintenance_runtime: Some(tokio::runtime::Handle::current()),
    }
}

/// The client of a registration, for the detection of a mass expiry.
fn describe_client(registration: &RegistrationRef<'_>) -> Option<ClientDescription> {
    let record = full_record(registration)?;
    Some(ClientDescription {
        address: record.address(),
        renewal_interval: match registration.protocol {
            ClientProtocol::Nacos => orana_protocol_nacos::heartbeat_interval(&record),
            ClientProtocol::Eureka => orana_protocol_eureka::renewal_interval(&record),
            ClientProtocol::Http | ClientProtocol::Import | ClientProtocol::Site => None,
        },
    })
}
