//! Converts a response frame into a result or an error with one of Dubbo's codes.

use bytes::Bytes;
use orana_core::{ReplyLayout, RpcError, RpcErrorCode, RpcReply};
use orana_wire::dubbo::response::error_text;
use orana_wire::dubbo::{FrameDirection, ResponseStatus, SerializationId};
use orana_wire::hessian::{Decoder, HessianKind};

use super::pending_requests::ResponseFrame;
use crate::exception;
use crate::reply::all_reply_attachments;

/// Longer texts are truncated. Java sends whole stack traces.
const MAX_ERROR_TEXT: usize = 2048;

/// An error status sent by the provider instead of a result. It is the source of the [`RpcError`] of the
/// call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", text.as_deref().unwrap_or("no reason was given"))]
pub struct ErrorResponse {
    /// The status of the response.
    pub status: ResponseStatus,
    /// The reason. Java sends a whole stack trace.
    pub text: Option<Box<str>>,
}

/// Decodes the result in a response.
pub(super) fn decode_response(response: ResponseFrame) -> Result<RpcReply, RpcError> {
    let ResponseFrame { header, body } = response;
    let status = match header.direction {
        FrameDirection::Response { status } => status,
        FrameDirection::Request { .. } => ResponseStatus::CLIENT_ERROR,
    };
    if !status.is_ok() {
        return Err(status_error(status, error_text(&header, &body).as_deref()));
    }
    if header.serialization != SerializationId::HESSIAN2 {
        let message = format!("unsupported serialization {} of the response", header.serialization);
        return Err(RpcError::new(RpcErrorCode::Serialization, message));
    }
    let broken = |error: &dyn std::fmt::Display| {
        RpcError::new(RpcErrorCode::Serialization, format!("invalid response: {error}"))
    };
    let mut input = Decoder::new(&body);
    let kind = input.integer().map_err(|error| broken(&error))?;
    let null = matches!(kind, 1 | 4) && matches!(input.peek(), Ok(HessianKind::Null));
    let start = body.len() - input.rest().len();
    let rest = |from: usize| body.get(from..).map_or_else(Bytes::new, |rest| body.slice_ref(rest));
    let reply = match (kind, null) {
        (0 | 3, _) => Err(exception::decode_exception(rest(start))),
        (1, true) | (2, _) => Ok(RpcReply::null()),
        (1, false) => Ok(RpcReply::new(ReplyLayout::Value, rest(start))),
        (4, true) => Ok(RpcReply::new(ReplyLayout::NullWithAttachments, rest(start + 1))),
        (4, false) => Ok(RpcReply::new(ReplyLayout::ValueWithAttachments, rest(start))),
        (5, _) => Ok(RpcReply::new(ReplyLayout::NullWithAttachments, rest(start))),
        (other, _) => Err(broken(&format_args!("unknown result kind {other}"))),
    };
    reply.map(|reply| reply.with_attachment_reader(all_reply_attachments))
}

/// Converts a status other than OK into an error with the same code as in Java.
fn status_error(status: ResponseStatus, text: Option<&str>) -> RpcError {
    let code = match status {
        ResponseStatus::SERIALIZATION_ERROR => RpcErrorCode::Serialization,
        ResponseStatus::CLIENT_TIMEOUT | ResponseStatus::SERVER_TIMEOUT => RpcErrorCode::Timeout,
        _ => RpcErrorCode::Network,
    };
    let rejected = ErrorResponse {
        status,
        text: text.map(|text| {
            text.get(..text.floor_char_boundary(MAX_ERROR_TEXT))
                .unwrap_or(text)
                .trim()
                .into()
        }),
    };
    RpcError::new(code, rejected.summary()).with_source(rejected)
}

