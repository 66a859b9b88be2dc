//! `$echo` over both protocols.

use std::sync::Arc;

use orana_core::{Connector, Invocation, Invoker, RpcError, ServiceKey};
use orana_rpc::dubbo::ServerOptions;
use orana_rpc::{ProtocolConnector, decode_reply, generic_invocation};
use orana_wire::hessian::Value;

use super::shop::{self, INTERFACE, Served};

const OBJECT: &str = "Ljava/lang/Object;";

/// A shop with these parameters, and its invokers for both protocols, which know no token.
async fn serve(parameters: &str) -> (Served, Vec<Arc<dyn Invoker>>) {
    let mut options = ServerOptions::default();
    options.http = true;
    let served = shop::serve_with(options, parameters).await;
    let mut invokers = Vec::new();
    for protocol in ["dubbo", "tri"] {
        let url = shop::url(served.port(), "").edit().protocol(protocol).build();
        invokers.push(ProtocolConnector::default().connect(&url).await.unwrap());
    }
    (served, invokers)
}

fn generic_echo(types: Option<&[&str]>, arguments: &[Value]) -> Invocation {
    generic_invocation(ServiceKey::parse(INTERFACE), "$echo", types, arguments).unwrap()
}

async fn result_of(invoker: &dyn Invoker, call: &Invocation) -> Result<Value, RpcError> {
    let result: Option<Value> = decode_reply(&invoker.invoke(call).await?)?;
    Ok(result.unwrap_or_default())
}

#[tokio::test]
async fn an_echo_returns_any_argument_also_in_a_generic_call() {
    let (_served, invokers) = serve("").await;
    let order = Value::object("org.example.Order", [("item", Value::from("tea"))]);
    let list = Value::list([Value::Int(1)]);
    for invoker in &invokers {
        for value in [Value::from("ok"), Value::Null, list.clone(), order.clone()] {
            let arguments = std::slice::from_ref(&value);
            for call in [
                shop::call("$echo", OBJECT, &[&value]),
                generic_echo(Some(&["java.lang.Object"]), arguments),
                generic_echo(None, arguments),
            ] {
                assert_eq!(result_of(&**invoker, &call).await.unwrap(), value, "{}", invoker.url());
            }
        }
        let error = invoker.invoke(&generic_echo(None, &[])).await.unwrap_err();
        assert!(error.message().contains("takes one argument, not 0"), "{error}");
    }
}

#[tokio::test]
async fn only_a_plain_echo_over_dubbo_needs_no_token() {
    let (_served, invokers) = serve("token=secret").await;
    for invoker in &invokers {
        let echo = shop::call("$echo", OBJECT, &[&"ok"]);
        let is_dubbo = invoker.url().protocol() == Some("dubbo");
        assert_eq!(result_of(&**invoker, &echo).await.is_ok(), is_dubbo);
        for call in [
            shop::call("echo", shop::TEXT, &[&"ok"]),
            generic_echo(None, &["ok".into()]),
        ] {
            let error = invoker.invoke(&call).await.unwrap_err();
            assert!(error.message().contains("nvalid token"), "{error}");
        }
    }
}
