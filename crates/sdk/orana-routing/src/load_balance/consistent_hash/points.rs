//! Positions of providers and calls on the hash ring. All clients, in any language, must agree on them.

use std::fmt::Write as _;

use md5::digest::Output;
use md5::{Digest, Md5};

/// Number of points per digest.
const PER_DIGEST: usize = 4;

/// The points of a provider: `nodes`, rounded down to whole digests. Each digest hashes the address
/// followed by a decimal number and yields four points in little-endian order.
pub(super) fn of_provider(address: &str, nodes: u32) -> impl Iterator<Item = u32> {
    let mut start = Md5::new();
    start.update(address);
    let mut number = String::new();
    (0..nodes / PER_DIGEST as u32).flat_map(move |index| {
        number.clear();
        // Writing to a string cannot fail.
        let _ = write!(number, "{index}");
        let mut digest = start.clone();
        digest.update(&number);
        numbers(&digest.finalize())
    })
}

/// The position of a call. `digest` has processed the key.
pub(super) fn of_call(digest: Md5) -> u32 {
    let [first, ..] = numbers(&digest.finalize());
    first
}

fn numbers(digest: &Output<Md5>) -> [u32; PER_DIGEST] {
    let mut numbers = [0; PER_DIGEST];
    for (number, bytes) in numbers.iter_mut().zip(digest.as_chunks::<4>().0) {
        *number = u32::from_le_bytes(*bytes);
    }
    numbers
}
