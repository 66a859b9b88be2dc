//! Configurations in `orana server`: the original clients of Nacos and ZooKeeper clients read, write and
//! watch the same texts, with auth on.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, USER};
use orana_tests::interop::{
    nacos_config_client::{GO, JAVA_2, JAVA_3, NODE, NacosConfigClient, PYTHON},
    program::InteropProgram,
};
use orana_tests::{ServerProduct, ServerSetup, TreeClient, run_scenario, tier};
use orana_wire::nacos::content_md5;

/// Clients derive the gRPC port from the HTTP port.
const GRPC_PORT_OFFSET: u16 = 1000;

const GROUP: &str = "dubbo";

/// A rule of Dubbo, whose place in ZooKeeper is known.
const RULE: &str = "shop.condition-router";
const RULE_NODE: &str = "/dubbo/config/dubbo/shop.condition-router";

#[tier(quick)]
fn clients_of_nacos_and_zookeeper_share_configs() {
    run_scenario("nacos-configs", 2, |scenario| {
        let address = format!("127.0.0.1:{}", scenario.reserve_port_pair(GRPC_PORT_OFFSET)?);
        let setup = ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "nacos", &address);
        let mut server = scenario.start_server(setup.setting(ServerProduct::Orana, "anonymous", "none"))?;
        AdminClient::set_up_with_user(&server)?;
        let tree = TreeClient::new(server.address())?.with_login(USER, PASSWORD);
        let port = scenario.reserve_port()?.to_string();
        // Clients of 3.x can name the namespace that older ones leave empty.
        let programs: [(&str, &dyn InteropProgram, &[&str]); 5] = [
            ("java2", &JAVA_2, &[]),
            ("java3", &JAVA_3, &["namespace=public"]),
            ("go", &GO, &[]),
            ("python", &PYTHON, &["namespace=public"]),
            ("node", &NODE, &[&port]),
        ];
        let username = format!("username={USER}");
        let password = format!("password={PASSWORD}");
        let clients = programs.iter().map(|(name, program, options)| {
            let options = [*options, &[username.as_str(), password.as_str()]].concat();
            NacosConfigClient::start(scenario, *program, name, &address, &options)
        });
        let mut clients: Vec<NacosConfigClient> = clients.collect::<Result<_>>()?;
        for client in &mut clients {
            client.wait_until_ready()?;
            ensure!(client.get(RULE, GROUP)?.is_empty(), "there is no text yet");
            client.listen(RULE, GROUP)?;
        }
        let wait = |clients: &mut Vec<NacosConfigClient>, text: &str| -> Result<()> {
            let start = Instant::now();
            for (client, (name, ..)) in clients.iter_mut().zip(&programs) {
                client.wait_for_change(RULE, GROUP, text)?;
                eprintln!("    {name} has received `{text}` after {:.1?}", start.elapsed());
                let read = client.get(RULE, GROUP)?;
                ensure!(read == text, "{name} reads `{read}` instead of `{text}`");
            }
            Ok(())
        };
        tree.put(RULE_NODE, "by-zookeeper")?;
        wait(&mut clients, "by-zookeeper")?;
        for (index, (name, ..)) in programs.iter().enumerate() {
            let text = format!("by-{name}");
            clients
                .get_mut(index)
                .context("a client")?
                .publish(RULE, GROUP, &text)?;
            let data = tree.data(RULE_NODE)?;
            ensure!(
                data.as_deref() == Some(text.as_bytes()),
                "ZooKeeper clients read {data:?}"
            );
            wait(&mut clients, &text)?;
        }

        // Compare-and-set, as Dubbo does for its mapping. The first one replaces nothing.
        let mut previous = String::new();
        for (client, (name, ..)) in clients
            .iter_mut()
            .zip(&programs)
            .filter(|(_, (name, ..))| *name != "node")
        {
            let md5 = match &*previous {
                "" => "0".to_owned(),
                text => content_md5(text),
            };
            let text = format!("{previous}{name}");
            ensure!(
                client.replace("a.B", "mapping", &text, &md5)?,
                "{name} cannot replace `{previous}`"
            );
            ensure!(
                !client.replace("a.B", "mapping", "wrong", &md5)?,
                "{name} replaces another text"
            );
            let data = tree.data("/dubbo/mapping/a.B")?;
            ensure!(
                data.as_deref() == Some(text.as_bytes()),
                "ZooKeeper clients read {data:?}"
            );
            previous = text;
        }

        server.kill()?;
        server.restart()?;
        tree.put(RULE_NODE, "after-restart")?;
        wait(&mut clients, "after-restart")?;
        clients.first_mut().context("a client")?.remove(RULE, GROUP)?;
        ensure!(
            tree.data(RULE_NODE)?.is_none(),
            "ZooKeeper clients see the removed text"
        );
        Ok(())
    });
}
