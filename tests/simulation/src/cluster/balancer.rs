//! A TCP load balancer like HAProxy: picks a random ready member for each connection, and sends the PROXY header.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use tokio::io::{AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::Port;
use crate::clients::http::HttpClient;
use crate::clients::route::Route;
use crate::model::names::{SiteId, Team};
use crate::os::host::Host;
use crate::os::process::Process;
use crate::os::random::sample;

pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) struct Balancer {
    host: Rc<Host>,
    members: Vec<Ipv4Addr>,
    process: RefCell<Option<Process>>,
}

struct Backend {
    member: Ipv4Addr,
    is_ready: Cell<bool>,
}

thread_local! {
    /// The member behind the latest connection of each client to each frontend.
    static ASSIGNMENTS: RefCell<BTreeMap<(IpAddr, SocketAddr), Ipv4Addr>> = RefCell::default();
}

pub(crate) fn address(site: SiteId) -> Ipv4Addr {
    Ipv4Addr::new(10, site as u8, 0, 100)
}

/// Tells the history which member a client talks to. `None` if `frontend` is not a balancer.
pub(crate) fn backend_of(client: Ipv4Addr, frontend: SocketAddr) -> Option<Ipv4Addr> {
    ASSIGNMENTS.with_borrow(|assignments| assignments.get(&(client.into(), frontend)).copied())
}

impl Balancer {
    pub(super) fn new(site: SiteId, members: Vec<Ipv4Addr>) -> Balancer {
        Balancer {
            host: Host::new(address(site)),
            members,
            process: RefCell::default(),
        }
    }

    /// Does nothing if it is running.
    pub(crate) fn start(&self) {
        self.process
            .borrow_mut()
            .get_or_insert_with(|| Process::start(&self.host, run(self.host.ip, self.members.clone())));
    }

    pub(crate) fn kill(&self) {
        self.process.take();
    }
}

async fn run(ip: Ipv4Addr, members: Vec<Ipv4Addr>) {
    let backends: Vec<_> = members
        .into_iter()
        .map(|member| {
            Rc::new(Backend {
                member,
                is_ready: Cell::new(true),
            })
        })
        .collect();
    let mut tasks = JoinSet::new();
    for backend in &backends {
        tasks.spawn_local(check_health(backend.clone()));
    }
    for port in [Port::ZooKeeper, Port::Api, Port::Eureka, Port::Nacos, Port::NacosGrpc] {
        tasks.spawn_local(accept(port.at(ip), backends.clone()));
    }
    tasks.join_all().await;
}

async fn check_health(backend: Rc<Backend>) {
    let route = Route {
        servers: vec![backend.member],
        user: None,
        team: Team::Production,
    };
    let mut http = HttpClient::new(route, Port::Api);
    loop {
        backend.is_ready.set(http.call("GET", "/health/ready").await.is_ok());
        sleep(CHECK_INTERVAL).await;
    }
}

async fn accept(frontend: SocketAddr, backends: Vec<Rc<Backend>>) {
    let listener = TcpListener::bind(frontend).await.expect("a free port");
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        let ready: Vec<_> = backends
            .iter()
            .filter(|backend| backend.is_ready.get())
            .map(|backend| backend.member)
            .collect();
        connections.spawn_local(forward(client, sample(&ready, 2)));
    }
}

/// Connects the client to the first candidate that accepts.
async fn forward(mut client: TcpStream, candidates: Vec<Ipv4Addr>) -> std::io::Result<()> {
    let (source, frontend) = (client.peer_addr()?, client.local_addr()?);
    for member in candidates {
        let Ok(Ok(mut server)) = timeout(CONNECT_TIMEOUT, TcpStream::connect((member, frontend.port()))).await else {
            continue;
        };
        ASSIGNMENTS.with_borrow_mut(|assignments| assignments.insert((source.ip(), frontend), member));
        let header = format!(
            "PROXY TCP4 {} {} {} {}\r\n",
            source.ip(),
            frontend.ip(),
            source.port(),
            frontend.port()
        );
        server.write_all(header.as_bytes()).await?;
        return copy_bidirectional(&mut client, &mut server).await.map(drop);
    }
    Ok(())
}
