//! The sites, teams, services and addresses that can exist in a world.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

pub(crate) const INTERFACE: &str = "org.example.Stock";
pub(crate) const HOSTILE_USER: &str = "mallory";
/// The hostile account's namespace, and the prefix of its services and configs.
pub(crate) const SANDBOX: &str = "sandbox";
/// A namespace that only the administrator uses.
pub(crate) const VAULT: &str = "vault";
/// Marks names and data that the hostile account must never see.
pub(crate) const CLASSIFIED: &str = "classified";
/// The account that drains the instances of both teams while a hostile account is at work.
pub(crate) const DEPLOYER: &str = "classified-deployer";

/// The number is the second byte of the site's addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SiteId {
    East = 1,
    West = 2,
}

/// Each team has a namespace, and an account that is limited to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Team {
    Production,
    Development,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Service {
    Shop,
    /// Its name needs escaping in every URL.
    Pay,
    /// Has the same name as `Shop`, in the other namespace.
    DevelopmentShop,
    /// Has the same name as `Shop`, in another Nacos group.
    GroupedShop,
    /// Two groups of one Dubbo interface, which share a ZooKeeper directory.
    InterfaceGroupA,
    InterfaceGroupB,
    DubboApplication,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    NacosGrpc,
    NacosHttp,
    /// A persistent Nacos instance, which sends no heartbeats.
    NacosPersistent,
    Eureka,
    /// The `/v1` API for applications.
    Http,
    ZooKeeper,
    /// The API behind console and CLI. It only reads instances.
    Console,
}

/// One of the few addresses of a service. Processes reuse them, as pods do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Slot {
    First,
    Second,
    Ipv6,
    /// Its processes register with weight 0.
    Standby,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InstanceId {
    pub(crate) site: SiteId,
    pub(crate) service: Service,
    pub(crate) slot: Slot,
}

/// Each team has one config, `app.properties`, at each site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConfigId {
    pub(crate) site: SiteId,
    pub(crate) team: Team,
}

/// What a line of the history is about. A report shows only the lines that matter to its violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Cluster,
    Service(Service),
    Config(ConfigId),
    Lock,
}

impl SiteId {
    pub(crate) fn name(self) -> &'static str {
        match self {
            SiteId::East => "east",
            SiteId::West => "west",
        }
    }
}

impl Team {
    pub(crate) const ALL: [Team; 2] = [Team::Production, Team::Development];

    pub(crate) fn namespace(self) -> &'static str {
        match self {
            Team::Production => "public",
            Team::Development => "dev",
        }
    }

    pub(crate) fn user(self) -> &'static str {
        match self {
            Team::Production => "production",
            Team::Development => "development",
        }
    }
}

impl Service {
    pub(crate) const ALL: [Service; 7] = [
        Service::Shop,
        Service::Pay,
        Service::DevelopmentShop,
        Service::GroupedShop,
        Service::InterfaceGroupA,
        Service::InterfaceGroupB,
        Service::DubboApplication,
    ];

    /// Its name for applications. For a Dubbo interface, that is the name in Nacos.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Service::Shop | Service::DevelopmentShop | Service::GroupedShop => "shop",
            Service::Pay => "pay+ment&co=1%41;a.b",
            Service::InterfaceGroupA => "providers:org.example.Stock:1.0:a",
            Service::InterfaceGroupB => "providers:org.example.Stock:1.0:b",
            Service::DubboApplication => "warehouse",
        }
    }

    /// The account that sees no other service, if Eureka clients can poll for this one.
    pub(crate) fn scoped_user(self) -> Option<&'static str> {
        match self {
            Service::Shop => Some("shop"),
            Service::Pay => Some("pay"),
            _ => None,
        }
    }

    pub(crate) fn console_name(self) -> String {
        match self.dubbo_group() {
            Some(group) => format!("{group}/{INTERFACE}:1.0"),
            None if self.is_dubbo() => self.name().to_owned(),
            None => format!("{}@{}@{}", self.name(), self.nacos_group(), self.team().namespace()),
        }
    }

    pub(crate) fn nacos_group(self) -> &'static str {
        match self {
            Service::GroupedShop => "outlet",
            _ => "DEFAULT_GROUP",
        }
    }

    pub(crate) fn team(self) -> Team {
        match self {
            Service::DevelopmentShop => Team::Development,
            _ => Team::Production,
        }
    }

    /// `None` unless it is a Dubbo interface.
    pub(crate) fn dubbo_group(self) -> Option<&'static str> {
        match self {
            Service::InterfaceGroupA => Some("a"),
            Service::InterfaceGroupB => Some("b"),
            _ => None,
        }
    }

    pub(crate) fn is_dubbo(self) -> bool {
        self == Service::DubboApplication || self.dubbo_group().is_some()
    }

    /// The protocols through which applications can discover it.
    pub(crate) fn protocols(self) -> &'static [Protocol] {
        use Protocol::{Eureka, Http, NacosGrpc, NacosHttp, ZooKeeper};
        match self {
            Service::Shop | Service::Pay => &[NacosGrpc, NacosHttp, Eureka, Http, ZooKeeper],
            Service::DevelopmentShop | Service::GroupedShop => &[NacosGrpc, NacosHttp],
            _ => &[NacosGrpc, NacosHttp, ZooKeeper],
        }
    }

    pub(crate) fn slots(self) -> &'static [Slot] {
        if self.is_dubbo() {
            &[Slot::First, Slot::Second, Slot::Ipv6]
        } else {
            &[Slot::First, Slot::Second, Slot::Ipv6, Slot::Standby]
        }
    }
}

impl InstanceId {
    /// No two instances have the same address.
    pub(crate) fn address(self) -> SocketAddr {
        let number = 10 * (self.service as u8 + 1) + self.slot as u8;
        let ip: IpAddr = match self.slot {
            Slot::Ipv6 => Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, self.site as u16, number.into()).into(),
            _ => Ipv4Addr::new(10, self.site as u8, 1, number).into(),
        };
        SocketAddr::new(ip, 8080)
    }

    /// Whether its processes register with a weight above 0.
    pub(crate) fn has_weight(self) -> bool {
        self.slot != Slot::Standby
    }
}

impl fmt::Display for InstanceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address().fmt(f)
    }
}
