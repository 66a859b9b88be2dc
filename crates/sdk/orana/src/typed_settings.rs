//! The values of the common settings, and their names in Dubbo's URLs.

use std::fmt;
use std::time::Duration;

/// The parameter and the attachment that hold a tag.
pub(crate) const TAG: &str = "dubbo.tag";

/// The protocol of calls (`protocol`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Protocol {
    /// `dubbo://`, with Hessian 2. Every release of Dubbo speaks it.
    #[default]
    Dubbo,
    /// `tri://`, which is compatible with gRPC. It needs Dubbo 3. Streams and protobuf messages need it.
    Triple,
}

/// What a call does when a provider fails (`cluster`). An exception of the service is an answer, not a failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ClusterStrategy {
    /// Tries other providers, as many as `retries` allows.
    #[default]
    Failover,
    /// Tries once. Use it for calls that must not run twice.
    Failfast,
    /// Tries once. A failure is logged, and the call returns null.
    Failsafe,
    /// Returns null after a failure, and repeats the call in the background.
    Failback,
    /// Calls several providers at once (`forks`), and returns the first success.
    Forking,
    /// Calls all providers, one after the other. Fails if one of them fails.
    Broadcast,
    /// Calls the first available provider, without load balancing.
    Available,
    /// Calls one provider of each group, and merges the results (`merger`).
    Mergeable,
}

/// How a consumer selects the provider of a call (`loadbalance`). To write one, see
/// [`LoadBalance`](crate::extension::LoadBalance).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum LoadBalancer {
    /// At random, in proportion to the weights.
    #[default]
    Random,
    /// In turn, in proportion to the weights.
    RoundRobin,
    /// The provider with the fewest running calls of this consumer.
    LeastActive,
    /// The provider with the shortest expected time of an answer.
    ShortestResponse,
    /// The same provider for the same first argument (`hash.arguments`), as Java consumers select it.
    ConsistentHash,
    /// The better of two random providers, by their answer times and the load that they report.
    Adaptive,
    /// The better of two random providers, by what this consumer has measured.
    PowerOfTwoChoices,
}

impl Protocol {
    /// All protocols. The first one is the default.
    pub(crate) const ALL: [Protocol; 2] = [Protocol::Dubbo, Protocol::Triple];

    /// The scheme of provider URLs.
    pub(crate) fn scheme(self) -> &'static str {
        match self {
            Protocol::Dubbo => "dubbo",
            Protocol::Triple => "tri",
        }
    }

    /// The schemes of the providers that a consumer with this protocol calls.
    pub(crate) fn accepted_schemes(self) -> &'static str {
        match self {
            Protocol::Dubbo => "dubbo",
            Protocol::Triple => "tri,grpc",
        }
    }

    pub(crate) fn default_port(self) -> u16 {
        match self {
            Protocol::Dubbo => 20880,
            Protocol::Triple => 50051,
        }
    }
}

/// Prints Dubbo's name, so that the value can be given to `parameter`.
impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.scheme())
    }
}

/// Prints Dubbo's name, so that the value can be given to `parameter`.
impl fmt::Display for ClusterStrategy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ClusterStrategy::Failover => "failover",
            ClusterStrategy::Failfast => "failfast",
            ClusterStrategy::Failsafe => "failsafe",
            ClusterStrategy::Failback => "failback",
            ClusterStrategy::Forking => "forking",
            ClusterStrategy::Broadcast => "broadcast",
            ClusterStrategy::Available => "available",
            ClusterStrategy::Mergeable => "mergeable",
        })
    }
}

/// Prints Dubbo's name, so that the value can be given to `parameter`, such as `find.loadbalance` for one method.
impl fmt::Display for LoadBalancer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LoadBalancer::Random => "random",
            LoadBalancer::RoundRobin => "roundrobin",
            LoadBalancer::LeastActive => "leastactive",
            LoadBalancer::ShortestResponse => "shortestresponse",
            LoadBalancer::ConsistentHash => "consistenthash",
            LoadBalancer::Adaptive => "adaptive",
            LoadBalancer::PowerOfTwoChoices => "p2c",
        })
    }
}

/// A timeout as a parameter. Java reads it into an `int`, and takes 0 for the default.
pub(crate) fn timeout_millis(timeout: Duration) -> i32 {
    let millis = timeout.as_nanos().div_ceil(1_000_000);
    i32::try_from(millis).unwrap_or(i32::MAX).max(1)
}

/// A count as a parameter. Java reads it into an `int`.
pub(crate) fn java_int(count: u32) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use orana_routing::cluster::CLUSTERS;
    use orana_routing::load_balance::LOAD_BALANCES;

    use super::*;

    #[test]
    fn each_built_in_strategy_has_a_variant() {
        use ClusterStrategy::*;
        let variants = [
            Failover, Failfast, Failsafe, Failback, Forking, Broadcast, Available, Mergeable,
        ];
        let built_in: Vec<_> = CLUSTERS.iter().map(|(name, _)| *name).collect();
        assert_eq!(built_in, variants.map(|variant| variant.to_string()));
    }

    #[test]
    fn each_built_in_load_balancer_has_a_variant() {
        use LoadBalancer::*;
        let variants = [
            Random,
            RoundRobin,
            LeastActive,
            ShortestResponse,
            ConsistentHash,
            Adaptive,
            PowerOfTwoChoices,
        ];
        let built_in: Vec<_> = LOAD_BALANCES.iter().map(|(name, _)| *name).collect();
        assert_eq!(built_in, variants.map(|variant| variant.to_string()));
    }

    #[test]
    fn no_time_out_turns_into_the_default() {
        for (timeout, millis) in [
            (Duration::ZERO, 1),
            (Duration::from_micros(1500), 2),
            (Duration::from_secs(3), 3000),
            (Duration::MAX, i32::MAX),
        ] {
            assert_eq!(timeout_millis(timeout), millis, "{timeout:?}");
        }
    }
}
