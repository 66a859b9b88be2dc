//! Generic calls, as gateways and consoles make them. Rules and load balancers use the method and the
//! arguments inside the call.

use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};

use orana::call::with_response_context;
use orana::{Application, Client, Export, Reference, Value};

use super::fleet::{Fleet, STEP_TIMEOUT, becomes, find};

#[orana::service(interface = "org.example.Orders")]
trait Orders {
    async fn page(&self, filter: HashMap<String, i32>, number: i32) -> orana::Result<i32>;
}

struct Pages;

impl Orders for Pages {
    async fn page(&self, _filter: HashMap<String, i32>, number: i32) -> orana::Result<i32> {
        Ok(number)
    }
}

/// The provider that answers a generic call.
async fn generic(reference: &Reference, method: &str, item: &str) -> String {
    let item = [Value::from(item)];
    let response = reference.call_generic(method, Some(&["java.lang.String"]), &item);
    response.await.unwrap().as_text().unwrap().to_owned()
}

#[tokio::test]
async fn rules_for_a_method_apply_to_its_generic_calls() {
    let regions: &[(&str, &[(&str, &str)])] = &[("east", &[("region", "east")]), ("west", &[("region", "west")])];
    let fleet = Fleet::of("generic-rules", regions).await;
    let stock = fleet.refer(&[]).await;
    // As in Dubbo, `arguments[0]` of a generic call is the name of the method.
    let rule = "force: true\nconditions: [ 'method=find => region=east', 'arguments[0]=count => region=west' ]\n";
    fleet.write("org.example.Stock::.condition-router", rule);
    becomes(stock.reference(), Ok(&["east"])).await;
    for (method, region) in [("find", "east"), ("count", "west")] {
        let mut reached = BTreeSet::new();
        for _ in 0..40 {
            reached.insert(generic(stock.reference(), method, "x").await);
        }
        assert_eq!(reached, BTreeSet::from([region.to_owned()]), "{method}");
    }
}

#[tokio::test]
async fn consistent_hashing_uses_the_arguments_inside_a_generic_call() {
    let fleet = Fleet::of("generic-hash", &[("a", &[]), ("b", &[]), ("c", &[])]).await;
    let stock = fleet.refer(&[("loadbalance", "consistenthash")]).await;
    let start = Instant::now();
    while stock.reference().addresses().len() < 3 {
        assert!(start.elapsed() < STEP_TIMEOUT, "not all providers are connected");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let mut reached = BTreeSet::new();
    for number in 0..30 {
        let item = format!("item-{number}");
        let typed = find(stock.reference(), &item).await.unwrap();
        assert_eq!(generic(stock.reference(), "find", &item).await, typed, "{item}");
        reached.insert(typed);
    }
    assert!(reached.len() > 1, "the keys are distributed over the providers");
}

/// The key consists of the first argument, here an object. The number of the page must not move the call.
#[tokio::test]
async fn consistent_hashing_of_an_object_ignores_the_other_arguments_and_is_explained() {
    let registry = "memory://hashed-objects";
    let mut providers = Vec::new();
    for _ in 0..4 {
        let provider = Application::new("orders").registry(registry).unwrap().provider();
        let export = Export::from(OrdersService::new(Pages));
        providers.push(provider.listen("127.0.0.1:0").export(export).start().await.unwrap());
    }
    let shop = Application::new("shop").registry(registry).unwrap().consumer();
    let calls = shop
        .refer_to("org.example.Orders")
        .parameter("loadbalance", "consistenthash");
    let calls = calls.await.unwrap();
    let start = Instant::now();
    while calls.addresses().len() < 4 {
        assert!(start.elapsed() < STEP_TIMEOUT, "not all providers are connected");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let mut reached = BTreeSet::new();
    for customer in 0..12 {
        let filter = Value::map([("customer", customer), ("state", 1)]);
        let mut seen = BTreeSet::new();
        for page in 0..5 {
            let arguments = [filter.clone(), Value::Int(page)];
            let explanation = calls.explain("page", &arguments).unwrap();
            let likely = explanation.candidates.iter().filter(|one| one.probability == Some(1.0));
            seen.extend(likely.map(|one| one.address.to_string()));
            let typed = calls.call("page", &["java.util.Map", "int"], &arguments);
            let generic = calls.call_generic("page", None, &arguments);
            for (reply, response) in [with_response_context(typed).await, with_response_context(generic).await] {
                assert_eq!(reply.unwrap().as_integer(), Some(i64::from(page)));
                seen.extend(response.provider.map(|provider| provider.to_string()));
            }
        }
        assert_eq!(seen.len(), 1, "customer {customer} reaches {seen:?}");
        reached.append(&mut seen);
    }
    assert!(reached.len() > 1, "the keys are distributed over the providers");
}
