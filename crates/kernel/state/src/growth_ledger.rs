//! Charges the growth of a nearly full state to the accounts that cause it.
//!
//! Size alone does not tell a large team from a runaway client, so the ledger ignores everything below a threshold. Above
//! it, each account is charged the net effect of its own commands, and is credited when its leases end. The ledger starts
//! over as soon as the state is below the threshold again. A command that exceeds its account's share has no effect.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::account_share::{Demand, PRESSURE_PERCENT, is_within_share};
use crate::command::{Command, CommandAction};
use crate::growth::LEASE_BYTES;
use crate::id::LeaseId;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::records::audit::describe_client;
use crate::state::State;

/// A hash of an account's name, small enough for every lease to store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AccountId(u64);

/// Part of a snapshot.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct GrowthLedger {
    /// In bytes of [`State::memory_bytes`]. `None` until a leader has set it.
    threshold: Option<u64>,
    /// Net bytes by account. A balance is negative if the account has freed more than it has added.
    balances: Arc<BTreeMap<AccountId, i64>>,
}

/// What the ledger has to remember while a command is executed.
#[derive(Default)]
pub(crate) struct PendingCharge {
    excess_before: u64,
    /// Looked up in advance, because the command may end the lease that names the account.
    payer: Option<AccountId>,
    /// The command's lease, if no account has paid for it. Ending it must not earn the payer anything.
    unpaid_lease: Option<LeaseId>,
}

impl From<AccountId> for u64 {
    fn from(account: AccountId) -> u64 {
        account.0
    }
}

impl AccountId {
    /// The ID of the account that the audit log knows under this name.
    pub fn new(name: &str) -> AccountId {
        AccountId(xxh3_64(name.as_bytes()))
    }

    fn of_sender(command: &Command) -> Option<AccountId> {
        if command.payer.is_some() {
            return command.payer;
        }
        let [user, ..] = describe_client(&command.identities);
        (!user.is_empty()).then(|| AccountId::new(user))
    }
}

impl State {
    /// The size from which growth is charged to accounts, in bytes.
    pub fn pressure_threshold(&self) -> Option<u64> {
        self.ledger.threshold
    }

    /// The bytes that the account behind `command` has added since the state passed the threshold. `None` for commands
    /// of anonymous clients and of the server itself.
    pub fn charged_bytes(&self, command: &Command) -> Option<u64> {
        Some(self.balance(self.payer(command)?))
    }

    /// The bytes that the account with this name has added since the state passed the threshold.
    pub fn bytes_charged_to(&self, account: &str) -> u64 {
        self.balance(AccountId::new(account))
    }

    /// The account that pays for a lease. `None` for an anonymous client.
    pub fn lease_account(&self, lease: LeaseId) -> Option<AccountId> {
        self.lease(lease)?.account
    }

    /// The account that pays for the first of these leases that has one.
    pub fn account_of_leases(&self, leases: impl IntoIterator<Item = LeaseId>) -> Option<AccountId> {
        leases.into_iter().find_map(|lease| self.lease_account(lease))
    }

    fn balance(&self, account: AccountId) -> u64 {
        let balance = self.ledger.balances.get(&account).copied();
        // Nobody is credited when an administrator or the server deletes an account's data, so a balance can be stale.
        balance.unwrap_or(0).max(0).cast_unsigned().min(self.excess_bytes())
    }

    pub(crate) fn set_pressure_threshold(&mut self, bytes: u64) -> CommandEffect {
        self.ledger.threshold = Some(bytes);
        CommandEffect::Logged
    }

    /// Call this before a command is executed, and [`State::charge`] after it.
    pub(crate) fn prepare_charge(&self, command: &Command) -> PendingCharge {
        let excess_before = self.excess_bytes();
        if excess_before == 0 {
            return PendingCharge::default();
        }
        let is_unpaid = |id: &LeaseId| self.lease(*id).is_some_and(|lease| lease.account.is_none());
        PendingCharge {
            excess_before,
            payer: self.payer(command),
            unpaid_lease: self.affected_lease(command).filter(is_unpaid),
        }
    }

    /// Rejects a command that would take its account beyond its share. Members check this too, but each of them can admit
    /// commands for the whole share before it sees those of the others, as when several minorities merge at once.
    pub(crate) fn check_share(&self, command: &Command, pending: &PendingCharge) -> Result<(), RejectionReason> {
        let (Some(payer), Some(threshold)) = (pending.payer, self.ledger.threshold) else {
            return Ok(());
        };
        // A client is already using its new lease, and a fork replays registrations that it has acknowledged.
        if self.is_fork() || matches!(command.action, CommandAction::GrantWithId { .. }) {
            return Ok(());
        }
        let Some(growth) = command.growth(|path| self.data_bytes(path)) else {
            return Ok(());
        };
        let added = self.balance(payer);
        let demand = Demand {
            used: threshold + pending.excess_before,
            charged: Some(added),
            bytes: (command.data_len() + command.overhead_bytes()) as u64,
        };
        if is_within_share(threshold / PRESSURE_PERCENT * 100, growth.kind, demand) {
            Ok(())
        } else {
            Err(RejectionReason::ShareExceeded { added })
        }
    }

