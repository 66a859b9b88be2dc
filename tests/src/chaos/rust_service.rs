//! The SDK's example `config` in the reference deployment: behind Spring Cloud Gateway, and in front of a Spring service.

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::applications::{Launcher, WORKER_USER};
use super::cluster::{PROXY, ReferenceCluster};
use crate::clients::admin_client::PASSWORD;
use crate::host::network::{NetworkHost, ProgramOnHost};
use crate::host::paths;
use crate::host::process::LogFile;
use crate::scenario::eventually;
use crate::sdk::programs::BuiltBinary;
use crate::{InteropProcess, InteropProgram, TestScenario};

const TIMEOUT: Duration = Duration::from_secs(120);
const PORT: u16 = 8080;

/// A host with its own disk, on which the example can be started again.
struct ShopHost {
    ip: Ipv4Addr,
    host: NetworkHost,
}

impl ShopHost {
    fn join(number: u8) -> Result<ShopHost> {
        let ip = Ipv4Addr::new(10, 0, 3, number);
        Ok(ShopHost {
            host: NetworkHost::join_switch(ip)?,
            ip,
        })
    }

    fn start(&self, scenario: &TestScenario) -> Result<InteropProcess> {
        let name = format!("shop-{}", self.ip);
        let home = scenario.dir().join(&name);
        fs::create_dir_all(&home)?;
        let program = &BuiltBinary(paths::target().join("debug/examples/config"));
        let on_host = ProgramOnHost {
            host: &self.host,
            program,
        };
        let ca = scenario.dir().join("orana-cluster/ca.pem");
        let parameters = format!("check=false&ssl-enabled=true&ssl-ca={}", ca.display());
        let mut command = on_host.command(&home)?;
        command.env(
            "ORANA_REGISTRY",
            format!("orana://{WORKER_USER}:{PASSWORD}@{PROXY}:7710?{parameters}"),
        );
        let mut process = InteropProcess::start(command, &name, LogFile::new(home.with_extension("log")))?;
        process.wait_for("listening", TIMEOUT)?;
        Ok(process)
    }

    fn get(&self, path: &str) -> Result<String> {
        get(SocketAddrV4::new(self.ip, PORT), path)
    }
}

/// The body of a response with the status 200.
fn get(server: SocketAddrV4, path: &str) -> Result<String> {
    let mut stream = TcpStream::connect(server)?;
    stream.set_read_timeout(Some(Duration::from_secs(20)))?;
    write!(stream, "GET {path} HTTP/1.0\r\nHost: {server}\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").context("no response")?;
    ensure!(head.split(' ').nth(1) == Some("200"), "{path}: {response}");
    Ok(body.to_owned())
}

/// Rolls out a bad and a good value under load, and then restarts one instance while all members are down.
///
/// # Errors
/// If a request fails, or a rollout ends in another state than it should.
pub fn run(scenario: &TestScenario) -> Result<()> {
    let cluster = ReferenceCluster::start(scenario.dir())?;
    let launcher = Launcher::new(scenario, &cluster.cli)?;
    let put = |size: &str, options: &str| {
        let command = format!("config put shop.yaml --file - {options}");
        let arguments = Vec::from_iter(command.split_whitespace());
        cluster.cli.run(PROXY, &arguments, &format!("size: {size}\n"))
    };
    put("50", "")?;
    let stock = launcher.start_spring_service("stock")?;
    let hosts = [1, 2, 3, 4]
        .map(ShopHost::join)
        .into_iter()
        .collect::<Result<Vec<_>>>()?;
    let mut shops = hosts
        .iter()
        .map(|host| host.start(scenario))
        .collect::<Result<Vec<_>>>()?;
    let gateway = launcher.start_gateway("shop")?;
    let stock_port = stock.address.port().to_string();
    for host in &hosts {
        ensure!(eventually(TIMEOUT, || host.get("/stock"))? == stock_port);
    }
    ensure!(eventually(TIMEOUT, || get(gateway.address, "/size"))? == "50");

    let (gateway_address, is_done) = (gateway.address, AtomicBool::new(false));
    let requests = thread::scope(|scope| {
        let load = scope.spawn(|| {
            let mut requests = 0;
            while !is_done.load(Ordering::Relaxed) {
                let size = get(gateway_address, "/size")?;
                ensure!(matches!(&*size, "50" | "60"), "{size}");
                ensure!(get(gateway_address, "/stock")? == stock_port);
                requests += 2;
                thread::sleep(Duration::from_millis(20));
            }
            Ok(requests)
        });
        let rolled_out = (|| {
            let bad = put("5O", "--rollout --wait")
                .err()
                .context("the bad value was rolled out")?;
            ensure!(bad.to_string().contains("1 of 1 canary instances rejected"), "{bad}");
            put("60", "--rollout --bake 5s --wait")
        })();
        is_done.store(true, Ordering::Relaxed);
        rolled_out?;
        load.join().ok().context("a panic")?
    })?;
    eprintln!("{requests} requests through the gateway, none failed");

    for member in &cluster.members {
        member.daemon.kill()?;
    }
    shops[0].process().kill()?;
    shops[0] = hosts[0].start(scenario)?;
    ensure!(hosts[0].get("/size")? == "60" && hosts[0].get("/stock")? == stock_port);
    eventually(TIMEOUT, || hosts[0].get("/actuator/health/readiness"))?;

    for member in &cluster.members {
        member.daemon.start()?;
    }
    eventually(TIMEOUT, || put("70", ""))?;
    eventually(TIMEOUT, || {
        let listed = cluster.cli.run(PROXY, &["instance", "list", "shop"], "")?;
        ensure!(listed.contains(&hosts[0].ip.to_string()), "{listed}");
        ensure!(hosts[0].get("/size")? == "70");
        Ok(())
    })
}
