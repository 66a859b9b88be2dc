//! How much of a nearly full state each kind of data, and each account, may take.
//!
//! ```text
//!  100 % data    110 % Dubbo's directories    120 % instances, locks    125 % sessions    130 % drains, accounts
//! ```
//!
//! An account's share is checked twice with the same function. A member checks it before it proposes a command, which
//! keeps a flood out of the log. The state checks it again, because no member knows what the others are proposing. These
//! numbers are therefore part of the effect of a command.

use crate::growth::GrowthKind;

/// The size from which growth is charged to accounts, in percent of the limit.
pub const PRESSURE_PERCENT: u64 = 80;

/// A command that asks for memory. All amounts are in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Demand {
    /// The size of the state before the command.
    pub used: u64,
    /// What the command's account has added above the threshold. `None` without an account.
    pub charged: Option<u64>,
    /// What the command adds.
    pub bytes: u64,
}

/// How far one kind of growth may take the state, in percent of the limit.
struct Ceiling {
    of_all: u64,
    /// If a single account causes all the growth. Each of these is below 100, so whatever one account stores, the others
    /// can still write every kind of data.
    of_one_account: u64,
}

fn ceiling(kind: GrowthKind) -> Ceiling {
    let (of_all, of_one_account) = match kind {
        GrowthKind::Data => (100, 90),
        GrowthKind::Directory => (110, 93),
        GrowthKind::Leased => (120, 96),
        GrowthKind::Session => (125, 97),
        GrowthKind::Control => (130, 98),
    };
    Ceiling { of_all, of_one_account }
}

/// A percentage of `limit`, rounded down to a whole number of bytes per percent.
pub fn percent_of(limit: u64, percent: u64) -> u64 {
    (limit / 100).saturating_mul(percent)
}

/// The size, in bytes, from which this kind of growth is rejected for all accounts.
pub fn allowed_bytes(limit: u64, kind: GrowthKind) -> u64 {
    match kind {
        GrowthKind::Data => limit,
        _ => percent_of(limit, ceiling(kind).of_all),
    }
}

/// Whether an account's growth stays within a fixed multiple of the space that would be left, like the dynamic thresholds
/// of a shared switch buffer. The multiple is the one that stops a single account at its ceiling.
pub fn is_within_share(limit: u64, kind: GrowthKind, demand: Demand) -> bool {
    let Some(charged) = demand.charged else {
        return true;
    };
    let after = demand.used + demand.bytes;
    let added = (charged + demand.bytes).min(after.saturating_sub(percent_of(limit, PRESSURE_PERCENT)));
    let left = allowed_bytes(limit, kind).saturating_sub(after);
    let Ceiling { of_all, of_one_account } = ceiling(kind);
    u128::from(added) * u128::from(of_all - of_one_account)
        <= u128::from(left) * u128::from(of_one_account - PRESSURE_PERCENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_single_account_leaves_the_room_that_the_threat_model_states() {
        const LIMIT: u64 = 100_000_000;
        let used = percent_of(LIMIT, ceiling(GrowthKind::Control).of_one_account);
        for (kind, percent) in [(GrowthKind::Data, 1), (GrowthKind::Leased, 8)] {
            let demand = Demand {
                used,
                charged: Some(0),
                bytes: percent_of(LIMIT, percent),
            };
            assert!(is_within_share(LIMIT, kind, demand), "{kind:?}");
        }
    }
}
