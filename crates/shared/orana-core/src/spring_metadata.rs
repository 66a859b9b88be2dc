//! The Spring Cloud instance metadata for status and weight. The server and the SDK read the status in the same way.

/// The key under which Spring Cloud Zookeeper keeps the status of an instance.
pub const STATUS_KEY: &str = "instance_status";

/// The key of the weight in registries that have no field for it, such as Eureka and ZooKeeper. The server ignores
/// it, because Spring Cloud still calls an instance for which it is 0.
pub const WEIGHT_KEY: &str = "weight";

/// Marks [`WEIGHT_KEY`] as a copy of the registry's weight field, so that the SDK reads the field instead. Operators change
/// only the field, also back to 1.
pub const COPIED_WEIGHT_KEY: &str = "orana.weight-is-copy";

/// Whether a value of [`STATUS_KEY`] allows calls: it is blank, or `UP` in any case.
pub fn is_up(status: &str) -> bool {
    status.trim().is_empty() || status.eq_ignore_ascii_case("UP")
}

/// Parses a value of [`WEIGHT_KEY`]. Returns `None` unless it is a finite, non-negative number; callers then use the
/// default weight.
pub fn parse_weight(text: &str) -> Option<f64> {
    let weight: f64 = text.trim().parse().ok()?;
    (weight.is_finite() && weight >= 0.0).then_some(weight)
}
