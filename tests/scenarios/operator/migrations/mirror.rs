//! The steps of `orana migration`. A second Orana plays Nacos.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_core::ServiceUrl;
use orana_discovery::discovery::{PlainServices, ServiceInstance};
use orana_tests::clients::http;
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use orana_wire::nacos::content_md5;
use tokio::runtime::Runtime;

use super::nacos::{MAPPING, RULE, SETTINGS};
use super::nacos3_gateway::{Nacos3Gateway, Traffic};
use super::{CHANGE_TIMEOUT, MigrationServer, PASSWORD};

const CART: &str = "serviceName=cart";
const NAMESPACE_LIST: &str = "/nacos/v3/admin/core/namespace/list";
/// Lets an instance outlast the test without heartbeats.
pub(super) const LONG_LEASE: &str =
    "metadata=preserved.ip.delete.timeout%3D900000,preserved.heart.beat.timeout%3D900000";

impl MigrationServer {
    fn mirror(&self, nacos: &MigrationServer) -> Result<()> {
        self.run(&format!("migration start --from 127.0.0.1:{}", nacos.nacos_port))?
            .expect(0, &["stage: one-way"])
    }

    fn change_cart(&self, method: &str, port: u16) -> Result<()> {
        let path = format!("v1/ns/instance?{CART}&ip=127.0.0.1&port={port}&{LONG_LEASE}");
        self.nacos(method, &path).map(drop)
    }

    fn wait_for_carts(&self, expected: &[u64]) -> Result<()> {
        eventually(CHANGE_TIMEOUT, || {
            let list = self.instances(CART)?;
            let mut ports = Vec::from_iter(
                list.as_array()
                    .into_iter()
                    .flatten()
                    .flat_map(|one| one["port"].as_u64()),
            );
            ports.sort_unstable();
            ensure!(ports == expected, "{list}");
            Ok(())
        })
    }

    fn wait_for_status(&self, text: &str) -> Result<()> {
        eventually(CHANGE_TIMEOUT, || self.run("migration")?.expect(0, &[text]))
    }
}

#[tier(basic)]
fn a_one_way_mirror_follows_nacos_and_writes_nothing_to_it() {
    run_scenario("mirror-one-way", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        nacos.fill()?;
        nacos.change_cart("POST", 1)?;
        let orana = MigrationServer::start(scenario, &[])?;
        let check = format!("migration check --from 127.0.0.1:{}", nacos.nacos_port);
        orana
            .run(&check)?
            .expect(0, &["2 namespaces, 124 configs, 2 services"])?;
        ensure!(orana.text(RULE).is_err(), "the check has copied");

        orana.mirror(&nacos)?;
        eventually(CHANGE_TIMEOUT, || nacos.ensure_equal(&orana, &[]))?;
        nacos.publish(RULE, "far")?;
        eventually(CHANGE_TIMEOUT, || nacos.ensure_equal(&orana, &[]))?;
        nacos.change_cart("POST", 2)?;
        nacos.change_cart("DELETE", 1)?;
        orana.wait_for_carts(&[2])?;

        let refusal = orana.publish(SETTINGS, "mine").err().map(|error| error.to_string());
        ensure!(
            refusal.as_ref().is_some_and(|text| text.contains("Nacos")),
            "{refusal:?}"
        );
        // A Dubbo application on trial writes both of these.
        orana.publish(MAPPING, "shop,trial")?;
        orana.change_cart("POST", 3)?;
        orana.wait_for_status("only consumers on Orana call 127.0.0.1:3")?;
        ensure!(nacos.text(SETTINGS)? == "second" && nacos.text(MAPPING)? == "shop");
        nacos.wait_for_carts(&[2])?;
        orana.run("migration move 1%")?.expect(1, &["two-way"])?;

        orana
            .run("migration cleanup --yes")?
            .expect(0, &["there is no migration"])?;
        orana.wait_for_carts(&[3])?;
        orana.publish(SETTINGS, "mine")
    });
}

