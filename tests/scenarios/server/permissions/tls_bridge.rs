//! Gives the plain clients of the tests a client certificate: it passes their connections on with TLS.

use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::Result;
use orana_tests::TestScenario;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use orana_tls::{TlsClient, TlsClientFiles};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

/// Dropping it closes its ports and connections.
pub(super) struct TlsBridge {
    /// The plain ports that lead to those of the server.
    pub(super) ports: ProtocolPorts,
    _runtime: Runtime,
}

impl TlsBridge {
    /// `certificates` is the directory of one client.
    pub(super) fn start(scenario: &TestScenario, server: ProtocolPorts, certificates: &Path) -> Result<TlsBridge> {
        let tls = TlsClient::load(&TlsClientFiles {
            ca: Some(certificates.join("ca.pem")),
            certificate: Some(certificates.join("certificate.pem")),
            key: Some(certificates.join("key.pem")),
        })?;
        let ports = ProtocolPorts {
            zookeeper: scenario.reserve_port()?,
            dubbo: scenario.reserve_port()?,
            http: scenario.reserve_port()?,
            nacos: scenario.reserve_port_pair(GRPC_PORT_OFFSET)?,
            eureka: scenario.reserve_port()?,
        };
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        for (own, target, tls) in [
            (ports.zookeeper, server.zookeeper, tls.clone()),
            (ports.dubbo, server.dubbo, tls.clone()),
            (ports.http, server.http, tls.clone()),
            (ports.eureka, server.eureka, tls.clone()),
            (ports.nacos, server.nacos, tls.clone()),
            (
                ports.nacos + GRPC_PORT_OFFSET,
                server.nacos + GRPC_PORT_OFFSET,
                tls.with_http2(),
            ),
        ] {
            let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, own)))?;
            runtime.spawn(async move {
                while let Ok((client, _)) = listener.accept().await {
                    tokio::spawn(pass_on(client, target, tls.clone()));
                }
            });
        }
        Ok(TlsBridge {
            ports,
            _runtime: runtime,
        })
    }
}

async fn pass_on(mut client: TcpStream, port: u16, tls: TlsClient) -> Result<()> {
    let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    socket.set_nodelay(true)?;
    client.set_nodelay(true)?;
    let mut server = tls.connect("localhost", socket).await?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await?;
    Ok(())
}
