//! Tests the order of output and the zxids of headers.

use std::time::Duration;

use orana_wire::zookeeper::record::RecordReader;
use orana_wire::zookeeper::{ReplyHeader, WatchedEvent};

use super::*;

fn outbox_of(limit: usize) -> ResponseQueue {
    ResponseQueue::new(Arc::from([]), limit, OutputBudget::new(1 << 20))
}

fn queue() -> ResponseQueue {
    outbox_of(1 << 20)
}

fn child_event(path: &str, zxid: i64, held: bool) -> WatchEvent<'_> {
    let hold_until = held.then(|| Instant::now() + Duration::from_millis(50));
    WatchEvent {
        zxid: Zxid(zxid),
        kind: WatchEventKind::ChildrenChanged,
        path,
        acl: None,
        hold_until,
    }
}

/// Returns the sent frames: events as `(-1, zxid, path)`, replies as `(xid, zxid, "")`.
fn sent(queue: &mut ResponseQueue) -> Vec<(i32, i64, String)> {
    let mut taken = VecDeque::new();
    queue.drain_output(&mut taken);
    let bytes: Vec<u8> = taken.iter().flat_map(|chunk| chunk.bytes.to_vec()).collect();
    let (mut rest, mut frames) = (&bytes[..], Vec::new());
    while let Some((frame, used)) = orana_wire::zookeeper::frame::next_frame(rest, 1 << 20).expect("frame") {
        let mut reader = RecordReader::new(frame);
        let header: ReplyHeader = reader.read().expect("header");
        let path = match header.xid {
            -1 => reader.read::<WatchedEvent<'_>>().expect("event").path.into_owned(),
            _ => String::new(),
        };
        frames.push((header.xid, header.zxid, path));
        rest = &rest[used..];
    }
    frames
}

#[test]
fn a_held_event_is_sent_before_a_reply_about_its_directory() {
    let mut queue = queue();
    queue.push_event(&child_event("/d", 10, true));
    let zxid = queue.header_zxid(Zxid(12), Some("/d"));
    queue.reply_code(1, zxid, ErrorCode::Ok);
    assert_eq!(sent(&mut queue), [(-1, 10, "/d".into()), (1, 12, String::new())]);
    assert_eq!(queue.hold_until, None);
}

#[test]
fn a_held_event_is_sent_before_a_reply_about_a_child_of_its_directory() {
    let mut queue = queue();
    queue.push_event(&child_event("/d", 10, true));
    let zxid = queue.header_zxid(Zxid(12), Some("/d/new"));
    queue.reply_code(1, zxid, ErrorCode::Ok);
    assert_eq!(sent(&mut queue), [(-1, 10, "/d".into()), (1, 12, String::new())]);
}

#[test]
fn other_replies_have_lower_zxids_than_a_held_event_and_never_decrease() {
    let mut queue = queue();
    queue.reply_code(1, 7, ErrorCode::Ok);
    queue.push_event(&child_event("/d", 10, true));
    let zxid = queue.header_zxid(Zxid(12), Some("/elsewhere"));
    queue.reply_code(2, zxid, ErrorCode::Ok);
    queue.release_held_events();
    let zxid = queue.header_zxid(Zxid(12), Some("/elsewhere"));
    queue.reply_code(3, zxid, ErrorCode::Ok);
    let expected = [(1, 7, ""), (2, 9, ""), (-1, 10, "/d"), (3, 12, "")];
    assert_eq!(
        sent(&mut queue),
        expected.map(|(xid, zxid, path)| (xid, zxid, path.to_owned()))
    );
}

#[test]
fn all_held_events_are_sent_before_the_reply_to_a_write() {
    let mut queue = queue();
    queue.push_event(&child_event("/d", 10, true));
    queue.push_event(&child_event("/e", 11, true));
    queue.reply_code(1, 12, ErrorCode::Ok);
    assert_eq!(
        sent(&mut queue),
        [(-1, 10, "/d".into()), (-1, 11, "/e".into()), (1, 12, String::new())]
    );
}

#[test]
fn held_events_keep_their_order() {
    let mut queue = queue();
    queue.push_event(&child_event("/d", 10, true));
    queue.push_event(&child_event("/e", 11, false));
    assert_eq!(sent(&mut queue), [(-1, 10, "/d".into()), (-1, 11, "/e".into())]);
}

#[test]
fn exceeding_the_queue_limit_closes_the_connection() {
    let mut queue = outbox_of(100);
    queue.reply_shared(1, 1, Bytes::from(vec![0; 4096]));
    assert!(queue.overflowed && queue.close_state == CloseState::Now);
}

#[test]
fn a_failed_write_keeps_its_position() {
    let mut queue = queue();
    let deferred = |xid| DeferredRequest::Write {
        xid,
        reply_kind: ReplyKind::Header,
        since: Instant::now(),
        result: None,
    };
    let (first, second) = (queue.defer(deferred(1)), queue.defer(deferred(2)));
    queue.resolve(second, WriteResult::Failed(None));
    assert!(matches!(
        queue.deferred.front(),
        Some(DeferredRequest::Write { result: None, .. })
    ));
    queue.resolve(first, WriteResult::Failed(None));
    queue.pop_deferred();
    assert!(matches!(
        queue.deferred.front(),
        Some(DeferredRequest::Write {
            result: Some(_),
            xid: 2,
            ..
        })
    ));
}
