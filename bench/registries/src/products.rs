//! The measured products: how they are started on loopback, their URL for each client, and the Java
//! client.

use std::cell::Cell;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;

use anyhow::{Context, Result};
use orana_tests::eureka::EurekaServer;
use orana_tests::nacos_server::{self, NacosServer};
use orana_tests::program::JavaProgram;
use orana_tests::redis::RedisProcess;
use orana_tests::test_server::{self, ServerSetup, TestServer};
use orana_tests::{TestScenario, ports};

use crate::BenchmarkSettings;
use crate::traffic::TrafficCounter;

/// A product and the way it is measured.
pub(crate) struct Product {
    pub(crate) scheme: &'static str,
    pub(crate) about: &'static str,
    /// Dubbo's client, or another Java client if Dubbo has none.
    pub(crate) java: Option<JavaProgram>,
    /// Whether the product is a multicast group without a server. It needs its own network namespace.
    pub(crate) is_multicast: bool,
    /// Whether changes are polled or reported at intervals of about a second. Fewer changes are measured
    /// then.
    pub(crate) is_polled: bool,
    /// Remarks for the reader of the results.
    pub(crate) remarks: &'static [&'static str],
    /// Starts the product with this data directory.
    pub(crate) start: fn(&Path) -> Result<Box<dyn ProductServer>>,
}

/// A running product. Dropping it stops the product.
pub(crate) trait ProductServer {
    /// The port on 127.0.0.1.
    fn port(&self) -> u16;
    /// The registry URL for a client, with `{port}` in place of the port.
    fn url_template(&self, client: &str) -> String;

    /// The registry URL for a client.
    fn url(&self, client: &str, port: u16) -> String {
        self.url_template(client).replace("{port}", &port.to_string())
    }

    /// The registry URL for programs of one client that need not see the other client.
    fn url_for_one_client(&self, client: &str) -> String {
        self.url(client, self.port())
    }

    /// Opens a port that forwards to the product and counts the traffic.
    fn counted_port(&self, counter: &TrafficCounter) -> Result<u16> {
        counter.open(0, self.port())
    }
}

impl Product {
    /// Number of warm-up changes and of measured changes.
    pub(crate) fn turns(&self, settings: &BenchmarkSettings) -> (u16, u16) {
        if self.is_polled {
            (1, (settings.changes / 20).max(1))
        } else {
            (settings.warm, settings.changes)
        }
    }

    /// Number of subscribers of one service. With multicast, the traffic does not depend on it.
    pub(crate) fn subscribers(&self, settings: &BenchmarkSettings) -> usize {
        if self.is_multicast {
            (settings.subscribers / 10).max(1)
        } else {
            settings.subscribers
        }
    }
}

const DUBBO_33: JavaProgram = JavaProgram {
    project: "dubbo33",
    main: "org.example.peer.RegistryPeer",
    with_sources_of: &[],
};

const DUBBO_27: JavaProgram = JavaProgram {
    project: "dubbo27",
    main: "org.example.peer.RegistryPeer",
    with_sources_of: &["dubbo33"],
};