    pub(crate) fn charge(
        &mut self,
        command: &Command,
        result: &Result<CommandEffect, RejectionReason>,
        pending: PendingCharge,
    ) {
        let adopted_bytes = self.adopt_lease(command, result);
        let excess = self.excess_bytes();
        if excess == 0 {
            if !self.ledger.balances.is_empty() {
                self.ledger.balances = Arc::default();
            }
            return;
        }
        let has_ended_unpaid_lease = pending.unpaid_lease.is_some_and(|id| self.lease(id).is_none());
        let unpaid_bytes = adopted_bytes + if has_ended_unpaid_lease { LEASE_BYTES } else { 0 };
        let added = (excess + unpaid_bytes).cast_signed() - pending.excess_before.cast_signed();
        if added != 0
            && let Some(payer) = pending.payer.or_else(|| self.payer(command))
        {
            let balance = Arc::make_mut(&mut self.ledger.balances).entry(payer).or_default();
            *balance = balance.saturating_add(added);
        }
    }

    /// A lease belongs to the first account that uses it, because a ZooKeeper client logs in only after it has its
    /// session. Returns the bytes that nobody has paid for yet, which the account would otherwise gain when the lease ends.
    fn adopt_lease(&mut self, command: &Command, result: &Result<CommandEffect, RejectionReason>) -> u64 {
        let (id, is_new) = match result {
            Ok(CommandEffect::Granted(id)) => (*id, true),
            Ok(CommandEffect::Registered { lease: Some(id), .. }) => (*id, id.0 == self.zxid.0),
            _ => match command.issuer {
                Some(id) => (id, false),
                None => return 0,
            },
        };
        if self.lease(id).is_some_and(|lease| lease.account.is_none())
            && let Some(account) = AccountId::of_sender(command)
            && let Some(lease) = self.leases.get_mut(&id)
        {
            lease.account = Some(account);
            return if is_new { 0 } else { LEASE_BYTES };
        }
        0
    }

    /// The sender, or else the owner of the lease on whose behalf the server acts. The command's events belong to this
    /// account, too. Call this before the command, which may end its lease.
    pub(crate) fn payer(&self, command: &Command) -> Option<AccountId> {
        AccountId::of_sender(command).or_else(|| self.lease(self.affected_lease(command)?)?.account)
    }

    pub(crate) fn affected_lease(&self, command: &Command) -> Option<LeaseId> {
        match &command.action {
            CommandAction::Revoke(lease)
            | CommandAction::Expire { lease, .. }
            | CommandAction::Hide { lease, .. }
            | CommandAction::ReportHeartbeatStatus { lease, .. }
            | CommandAction::Preserve { lease, .. } => Some(*lease),
            CommandAction::Deregister { key, .. } => self.registration(key)?.lease,
            _ => command.issuer,
        }
    }

