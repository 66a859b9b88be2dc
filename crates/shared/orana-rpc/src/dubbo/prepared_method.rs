//! The constant parts of the requests for one method at one provider, encoded once.
//!
//! A request consists of head, arguments and attachments. Plain texts are not added to the reference tables
//! of a Hessian stream, so separately encoded parts can be concatenated, and attachments can be appended to
//! the last part.

use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use orana_core::{Invocation, ServiceMethod, ServiceUrl};
use orana_wire::dubbo::FrameHeader;
use orana_wire::dubbo::frame::{finish_frame, start_frame};
use orana_wire::dubbo::version::PROTOCOL_VERSION;
use orana_wire::hessian::Encoder;

use crate::method_cache::{PreparedCall, ProviderTarget};
use crate::reserved_attachments::is_protocol_attachment;

/// The URL parameter that controls whether the provider receives the remaining time.
const COUNTDOWN_PARAMETER: &str = "enable-timeout-countdown";

/// A method at one provider.
#[derive(Debug)]
pub(super) struct PreparedMethod {
    head: Bytes,
    /// An encoded map without its end marker.
    attachments: Bytes,
    /// Whether the attachments contain a token.
    has_token: bool,
    /// The timeout, if the call has none.
    pub(super) timeout: Duration,
    /// Whether the provider sends no response (`return=false`).
    pub(super) one_way: bool,
    /// Whether the remaining time is sent (`enable-timeout-countdown`). If not set, it is sent for calls with
    /// a deadline.
    countdown: Option<bool>,
}

impl PreparedCall for PreparedMethod {
    fn prepare(method: &ServiceMethod, called: &str, url: &ServiceUrl) -> PreparedMethod {
        let ProviderTarget {
            interface,
            path,
            group,
            version,
        } = ProviderTarget::new(method, url);
        let version = version.unwrap_or("0.0.0");
        let mut head = BytesMut::new();
        let mut out = Encoder::new(&mut head);
        for text in [PROTOCOL_VERSION, interface, version, &method.name, &method.descriptor] {
            out.text(text);
        }
        let mut attachments = BytesMut::new();
        let mut out = Encoder::new(&mut attachments);
        out.start_map(None);
        let token = url.parameter("token").filter(|token| !token.is_empty());
        let pairs = [
            ("path", Some(path)),
            ("interface", Some(interface)),
            ("version", Some(version)),
            ("group", group),
            ("token", token),
        ];
        for (name, text) in pairs {
            if let Some(text) = text {
                out.text(name);
                out.text(text);
            }
        }
        PreparedMethod {
            has_token: token.is_some(),
            timeout: url.method_timeout(called),
            one_way: !url.method_flag_or(called, "return", true),
            countdown: url
                .method_parameter(called, COUNTDOWN_PARAMETER)
                .map(|_| url.method_flag_or(called, COUNTDOWN_PARAMETER, false)),
            head: head.freeze(),
            attachments: attachments.freeze(),
        }
    }
}

