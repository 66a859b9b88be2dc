//! Limits the work of a dry run, whose rules and providers the server cannot trust.
//!
//! Rules and providers are each limited in size, but applying one to the other costs their product. The routing code
//! therefore reports its work with [`spend`], and skips the rest once a budget is used up. Work is counted, not timed,
//! so the outcome does not depend on how busy the host is. One unit is about one comparison of short texts, or one byte
//! that is kept in memory.
//!
//! A consumer's own calls have no budget. The count is kept per thread, so that their code needs no further argument.

use std::cell::Cell;

use orana_core::ServiceUrl;

/// The most that one step may spend. It takes up to a second and 100 MB.
const MAX_STEP_WORK: u64 = 100_000_000;

thread_local! {
    /// What the running step may still spend; `None` outside of a step.
    static REMAINING: Cell<Option<u64>> = const { Cell::new(None) };
}

/// The work that the steps of a dry run may do together.
#[derive(Debug)]
pub struct WorkBudget {
    remaining: u64,
}

/// Ends a step, even after a panic.
struct RunningStep;

impl WorkBudget {
    /// A budget of so many units.
    pub fn new(units: u64) -> WorkBudget {
        WorkBudget { remaining: units }
    }

    /// Whether no further step will run.
    pub fn is_used_up(&self) -> bool {
        self.remaining == 0
    }

    /// Runs a step, which must not start another one. Returns `None` if it needs more than is left, or more than one step
    /// may spend. That uses up the budget.
    pub fn run<T>(&mut self, step: impl FnOnce() -> T) -> Option<T> {
        if self.is_used_up() {
            return None;
        }
        let allowed = self.remaining.min(MAX_STEP_WORK);
        let _running = RunningStep;
        REMAINING.set(Some(allowed));
        let output = step();
        let Some(left) = REMAINING.get().filter(|left| *left > 0) else {
            self.remaining = 0;
            return None;
        };
        self.remaining -= allowed - left;
        Some(output)
    }
}

impl Drop for RunningStep {
    fn drop(&mut self) {
        REMAINING.set(None);
    }
}

/// Counts work toward the running step. If this returns false, the step's result will be discarded, so the caller should
/// return anything that ends it soon.
pub fn spend(units: usize) -> bool {
    let Some(remaining) = REMAINING.get() else {
        return true;
    };
    let remaining = remaining.saturating_sub(units as u64);
    REMAINING.set(Some(remaining));
    remaining > 0
}

/// Counts the parsing of a rule document, like [`spend`].
pub fn spend_on_document(text: &str) -> bool {
    const WORK_PER_BYTE: usize = 16;
    spend(text.len() * WORK_PER_BYTE)
}

/// Counts a copy of a URL, like [`spend`].
pub fn spend_on_url(url: &ServiceUrl) -> bool {
    const WORK_PER_URL: usize = 200;
    let bytes = || {
        url.parameters()
            .map(|(name, value)| name.len() + value.len())
            .sum::<usize>()
    };
    REMAINING.get().is_none() || spend(WORK_PER_URL + bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_share_a_budget_and_one_that_exceeds_it_has_no_result() {
        let mut budget = WorkBudget::new(100);
        assert_eq!(budget.run(|| spend(60)), Some(true));
        assert_eq!(budget.run(|| assert!(!spend(60))), None);
        assert_eq!(budget.run(|| unreachable!()), None::<()>);
        assert!(spend(usize::MAX), "work outside of a step is free");
    }

    #[test]
    fn one_step_cannot_spend_a_large_budget() {
        let mut budget = WorkBudget::new(u64::MAX);
        assert_eq!(budget.run(|| spend(MAX_STEP_WORK as usize)), None);
    }
}