impl ErrorResponse {
    /// The first line of the text. The following lines of Java's texts are a stack trace.
    fn summary(&self) -> String {
        let first = self.text.as_deref().and_then(|text| text.lines().next());
        match first {
            Some(first) => format!("rejected with {}: {}", self.status, first.trim_end()),
            None => format!("rejected with {}", self.status),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use orana_wire::dubbo::FrameHeader;
    use orana_wire::hessian::java::Throwable;
    use orana_wire::hessian::{Encoder, ToHessian};

    use super::*;
    use crate::{decode_reply, reply_attachments};

    fn response(status: ResponseStatus, write: impl FnOnce(&mut Encoder<'_>)) -> Result<RpcReply, RpcError> {
        let mut body = BytesMut::new();
        write(&mut Encoder::new(&mut body));
        decode_response(ResponseFrame {
            header: FrameHeader::response(1, status),
            body: body.freeze(),
        })
    }

    #[test]
    fn every_result_kind_is_decoded_and_extra_data_is_ignored() {
        let map = |out: &mut Encoder<'_>| {
            out.start_map(None);
            out.text("a");
            out.text("1");
            out.end_map();
        };
        let value = response(ResponseStatus::OK, |out| {
            out.int(1);
            out.text("v");
            out.null();
        });
        assert_eq!(decode_reply::<String>(&value.unwrap()).unwrap(), "v");
        for kind in [4, 5] {
            let reply = response(ResponseStatus::OK, |out| {
                out.int(kind);
                if kind == 4 {
                    out.null();
                }
                map(out);
            });
            let reply = reply.unwrap();
            assert_eq!(decode_reply::<Option<String>>(&reply).unwrap(), None);
            assert_eq!(reply_attachments(&reply).get("a"), Some("1"));
        }
        let reply = response(ResponseStatus::OK, |out| {
            out.int(4);
            out.text("v");
            map(out);
        });
        assert_eq!(reply_attachments(&reply.unwrap()).get("a"), Some("1"));
        let error = response(ResponseStatus::OK, |out| out.int(9)).unwrap_err();
        assert_eq!(error.message(), "invalid response: unknown result kind 9");
        assert_eq!(
            response(ResponseStatus::OK, |_| {}).unwrap_err().code(),
            RpcErrorCode::Serialization
        );
    }

    #[test]
    fn a_decoded_exception_keeps_class_message_and_bytes() {
        let thrown = Throwable::new("org.shop.SoldOut", "none left");
        let error = response(ResponseStatus::OK, |out| {
            out.int(0);
            thrown.to_hessian(out).unwrap();
        });
        let error = error.unwrap_err();
        let exception = error.exception().unwrap();
        assert_eq!(
            (&*exception.class, exception.message.as_deref()),
            ("org.shop.SoldOut", Some("none left"))
        );
        let object = exception.object.clone().unwrap();
        assert_eq!(orana_wire::hessian::from_bytes::<Throwable>(&object).unwrap(), thrown);
    }

    #[test]
    fn a_text_in_place_of_an_exception_becomes_its_message() {
        let error = response(ResponseStatus::OK, |out| {
            out.int(0);
            out.text("just words");
        });
        assert_eq!(error.unwrap_err().to_string(), "java.lang.RuntimeException: just words");
    }

    #[test]
    fn a_status_has_the_same_error_code_as_in_java() {
        for (status, code) in [
            (ResponseStatus::SERIALIZATION_ERROR, RpcErrorCode::Serialization),
            (ResponseStatus::SERVER_TIMEOUT, RpcErrorCode::Timeout),
            (ResponseStatus::BAD_REQUEST, RpcErrorCode::Network),
            (ResponseStatus::SERVER_THREADPOOL_EXHAUSTED, RpcErrorCode::Network),
            (ResponseStatus(99), RpcErrorCode::Network),
        ] {
            let error = response(status, |out| out.text("why")).unwrap_err();
            assert_eq!(error.code(), code, "{status}");
            assert!(error.message().ends_with(": why"), "{error}");
        }
    }
}
