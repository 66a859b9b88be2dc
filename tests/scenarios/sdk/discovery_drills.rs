//! Application-level discovery under 500 calls per second without retries. Each drill prints its failed
//! calls, and the required number is 0.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use orana::{Application, Client, Export, Provider, RegisterMode};
use orana_core::ServiceUrl;
use orana_tests::scenario::eventually;
use orana_tests::{TreeClient, run_scenario, tier};
use orana_wire::discovery::ServiceInstance;
use orana_wire::discovery::{MetadataInfo, StorageType};
use tokio::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(20);

#[orana::service(interface = "org.example.Stock")]
trait Stock {
    async fn count(&self) -> orana::Result<i32>;
}

#[orana::service(interface = "org.example.Price")]
trait Price {
    async fn cents(&self) -> orana::Result<i32>;
}

struct Shop;

impl Stock for Shop {
    async fn count(&self) -> orana::Result<i32> {
        Ok(1)
    }
}

impl Price for Shop {
    async fn cents(&self) -> orana::Result<i32> {
        Ok(2)
    }
}

#[tier(interop, upstream)]
fn no_call_over_dubbo_fails() {
    run_drills("dubbo");
}

#[tier(interop, upstream)]
fn no_call_over_triple_fails() {
    run_drills("tri");
}

#[tier(basic)]
fn the_only_instance_is_not_called_after_an_unreadable_one_has_replaced_it() {
    run_scenario("discovery-unreadable-successor", 0, |scenario| {
        let (server, runtime) = (scenario.start_default_server()?, Runtime::new()?);
        let tree = TreeClient::new(server.address())?;
        // The test registers this provider, which answers to the end, as another pod at its address would.
        let provider = Application::new("shop").provider().listen("127.0.0.1:0");
        let provider = runtime.block_on(provider.export(StockService::new(Shop)).start())?;
        let document = MetadataInfo::new("shop", &provider.urls());
        let register = |port: u16, revision: &str| {
            let mut instance = ServiceInstance::new("shop", "127.0.0.1", port);
            instance.set_revision(revision);
            instance.set_storage_type(StorageType::Remote);
            tree.put("/services/shop/only", &instance.to_curator_json(1))
        };
        tree.put(
            &format!("/dubbo/metadata/shop/{}", document.revision),
            &document.to_json(),
        )?;
        tree.put("/dubbo/mapping/org.example.Stock", "shop")?;
        register(provider.address().port(), &document.revision)?;
        let web = Application::new("web").registry(&format!("zookeeper://{}?file-cache=false", server.address()))?;
        let stock = runtime.block_on(web.consumer().refer::<StockClient>().check_wait(TIMEOUT).into_future())?;
        eventually(TIMEOUT, || Ok(runtime.block_on(stock.count()).map(drop)?))?;

        register(1, "missing")?;
        eventually(TIMEOUT, || {
            let error = runtime
                .block_on(stock.count())
                .err()
                .context("the old address is called")?;
            let awaited = "`shop` wait for revision `missing` (first 127.0.0.1:1): ";
            ensure!(error.message().contains(awaited), "{error}");
            Ok(())
        })?;

        register(provider.address().port(), &document.revision)?;
        eventually(TIMEOUT, || Ok(runtime.block_on(stock.count()).map(drop)?))
    });
}

