//! The original Go and Python clients of Nacos and our registry client use one r-nacos server. Each
//! sees registrations and deregistrations of the others, and a wrong password is rejected.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use orana_core::ServiceUrl;
use orana_discovery::{Registry, RegistryErrorKind, Subscription};
use orana_tests::interop::{
    dubbo::{DubboApplication, DubboRelease},
    nacos_sdk::{GO, NacosSdk, PYTHON},
};
use orana_tests::servers::nacos_server::NacosServer;
use orana_tests::{run_scenario, tier};

const INTERFACE: &str = "org.orana.interop.Greeter";

/// The name of a service with version and group.
const SERVICE: &str = "providers:org.orana.interop.Greeter:1.0:g";

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

#[tier(interop, upstream)]
fn our_client_and_the_go_and_python_clients_see_each_other() {
    run_scenario("nacos-sdks", 0, |scenario| {
        let server = NacosServer::start(scenario)?;
        let mut go = NacosSdk::start(scenario, &GO, "go", &server.address(), None)?;
        let mut python = NacosSdk::start(scenario, &PYTHON, "python", &server.address(), None)?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let registry = registry(&format!("nacos://{}", server.address()))?;
        let mut ours = runtime.block_on(registry.subscribe(&ServiceUrl::parse(&format!(
            "consumer://127.0.0.1/{INTERFACE}?application=ours&category=providers&group=g&interface={INTERFACE}&side=consumer&version=1.0"
        ))?))?;
        go.subscribe(SERVICE)?;
        python.subscribe(SERVICE)?;

        // They see our registration with its metadata.
        let [rust, by_go, by_python] = [
            scenario.reserve_port()?,
            scenario.reserve_port()?,
            scenario.reserve_port()?,
        ];
        let url = ServiceUrl::parse(&format!(
            "dubbo://127.0.0.1:{rust}/{INTERFACE}?application=ours&dubbo=2.0.2&group=g&interface={INTERFACE}&methods=greet&release=3.3.6&side=provider&version=1.0"
        ))?;
        let start = Instant::now();
        let registration = runtime.block_on(registry.register(&url))?;
        for sdk in [&mut go, &mut python] {
            sdk.wait_for_ports(SERVICE, &[rust])?;
            eprintln!(
                "    {} received our registration after {:.1?}",
                sdk.peer().name(),
                start.elapsed()
            );
            ensure!(sdk.selected_ports(SERVICE)? == [rust], "the instance is not healthy");
            for (key, value) in [
                ("application", "ours"),
                ("path", INTERFACE),
                ("protocol", "dubbo"),
                ("category", "providers"),
            ] {
                let output = sdk.metadata(SERVICE, rust, key)?;
                ensure!(output == value, "{}: `{key}` is `{output}`", sdk.peer().name());
            }
        }
        runtime.block_on(wait_for_providers(&mut ours, &[rust]))?;

        // We see their registrations, and they see each other.
        let metadata = [
            ("protocol", "dubbo"),
            ("path", INTERFACE),
            ("interface", INTERFACE),
            ("category", "providers"),
            ("version", "1.0"),
            ("group", "g"),
        ];
        let start = Instant::now();
        go.register(SERVICE, by_go, &metadata)?;
        runtime.block_on(wait_for_providers(&mut ours, &[rust, by_go]))?;
        eprintln!("    we received the registration of Go after {:.1?}", start.elapsed());
        python.wait_for_ports(SERVICE, &[rust, by_go])?;
        python.register(SERVICE, by_python, &metadata)?;
        runtime.block_on(wait_for_providers(&mut ours, &[rust, by_go, by_python]))?;
        go.wait_for_ports(SERVICE, &[rust, by_go, by_python])?;

        // Deregistration.
        python.deregister(SERVICE, by_python)?;
        runtime.block_on(wait_for_providers(&mut ours, &[rust, by_go]))?;

        // Two clients register the same address. The instance stays when the first one deregisters.
        let mut successor = NacosSdk::start(scenario, &GO, "successor", &server.address(), None)?;
        successor.register(SERVICE, rust, &metadata)?;
        runtime.block_on(registration.unregister())?;
        thread::sleep(Duration::from_secs(2));
        ensure!(
            go.selected_ports(SERVICE)? == sorted(&[rust, by_go]),
            "the deregistration has removed the other instance"
        );

        // A killed client.
        successor.peer().process().kill()?;
        python.wait_for_ports(SERVICE, &[by_go])?;
        runtime.block_on(wait_for_providers(&mut ours, &[by_go]))?;
        let start = Instant::now();
        go.peer().process().kill()?;
        runtime.block_on(wait_for_providers(&mut ours, &[]))?;
        eprintln!("    the killed Go client disappeared after {:.1?}", start.elapsed());
        runtime.block_on(registry.close());
        Ok(())
    });
}

