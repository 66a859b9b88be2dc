//! Decides the status that clients see, if the application and an operator disagree.

use orana_wire::eureka::InstanceStatus;

/// The status of an instance whose client last registered with `reported`. `overridden` is the one that an operator
/// has set. As in Eureka, an override does not hide that an application is down or starting.
///
/// Eureka also lets an earlier `UP` or `OUT_OF_SERVICE` win over `reported`. That keeps an application out of service
/// for good if its readiness check reported so during startup, so the earlier status plays no part here.
pub(crate) fn effective_status(reported: InstanceStatus, overridden: Option<InstanceStatus>) -> InstanceStatus {
    match reported {
        InstanceStatus::Up | InstanceStatus::OutOfService => overridden.unwrap_or(reported),
        InstanceStatus::Down | InstanceStatus::Starting | InstanceStatus::Unknown => reported,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_override_replaces_only_up_and_out_of_service() {
        use InstanceStatus::{Down, OutOfService, Starting, Up};
        for (reported, overridden, expected) in [
            (Starting, Some(Up), Starting),
            (Down, Some(OutOfService), Down),
            (Up, Some(OutOfService), OutOfService),
            (OutOfService, Some(Up), Up),
            (OutOfService, None, OutOfService),
            (Up, None, Up),
        ] {
            assert_eq!(
                effective_status(reported, overridden),
                expected,
                "{reported:?} {overridden:?}"
            );
        }
    }
}
