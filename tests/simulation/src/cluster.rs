//! The servers of a world: sites, their members and their load balancers.

pub(crate) mod api_server;
pub(crate) mod balancer;
pub(crate) mod member;
pub(crate) mod setup;

use std::cell::{Cell, RefCell};
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use self::balancer::Balancer;
use self::member::Member;
use crate::clients::api::ConsoleClient;
use crate::clients::route::Route;
use crate::model::names::{SiteId, Team};
use crate::os::host::Host;
use crate::os::random::{one_in, pick, sample};
use crate::plan::Plan;

/// Of every account.
pub(crate) const PASSWORD: &str = "simulated-password";
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Port {
    ZooKeeper = 2181,
    Api = 7710,
    Peer = 7711,
    Eureka = 8761,
    Nacos = 8848,
    NacosGrpc = 9848,
}

/// Its members are `10.SITE.0.*`, its instances `10.SITE.1.*`, and its clients connect from `10.SITE.2.*` onward.
pub(crate) struct Site {
    pub(crate) id: SiteId,
    pub(crate) plan: Rc<Plan>,
    pub(crate) members: Vec<Rc<Member>>,
    pub(crate) balancer: Option<Balancer>,
    pub(crate) client_hosts: RefCell<Vec<Ipv4Addr>>,
    /// A second loss could destroy the last copy of an acknowledged write.
    pub(crate) has_lost_data: Cell<bool>,
}

impl Port {
    pub(crate) fn at(self, host: Ipv4Addr) -> SocketAddr {
        SocketAddr::from((host, self as u16))
    }
}

impl Site {
    pub(crate) fn start(id: SiteId, member_count: u8, plan: &Rc<Plan>) -> Rc<Site> {
        let hosts: Vec<_> = (1..=member_count)
            .map(|number| Ipv4Addr::new(10, id as u8, 0, number))
            .collect();
        let members: Vec<_> = hosts.iter().map(|ip| Member::new(*ip, id, &hosts, plan)).collect();
        members.iter().for_each(|member| member.start());
        Rc::new(Site {
            id,
            plan: plan.clone(),
            members,
            balancer: plan.has_balancer.then(|| Balancer::new(id, hosts)),
            client_hosts: RefCell::default(),
            has_lost_data: Cell::new(false),
        })
    }

    pub(crate) fn member_hosts(&self) -> Vec<Ipv4Addr> {
        self.members.iter().map(|member| member.host.ip).collect()
    }

    pub(crate) fn has_balancer(&self) -> bool {
        self.balancer.is_some()
    }

    /// The addresses that clients are configured with, in random order.
    pub(crate) fn entry_points(&self) -> Vec<Ipv4Addr> {
        match self.balancer {
            Some(_) => vec![balancer::address(self.id)],
            None => sample(&self.member_hosts(), u64::MAX),
        }
    }

    pub(crate) fn new_client_host(&self) -> Rc<Host> {
        let mut hosts = self.client_hosts.borrow_mut();
        let ip = Ipv4Addr::from_bits(Ipv4Addr::new(10, self.id as u8, 2, 1).to_bits() + hosts.len() as u32);
        hosts.push(ip);
        Host::new(ip)
    }

    pub(crate) fn application_route(&self, team: Team) -> Route {
        let is_pinned = self.plan.has_pinned_clients && one_in(2);
        Route {
            servers: if is_pinned {
                vec![pick(&self.member_hosts())]
            } else {
                self.entry_points()
            },
            user: self.plan.has_auth.then(|| team.user()),
            team,
        }
    }

    pub(crate) fn operator_route(&self, team: Team) -> Route {
        Route {
            servers: self.entry_points(),
            user: Some("admin"),
            team,
        }
    }

    pub(crate) fn console(&self, team: Team) -> ConsoleClient {
        ConsoleClient::new(self.operator_route(team))
    }
}
