//! Unmodified clients of ZooKeeper and Nacos log in as users of the server. `nacos_grpc`,
//! `nacos_maintainer` and `eureka_clients` also run with auth on.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, USER, ensure_fields};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease};
use orana_tests::interop::nacos_sdk::{GO, JAVA_1, JAVA_2, JAVA_3, NODE, NacosSdk, PYTHON, PYTHON_HTTP};
use orana_tests::interop::program;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{GoProgram, InteropProgram, JavaProgram, PythonProgram, TestScenario, run_scenario, tier};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts a server with the user `ann`, which has a hash for SASL.
fn start(scenario: &TestScenario) -> Result<(ProtocolCluster, AdminClient)> {
    let mut cluster = ProtocolCluster::start(scenario, 1, &[("anonymous", "none")])?;
    let root = AdminClient::set_up_with_user(cluster.members.server(0))?;
    Ok((cluster, root))
}

#[tier(interop)]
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
        ensure_fields(&root.get("instance-events")?, json!({"entries": [{"user": "ann"}]}))?;
        let without_login = format!("dubbo://127.0.0.1:{}", ports.dubbo);
        application(DubboRelease::Java27, &without_login)
            .argument("centers=off")
            .start_provider("stranger")?
            .expect_failure("anonymous")
    });
}

#[tier(interop)]
fn dubbo_3_0_and_3_2_log_in_over_zookeeper() {
    run_scenario("access-dubbo-3", 2, |scenario| {
        let (cluster, _) = start(scenario)?;
        let registry = format!("zookeeper://{USER}:{PASSWORD}@127.0.0.1:{}", cluster.ports[0].zookeeper);
        let [older, newer] = ["dubbo30", "dubbo32"].map(|project| JavaProgram {
            project,
            main: "org.orana.interop.DubboApplication",
            with_sources_of: &["dubbo33"],
        });
        let provider = DubboApplication::from_program(scenario, &newer, &registry)
            .start_provider("provider")?
            .ready()?;
        let consumer = DubboApplication::from_program(scenario, &older, &registry).start_consumer("consumer")?;
        consumer.ready()?.wait_answered_by(&[provider.port]).map(drop)
    });
}

/// Its ZooKeeper registry does not send credentials.
#[tier(interop)]
fn dubbo_go_logs_in_over_nacos() {
    run_scenario("access-dubbo-go", 0, |scenario| {
        let (cluster, _) = start(scenario)?;
        let registry = format!("nacos://{USER}:{PASSWORD}@127.0.0.1:{}", cluster.ports[0].nacos);
        let application = DubboApplication::new(scenario, DubboRelease::Go, registry);
        let provider = application.start_provider("provider")?.ready()?;
        let mut consumer = application.start_consumer("consumer")?.ready()?;
        consumer.wait_answered_by(&[provider.port]).map(drop)
    });
}

#[tier(quick)]
fn kazoo_and_go_zookeeper_log_in() {
    run_scenario("access-zookeeper-clients", 0, |scenario| {
        let (cluster, _) = start(scenario)?;
        let arguments = [
            cluster.addresses(|ports| ports.zookeeper),
            format!("login={USER}:{PASSWORD}"),
        ];
        let kazoo = PythonProgram {
            project: "kazoo",
            script: "login.py",
        };
        let clients: [(&str, &dyn InteropProgram); 2] = [("kazoo", &kazoo), ("go", &GoProgram { project: "zk" })];
        for (name, program) in clients {
            scenario
                .start_program(program, name, &arguments)?
                .wait_for("CREATED", TIMEOUT)?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn remote_dubbo_applications_work_with_grants_and_as_guests() {
    run_scenario("access-dubbo-grants", 3, |scenario| {
        let settings = [
            ("test-remote-clients", "true"),
            ("anonymous", "zookeeper"),
            ("plain-logins", "zookeeper,nacos,http"),
        ];
        let mut cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let ports = cluster.ports[0];
        let data = cluster.members.server(0).data();
        let root = eventually(TIMEOUT, || AdminClient::new(ports.http).set_up(&data))?;
        for (name, scopes) in [
            ("bank", json!(["bank*", "org.orana.interop.*"])),
            ("shop", json!(["shop*", "read:bank*", "read:org.orana.interop.*"])),
        ] {
            let user = json!({"name": name, "password": PASSWORD, "role": "client", "scopes": scopes});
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

#[tier(interop)]
fn sasl_works_only_for_users_with_its_hash() {
    run_scenario("access-sasl", 1, |scenario| {
        let (cluster, _) = start(scenario)?;
        let client = |project| JavaProgram {
            project,
            main: "",
            with_sources_of: &["stage", "zkclient"],
        };
        for (project, name, password, is_accepted) in [
            ("zk38", "ann", PASSWORD, true),
            ("zk39", "ann", PASSWORD, true),
            ("zk39", "ann", "guess", false),
            ("zk39", "root", PASSWORD, false),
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
            // Newer clients reject DIGEST-MD5 in this mode.
            shell.args([
                "-Dzookeeper.fips-mode=false",
                "-cp",
                &format!("{}:/usr/share/java/commons-cli.jar", client(project).class_path()?),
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

#[tier(interop)]
fn nacos_clients_log_in_for_a_token() {
    run_scenario("access-sdks", 1, |scenario| {
        let clients: [(&str, &dyn InteropProgram); 5] = [
            ("java1", &JAVA_1),
            ("java2", &JAVA_2),
            ("java3", &JAVA_3),
            ("go", &GO),
            ("python", &PYTHON),
        ];
        register_only_with_a_login(scenario, &clients)
    });
}

#[tier(quick)]
fn nacos_clients_send_their_password_with_each_request() {
    run_scenario("access-sdk-passwords", 0, |scenario| {
        register_only_with_a_login(scenario, &[("python", &PYTHON_HTTP), ("node", &NODE)])
    });
}

fn register_only_with_a_login(scenario: &TestScenario, clients: &[(&str, &dyn InteropProgram)]) -> Result<()> {
    let (cluster, _) = start(scenario)?;
    let address = cluster.addresses(|ports| ports.nacos);
    for &(name, program) in clients {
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
    Ok(())
}
