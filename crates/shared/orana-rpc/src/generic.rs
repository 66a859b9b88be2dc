//! Generic calls. `$invoke` has the method name, the names of the parameter types, and the arguments as plain
//! values or JSON texts.
//!
//! This module encodes such calls and converts them for services with typed methods. Objects are maps with
//! their class under `class`, enum constants are their names.

use std::sync::Arc;

use bytes::Bytes;
use orana_core::{
    EncodedArguments, Invocation, ReplyLayout, RpcError, RpcErrorCode, RpcReply, ServiceKey, ServiceMethod,
};
use orana_wire::dubbo::ParameterDescriptor;
use orana_wire::hessian::{Decoder, Encoder, FromHessian, Value};

use crate::arguments::{encode_arguments, encode_values};
use crate::generic_values;
use crate::json;
use crate::overload::{self, OverloadMatch};
use crate::reply::{decode_reply, encode_reply, reply_attachments, write_attachments};
use crate::service::{MethodDefinition, ServiceDefinition};

/// The parameter types of `$invoke`.
pub(crate) const INVOKE_DESCRIPTOR: &str = "Ljava/lang/String;[Ljava/lang/String;[Ljava/lang/Object;";

/// The method of every service that returns its argument. As in Java, it runs before the limits of the service are
/// checked, and needs the token only over Triple, whose headers are checked first.
pub const ECHO: &str = "$echo";

/// The parameter type of `$echo`.
pub(crate) const ECHO_DESCRIPTOR: &str = "Ljava/lang/Object;";

/// The format of arguments and result in a generic call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GenericMode {
    /// Objects as maps.
    Map,
    /// Arguments as maps, the result unchanged.
    RawResult,
    /// JSON texts.
    Json,
}

/// What a generic call asks for.
#[derive(Debug)]
pub(crate) enum GenericTarget {
    /// The method with this index, and its converted arguments.
    Method(usize, EncodedArguments),
    /// `$echo` with its argument, which is the result in every format.
    Echo(Bytes),
}

/// Creates a generic call of `method` with the Java names of its parameter types. Without them, the method
/// must not be overloaded. `arguments` are plain values; an object is a map with its class under `class`.
///
/// The result is a plain value as well. Decode it with [`decode_reply`]`::<Value>`.
pub fn generic_invocation(
    service: impl Into<Arc<ServiceKey>>,
    method: &str,
    types: Option<&[&str]>,
    arguments: &[Value],
) -> Result<Invocation, RpcError> {
    let types = types.map_or(Value::Null, |types| {
        Value::typed_list("[string", types.iter().map(|name| Value::from(*name)))
    });
    let encoded = encode_arguments(|push| {
        push.push(method)?;
        push.push(&types)?;
        push.push(&Value::typed_list("[object", arguments.iter().cloned()))
    })?;
    let method = ServiceMethod::new(service, "$invoke", INVOKE_DESCRIPTOR);
    let mut invocation = Invocation::new(Arc::new(method), encoded);
    invocation.attachments.set("generic", "true");
    Ok(invocation)
}

impl GenericMode {
    /// Parses the attachment `generic`. As in Java, an absent value means `true`.
    pub(crate) fn parse(value: Option<&str>) -> Result<GenericMode, String> {
        match value {
            None | Some("" | "true") => Ok(GenericMode::Map),
            Some("raw.return") => Ok(GenericMode::RawResult),
            Some("gson") => Ok(GenericMode::Json),
            Some(other) => Err(format!("generic mode `{other}` is not supported; use `true` or `gson`")),
        }
    }
}

