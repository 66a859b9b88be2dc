//! Frames each stored value with a checksum and the number under which the value was stored. The checksum
//! includes the number of the data directory, so a value copied from another directory is detected.

/// Checksum (4 bytes) and number (8 bytes) before each value.
pub(super) const HEADER_BYTES: usize = 12;

/// Adds the header to `payload`.
pub(super) fn encode(directory: u64, number: u64, payload: &[u8]) -> Vec<u8> {
    let mut framed = Vec::with_capacity(HEADER_BYTES + payload.len());
    framed.extend_from_slice(&checksum(directory, number, payload).to_le_bytes());
    framed.extend_from_slice(&number.to_le_bytes());
    framed.extend_from_slice(payload);
    framed
}

/// The reason why a stored value is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FrameCorruption {
    /// The value is shorter than its header.
    Short,
    /// The value was stored under another number.
    Number(u64),
    /// The checksum does not match.
    Checksum,
}

impl std::fmt::Display for FrameCorruption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Short => f.write_str("an incomplete value"),
            Self::Number(number) => write!(f, "a value with the number {number}"),
            Self::Checksum => f.write_str("a value with a wrong checksum"),
        }
    }
}

/// Returns the number in the header without checking the value.
pub(super) fn stored_number(framed: &[u8]) -> Option<u64> {
    let (_, rest) = framed.split_first_chunk::<4>()?;
    rest.first_chunk().map(|number| u64::from_le_bytes(*number))
}

/// Checks a value that was stored under `number` and returns its payload.
pub(super) fn decode(directory: u64, number: u64, framed: &[u8]) -> Result<&[u8], FrameCorruption> {
    let (expected, rest) = framed.split_first_chunk::<4>().ok_or(FrameCorruption::Short)?;
    let (claimed, payload) = rest.split_first_chunk::<8>().ok_or(FrameCorruption::Short)?;
    let claimed = u64::from_le_bytes(*claimed);
    if checksum(directory, claimed, payload) != u32::from_le_bytes(*expected) {
        return Err(FrameCorruption::Checksum);
    }
    if claimed != number {
        return Err(FrameCorruption::Number(claimed));
    }
    Ok(payload)
}

fn checksum(directory: u64, number: u64, payload: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&directory.to_le_bytes());
    hasher.update(&number.to_le_bytes());
    hasher.update(payload);
    hasher.finalize()
}