fn run_drills(protocol: &str) {
    run_scenario(&format!("discovery-drills-{protocol}"), 0, |scenario| {
        let (server, runtime) = (scenario.start_default_server()?, Runtime::new()?);
        let tree = TreeClient::new(server.address())?;
        let application = |name: &str| {
            Application::new(name)
                .registry(&format!("zookeeper://{}?file-cache=false", server.address()))
                .unwrap()
        };
        // The weight is a part of the revision.
        let start = |name: &str, mode, weight: u32| {
            let service = Export::new(StockService::new(Shop))
                .parameter("weight", weight)
                .parameter("warmup", 0);
            application(name)
                .register_mode(mode)
                .provider()
                .listen(format!("{protocol}://127.0.0.1:0"))
                .export(service)
                .start()
        };
        let mut providers = runtime.block_on(try_join_all(
            [100; 3].map(|weight| start("shop", RegisterMode::Instance, weight)),
        ))?;
        let consumer = application("web")
            .consumer()
            .parameter("retries", 0)
            .parameter("timeout", 10_000);
        let stock = runtime.block_on(consumer.refer::<StockClient>().into_future())?;
        let counts = Arc::<[AtomicUsize; 2]>::default();
        let (started, all_calls) = (Instant::now(), Cell::new(0));
        runtime.spawn(call_forever(stock.clone(), Arc::clone(&counts)));
        let finish = |drill: &str, providers: &[Provider]| {
            wait_for_providers(&stock, providers).context(drill.to_owned())?;
            std::thread::sleep(Duration::from_millis(300));
            let [ok, failed] = [0, 1].map(|index| counts[index].swap(0, Ordering::SeqCst));
            eprintln!("    {protocol}: {drill}: {ok} calls succeeded, {failed} failed");
            all_calls.set(all_calls.get() + ok);
            ensure!(ok > 0 && failed == 0, "{drill}: {failed} calls failed");
            Ok(())
        };

        for _ in 0..3 {
            runtime.block_on(providers.remove(0).stop());
            providers.push(runtime.block_on(start("shop", RegisterMode::Instance, 101))?);
            finish("an instance changes from revision A to B", &providers)?;
        }

        runtime.block_on(providers[0].export(PriceService::new(Shop)))?;
        let price = runtime.block_on(consumer.refer::<PriceClient>().check_wait(TIMEOUT).into_future())?;
        ensure!(runtime.block_on(price.cents())? == 2 && price.reference().addresses().len() == 1);
        finish("one more interface", &providers)?;

        let silent = std::net::TcpListener::bind("127.0.0.1:0")?;
        let mut hanging = ServiceInstance::new("shop", "127.0.0.1", silent.local_addr()?.port());
        let without_revision = hanging.to_curator_json(1);
        hanging.set_revision("r");
        tree.put("/services/shop/hanging", &hanging.to_curator_json(1))?;
        eventually(TIMEOUT, || {
            let explanation = stock.reference().explain("count", &[])?.to_string();
            ensure!(
                explanation.contains("1 instances of `shop` wait for revision `r`"),
                "{explanation}"
            );
            Ok(())
        })?;
        finish("a metadata service hangs", &providers)?;

        tree.put("/services/shop/broken", "{\"name\"")?;
        tree.put(
            "/services/shop/foreign",
            &without_revision.replace("org.apache.dubbo", "com.example"),
        )?;
        tree.put("/services/shop/no-revision", &without_revision)?;
        tree.put("/dubbo/mapping/org.example.Stock", "shop,no-instances,in/valid")?;
        let newcomer = application("newcomer")
            .consumer()
            .refer::<StockClient>()
            .check_wait(TIMEOUT);
        drop(runtime.block_on(newcomer.into_future())?);
        finish("invalid instances and mappings", &providers)?;

        let five = ["a", "b", "c", "d", "e"].map(|name| start(name, RegisterMode::All, 100));
        providers.extend(runtime.block_on(try_join_all(five))?);
        // A start waits only a second for the instance after the interface is registered.
        eventually(TIMEOUT, || {
            let mapping = tree.data("/dubbo/mapping/org.example.Stock")?.unwrap_or_default();
            ensure!(String::from_utf8(mapping)?.split(',').count() == 8);
            Ok(())
        })?;
        finish("five applications publish their mappings", &providers)?;

        for (step, first) in [
            ("FORCE_INTERFACE", 3),
            ("FORCE_APPLICATION", 0),
            ("FORCE_INTERFACE", 3),
            ("APPLICATION_FIRST", 0),
        ] {
            let rule = format!("key: web\nstep: {step}\nforce: true");
            tree.put("/dubbo/config/DUBBO_SERVICEDISCOVERY_MIGRATION/web.migration", &rule)?;
            finish(step, &providers[first..])?;
        }

        // The document of the first instance names a closed port. The second instance has that document, too.
        // It replaces the hanging instance, because an explanation names only one missing revision.
        let closed = format!("127.0.0.1:{}", scenario.reserve_port()?);
        let url = ServiceUrl::parse(&format!("{protocol}://{closed}/org.example.Stock"))?;
        let document = MetadataInfo::new("shop", [&url]);
        for (node, port, revision) in [("lying", 1, &*document.revision), ("hanging", 2, "other")] {
            let mut instance = ServiceInstance::new("shop", "127.0.0.1", port);
            instance.set_revision(revision);
            instance.set_storage_type(StorageType::Remote);
            tree.put(&format!("/dubbo/metadata/shop/{revision}"), &document.to_json())?;
            tree.put(&format!("/services/shop/{node}"), &instance.to_curator_json(1))?;
        }
        eventually(TIMEOUT, || {
            let explanation = stock.reference().explain("count", &[])?.to_string();
            ensure!(
                explanation.contains(&closed) && explanation.contains("wait for revision `other`"),
                "{explanation}"
            );
            Ok(())
        })?;
        finish("documents with a wrong port and a wrong revision", &providers)?;

        let rate = all_calls.get() as f64 / started.elapsed().as_secs_f64();
        eprintln!("    {protocol}: {rate:.0} calls/s");
        Ok(())
    });
}

/// Counts successes and failures.
async fn call_forever(stock: StockClient, counts: Arc<[AtomicUsize; 2]>) {
    let mut tick = tokio::time::interval(Duration::from_millis(2));
    // On a host that cannot keep up, an unbounded backlog would make calls time out.
    let in_flight = Arc::new(tokio::sync::Semaphore::new(100));
    while let Ok(permit) = in_flight.clone().acquire_owned().await {
        tick.tick().await;
        let (stock, counts) = (stock.clone(), Arc::clone(&counts));
        // A slow call must not lower the rate.
        tokio::spawn(async move {
            let outcome = stock.count().await.inspect_err(|error| eprintln!("    {error}"));
            counts[usize::from(outcome.is_err())].fetch_add(1, Ordering::SeqCst);
            drop(permit);
        });
    }
}

fn wait_for_providers(stock: &StockClient, providers: &[Provider]) -> Result<()> {
    eventually(TIMEOUT, || {
        let known = stock.reference().addresses();
        let is_known = |provider: &Provider| known.contains(&provider.address().to_string());
        ensure!(
            known.len() == providers.len() && providers.iter().all(is_known),
            "{known:?}"
        );
        Ok(())
    })
}