/// All measured products.
pub(crate) const PRODUCTS: &[Product] = &[
    Product {
        scheme: "zookeeper",
        about: "Apache ZooKeeper 3.8, Dubbo Java 3.3.6",
        java: Some(DUBBO_33),
        is_multicast: false,
        is_polled: false,
        remarks: &[],
        start: |home| zookeeper(test_server::ServerProduct::Zookeeper, home),
    },
    Product {
        scheme: "orana",
        about: "`orana server` over the ZooKeeper protocol, Dubbo Java 3.3.6",
        java: Some(DUBBO_33),
        is_multicast: false,
        is_polled: false,
        remarks: &[],
        start: |home| zookeeper(test_server::ServerProduct::Orana, home),
    },
    Product {
        scheme: "redis",
        about: "redis-server of Debian, Dubbo Java 2.7.23 with Jedis 3",
        java: Some(DUBBO_27),
        is_multicast: false,
        is_polled: false,
        remarks: &[],
        start: |_| redis(),
    },
    Product {
        scheme: "nacos",
        about: "r-nacos 0.8.8, Dubbo Java 3.3.6 with nacos-client 2.5.1",
        java: Some(DUBBO_33),
        is_multicast: false,
        is_polled: true,
        remarks: &[],
        start: |_| nacos(),
    },
    Product {
        scheme: "dubbo",
        about: "`orana server --dubbo`, Dubbo Java 2.7.23",
        java: Some(DUBBO_27),
        is_multicast: false,
        is_polled: false,
        remarks: &[],
        start: simple,
    },
    Product {
        scheme: "eureka",
        about: "Eureka server and DiscoveryClient of Spring Cloud 2025.0.0",
        java: Some(JavaProgram {
            project: "eurekaclient",
            main: "org.orana.interop.EurekaRegistryPeer",
            with_sources_of: &[],
        }),
        is_multicast: false,
        is_polled: true,
        remarks: &[
            "Dubbo has no Eureka client: `java` is Netflix' DiscoveryClient as configured by Spring Cloud",
            "a DiscoveryClient registers only its own process, so `java` registers with the HTTP client of DiscoveryClient",
            "both clients poll every second (default: 30 s), which causes most of the delay; the response cache of the server is off",
            "bytes and bursts per change include the polling of all subscribers until all have the change, about a second",
        ],
        start: |_| eureka(),
    },
    Product {
        scheme: "multicast",
        about: "a multicast group on loopback in its own network namespace, Dubbo Java 3.3.6",
        java: Some(DUBBO_33),
        is_multicast: true,
        is_polled: false,
        remarks: &[
            "there are no connections to count: each change is sent once to all members of the group",
            "only a tenth of the subscribers: with 100 Dubbo members on one host, some never receive all 500 providers",
            "Orana sends each change four times within 5 s, because datagrams can be lost; Dubbo sends it once, so there is no goal",
        ],
        start: |_| Ok(Box::new(MulticastGroup::default())),
    },
];

struct ZooKeeperProduct {
    subject: TestServer,
    _ports: [ports::PortClaim; 2],
}

fn zookeeper(product: test_server::ServerProduct, home: &Path) -> Result<Box<dyn ProductServer>> {
    let ports = [ports::claim()?, ports::claim()?];
    let [port, admin] = &ports;
    let setup = ServerSetup::new(product).port(port.number());
    let subject = TestServer::start(setup, admin.number(), home).context("cannot start the server")?;
    Ok(Box::new(ZooKeeperProduct { subject, _ports: ports }))
}

impl ProductServer for ZooKeeperProduct {
    fn port(&self) -> u16 {
        self.subject.port()
    }

    fn url_template(&self, _: &str) -> String {
        "zookeeper://127.0.0.1:{port}?timeout=60000&session=40000".to_owned()
    }
}

struct RedisProduct {
    _redis: RedisProcess,
    port: u16,
    _scenario: TestScenario,
}

fn redis() -> Result<Box<dyn ProductServer>> {
    let scenario = TestScenario::start("bench-redis", 0)?;
    let redis = RedisProcess::start(&scenario, "redis")?;
    let port = redis.address().rsplit_once(':').context("a port")?.1.parse()?;
    Ok(Box::new(RedisProduct {
        _redis: redis,
        port,
        _scenario: scenario,
    }))
}

impl ProductServer for RedisProduct {
    fn port(&self) -> u16 {
        self.port
    }

    /// Dubbo needs one connection per watched service; its default maximum is eight.
    fn url_template(&self, client: &str) -> String {
        let own = if client == "java" { "&max.total=100" } else { "" };
        format!("redis://127.0.0.1:{{port}}?timeout=60000{own}")
    }
}

struct NacosProduct {
    rnacos: NacosServer,
    scenario: TestScenario,
}

fn nacos() -> Result<Box<dyn ProductServer>> {
    let scenario = TestScenario::start("bench-nacos", 0)?;
    Ok(Box::new(NacosProduct {
        rnacos: NacosServer::start_product(&scenario, nacos_server::NacosProduct::Rnacos)?,
        scenario,
    }))
}

impl ProductServer for NacosProduct {
    fn port(&self) -> u16 {
        self.rnacos.port()
    }

