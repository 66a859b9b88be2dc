//! Results of the `mock` parameter: converts the text of a rule into a value of the method's return
//! type, or calls an implementation of the program.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_core::{BoxFuture, Invocation, Invoker, RpcError, RpcErrorCode, RpcReply, ServiceUrl};
use orana_routing::cluster::{MockAction, MockAnswers, MockValue};
use orana_rpc::{LocalInvoker, Service, ServiceDefinition, encode_reply, json_value};
use orana_wire::hessian::Value;

/// The message of mocked exceptions, as in Dubbo.
const MESSAGE: &str = "mocked exception for service degradation.";

/// The mocks of one interface.
#[derive(Clone, Default)]
pub(crate) struct ValueMocks {
    interface: Arc<str>,
    /// The Java return type of each method.
    returns: Arc<BTreeMap<String, String>>,
    implementations: BTreeMap<String, Arc<dyn Service>>,
}

impl ValueMocks {
    /// Adds an implementation.
    pub(crate) fn with(mut self, name: &str, service: Arc<dyn Service>) -> ValueMocks {
        self.implementations.insert(name.to_owned(), service);
        self
    }

    /// Sets the interface and the return types of its methods.
    pub(crate) fn for_interface(mut self, definition: &ServiceDefinition) -> ValueMocks {
        self.interface = Arc::from(&*definition.interface);
        let returns = |method: &orana_rpc::MethodDefinition| (method.name.to_string(), method.returns.to_string());
        self.returns = Arc::new(definition.methods.iter().map(returns).collect());
        self
    }

    fn value(&self, method: &str, returned: &MockValue) -> Value {
        let declared = self.returns.get(method).map_or("java.lang.Object", String::as_str);
        match returned {
            MockValue::Null => Value::Null,
            MockValue::Empty if is_list(declared) => Value::list([]),
            MockValue::Empty if is_text(declared) => Value::from(""),
            MockValue::Empty => Value::map::<Value, Value>([]),
            // For a method that returns a string, unquoted text is the string itself.
            MockValue::Text(text) if is_text(declared) && !text.starts_with('"') => Value::from(&**text),
            MockValue::Text(text) => json_value(text, declared).unwrap_or_else(|_| Value::from(&**text)),
        }
    }

    async fn implementation(&self, invocation: &Invocation, name: Option<&str>) -> Result<RpcReply, RpcError> {
        let usual = format!("{}Mock", self.interface);
        let name = name.unwrap_or(&usual);
        let Some(service) = self.implementations.get(name) else {
            let known: Vec<&str> = self.implementations.keys().map(String::as_str).collect();
            let known = if known.is_empty() {
                "none".to_owned()
            } else {
                known.join(", ")
            };
            let message = format!("unknown mock `{name}`; available: {known} (add one with `ReferenceBuilder::mock`)");
            return Err(RpcError::new(RpcErrorCode::Unknown, message));
        };
        let url = ServiceUrl::builder("mock", "127.0.0.1").path(&self.interface).build();
        LocalInvoker::new(url, Arc::clone(service)).invoke(invocation).await
    }
}

fn is_text(declared: &str) -> bool {
    matches!(declared, "java.lang.String" | "java.lang.CharSequence")
}

fn is_list(declared: &str) -> bool {
    let plain = declared.split('<').next().unwrap_or_default();
    plain.ends_with("[]")
        || matches!(
            plain,
            "java.util.List" | "java.util.Collection" | "java.util.Set" | "java.util.ArrayList"
        )
}

impl MockAnswers for ValueMocks {
    fn respond<'a>(
        &'a self,
        invocation: &'a Invocation,
        action: &'a MockAction,
    ) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            match action {
                MockAction::Return(returned) => {
                    encode_reply(&self.value(&invocation.effective_method_name(), returned))
                }
                MockAction::Throw(None) => Err(RpcError::new(RpcErrorCode::Unknown, MESSAGE)),
                MockAction::Throw(Some(class)) => Err(RpcError::java_exception(&**class, MESSAGE)),
                MockAction::Implementation(name) => self.implementation(invocation, name.as_deref()).await,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use orana_rpc::MethodDefinition;

    use super::*;

    fn value(returns: &'static str, text: &str) -> Value {
        let method = MethodDefinition::new("say", std::iter::empty::<&'static str>(), returns);
        let mocks = ValueMocks::default().for_interface(&ServiceDefinition::new("org.Shop", vec![method]));
        let returned = match text {
            "null" => MockValue::Null,
            "empty" => MockValue::Empty,
            text => MockValue::Text(text.into()),
        };
        mocks.value("say", &returned)
    }

    #[test]
    fn a_text_is_converted_to_the_return_type_of_the_method() {
        assert_eq!(value("java.lang.String", "plain words"), Value::from("plain words"));
        assert_eq!(value("java.lang.String", "\"quoted\""), Value::from("quoted"));
        assert_eq!(value("java.lang.String", "5"), Value::from("5"));
        assert_eq!(value("int", "5"), Value::Int(5));
        assert_eq!(value("long", "5"), Value::Long(5));
        assert_eq!(value("double", "5"), Value::Double(5.0));
        assert_eq!(value("boolean", "true"), Value::Bool(true));
        assert_eq!(
            value("java.util.List", "[1,2]"),
            Value::list([Value::Int(1), Value::Int(2)])
        );
        assert_eq!(value("java.util.List", "empty"), Value::list([]));
        assert_eq!(value("long[]", "empty"), Value::list([]));
        assert_eq!(value("org.Order", "empty"), Value::map::<Value, Value>([]));
        assert_eq!(value("org.Order", "null"), Value::Null);
        assert_eq!(value("org.Order", "no { json"), Value::from("no { json"));
    }
}
