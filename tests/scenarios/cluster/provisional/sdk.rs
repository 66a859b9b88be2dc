//! The SDK on `orana://` at a member without quorum.

use std::collections::BTreeSet;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana::instance::ServiceInstance;
use orana::{Application, Provider, RegisterMode};
use orana_core::ServiceUrl;
use orana_discovery::Registry;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::protocol_clients::HOST;
use orana_tests::faults::peer_network::PeerNetwork;
use orana_tests::scenario::eventually;
use orana_tests::sdk_drill::BlackholeProxy;
use orana_tests::sdk_drill::greeter::{Greeter, GreeterClient, GreeterProvider, GreeterService};
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{ServerProduct, ServerSetup, run_scenario, tier};
use tokio::runtime::Runtime;

use super::client::repeat_during;
use super::{MAX_WAIT, ensure_listed, stop, wait_for_list, wait_for_merge, wait_for_outage, wait_for_rejections};

const INTERFACE: &str = "org.orana.interop.Greeter";
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The provider answers with `number`.
async fn provide(application: &Application, number: u16) -> Result<Provider> {
    let builder = application
        .provider()
        .listen(format!("{HOST}:0"))
        .parameter("warmup", 1);
    Ok(builder
        .export(GreeterService::new(GreeterProvider(number)))
        .start()
        .await?)
}

fn wait_for_responses(runtime: &Runtime, greeter: &GreeterClient, numbers: &[u16]) -> Result<()> {
    let mut missing: BTreeSet<String> = numbers.iter().map(|number| format!("{number} Ada")).collect();
    eventually(MAX_WAIT, || {
        missing.remove(&runtime.block_on(greeter.greet("Ada".to_owned(), 0))?);
        ensure!(missing.is_empty(), "no response {missing:?}");
        Ok(())
    })
}

#[tier(basic)]
fn providers_start_and_are_called_and_write_their_documents_later() {
    run_scenario("provisional-sdk", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let registry = cluster.registry("orana", |ports| ports.http) + "&file-cache=false";
        let api = AdminClient::new(cluster.ports[0].http);
        let runtime = Runtime::new()?;
        let application = |name: &str| Application::new(name).registry(&registry).unwrap();
        let known = || application("known").register_mode(RegisterMode::Instance);
        let first_start = known();
        runtime.block_on(async {
            provide(&first_start, 1).await?.stop().await;
            first_start.close().await;
            anyhow::Ok(())
        })?;
        let definition = |name: &str| format!("documents/dubbo/metadata/{INTERFACE}/provider/{name}");
        api.expect(204, &format!("DELETE /v1/{}", definition("known")), "")?;
        stop(&mut cluster, &[1, 2])?;
        wait_for_outage(&mut cluster, 0)?;

        // The interface is not mapped to the second application, so consumers find its provider by interface.
        let by_instance = known();
        let _known = runtime.block_on(provide(&by_instance, 2))?;
        let caller = runtime.block_on(async { by_instance.consumer().refer::<GreeterClient>().retries(0).await })?;
        wait_for_responses(&runtime, &caller, &[2])?;
        let by_default = application("new");
        let _new = runtime.block_on(provide(&by_default, 3))?;
        let web = application("web");
        let greeter = runtime.block_on(async { web.consumer().refer::<GreeterClient>().retries(0).await })?;
        wait_for_responses(&runtime, &greeter, &[3])?;

        let call = || Ok(runtime.block_on(greeter.greet("Ada".to_owned(), 0)).map(drop)?);
        repeat_during(CHECK_INTERVAL, call, || {
            cluster.members.restart(&[1, 2])?;
            wait_for_responses(&runtime, &caller, &[2, 3])?;
            eventually(MAX_WAIT, || {
                ensure!(api.get(&format!("documents/dubbo/mapping/{INTERFACE}"))?["text"] == "known,new");
                for name in ["known", "new"] {
                    ensure!(
                        api.get(&definition(name))?["text"].is_string(),
                        "`{name}` has no definition"
                    );
                }
                Ok(())
            })
        })
    });
}

#[tier(basic)]
fn a_client_moves_to_the_quorum_if_it_can_and_stays_registered_if_not() {
    run_scenario("provisional-sdk-cut", 0, |scenario| {
        // Nothing listens at the addresses that the members name to their clients.
        let (mut cluster, network) = PeerNetwork::start_with_setup(scenario, |setup: ServerSetup| {
            setup.setting(ServerProduct::Orana, "client-address", "127.0.0.9:1")
        })?;
        let (followers, leader) = cluster.members.roles()?;
        let cut = cluster.ports[followers[0]];
        let quorum = cluster.ports[leader];
        let unreachable = BlackholeProxy::new(quorum.http)?;
        unreachable.drop_packets()?;
        network.drop_packets_of(followers[0])?;
        wait_for_rejections(cut)?;

        let runtime = Runtime::new()?;
        let register = |service: &str, backup: u16| {
            let registry = format!("orana://{HOST}:{}?backup={HOST}:{backup}&file-cache=false", cut.http);
            let application = Application::new("web").registry(&registry)?;
            let registration =
                runtime.block_on(application.register_instance(&ServiceInstance::new(service, HOST, 1)))?;
            anyhow::Ok((application, registration))
        };
        let one = BTreeSet::from([1]);
        let _staying = register("shop", unreachable.port())?;
        let _moving = register("cart", quorum.http)?;
        repeat_during(
            CHECK_INTERVAL,
            || ensure_listed(cut, "shop", &one),
            || {
                wait_for_list(quorum, "cart", &one)?;
                // Longer than the session, together with the time before.
                thread::sleep(Duration::from_secs(12));
                ensure_listed(quorum, "shop", &BTreeSet::new())?;
                network.repair();
                wait_for_merge(&mut cluster, "shop", &one)
            },
        )
    });
}

#[tier(basic)]
fn a_client_repeats_the_changes_that_a_restarted_member_has_lost() {
    run_scenario("provisional-sdk-restart", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let runtime = Runtime::new()?;
        let _entered = runtime.enter();
        let address = ServiceUrl::parse(&format!("orana://{HOST}:{}?file-cache=false", survivor.http))?;
        let registry = Registry::builder(&address).home(scenario.dir()).build()?;
        let register = |port: u16| {
            let url = ServiceUrl::parse(&format!("dubbo://{HOST}:{port}/a.Shop?interface=a.Shop&side=provider"))?;
            anyhow::Ok(runtime.block_on(registry.register(&url))?)
        };
        let wait_for_providers = |member: ProtocolPorts, ports: [u16; 2]| {
            eventually(MAX_WAIT, || {
                let list = member.http_list("%2Fdubbo%2Fa.Shop%2Fproviders")?;
                let addresses = list.iter().filter_map(|instance| instance["address"].as_str());
                let addresses: BTreeSet<String> = addresses.map(str::to_owned).collect();
                let expected = BTreeSet::from(ports.map(|port| format!("{HOST}:{port}")));
                ensure!(addresses == expected, "the list is {addresses:?}");
                Ok(())
            })
        };
        let _staying = register(1)?;
        let leaving = register(2)?;
        stop(&mut cluster, &[1, 2])?;
        wait_for_outage(&mut cluster, 0)?;
        let _new = register(3)?;
        drop(leaving);
        wait_for_providers(survivor, [1, 3])?;
        // A renewal without quorum must not confirm the changes.
        thread::sleep(Duration::from_secs(6));

        stop(&mut cluster, &[0])?;
        cluster.members.restart(&[0, 1])?;
        wait_for_providers(cluster.ports[1], [1, 3])
    });
}
