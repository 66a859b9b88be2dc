//! Frames encoded by Dubbo Java: decoding, encoding, and the responses to invalid frames.

use bytes::BytesMut;
use orana_wire::dubbo::event::{put_heartbeat, put_heartbeat_response, put_read_only};
use orana_wire::dubbo::frame::{DEFAULT_MAX_BODY_BYTES, finish_frame, oversized_body_message, start_frame};
use orana_wire::dubbo::request::HeadDecodeError;
use orana_wire::dubbo::response::{error_text, put_error};
use orana_wire::dubbo::version::reads_response_attachments;
use orana_wire::dubbo::*;
use orana_wire::hessian::{DecodeError, DecodeLimits, Decoder, Encoder, Value};

fn bytes_of(hex: &str) -> Vec<u8> {
    let digits = hex.as_bytes().chunks(2);
    digits
        .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap())
        .collect()
}

fn frame_of(bytes: &[u8]) -> (FrameHeader, &[u8]) {
    match FrameDecoder::new(DEFAULT_MAX_BODY_BYTES).next(bytes) {
        Ok(FrameStep::Frame { header, body, consumed }) if consumed == bytes.len() => (header, body),
        other => panic!("not one frame: {other:?}"),
    }
}

/// Decodes a request: the head, the arguments and the attachments.
fn read_request(body: &[u8]) -> Result<(InvocationHead, Vec<Value>), HeadDecodeError> {
    let mut input = Decoder::new(body);
    let head = InvocationHead::read(&mut input)?;
    let values = (0..=head.descriptor.count()).map(|_| input.value());
    let values = values.collect::<Result<_, DecodeError>>()?;
    Ok((head, values))
}

fn put_request(header: &FrameHeader, head: &InvocationHead, values: &[Value]) -> BytesMut {
    let mut out = BytesMut::new();
    let frame = start_frame(header, &mut out);
    let mut body = Encoder::new(&mut out);
    head.write(&mut body);
    values.iter().try_for_each(|value| body.value(value)).unwrap();
    finish_frame(&mut out, frame, DEFAULT_MAX_BODY_BYTES).unwrap();
    out
}

/// A request that was encoded by Java.
type Captured = (
    &'static str,
    i64,
    &'static str,
    &'static str,
    Vec<Value>,
    Vec<(&'static str, &'static str)>,
);

/// Frames with their id, method, descriptor, arguments and attachments. All of them call `demo.Hi`.
fn requests() -> Vec<Captured> {
    let hi = ("path", "demo.Hi");
    let echo = "dabbc20000000000000000050000003f05322e302e320764656d6f2e486905302e302e3005246563686f124c6a6176612f6c616e672f4f626a6563743b026f6b4804706174680764656d6f2e48695a";
    vec![
        (
            "dabbc20000000000000000010000006b05322e302e320764656d6f2e486905302e302e3003736179124c6a6176612f6c616e672f537472696e673b03626f624804706174680764656d6f2e486909696e746572666163650764656d6f2e48690776657273696f6e05302e302e300774696d656f757404313030305a",
            1,
            "say",
            "Ljava/lang/String;",
            vec!["bob".into()],
            vec![hi, ("interface", "demo.Hi"), ("version", "0.0.0"), ("timeout", "1000")],
        ),
        (
            "dabbc20000000000000000020000002905322e302e320764656d6f2e486905302e302e300470696e67004804706174680764656d6f2e48695a",
            2,
            "ping",
            "",
            vec![],
            vec![hi],
        ),
        (echo, 5, "$echo", "Ljava/lang/Object;", vec!["ok".into()], vec![hi]),
        (
            "dabbc20000000000000000060000009d05322e302e320764656d6f2e486905302e302e300724696e766f6b6530384c6a6176612f6c616e672f537472696e673b5b4c6a6176612f6c616e672f537472696e673b5b4c6a6176612f6c616e672f4f626a6563743b0373617971075b737472696e67106a6176612e6c616e672e537472696e6771075b6f626a65637403626f624804706174680764656d6f2e48690767656e6572696304747275655a",
            6,
            "$invoke",
            "Ljava/lang/String;[Ljava/lang/String;[Ljava/lang/Object;",
            vec![
                "say".into(),
                Value::typed_list("[string", ["java.lang.String".into()]),
                Value::typed_list("[object", ["bob".into()]),
            ],
            vec![hi, ("generic", "true")],
        ),
    ]
}

#[test]
fn requests_of_java_are_decoded_and_encoded_to_the_same_bytes() {
    for (hex, id, method, descriptor, arguments, attachments) in requests() {
        let bytes = bytes_of(hex);
        let (header, body) = frame_of(&bytes);
        assert_eq!((header.id, header.needs_response(), header.event), (id, true, false));
        let head = InvocationHead::new("demo.Hi", None, method, ParameterDescriptor::parse(descriptor).unwrap());
        let mut values = arguments;
        values.push(Value::map(attachments));
        assert_eq!(read_request(body), Ok((head.clone(), values.clone())), "{method}");
        let out = put_request(&FrameHeader::request(id, true), &head, &values);
        assert_eq!(out, bytes, "{method}");
    }
}

