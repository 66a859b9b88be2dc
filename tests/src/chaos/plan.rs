//! The faults of a run. A seed determines their order, targets and durations, but not how real processes react.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::differential::rng::SeededRng;

/// Faults that run at the same time. The deployment must converge before the next episode starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Episode {
    /// Starts at once.
    pub first: Fault,
    /// Starts a few seconds later.
    pub second: Option<Fault>,
}

/// Something that happens to the cluster, the proxy or the applications.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// One member fails and recovers.
    Member {
        /// What goes wrong.
        failure: MemberFailure,
        /// The member that fails.
        target: Role,
        /// The time until it recovers.
        duration: Duration,
    },
    /// Two members are killed, and restarted later.
    QuorumLoss {
        /// The member that keeps running.
        survivor: Role,
        /// The time until the others restart.
        duration: Duration,
    },
    /// Each member is stopped and started, and is ready before the next one stops.
    RollingRestart {
        /// How often each member restarts.
        rounds: usize,
    },
    /// HAProxy is killed, and restarted later.
    ProxyRestart {
        /// The time until it restarts.
        downtime: Duration,
    },
    /// A provider is killed with `kill -9`.
    ProviderCrash(Stack),
    /// A provider deregisters and exits without a drain.
    ProviderStop(Stack),
    /// Every provider is replaced: start a new one, wait until it is registered, drain the old one, and stop it.
    RollingDeployment,
}

/// The ways in which a single member fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberFailure {
    /// `kill -9`.
    Crash,
    /// `SIGSTOP`.
    Pause,
    /// Packets to and from its peers are dropped. The proxy still reaches it.
    Partition,
    /// Its free disk space is below the reserve.
    FullDisk,
}

/// A member, by its role at the start of the episode. Elections do not follow the seed, so names would replay worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The leader.
    Leader,
    /// The member after the leader, in the order a, b, c, a.
    FirstFollower,
    /// The remaining member.
    SecondFollower,
}

/// A framework with its registry protocol. Each has one service with two providers and one consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stack {
    /// Spring Cloud Alibaba, with Nacos over gRPC.
    Alibaba,
    /// Spring Cloud Netflix, with Eureka.
    Netflix,
    /// Dubbo, with ZooKeeper.
    Dubbo,
}

/// The endless sequence of episodes of a seed. Each kind of fault starts an episode before any kind starts a second
/// one, so that a run of 20 minutes has all of them.
#[derive(Debug)]
pub struct RandomEpisodes {
    rng: SeededRng,
    /// The faults that have not yet started an episode in this round.
    remaining: Vec<Fault>,
}

impl Episode {
    /// A rolling deployment during a rolling restart. Two rounds of restarts last until the drains are under way.
    pub const DEPLOYMENT_DURING_RESTART: Episode = Episode {
        first: Fault::RollingDeployment,
        second: Some(Fault::RollingRestart { rounds: 2 }),
    };
}

impl Fault {
    /// Whether the fault affects the registry, as opposed to the applications.
    pub(super) fn affects_registry(self) -> bool {
        !matches!(
            self,
            Fault::ProviderCrash(_) | Fault::ProviderStop(_) | Fault::RollingDeployment
        )
    }

    fn is_partition(self) -> bool {
        matches!(self, Fault::Member { failure, .. } if failure == MemberFailure::Partition)
    }

    /// Whether `second` may start while this fault lasts.
    fn combines_with(self, second: Fault) -> bool {
        // The end of one partition would also reconnect the two isolated members.
        if self.is_partition() && second.is_partition() {
            return false;
        }
        match (self, second) {
            (Fault::Member { target, .. }, Fault::Member { target: other, .. }) => target != other,
            // A starting application gives up if the proxy is down or sends it to a member that hangs, and a drain
            // needs quorum.
            (Fault::RollingDeployment, Fault::Member { failure, .. }) => failure != MemberFailure::Pause,
            (Fault::RollingDeployment, _) => matches!(second, Fault::RollingRestart { .. }),
            (_, Fault::RollingDeployment) | (Fault::ProxyRestart { .. }, Fault::ProxyRestart { .. }) => false,
            (Fault::ProxyRestart { .. }, _) | (_, Fault::ProxyRestart { .. }) => true,
            // Otherwise, both could want the same member, or take the last provider of a service.
            _ => self.affects_registry() != second.affects_registry(),
        }
    }
}

