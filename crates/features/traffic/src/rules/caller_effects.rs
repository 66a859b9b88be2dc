//! Collects the before-and-after table of a dry run.

use orana::explain::Explanation;
use orana_api::rules::{CallSettings, CallerEffect, ShareEffect};

const MAX_ROWS: usize = 50;

/// The rows of all consumers that were tried.
#[derive(Default)]
pub(super) struct CallerEffects {
    rows: Vec<CallerEffect>,
    shares: Vec<ShareEffect>,
}

pub(super) fn settings_of(explanation: &Explanation) -> CallSettings {
    CallSettings {
        providers: explanation.candidates.len(),
        timeout_ms: explanation.timeout.value,
        retries: explanation.retries.value,
        balancer: explanation.loadbalance.value.clone(),
    }
}

/// The row that an operator must see first has the lowest rank.
fn rank(row: &CallerEffect) -> u8 {
    match (row.changes, row.after.providers) {
        (true, 0) => 0,
        (true, _) => 1,
        (false, _) => 2,
    }
}

/// The share of each candidate after its warm-up.
fn shares_of(explanation: &Explanation) -> Vec<(&str, f64)> {
    let candidates = &explanation.candidates;
    let total: f64 = candidates.iter().map(|one| f64::from(one.full_weight)).sum();
    let share = |weight: u32| {
        if total > 0.0 {
            f64::from(weight) / total
        } else {
            1.0 / candidates.len() as f64
        }
    };
    let mut shares = Vec::from_iter(candidates.iter().map(|one| (&*one.address, share(one.full_weight))));
    shares.sort_by(|one, other| one.0.cmp(other.0));
    shares
}

impl CallerEffects {
    /// Adds one consumer. `methods` has a row for each method that was tried.
    pub(super) fn add(&mut self, methods: &[CallerEffect]) {
        let Some(mut row) = methods.iter().min_by_key(|row| rank(row)).cloned() else {
            return;
        };
        let fares_alike = |other: &CallerEffect| rank(other) == rank(&row);
        if !row.changes || (methods.len() > 1 && methods.iter().all(fares_alike)) {
            row.method = None;
        }
        let is_like = |known: &&mut CallerEffect| {
            known.service == row.service
                && known.application == row.application
                && known.method == row.method
                && known.changes == row.changes
                && known.before == row.before
                && known.after == row.after
        };
        match self.rows.iter_mut().find(is_like) {
            Some(known) => known.consumers += row.consumers,
            None => self.rows.push(row),
        }
    }

    /// Keeps the shares of the first call whose providers stay, and get other parts of the calls.
    pub(super) fn add_shares(&mut self, before: &Explanation, after: &Explanation) {
        if !self.shares.is_empty() {
            return;
        }
        let before = shares_of(before);
        let after = shares_of(after);
        let has_same_providers = before.iter().map(|one| one.0).eq(after.iter().map(|one| one.0));
        if !has_same_providers || before == after {
            return;
        }
        let pairs = before.into_iter().zip(after);
        self.shares = Vec::from_iter(pairs.map(|((address, before), (_, after))| ShareEffect {
            address: address.to_owned(),
            before,
            after,
        }));
        let distance = |row: &ShareEffect| (row.after - row.before).abs();
        self.shares
            .sort_by(|one, other| distance(other).total_cmp(&distance(one)));
        self.shares.truncate(MAX_ROWS);
    }

    pub(super) fn finish(mut self) -> (Vec<CallerEffect>, Vec<ShareEffect>) {
        self.rows.sort_by_key(rank);
        self.rows.truncate(MAX_ROWS);
        (self.rows, self.shares)
    }
}
