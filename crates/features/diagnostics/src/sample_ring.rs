//! Keeps the latest samples of a chart in memory.

use std::collections::VecDeque;
use std::sync::Arc;

use orana_member::panic_policy::Mutex;

/// The last `CAPACITY` samples.
pub(crate) struct SampleRing<T, const CAPACITY: usize>(Mutex<VecDeque<Arc<T>>>);

impl<T, const CAPACITY: usize> SampleRing<T, CAPACITY> {
    pub(crate) fn new() -> Self {
        SampleRing(Mutex::default())
    }

    /// Adds a sample, and drops the oldest one if the ring is full.
    pub(crate) fn push(&self, sample: T) {
        let mut samples = self.0.lock();
        if samples.len() == CAPACITY {
            samples.pop_front();
        }
        samples.push_back(Arc::new(sample));
    }

    /// The samples, the oldest one first.
    pub(crate) fn samples(&self) -> Vec<Arc<T>> {
        self.0.lock().iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_ring_drops_its_oldest_sample() {
        let ring = SampleRing::<u8, 2>::new();
        (1..=3).for_each(|sample| ring.push(sample));
        assert_eq!(ring.samples(), [2, 3].map(Arc::new));
    }
}
