//! Which ports an application registers under its name.
//!
//! Nacos and ZooKeeper keep the instances of Dubbo 3 and those of Spring Cloud in one list for each name. The load
//! balancer of Spring Cloud does not tell them apart.

use std::sync::OnceLock;

/// A kind of port that is registered under the name of the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NameUse {
    DubboPort,
    #[cfg_attr(not(feature = "axum"), allow(dead_code))]
    HttpPort,
}

/// Remembers the kind of the first port.
#[derive(Default)]
pub(crate) struct NameUses(OnceLock<NameUse>);

impl NameUses {
    /// Returns whether the name already stands for the other kind of port.
    pub(crate) fn add(&self, port: NameUse) -> bool {
        *self.0.get_or_init(|| port) != port
    }
}

#[cfg(test)]
mod tests {
    use super::NameUse::{DubboPort, HttpPort};
    use super::*;

    #[test]
    fn only_ports_of_two_kinds_clash() {
        for (first, second, clashes) in [
            (DubboPort, DubboPort, false),
            (HttpPort, HttpPort, false),
            (DubboPort, HttpPort, true),
            (HttpPort, DubboPort, true),
        ] {
            let uses = NameUses::default();
            assert!(!uses.add(first));
            assert_eq!(uses.add(second), clashes, "{first:?}, {second:?}");
        }
    }
}