/// Finds the target method of a generic call and converts the arguments for it. The error is sent to the
/// caller.
pub(crate) fn decode_generic_call(
    arguments: &EncodedArguments,
    kind: GenericMode,
    definition: &ServiceDefinition,
) -> Result<GenericTarget, String> {
    let mut input = Decoder::new(arguments.bytes());
    let read = |error| format!("cannot decode the arguments of a generic call: {error}");
    let name = String::from_hessian(&mut input).map_err(read)?;
    let types = Option::<Vec<String>>::from_hessian(&mut input).map_err(read)?;
    let values = Option::<Vec<Value>>::from_hessian(&mut input)
        .map_err(read)?
        .unwrap_or_default();
    if let Some(types) = &types
        && types.len() != values.len()
    {
        return Err(format!(
            "{name} has {} parameter types and {} arguments",
            types.len(),
            values.len()
        ));
    }
    // Gateways and test tools wrap `$echo` like every other method.
    if name == ECHO {
        if values.len() != 1 {
            return Err(format!("`{ECHO}` takes one argument, not {}", values.len()));
        }
        let argument = encode_values(&values).map_err(|error| error.to_string())?;
        return Ok(GenericTarget::Echo(argument.bytes().clone()));
    }
    let values: Vec<Value> = match kind {
        GenericMode::Map | GenericMode::RawResult => generic_values::maps_to_objects(&values),
        GenericMode::Json => {
            // JSON texts can only be converted once the overload is known.
            let (_, method) = find_method(definition, &name, types.as_deref(), values.len(), None)?;
            let declared = method.parameters.iter();
            let texts = values
                .iter()
                .zip(declared)
                .map(|(text, declared)| match text.as_text() {
                    Some(text) => json::to_value(text, declared),
                    None => Err(format!("an argument of `{name}` is not a JSON text")),
                });
            texts.collect::<Result<_, _>>()?
        }
    };
    let encoded = encode_values(&values).map_err(|error| error.to_string())?;
    let (number, _) = find_method(definition, &name, types.as_deref(), values.len(), Some(&encoded))?;
    Ok(GenericTarget::Method(number, encoded))
}

fn find_method<'d>(
    definition: &'d ServiceDefinition,
    name: &str,
    types: Option<&[String]>,
    count: usize,
    arguments: Option<&EncodedArguments>,
) -> Result<(usize, &'d MethodDefinition), String> {
    let unknown = || {
        let types = types.map_or_else(
            || format!("{count} arguments"),
            |types| format!("({})", types.join(", ")),
        );
        format!("Service not found: {}, no method {name} {types}", definition.interface)
    };
    let descriptor = types.map(ParameterDescriptor::from_java_names);
    let descriptor = descriptor.as_ref().map(ParameterDescriptor::as_str);
    let number = match overload::by_descriptor(definition, name, descriptor, count) {
        OverloadMatch::One(number) => Some(number),
        OverloadMatch::Several => arguments.and_then(|arguments| overload::by_arguments(definition, name, arguments)),
        OverloadMatch::None => None,
    };
    let found = number.and_then(|number| Some((number, definition.methods.get(number)?)));
    found.ok_or_else(unknown)
}

