//! The complete list of places where a request handler reads more than its caller may see.
//!
//! Each variant is used in exactly one file, which `cargo xtask layers` checks. Before you add one, see whether the kernel
//! can answer the question instead, with a verdict that reveals nothing.

use orana_state::State;

use super::records::Records;

/// The reason for an unfiltered read. The comment of each variant says what keeps the data from the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exception {
    /// Finds the instances of a drain. A drainer may drain instances that it cannot list, and the last instance of a
    /// service counts whoever owns the others. The target is confined to the caller's own instances.
    DrainTarget,
    /// Finds the services that a drained address has just left. They are kept only if they are the caller's.
    DrainHistory,
    /// Decides whether a drain is safe to stop, which depends on every consumer. It names only the drain's own consumers.
    DrainProgress,
    /// Tells a following site about the open drains. Each is reduced to the directories in the follower's scopes.
    FollowerDrains,
    /// Reads the links to other sites, which all teams may see. Their addresses and errors are hidden afterward.
    SiteLinks,
    /// Keeps one log of offered instances for all following sites. Each page is filtered by the follower's scopes.
    SiteOffer,
    /// Keeps one index of rules for all callers, because a rule affects a service even if it is hidden. Lists filter it.
    RuleIndex,
    /// Builds the writes that copy a rule for Dubbo 2.6. They become part of a command, not of a response.
    LegacyRuleCopies,
    /// Finds the namespace of a call report, which names none. Reports get no response, and charts check the namespace.
    CallReports,
    /// Keeps one table of config attributes for all callers. Its rows are filtered before they are searched.
    ConfigTable,
    /// Finds the application that owns a config under rollout, and the canaries of other rollouts. Neither is shown.
    RolloutOwner,
    /// Reads the reports on the clients of all members. Each subject is resolved through the caller's view.
    ClientReports,
    /// Reads the ZooKeeper tree. `tree/permissions.rs` applies scopes, ACLs and masking to each node.
    Tree,
    /// Finds rejected clients. An account is named only to callers whose scopes overlap with its own, and an anonymous
    /// client only to those who may see the service that it tries to register.
    AccountProblems,
    /// Counts weak credentials and plaintext logins for the self-check. It reports only the numbers.
    SelfCheck,
}

impl Records {
    /// The unfiltered state.
    pub fn unfiltered_state(&self, _: Exception) -> &State {
        &self.state
    }
}
