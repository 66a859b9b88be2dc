//! The Spring Cloud instance metadata that decides whether an instance gets calls. The server and the SDK must read
//! these entries in the same way.

/// The key under which Spring Cloud Zookeeper keeps the status of an instance.
pub const STATUS_KEY: &str = "instance_status";

/// The key of the weight in registries that have no field for it, such as Eureka and ZooKeeper.
pub const WEIGHT_KEY: &str = "weight";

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

/// Whether a value of [`WEIGHT_KEY`] asks for no calls.
pub fn is_zero_weight(text: &str) -> bool {
    parse_weight(text) == Some(0.0)
}
