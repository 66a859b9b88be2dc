//! Generic calls.

use orana_core::{Invocation, RpcErrorCode, ServiceKey};
use orana_rpc::{decode_reply, encode_arguments, generic_invocation};
use orana_wire::hessian::Value;

use super::shop::{self, INTERFACE};

fn generic(method: &str, types: &[&str], arguments: &[Value]) -> Invocation {
    generic_invocation(ServiceKey::parse(INTERFACE), method, Some(types), arguments).unwrap()
}

#[tokio::test]
async fn a_generic_call_selects_the_method_by_type_names() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let response = invoker
        .invoke(&generic("echo", &["java.lang.String"], &["hi".into()]))
        .await;
    assert_eq!(decode_reply::<String>(&response.unwrap()).unwrap(), "hi");
    let response = invoker.invoke(&generic("echo", &["int"], &[Value::Int(3)])).await;
    assert_eq!(decode_reply::<String>(&response.unwrap()).unwrap(), "int 3");
}

#[tokio::test]
async fn objects_in_a_generic_result_are_maps_with_their_class() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let order = Value::object("org.example.Order", [("item", Value::from("tea"))]);
    let response = invoker
        .invoke(&generic("value", &["java.lang.Object"], std::slice::from_ref(&order)))
        .await;
    let response: Value = decode_reply(&response.unwrap()).unwrap();
    assert!(response.as_map().is_some(), "{response:?}");
    assert_eq!(response.get("class").unwrap().as_text(), Some("org.example.Order"));
    let mut raw = generic("value", &["java.lang.Object"], &[order]);
    raw.attachments.set("generic", "raw.return");
    let response: Value = decode_reply(&invoker.invoke(&raw).await.unwrap()).unwrap();
    assert!(response.as_object().is_some(), "{response:?}");
}

#[tokio::test]
async fn json_texts_are_accepted_and_returned() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let mut invocation = generic("value", &["java.lang.Object"], &[r#"{"item":"tea","count":3}"#.into()]);
    invocation.attachments.set("generic", "gson");
    let response: String = decode_reply(&invoker.invoke(&invocation).await.unwrap()).unwrap();
    assert_eq!(response, r#"{"count":3,"item":"tea"}"#);
}

#[tokio::test]
async fn a_result_that_is_too_large_as_json_is_rejected() {
    let served = shop::serve().await;
    let invoker = served.invoker("timeout=60000").await;
    let mut invocation = generic("value", &["java.lang.Object"], &[r#""dense""#.into()]);
    invocation.attachments.set("generic", "gson");
    let error = invoker.invoke(&invocation).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Serialization);
    assert!(error.message().contains("8388608 bytes as JSON"), "{error}");
    // Returned as a value, the result stays small.
    let plain = generic("value", &["java.lang.Object"], &["dense".into()]);
    let reply = invoker.invoke(&plain).await.unwrap();
    assert!(reply.bytes().len() < 1000);
}

#[tokio::test]
async fn unsupported_generic_calls_are_rejected() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let mut invocation = generic("echo", &["java.lang.String"], &["hi".into()]);
    invocation.attachments.set("generic", "nativejava");
    let error = invoker.invoke(&invocation).await.unwrap_err();
    assert!(error.message().contains("`nativejava` is not supported"), "{error}");
    let arguments = encode_arguments(|arguments| arguments.push("x")).unwrap();
    let wrong = Invocation::new(shop::method("$invoke", "Ljava/lang/String;"), arguments);
    let error = invoker.invoke(&wrong).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
    assert!(error.message().contains("no method $invoke"), "{error}");
}

#[tokio::test]
async fn a_generic_call_uses_the_settings_of_its_target_method() {
    let served = shop::serve().await;
    let invoker = served.invoker("timeout=60000&pause.timeout=100").await;
    let error = invoker
        .invoke(&generic("pause", &["long"], &[Value::Long(60_000)]))
        .await
        .unwrap_err();
    assert_eq!(error.message(), "no response within 100ms");
    let response = invoker.invoke(&generic("echo", &["int"], &[Value::Int(3)])).await;
    assert_eq!(decode_reply::<String>(&response.unwrap()).unwrap(), "int 3");
}
