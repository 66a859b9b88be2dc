//! Splits snapshot blocks into chunks that fit into the store, and joins them again. The first byte of a
//! chunk tells whether more chunks of the same block follow.

use crate::store::BLOCK_BYTES;

const MORE: u8 = 1;
const LAST: u8 = 0;

/// Splits a block into chunks of at most [`BLOCK_BYTES`] bytes.
pub(crate) fn split(block: &[u8]) -> impl Iterator<Item = Vec<u8>> + '_ {
    let chunks = block.chunks(BLOCK_BYTES - 1);
    let count = chunks.len();
    chunks.enumerate().map(move |(at, chunk)| {
        let mut framed = Vec::with_capacity(chunk.len() + 1);
        framed.push(if at + 1 == count { LAST } else { MORE });
        framed.extend_from_slice(chunk);
        framed
    })
}

/// Joins chunks into blocks. If the last chunk of a block is missing, the incomplete block is returned,
/// and the decoder reports the error.
pub(crate) struct JoinedBlocks<I>(pub(crate) I);

impl<I: Iterator<Item = Vec<u8>>> Iterator for JoinedBlocks<I> {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut block: Option<Vec<u8>> = None;
        for chunk in self.0.by_ref() {
            let (marker, body) = chunk.split_first().unwrap_or((&LAST, &[]));
            block.get_or_insert_with(Vec::new).extend_from_slice(body);
            if *marker == LAST {
                break;
            }
        }
        block
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_of_any_size_survive_splitting_and_joining() {
        let blocks: Vec<Vec<u8>> = [1, BLOCK_BYTES - 1, BLOCK_BYTES, 3 * BLOCK_BYTES + 7]
            .map(|size| vec![7; size])
            .to_vec();
        let chunks: Vec<_> = blocks.iter().flat_map(|block| split(block)).collect();
        assert!(chunks.iter().all(|chunk| chunk.len() <= BLOCK_BYTES));
        assert_eq!(JoinedBlocks(chunks.into_iter()).collect::<Vec<_>>(), blocks);
    }
}
