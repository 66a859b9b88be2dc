//! The format gzip, in which Eureka and Nacos clients receive lists.

use std::io::Write;

use axum::http::{HeaderMap, header};
use flate2::write::{DeflateEncoder, GzEncoder};
use flate2::{Compression, Crc};

/// Compresses with the fastest level.
pub fn compress(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(bytes.len() / 8), Compression::fast());
    // Writing to memory does not fail.
    let _ = encoder.write_all(bytes);
    encoder.finish().unwrap_or_default()
}

/// The header of a gzip stream without name and time (RFC 1952, section 2.3).
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

/// Compresses a part that many streams share, for [`join`]. The result ends on a byte boundary and has no final block,
/// so other blocks can precede and follow it.
pub fn deflate_part(bytes: &[u8]) -> Vec<u8> {
    // This is done once for thousands of receivers, so it can afford more than the fastest level.
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::new(3));
    // Writing to memory does not fail.
    let _ = encoder.write_all(bytes).and_then(|()| encoder.flush());
    std::mem::take(encoder.get_mut())
}

/// One gzip stream of `head`, `shared` and `tail`. `deflated` is the result of [`deflate_part`] for `shared`. The other
/// two are short, and are stored without compression. Concatenating three gzip streams would be simpler, but gRPC's C
/// core reads only the first.
pub fn join(head: &[u8], shared: &[u8], deflated: &[u8], tail: &[u8]) -> Vec<u8> {
    let mut stream = HEADER.to_vec();
    write_stored_blocks(&mut stream, head);
    stream.extend_from_slice(deflated);
    write_stored_blocks(&mut stream, tail);
    write_stored_block(&mut stream, &[], true);
    let mut checksum = Crc::new();
    [head, shared, tail].into_iter().for_each(|part| checksum.update(part));
    stream.extend(checksum.sum().to_le_bytes());
    stream.extend(checksum.amount().to_le_bytes());
    stream
}

fn write_stored_blocks(stream: &mut Vec<u8>, bytes: &[u8]) {
    for block in bytes.chunks(u16::MAX.into()) {
        write_stored_block(stream, block, false);
    }
}

/// RFC 1951, section 3.2.4.
fn write_stored_block(stream: &mut Vec<u8>, block: &[u8], is_final: bool) {
    let length = block.len() as u16;
    stream.push(is_final.into());
    stream.extend(length.to_le_bytes());
    stream.extend((!length).to_le_bytes());
    stream.extend_from_slice(block);
}

/// Whether `Accept-Encoding` names gzip without the weight 0 (RFC 9110, section 12.5.3).
pub fn is_accepted(headers: &HeaderMap) -> bool {
    let values = headers.get_all(header::ACCEPT_ENCODING).into_iter();
    let mut codings = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    codings.any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "1"));
        name.trim().eq_ignore_ascii_case("gzip") && weight.contains(|digit| matches!(digit, '1'..='9'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_can_offer_or_reject_gzip() {
        let accepts = |value: &str| {
            is_accepted(&HeaderMap::from_iter([(
                header::ACCEPT_ENCODING,
                value.parse().unwrap(),
            )]))
        };
        assert!(
            ["gzip,deflate,sdch", "br, GZIP", "gzip; q=0.5"]
                .into_iter()
                .all(accepts)
        );
        assert!(
            !["", "identity", "gzip;q=0", "br;q=1, gzip;q=0.000"]
                .into_iter()
                .any(accepts)
        );
    }

    proptest::proptest! {
        #[test]
        fn joined_parts_are_one_gzip_stream(head in ".{0,300}", unit in ".{0,40}", count in 0..5_000usize, tail in ".{0,90}") {
            use std::io::Read;

            let shared = unit.repeat(count);
            let stream = join(head.as_bytes(), shared.as_bytes(), &deflate_part(shared.as_bytes()), tail.as_bytes());
            let mut text = String::new();
            flate2::read::GzDecoder::new(&stream[..]).read_to_string(&mut text).unwrap();
            assert_eq!(text, [head, shared, tail].concat());
        }
    }
}
