//! The advice in errors about a data directory, backup or peer whose format this version no longer reads.

/// How to move data between versions that share no format. Keep it in line with `docs/operate/move-data.md`.
pub(crate) const EXPORT_AND_IMPORT: &str = "Run the old version on its data, and start the new version on an empty \
    directory at other addresses. As an administrator of the new server, run `orana import --from \
    nacos://USER:PASSWORD@OLD_HOST:8848` and then `orana import --from zookeeper://USER:PASSWORD@OLD_HOST:2181`, in \
    this order. This carries namespaces, configs with their data keys and tags, rules, persistent Nacos instances, \
    and persistent znodes with their ACLs; container and TTL znodes become persistent. It does not carry ZooKeeper \
    sessions and locks, users, tokens, drains, instance and service settings, site links, canary and tag releases, \
    drafts, readiness gates, rollout policies, webhooks, the config attributes `use` and `effect`, config history, or \
    the audit log. Other instances must register again. For details, and a way to keep ZooKeeper sessions, see \
    docs/operate/move-data.md";

#[cfg(test)]
mod tests {
    use super::*;

    /// The Nacos import skips a config that already exists as a znode, which would lose its data key and tags.
    #[test]
    fn the_advice_and_the_manual_import_configs_before_znodes() {
        for text in [EXPORT_AND_IMPORT, include_str!("../../../../docs/operate/move-data.md")] {
            let configs = text.find("orana import --from nacos://").expect("the Nacos import");
            let znodes = text
                .find("orana import --from zookeeper://")
                .expect("the ZooKeeper import");
            assert!(configs < znodes);
        }
    }
}
