//! Decides whether the requests that the scheduler has held back make the member count as overloaded.
//!
//! An overload pauses all leases, so one noisy account must not be able to declare it. But an account can also be held back
//! because it is large, and then its instances need the pause.

use orana_state::AccountId;

/// Whose requests have waited for long, or were shed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum HeldBack {
    #[default]
    Nobody,
    OneAccount(AccountId),
    /// Several accounts, or a client that is connecting or restoring its registrations and subscriptions.
    Clients,
}

impl HeldBack {
    #[must_use]
    pub(super) fn and(self, other: HeldBack) -> HeldBack {
        match (self, other) {
            (HeldBack::Nobody, only) | (only, HeldBack::Nobody) => only,
            _ if self == other => self,
            _ => HeldBack::Clients,
        }
    }

    /// If all applications share one account, that account stands for all clients.
    pub(super) fn is_overload(self, serves_several_accounts: bool) -> bool {
        match self {
            HeldBack::Nobody => false,
            HeldBack::OneAccount(_) => !serves_several_accounts,
            HeldBack::Clients => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::HeldBack::{Clients, Nobody, OneAccount};
    use super::*;

    #[test]
    fn slowing_one_of_several_accounts_is_no_overload() {
        let [noisy, quiet] = ["noisy", "quiet"].map(|name| OneAccount(AccountId::new(name)));
        for (held, serves_several_accounts, expected) in [
            (&[][..], false, false),
            (&[noisy, Nobody, noisy], true, false),
            (&[noisy], false, true),
            (&[noisy, quiet], true, true),
            (&[noisy, Clients], true, true),
        ] {
            let all = held.iter().copied().fold(Nobody, HeldBack::and);
            assert_eq!(all.is_overload(serves_several_accounts), expected, "{held:?}");
        }
    }
}
