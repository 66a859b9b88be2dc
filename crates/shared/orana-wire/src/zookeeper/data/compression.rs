//! Decompresses the snapshots of a server with `zookeeper.snapshot.compression.method`.

use std::io::Read;

use flate2::read::GzDecoder;

use super::DataError;
use crate::zookeeper::record::{NullableBytes, RecordReader};

/// The beginning of a stream of the library snappy-java. Two version numbers follow.
const SNAPPY_MAGIC: &[u8] = b"\x82SNAPPY\0";

/// The compression of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotCompression {
    /// `snapshot.ZXID`
    None,
    /// `snapshot.ZXID.gz`
    Gzip,
    /// `snapshot.ZXID.snappy`
    Snappy,
}

impl SnapshotCompression {
    /// The compression that the part of a file name after the zxid and its dot stands for.
    pub fn of_suffix(suffix: &str) -> Option<SnapshotCompression> {
        match suffix {
            "" => Some(SnapshotCompression::None),
            "gz" => Some(SnapshotCompression::Gzip),
            "snappy" => Some(SnapshotCompression::Snappy),
            _ => None,
        }
    }

    /// The content of a file.
    ///
    /// # Errors
    /// If the compressed data are corrupted, or expand to more than `max_bytes`.
    pub fn decompress(self, file: Vec<u8>, max_bytes: u64) -> Result<Vec<u8>, DataError> {
        match self {
            SnapshotCompression::None => Ok(file),
            SnapshotCompression::Gzip => decompress_gzip(&file, max_bytes),
            SnapshotCompression::Snappy => decompress_snappy(&file, max_bytes),
        }
    }
}

fn decompress_gzip(file: &[u8], max_bytes: u64) -> Result<Vec<u8>, DataError> {
    let mut content = Vec::new();
    let mut decoder = GzDecoder::new(file).take(max_bytes.saturating_add(1));
    decoder.read_to_end(&mut content).map_err(corrupt)?;
    check_size(content.len(), max_bytes)?;
    Ok(content)
}

/// snappy-java does not use the framing format of Snappy, but raw blocks, each after its length.
fn decompress_snappy(file: &[u8], max_bytes: u64) -> Result<Vec<u8>, DataError> {
    let mut reader = RecordReader::new(file.strip_prefix(SNAPPY_MAGIC).ok_or(DataError::Foreign)?);
    let _versions: i64 = reader.read()?;
    let mut decoder = snap::raw::Decoder::new();
    let mut content = Vec::new();
    while !reader.rest().is_empty() {
        let block = reader.read::<NullableBytes<'_>>()?.unwrap_or_default();
        let length = snap::raw::decompress_len(block).map_err(corrupt)?;
        check_size(content.len().saturating_add(length), max_bytes)?;
        content.extend(decoder.decompress_vec(block).map_err(corrupt)?);
    }
    Ok(content)
}

fn check_size(bytes: usize, max_bytes: u64) -> Result<(), DataError> {
    if bytes as u64 > max_bytes {
        return Err(corrupt(format_args!("its content exceeds {max_bytes} bytes")));
    }
    Ok(())
}

fn corrupt(reason: impl std::fmt::Display) -> DataError {
    DataError::Compression(reason.to_string())
}
