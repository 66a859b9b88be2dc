//! Redacts secrets in printed values: passwords, tokens, and the credentials in addresses.

use orana_core::{is_secret_name, mask_credentials};

/// Printed in place of a secret.
pub(super) const HIDDEN: &str = "(not shown)";

/// The attribute or URL parameter that a key sets. The rest of the key can contain an ID or an interface, such as
/// `TokenService`, which says nothing about the value.
fn setting_name(key: &str) -> &str {
    let parts = key.split_once("parameters.").or_else(|| key.rsplit_once('.'));
    parts.map_or(key, |(_, name)| name)
}

/// The value as it can be printed: without secrets, and truncated.
pub(super) fn redacted(key: &str, value: &str) -> String {
    const LONGEST: usize = 100;
    if is_secret_name(setting_name(key)) {
        return HIDDEN.to_owned();
    }
    let can_hold_address = key == "address" || value.contains("://") || value.contains('=');
    let value = if can_hold_address {
        mask_credentials(value)
    } else {
        value.to_owned()
    };
    match value.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("{}…", value.get(..end).unwrap_or_default()),
        None => value,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_or_token_is_not_shown() {
        for key in [
            "dubbo.registry.password",
            "token",
            "DUBBO_PROVIDER_TOKEN",
            "parameters.nacos.secretKey",
            "ACCESS-KEY",
            "DUBBO_REGISTRY_ACCESS_KEY",
            "parameters.accessToken",
            "parameters.secret.key",
        ] {
            assert_eq!(redacted(key, "tell"), HIDDEN, "{key}");
        }
        assert_eq!(redacted("timeout", "tell"), "tell");
        assert_eq!(redacted("dubbo.token.x", "tell"), "tell");
    }

    #[test]
    fn only_a_value_that_can_hold_an_address_loses_its_credentials() {
        assert_eq!(redacted("address", "zookeeper://me:tell@h"), "zookeeper://***@h");
        assert_eq!(redacted("address", "h?password=tell"), "h?password=***");
        assert_eq!(redacted("owner", "ada@example.org"), "ada@example.org");
    }

    #[test]
    fn a_long_value_is_cut() {
        assert_eq!(redacted("mock", &"ä".repeat(200)).chars().count(), 101);
    }
}