impl PreparedMethod {
    /// Appends the request frame. If the body exceeds `limit` bytes, nothing is appended and its length is
    /// returned as the error.
    pub(super) fn write_request(
        &self,
        header: &FrameHeader,
        invocation: &Invocation,
        left: Duration,
        limit: usize,
        out: &mut BytesMut,
    ) -> Result<(), usize> {
        let arguments = invocation.arguments().bytes();
        out.reserve(64 + self.head.len() + arguments.len() + self.attachments.len());
        let frame = start_frame(header, out);
        out.put_slice(&self.head);
        out.put_slice(arguments);
        out.put_slice(&self.attachments);
        let mut encoder = Encoder::new(out);
        let millis = u64::try_from(left.as_millis()).unwrap_or(u64::MAX).max(1);
        encoder.text("timeout");
        encoder.text(itoa::Buffer::new().format(millis));
        if self.countdown.unwrap_or(invocation.options.deadline.is_some()) {
            encoder.text("_TO");
            encoder.int(i32::try_from(millis).unwrap_or(i32::MAX));
        }
        for (name, text) in invocation.attachments.iter() {
            // The last entry with a name wins, so these names must not be repeated.
            if is_protocol_attachment(name) || (self.has_token && name == "token") {
                continue;
            }
            encoder.text(name);
            encoder.text(text);
        }
        encoder.end_map();
        finish_frame(out, frame, limit).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use orana_core::{EncodedArguments, ServiceKey};
    use orana_wire::dubbo::{InvocationHead, header::HEADER_BYTES};
    use orana_wire::hessian::{Decoder, Value};

    use super::*;
    use crate::encode_arguments;

    /// A request with one argument.
    struct SentRequest {
        head: InvocationHead,
        argument: Value,
        attachments: Value,
    }

    impl SentRequest {
        fn attachment(&self, name: &str) -> Option<&str> {
            self.attachments.get(name)?.as_text()
        }
    }

    fn read(url: &str, service: ServiceKey, invocation: impl FnOnce(&mut Invocation)) -> SentRequest {
        let method = Arc::new(ServiceMethod::new(service, "say", "Ljava/lang/String;"));
        let prepared = PreparedMethod::prepare(&method, &method.name, &ServiceUrl::parse(url).unwrap());
        let arguments = encode_arguments(|arguments| arguments.push("bob")).unwrap();
        let mut call = Invocation::new(method, arguments);
        invocation(&mut call);
        let (header, mut out) = (FrameHeader::request(7, true), BytesMut::new());
        prepared
            .write_request(&header, &call, Duration::from_millis(1500), usize::MAX, &mut out)
            .unwrap();
        let mut input = Decoder::new(&out[HEADER_BYTES..]);
        SentRequest {
            head: InvocationHead::read(&mut input).unwrap(),
            argument: input.value().unwrap(),
            attachments: input.value().unwrap(),
        }
    }

    #[test]
    fn a_request_contains_group_and_version_of_the_provider() {
        let url =
            "dubbo://h:1/shop/demo.Hi?interface=demo.Hi&group=g&version=1.0&token=t&enable-timeout-countdown=true";
        let call = read(url, ServiceKey::new("demo.Hi", Some("*"), Some("*")), |call| {
            call.attachments.set("trace", "x");
        });
        assert_eq!(
            (call.head.path.as_str(), call.head.version.as_str()),
            ("demo.Hi", "1.0")
        );
        let texts: Vec<_> = ["path", "interface", "version", "group", "token", "timeout", "trace"]
            .iter()
            .map(|name| call.attachment(name))
            .collect();
        let expected = ["shop/demo.Hi", "demo.Hi", "1.0", "g", "t", "1500", "x"].map(Some);
        assert_eq!(texts, expected);
        assert_eq!(call.attachments.get("_TO").unwrap().as_integer(), Some(1500));
        assert_eq!(call.argument.as_text(), Some("bob"));
    }

    #[test]
    fn attachments_cannot_override_those_of_the_protocol() {
        let url = "dubbo://h:1/demo.Hi?token=t";
        let call = read(url, ServiceKey::parse("demo.Hi"), |call| {
            for name in ["path", "interface", "version", "group", "token", "timeout", "trace"] {
                call.attachments.set(name, "other");
            }
        });
        let texts = ["path", "interface", "version", "group", "token", "timeout", "trace"];
        let texts = texts.map(|name| call.attachment(name));
        let expected = [
            Some("demo.Hi"),
            Some("demo.Hi"),
            Some("0.0.0"),
            None,
            Some("t"),
            Some("1500"),
            Some("other"),
        ];
        assert_eq!(texts, expected);
        // A program can set a token if the provider URL has none.
        let call = read("dubbo://h:1/demo.Hi", ServiceKey::parse("demo.Hi"), |call| {
            call.attachments.set("token", "known");
        });
        assert_eq!(call.attachment("token"), Some("known"));
    }

    #[test]
    fn the_remaining_time_is_sent_for_calls_with_a_deadline_unless_disabled() {
        let deadline = Some(std::time::Instant::now() + Duration::from_secs(9));
        for (parameters, deadline, sent) in [
            ("", None, false),
            ("", deadline, true),
            ("?enable-timeout-countdown=true", None, true),
            ("?enable-timeout-countdown=false", deadline, false),
            ("?say.enable-timeout-countdown=false", deadline, false),
            ("?hear.enable-timeout-countdown=false", deadline, true),
        ] {
            let url = format!("dubbo://h:1/demo.Hi{parameters}");
            let call = read(&url, ServiceKey::parse("demo.Hi"), |call| {
                call.options.deadline = deadline
            });
            let left = call.attachments.get("_TO").and_then(|left| left.as_integer());
            assert_eq!(left, sent.then_some(1500), "{parameters}");
        }
    }

    #[test]
    fn a_service_without_group_and_version_is_called_with_version_zero_and_no_group() {
        let call = read("dubbo://h:1/demo.Hi", ServiceKey::parse("demo.Hi"), |_| {});
        assert_eq!(call.head.version, "0.0.0");
        assert_eq!(
            (call.attachment("group"), call.attachment("path")),
            (None, Some("demo.Hi"))
        );
    }

    #[test]
    fn a_request_over_the_limit_writes_nothing() {
        let method = Arc::new(ServiceMethod::new(ServiceKey::parse("demo.Hi"), "say", ""));
        let prepared = PreparedMethod::prepare(&method, "say", &ServiceUrl::parse("dubbo://h:1/demo.Hi").unwrap());
        let call = Invocation::new(method, EncodedArguments::empty());
        let mut out = BytesMut::from(&b"before"[..]);
        let put = prepared.write_request(&FrameHeader::request(1, true), &call, Duration::ZERO, 10, &mut out);
        assert!(put.unwrap_err() > 10);
        assert_eq!(&out[..], b"before");
    }
}
