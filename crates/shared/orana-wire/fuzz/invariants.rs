//! Invariants of the decoders for any input: they do not panic, and a decoded value survives encoding
//! and decoding.
//!
//! The fuzz targets check them. `tests/wire/corpus.rs` runs all seeds and all inputs that once violated
//! them.

use std::collections::BTreeMap;

use bytes::BytesMut;
use orana_core::{ServiceUrl, UrlPool};
use orana_wire::dubbo::response::error_text;
use orana_wire::dubbo::url::{DecodedUrl, DecodedUrlList, UrlObject};
use orana_wire::dubbo::{self, ControlEvent, FrameDirection, FrameStep, InvocationHead};
use orana_wire::hessian::java::{BigDecimal, BigInteger, Throwable, Uuid, ZonedDateTime};
use orana_wire::hessian::{Decoder, Encoder, FromHessian, from_bytes, to_bytes};
use orana_wire::multicast;
use orana_wire::zookeeper::frame::next_frame;
use orana_wire::zookeeper::record::{Record, RecordReader};
use orana_wire::zookeeper::*;

const LIMIT: usize = 1 << 16;

/// A decoded instance can be registered again, and replacing a registry with the same list changes
/// nothing.
pub(crate) fn eureka(bytes: &[u8]) {
    use orana_wire::eureka::{ApplicationsCache, MAX_INSTANCES, decode_applications, decode_instance};
    if let Ok(instance) = decode_instance(bytes) {
        let again = decode_instance(instance.to_json().as_bytes()).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(again.instance_id, instance.instance_id);
        assert_eq!(again.metadata, instance.metadata);
        assert_eq!((again.port, again.status), (instance.port, instance.status));
    }
    if let Ok(whole) = decode_applications(bytes) {
        assert!(whole.instances.len() <= MAX_INSTANCES);
        let mut fleet = ApplicationsCache::new();
        fleet.replace(whole.clone(), |_| ());
        let hash = fleet.hash_code();
        let turns = fleet.replace(whole, |_| ());
        assert!(turns.iter().all(|turn| turn.after.is_some()));
        assert_eq!(fleet.hash_code(), hash);
    }
}

/// A registered instance can be listed in both formats, and stored.
pub(crate) fn eureka_registration(bytes: &[u8]) {
    use orana_wire::eureka::{DocumentFormat, InstanceDetail, decode_registration, decode_replication};
    for format in [DocumentFormat::Json, DocumentFormat::Xml] {
        let Ok(instance) = decode_registration(format, bytes) else {
            continue;
        };
        let json = DocumentFormat::Json.instance(&instance, InstanceDetail::Full);
        assert_eq!(
            decode_registration(DocumentFormat::Json, json.as_bytes()).as_ref(),
            Ok(&instance)
        );
        // XML cannot contain all characters.
        let xml = DocumentFormat::Xml.instance(&instance, InstanceDetail::Full);
        let again = decode_registration(DocumentFormat::Xml, xml.as_bytes()).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!((again.port, again.status), (instance.port, instance.status));
    }
    let _ = decode_replication(bytes);
}

/// The frames of a stream are adjacent and respect the limit.
pub(crate) fn frame(bytes: &[u8]) {
    let mut rest = bytes;
    while let Ok(Some((body, consumed))) = next_frame(rest, LIMIT) {
        assert_eq!(consumed, body.len() + 4);
        assert!(body.len() <= LIMIT);
        rest = rest.get(consumed..).unwrap_or_else(|| panic!("a frame beyond the end"));
    }
}

/// Both frames of the handshake.
pub(crate) fn connect(bytes: &[u8]) {
    let mut again = BytesMut::new();
    if let Ok(request) = ConnectRequest::decode(bytes) {
        request.encode(&mut again);
        assert_eq!(ConnectRequest::decode(body_of(&again)), Ok(request));
    }
    again.clear();
    if let Ok(response) = ConnectResponse::decode(bytes) {
        response.encode(&mut again);
        assert_eq!(ConnectResponse::decode(body_of(&again)), Ok(response));
    }
}