#[test]
fn error_texts_are_decoded_in_both_serializations_of_java() {
    let bytes = bytes_of("dabb022800000000000000010000000403626164");
    let (header, body) = frame_of(&bytes);
    assert_eq!(
        header.direction,
        FrameDirection::Response {
            status: ResponseStatus::BAD_REQUEST
        }
    );
    assert_eq!(error_text(&header, body).as_deref(), Some("bad"));
    let mut out = BytesMut::new();
    put_error(1, ResponseStatus::BAD_REQUEST, "bad", &mut out);
    assert_eq!(out, bytes);
    let bytes = bytes_of("dabb1728000000000000000100000008000000044c626164");
    let (header, body) = frame_of(&bytes);
    assert_eq!(header.serialization, SerializationId::FASTJSON2);
    assert_eq!(error_text(&header, body).as_deref(), Some("bad"));
    assert_eq!(error_text(&header, b"\xff\xff"), None);
}

#[test]
fn event_frames_have_the_same_bytes_as_in_java() {
    let mut out = BytesMut::new();
    put_heartbeat(0, &mut out);
    assert_eq!(out, bytes_of("dabbe2000000000000000000000000014e"));
    let (asked, body) = frame_of(&out);
    assert_eq!(ControlEvent::read(&asked, body), ControlEvent::Heartbeat);
    let mut response = BytesMut::new();
    put_heartbeat_response(&asked, body, &mut response);
    assert_eq!(response, bytes_of("dabb22140000000000000000000000014e"));
    let (header, body) = frame_of(&response);
    assert!(!header.needs_response());
    assert_eq!(ControlEvent::read(&header, body), ControlEvent::Heartbeat);

    for (hex, event) in [
        ("dabba2000000000000000004000000020152", ControlEvent::ReadOnly),
        ("dabba2000000000000000004000000020157", ControlEvent::Writeable),
        ("dabbb700000000000000000400000006000000024a52", ControlEvent::ReadOnly),
        ("dabba2000000000000000004000000020158", ControlEvent::Other),
    ] {
        let bytes = bytes_of(hex);
        let (header, body) = frame_of(&bytes);
        assert!(header.event && !header.needs_response());
        assert_eq!(ControlEvent::read(&header, body), event, "{hex}");
    }
    out.clear();
    put_read_only(4, true, &mut out);
    assert_eq!(out, bytes_of("dabba2000000000000000004000000020152"));
}

#[test]
fn a_heartbeat_in_any_serialization_is_answered_with_its_own_body() {
    let bytes = bytes_of("dabbf700000000000000000900000005 00000001af".replace(' ', "").as_str());
    let (header, body) = frame_of(&bytes);
    assert_eq!(ControlEvent::read(&header, body), ControlEvent::Heartbeat);
    let mut out = BytesMut::new();
    put_heartbeat_response(&header, body, &mut out);
    assert_eq!(out, bytes_of("dabb371400000000000000090000000500000001af"));
    // A heartbeat in an unknown serialization.
    let bytes = bytes_of("dabbff00000000000000000900000002abcd");
    let (header, body) = frame_of(&bytes);
    assert_eq!(ControlEvent::read(&header, body), ControlEvent::Heartbeat);
}

#[test]
fn a_request_above_the_limit_is_skipped_and_the_next_frame_is_decoded() {
    let stream = [bytes_of(requests()[3].0), bytes_of(requests()[1].0)].concat();
    let mut frames = FrameDecoder::new(100);
    let Ok(FrameStep::Oversized { header, consumed }) = frames.next(&stream) else {
        panic!("not over the limit");
    };
    assert_eq!(header.id, 6);
    assert_eq!(
        oversized_body_message(header.length, 100),
        "Data length too large: 157, max payload: 100"
    );
    let Ok(FrameStep::Frame { header, .. }) = frames.next(&stream[consumed..]) else {
        panic!("out of step");
    };
    assert_eq!(header.id, 2);
}

#[test]
fn an_invalid_body_is_an_error() {
    let bytes = bytes_of(requests()[0].0);
    let (_, body) = frame_of(&bytes);
    for end in 0..body.len() {
        assert!(read_request(&body[..end]).is_err(), "cut at {end}");
    }
    let deep = [
        &b"\x052.0.2\x01s\0\x01m\x12Ljava/lang/Object;"[..],
        &[0x79; DecodeLimits::DEFAULT.depth + 1],
    ]
    .concat();
    assert!(matches!(read_request(&deep), Err(HeadDecodeError::Malformed(_))));
    let strange = b"\x052.0.2\x01s\0\x01m\x01X";
    assert!(matches!(read_request(strange), Err(HeadDecodeError::Descriptor(_))));
}

#[test]
fn version_and_attachments_of_a_request_may_be_null() {
    let (head, values) = read_request(b"\x052.0.2\x01sN\x01m\0N").unwrap();
    assert_eq!((head.version.as_str(), values), ("", vec![Value::Null]));
    assert!(reads_response_attachments(&head.protocol_version));
}

#[test]
fn arguments_and_attachments_can_refer_to_earlier_arguments() {
    let body = b"\x052.0.2\x01s\0\x01m\x24Ljava/lang/Object;Ljava/lang/Object;\x79\x91\x51\x90\x48\x01k\x51\x90\x5a";
    // A text of 36 characters does not fit into the short form.
    assert!(read_request(body).is_err());
    let body =
        b"\x052.0.2\x01s\0\x01m\x30\x24Ljava/lang/Object;Ljava/lang/Object;\x79\x91\x51\x90\x48\x01k\x51\x90\x5a";
    let (head, values) = read_request(body).unwrap();
    let first = values[0].node().unwrap();
    assert!(values[1].node().unwrap().is_same(&first));
    assert!(values[2].get("k").unwrap().node().unwrap().is_same(&first));
    let out = put_request(&FrameHeader::request(1, true), &head, &values);
    assert_eq!(frame_of(&out).1, body);
}
