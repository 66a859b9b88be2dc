//! Converts between Java exceptions and [`RpcError`].

use bytes::Bytes;
use orana_core::{Exception, RpcError, RpcErrorCode};
use orana_wire::hessian::java::Throwable;
use orana_wire::hessian::{EncodeError, Encoder, ToHessian, Value, from_bytes};

use crate::encode_buffer;

/// Dubbo's own exception, which every Java consumer can deserialize.
const RPC_EXCEPTION: &str = "org.apache.dubbo.rpc.RpcException";

/// Replaces all exceptions in generic calls, because the caller may not have their classes
/// (`org.apache.dubbo.rpc.service.GenericException`).
const GENERIC_EXCEPTION: &str = "org.apache.dubbo.rpc.service.GenericException";

/// Creates the exception for an error that is not an exception: Dubbo's `RpcException` with the error code,
/// or a `RuntimeException` for the code `Business`.
pub(crate) fn from_rpc_error(error: &RpcError) -> RpcError {
    let message = error.to_string();
    if error.code() == RpcErrorCode::Business {
        return RpcError::java_exception("java.lang.RuntimeException", message).with_status(error.status());
    }
    let throwable = Throwable {
        fields: vec![("code".to_owned(), Value::Int(i32::from(error.code().number())))],
        ..Throwable::new(RPC_EXCEPTION, &message)
    };
    thrown(throwable).with_status(error.status())
}

/// Converts an exception for the caller of a generic call. Class and message become texts.
pub(crate) fn to_generic_exception(error: RpcError) -> RpcError {
    let Some(exception) = error.exception() else {
        return error;
    };
    if matches!(&*exception.class, RPC_EXCEPTION | GENERIC_EXCEPTION) {
        return error;
    }
    let message = exception.message.as_deref();
    let both = match message {
        Some(message) => format!("{}: {message}", exception.class),
        None => exception.class.to_string(),
    };
    let throwable = Throwable {
        fields: vec![
            ("exceptionClass".to_owned(), Value::from(&*exception.class)),
            ("exceptionMessage".to_owned(), message.map_or(Value::Null, Value::from)),
        ],
        ..Throwable::new(GENERIC_EXCEPTION, &both)
    };
    thrown(throwable)
}

/// The error with an exception in its encoded form.
fn thrown(throwable: Throwable) -> RpcError {
    RpcError::from_exception(Exception {
        object: encode(&throwable).ok(),
        class: throwable.class.into(),
        message: throwable.message.map(Into::into),
    })
}

fn encode(throwable: &Throwable) -> Result<Bytes, EncodeError> {
    encode_buffer::encode_bytes(|out| throwable.to_hessian(&mut Encoder::new(out)))
}

/// Decodes an exception from `bytes`, a separate stream.
///
/// If it cannot be decoded, the result is an exception with the available information.
pub(crate) fn decode_exception(bytes: Bytes) -> RpcError {
    let throwable = from_bytes::<Throwable>(&bytes).unwrap_or_else(|error| {
        let value: Option<Value> = from_bytes(&bytes).ok();
        let message = match value.as_ref().and_then(Value::as_text) {
            Some(text) => text.to_owned(),
            None => format!("cannot decode the exception: {error}"),
        };
        Throwable::new("java.lang.RuntimeException", message)
    });
    RpcError::from_exception(Exception {
        class: throwable.class.into(),
        message: throwable.message.map(Into::into),
        object: Some(bytes),
    })
}

/// Encodes an exception as a separate stream.
pub(crate) fn encode_exception(exception: &Exception) -> Result<Bytes, EncodeError> {
    if let Some(object) = &exception.object {
        return Ok(object.clone());
    }
    let throwable = Throwable {
        class: exception.class.to_string(),
        message: exception.message.as_deref().map(str::to_owned),
        ..Throwable::default()
    };
    encode(&throwable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generic_caller_gets_class_and_message_as_texts() {
        let thrown = to_generic_exception(RpcError::java_exception("org.example.SoldOut", "none left"));
        let exception = thrown.exception().unwrap();
        assert_eq!(&*exception.class, GENERIC_EXCEPTION);
        let object: Throwable = orana_wire::hessian::from_bytes(exception.object.as_ref().unwrap()).unwrap();
        let text = |name| object.get(name).and_then(Value::as_text);
        assert_eq!(
            (text("exceptionClass"), text("exceptionMessage")),
            (Some("org.example.SoldOut"), Some("none left"))
        );
        let failed = from_rpc_error(&RpcError::new(RpcErrorCode::LimitExceeded, "full"));
        assert_eq!(&*to_generic_exception(failed).exception().unwrap().class, RPC_EXCEPTION);
    }

    #[test]
    fn a_business_error_becomes_a_runtime_exception() {
        let thrown = from_rpc_error(&RpcError::new(RpcErrorCode::Business, "no"));
        let exception = thrown.exception().unwrap();
        assert_eq!(&*exception.class, "java.lang.RuntimeException");
        assert!(exception.message.as_deref().unwrap().contains("no"));
    }
}