#[tier(interop, upstream)]
fn a_wrong_password_is_rejected() {
    run_scenario("nacos-guarded", 2, |scenario| {
        let server = NacosServer::start_with_login(scenario, "ann", "secret")?;
        let java = |name: &str, password: &str| {
            let url = format!("nacos://{}?username=ann&password={password}", server.address());
            DubboApplication::new(scenario, DubboRelease::Java33, url).start_provider(name)
        };
        let java_right = java("java", "secret")?;
        let wrong = NacosSdk::start(scenario, &GO, "go-wrong", &server.address(), Some(("ann", "guess")));
        let turned_away = match wrong {
            Err(_) => true,
            Ok(mut go) => go.register(SERVICE, scenario.reserve_port()?, &[]).is_err(),
        };
        ensure!(turned_away, "the server accepts a wrong password of the Go client");
        let port = scenario.reserve_port()?;
        let mut go = NacosSdk::start(scenario, &GO, "go", &server.address(), Some(("ann", "secret")))?;
        go.register(
            SERVICE,
            port,
            &[
                ("protocol", "dubbo"),
                ("path", INTERFACE),
                ("interface", INTERFACE),
                ("version", "1.0"),
                ("group", "g"),
            ],
        )?;

        let runtime = runtime()?;
        let _entered = runtime.enter();
        let subscriber_url = ServiceUrl::parse(&format!(
            "consumer://127.0.0.1/{INTERFACE}?application=ours&category=providers&group=g&interface={INTERFACE}&side=consumer&version=1.0"
        ))?;
        let right = registry(&format!("nacos://ann:secret@{}", server.address()))?;
        let mut list = runtime.block_on(right.subscribe(&subscriber_url))?;
        runtime.block_on(wait_for_providers(&mut list, &[port]))?;
        let java_right = java_right.ready()?;
        let by_java = ServiceUrl::parse(&format!(
            "consumer://127.0.0.1/{INTERFACE}?application=ours&category=providers&interface={INTERFACE}&side=consumer"
        ))?;
        let mut list = runtime.block_on(right.subscribe(&by_java))?;
        runtime.block_on(wait_for_providers(&mut list, &[java_right.port]))?;
        // Not concurrently with the others: this client retries all the time, and r-nacos blocks while
        // it checks a password.
        java("java-wrong", "guess")?.expect_failure("server status check failed")?;
        runtime.block_on(wait_for_providers(&mut list, &[java_right.port]))?;
        runtime.block_on(right.close());

        let before = server.log().text_from(0).matches("/auth/").count();
        let wrong = registry(&format!("nacos://ann:guess@{}", server.address()))?;
        let Err(error) = runtime.block_on(wrong.subscribe(&subscriber_url)) else {
            bail!("the server accepts our wrong password")
        };
        ensure!(error.kind() == RegistryErrorKind::Rejected, "not rejected: {error:?}");
        let text = error.to_string();
        ensure!(!text.contains("guess"), "the password is in the error: {text}");
        runtime.block_on(tokio::time::sleep(Duration::from_secs(3)));
        let after = server.log().text_from(0).matches("/auth/").count();
        ensure!(after - before < 20, "{} logins: a busy loop", after - before);
        runtime.block_on(wrong.close());
        Ok(())
    });
}

fn registry(url: &str) -> Result<Registry> {
    Ok(Registry::builder(&ServiceUrl::parse(url)?).build()?)
}

fn sorted(ports: &[u16]) -> Vec<u16> {
    let mut ports = ports.to_vec();
    ports.sort_unstable();
    ports
}

fn runtime() -> Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?)
}

/// Waits until the providers have exactly these ports.
async fn wait_for_providers(subscription: &mut Subscription, wanted: &[u16]) -> Result<()> {
    let wanted = sorted(wanted);
    let actual = |subscription: &Subscription| {
        let current = subscription.current();
        let lists = current.providers();
        let ports: Vec<_> = lists
            .into_iter()
            .flat_map(|list| list.iter())
            .filter_map(ServiceUrl::port)
            .collect();
        sorted(&ports)
    };
    let waited = tokio::time::timeout(WAIT_TIMEOUT, async {
        while actual(subscription) != wanted {
            subscription.changed().await.context("the registry was closed")?;
        }
        Ok(())
    });
    let waited = waited.await;
    waited.with_context(|| format!("{:?} instead of {wanted:?}", actual(subscription)))?
}
