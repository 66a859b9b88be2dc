//! Converts arguments between one Hessian stream, as in `dubbo://`, and separate streams, as in Triple.
//!
//! Lists and objects can refer to classes and objects that are earlier in their stream. Unless all of them
//! stand in the first argument, the arguments are decoded and encoded again.

use bytes::{Bytes, BytesMut};
use orana_core::{EncodedArguments, RpcError, RpcErrorCode};
use orana_wire::hessian::{DecodeError, Decoder, Encoder, FromHessian, HessianKind, Value};

use crate::arguments::{encode_values, from_encoded};

/// Joins separate streams.
pub(super) fn join_arguments(arguments: &[Bytes]) -> Result<EncodedArguments, RpcError> {
    if let [only] = arguments {
        return Ok(from_encoded(only.clone(), 1));
    }
    let are_plain = arguments.iter().skip(1).all(|argument| {
        let kind = Decoder::new(argument).peek();
        kind.is_ok_and(is_scalar)
    });
    if are_plain {
        let mut joined = BytesMut::with_capacity(arguments.iter().map(Bytes::len).sum());
        arguments.iter().for_each(|argument| joined.extend_from_slice(argument));
        return Ok(from_encoded(joined.freeze(), arguments.len()));
    }
    let values: Result<Vec<Value>, DecodeError> = arguments
        .iter()
        .map(|argument| Value::from_hessian(&mut Decoder::new(argument)))
        .collect();
    encode_values(&values.map_err(unreadable)?)
}

/// Splits arguments into separate streams.
pub(super) fn split_arguments(arguments: &EncodedArguments) -> Result<Vec<Bytes>, RpcError> {
    let bytes = arguments.bytes();
    if arguments.count() <= 1 {
        return Ok((arguments.count() == 1).then(|| bytes.clone()).into_iter().collect());
    }
    let mut input = Decoder::new(bytes);
    let mut separate = Vec::with_capacity(arguments.count());
    for index in 0..arguments.count() {
        if index > 0 && !input.peek().is_ok_and(is_scalar) {
            return split_values(arguments);
        }
        let start = bytes.len() - input.rest().len();
        input.skip().map_err(unreadable)?;
        let end = bytes.len() - input.rest().len();
        separate.push(bytes.slice(start..end));
    }
    Ok(separate)
}

fn split_values(arguments: &EncodedArguments) -> Result<Vec<Bytes>, RpcError> {
    let mut input = Decoder::new(arguments.bytes());
    (0..arguments.count())
        .map(|_| {
            let value = Value::from_hessian(&mut input).map_err(unreadable)?;
            let mut separate = BytesMut::new();
            let written = Encoder::new(&mut separate).value(&value);
            written.map_err(|error| RpcError::new(RpcErrorCode::Serialization, error.to_string()))?;
            Ok(separate.freeze())
        })
        .collect()
}

/// Whether values of this kind never refer to other parts of their stream.
fn is_scalar(kind: HessianKind) -> bool {
    !matches!(
        kind,
        HessianKind::List | HessianKind::Map | HessianKind::Object | HessianKind::Reference
    )
}

fn unreadable(error: DecodeError) -> RpcError {
    RpcError::new(
        RpcErrorCode::Serialization,
        format!("cannot decode the arguments: {error}"),
    )
    .with_source(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_survive_being_split_and_joined() {
        let item = || Value::object("demo.Item", [("name", Value::from("x")), ("count", Value::from(2))]);
        let lists: [&[Value]; 5] = [
            &[],
            &[item()],
            &[item(), Value::from("text"), Value::Null],
            &[item(), item()],
            &[Value::from(1), Value::list([item()]), item()],
        ];
        for values in lists {
            let joined = encode_values(values).unwrap();
            let separate = split_arguments(&joined).unwrap();
            assert_eq!(separate.len(), values.len());
            for (bytes, value) in separate.iter().zip(values) {
                let alone = encode_values(std::slice::from_ref(value)).unwrap();
                assert_eq!(bytes, alone.bytes());
            }
            assert_eq!(join_arguments(&separate).unwrap().bytes(), joined.bytes());
        }
    }
}
