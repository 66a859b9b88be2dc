//! Connections with TLS: large messages, reconnects, and clients that name no protocol in their handshake. The
//! tests of the SDK check the certificates and the errors.

use std::sync::Arc;
use std::time::Duration;

use orana_core::Connector;
use orana_rpc::dubbo::{RpcServer, ServerOptions};
use orana_rpc::{ExportGuard, ProtocolConnector, ProviderTls};
use orana_tls::{
    CertificateRequest, ClientAuthentication, TlsClient, TlsClientFiles, TlsIdentity, TlsPolicy, create_certificates,
};
use tokio::net::TcpStream;

use super::shop::{self, INTERFACE, Shop};

/// Both sides of mutual TLS on 127.0.0.1.
pub(crate) struct MutualTls {
    pub(crate) server: TlsPolicy,
    pub(crate) client: ProviderTls,
}

impl MutualTls {
    pub(crate) fn create() -> MutualTls {
        let directory = tempfile::tempdir().unwrap();
        let request = CertificateRequest {
            members: vec!["127.0.0.1".to_owned()],
            ..CertificateRequest::default()
        };
        let files = create_certificates(directory.path(), &request)
            .unwrap()
            .members
            .remove(0);
        let client = TlsClient::load(&TlsClientFiles {
            ca: Some(files.join("ca.pem")),
            certificate: Some(files.join("certificate.pem")),
            key: Some(files.join("key.pem")),
        });
        MutualTls {
            server: TlsPolicy {
                identity: Arc::new(TlsIdentity::load(&files).unwrap()),
                accepts_plain_text: false,
                authentication: ClientAuthentication::Required,
                timeout: Duration::from_secs(60),
            },
            client: ProviderTls {
                client: client.unwrap(),
                server_name: None,
            },
        }
    }

    /// Serves the shop on `port`, or on any port if that is 0.
    async fn serve(&self, port: u16) -> (RpcServer, ExportGuard) {
        let mut options = ServerOptions::default();
        options.http = true;
        let reserved = RpcServer::reserve(("127.0.0.1", port), options).await.unwrap();
        let server = reserved.with_tls(Some(self.server.clone())).open().unwrap();
        let exported = server.serve(shop::url(server.local_addr().port(), ""), Arc::new(Shop::new()));
        (server, exported.unwrap())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_calls_work_at_the_same_time_and_after_a_restart() {
    let tls = MutualTls::create();
    for protocol in ["dubbo", "tri"] {
        let (server, _exported) = tls.serve(0).await;
        let port = server.local_addr().port();
        let url = shop::url(port, "connect.timeout=60000")
            .edit()
            .protocol(protocol)
            .build();
        let connector = ProtocolConnector::with_tls(tls.client.clone());
        let invoker = connector.connect(&url).await.unwrap();
        // More than the buffers of a socket take.
        let texts: Vec<String> = (0..8).map(|digit| digit.to_string().repeat(1 << 20)).collect();
        let calls = texts.iter().map(|text| shop::echo(&*invoker, text));
        let echoed = futures_util::future::try_join_all(calls).await.unwrap();
        assert!(echoed == texts, "{protocol}");

        shop::stop(server).await;
        let _restarted = tls.serve(port).await;
        shop::until_async("the consumer is back", async || {
            shop::echo(&*invoker, "again").await.is_ok()
        })
        .await;
    }
}

#[tokio::test]
async fn http2_is_served_to_a_client_without_alpn() {
    let tls = MutualTls::create();
    let (server, _exported) = tls.serve(0).await;
    let socket = TcpStream::connect(server.local_addr()).await.unwrap();
    let stream = tls.client.client.connect("127.0.0.1", socket).await.unwrap();
    let (mut sender, connection) = h2::client::handshake(stream).await.unwrap();
    let request = http::Request::get(format!("https://127.0.0.1/{INTERFACE}/echo?text=hi"));
    let (response, _) = sender.send_request(request.body(()).unwrap(), true).unwrap();
    tokio::select! {
        response = response => assert_eq!(response.unwrap().status(), 200),
        ended = connection => panic!("the connection closed: {ended:?}"),
    }
}