impl Stack {
    /// All stacks.
    pub const ALL: [Stack; 3] = [Stack::Alibaba, Stack::Netflix, Stack::Dubbo];
}

impl fmt::Display for Stack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Stack::Alibaba => "alibaba",
            Stack::Netflix => "netflix",
            Stack::Dubbo => "dubbo",
        })
    }
}

impl RandomEpisodes {
    /// The episodes of `seed`.
    pub fn new(seed: u64) -> RandomEpisodes {
        RandomEpisodes {
            rng: SeededRng::new(seed),
            remaining: Vec::new(),
        }
    }

    fn one_fault_of_each_kind(&mut self) -> Vec<Fault> {
        vec![
            self.member_fault(MemberFailure::Crash, 1..=20),
            self.member_fault(MemberFailure::Pause, 2..=20),
            // Long enough, at times, for a lease or a session to expire on the other side.
            self.member_fault(MemberFailure::Partition, 10..=60),
            self.member_fault(MemberFailure::FullDisk, 10..=30),
            Fault::QuorumLoss {
                survivor: self.role(),
                duration: self.seconds(5..=25),
            },
            Fault::RollingRestart { rounds: 1 },
            Fault::ProxyRestart {
                downtime: self.seconds(0..=5),
            },
            Fault::ProviderCrash(self.rng.pick(&Stack::ALL)),
            Fault::ProviderStop(self.rng.pick(&Stack::ALL)),
            Fault::RollingDeployment,
        ]
    }

    fn member_fault(&mut self, failure: MemberFailure, seconds: RangeInclusive<usize>) -> Fault {
        Fault::Member {
            failure,
            target: self.role(),
            duration: self.seconds(seconds),
        }
    }

    fn role(&mut self) -> Role {
        self.rng
            .pick(&[Role::Leader, Role::FirstFollower, Role::SecondFollower])
    }

    fn seconds(&mut self, range: RangeInclusive<usize>) -> Duration {
        Duration::from_secs(self.rng.pick(&Vec::from_iter(range)) as u64)
    }
}

impl Iterator for RandomEpisodes {
    type Item = Episode;

    fn next(&mut self) -> Option<Episode> {
        if self.remaining.is_empty() {
            self.remaining = self.one_fault_of_each_kind();
        }
        let first = self.remaining.swap_remove(self.rng.below(self.remaining.len()));
        if first == Fault::RollingDeployment && self.rng.chance(50) {
            return Some(Episode::DEPLOYMENT_DURING_RESTART);
        }
        let mut partners = self.one_fault_of_each_kind();
        partners.retain(|second| first.combines_with(*second));
        let second = self.rng.chance(50).then(|| self.rng.pick(&partners));
        Some(Episode { first, second })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_determines_the_episodes() {
        let episodes = |seed| Vec::from_iter(RandomEpisodes::new(seed).take(100));
        assert_eq!(episodes(7), episodes(7));
        assert_ne!(episodes(7), episodes(8));
        assert!(episodes(7).contains(&Episode::DEPLOYMENT_DURING_RESTART));
    }

    #[test]
    fn simultaneous_faults_have_different_targets_and_let_applications_start() {
        let crash = |target| Fault::Member {
            failure: MemberFailure::Crash,
            target,
            duration: Duration::ZERO,
        };
        let rolling_restart = Fault::RollingRestart { rounds: 1 };
        let proxy_restart = Fault::ProxyRestart {
            downtime: Duration::ZERO,
        };
        let provider_crash = Fault::ProviderCrash(Stack::Dubbo);
        for (first, second, combines) in [
            (crash(Role::Leader), crash(Role::FirstFollower), true),
            (crash(Role::Leader), crash(Role::Leader), false),
            (crash(Role::Leader), rolling_restart, false),
            (rolling_restart, proxy_restart, true),
            (provider_crash, rolling_restart, true),
            (provider_crash, Fault::ProviderStop(Stack::Dubbo), false),
            (Fault::RollingDeployment, crash(Role::Leader), true),
            (Fault::RollingDeployment, proxy_restart, false),
            (proxy_restart, Fault::RollingDeployment, false),
        ] {
            assert_eq!(first.combines_with(second), combines, "{first:?}, {second:?}");
        }
    }
}
