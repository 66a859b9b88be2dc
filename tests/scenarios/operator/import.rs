//! `orana import` with real servers as source. `NODES` and `PROVIDERS` set the size of the tree in ZooKeeper.

use std::{
    collections::BTreeSet,
    process::{Command, Output},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::{
    raw_client::RawClient,
    requests::{self, NodeMode},
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::host::{paths, process::LogFile};
use orana_tests::servers::{
    eureka::{CREDENTIALS, EurekaServer},
    nacos_server::{NacosProduct, NacosServer},
};
use orana_tests::{
    InteropProcess, ServerProduct, ServerSetup, TestScenario, TestServer, TreeClient, run_scenario,
    scenario::eventually, scenario_size, tier,
};
use orana_wire::eureka::{InstanceInfo, InstancePort, InstanceStatus};
use orana_wire::zookeeper::{
    Acl, ClientRequest, MultiOp, OpCode, ServerReply,
    request::{AuthRequest, CreateRequest, SetAclRequest},
};

/// Time in which a change must arrive.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
const SESSION_TIMEOUT_MS: i32 = 30_000;
/// Nodes in one transaction.
const BATCH: usize = 500;

const RULE: &str = "/dubbo/config/dubbo/shop.condition-router";
const SECRET: &str = "/secrets/password";
const LOCK: &str = "/locks/a";

struct Registries {
    zookeeper: TestServer,
    orana: TestServer,
    /// Owns the registrations in ZooKeeper.
    session: RawClient,
}

fn provider(number: usize) -> (String, String) {
    let interface = format!("com.acme.Service{}", number / 10);
    let port = 20_000 + number % 10;
    let url = format!("dubbo://10.0.0.1:{port}/{interface}?application=shop{number}&interface={interface}");
    let name = orana_core::percent::encode(&url).into_owned();
    (format!("/dubbo/{interface}/providers"), name)
}

impl Registries {
    fn start(scenario: &TestScenario) -> Result<Registries> {
        // The session of the providers sends no pings, and must last for all imports of tier 3.
        let setup = ServerSetup::new(ServerProduct::Zookeeper);
        let zookeeper =
            scenario.start_server(setup.setting(ServerProduct::Zookeeper, "maxSessionTimeout", "900000"))?;
        let orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let session = RawClient::connect(zookeeper.port(), 900_000)?;
        Ok(Registries {
            zookeeper,
            orana,
            session,
        })
    }

    /// Creates nodes with pipelined transactions.
    fn create(&mut self, nodes: &[(String, NodeMode)]) -> Result<()> {
        let batches = nodes.chunks(BATCH).map(|nodes| {
            let creations = nodes.iter().map(|(path, mode)| {
                let data = path.as_bytes();
                MultiOp::Create(requests::create_record(path, data, *mode))
            });
            ClientRequest::Multi(creations.collect())
        });
        for batch in batches {
            let reply = self.session.call(&batch)?;
            ensure!(reply.is_ok(), "the nodes were not created: {:?}", reply.header);
        }
        Ok(())
    }

    /// Fills ZooKeeper. Returns the number of persistent nodes.
    fn fill(&mut self, count: usize, providers: usize) -> Result<usize> {
        let mut nodes = vec![
            "/bulk".to_owned(),
            "/dubbo".to_owned(),
            "/locks".to_owned(),
            "/secrets".to_owned(),
        ];
        nodes.extend([
            "/dubbo/config".to_owned(),
            "/dubbo/config/dubbo".to_owned(),
            RULE.to_owned(),
        ]);
        for directory in 0..count.div_ceil(1000) {
            nodes.push(format!("/bulk/{directory}"));
            let last = count.min(1000 * (directory + 1));
            nodes.extend((1000 * directory..last).map(|number| format!("/bulk/{directory}/{number}")));
        }
        let directories: BTreeSet<String> = (0..providers).map(|number| provider(number).0).collect();
        for directory in &directories {
            let (interface, _) = directory.rsplit_once('/').context("a directory")?;
            nodes.extend([interface.to_owned(), directory.clone()]);
        }
        let persistent = nodes.len() + 1;
        let persistent_nodes: Vec<_> = nodes.into_iter().map(|path| (path, NodeMode::Persistent)).collect();
        self.create(&persistent_nodes)?;
        let registrations = (0..providers).map(provider);
        let registrations = registrations.map(|(directory, name)| (format!("{directory}/{name}"), NodeMode::Ephemeral));
        let ephemeral: Vec<_> = registrations.chain([(LOCK.to_owned(), NodeMode::Ephemeral)]).collect();
        self.create(&ephemeral)?;

        // Only Ann may read and write it.
        let login = ClientRequest::Auth(AuthRequest {
            kind: 0,
            scheme: Some("digest".into()),
            auth: Some(b"ann:secret"),
        });
        let mut ann = RawClient::connect(self.zookeeper.port(), SESSION_TIMEOUT_MS)?;
        ensure!(ann.call(&login)?.is_ok(), "Ann cannot log in");
        let secret = ClientRequest::Create(CreateRequest {
            path: Some(SECRET.into()),
            data: Some(b"1234"),
            acl: Some(vec![Acl::new(31, "auth", "")]),
            flags: 0,
            ttl: None,
        });
        ensure!(ann.call(&secret)?.is_ok(), "the secret was not created");
        Ok(persistent)
    }

    fn command(&self, user: &str, arguments: &[&str]) -> Result<Command> {
        let mut command = Command::new(paths::orana_binary()?);
        command.args([
            "import",
            "--from",
            &format!("zookeeper://{user}{}", self.zookeeper.address()),
        ]);
        command.args(["--zookeeper", &self.orana.address()]);
        command
            .args(["--server", &self.orana.admin().to_string()])
            .args(arguments);
        Ok(command)
    }

    /// Runs `orana import`. Returns its exit code, its summary and its messages.
    fn import(&self, user: &str, arguments: &[&str]) -> Result<(Option<i32>, String, String)> {
        run_import(&mut self.command(user, arguments)?)
    }
}

fn ensure_contains(text: &str, expected: &str) -> Result<()> {
    ensure!(text.contains(expected), "`{expected}` is missing in: {text}");
    Ok(())
}

/// The ACL of a node, as Ann sees it.
fn acl(server: &TestServer, path: &str) -> Result<Vec<String>> {
    let mut client = RawClient::connect(server.port(), SESSION_TIMEOUT_MS)?;
    client.call(&ClientRequest::Auth(AuthRequest {
        kind: 0,
        scheme: Some("digest".into()),
        auth: Some(b"ann:secret"),
    }))?;
    let reply = client.call(&ClientRequest::GetAcl(Some(path.into())))?;
    ensure!(reply.is_ok(), "{path}: {:?}", reply.header);
    match reply.reply(OpCode::GetAcl)? {
        ServerReply::Acl(acl, _) => Ok(acl.iter().map(|entry| format!("{entry:?}")).collect()),
        other => anyhow::bail!("{other:?}"),
    }
}

#[tier(interop, endurance)]
fn a_tree_is_copied_and_a_second_run_copies_the_differences() {
    run_scenario("import", 1, |scenario| {
        let count = scenario_size("NODES", 2_000, 100_000)?;
        let providers = scenario_size("PROVIDERS", 100, 5_000)?;
        let mut registries = Registries::start(scenario)?;
        let persistent = registries.fill(count, providers)?;
        let tree = TreeClient::new(registries.orana.address())?;

        let (code, summary, messages) = registries.import("", &["--only", "/secrets"])?;
        ensure!(
            code == Some(6),
            "a node that cannot be read is an incomplete result, not {code:?}: {summary}"
        );
        ensure_contains(&messages, &format!("cannot copy `{SECRET}`: "))?;
        let (_, summary, _) = registries.import("ann:secret@", &["--dry-run"])?;
        ensure_contains(&summary, &format!("would import: {} created", persistent - 1))?;
        ensure!(
            tree.children("/")? == ["secrets", "zookeeper"],
            "a dry run writes nothing"
        );

        let (code, summary, messages) = registries.import("ann:secret@", &[])?;
        ensure!(code == Some(0), "{messages}");
        ensure_contains(
            &summary,
            &format!(" {} created, 0 updated, 0 removed, ", persistent - 1),
        )?;
        ensure_contains(&summary, &format!(" {providers} live registrations, 1 locks"))?;
        for path in [RULE, "/bulk/0/7"] {
            ensure!(
                tree.data(path)?.as_deref() == Some(path.as_bytes()),
                "{path} has other data"
            );
        }
        let lists = [&registries.zookeeper, &registries.orana].map(|server| acl(server, SECRET));
        let [original, copy] = lists;
        ensure!(original? == copy?, "the ACLs differ");
        ensure!(tree.children("/locks")?.is_empty(), "locks stay where they are");
        let (directory, name) = provider(providers - 1);
        ensure!(
            tree.children(&directory)?.contains(&name),
            "the last provider is missing"
        );

        let (_, summary, _) = registries.import("ann:secret@", &[])?;
        ensure_contains(&summary, " 0 created, 0 updated, 0 removed, ")?;
        let source = TreeClient::new(registries.zookeeper.address())?;
        source.put(RULE, "changed there")?;
        source.delete("/bulk/0/1")?;
        tree.put("/bulk/0/2", "changed here")?;
        let (code, summary, messages) = registries.import("ann:secret@", &[])?;
        ensure!(code == Some(0), "{messages}");
        ensure_contains(&summary, " 0 created, 1 updated, 1 removed, ")?;
        ensure_contains(&messages, "`/bulk/0/2` has different content here")?;
        ensure!(
            tree.data(RULE)?.as_deref() == Some(b"changed there"),
            "the rule is the earlier one"
        );

        let (code, summary, messages) = registries.import("ann:secret@", &["--undo"])?;
        ensure!(code == Some(0), "{messages}");
        ensure_contains(&summary, "removed ")?;
        ensure!(
            tree.children("/")? == ["bulk", "zookeeper"],
            "{:?}",
            tree.children("/")?
        );
        ensure!(
            tree.children("/bulk/0")? == ["2"],
            "the changed node stays, and no other"
        );
        Ok(())
    });
}

#[tier(interop)]
fn changes_are_followed_until_the_applications_have_moved() {
    run_scenario("import-follow", 1, |scenario| {
        let mut registries = Registries::start(scenario)?;
        registries.fill(10, 2)?;
        let (tree, source) = (
            TreeClient::new(registries.orana.address())?,
            TreeClient::new(registries.zookeeper.address())?,
        );
        let log = LogFile::new(scenario.dir().join("import.log"));
        let mut import = InteropProcess::start(registries.command("ann:secret@", &["--follow"])?, "import", log)?;
        let clients = "com.acme.Service0: still on the other registry: shop0 at 10.0.0.1:20000 (provider), shop1 at";
        import.wait_for(clients, CHANGE_TIMEOUT)?;

        source.put(RULE, "second")?;
        source.put("/dubbo/config/dubbo/new/below", "new")?;
        source.delete("/bulk/0/1")?;
        eventually(CHANGE_TIMEOUT, || {
            ensure!(
                tree.data(RULE)?.as_deref() == Some(b"second"),
                "the rule has not changed"
            );
            let new = tree.data("/dubbo/config/dubbo/new/below")?;
            ensure!(new.as_deref() == Some(b"new"), "the new node is missing");
            ensure!(tree.data("/bulk/0/1")?.is_none(), "the deleted node exists");
            Ok(())
        })?;

        // The first application moves: it registers here, and later stops.
        let (directory, first) = provider(0);
        let (_, second) = provider(1);
        let path = format!("{directory}/{first}");
        let mut moved = RawClient::connect(registries.orana.port(), SESSION_TIMEOUT_MS)?;
        let created = moved.call(&requests::create(&path, b"own", NodeMode::Ephemeral))?;
        ensure!(created.is_ok(), "an application cannot register beside its copy");
        ensure!(tree.data(&path)?.as_deref() == Some(b"own"), "the copy is still there");
        let left = registries.session.call(&requests::delete(&path))?;
        ensure!(left.is_ok(), "the registration was not removed");
        import.wait_for(
            "com.acme.Service0: still on the other registry: shop1 at",
            CHANGE_TIMEOUT,
        )?;
        let mut both = vec![first, second.clone()];
        both.sort();
        ensure!(tree.children(&directory)? == both, "both applications are listed");
        ensure!(
            moved.call(&requests::delete(&path))?.is_ok(),
            "the application cannot deregister"
        );
        ensure!(tree.children(&directory)? == [second.clone()], "its copy has come back");

        // After the import, the copies have their full time.
        import.process().terminate(CHANGE_TIMEOUT)?;
        let list = format!("/v1/instances/{}", directory.replace('/', "%2F"));
        let list: serde_json::Value = serde_json::from_str(&registries.orana.http_request("GET", &list, "")?)?;
        let instance = &list["instances"][0];
        let expires = instance["expires_in_ms"].as_u64().unwrap_or_default();
        ensure!(
            instance["registered_through"] == "import" && expires > 110_000,
            "{list}"
        );
        Ok(())
    });
}

#[tier(interop)]
fn a_node_is_still_followed_after_a_lost_connection() {
    run_scenario("import-reconnect", 0, |scenario| {
        let old = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let (source, tree) = (TreeClient::new(old.address())?, TreeClient::new(orana.address())?);
        source.put(RULE, "first")?;
        let proxy = TcpProxy::new(old.port())?;
        let mut command = Command::new(paths::orana_binary()?);
        command.args([
            "import",
            "--follow",
            "--from",
            &format!("zookeeper://{}", proxy.address()),
        ]);
        command.args(["--server", &orana.admin().to_string()]);
        let mut import = InteropProcess::start(command, "import", LogFile::new(scenario.dir().join("import.log")))?;
        import.wait_for("imported", CHANGE_TIMEOUT)?;
        let change = |text: &str| {
            source.put(RULE, text)?;
            eventually(CHANGE_TIMEOUT, || {
                ensure!(
                    tree.data(RULE)?.as_deref() == Some(text.as_bytes()),
                    "`{text}` was not copied"
                );
                Ok(())
            })
        };
        // The checkpoint is not saved after each of two changes in a row.
        change("second")?;
        change("third")?;
        proxy.cut();
        proxy.restore();
        import.wait_for("imported", CHANGE_TIMEOUT)?;
        change("fourth")
    });
}

#[tier(basic)]
fn only_providers_that_stop_while_the_import_is_disconnected_lose_their_copies() {
    run_scenario("import-missed-removal", 0, |scenario| {
        let old = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let (directory, _) = provider(0);
        let names = [0, 1, 2, 3].map(|number| provider(number).1);
        let paths = names.each_ref().map(|name| format!("{directory}/{name}"));
        TreeClient::new(old.address())?.put(&directory, "")?;
        let mut session = RawClient::connect(old.port(), SESSION_TIMEOUT_MS)?;
        for path in &paths {
            ensure!(session.call(&requests::create(path, b"", NodeMode::Ephemeral))?.is_ok());
        }
        let (to_source, to_api) = (TcpProxy::new(old.port())?, TcpProxy::new(orana.admin().port())?);
        let mut command = Command::new(paths::orana_binary()?);
        command.args(["import", "--follow", "--zookeeper", &orana.address()]);
        command.args(["--from", &format!("zookeeper://{}", to_source.address())]);
        command.args(["--server", &to_api.address().to_string()]);
        let log = scenario.dir().join("import.log");
        let mut import = InteropProcess::start(command, "import", LogFile::new(log.clone()))?;
        import.wait_for("imported", CHANGE_TIMEOUT)?;
        let count_retries = || anyhow::Ok(std::fs::read_to_string(&log)?.matches("connecting again").count());

        let tree = TreeClient::new(orana.address())?;
        let (all_permissions, all_but_read) = (31, 30);
        let outages = [
            (&to_source, all_permissions),
            (&to_api, all_permissions),
            (&to_source, all_but_read),
        ];
        for (stopped, (proxy, permissions)) in outages.into_iter().enumerate() {
            let retries = count_retries()?;
            proxy.cut();
            let set_permissions = ClientRequest::SetAcl(SetAclRequest {
                path: Some(directory.as_str().into()),
                acl: Some(vec![Acl::new(permissions, "world", "anyone")]),
                version: -1,
            });
            ensure!(session.call(&set_permissions)?.is_ok());
            ensure!(session.call(&requests::delete(&paths[stopped]))?.is_ok());
            eventually(2 * CHANGE_TIMEOUT, || {
                ensure!(count_retries()? > retries, "the import has not noticed the outage");
                Ok(())
            })?;
            proxy.restore();
            eventually(CHANGE_TIMEOUT, || {
                let copies = tree.children(&directory)?;
                ensure!(copies == names[stopped + 1..], "after outage {stopped}: {copies:?}");
                Ok(())
            })?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn disabled_instances_of_nacos_are_copied_or_reported() {
    run_scenario("import-disabled", 0, |scenario| {
        for product in [NacosProduct::Orana, NacosProduct::Rnacos] {
            let nacos = NacosServer::start_product(scenario, product)?;
            let orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
            for (service, enabled) in [("cart", "true"), ("database", "false")] {
                let address = [("ip", "127.0.0.1"), ("port", "1"), ("clusterName", "west")];
                let state = [("serviceName", service), ("enabled", enabled), ("ephemeral", "false")];
                ensure!(
                    nacos
                        .request("POST", "/nacos/v1/ns/instance", &[address, state].concat())?
                        .0
                        == 200
                );
            }
            let import = || {
                let mut command = Command::new(paths::orana_binary()?);
                command.args(["import", "--from", &format!("nacos://{}", nacos.address())]);
                run_import(command.args(["--server", &orana.admin().to_string()]))
            };
            let (code, _, messages) = import()?;
            ensure!(code == Some(0) && !messages.contains("cart"), "{messages}");
            if product == NacosProduct::Rnacos {
                ensure_contains(&messages, "`/public/DEFAULT_GROUP/database` has 1 disabled instances")?;
                continue;
            }
            let path = "/nacos/v1/ns/catalog/instances?serviceName=database&clusterName=west";
            let copied = orana_tests::clients::http::request(orana.admin().port(), "GET", path, "", "")?;
            ensure_contains(&copied.1, r#""enabled":false"#)?;
            ensure_contains(&import()?.1, ": 0 created, 0 updated")?;
            let disable = "/nacos/v1/ns/instance?serviceName=cart&ip=127.0.0.1&port=1&clusterName=west&enabled=false";
            ensure!(orana_tests::clients::http::request(nacos.port(), "PATCH", disable, "", "")?.0 == 200);
            ensure_contains(&import()?.1, "1 updated")?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn configs_and_instances_of_nacos_are_copied() {
    run_scenario("import-nacos", 0, |scenario| {
        let nacos = NacosServer::start_product(scenario, NacosProduct::Rnacos)?;
        let orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let request = |method, path, fields: &[(&str, &str)]| {
            let (status, body) = nacos.request(method, path, fields)?;
            ensure!(status == 200, "{method} {path}: {status} {body}");
            Ok(())
        };
        nacos.remove("rig", "write-check")?;
        nacos.publish("dubbo", "shop.condition-router", "conditions: []")?;
        for number in 0..150 {
            nacos.publish("DEFAULT_GROUP", &format!("key-{number}"), "a=1 + ü&")?;
        }
        let namespace = [("customNamespaceId", "dev"), ("namespaceName", "Development")];
        request("POST", "/nacos/v1/console/namespaces", &namespace)?;
        let config = [("tenant", "dev"), ("group", "G"), ("dataId", "key"), ("content", "dev")];
        request("POST", "/nacos/v1/cs/configs", &config)?;
        for (service, ip, is_ephemeral) in [("cart", "10.0.0.1", "true"), ("database", "10.0.0.2", "false")] {
            let metadata = r#"{"zone":"a"}"#;
            let instance = [
                ("serviceName", service),
                ("ip", ip),
                ("port", "80"),
                ("metadata", metadata),
            ];
            let instance = [&instance[..], &[("ephemeral", is_ephemeral)]].concat();
            request("POST", "/nacos/v1/ns/instance", &instance)?;
        }

        let import = |arguments: &[&str]| {
            let mut command = Command::new(paths::orana_binary()?);
            command.args(["import", "--from", &format!("nacos://{}", nacos.address())]);
            run_import(command.args(["--server", &orana.admin().to_string()]).args(arguments))
        };
        let (code, summary, messages) = import(&[])?;
        ensure!(code == Some(0), "{messages}");
        // A namespace, 152 configurations, and the persistent instance.
        ensure_contains(&summary, ": 154 created, 0 updated, 0 removed, 0 unchanged, 1 live")?;
        let read = |path: &str| orana.http_request("GET", path, "");
        let config = read("/nacos/v1/cs/configs?dataId=key-149&group=DEFAULT_GROUP")?;
        ensure!(config == "a=1 + ü&", "{config}");
        ensure!(
            read("/nacos/v1/cs/configs?dataId=key&group=G&tenant=dev")? == "dev",
            "another namespace"
        );
        let tree = TreeClient::new(orana.address())?;
        let rule = tree.data("/dubbo/config/dubbo/shop.condition-router")?;
        ensure!(
            rule.as_deref() == Some(b"conditions: []"),
            "ZooKeeper clients do not see the rule"
        );
        for (service, registered_through) in [("cart", "import"), ("database", "nacos")] {
            let list: serde_json::Value = serde_json::from_str(&read(&format!("/v1/instances/{service}"))?)?;
            let instance = &list["instances"][0];
            let is_expected =
                instance["registered_through"] == registered_through && instance["metadata"]["zone"] == "a";
            ensure!(is_expected, "{list}");
        }

        nacos.publish("DEFAULT_GROUP", "key-1", "changed")?;
        nacos.remove("DEFAULT_GROUP", "key-2")?;
        let (_, summary, _) = import(&[])?;
        ensure_contains(&summary, ": 0 created, 1 updated, 1 removed, 152 unchanged, 1 live")?;
        tree.put("/dubbo/config/dubbo/shop.condition-router", "changed here")?;
        let (code, summary, messages) = import(&["--undo"])?;
        ensure!(code == Some(0), "{messages}");
        ensure_contains(&summary, "removed 152 nodes; 1 stay")?;
        Ok(())
    });
}

#[tier(interop)]
fn instances_of_eureka_are_copied() {
    run_scenario("import-eureka", 1, |scenario| {
        let eureka = EurekaServer::launch(scenario, &[])?;
        let orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let instance = InstanceInfo {
            instance_id: "cart-1".to_owned(),
            app: "CART".to_owned(),
            host_name: "10.0.0.1".to_owned(),
            ip_addr: "10.0.0.1".to_owned(),
            port: InstancePort {
                number: 8080,
                enabled: true,
            },
            status: InstanceStatus::Up,
            vip_address: Some("cart".to_owned()),
            ..InstanceInfo::default()
        };
        eureka.request("POST", "apps/CART", &instance.to_json())?;
        let mut command = Command::new(paths::orana_binary()?);
        command.args([
            "import",
            "--from",
            &format!("eureka://{CREDENTIALS}@{}", eureka.address()),
        ]);
        let (code, summary, messages) = run_import(command.args(["--server", &orana.admin().to_string()]))?;
        ensure!(code == Some(0), "{messages}");
        ensure_contains(&summary, " 1 live registrations")?;
        let list = orana.http_request("GET", "/v1/instances/cart", "")?;
        ensure_contains(&list, "10.0.0.1:8080")?;
        Ok(())
    });
}

/// Returns the exit code of `orana import`, its summary and its messages.
fn run_import(command: &mut Command) -> Result<(Option<i32>, String, String)> {
    let Output { status, stdout, stderr } = command.output()?;
    let (stdout, stderr) = (String::from_utf8(stdout)?, String::from_utf8(stderr)?);
    let summary = stdout.lines().last().unwrap_or_default().to_owned();
    eprintln!("{summary}");
    Ok((status.code(), summary, stderr))
}
