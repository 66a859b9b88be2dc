//! A thread-local buffer for encoding values. Messages are split off from a larger block, so most of them
//! need no allocation.

use std::cell::RefCell;

use bytes::{Bytes, BytesMut};

/// Size of a block in bytes. A message keeps its whole block in memory, so blocks are small.
const BLOCK_SIZE: usize = 8 << 10;

thread_local! {
    static SCRATCH: RefCell<BytesMut> = RefCell::new(BytesMut::new());
}

/// Returns the bytes that `write` appends. They are discarded if it fails.
pub(crate) fn encode_bytes<E>(write: impl FnOnce(&mut BytesMut) -> Result<(), E>) -> Result<Bytes, E> {
    SCRATCH.with(|scratch| {
        // A value that encodes another value while it is encoded needs a separate buffer.
        let Ok(mut block) = scratch.try_borrow_mut() else {
            let mut separate = BytesMut::new();
            write(&mut separate)?;
            return Ok(separate.freeze());
        };
        block.clear();
        // Reuses the old block if no message refers to it any more.
        if block.capacity() < BLOCK_SIZE / 8 {
            block.reserve(BLOCK_SIZE);
        }
        let written = write(&mut block);
        let bytes = block.split().freeze();
        written.map(|()| bytes)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> Bytes {
        encode_bytes(|out| {
            out.extend_from_slice(text.as_bytes());
            Ok::<_, ()>(())
        })
        .unwrap()
    }

    #[test]
    fn encoded_bytes_stay_valid_after_further_writes_and_failures() {
        let one = text("one");
        let failed = encode_bytes(|out| {
            out.extend_from_slice(b"half");
            Err("broken")
        });
        assert_eq!(failed, Err("broken"));
        let long = text(&"x".repeat(3 * BLOCK_SIZE));
        let nested = encode_bytes(|out| {
            out.extend_from_slice(&text("in"));
            out.extend_from_slice(b"out");
            Ok::<_, ()>(())
        });
        assert_eq!((&one[..], long.len()), (&b"one"[..], 3 * BLOCK_SIZE));
        assert_eq!(&nested.unwrap()[..], b"inout");
    }
}