/// A datagram of the multicast registry survives the round trip.
pub(crate) fn multicast(bytes: &[u8]) {
    let Ok(line) = multicast::decode(bytes) else {
        return;
    };
    assert!(bytes.len() <= multicast::MAX_RECEIVED_BYTES);
    if let Ok(datagram) = multicast::encode(line.command, &line.url) {
        assert!(datagram.len() <= multicast::MAX_SENT_BYTES);
        // `URL.toFullString` does not escape spaces, so a datagram loses them at the ends of the URL. They
        // can be the whole path, or the whole URL.
        let text = line.url.full_text();
        if !text.is_empty() && text.trim_matches(' ') == text {
            let again = multicast::decode(&datagram).unwrap_or_else(|error| panic!("invalid datagram: {error}"));
            assert_eq!((again.command, again.url.full_text()), (line.command, text));
        }
    }
}

/// A URL in both text forms. The text is stable after the first round trip, with and without a pool.
pub(crate) fn url(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let pool = UrlPool::new();
    assert_eq!(ServiceUrl::from_node_name(text), pool.from_node_name(text));
    let url = match ServiceUrl::parse(text) {
        Ok(url) => url,
        Err(error) => return assert_eq!(pool.parse(text), Err(error)),
    };
    assert_eq!(pool.parse(text).as_ref(), Ok(&url));
    assert_eq!(url.edit().build(), url);
    for (key, value) in url.parameters() {
        assert!(!key.is_empty());
        assert_eq!(url.parameter(key), Some(value));
    }
    let written = url.full_text();
    // An escape sequence is longer than its character, so the text may exceed the limit.
    let Ok(again) = ServiceUrl::parse(&written) else {
        return assert!(written.len() > ServiceUrl::MAX_BYTES);
    };
    assert_eq!(again.full_text(), written);
    assert_eq!(again.parameters().count(), url.parameters().count());
    assert_eq!((again.protocol(), again.port()), (url.protocol(), url.port()));
    assert_eq!(ServiceUrl::from_node_name(&url.to_node_name()).as_ref(), Ok(&again));
    if url.category_name() == "providers" && url.flag_or("enabled", true) {
        assert!(url.subscribes_to(&url));
    }
    let _ = (
        url.service_key(),
        url.addresses(),
        url.to_string(),
        url.try_millis("timeout"),
    );
}

/// A URL object can be encoded in the classes of both packages and survives the round trip.
pub(crate) fn url_object(bytes: &[u8]) {
    let mut decoder = Decoder::new(bytes);
    while let Ok(list) = DecodedUrlList::from_hessian(&mut decoder) {
        assert!(list.urls.len() <= dubbo::url::MAX_LIST_URLS);
        assert_eq!(list.first_skipped.is_some(), list.skipped > 0);
        // A URL with many shared parts may exceed a limit when it is decoded again.
        for url in list.urls.iter().take(100) {
            for package in dubbo::JavaPackage::ALL {
                let object = to_bytes(&UrlObject { url, package }).unwrap_or_else(|error| panic!("{error}"));
                let again = from_bytes::<DecodedUrl>(&object);
                assert_eq!(again.map(|again| again.url).as_ref(), Ok(url));
            }
        }
    }
}

/// A header and any request.
pub(crate) fn request(bytes: &[u8]) {
    let mut reader = RecordReader::new(bytes);
    let Ok(header) = reader.read::<RequestHeader>() else {
        return;
    };
    let Ok(request) = decode_request(header.op, reader.rest()) else {
        return;
    };
    assert_eq!(request.op().as_i32(), header.op);
    let mut again = BytesMut::new();
    request.encode(header.xid, &mut again);
    let mut reader = RecordReader::new(body_of(&again));
    assert_eq!(reader.read(), Ok(header));
    assert_eq!(decode_request(header.op, reader.rest()), Ok(request));
}