#[tier(basic)]
fn a_two_way_mirror_forwards_writes_until_it_is_finished() {
    run_scenario("mirror-two-way", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        nacos.fill()?;
        nacos.change_cart("POST", 1)?;
        let orana = MigrationServer::start(scenario, &[])?;
        orana.mirror(&nacos)?;
        orana.run("migration two-way")?.expect(1, &["--yes"])?;
        orana.run("migration two-way --yes")?.expect(0, &["stage: two-way"])?;

        orana.change_cart("POST", 2)?;
        nacos.wait_for_carts(&[1, 2])?;
        orana.wait_for_carts(&[1, 2])?;
        orana
            .run("migration check")?
            .expect(0, &["registered by Orana", "127.0.0.1:2"])?;
        orana.change_cart("DELETE", 2)?;
        nacos.wait_for_carts(&[1])?;
        orana.wait_for_carts(&[1])?;

        nacos.publish(RULE, "far")?;
        ensure!(orana.text(RULE)? == "far", "Orana has served an older version");
        orana.publish(SETTINGS, "third")?;
        ensure!(nacos.text(SETTINGS)? == "third" && orana.text(SETTINGS)? == "third");
        for (replaced, expected) in [("second", "third"), ("third", "fourth")] {
            let header = format!("casMd5: {}\r\n", content_md5(replaced.as_bytes()));
            let path = format!("/nacos/v1/cs/configs?{SETTINGS}&content=fourth");
            http::request(orana.nacos_port, "POST", &path, &header, "")?;
            ensure!(
                nacos.text(SETTINGS)? == expected,
                "after a write in place of `{replaced}`"
            );
        }

        orana.change_cart("POST", 3)?;
        nacos.wait_for_carts(&[1, 3])?;
        orana
            .run("migration finish --yes --force")?
            .expect(0, &["stage: finished"])?;
        orana.publish(SETTINGS, "fifth")?;
        ensure!(nacos.text(SETTINGS)? == "fourth" && orana.text(SETTINGS)? == "fifth");
        orana.run("migration cleanup --yes")?.expect(0, &[])?;
        nacos.wait_for_carts(&[1])?;
        orana.wait_for_carts(&[3])?;
        orana.publish(SETTINGS, "fourth")?;
        ensure!(orana.instances(super::nacos::DATABASE)?[0]["clusterName"] == "west");
        Ok(())
    });
}

#[tier(basic)]
fn a_rollback_sends_a_client_to_nacos_although_that_rejects_its_token() {
    run_scenario("mirror-rollback", 0, |scenario| {
        let nacos = MigrationServer::start_with_administrator(scenario, &[])?;
        let orana = MigrationServer::start_with_administrator(scenario, &[])?;
        let migrate = |arguments: &str| orana.run(&format!("migration {arguments} --user admin"));
        let old = nacos.nacos_port;
        // No node listens on port 1.
        let start = format!("start --from 127.0.0.1:1,127.0.0.1:{old} --nacos-user admin --nacos-password {PASSWORD}");
        migrate(&start)?.expect(0, &[])?;
        migrate("two-way --yes")?.expect(0, &[])?;
        let runtime = Runtime::new()?;
        let balancer = TcpProxy::new(orana.nacos_port)?;
        let registry = format!("nacos://admin:{PASSWORD}@{}?grpc-port-offset=0", balancer.address());
        let (registries, instance) = (
            [ServiceUrl::parse(&registry)?],
            ServiceInstance::new("cart", "127.0.0.1", 1),
        );
        let _registration =
            runtime.block_on(async { PlainServices::default().register(&registries, &instance).await })?;
        let wait_for = |text| eventually(CHANGE_TIMEOUT, || migrate("status")?.expect(0, &[text]));
        wait_for("0 instances are on Nacos, and 1 on Orana")?;

        balancer.point_at(old);
        migrate("rollback")?.expect(0, &["stage: one-way"])?;

        wait_for("1 instances are on Nacos, and 0 on Orana")
    });
}

#[tier(basic)]
fn a_client_that_loses_its_connection_returns_without_a_login() {
    run_scenario("nacos-kept-token", 0, |scenario| {
        let nacos = MigrationServer::start_with_administrator(scenario, &[])?;
        let (logins, grpc) = (TcpProxy::new(nacos.nacos_port)?, TcpProxy::new(nacos.nacos_port)?);
        let offset = i32::from(grpc.address().port()) - i32::from(logins.address().port());
        let registry = format!(
            "nacos://admin:{PASSWORD}@{}?grpc-port-offset={offset}",
            logins.address()
        );
        let (runtime, registries) = (Runtime::new()?, [ServiceUrl::parse(&registry)?]);
        let carts = runtime.block_on(async { PlainServices::default().watch(&registries, "cart").await })?;

        logins.cut();
        grpc.cut();
        nacos.change_cart("POST", 1)?;
        grpc.restore();

        eventually(CHANGE_TIMEOUT, || {
            ensure!(
                carts.borrow().instances.len() == 1,
                "the client has not subscribed again"
            );
            Ok(())
        })
    });
}

