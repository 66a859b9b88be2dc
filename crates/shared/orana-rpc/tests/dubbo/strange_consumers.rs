//! The server with consumers that violate the protocol.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::BytesMut;
use orana_rpc::dubbo::ServerOptions;
use orana_wire::dubbo::event::{put_heartbeat, put_heartbeat_response, put_read_only};
use orana_wire::dubbo::{FrameHeader, ResponseStatus};

use super::shop;
use super::wire::{self, Wire};

/// Checks that the server still serves other consumers.
async fn is_well(served: &shop::Served) {
    assert_eq!(shop::echo(&*served.invoker("").await, "well").await.unwrap(), "well");
}

#[tokio::test]
async fn another_protocol_closes_the_connection_at_once() {
    let served = shop::serve().await;
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], b"ls\r\n", b"\xda\x00", &[0xff; 100]] {
        let mut wire = Wire::connect(served.port()).await;
        wire.send(bytes).await;
        assert!(wire.frame().await.is_none());
    }
    is_well(&served).await;
}

#[tokio::test]
async fn valid_requests_before_invalid_data_are_answered() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let mut bytes = wire::request(1, "echo", "x");
    bytes.extend_from_slice(b"garbage");
    wire.send(&bytes).await;
    assert_eq!(wire.answer().await.unwrap().1, ResponseStatus::OK);
    assert!(wire.frame().await.is_none());
}

#[tokio::test]
async fn impossible_lengths_close_the_connection_without_allocating() {
    let served = shop::serve().await;
    for length in [[0xff; 4], [0x7f, 0xff, 0xff, 0xff]] {
        let mut wire = Wire::connect(served.port()).await;
        let mut header = wire::request(1, "echo", "x");
        header[12..16].copy_from_slice(&length);
        wire.send(&header[..16]).await;
        assert!(wire.frame().await.is_none());
    }
    is_well(&served).await;
}

#[tokio::test]
async fn a_body_over_the_limit_is_rejected_early_and_skipped() {
    let mut options = ServerOptions::default();
    options.max_payload = 1000;
    let served = shop::serve_with(options, "").await;
    let mut wire = Wire::connect(served.port()).await;
    let large = wire::request(7, "echo", &"x".repeat(100_000));
    wire.send(&large[..16]).await;
    let (id, status, text) = wire.answer().await.unwrap();
    assert_eq!((id, status), (7, ResponseStatus::BAD_REQUEST));
    assert!(text.starts_with("Data length too large: 100"), "{text}");
    wire.send(&large[16..]).await;
    wire.send(&wire::request(8, "echo", "x")).await;
    assert_eq!(wire.answer().await.unwrap(), (8, ResponseStatus::OK, String::new()));
}

#[tokio::test]
async fn an_invalid_body_fails_only_its_request() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let good = wire::request(0, "echo", "x");
    let mut id = 0;
    for at in 16..good.len() {
        // Truncates the request at every byte and changes every byte.
        for change in [None, Some(0xff), Some(0x51)] {
            id += 1;
            let mut bytes = match change {
                None => BytesMut::from(&good[..at]),
                Some(byte) => {
                    let mut bytes = good.clone();
                    bytes[at] = byte;
                    bytes
                }
            };
            let length = u32::try_from(bytes.len() - 16).unwrap();
            bytes[4..12].copy_from_slice(&i64::from(id).to_be_bytes());
            bytes[12..16].copy_from_slice(&length.to_be_bytes());
            wire.send(&bytes).await;
            let (answered, status, _) = wire.answer().await.unwrap();
            assert_eq!(answered, i64::from(id));
            let known = [
                ResponseStatus::OK,
                ResponseStatus::BAD_REQUEST,
                ResponseStatus::SERVICE_ERROR,
            ];
            assert!(known.contains(&status), "{status} for byte {at} as {change:?}");
        }
    }
    wire.send(&wire::request(-5, "echo", "x")).await;
    assert_eq!(wire.answer().await.unwrap(), (-5, ResponseStatus::OK, String::new()));
}

#[tokio::test]
async fn an_unsupported_serialization_has_the_same_error_text_as_in_java() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let mut request = wire::request(3, "echo", "x");
    request[2] = 0xc0 | 21;
    wire.send(&request).await;
    let (id, status, text) = wire.answer().await.unwrap();
    assert_eq!((id, status), (3, ResponseStatus::BAD_REQUEST));
    assert_eq!(text, "Unrecognized serialize type from consumer: 21");
    wire.send(&wire::request(4, "echo", "x")).await;
    assert_eq!(wire.answer().await.unwrap().1, ResponseStatus::OK);
}

