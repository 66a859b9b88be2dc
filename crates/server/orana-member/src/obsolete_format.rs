//! The advice in errors about a data directory, backup or peer whose format this version no longer reads.

/// How to move data between versions that share no format. Keep it in line with `docs/operate/backups.md`.
pub(crate) const EXPORT_AND_IMPORT: &str = "With the old binary, run `orana config export -n NAMESPACE FILE.zip` for \
    each namespace, stop the server, and run `orana export --to zookeeper-data:EXPORT_DIR --data OLD_DIR \
    --keep-containers --keep-ttl`. With the new binary, run `orana import --from zookeeper-data:EXPORT_DIR --data \
    NEW_DIR`, start the server on NEW_DIR, create the namespaces, and run `orana config import -n NAMESPACE --policy \
    overwrite FILE.zip` for each. This carries znodes, ZooKeeper sessions, configs and rules. It does not carry \
    users, tokens, drains, instance and service settings, site links, canary releases, drafts, config history, the \
    audit log, or Nacos, Eureka and HTTP instances";
