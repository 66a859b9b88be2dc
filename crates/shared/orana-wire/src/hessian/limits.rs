//! Limits on the resources that a decoder uses for one stream.

/// Limits of a decoder. Exceeding one of them is an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DecodeLimits {
    /// Nesting depth of containers.
    pub depth: usize,
    /// Bytes of stack that nested readers may use. A type with many fields uses much stack at each
    /// level.
    pub stack: usize,
    /// Number of values, field names and type names.
    pub values: usize,
    /// Number of lists, maps and objects. Each uses far more memory than its bytes on the wire.
    pub containers: usize,
    /// Number of bytes.
    pub bytes: usize,
}

impl DecodeLimits {
    /// Sufficient for every benign message within the default payload limit. Parts that are read again
    /// because of a reference count again, so references to references cannot multiply the work beyond
    /// these limits.
    pub const DEFAULT: DecodeLimits = DecodeLimits {
        depth: 200,
        stack: 3 << 19,
        values: 8 << 20,
        containers: 1 << 20,
        bytes: 64 << 20,
    };
}

impl Default for DecodeLimits {
    fn default() -> Self {
        DecodeLimits::DEFAULT
    }
}
