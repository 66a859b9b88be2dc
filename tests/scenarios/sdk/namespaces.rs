//! A namespace means the same over `orana://` as over `nacos://`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana::instance::{NoInstanceReason, ServiceInstance};
use orana::{Application, RegisterMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use tokio::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(60);

#[orana::service(interface = "org.example.Greeter")]
trait Greeter {
    async fn name(&self) -> orana::Result<String>;
}

struct Named(String);

impl Greeter for Named {
    async fn name(&self) -> orana::Result<String> {
        Ok(self.0.clone())
    }
}

#[tier(basic)]
fn clients_of_both_protocols_meet_in_a_namespace_and_nowhere_else() {
    run_scenario("sdk-namespaces", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let orana = format!("orana://127.0.0.1:{}", cluster.ports[0].http);
        let nacos = format!("nacos://127.0.0.1:{}", cluster.ports[0].nacos);
        for (number, (writer, reader)) in [(&orana, &nacos), (&nacos, &orana)].into_iter().enumerate() {
            for mode in [RegisterMode::Interface, RegisterMode::Instance] {
                let namespace = format!("{mode}-{number}");
                check_namespace(writer, reader, &namespace, mode).context(namespace)?;
            }
        }
        Ok(())
    });
}

fn check_namespace(writer: &str, reader: &str, namespace: &str, mode: RegisterMode) -> Result<()> {
    let runtime = Runtime::new()?;
    let application = |name, server: &str, namespace: &str| {
        Application::new(name).registry(&format!("{server}?namespace={namespace}&file-cache=false"))
    };
    let shop = application("shop", writer, namespace)?.register_mode(mode);
    let service = GreeterService::new(Named(namespace.to_owned()));
    let _provider = runtime.block_on(shop.provider().listen("127.0.0.1:0").export(service).start())?;
    let _instance = runtime.block_on(shop.register_instance(&ServiceInstance::new("pay", "127.0.0.1", 1)))?;
    runtime.block_on(shop.configs()?.publish("shop.yaml", "size: 50"))?;

    let web = application("web", reader, namespace)?;
    let in_default_group = application("web", reader, &format!("{namespace}&group=DEFAULT_GROUP"))?;
    eventually(TIMEOUT, || {
        runtime.block_on(async {
            ensure!(web.consumer().refer::<GreeterClient>().await?.name().await? == namespace);
            ensure!(web.instances("pay").await?.choose()?.port() == 1);
            ensure!(in_default_group.instances("pay").await?.choose()?.port() == 1);
            ensure!(web.configs()?.get("shop.yaml").await?.as_deref() == Some("size: 50"));
            Ok(())
        })
    })?;

    let stranger = application("web", reader, "public")?;
    runtime.block_on(async {
        let missing = stranger.instances("pay").await?.choose().err().context("an instance")?;
        ensure!(missing.reason() == NoInstanceReason::NotListed, "{missing}");
        ensure!(
            missing
                .to_string()
                .contains("namespace `public`, group `DEFAULT_GROUP`"),
            "{missing}"
        );
        ensure!(stranger.configs()?.get("shop.yaml").await?.is_none());
        Ok(())
    })
}

#[tier(basic)]
fn no_error_about_an_address_shows_a_part_of_its_password() -> Result<()> {
    for password in [
        "77/QQ",
        "QQ/77",
        "77;QQ",
        "QQ|77",
        "QQ://QQ",
        "QQ/password=QQ",
        "QQ@QQ/QQ",
        "77?QQ",
        "77?QQ=QQ",
        "77#QQ",
    ] {
        let address = format!("nacos://me:{password}@127.0.0.1:1");
        let layers = orana::config::Layers::default().property("dubbo.registry.address", &address);
        let app = || Application::new("shop");
        for setup in [
            app().registry(&address),
            app().config_center(&address),
            app().configure(layers),
        ] {
            // Only in a list of registries do `;` and `|` end an address.
            let Err(error) = setup else {
                ensure!(password.contains([';', '|']), "{address} was accepted");
                continue;
            };
            let text = format!("{error} {error:?}");
            ensure!(!text.contains("QQ") && !text.contains("77"), "{address}: {text}");
        }
    }
    Ok(())
}
