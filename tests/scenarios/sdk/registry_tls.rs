//! The backends for ZooKeeper, Nacos and Eureka over TLS with a private CA: against Orana, Apache ZooKeeper,
//! the Eureka server of Spring Cloud, and r-nacos behind HAProxy. A wrong address gets an error that says what to change.

use std::fs;
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_core::{Category, ServiceUrl};
use orana_discovery::backend::{BACKENDS, RegistryBackend};
use orana_discovery::config_center::{CONFIG_BACKENDS, ConfigKey};
use orana_discovery::{RegistryErrorKind, ServiceQuery};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::scenario::eventually;
use orana_tests::servers::eureka::{CREDENTIALS, EurekaServer};
use orana_tests::servers::nacos_server::{GRPC_PORT_OFFSET, NacosServer};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use tokio::runtime::Runtime;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A private CA, with certificates for this host and for one client.
struct Certificates(PathBuf);

impl Certificates {
    fn create(scenario: &TestScenario, name: &str) -> Result<Certificates> {
        let directory = scenario.dir().join(name);
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            aliases: Vec::new(),
            clients: vec!["shop".to_owned()],
        };
        create_certificates(&directory, &request)?;
        Ok(Certificates(directory))
    }

    fn path(&self, name: &str) -> String {
        self.0.join(name).display().to_string()
    }

    /// The parameters of a client that trusts the CA.
    fn trust(&self) -> String {
        format!("ssl-enabled=true&ssl-ca={}", self.path("clients/shop/ca.pem"))
    }

    /// The parameters of a client that also has a certificate.
    fn identity(&self) -> String {
        let certificate = self.path("clients/shop/certificate.pem");
        let key = self.path("clients/shop/key.pem");
        format!("{}&ssl-certificate={certificate}&ssl-key={key}", self.trust())
    }
}

fn connect(address: &str) -> Result<Arc<dyn RegistryBackend>> {
    let url = ServiceUrl::parse(&format!("{address}&timeout=30000&registry-fetch-interval=200"))?;
    let entry = BACKENDS.iter().find(|entry| url.protocol() == Some(entry.scheme));
    Ok((entry.context("the back-end is built in")?.connect)(&url)?)
}

fn query() -> Result<ServiceQuery> {
    Ok(ServiceQuery::from_url(&ServiceUrl::parse("consumer://h/shop.Cart")?)?)
}

/// A subscriber at this address learns of a provider that another client registers there.
async fn ensure_registry_works(address: &str) -> Result<()> {
    let provider = ServiceUrl::parse("dubbo://10.0.0.1:20880/shop.Cart?application=shop&interface=shop.Cart")?;
    let subscriber = connect(address)?;
    let mut snapshots = subscriber.watch(&query()?).await?;
    let registrant = connect(address)?;
    registrant.register(&provider).await?;
    loop {
        let snapshot = timeout(TIMEOUT, snapshots.recv())
            .await?
            .context("the watch has ended")?;
        if snapshot
            .get(Category::Providers)
            .is_some_and(|list| list.contains(&provider))
        {
            break;
        }
    }
    registrant.unregister(&provider).await?;
    registrant.close().await;
    subscriber.close().await;
    Ok(())
}

async fn ensure_config_center_works(address: &str) -> Result<()> {
    let entry = CONFIG_BACKENDS.iter().find(|entry| entry.scheme == "nacos");
    let url = ServiceUrl::parse(&format!("{address}&timeout=30000"))?;
    let center = (entry.context("the back-end is built in")?.connect)(&url)?;
    let key = ConfigKey::new("shop", "colour").map_err(anyhow::Error::msg)?;
    center.publish(&key, "green").await?;
    let text = center.get(&key).await?;
    ensure!(text.as_deref() == Some("green"), "{text:?}");
    center.close().await;
    Ok(())
}

/// A lookup at this address fails. Its error names the server and contains `hint`.
async fn ensure_hint(address: &str, hint: &str) -> Result<()> {
    let backend = connect(address)?;
    let error = backend.lookup(&query()?).await.err();
    let error = error.with_context(|| format!("{address} works"))?;
    backend.close().await;
    let text = error.to_string();
    eprintln!("    {text}");
    ensure!(error.kind() == RegistryErrorKind::Unreachable, "{address}: {text}");
    ensure!(text.contains("127.0.0.") && text.contains(hint), "{address}: {text}");
    Ok(())
}