#[tier(basic)]
fn a_failed_read_of_any_path_is_not_taken_for_an_empty_answer() {
    run_scenario("mirror-errors", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        nacos.change_cart("POST", 1)?;
        nacos.nacos("PUT", &format!("v1/ns/service?{CART}&protectThreshold=0.25"))?;
        nacos.publish(RULE, "near")?;
        let gateway = Nacos3Gateway::start(nacos.nacos_port)?;
        let orana = MigrationServer::start(scenario, &[])?;
        let start = format!(
            "migration start --from {} --nacos-user nacos --nacos-password",
            gateway.address
        );
        orana
            .run(&format!("{start} guess"))?
            .expect(1, &["rejects the username or password"])?;
        orana.run(&format!("{start} secret"))?.expect(0, &[])?;
        let ensure_copied = || {
            let service = orana.nacos("GET", &format!("v1/ns/service?{CART}"))?;
            ensure!(service.contains("0.25") && orana.instances(CART)?[0]["port"] == 1 && orana.text(RULE)? == "near");
            Ok(())
        };
        eventually(CHANGE_TIMEOUT, ensure_copied)?;

        let traffic = || gateway.traffic.lock().unwrap();
        let wait_for_requests = |path: &str, count: usize| {
            eventually(CHANGE_TIMEOUT, || {
                ensure!(traffic().requests.get(path) >= Some(&count), "no request for {path}");
                Ok(())
            })
        };
        traffic().requests.clear();
        wait_for_requests(NAMESPACE_LIST, 5)?;
        let polled = std::mem::take(&mut traffic().requests).into_keys();
        let mut polled = Vec::from_iter(polled.filter(|path| path.contains("/ns/") || path.contains("/cs/")));
        ensure!(polled.len() >= 4, "{polled:?}");
        // This failure ends the link, after which nothing is removed for a while.
        polled.push(NAMESPACE_LIST.to_owned());
        for path in polled {
            *traffic() = Traffic {
                failing_path: Some(path.clone()),
                ..Traffic::default()
            };
            wait_for_requests(&path, 1)?;
            std::thread::sleep(Duration::from_secs(1));
            ensure_copied().with_context(|| format!("{path} has failed"))?;
        }
        orana.wait_for_status("error: ")?;
        nacos.change_cart("POST", 2)?;
        traffic().failing_path = None;
        orana.wait_for_carts(&[1, 2])
    });
}

#[tier(interop)]
fn configs_and_persistent_instances_outlive_a_nacos_that_hangs_and_then_is_gone() {
    run_scenario("mirror-outage", 0, |scenario| {
        let mut nacos = MigrationServer::start(scenario, &[])?;
        nacos.fill()?;
        let mut orana = MigrationServer::start(scenario, &[])?;
        orana.mirror(&nacos)?;
        orana.run("migration two-way --yes")?.expect(0, &[])?;

        nacos.server.process()?.pause()?;
        ensure!(orana.text(RULE)? == "near");
        nacos.server.kill()?;
        orana.server.kill()?;
        orana.server.restart()?;

        for step in ["finish", "cleanup"] {
            orana.run(&format!("migration {step} --yes --force"))?.expect(0, &[])?;
        }
        let database = &orana.instances(super::nacos::DATABASE)?[0];
        ensure!(
            database["ephemeral"] == false && database["weight"] == 2.0,
            "{database}"
        );
        Ok(())
    });
}

#[tier(basic)]
fn a_drain_is_unverified_while_nacos_has_subscribers() {
    run_scenario("mirror-drain", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        let orana = MigrationServer::start(scenario, &[])?;
        orana.mirror(&nacos)?;
        orana.run("migration two-way --yes")?.expect(0, &[])?;
        orana.change_cart("POST", 1)?;
        orana.change_cart("POST", 2)?;
        nacos.wait_for_carts(&[1, 2])?;
        let runtime = Runtime::new()?;
        let registries = [ServiceUrl::parse(&format!("nacos://127.0.0.1:{}", nacos.nacos_port))?];
        let subscriber = runtime.block_on(async { PlainServices::default().watch(&registries, "cart").await })?;

        let drain = || orana.run("drain 127.0.0.1:1 --force --wait");
        drain()?.expect(0, &["unverified: consumers on Nacos"])?;
        nacos.wait_for_carts(&[2])?;
        drop((subscriber, runtime));
        eventually(CHANGE_TIMEOUT, || drain()?.expect(0, &["safe"]))
    });
}

#[tier(basic)]
fn a_nacos_with_tls_is_mirrored_with_its_ca() {
    run_scenario("mirror-tls", 0, |scenario| {
        let orana = MigrationServer::start(scenario, &[])?;
        let out = scenario.dir().join("certificates").display().to_string();
        let create = format!("certificate create --for 127.0.0.1 --out {out}");
        orana.run(&create)?.expect(0, &[])?;
        let settings = [("certificates", &*format!("{out}/127.0.0.1")), ("http-tls", "optional")];
        let nacos = MigrationServer::start(scenario, &settings)?;
        nacos.change_cart("POST", 1)?;

        let start = format!("migration start --from https://127.0.0.1:{}", nacos.nacos_port);
        orana.run(&start)?.expect(1, &["certificate"])?;
        orana
            .run(&format!("{start} --nacos-ca {out}/127.0.0.1/ca.pem"))?
            .expect(0, &[])?;
        orana.run("migration two-way --yes")?.expect(0, &[])?;
        orana.change_cart("POST", 2)?;
        orana.wait_for_carts(&[1, 2])?;
        nacos.wait_for_carts(&[1, 2])
    });
}

#[tier(basic)]
fn a_cluster_refuses_to_mirror_itself() {
    run_scenario("mirror-itself", 0, |scenario| {
        let orana = MigrationServer::start(scenario, &[])?;
        orana
            .run(&format!("migration start --from localhost:{}", orana.nacos_port))?
            .expect(1, &["leads to this cluster"])
    });
}
