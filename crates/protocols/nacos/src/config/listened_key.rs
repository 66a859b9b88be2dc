//! Decides which keys of a listen request are served.
//!
//! A client sends all its keys in one request, so refusing the request for one key would stop all its listeners, and
//! make Java 1.x clients retry in a tight loop. A key that cannot be served is skipped instead: the client is never told
//! of a change, whether or not the config exists. Operators find the key in the audit log and among the problems.

use orana_access::{AccessDenied, Caller};
use orana_catalog::ConfigId;
use orana_wire::nacos::config::NacosConfigKey;

use super::config_id_of_key;

/// The config that a key names; `None` if the key is invalid or outside the caller's scopes.
pub(crate) fn listened_config(caller: &Caller, key: &NacosConfigKey) -> Option<ConfigId> {
    let id = config_id_of_key(key).ok()?;
    caller.sees(&id.namespace, &id.path()).then_some(id)
}

/// Records in the audit log why [`listened_config`] has skipped a key.
pub(crate) fn audit_skipped_key(caller: &Caller, key: &NacosConfigKey) {
    match config_id_of_key(key) {
        Ok(id) => caller.reject_resource(&id.namespace, &id.path()),
        Err(invalid) => caller.reject("listen", &key.data_id, AccessDenied::Forbidden(invalid.to_string())),
    };
}