    fn url_template(&self, _: &str) -> String {
        "nacos://127.0.0.1:{port}?timeout=60000".to_owned()
    }

    /// Clients derive the gRPC port from the HTTP port, so both ports must have the same distance.
    fn counted_port(&self, counter: &TrafficCounter) -> Result<u16> {
        let port = self
            .scenario
            .reserve_port_pair(self.rnacos.grpc_port() - self.rnacos.port())?;
        counter.open(port, self.rnacos.port())?;
        counter.open(
            port + self.rnacos.grpc_port() - self.rnacos.port(),
            self.rnacos.grpc_port(),
        )?;
        Ok(port)
    }
}

struct DubboRegistryProduct {
    _subject: TestServer,
    dubbo: ports::PortClaim,
    _ports: [ports::PortClaim; 2],
}

fn simple(home: &Path) -> Result<Box<dyn ProductServer>> {
    let ports = [ports::claim()?, ports::claim()?];
    let dubbo = ports::claim()?;
    let [port, admin] = &ports;
    let address = format!("127.0.0.1:{}", dubbo.number());
    let setup = ServerSetup::new(test_server::ServerProduct::Orana)
        .port(port.number())
        .setting(test_server::ServerProduct::Orana, "dubbo", &address);
    Ok(Box::new(DubboRegistryProduct {
        _subject: TestServer::start(setup, admin.number(), home).context("cannot start the server")?,
        dubbo,
        _ports: ports,
    }))
}

impl ProductServer for DubboRegistryProduct {
    fn port(&self) -> u16 {
        self.dubbo.number()
    }

    fn url_template(&self, _: &str) -> String {
        "dubbo://127.0.0.1:{port}?timeout=60000".to_owned()
    }
}

struct EurekaProduct {
    server: EurekaServer,
    _scenario: TestScenario,
}

fn eureka() -> Result<Box<dyn ProductServer>> {
    let scenario = TestScenario::start("bench-eureka", 0)?;
    Ok(Box::new(EurekaProduct {
        server: EurekaServer::launch(&scenario, &[])?,
        _scenario: scenario,
    }))
}

impl ProductServer for EurekaProduct {
    fn port(&self) -> u16 {
        self.server.port()
    }

    fn url_template(&self, client: &str) -> String {
        match client {
            "java" => "http://127.0.0.1:{port}/eureka/".to_owned(),
            _ => "eureka://127.0.0.1:{port}?registry-fetch-interval=1000&timeout=60000".to_owned(),
        }
    }
}

/// The address of the multicast group.
const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(224, 5, 6, 7), 1234);

/// Part of the URLs of the changed providers only. The other providers have different hosts, and
/// consumers have no port.
const CHANGED_PROVIDERS: &str = "//127.0.0.1:";

/// The multicast group. It consists only of its members.
#[derive(Default)]
struct MulticastGroup {
    members: Cell<u16>,
}

impl ProductServer for MulticastGroup {
    fn port(&self) -> u16 {
        0
    }

    /// For Java, the port distinguishes the members in one process, because Dubbo has one registry per
    /// address unless the groups differ. For Orana, `clean=false` disables the connection attempts to
    /// registered addresses, where no provider listens.
    fn url_template(&self, client: &str) -> String {
        match client {
            "java" => format!("multicast://{GROUP}?group=member{{port}}"),
            _ => format!("multicast://{GROUP}?clean=false"),
        }
    }

    /// With the same port, the members of each client would also process the datagrams of the other
    /// client.
    fn url_for_one_client(&self, client: &str) -> String {
        let port = GROUP.port() + u16::from(client == "java");
        let own = format!("{}:{port}", GROUP.ip());
        self.url(client, 0).replace(&GROUP.to_string(), &own)
    }

    /// There are no connections. The datagrams of the group are counted instead.
    fn counted_port(&self, counter: &TrafficCounter) -> Result<u16> {
        let members = self.members.get();
        if members == 0 {
            counter.count_datagrams(GROUP, CHANGED_PROVIDERS)?;
        }
        self.members.set(members + 1);
        Ok(members + 1)
    }
}
