//! Every encoded value decodes to itself, and every prefix of it is an error.

use std::borrow::Cow;

use bytes::BytesMut;
use orana_wire::zookeeper::event::put_event;
use orana_wire::zookeeper::frame::next_frame;
use orana_wire::zookeeper::record::{Record, RecordReader};
use orana_wire::zookeeper::request::*;
use orana_wire::zookeeper::*;
use proptest::collection::vec;
use proptest::prelude::*;

/// Buffers borrow their bytes, so the test values are slices of a static array.
static POOL: [u8; 64] = [7; 64];

fn buffer() -> impl Strategy<Value = Option<&'static [u8]>> {
    proptest::option::of((0..64usize, 0..64usize).prop_map(|(a, b)| &POOL[a.min(b)..a.max(b)]))
}

fn text() -> impl Strategy<Value = Cow<'static, str>> {
    prop_oneof!["/[a-z/]{0,12}", any::<String>()].prop_map(Cow::Owned)
}

fn path() -> impl Strategy<Value = NullableString<'static>> {
    proptest::option::of(text())
}

fn paths() -> impl Strategy<Value = Option<Vec<NullableString<'static>>>> {
    proptest::option::of(vec(path(), 0..4))
}

fn acl() -> impl Strategy<Value = Acl<'static>> {
    (any::<i32>(), path(), path()).prop_map(|(perms, scheme, id)| Acl { perms, scheme, id })
}

fn stat() -> impl Strategy<Value = Stat> {
    (any::<[i64; 6]>(), any::<[i32; 5]>()).prop_map(|(long, short)| Stat {
        czxid: long[0],
        mzxid: long[1],
        ctime: long[2],
        mtime: long[3],
        version: short[0],
        cversion: short[1],
        aversion: short[2],
        ephemeral_owner: long[4],
        data_length: short[3],
        num_children: short[4],
        pzxid: long[5],
    })
}

fn create() -> impl Strategy<Value = CreateRequest<'static>> {
    (path(), buffer(), proptest::option::of(vec(acl(), 0..3)), any::<i32>()).prop_map(|(path, data, acl, flags)| {
        CreateRequest {
            path,
            data,
            acl,
            flags,
            ttl: None,
        }
    })
}

fn create_ttl() -> impl Strategy<Value = CreateRequest<'static>> {
    (create(), any::<i64>()).prop_map(|(create, ttl)| CreateRequest {
        ttl: Some(ttl),
        ..create
    })
}

fn versioned() -> impl Strategy<Value = PathAndVersion<'static>> {
    (path(), any::<i32>()).prop_map(|(path, version)| PathAndVersion { path, version })
}

fn watched() -> impl Strategy<Value = PathAndWatch<'static>> {
    (path(), any::<bool>()).prop_map(|(path, watch)| PathAndWatch { path, watch })
}

fn set_data() -> impl Strategy<Value = SetDataRequest<'static>> {
    (path(), buffer(), any::<i32>()).prop_map(|(path, data, version)| SetDataRequest { path, data, version })
}

fn set_watches() -> impl Strategy<Value = SetWatchesRequest<'static>> {
    (any::<i64>(), paths(), paths(), paths()).prop_map(|(relative_zxid, data, exist, child)| SetWatchesRequest {
        relative_zxid,
        data,
        exist,
        child,
    })
}

fn write_op() -> impl Strategy<Value = MultiOp<'static>> {
    prop_oneof![
        create().prop_map(MultiOp::Create),
        create().prop_map(MultiOp::Create2),
        create().prop_map(MultiOp::CreateContainer),
        create_ttl().prop_map(MultiOp::CreateTtl),
        versioned().prop_map(MultiOp::Delete),
        versioned().prop_map(MultiOp::Check),
        set_data().prop_map(MultiOp::SetData),
    ]
}

fn read_op() -> impl Strategy<Value = MultiOp<'static>> {
    prop_oneof![
        watched().prop_map(MultiOp::GetData),
        watched().prop_map(MultiOp::GetChildren)
    ]
}

