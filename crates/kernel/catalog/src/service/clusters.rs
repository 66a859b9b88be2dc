//! Which Nacos cluster an instance is in, and which clusters a client asks for.

use super::DEFAULT_CLUSTER;

/// Whether Nacos accepts this as the name of a cluster.
pub fn is_cluster_name(name: &str) -> bool {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    (1..=64).contains(&name.len()) && name.chars().all(is_legal)
}

/// The cluster in which Nacos clients see an instance with this zone.
pub fn cluster_of_zone(zone: Option<String>) -> String {
    zone.filter(|zone| is_cluster_name(zone))
        .unwrap_or_else(|| DEFAULT_CLUSTER.to_owned())
}

/// `filter` has names with commas between them. Without any name, it selects all clusters.
pub fn selects_cluster(filter: &str, cluster: &str) -> bool {
    let mut names = filter.split(',').map(str::trim).filter(|name| !name.is_empty());
    names.clone().next().is_none() || names.any(|name| name == cluster)
}