#[tokio::test]
async fn a_heartbeat_is_answered_while_calls_are_running() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let mut bytes = BytesMut::new();
    orana_wire::dubbo::frame::put_frame(&FrameHeader::request(1, true), &mut bytes, |out| {
        wire::put_head(out, "pause", "J");
        out.long(60_000);
        out.null();
    });
    put_heartbeat(2, &mut bytes);
    // The server ignores announcements and responses.
    put_read_only(3, true, &mut bytes);
    bytes.extend_from_slice(&wire::value(9, "answer to nothing"));
    wire.send(&bytes).await;
    let (header, body) = wire.frame().await.unwrap();
    assert!(header.event);
    assert_eq!((header.id, &body[..]), (2, &b"N"[..]));
    wire.send(&wire::request(4, "echo", "x")).await;
    assert_eq!(wire.answer().await.unwrap().0, 4);
}

#[tokio::test]
async fn a_request_received_byte_by_byte_is_served() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    for byte in wire::request(1, "echo", "x") {
        wire.send(&[byte]).await;
        tokio::task::yield_now().await;
    }
    assert_eq!(wire.answer().await.unwrap(), (1, ResponseStatus::OK, String::new()));
}

#[tokio::test]
async fn many_requests_in_one_write_are_all_answered() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let mut bytes = BytesMut::new();
    for id in 0..5000 {
        bytes.extend_from_slice(&wire::request(id, "echo", "x"));
    }
    wire.send(&bytes).await;
    let mut answered = Vec::new();
    while answered.len() < 5000 {
        let (id, status, _) = wire.answer().await.unwrap();
        assert_eq!(status, ResponseStatus::OK);
        answered.push(id);
    }
    // The order of the responses does not matter.
    answered.sort_unstable();
    assert!(answered.into_iter().eq(0..5000));
}

#[tokio::test]
async fn a_running_call_is_completed_although_the_next_request_stalls() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let mut bytes = wire::request_with_budget(1, "pause", "J", |out| out.long(60_000), 600_000);
    bytes.extend_from_slice(&wire::request(2, "echo", "x")[..20]);
    wire.send(&bytes).await;
    shop::until("the call is running", || served.server.calls() == 1).await;
    // The paused clock advances to the next timer.
    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(50)).await;
    tokio::time::resume();
    assert!(wire.frame().await.is_none(), "the consumer must be disconnected");
    assert_eq!(served.server.calls(), 1, "its call must continue");
    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(served.paused.load(Ordering::Relaxed), 1);
    assert_eq!((served.server.calls(), served.server.connections()), (0, 0));
}

#[tokio::test]
async fn an_idle_consumer_is_disconnected() {
    let mut options = ServerOptions::default();
    options.idle_timeout = Duration::from_secs(1);
    let served = shop::serve_with(options, "").await;
    let mut silent = Wire::connect(served.port()).await;
    let mut half = Wire::connect(served.port()).await;
    half.send(&wire::request(1, "echo", "x")[..20]).await;
    assert!(silent.frame().await.is_none());
    assert!(half.frame().await.is_none());
    is_well(&served).await;
}

#[tokio::test]
async fn a_consumer_is_disconnected_unless_it_answers_heartbeats() {
    let mut options = ServerOptions::default();
    options.heartbeat_interval = Some(Duration::from_millis(400));
    let served = shop::serve_with(options, "").await;
    let mut mute = Wire::connect(served.port()).await;
    let mut alive = Wire::connect(served.port()).await;
    for _ in 0..5 {
        let (asked, body) = alive.frame().await.unwrap();
        assert!(asked.event && asked.needs_response());
        let mut response = BytesMut::new();
        put_heartbeat_response(&asked, &body, &mut response);
        alive.send(&response).await;
    }
    let mut asked = 0;
    while let Some((header, _)) = mute.frame().await {
        assert!(header.event);
        asked += 1;
    }
    assert!((1..=4).contains(&asked), "{asked} heartbeats");
    alive.send(&wire::request(1, "echo", "x")).await;
    while alive.frame().await.unwrap().0.event {}
    is_well(&served).await;
}

#[tokio::test]
async fn a_caller_with_an_old_protocol_version_gets_no_attachments() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let mut out = BytesMut::new();
    orana_wire::dubbo::frame::put_frame(&FrameHeader::request(1, true), &mut out, |out| {
        for text in ["2.5.10", shop::INTERFACE, "0.0.0", "echo", shop::TEXT] {
            out.text(text);
        }
        out.text("x");
        out.null();
    });
    wire.send(&out).await;
    let (_, body) = wire.frame().await.unwrap();
    assert_eq!(&body[..], b"\x91\x01x");
}