fn request() -> impl Strategy<Value = ClientRequest<'static>> {
    let tree = prop_oneof![
        create().prop_map(ClientRequest::Create),
        create().prop_map(ClientRequest::Create2),
        create().prop_map(ClientRequest::CreateContainer),
        create_ttl().prop_map(ClientRequest::CreateTtl),
        versioned().prop_map(ClientRequest::Delete),
        versioned().prop_map(ClientRequest::Check),
        watched().prop_map(ClientRequest::Exists),
        watched().prop_map(ClientRequest::GetData),
        watched().prop_map(ClientRequest::GetChildren),
        watched().prop_map(ClientRequest::GetChildren2),
        set_data().prop_map(ClientRequest::SetData),
        (path(), proptest::option::of(vec(acl(), 0..3)), any::<i32>())
            .prop_map(|(path, acl, version)| ClientRequest::SetAcl(SetAclRequest { path, acl, version })),
        path().prop_map(ClientRequest::GetAcl),
        path().prop_map(ClientRequest::Sync),
        path().prop_map(ClientRequest::DeleteContainer),
        path().prop_map(ClientRequest::GetEphemerals),
        path().prop_map(ClientRequest::GetAllChildrenNumber),
        prop_oneof![vec(write_op(), 0..5), vec(read_op(), 0..5)].prop_map(ClientRequest::Multi),
        prop_oneof![vec(write_op(), 0..5), vec(read_op(), 0..5)].prop_map(ClientRequest::MultiRead),
    ];
    let connection = prop_oneof![
        Just(ClientRequest::Ping),
        Just(ClientRequest::WhoAmI),
        Just(ClientRequest::CloseSession),
        any::<i32>().prop_map(ClientRequest::CreateSession),
        buffer().prop_map(ClientRequest::Sasl),
        (any::<i32>(), path(), buffer()).prop_map(|(kind, scheme, auth)| ClientRequest::Auth(AuthRequest {
            kind,
            scheme,
            auth
        })),
        (path(), any::<i32>()).prop_map(|(path, kind)| ClientRequest::CheckWatches(CheckWatchesRequest { path, kind })),
        (path(), any::<i32>())
            .prop_map(|(path, kind)| ClientRequest::RemoveWatches(CheckWatchesRequest { path, kind })),
        (path(), any::<i32>()).prop_map(|(path, mode)| ClientRequest::AddWatch(AddWatchRequest { path, mode })),
        set_watches().prop_map(ClientRequest::SetWatches),
        (set_watches(), paths(), paths()).prop_map(|(one_shot, persistent, recursive)| {
            ClientRequest::SetWatches2(SetWatches2Request {
                one_shot,
                persistent,
                recursive,
            })
        }),
        (path(), path(), path(), any::<i64>()).prop_map(|(joining, leaving, new_members, current_config)| {
            ClientRequest::Reconfig(ReconfigRequest {
                joining,
                leaving,
                new_members,
                current_config,
            })
        }),
    ];
    prop_oneof![tree, connection]
}

fn result() -> impl Strategy<Value = MultiResult<'static>> {
    prop_oneof![
        text().prop_map(|path| MultiResult::Create { path }),
        (text(), stat()).prop_map(|(path, stat)| MultiResult::Create2 { path, stat }),
        Just(MultiResult::Delete),
        Just(MultiResult::Check),
        stat().prop_map(MultiResult::SetData),
        (buffer(), stat()).prop_map(|(data, stat)| MultiResult::GetData { data, stat }),
        vec(text(), 0..4).prop_map(MultiResult::GetChildren),
        any::<i32>().prop_map(MultiResult::Error),
    ]
}

/// A reply and an operation to which it belongs.
fn reply() -> impl Strategy<Value = (OpCode, ServerReply<'static>)> {
    prop_oneof![
        Just((OpCode::Delete, ServerReply::Empty)),
        path().prop_map(|path| (OpCode::Sync, ServerReply::Path(path))),
        (text(), stat()).prop_map(|(path, stat)| (OpCode::CreateTtl, ServerReply::PathStat(path, stat))),
        stat().prop_map(|stat| (OpCode::Exists, ServerReply::Stat(stat))),
        (buffer(), stat()).prop_map(|(data, stat)| (OpCode::GetData, ServerReply::Data(data, stat))),
        (vec(acl(), 0..3), stat()).prop_map(|(acl, stat)| (OpCode::GetAcl, ServerReply::Acl(acl, stat))),
        vec(text(), 0..4).prop_map(|names| (OpCode::GetChildren, ServerReply::Children(names))),
        (vec(text(), 0..4), stat())
            .prop_map(|(names, stat)| (OpCode::GetChildren2, ServerReply::ChildrenStat(names, stat))),
        vec(result(), 0..4).prop_map(|results| (OpCode::MultiRead, ServerReply::Multi(results))),
        vec(text(), 0..4).prop_map(|paths| (OpCode::GetEphemerals, ServerReply::Paths(paths))),
        any::<i32>().prop_map(|number| (OpCode::GetAllChildrenNumber, ServerReply::Number(number))),
        vec((path(), path()), 0..3).prop_map(|identities| {
            let identities = identities
                .into_iter()
                .map(|(scheme, user)| AuthIdentity { scheme, user });
            (OpCode::WhoAmI, ServerReply::Identities(identities.collect()))
        }),
        buffer().prop_map(|token| (OpCode::Sasl, ServerReply::Token(token))),
    ]
}

fn body_of(frame: &[u8]) -> &[u8] {
    let (body, consumed) = next_frame(frame, usize::MAX).unwrap().unwrap();
    assert_eq!(consumed, frame.len());
    body
}

