//! Recorded connections of real consumers and providers: each frame is decoded, and encoded to the same
//! bytes.

use std::path::PathBuf;

use bytes::BytesMut;
use orana_wire::dubbo::frame::{DEFAULT_MAX_BODY_BYTES, finish_frame, start_frame};
use orana_wire::dubbo::response::error_text;
use orana_wire::dubbo::*;
use orana_wire::hessian::java::Throwable;
use orana_wire::hessian::{Decoder, Encoder, FromHessian, Value};

const PEERS: [&str; 2] = ["dubbo-3.3.6", "dubbo-2.7.23"];

/// The result kinds with attachments, the first value of a response.
const EXCEPTION: Value = Value::Int(3);
const VALUE: Value = Value::Int(4);
const NULL: Value = Value::Int(5);

/// A frame and the action during which it was sent.
struct Spoken {
    doing: String,
    by_consumer: bool,
    bytes: Vec<u8>,
}

impl Spoken {
    fn frame(&self) -> (FrameHeader, &[u8]) {
        match FrameDecoder::new(DEFAULT_MAX_BODY_BYTES).next(&self.bytes) {
            Ok(FrameStep::Frame { header, body, consumed }) if consumed == self.bytes.len() => (header, body),
            other => panic!("not one frame: {other:?}"),
        }
    }
}

fn conversation(peer: &str) -> Vec<Spoken> {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/dubbo/{peer}.txt"));
    let text = std::fs::read_to_string(path).unwrap();
    let mut doing = String::new();
    let mut spoken = Vec::new();
    for line in text.lines() {
        let (mark, rest) = line.split_once(' ').unwrap();
        if mark == "#" {
            rest.clone_into(&mut doing);
            continue;
        }
        let digits = rest.as_bytes().chunks(2);
        let bytes = digits.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap());
        spoken.push(Spoken {
            doing: doing.clone(),
            by_consumer: mark == ">",
            bytes: bytes.collect(),
        });
    }
    spoken
}

/// A recorded request.
struct Request {
    head: InvocationHead,
    arguments: Vec<Value>,
    attachments: Value,
}

/// The call during an action: the request, and the header and body of its response.
fn call(peer: &str, doing: &str) -> (Request, FrameHeader, Vec<u8>) {
    let spoken = conversation(peer);
    let mut frames = spoken
        .iter()
        .filter(|frame| frame.doing == doing && !frame.frame().0.event);
    let (header, body) = frames.next().unwrap().frame();
    assert!(header.needs_response());
    let mut input = Decoder::new(body);
    let head = InvocationHead::read(&mut input).unwrap();
    let arguments = (0..head.descriptor.count()).map(|_| input.value().unwrap());
    let asked = Request {
        arguments: arguments.collect(),
        attachments: input.value().unwrap(),
        head,
    };
    let (response, body) = frames.next().unwrap().frame();
    assert_eq!(response.id, header.id);
    (asked, response, body.to_vec())
}

/// The call during an action: the request, and the values of its response.
fn outcome(peer: &str, doing: &str) -> (Request, Vec<Value>) {
    let (asked, _, body) = call(peer, doing);
    (asked, values(&body))
}

/// All values of a body.
fn values(body: &[u8]) -> Vec<Value> {
    let mut decoder = Decoder::new(body);
    let mut values = Vec::new();
    while !decoder.rest().is_empty() {
        values.push(decoder.value().unwrap());
    }
    values
}

#[test]
fn every_frame_is_encoded_to_the_same_bytes() {
    for peer in PEERS {
        let spoken = conversation(peer);
        assert!(spoken.len() > 20);
        for frame in spoken {
            let (header, body) = frame.frame();
            let mut out = BytesMut::new();
            let open = start_frame(&header, &mut out);
            let mut encoder = Encoder::new(&mut out);
            if let (FrameDirection::Request { .. }, false) = (header.direction, header.event) {
                assert!(frame.by_consumer);
                let mut input = Decoder::new(body);
                InvocationHead::read(&mut input).unwrap().write(&mut encoder);
                while !input.rest().is_empty() {
                    encoder.value(&input.value().unwrap()).unwrap();
                }
            } else {
                let values = values(body);
                values.iter().try_for_each(|value| encoder.value(value)).unwrap();
            }
            finish_frame(&mut out, open, DEFAULT_MAX_BODY_BYTES).unwrap();
            assert_eq!(out, frame.bytes, "{peer}: {}", frame.doing);
        }
    }
}

