//! The console in Chromium, on a centre with 10,000 services and an application of the SDK that reports its
//! calls. `tests/peers/node/console` has the steps. `SCREENSHOTS=docs/console` also writes the pictures of the
//! documentation.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana::{Application, config::Layers};
use orana_tests::admin_client::{AdminClient, keep_alive, register_all, registration_path};
use orana_tests::frontends::FrontendCluster;
use orana_tests::raw_client::RawClient;
use orana_tests::scenario::eventually;
use orana_tests::sdk_drill::greeter::{Greeter, GreeterClient, GreeterProvider, GreeterService};
use orana_tests::{NodeProgram, paths, run_scenario, scenario_size, tier};

const BROWSER: NodeProgram = NodeProgram {
    project: "console",
    script: "main.js",
};
const MARKUP: &str = "\"'><img id=injected src=x onerror=alert(1)>";

fn registrations() -> Vec<String> {
    let mut nodes = Vec::new();
    for number in 0..10_000 {
        let (team, host) = (["billing", "catalog", "delivery", "member"][number % 4], number % 200);
        let (interface, application) = (
            format!("org.example.{team}.Task{number}"),
            format!("application={team}-{host}&release=3.3.6"),
        );
        nodes.push(registration_path(
            &interface,
            &format!("10.2.0.{host}:20880"),
            &application,
        ));
        nodes.push(registration_path(
            &interface,
            "10.3.0.1",
            "application=gateway&release=3.3.6",
        ));
    }
    for (host, revision) in [(1, 1.4), (2, 1.4), (3, 1.4), (4, 1.5)] {
        let parameters = format!("application=warehouse&release=3.3.6&revision={revision}");
        nodes.push(registration_path(
            "org.example.Stock",
            &format!("10.0.0.{host}:20880"),
            &parameters,
        ));
    }
    for interface in ["org.example.Stock", "org.example.Price"] {
        nodes.push(registration_path(
            interface,
            "10.0.1.1",
            "application=checkout&release=2.7.23",
        ));
    }
    for (address, note) in [("10.6.6.6:1", MARKUP), ("10.6.6.6:2", "plain")] {
        nodes.push(registration_path(
            &format!("z{MARKUP}"),
            address,
            &format!("application=z{MARKUP}&note={note}&release={MARKUP}"),
        ));
    }
    nodes
}

/// Provides and calls a service until the runtime ends.
async fn make_calls(registry: String, port: u16) -> Result<()> {
    let settings = || {
        Layers::new()
            .property("dubbo.monitor.protocol", "registry")
            .property("dubbo.monitor.interval", 1000)
    };
    let [shop, portal] =
        ["shop", "portal"].map(|name| Application::new(name).registry(&registry).configure(settings()));
    let (shop, portal, service) = (shop?, portal?, GreeterService::new(GreeterProvider(port)));
    let _provider = shop
        .provider()
        .listen(format!("127.0.0.1:{port}"))
        .export(service)
        .start()
        .await?;
    let greeter = portal
        .consumer()
        .refer::<GreeterClient>()
        .timeout(Duration::from_secs(20))
        .await?;
    loop {
        greeter.greet("Ada".into(), 20).await?;
    }
}

#[tier(quick, endurance)]
fn an_operator_does_all_jobs_in_a_browser() {
    run_scenario("console", 2, |scenario| {
        let members = scenario_size("MEMBERS", 1, 3)?;
        let settings = [("monitor", "127.0.0.1:0"), ("drain-apply-dubbo", "500ms")];
        let mut cluster = FrontendCluster::start(scenario, members, &settings)?;
        let (ports, api) = (cluster.ports[0], AdminClient::new(cluster.ports[0].http));
        let mut owner = RawClient::connect(ports.zookeeper, 20_000)?;
        register_all(&mut owner, &registrations())?;
        keep_alive(owner);
        let mut silent = RawClient::connect(ports.zookeeper, 2_000)?;
        register_all(
            &mut silent,
            &[registration_path(
                "org.example.Price",
                "10.0.0.9:20880",
                "application=pricing",
            )],
        )?;
        let runtime = tokio::runtime::Runtime::new()?;
        let calls = make_calls(
            cluster.registry("zookeeper", |ports| ports.zookeeper),
            scenario.reserve_port()?,
        );
        runtime.spawn(async { eprintln!("the calls have ended: {:?}", calls.await) });
        eventually(Duration::from_secs(60), || {
            ensure!(
                api.get("monitor/top?side=consumer")?["total"] == 1,
                "the SDK has not reported"
            );
            ensure!(
                api.get("now")?["failing_services"] == 1,
                "the silent provider has not expired"
            );
            Ok(())
        })?;

        let secret = std::fs::read_to_string(cluster.members.server(0).data().join("setup-secret"))?;
        let mut arguments = vec![format!("http://127.0.0.1:{}", api.port), secret.trim().to_owned()];
        arguments.extend(std::env::var("SCREENSHOTS").map(|to| paths::repository().join(to).display().to_string()));
        let lines = scenario
            .start_peer(&BROWSER, "browser", &arguments)?
            .finish(Duration::from_secs(900))?;
        eprintln!("{}", lines.join("\n"));
        ensure!(
            lines.last().is_some_and(|line| line == "0 failed"),
            "steps in the browser have failed"
        );
        Ok(())
    });
}