proptest! {
    #[test]
    fn a_request_survives_the_round_trip_and_a_prefix_is_an_error(request in request(), xid: i32) {
        let mut frame = BytesMut::new();
        request.encode(xid, &mut frame);
        for end in 0..frame.len() {
            prop_assert_eq!(next_frame(&frame[..end], usize::MAX), Ok(None));
        }
        let mut reader = RecordReader::new(body_of(&frame));
        let header: RequestHeader = reader.read().unwrap();
        prop_assert_eq!(header, RequestHeader { xid, op: request.op().as_i32() });
        let record = reader.rest();
        prop_assert_eq!(decode_request(header.op, record), Ok(request));
        for end in 0..record.len() {
            prop_assert_eq!(decode_request(header.op, &record[..end]), Err(RequestDecodeError::Malformed(WireError::Truncated)));
        }
    }

    #[test]
    fn trailing_bytes_of_a_request_are_ignored(request in request(), extra in vec(any::<u8>(), 1..9)) {
        let mut frame = BytesMut::new();
        request.encode(1, &mut frame);
        let record = [&body_of(&frame)[8..], &extra].concat();
        prop_assert_eq!(decode_request(request.op().as_i32(), &record), Ok(request));
    }

    #[test]
    fn a_reply_survives_the_round_trip_and_a_prefix_is_an_error((op, reply) in reply(), xid: i32, zxid: i64) {
        let mut frame = BytesMut::new();
        reply.encode(xid, zxid, &mut frame);
        let mut reader = RecordReader::new(body_of(&frame));
        prop_assert_eq!(reader.read(), Ok(ReplyHeader { xid, zxid, err: 0 }));
        let body = reader.rest();
        prop_assert_eq!(ServerReply::decode(op, body), Ok(reply));
        for end in 0..body.len() {
            prop_assert_eq!(ServerReply::decode(op, &body[..end]), Err(WireError::Truncated));
        }
    }

    #[test]
    fn a_connect_request_survives_the_round_trip(
        numbers: (i32, i64, i32, i64), password in buffer(), read_only: Option<bool>,
    ) {
        let (protocol_version, last_zxid_seen, timeout_ms, session_id) = numbers;
        let request =
            ConnectRequest { protocol_version, last_zxid_seen, timeout_ms, session_id, password, read_only };
        let mut frame = BytesMut::new();
        request.encode(&mut frame);
        let body = body_of(&frame);
        let fixed = body.len() - usize::from(read_only.is_some());
        for end in 0..fixed {
            prop_assert_eq!(ConnectRequest::decode(&body[..end]), Err(WireError::Truncated));
        }
        prop_assert_eq!(ConnectRequest::decode(body), Ok(request));
    }

    #[test]
    fn a_connect_response_survives_the_round_trip(
        timeout_ms: i32, session_id: i64, password: [u8; 16], read_only: Option<bool>,
    ) {
        let response = ConnectResponse { timeout_ms, session_id, password, read_only };
        let mut frame = BytesMut::new();
        response.encode(&mut frame);
        prop_assert_eq!(ConnectResponse::decode(body_of(&frame)), Ok(response));
    }

    #[test]
    fn an_event_survives_the_round_trip(zxid: i64, kind in 0..4usize, path in text()) {
        let kind = EventKind::ALL[kind];
        let mut frame = BytesMut::new();
        put_event(&mut frame, zxid, kind, &path);
        let mut reader = RecordReader::new(body_of(&frame));
        prop_assert_eq!(reader.read(), Ok(ReplyHeader { xid: -1, zxid, err: 0 }));
        let body = reader.rest();
        prop_assert_eq!(WatchedEvent::read(&mut reader), Ok(WatchedEvent { kind, state: 3, path }));
        for end in 0..body.len() {
            prop_assert_eq!(WatchedEvent::read(&mut RecordReader::new(&body[..end])), Err(WireError::Truncated));
        }
    }

    #[test]
    fn decoding_any_bytes_does_not_panic(op in -12..110i32, bytes in vec(any::<u8>(), 0..200)) {
        let _ = decode_request(op, &bytes);
        let _ = ConnectRequest::decode(&bytes);
        let _ = ConnectResponse::decode(&bytes);
        if let Ok(op) = OpCode::try_from(op) {
            let _ = ServerReply::decode(op, &bytes);
        }
    }
}

#[test]
fn a_multi_with_mixed_or_unsupported_operations_is_rejected() {
    let multi = |ops: &[MultiOp<'_>]| {
        let mut frame = BytesMut::new();
        ClientRequest::Multi(ops.to_vec()).encode(1, &mut frame);
        frame
    };
    let write = MultiOp::Check(PathAndVersion {
        path: Some("/a".into()),
        version: 1,
    });
    let read = MultiOp::GetData(PathAndWatch {
        path: Some("/a".into()),
        watch: false,
    });
    let mixed = multi(&[write.clone(), read]);
    assert_eq!(decode_request(14, &mixed[12..]), Err(RequestDecodeError::MixedOps));

    let mut foreign = multi(&[write]);
    foreign[15] = OpCode::Sync as u8;
    assert_eq!(
        decode_request(14, &foreign[12..]),
        Err(RequestDecodeError::ForeignOp(9))
    );
    foreign[15] = 99;
    assert_eq!(
        decode_request(22, &foreign[12..]),
        Err(RequestDecodeError::ForeignOp(99))
    );
}