#[test]
fn calls_are_decoded_with_arguments_and_results() {
    for peer in PEERS {
        let (asked, response) = outcome(peer, "sayHello");
        assert_eq!(asked.head.path, "org.orana.interop.frames.Shop");
        assert_eq!(asked.head.protocol_version, "2.0.2");
        assert_eq!(
            (asked.head.version.as_str(), asked.head.method.as_str()),
            ("1.0.0", "sayHello")
        );
        assert_eq!(asked.head.descriptor.as_str(), "Ljava/lang/String;");
        assert_eq!(asked.attachments.get("group"), Some(&"east".into()));
        assert_eq!(asked.arguments, ["wörld 😀".into()]);
        assert_eq!(response[..2], [VALUE, "Hello wörld 😀".into()]);
        assert_eq!(response[2].get("from"), Some(&"shop".into()));
        assert_eq!(response[2].get("dubbo"), Some(&"2.0.2".into()));

        assert_eq!(
            outcome(peer, "attachments").0.attachments.get("trace"),
            Some(&"t-1".into())
        );
        assert_eq!(outcome(peer, "void").1[0], NULL);
        let (asked, response) = outcome(peer, "null");
        assert_eq!(
            asked.head.descriptor.java_names().collect::<Vec<_>>(),
            ["long", "int[]"]
        );
        assert_eq!(asked.arguments[0], Value::Long(1 << 40));
        assert_eq!(response[0], NULL);
        assert_eq!(outcome(peer, "echo").1[..2], [VALUE, "ok".into()]);
        let (asked, response) = outcome(peer, "generic");
        assert_eq!(asked.head.method, "$invoke");
        assert_eq!(response[..2], [VALUE, "Hello generic".into()]);
    }
}

#[test]
fn a_cyclic_object_that_occurs_twice_in_a_list_is_one_object() {
    for peer in PEERS {
        let (asked, response) = outcome(peer, "objects");
        let order = &asked.arguments[0];
        assert!(
            order
                .get("before")
                .unwrap()
                .node()
                .unwrap()
                .is_same(&order.node().unwrap())
        );
        assert_eq!(order.get("id"), Some(&Value::Long(7)));
        assert_eq!(response[0], VALUE);
        let items = &response[1].as_list().unwrap().items;
        assert_eq!(items.len(), 2);
        assert!(items[0].node().unwrap().is_same(&items[1].node().unwrap()));
    }
}

#[test]
fn declared_and_undeclared_exceptions_are_results() {
    for peer in PEERS {
        let exception = |doing| {
            let (_, _, body) = call(peer, doing);
            let mut input = Decoder::new(&body);
            assert_eq!(input.value(), Ok(EXCEPTION));
            Throwable::from_hessian(&mut input).unwrap()
        };
        let rejected = exception("declared exception");
        assert_eq!(rejected.class, "org.orana.interop.frames.Shop$Refused");
        assert_eq!(
            (rejected.message.as_deref(), rejected.get("code")),
            (Some("no"), Some(&Value::Int(7)))
        );
        let broken = exception("undeclared exception");
        assert_eq!(broken.class, "java.lang.IllegalStateException");
        assert_eq!((broken.message.as_deref(), broken.cause), (Some("broken"), None));
    }
}

#[test]
fn a_call_that_was_not_performed_has_an_error_text() {
    let (_, header, body) = call("dubbo-3.3.6", "no such method");
    assert_eq!(
        header.direction,
        FrameDirection::Response {
            status: ResponseStatus::SERVICE_ERROR
        }
    );
    let text = error_text(&header, &body).unwrap();
    assert!(text.contains("No such method"), "{text}");
}

#[test]
fn one_way_calls_heartbeats_and_shutdown_events_are_distinguished() {
    for peer in PEERS {
        let spoken = conversation(peer);
        let of = |doing: &str| {
            spoken
                .iter()
                .filter(move |frame| frame.doing == doing)
                .collect::<Vec<_>>()
        };
        let told: Vec<FrameHeader> = of("one-way")
            .iter()
            .map(|frame| frame.frame().0)
            .filter(|header| !header.event)
            .collect();
        assert_eq!(told.len(), 1, "{peer}: a one-way call has no response");
        assert_eq!(told[0].direction, FrameDirection::Request { two_way: false });
        let beats: Vec<ControlEvent> = spoken
            .iter()
            .map(Spoken::frame)
            .filter(|(header, _)| header.event)
            .map(|(header, body)| ControlEvent::read(&header, body))
            .collect();
        assert!(beats.contains(&ControlEvent::Heartbeat), "{peer}");
        assert!(beats.contains(&ControlEvent::ReadOnly), "{peer}");
    }
}
