//! Invariants of decoding Redis replies and the data of Dubbo in Redis; see `invariants.rs`.

use bytes::BytesMut;
use orana_core::UrlPool;
use orana_wire::redis::{
    EntryExpiry, RedisReply, RegistryEntry, ReplyDecodeError, ReplyDecoder, ReplyLimits, category_key, escape_pattern,
    parse_category_key,
};

const LIMITS: ReplyLimits = ReplyLimits {
    text: 512,
    total: 2048,
    elements: 64,
};

const ROOT: &str = "/dubbo/";

/// A stream gives the same replies when it arrives in pieces, and the limits are respected. An array is
/// decoded as a hash of Dubbo as well.
pub(crate) fn redis(bytes: &[u8]) {
    let pool = UrlPool::new();
    let (whole, end) = read(bytes, bytes.len().max(1));
    assert_eq!((&whole, &end), (&read(bytes, 1).0, &read(bytes, 1).1));
    assert_eq!((&whole, &end), (&read(bytes, 7).0, &read(bytes, 7).1));
    for reply in &whole {
        let (mut elements, mut kept) = (0, 0);
        measure(reply, &mut elements, &mut kept);
        assert!(elements <= LIMITS.elements && kept <= LIMITS.total);
        let RedisReply::Array(fields) = reply else { continue };
        for pair in fields.chunks_exact(2) {
            if let [RedisReply::Text(field), RedisReply::Text(value)] = pair {
                entry(field, value, &pool);
            }
        }
    }
    // The fields of a hash without the Redis protocol.
    let mut lines = bytes.split(|byte| *byte == b'\n');
    if let (Some(field), Some(value)) = (lines.next(), lines.next()) {
        entry(field, value, &pool);
    }
    if let Some((interface, category)) = parse_category_key(ROOT, bytes) {
        assert_eq!(category_key(ROOT, interface, category).as_bytes(), bytes);
        assert!(escape_pattern(interface).len() >= interface.len());
    }
}

fn read(bytes: &[u8], piece: usize) -> (Vec<RedisReply>, Option<ReplyDecodeError>) {
    let mut decoder = ReplyDecoder::new(LIMITS);
    let mut input = BytesMut::new();
    let mut replies = Vec::new();
    for piece in bytes.chunks(piece) {
        input.extend_from_slice(piece);
        loop {
            match decoder.next(&mut input) {
                Ok(Some(reply)) => replies.push(reply),
                Ok(None) => break,
                Err(error) => return (replies, Some(error)),
            }
        }
    }
    (replies, None)
}

fn measure(reply: &RedisReply, elements: &mut usize, kept: &mut usize) {
    match reply {
        RedisReply::Text(text) => {
            assert!(text.len() <= LIMITS.text);
            *kept += text.len();
        }
        RedisReply::Array(several) => {
            *elements += several.len();
            several.iter().for_each(|reply| measure(reply, elements, kept));
        }
        _ => {}
    }
}

fn entry(field: &[u8], value: &[u8], pool: &UrlPool) {
    if let Ok(entry) = RegistryEntry::read(field, value, pool) {
        assert!(entry.url.protocol().is_some_and(|protocol| protocol != "empty"));
        assert_eq!(EntryExpiry::of(&entry.url, value), Ok(entry.expiry));
        if entry.expiry == EntryExpiry::Never {
            assert!(!entry.expiry.has_passed(i64::MAX));
        }
    }
}
