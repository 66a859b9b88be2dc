//! Encodes and decodes the result of a successful call.

use orana_core::{Attachments, ReplyLayout, RpcError, RpcErrorCode, RpcReply};
use orana_wire::hessian::{DecodeError, Decoder, EncodeError, Encoder, FromHessian, HessianKind, ToHessian};

use crate::argument_text::plain_text;
use crate::encode_buffer;

/// The encoding of null.
const NULL: &[u8] = b"N";

/// Encodes `value` as the result of a call.
pub fn encode_reply<T: ToHessian + ?Sized>(value: &T) -> Result<RpcReply, RpcError> {
    let bytes =
        encode_buffer::encode_bytes(|out| value.to_hessian(&mut Encoder::new(out))).map_err(|error: EncodeError| {
            RpcError::new(
                RpcErrorCode::Serialization,
                format!("cannot encode the result: {error}"),
            )
            .with_source(error)
        })?;
    Ok(match &bytes[..] == NULL {
        true => RpcReply::null(),
        false => RpcReply::new(ReplyLayout::Value, bytes),
    })
}

/// Decodes the result of a call. Null can be decoded as `Option`, `Value` or `()`.
pub fn decode_reply<T: FromHessian>(reply: &RpcReply) -> Result<T, RpcError> {
    let (bytes, null) = match reply.layout() {
        ReplyLayout::Null | ReplyLayout::NullWithAttachments => (NULL, true),
        ReplyLayout::Value | ReplyLayout::ValueWithAttachments => (&reply.bytes()[..], false),
    };
    T::from_hessian(&mut Decoder::new(bytes)).map_err(|error| {
        let received = match null {
            true => "null".to_owned(),
            false => describe_next(&mut Decoder::new(bytes)).unwrap_or_else(|error| error.to_string()),
        };
        let message = format!(
            "the result is not a `{}`: {error}; received {received}",
            short_type_name::<T>()
        );
        RpcError::new(RpcErrorCode::Serialization, message).with_source(error)
    })
}

/// The attachments of a result, without the load report for adaptive load balancing. Values without a text
/// form are skipped. Empty if the attachments cannot be decoded.
pub fn reply_attachments(reply: &RpcReply) -> Attachments {
    let mut attachments = match reply.separate_attachments() {
        _ if reply.is_stream() => reply.attachments(),
        separate if separate.is_empty() => all_reply_attachments(reply),
        separate => separate.clone(),
    };
    attachments.remove("lb_adaptive");
    attachments
}

/// The attachments of a result, including those of the protocol.
pub(crate) fn all_reply_attachments(reply: &RpcReply) -> Attachments {
    let mut input = Decoder::new(reply.bytes());
    let read = match reply.layout() {
        ReplyLayout::Null | ReplyLayout::Value => return Attachments::new(),
        ReplyLayout::NullWithAttachments => read_attachments(&mut input),
        ReplyLayout::ValueWithAttachments => input.skip().and_then(|()| read_attachments(&mut input)),
    };
    read.unwrap_or_default()
}

/// Decodes a map, or null, as attachments. Values without a text form are skipped.
pub(crate) fn read_attachments(input: &mut Decoder<'_>) -> Result<Attachments, DecodeError> {
    let mut attachments = Attachments::new();
    if input.null()? {
        return Ok(attachments);
    }
    input.map(|input| {
        if input.peek()? != HessianKind::Text {
            input.skip()?;
            return input.skip();
        }
        let name = input.text()?;
        match input.peek()? {
            HessianKind::Bool | HessianKind::Int | HessianKind::Long | HessianKind::Double | HessianKind::Text => {
                let text = plain_text(input).ok_or(DecodeError::Text)?;
                attachments.set(&*name, &*text);
                Ok(())
            }
            _ => input.skip(),
        }
    })?;
    Ok(attachments)
}

/// Writes attachments as a map.
pub(crate) fn write_attachments<'a>(attachments: impl Iterator<Item = (&'a str, &'a str)>, out: &mut Encoder<'_>) {
    out.start_map(None);
    for (name, text) in attachments {
        out.text(name);
        out.text(text);
    }
    out.end_map();
}

/// Describes the next value, for errors.
pub(crate) fn describe_next(input: &mut Decoder<'_>) -> Result<String, DecodeError> {
    let kind = input.peek()?;
    Ok(match input.peek_type()? {
        Some(class) => format!("{kind} of type {class}"),
        None => kind.to_string(),
    })
}

/// The name of a type without module paths.
fn short_type_name<T>() -> String {
    let ends_word = |character: char| !(character.is_alphanumeric() || matches!(character, '_' | ':'));
    let words = std::any::type_name::<T>().split_inclusive(ends_word);
    words.map(|word| word.rsplit("::").next().unwrap_or(word)).collect()
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;

    #[test]
    fn a_result_decodes_to_the_encoded_value_and_null_has_no_bytes() {
        assert_eq!(decode_reply::<String>(&encode_reply("hi").unwrap()).unwrap(), "hi");
        let null = encode_reply(&Option::<i32>::None).unwrap();
        assert_eq!((null.layout(), null.bytes().len()), (ReplyLayout::Null, 0));
        assert_eq!(decode_reply::<Option<i32>>(&null).unwrap(), None);
        decode_reply::<()>(&encode_reply(&()).unwrap()).unwrap();
    }

    #[test]
    fn a_result_of_another_type_is_an_error_with_both_types() {
        let error = decode_reply::<Option<String>>(&encode_reply(&vec![1]).unwrap()).unwrap_err();
        assert_eq!(
            error.message(),
            "the result is not a `Option<String>`: expected a string, found a list; received a list"
        );
        let error = decode_reply::<i32>(&RpcReply::null()).unwrap_err();
        assert_eq!(
            error.message(),
            "the result is not a `i32`: expected an integer, found null; received null"
        );
    }

    #[test]
    fn attachments_are_decoded_after_the_value() {
        let mut bytes = BytesMut::new();
        let mut out = Encoder::new(&mut bytes);
        out.text("value");
        out.start_map(None);
        out.text("a");
        out.text("1");
        out.text("n");
        out.int(2);
        out.text("lb_adaptive");
        out.text("load:5");
        out.text("gone");
        out.start_list(None, 0).unwrap();
        out.end_map();
        let reply = RpcReply::new(ReplyLayout::ValueWithAttachments, bytes.freeze());
        assert_eq!(
            reply_attachments(&reply),
            Attachments::from_iter([("a", "1"), ("n", "2")])
        );
        assert_eq!(all_reply_attachments(&reply).get("lb_adaptive"), Some("load:5"));
        assert_eq!(decode_reply::<String>(&reply).unwrap(), "value");
    }
}
