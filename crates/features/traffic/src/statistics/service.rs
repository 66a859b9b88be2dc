//! Dubbo's `MonitorService`, under both package names, and its registration.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::registry::tree;
use orana_core::{BoxFuture, EncodedArguments, RpcError, RpcReply, ServiceUrl};
use orana_kernel::SystemCaller;
use orana_member::wall_time;
use orana_rpc::dubbo::RpcServer;
use orana_rpc::{MethodDefinition, Service, ServiceDefinition, decode_arguments};
use orana_state::{AclEntry, Command, CommandAction, CommandEffect, LeaseId, NodeLifetime, WriteOp};
use orana_transport::ApiError;
use orana_wire::dubbo::url::{DecodedUrl, JavaPackage};

use super::report_namespace::ReportNamespaces;
use crate::Traffic;

const INTERFACES: [(JavaPackage, &str); 2] = [
    (JavaPackage::Apache, "org.apache.dubbo.monitor.MonitorService"),
    (JavaPackage::Alibaba, "com.alibaba.dubbo.monitor.MonitorService"),
];
const LEASE_PERIOD: Duration = Duration::from_secs(15);
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

struct MonitorService {
    definition: ServiceDefinition,
    traffic: Arc<Traffic>,
    namespaces: ReportNamespaces,
}

/// Whether the server registers itself as a provider of this interface.
pub fn is_monitor_interface(interface: &str) -> bool {
    INTERFACES.iter().any(|(_, name)| *name == interface)
}

impl Service for MonitorService {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, _: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let DecodedUrl { url, .. } = decode_arguments(arguments, self.definition.methods.first()).next()?;
            let namespace = self.namespaces.of(&self.traffic.kernel, &url).await;
            self.traffic.statistics.collect(&url, &namespace, wall_time());
            Ok(RpcReply::null())
        })
    }
}

fn providers_path(interface: &str) -> String {
    tree::category_path(tree::DEFAULT_ROOT, interface, "providers")
}

/// Whether any member offers the monitor service. Otherwise no reports exist, and asking for them would be wasted.
pub(super) fn is_offered(traffic: &Traffic) -> bool {
    traffic.kernel.has_dubbo_provider(INTERFACES[0].1)
}

/// Exports the monitor on `server`. The returned task keeps it registered with `host` until the server stops.
///
/// # Errors
/// If the server cannot export the services.
pub fn serve_monitor(
    traffic: Arc<Traffic>,
    system: SystemCaller,
    server: RpcServer,
    host: &str,
) -> io::Result<impl Future<Output = ()> + use<>> {
    let mut exported = Vec::new();
    let mut urls = Vec::new();
    for (package, interface) in INTERFACES {
        let parameters = [
            ("application", "orana"),
            ("interface", interface),
            ("methods", "collect"),
            ("side", "provider"),
            ("warmup", "0"),
        ];
        let url = ServiceUrl::builder("dubbo", host)
            .port(server.local_addr().port())
            .path(interface)
            .extend(parameters)
            .set("timestamp", wall_time())
            .build();
        let definition = ServiceDefinition::new(
            interface,
            vec![MethodDefinition::new("collect", [package.url_class()], "void")],
        );
        exported.push(
            server
                .serve(
                    url.clone(),
                    Arc::new(MonitorService {
                        definition,
                        traffic: traffic.clone(),
                        namespaces: ReportNamespaces::default(),
                    }),
                )
                .map_err(io::Error::other)?,
        );
        urls.push(format!("{}/{}", providers_path(interface), url.to_node_name()));
    }
    Ok(async move {
        let mut lease = None;
        let registered = async {
            loop {
                if let Err(error) = keep_registered(&system, &urls, &mut lease).await {
                    tracing::warn!(%error, "cannot register the monitor; retrying");
                }
                tokio::time::sleep(LEASE_PERIOD / 3).await;
            }
        };
        tokio::select! {
            () = registered => {}
            () = traffic.kernel.stopped() => {}
        }
        if let Some(lease) = lease {
            // Otherwise the lease expires.
            let _ = tokio::time::timeout(
                STOP_TIMEOUT,
                system
                    .member()
                    .propose(Command::of_server(CommandAction::Revoke(lease))),
            )
            .await;
        }
        server.stop(STOP_TIMEOUT).await;
        drop(exported);
    })
}

async fn keep_registered(system: &SystemCaller, paths: &[String], lease: &mut Option<LeaseId>) -> Result<(), ApiError> {
    let is_renewed = match *lease {
        Some(lease) => system.member().renew_lease(lease, Instant::now())?,
        None => false,
    };
    if !is_renewed {
        let mut secret = [0; 16];
        getrandom::fill(&mut secret).map_err(ApiError::internal)?;
        let grant = CommandAction::Grant {
            period_ms: LEASE_PERIOD.as_millis() as u32,
            secret,
            client: None,
        };
        if let CommandEffect::Granted(id) = system.member().propose(Command::of_server(grant)).await?.result? {
            *lease = Some(id);
        }
    }
    for path in paths {
        if system.member().read(|state| state.node(path).is_none()) {
            let create = WriteOp::CreateWithParents {
                path: path.as_str().into(),
                data: None,
                acl: vec![AclEntry::open()],
                lifetime: NodeLifetime::Ephemeral,
                siblings: Vec::new(),
            };
            system
                .member()
                .propose(Command {
                    issuer: *lease,
                    ..Command::of_server(CommandAction::Write(create))
                })
                .await?
                .result?;
        }
    }
    Ok(())
}
