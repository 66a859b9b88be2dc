//! A sliding window over numbered steps of time or calls, as a ring of slots.
//!
//! Lock-free: moving the window costs one atomic operation per step, and nothing allocates. The first
//! caller in a new step resets the slots that leave the window. What another thread adds to them at that
//! moment may be lost.

use std::sync::atomic::{AtomicU64, Ordering};

/// The last steps, with one slot for each. `A` is an array or a boxed slice of slots.
#[derive(Debug, Default)]
pub(crate) struct SlidingWindow<A> {
    /// The newest step plus one. 0 before the first step.
    end: AtomicU64,
    slots: A,
}

impl<A> SlidingWindow<A> {
    /// Creates a window with one slot per step.
    pub(crate) fn new(slots: A) -> SlidingWindow<A> {
        SlidingWindow {
            end: AtomicU64::new(0),
            slots,
        }
    }

    /// Moves the window to `step`, if that is a new one, and returns the slot of `step`. Calls `reset` for
    /// each slot that leaves the window, oldest first.
    ///
    /// A step that is slightly older belongs to a thread that has read the time earlier. If the step is
    /// older than the window, the clock was set back, and the window starts again.
    pub(crate) fn advance<S>(&self, step: u64, mut reset: impl FnMut(&S)) -> Option<&S>
    where
        A: AsRef<[S]>,
    {
        let slots = self.slots.as_ref();
        let length = slots.len().max(1) as u64;
        let (end, new_end) = (self.end.load(Ordering::Relaxed), step.saturating_add(1));
        let is_covered = new_end <= end && end - new_end < length;
        if !is_covered
            && self
                .end
                .compare_exchange(end, new_end, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok()
            && end > 0
        {
            let left = new_end.checked_sub(end).map_or(length, |moved| moved.min(length));
            (end..end.saturating_add(left)).for_each(|step| {
                slots.get((step % length) as usize).into_iter().for_each(&mut reset);
            });
        }
        slots.get((step % length) as usize)
    }

    /// The slots of the steps from `first` to `last`, as far as the window covers them.
    pub(crate) fn range<'a, S: 'a>(&'a self, first: u64, last: u64) -> impl Iterator<Item = &'a S>
    where
        A: AsRef<[S]>,
    {
        let slots = self.slots.as_ref();
        let length = slots.len().max(1) as u64;
        let end = self.end.load(Ordering::Relaxed);
        let steps = first.max(end.saturating_sub(length))..end.min(last.saturating_add(1));
        steps.filter_map(move |step| slots.get((step % length) as usize))
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    fn window() -> SlidingWindow<[Cell<u32>; 3]> {
        SlidingWindow::default()
    }

    fn add(window: &SlidingWindow<[Cell<u32>; 3]>, step: u64) {
        let slot = window.advance(step, |slot: &Cell<u32>| slot.set(0)).unwrap();
        slot.set(slot.get() + 1);
    }

    fn sum(window: &SlidingWindow<[Cell<u32>; 3]>, first: u64, last: u64) -> u32 {
        window.range(first, last).map(Cell::get).sum()
    }

    #[test]
    fn only_the_last_steps_are_covered() {
        let window = window();
        for step in [100, 100, 101, 102, 103] {
            add(&window, step);
        }
        assert_eq!((sum(&window, 0, 200), sum(&window, 102, 102)), (3, 1));
        add(&window, 101);
        assert_eq!(sum(&window, 101, 103), 4, "a time read late");
        add(&window, 200);
        assert_eq!(sum(&window, 0, 300), 1, "an idle time empties the window");
    }

    #[test]
    fn a_clock_that_is_set_back_restarts_the_window() {
        let window = window();
        (100..103).for_each(|step| add(&window, step));
        add(&window, 5);
        assert_eq!((sum(&window, 0, 5), sum(&window, 100, 103)), (1, 0));
    }

    #[test]
    fn the_oldest_slot_leaves_first() {
        let window = window();
        for step in 7..10 {
            window.advance(step, |_: &Cell<u32>| {}).unwrap().set(step as u32);
        }
        let mut left = Vec::new();
        window.advance(11, |slot: &Cell<u32>| left.push(slot.get()));
        assert_eq!(left, [7, 8]);
    }
}