    fn excess_bytes(&self) -> u64 {
        match self.ledger.threshold {
            // This runs for every command, and subtracting the audit log takes several lookups.
            Some(threshold) if self.memory_bytes_with_audit_log() > threshold => {
                self.memory_bytes().saturating_sub(threshold)
            }
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::USER_SCHEME;
    use crate::tree::acl::ClientIdentity;
    use crate::{AclEntry, NodeLifetime, WriteOp};

    const ROOM: u64 = 100_000;

    fn by(account: &str, issuer: Option<LeaseId>, action: CommandAction) -> Command {
        let identity = ClientIdentity {
            scheme: USER_SCHEME.into(),
            id: account.into(),
        };
        Command {
            issuer,
            identities: [identity].into(),
            received_at: None,
            payer: None,
            action,
        }
    }

    fn create(path: &str, bytes: usize, lifetime: NodeLifetime) -> CommandAction {
        CommandAction::Write(WriteOp::Create {
            path: path.into(),
            data: Some(vec![0; bytes]),
            acl: vec![AclEntry::open()],
            lifetime,
            sequential: false,
        })
    }

    fn apply(state: &mut State, command: Command) -> CommandEffect {
        state.apply_command(&command, &mut Vec::new()).result.unwrap()
    }

    fn charged(state: &State, account: &str) -> u64 {
        state.bytes_charged_to(account)
    }

    /// `eve` has crossed the threshold, and `ann` has only data from before.
    fn state_under_pressure() -> State {
        let mut state = State::new();
        let threshold = CommandAction::SetPressureThreshold(state.memory_bytes() + ROOM);
        apply(&mut state, Command::of_server(threshold));
        apply(
            &mut state,
            by("ann", None, create("/a", 99_000, NodeLifetime::Persistent)),
        );
        apply(
            &mut state,
            by("eve", None, create("/e", 5_000, NodeLifetime::Persistent)),
        );
        state
    }

    #[test]
    fn the_end_of_a_lease_is_an_event_of_its_account() {
        struct Accounts(std::sync::mpsc::Sender<Option<AccountId>>);
        impl crate::InstanceObserver for Accounts {
            fn instance_changed(&self, _: &crate::InstanceChange<'_>) {}
            fn path_changed(&self, _: &str, _: crate::Zxid, account: Option<AccountId>) {
                self.0.send(account).unwrap();
            }
        }
        let mut state = State::new();
        let grant = CommandAction::Grant {
            period_ms: 1_000,
            secret: [0; 16],
            client: None,
        };
        let Ok(CommandEffect::Granted(lease)) = state.apply_command(&Command::of_server(grant), &mut Vec::new()).result
        else {
            panic!("no lease");
        };
        apply(
            &mut state,
            by("ann", Some(lease), create("/a", 0, NodeLifetime::Ephemeral)),
        );
        let (sender, accounts) = std::sync::mpsc::channel();
        let revoke = Command::of_server(CommandAction::Revoke(lease));
        state.apply_observed(&revoke, &mut Vec::new(), &[Arc::new(Accounts(sender))]);
        assert_eq!(accounts.try_recv(), Ok(Some(AccountId::new("ann"))));
    }

    #[test]
    fn only_growth_above_the_threshold_is_charged_and_it_survives_a_snapshot() {
        let state = State::decode(state_under_pressure().encode()).unwrap();
        assert_eq!(charged(&state, "ann"), 0);
        assert_eq!(charged(&state, "eve"), state.excess_bytes());
        assert!((4_000..5_000).contains(&state.excess_bytes()));
        assert_eq!(
            state.charged_bytes(&Command::of_server(CommandAction::Checkpoint)),
            None
        );
    }

    #[test]
    fn sessions_that_come_and_go_neither_cost_nor_earn_anything() {
        let mut state = state_under_pressure();
        let before = state.ledger.balances.clone();
        // A ZooKeeper client logs in after it has its session, and may close it without a write.
        for (writes, closes) in [(true, false), (true, true), (false, false), (false, true)] {
            let grant = CommandAction::Grant {
                period_ms: 1_000,
                secret: [0; 16],
                client: None,
            };
            let CommandEffect::Granted(lease) = apply(&mut state, Command::of_server(grant)) else {
                panic!("no lease");
            };
            if writes {
                let write = create("/x", 100, NodeLifetime::Ephemeral);
                apply(&mut state, by("eve", Some(lease), write));
                assert_ne!(state.ledger.balances, before);
            }
            let end = if closes {
                by("eve", Some(lease), CommandAction::Revoke(lease))
            } else {
                Command::of_server(CommandAction::Expire { lease, term: 0 })
            };
            apply(&mut state, end);
            assert_eq!(state.ledger.balances, before, "writes: {writes}, closes: {closes}");
        }
    }

    #[test]
    fn the_server_can_write_at_the_cost_of_an_account() {
        let mut state = state_under_pressure();
        let command = Command::of_server_for(
            Some(AccountId::new("ann")),
            create("/b", 1_000, NodeLifetime::Persistent),
        );
        assert_eq!(describe_client(&command.identities), ["", "", ""]);
        apply(&mut state, command);
        assert!(charged(&state, "ann") > 1_000);
    }

    #[test]
    fn an_account_stops_at_its_share_however_many_of_its_commands_were_admitted() {
        let mut state = state_under_pressure();
        let limit = state.pressure_threshold().unwrap() / 80 * 100;
        let mut write = |account: &str, number: u32| {
            let action = create(&format!("/{account}-{number}"), 500, NodeLifetime::Persistent);
            state.apply_command(&by(account, None, action), &mut Vec::new()).result
        };
        let results = Vec::from_iter((0..100).map(|number| write("eve", number)));
        assert!(results[0].is_ok());
        assert!(matches!(results[99], Err(RejectionReason::ShareExceeded { .. })));
        assert!(write("ann", 0).is_ok());
        assert_eq!(state.memory_bytes() * 100 / limit, 90);
    }

    #[test]
    fn the_ledger_starts_over_when_the_pressure_ends() {
        let mut state = state_under_pressure();
        let delete = WriteOp::Delete {
            path: "/a".into(),
            version: -1,
        };
        apply(&mut state, by("ann", None, CommandAction::Write(delete)));
        apply(
            &mut state,
            by("bob", None, create("/b", 99_000, NodeLifetime::Persistent)),
        );
        assert_eq!(charged(&state, "eve"), 0);
        assert_eq!(charged(&state, "bob"), state.excess_bytes());
    }
}