/// An operation (one byte, as an index), a header, and any reply or event.
pub(crate) fn reply(bytes: &[u8]) {
    let Some((asked, bytes)) = bytes.split_first() else {
        return;
    };
    let Some(op) = OpCode::ALL.get(usize::from(*asked) % OpCode::ALL.len()) else {
        return;
    };
    let mut reader = RecordReader::new(bytes);
    let Ok(header) = reader.read::<ReplyHeader>() else {
        return;
    };
    let mut again = BytesMut::new();
    if let Ok(event) = WatchedEvent::read(&mut reader.clone()) {
        event.write(&mut again);
        assert_eq!(WatchedEvent::read(&mut RecordReader::new(&again)), Ok(event));
    }
    again.clear();
    if let Ok(reply) = ServerReply::decode(*op, reader.rest()) {
        reply.encode(header.xid, header.zxid, &mut again);
        let mut reader = RecordReader::new(body_of(&again));
        assert_eq!(reader.read(), Ok(ReplyHeader { err: 0, ..header }));
        assert_eq!(ServerReply::decode(*op, reader.rest()), Ok(reply));
    }
}

/// A stream of Hessian values, and the same bytes decoded as various types.
pub(crate) fn hessian(bytes: &[u8]) {
    let (mut decoder, mut skipping) = (Decoder::new(bytes), Decoder::new(bytes));
    let mut values = Vec::new();
    while let Ok(value) = decoder.value() {
        assert_eq!(skipping.skip(), Ok(()));
        assert_eq!(skipping.rest().len(), decoder.rest().len());
        values.push(value);
    }
    let mut again = BytesMut::new();
    let mut encoder = Encoder::new(&mut again);
    for value in &values {
        assert_eq!(encoder.value(value), Ok(()));
    }
    let mut decoder = Decoder::new(&again);
    for value in &values {
        assert_eq!(decoder.value().as_ref(), Ok(value));
    }
    assert!(decoder.rest().is_empty());
    let _ = from_bytes::<Vec<Option<String>>>(bytes);
    let _ = from_bytes::<BTreeMap<String, Vec<u8>>>(bytes);
    let _ = from_bytes::<Vec<Vec<Vec<i64>>>>(bytes);
    let _ = from_bytes::<Vec<BigDecimal>>(bytes);
    let _ = from_bytes::<Vec<BigInteger>>(bytes).map(|numbers| format!("{numbers:?}"));
    let _ = from_bytes::<Vec<Uuid>>(bytes);
    let _ = from_bytes::<ZonedDateTime>(bytes);
    let _ = from_bytes::<Throwable>(bytes);
}

/// A stream of Dubbo frames and their bodies.
pub(crate) fn dubbo_frame(bytes: &[u8]) {
    let mut frames = dubbo::FrameDecoder::new(LIMIT);
    let mut rest = bytes;
    loop {
        let consumed = match frames.next(rest) {
            Ok(FrameStep::Frame { header, body, consumed }) => {
                assert!(body.len() <= LIMIT);
                dubbo_body(&header, body);
                consumed
            }
            Ok(FrameStep::Oversized { header, consumed }) => {
                assert!(header.length as usize > LIMIT);
                consumed
            }
            Ok(FrameStep::More { .. }) | Err(_) => return,
        };
        rest = rest
            .get(consumed..)
            .unwrap_or_else(|| panic!("a frame exceeds the stream"));
    }
}

fn dubbo_body(header: &dubbo::FrameHeader, body: &[u8]) {
    match header.direction {
        _ if header.event => {
            let _ = ControlEvent::read(header, body);
        }
        FrameDirection::Request { .. } => {
            let mut input = Decoder::new(body);
            if let Ok(head) = InvocationHead::read(&mut input) {
                let mut again = BytesMut::new();
                head.write(&mut Encoder::new(&mut again));
                assert_eq!(InvocationHead::read(&mut Decoder::new(&again)), Ok(head));
                hessian(input.rest());
            }
        }
        FrameDirection::Response { status } if status.is_ok() => hessian(body),
        FrameDirection::Response { .. } => {
            let _ = error_text(header, body);
        }
    }
}

