//! Decides the status that clients see, if the application, an operator and the registry disagree.

use orana_wire::eureka::InstanceStatus;

/// The status of an instance that was registered or renewed with `reported`. `overridden` is the one that an
/// operator has set, `existing` the one that clients see until now.
///
/// An application can always declare itself unavailable. It can return from `OUT_OF_SERVICE` only through
/// another status, or if the operator gives up the override.
pub(super) fn effective_status(
    reported: InstanceStatus,
    overridden: Option<InstanceStatus>,
    existing: Option<InstanceStatus>,
    is_replicated: bool,
) -> InstanceStatus {
    let is_decided = |status: &InstanceStatus| matches!(status, InstanceStatus::Up | InstanceStatus::OutOfService);
    if !is_decided(&reported) {
        return reported;
    }
    // The other server has applied this rule already.
    let existing = existing.filter(|status| !is_replicated && is_decided(status));
    overridden.or(existing).unwrap_or(reported)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_matches_decides() {
        use InstanceStatus::{Down, OutOfService, Starting, Unknown, Up};
        for (reported, overridden, existing, is_replicated, expected) in [
            (Starting, Some(Up), Some(Up), false, Starting),
            (Up, Some(OutOfService), Some(Up), false, OutOfService),
            (Up, None, Some(OutOfService), false, OutOfService),
            (Up, None, Some(OutOfService), true, Up),
            (OutOfService, None, Some(Up), false, Up),
            (Up, None, Some(Down), false, Up),
            (Up, None, Some(Unknown), false, Up),
            (Up, None, None, false, Up),
        ] {
            let status = effective_status(reported, overridden, existing, is_replicated);
            assert_eq!(status, expected, "{reported:?} {overridden:?} {existing:?}");
        }
    }
}