#[tier(basic)]
fn clients_log_in_over_tls_and_learn_what_their_address_lacks() {
    run_scenario("registry-tls-login", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let stranger = Certificates::create(scenario, "stranger")?;
        let trust = certificates.trust();
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let registries = [
            format!("nacos://127.0.0.1:{}", ports.nacos),
            format!("nacos://root:{PASSWORD}@127.0.0.1:{}", ports.nacos),
            format!("eureka://root:{PASSWORD}@127.0.0.1:{}", ports.eureka),
        ];
        let runtime = Runtime::new()?;
        for registry in &registries {
            runtime.block_on(ensure_hint(&format!("{registry}?{trust}"), "remove `ssl-enabled=true`"))?;
        }

        let server = cluster.members.server(0);
        eventually(TIMEOUT, || AdminClient::new(ports.http).set_up(&server.data()))?;
        server.terminate()?;
        server.change_setting("certificates", &certificates.path("localhost"));
        server.change_setting("http-tls", "required");
        server.change_setting("test-remote-clients", "true");
        server.restart()?;
        runtime.block_on(async {
            for registry in &registries {
                ensure_hint(&format!("{registry}?ssl-enabled=false"), "add `ssl-enabled=true`").await?;
                ensure_hint(&format!("{registry}?{}", stranger.trust()), "set `ssl-ca`").await?;
                let without_file = format!("{registry}?ssl-enabled=true&ssl-ca=missing.pem");
                ensure_hint(&without_file, "cannot read missing.pem").await?;
            }
            let [_, nacos, eureka] = &registries;
            ensure_registry_works(&format!("{nacos}?{trust}")).await?;
            ensure_config_center_works(&format!("{nacos}?{trust}")).await?;
            ensure_registry_works(&format!("{eureka}?{trust}")).await
        })
    });
}

#[tier(basic)]
fn a_dubbo_registry_pushes_its_lists_over_mutual_tls() {
    run_scenario("registry-tls-dubbo", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let of_server = certificates.path("localhost");
        let settings = [
            ("certificates", of_server.as_str()),
            ("dubbo-tls", "required"),
            ("client-certificates", "required"),
        ];
        let cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let registry = format!("dubbo://127.0.0.1:{}", cluster.ports[0].dubbo);
        Runtime::new()?.block_on(async {
            let anonymous = format!("{registry}?{}", certificates.trust());
            ensure_hint(&anonymous, "may require a client certificate").await?;
            ensure_registry_works(&format!("{registry}?{}", certificates.identity())).await
        })
    });
}

#[tier(basic)]
fn clients_show_their_certificates_and_read_renewed_files() {
    run_scenario("registry-tls-mutual", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let stranger = Certificates::create(scenario, "stranger")?;
        let of_server = certificates.path("localhost");
        let settings = [
            ("certificates", of_server.as_str()),
            ("http-tls", "required"),
            ("client-certificates", "required"),
        ];
        let cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let ports = cluster.ports[0];
        let registries = [
            format!("nacos://127.0.0.1:{}", ports.nacos),
            format!("eureka://127.0.0.1:{}", ports.eureka),
        ];
        Runtime::new()?.block_on(async {
            let mut outdated = Vec::new();
            for registry in &registries {
                ensure_hint(&format!("{registry}?{}", certificates.trust()), "set `ssl-certificate`").await?;
                ensure_registry_works(&format!("{registry}?{}", certificates.identity())).await?;
                let backend = connect(&format!("{registry}?{}", stranger.identity()))?;
                ensure!(backend.lookup(&query()?).await.is_err(), "{registry}");
                outdated.push(backend);
            }
            for file in ["ca.pem", "certificate.pem", "key.pem"] {
                let file = format!("clients/shop/{file}");
                fs::copy(certificates.path(&file), stranger.path(&file))?;
            }
            for backend in outdated {
                let mut status = backend.connection_status();
                timeout(TIMEOUT, status.wait_for(|status| status.is_connected())).await??;
            }
            Ok(())
        })
    });
}

#[tier(basic, upstream)]
fn a_zookeeper_port_is_reached_with_tls_and_a_client_certificate() {
    run_scenario("registry-tls-zookeeper", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let stranger = Certificates::create(scenario, "stranger")?;
        let file = |name: &str| certificates.path(&format!("localhost/{name}"));
        let key_store = certificates.path("key-store.pem");
        fs::write(
            &key_store,
            [fs::read(file("key.pem"))?, fs::read(file("certificate.pem"))?].concat(),
        )?;
        let secure_port = scenario.reserve_port()?;
        // The manifest of Debian's ZooKeeper lacks a part of Netty.
        let jars = ["zookeeper", "slf4j-simple", "netty-codec"].map(|name| format!("/usr/share/java/{name}.jar"));
        let mut setup = ServerSetup::new(ServerProduct::under_test())
            .class_path(jars.join(":"))
            .setting(ServerProduct::Orana, "certificates", &certificates.path("localhost"))
            .setting(ServerProduct::Orana, "zookeeper-tls", "required")
            .setting(ServerProduct::Orana, "client-certificates", "required");
        for (key, value) in [
            ("secureClientPort", secure_port.to_string().as_str()),
            ("secureClientPortAddress", "127.0.0.1"),
            (
                "serverCnxnFactory",
                "org.apache.zookeeper.server.NettyServerCnxnFactory",
            ),
            ("ssl.keyStore.location", key_store.as_str()),
            ("ssl.trustStore.location", file("ca.pem").as_str()),
        ] {
            setup = setup.setting(ServerProduct::Zookeeper, key, value);
        }
        let server = scenario.start_server(setup)?;
        let port = match server.product() {
            ServerProduct::Orana => server.port(),
            ServerProduct::Zookeeper => secure_port,
        };
        // Apache ZooKeeper opens this port after the other one.
        eventually(TIMEOUT, || Ok(TcpStream::connect(("127.0.0.1", port))?))?;
        let registry = format!("zookeeper://127.0.0.1:{port}");
        Runtime::new()?.block_on(async {
            ensure_registry_works(&format!("{registry}?{}", certificates.identity())).await?;
            ensure_hint(&format!("{registry}?ssl-enabled=false"), "add `ssl-enabled=true`").await?;
            ensure_hint(&format!("{registry}?{}", stranger.identity()), "set `ssl-ca`").await?;
            ensure_hint(&format!("{registry}?{}", certificates.trust()), "set `ssl-certificate`").await
        })
    });
}

