//! Java exceptions with fields: converts between structs of the program and the exception classes that
//! an interface declares.

use bytes::Bytes;
pub use orana_core::Exception;
use orana_core::{RpcError, RpcErrorCode};
use orana_wire::hessian::java::{JavaType, Throwable};
use orana_wire::hessian::{FromHessian, ToHessian, from_bytes, to_bytes};

/// Creates the error that makes the caller see `exception`, so that Java throws this class. The struct
/// derives [`Hessian`](crate::Hessian) and flattens
/// [`hessian::java::Exception`](crate::hessian::java::Exception).
///
/// ```
/// #[derive(orana::Hessian)]
/// #[hessian(class = "org.example.SoldOut")]
/// struct SoldOut {
///     #[hessian(flatten)]
///     exception: orana::hessian::java::Exception,
///     left: i32,
/// }
///
/// fn buy(count: i32) -> orana::Result<()> {
///     let exception = orana::hessian::java::Exception::new("too few");
///     Err(orana::exception::throw(&SoldOut { exception, left: count - 1 }))
/// }
///
/// let error = buy(3).unwrap_err();
/// assert_eq!(error.to_string(), "org.example.SoldOut: too few");
/// assert_eq!(orana::exception::caught::<SoldOut>(&error).unwrap().left, 2);
/// ```
pub fn throw<E: ToHessian + JavaType>(exception: &E) -> RpcError {
    let reject = |why: String| {
        RpcError::new(
            RpcErrorCode::Serialization,
            format!("cannot throw exception `{}`: {why}", E::java_type()),
        )
    };
    let object: Bytes = match to_bytes(exception) {
        Ok(object) => object.freeze(),
        Err(error) => return reject(error.to_string()),
    };
    match from_bytes::<Throwable>(&object) {
        Ok(throwable) => RpcError::from_exception(Exception {
            class: throwable.class.into(),
            message: throwable.message.map(Into::into),
            object: Some(object),
        }),
        Err(error) => reject(error.to_string()),
    }
}

/// The exception in `error`, if it has the class of `E` and can be decoded.
pub fn caught<E: FromHessian + JavaType>(error: &RpcError) -> Option<E> {
    let exception = error.exception()?;
    if *exception.class != *E::java_type() {
        return None;
    }
    from_bytes(exception.object.as_ref()?).ok()
}

/// Replaces a `GenericException`, which Dubbo returns to generic calls, by the original exception. Only
/// its class and message are known.
pub(crate) fn unwrap_generic(error: RpcError) -> RpcError {
    let Some(exception) = generic_cause(&error) else {
        return error;
    };
    let mut thrown = RpcError::from_exception(exception);
    if let Some(call) = error.subject() {
        thrown = thrown.with_subject(call);
    }
    if let Some(address) = error.address() {
        thrown = thrown.with_address(address);
    }
    thrown.with_source(error)
}

fn generic_cause(error: &RpcError) -> Option<Exception> {
    let exception = error.exception()?;
    if !exception.class.ends_with(".rpc.service.GenericException") {
        return None;
    }
    let throwable: Throwable = from_bytes(exception.object.as_ref()?).ok()?;
    Some(Exception {
        class: throwable.get("exceptionClass")?.as_text()?.into(),
        message: throwable
            .get("exceptionMessage")
            .and_then(|message| message.as_text())
            .map(Into::into),
        object: None,
    })
}