/// Converts the result of a generic call. A JSON text has at most `limit` bytes.
pub(crate) fn encode_generic_result(reply: RpcReply, kind: GenericMode, limit: usize) -> Result<RpcReply, RpcError> {
    if kind == GenericMode::RawResult || matches!(reply.layout(), ReplyLayout::Null | ReplyLayout::NullWithAttachments)
    {
        return Ok(reply);
    }
    let value: Value = decode_reply(&reply)?;
    let value = match kind {
        GenericMode::Json => {
            let text = json::to_text(&value, limit);
            Value::from(
                text.map_err(|error| RpcError::new(RpcErrorCode::Serialization, error.to_string()).with_source(error))?,
            )
        }
        _ => generic_values::objects_to_maps(&value),
    };
    let plain = encode_reply(&value)?;
    let attachments = reply_attachments(&reply);
    if attachments.is_empty() {
        return Ok(plain);
    }
    // Keep the attachments of the result.
    let bytes = crate::encode_buffer::encode_bytes(|out| {
        out.extend_from_slice(plain.bytes());
        write_attachments(attachments.iter(), &mut Encoder::new(out));
        Ok::<_, RpcError>(())
    })?;
    Ok(RpcReply::new(ReplyLayout::ValueWithAttachments, bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decode_arguments;

    /// Decodes the call of a method of the service.
    fn decode_call(
        arguments: &EncodedArguments,
        kind: GenericMode,
        definition: &ServiceDefinition,
    ) -> Result<(usize, EncodedArguments), String> {
        match decode_generic_call(arguments, kind, definition)? {
            GenericTarget::Method(method, arguments) => Ok((method, arguments)),
            GenericTarget::Echo(_) => panic!("no method of the service"),
        }
    }

    fn shop() -> ServiceDefinition {
        let buy = |parameters: &[&'static str]| MethodDefinition::new("buy", parameters.iter().copied(), "void");
        let methods = vec![
            buy(&["java.lang.String", "int"]),
            buy(&["java.lang.String", "long"]),
            buy(&["org.example.Order"]),
        ];
        ServiceDefinition::new("org.example.Shop", methods)
    }

    fn arguments(method: &str, types: &[&str], values: &[Value]) -> EncodedArguments {
        let invocation =
            generic_invocation(ServiceKey::parse("org.example.Shop"), method, Some(types), values).unwrap();
        invocation.arguments().clone()
    }

    #[test]
    fn a_generic_call_finds_the_overload_by_its_types() {
        let values = [Value::from("tea"), Value::Int(3)];
        let (method, encoded) = decode_call(
            &arguments("buy", &["java.lang.String", "long"], &values),
            GenericMode::Map,
            &shop(),
        )
        .unwrap();
        assert_eq!(method, 1);
        let mut arguments = decode_arguments(&encoded, None);
        assert_eq!(arguments.next::<String>().unwrap(), "tea");
        assert_eq!(arguments.next::<i64>().unwrap(), 3);
    }

    #[test]
    fn a_generic_call_of_an_unknown_method_is_an_error() {
        let error = decode_call(
            &arguments("sell", &["int"], &[Value::Int(1)]),
            GenericMode::Map,
            &shop(),
        )
        .unwrap_err();
        assert_eq!(error, "Service not found: org.example.Shop, no method sell (int)");
        let error = decode_call(&arguments("buy", &["int"], &[]), GenericMode::Map, &shop()).unwrap_err();
        assert_eq!(error, "buy has 1 parameter types and 0 arguments");
        assert!(
            GenericMode::parse(Some("nativejava"))
                .unwrap_err()
                .contains("`nativejava`")
        );
    }

    #[test]
    fn a_map_with_a_class_becomes_an_object_at_any_depth() {
        let order = |id: i32| Value::map([("class", "org.example.Order".into()), ("id", Value::Int(id))]);
        let values = [Value::list([order(1), Value::map([("next", order(2))])])];
        let (_, encoded) = decode_call(
            &arguments("buy", &["org.example.Order"], &values),
            GenericMode::Map,
            &shop(),
        )
        .unwrap();
        let arrived: Value = decode_arguments(&encoded, None).next().unwrap();
        let object = |id: i32| Value::object("org.example.Order", [("id", Value::Int(id))]);
        assert_eq!(arrived, Value::list([object(1), Value::map([("next", object(2))])]));
    }

    #[test]
    fn shared_parts_of_a_generic_argument_stay_shared() {
        let doubled = (0..100).fold(Value::list([]), |inner, _| Value::list([inner.clone(), inner]));
        let (_, encoded) = decode_call(
            &arguments("buy", &["org.example.Order"], std::slice::from_ref(&doubled)),
            GenericMode::Map,
            &shop(),
        )
        .unwrap();
        assert!(encoded.bytes().len() < 1000);
        assert_eq!(decode_arguments(&encoded, None).next::<Value>().unwrap(), doubled);
        assert_eq!(generic_values::objects_to_maps(&doubled), doubled);
    }

    #[test]
    fn json_texts_are_converted_to_the_parameter_types() {
        let values = [Value::from("\"tea\""), Value::from("3")];
        let types = ["java.lang.String", "long"];
        let (method, encoded) = decode_call(&arguments("buy", &types, &values), GenericMode::Json, &shop()).unwrap();
        assert_eq!(method, 1);
        let mut arguments = decode_arguments(&encoded, None);
        assert_eq!(arguments.next::<String>().unwrap(), "tea");
        assert!(matches!(arguments.next::<Value>().unwrap(), Value::Long(3)));
    }

    #[test]
    fn objects_become_maps_and_constants_become_names() {
        let order = Value::object(
            "org.example.Order",
            [
                ("item", Value::from("tea")),
                ("state", Value::enumerated("org.example.State", "SHIPPED")),
                (
                    "buyer",
                    Value::object("org.example.Buyer", [("name", Value::from("bob"))]),
                ),
            ],
        );
        let map = generic_values::objects_to_maps(&order);
        let text = |value: &Value, name: &str| value.get(name).and_then(Value::as_text).unwrap().to_owned();
        assert_eq!(text(&map, "class"), "org.example.Order");
        assert_eq!(text(&map, "state"), "SHIPPED");
        assert_eq!(text(map.get("buyer").unwrap(), "name"), "bob");
        let json = encode_generic_result(encode_reply(&order).unwrap(), GenericMode::Json, 1000).unwrap();
        let json: String = decode_reply(&json).unwrap();
        assert_eq!(json, r#"{"item":"tea","state":"SHIPPED","buyer":{"name":"bob"}}"#);
    }
}