#[tier(interop)]
fn the_eureka_server_of_spring_cloud_is_reached_with_tls() {
    run_scenario("registry-tls-eureka", 1, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let file = |name: &str| certificates.path(&format!("localhost/{name}"));
        let server = EurekaServer::launch(
            scenario,
            &[
                &format!("--server.ssl.certificate={}", file("certificate.pem")),
                &format!("--server.ssl.certificate-private-key={}", file("key.pem")),
                &format!("--server.ssl.trust-certificate={}", file("ca.pem")),
                "--server.ssl.client-auth=need",
            ],
        )?;
        let registry = format!("eureka://{CREDENTIALS}@{}", server.address());
        let address = format!("{registry}?{}", certificates.identity());
        Runtime::new()?.block_on(async {
            // The server accepts connections before it serves its registry.
            let first = connect(&address)?;
            let mut status = first.connection_status();
            timeout(TIMEOUT, status.wait_for(|status| status.is_connected())).await??;
            ensure_registry_works(&address).await?;
            ensure_hint(&format!("{registry}?ssl-enabled=false"), "add `ssl-enabled=true`").await?;
            ensure_hint(&format!("{registry}?{}", certificates.trust()), "set `ssl-certificate`").await
        })
    });
}

/// r-nacos has no TLS of its own.
#[tier(interop)]
fn a_nacos_server_behind_haproxy_is_reached_with_tls() {
    run_scenario("registry-tls-nacos", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let server = NacosServer::start_with_login(scenario, "ann", "secret")?;
        let port = scenario.reserve_port_pair(GRPC_PORT_OFFSET)?;
        let routes = [
            (port, server.port(), "http/1.1"),
            (port + GRPC_PORT_OFFSET, server.grpc_port(), "h2"),
        ];
        let _haproxy = start_haproxy(scenario, &certificates, &routes)?;
        let address = format!("nacos://ann:secret@127.0.0.1:{port}?{}", certificates.identity());
        Runtime::new()?.block_on(async {
            ensure_registry_works(&address).await?;
            ensure_config_center_works(&address).await?;
            let anonymous = format!("nacos://127.0.0.1:{port}");
            ensure_hint(&format!("{anonymous}?ssl-enabled=false"), "add `ssl-enabled=true`").await?;
            ensure_hint(
                &format!("{anonymous}?{}", certificates.trust()),
                "set `ssl-certificate`",
            )
            .await?;
            let plain_port = format!("nacos://{}?{}", server.address(), certificates.trust());
            ensure_hint(&plain_port, "remove `ssl-enabled=true`").await
        })
    });
}

/// Each route has the port with TLS, the port of the server, and the protocol. Clients need a certificate.
fn start_haproxy(
    scenario: &TestScenario,
    certificates: &Certificates,
    routes: &[(u16, u16, &str)],
) -> Result<ChildProcess> {
    let certificate = certificates.path("localhost/certificate.pem");
    // HAProxy looks for the key beside the certificate.
    fs::copy(certificates.path("localhost/key.pem"), format!("{certificate}.key"))?;
    let ca = certificates.path("localhost/ca.pem");
    let mut config = "defaults\n mode tcp\n timeout connect 20s\n timeout client 1m\n timeout server 1m\n".to_owned();
    for (front, back, protocol) in routes {
        let tls = format!("ssl crt {certificate} ca-file {ca} verify required alpn {protocol}");
        config += &format!("listen port-{front}\n bind 127.0.0.1:{front} {tls}\n server nacos 127.0.0.1:{back}\n");
    }
    let file = scenario.dir().join("haproxy.conf");
    fs::write(&file, config)?;
    let log = LogFile::new(scenario.dir().join("haproxy.log"));
    let mut command = Command::new("/usr/sbin/haproxy");
    command.args(["-db", "-n", "200", "-f"]).arg(file);
    let process = ChildProcess::start(command.stdout(log.open()?).stderr(log.open()?), "haproxy")?;
    for (front, ..) in routes {
        eventually(TIMEOUT, || Ok(TcpStream::connect(("127.0.0.1", *front))?))?;
    }
    Ok(process)
}
