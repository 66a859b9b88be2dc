//! The cache key of a routing result. Calls with equal keys are routed alike, so the routers run once
//! for all of them.

use smallvec::SmallVec;

/// The call attributes that the routers used, as bytes.
///
/// Each router appends the attributes it depends on. Two calls with equal bytes must get the same result
/// from every router. The encoding is private to each router.
#[derive(Clone, Debug, Default)]
pub struct RouteKey {
    bytes: SmallVec<u8, 64>,
    uncacheable: bool,
}

impl RouteKey {
    /// An empty key.
    pub fn new() -> RouteKey {
        RouteKey::default()
    }

    /// Appends the result of a check on the call.
    pub fn push_flag(&mut self, value: bool) {
        self.bytes.push(u8::from(value));
    }

    /// Appends a text of the call. An absent text differs from an empty one.
    pub fn push_text(&mut self, text: Option<&str>) {
        match text {
            None => self.bytes.push(0),
            Some(text) => {
                self.bytes.push(1);
                self.push_number(text.len() as u64);
                self.bytes.extend_from_slice_copy(text.as_bytes());
            }
        }
    }

    /// Appends a number.
    pub fn push_number(&mut self, number: u64) {
        self.bytes.extend_from_slice_copy(&number.to_le_bytes());
    }

    /// Marks the call as uncacheable: its routing result is computed again for each call, which looks at
    /// every provider.
    pub fn disable_caching(&mut self) {
        self.uncacheable = true;
    }

    /// The bytes of the key, or `None` if the result must not be cached.
    pub(crate) fn cache_key(&self) -> Option<&[u8]> {
        (!self.uncacheable).then_some(&*self.bytes)
    }
}
