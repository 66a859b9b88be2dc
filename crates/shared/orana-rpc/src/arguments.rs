//! Encodes and decodes the arguments of a call.
//!
//! The arguments are a separate Hessian stream. In a request they are surrounded by plain texts, which are
//! not added to the reference tables of a stream. The encoded arguments can therefore be copied into the
//! request unchanged.

use orana_core::{EncodedArguments, RpcError, RpcErrorCode};
use orana_wire::hessian::{DecodeError, Decoder, DecoderMark, EncodeError, Encoder, FromHessian, ToHessian, Value};

use crate::argument_text::{list_texts_at, text_at};
use crate::encode_buffer;
use crate::reply::describe_next;
use crate::service::MethodDefinition;

/// Encodes the arguments of one call.
pub struct ArgumentEncoder<'e, 'b> {
    out: &'e mut Encoder<'b>,
    count: usize,
}

/// Decodes the arguments of one call.
pub struct ArgumentDecoder<'a> {
    input: Decoder<'a>,
    count: usize,
    next: usize,
    method: Option<&'a MethodDefinition>,
}

/// An argument that does not match the method. The method is not called.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ArgumentError {
    /// The argument has another type.
    #[error(transparent)]
    Type(#[from] DecodeError),
    /// There are fewer arguments than parameters.
    #[error("the call has only {0} arguments")]
    Missing(usize),
}

/// Encodes the arguments that `push` adds.
pub fn encode_arguments(
    push: impl FnOnce(&mut ArgumentEncoder<'_, '_>) -> Result<(), EncodeError>,
) -> Result<EncodedArguments, RpcError> {
    let mut count = 0;
    let bytes = encode_buffer::encode_bytes(|out| {
        let mut arguments = ArgumentEncoder {
            out: &mut Encoder::new(out),
            count: 0,
        };
        push(&mut arguments)?;
        count = arguments.count;
        Ok(())
    })
    .map_err(|error: EncodeError| {
        RpcError::new(
            RpcErrorCode::Serialization,
            format!("cannot encode the arguments: {error}"),
        )
        .with_source(error)
    })?;
    Ok(from_encoded(bytes, count))
}

/// Encodes values of any type.
pub fn encode_values(arguments: &[Value]) -> Result<EncodedArguments, RpcError> {
    encode_arguments(|out| arguments.iter().try_for_each(|argument| out.push(argument)))
}

/// Creates arguments from received bytes.
pub(crate) fn from_encoded(bytes: bytes::Bytes, count: usize) -> EncodedArguments {
    EncodedArguments::new(bytes, count, text_at).with_list_items(list_texts_at)
}

/// Creates a decoder. Errors contain the name of `method`, if given.
pub fn decode_arguments<'a>(
    arguments: &'a EncodedArguments,
    method: Option<&'a MethodDefinition>,
) -> ArgumentDecoder<'a> {
    ArgumentDecoder {
        input: Decoder::new(arguments.bytes()),
        count: arguments.count(),
        next: 0,
        method,
    }
}

impl ArgumentEncoder<'_, '_> {
    /// Appends the next argument.
    pub fn push<T: ToHessian + ?Sized>(&mut self, argument: &T) -> Result<(), EncodeError> {
        argument.to_hessian(self.out)?;
        self.count += 1;
        Ok(())
    }
}

impl ArgumentDecoder<'_> {
    /// The number of arguments.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Decodes the next argument. The error contains the method, the index of the argument, its declared Java
    /// type, and the received type.
    #[allow(clippy::should_implement_trait, reason = "an iterator has items of one type")]
    pub fn next<T: FromHessian>(&mut self) -> Result<T, RpcError> {
        let index = self.next;
        self.next += 1;
        if index >= self.count {
            return Err(self.reject(index, None, ArgumentError::Missing(self.count)));
        }
        let here = self.input.mark();
        T::from_hessian(&mut self.input).map_err(|error| self.reject(index, Some(here), error.into()))
    }

    fn reject(&mut self, index: usize, at: Option<DecoderMark>, error: ArgumentError) -> RpcError {
        let received = at.and_then(|mark| {
            self.input.rewind(mark).ok()?;
            describe_next(&mut self.input).ok()
        });
        let declared = self.method.and_then(|method| method.parameters.get(index));
        let mut message = format!("argument {}", index + 1);
        if let Some(declared) = declared {
            message.push_str(&format!(" of type `{declared}`"));
        }
        message.push_str(&format!(" is invalid: {error}"));
        if let Some(received) = received {
            message.push_str(&format!("; received {received}"));
        }
        let rejected = RpcError::new(RpcErrorCode::Serialization, message).with_source(error);
        match self.method {
            Some(method) => rejected.with_subject(&method.name),
            None => rejected,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_decode_to_the_encoded_values() {
        let encoded = encode_arguments(|arguments| {
            arguments.push("text")?;
            arguments.push(&7_i32)?;
            arguments.push(&vec![1_i64, 2])
        })
        .unwrap();
        assert_eq!(encoded.count(), 3);
        let mut arguments = decode_arguments(&encoded, None);
        assert_eq!(arguments.next::<String>().unwrap(), "text");
        assert_eq!(arguments.next::<i32>().unwrap(), 7);
        assert_eq!(arguments.next::<Vec<i64>>().unwrap(), [1, 2]);
        let error = arguments.next::<String>().unwrap_err();
        assert_eq!(error.message(), "argument 4 is invalid: the call has only 3 arguments");
    }

    #[test]
    fn an_invalid_argument_is_reported_with_method_and_types() {
        let method = MethodDefinition::new("buy", ["java.lang.String", "int"], "void");
        let encoded = encode_arguments(|arguments| {
            arguments.push("text")?;
            arguments.push(&Vec::<i32>::new())
        })
        .unwrap();
        let mut arguments = decode_arguments(&encoded, Some(&method));
        arguments.next::<String>().unwrap();
        assert_eq!(
            arguments.next::<i32>().unwrap_err().to_string(),
            "`buy`: argument 2 of type `int` is invalid: expected an integer, found a list; received a list \
             [serialization]"
        );
    }
}