fn body_of(frame: &[u8]) -> &[u8] {
    match next_frame(frame, usize::MAX) {
        Ok(Some((body, consumed))) if consumed == frame.len() => body,
        other => panic!("the encoded bytes are not a single frame: {other:?}"),
    }
}

/// A request of the HTTP API that can be decoded is encoded to the same request. Other documents do not
/// panic.
pub(crate) fn instance_api(bytes: &[u8]) {
    use orana_api::instances::{InstanceList, InstanceRequest};
    if let Ok(request) = InstanceRequest::decode(bytes) {
        // The last digit of a fraction can change.
        let request = InstanceRequest {
            weight: None,
            ..request
        };
        let encoded = serde_json::to_vec(&request).expect("JSON");
        assert_eq!(InstanceRequest::decode(&encoded), Ok(request));
    }
    if let Ok(event) = serde_json::from_slice::<InstanceList>(bytes) {
        let mut list = event.clone();
        list.apply(event.clone());
        assert!(list.removed.is_none() && list.instances.ends_with(&event.instances));
    }
    let _ = serde_json::from_slice::<orana_api::imports::CopyRequest>(bytes);
}

/// Instances, metadata documents and mappings survive another encoding.
pub(crate) fn discovery(bytes: &[u8]) {
    use orana_wire::discovery::{ApplicationNames, CuratorInstance, MetadataInfo, ServiceInstance};
    if let Ok(CuratorInstance::Dubbo(instance)) = CuratorInstance::from_json(bytes) {
        let again = CuratorInstance::from_json(instance.to_curator_json(1).as_bytes());
        assert_eq!(again, Ok(CuratorInstance::Dubbo(instance)));
    }
    if let Some(instance) = ServiceInstance::from_plain_json(bytes) {
        assert_eq!(
            ServiceInstance::from_plain_json(instance.to_plain_json("id", 1).as_bytes()),
            Some(instance)
        );
    }
    let text = String::from_utf8_lossy(bytes);
    if let Ok(document) = MetadataInfo::from_json(&text) {
        let again = MetadataInfo::from_json(&document.to_json()).expect("our own document");
        assert_eq!((again.app, again.revision), (document.app, document.revision));
    }
    assert!(ApplicationNames::parse(&text).iter().all(|name| !name.is_empty()));
}

/// The messages of a Triple body do not depend on its division into frames. Wrappers and headers survive
/// another encoding.
pub(crate) fn triple(bytes: &[u8]) {
    use orana_wire::triple::{self, MessageDecoder, RequestWrapper};
    use prost::Message;
    let messages = |frame_bytes: usize| {
        let (mut decoder, mut messages) = (MessageDecoder::new(1024), Vec::new());
        for frame in bytes.chunks(frame_bytes) {
            decoder.push(frame.to_vec().into());
            while let Some(message) = decoder.next().ok()? {
                messages.push(message);
            }
        }
        decoder.finish().ok().map(|()| messages)
    };
    assert_eq!(messages(3), messages(usize::MAX));
    for message in messages(3).unwrap_or_default() {
        if let Ok(wrapper) = RequestWrapper::decode(message.body) {
            for name in &wrapper.arg_types {
                triple::class_name(&triple::java_name(name));
            }
            assert_eq!(RequestWrapper::decode(&wrapper.encode_to_vec()[..]), Ok(wrapper));
        }
    }
    let text = triple::decode_status_message(bytes);
    assert!(triple::encode_status_message(&text).is_ascii());
    if let Some(timeout) = triple::parse_timeout(&text) {
        assert!(triple::parse_timeout(&triple::format_timeout(timeout)).is_some());
    }
    let attachments = triple::read_attachments([(triple::CONVERTED_NAMES, bytes), ("a", bytes), ("b-bin", bytes)]);
    triple::write_attachments(&attachments, |name, value| {
        assert!(!name.contains(['\r', '\n']) && !value.contains(['\r', '\n']));
    });
}
