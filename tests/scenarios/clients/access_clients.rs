//! Unmodified clients of ZooKeeper, Nacos and Eureka log in as users of the server.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::dubbo::{DubboApplication, DubboRelease};
use orana_tests::frontends::FrontendCluster;
use orana_tests::nacos_sdk::{GO, JAVA_1, JAVA_2, JAVA_3, NacosSdk};
use orana_tests::scenario::eventually;
use orana_tests::{JavaProgram, PeerProgram, PythonProgram, TestScenario, program, run_scenario, tier};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts a server with the user `ann`, which has a hash for SASL.
fn start(scenario: &TestScenario) -> Result<(FrontendCluster, AdminClient)> {
    let mut cluster = FrontendCluster::start(scenario, 1, &[("anonymous", "none")])?;
    let (api, data) = (
        AdminClient::new(cluster.ports[0].http),
        cluster.members.server(0).data(),
    );
    let root = eventually(TIMEOUT, || api.set_up(&data))?;
    let user = json!({"name": "ann", "password": PASSWORD, "role": "client", "digest_md5": true});
    root.expect(201, "POST /v1/users", user)?;
    Ok((cluster, root))
}

#[tier(peers)]
fn dubbo_logs_in_over_zookeeper_and_nacos() {
    run_scenario("access-dubbo", 4, |scenario| {
        let (cluster, root) = start(scenario)?;
        let ports = cluster.ports[0];
        let zookeeper = format!("zookeeper://ann:{PASSWORD}@127.0.0.1:{}", ports.zookeeper);
        let nacos = format!("nacos://127.0.0.1:{}?username=ann&password={PASSWORD}", ports.nacos);
        let application = |release, registry: &str| DubboApplication::new(scenario, release, registry);
        let _provider = application(DubboRelease::Java27, &zookeeper)
            .start_provider("provider")?
            .ready()?;
        let first = application(DubboRelease::Java33, &zookeeper).start_consumer("first")?;
        let second = application(DubboRelease::Java33, &nacos).start_consumer("second")?;
        let _consumers = (first.ready()?, second.ready()?);
        ensure_fields(&root.get("journal")?, json!({"entries": [{"user": "ann"}]}))?;
        let without_login = format!("dubbo://127.0.0.1:{}", ports.dubbo);
        application(DubboRelease::Java27, &without_login)
            .argument("centres=off")
            .start_provider("stranger")?
            .expect_failure("anonymous")
    });
}

#[tier(peers)]
fn remote_dubbo_applications_work_with_grants_and_as_guests() {
    run_scenario("access-dubbo-grants", 3, |scenario| {
        let settings = [
            ("test-remote-clients", "true"),
            ("anonymous", "zookeeper"),
            ("plain-logins", "zookeeper,nacos,http"),
        ];
        let mut cluster = FrontendCluster::start(scenario, 1, &settings)?;
        let ports = cluster.ports[0];
        let data = cluster.members.server(0).data();
        let root = eventually(TIMEOUT, || AdminClient::new(ports.http).set_up(&data))?;
        for (name, patterns) in [
            ("bank", json!(["bank*", "org.orana.interop.*"])),
            ("shop", json!(["shop*", "read:bank*", "read:org.orana.interop.*"])),
        ] {
            let user = json!({"name": name, "password": PASSWORD, "role": "client", "patterns": patterns});
            root.expect(201, "POST /v1/users", user)?;
        }
        let guest = format!("zookeeper://127.0.0.1:{}", ports.zookeeper);
        let zookeeper = |user| format!("zookeeper://{user}:{PASSWORD}@127.0.0.1:{}", ports.zookeeper);
        let nacos = format!("nacos://127.0.0.1:{}?username=shop&password={PASSWORD}", ports.nacos);
        let provider = DubboApplication::new(scenario, DubboRelease::Java33, zookeeper("bank"));
        let _provider = provider.start_provider("bank")?.ready()?;
        for (number, registry) in [zookeeper("shop"), nacos, guest].iter().enumerate() {
            let start = |release| {
                DubboApplication::new(scenario, release, registry).start_consumer(&format!("shop-{release}-{number}"))
            };
            for consumer in [start(DubboRelease::Java27)?, start(DubboRelease::Java33)?] {
                consumer.ready()?;
            }
        }
        Ok(())
    });
}

#[tier(peers)]
fn sasl_works_only_for_users_with_its_hash() {
    run_scenario("access-sasl", 1, |scenario| {
        let (cluster, _) = start(scenario)?;
        let client = JavaProgram {
            project: "zk39",
            main: "",
            with_sources_of: &["stage", "zkclient"],
        };
        for (name, password, is_accepted) in [
            ("ann", PASSWORD, true),
            ("ann", "guess", false),
            ("root", PASSWORD, false),
        ] {
            let (file, module) = (
                scenario.dir().join("jaas.conf"),
                "org.apache.zookeeper.server.auth.DigestLoginModule",
            );
            std::fs::write(
                &file,
                format!("Client {{ {module} required username={name:?} password={password:?}; }};"),
            )?;
            let mut shell = program::java(scenario.dir());
            shell.arg(format!("-Djava.security.auth.login.config={}", file.display()));
            // Newer clients refuse DIGEST-MD5 in this mode.
            shell.args([
                "-Dzookeeper.fips-mode=false",
                "-cp",
                &format!("{}:/usr/share/java/commons-cli.jar", client.class_path()?),
                "org.apache.zookeeper.ZooKeeperMain",
            ]);
            let output = shell
                .args(["-server", &cluster.addresses(|ports| ports.zookeeper), "ls", "/"])
                .output()?;
            ensure!(
                String::from_utf8_lossy(&output.stdout).contains("zookeeper]") == is_accepted,
                "{name}: {output:?}"
            );
        }
        Ok(())
    });
}

#[tier(peers)]
fn nacos_and_eureka_clients_log_in() {
    run_scenario("access-sdks", 1, |scenario| {
        let (cluster, root) = start(scenario)?;
        let address = cluster.addresses(|ports| ports.nacos);
        let clients: [(&str, &dyn PeerProgram); 4] =
            [("java1", &JAVA_1), ("java2", &JAVA_2), ("java3", &JAVA_3), ("go", &GO)];
        for (name, program) in clients {
            let mut client = NacosSdk::start(scenario, program, name, &address, Some(("ann", PASSWORD)))?;
            client.register(name, 80, &[])?;
            eventually(TIMEOUT, || {
                (client.selected_ports(name)? == [80])
                    .then_some(())
                    .context("not listed")
            })?;
            drop(client);
            let anonymous = NacosSdk::start(scenario, program, &format!("{name}-anonymous"), &address, None);
            ensure!(
                anonymous.and_then(|mut client| client.register(name, 81, &[])).is_err(),
                "{name} registers without a user"
            );
        }
        let url = format!(
            "http://ann:{PASSWORD}@{}/eureka",
            cluster.addresses(|ports| ports.eureka)
        );
        let _eureka = scenario.start_peer(
            &PythonProgram {
                project: "eureka",
                script: "application.py",
            },
            "eureka",
            &[&url, "80"],
        )?;
        eventually(TIMEOUT, || {
            root.get("instances/python")?["instances"]
                .get(0)
                .map(drop)
                .context("not registered")
        })
    });
}
