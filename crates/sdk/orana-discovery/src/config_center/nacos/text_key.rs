//! Maps keys to Nacos: key and group become data id and group, with invalid characters escaped.

use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::config_name;

use crate::config_center::ConfigKey;

/// The Nacos key of a text.
pub(super) fn text_key(namespace: &str, key: &ConfigKey) -> NacosConfigKey {
    NacosConfigKey {
        data_id: config_name(key.key()),
        group: config_name(key.group()),
        tenant: tenant(namespace).to_owned(),
    }
}

/// Normalizes a key from the server, which can have different names for the default namespace.
pub(super) fn normalize_key(key: NacosConfigKey) -> NacosConfigKey {
    NacosConfigKey {
        tenant: tenant(&key.tenant).to_owned(),
        ..key
    }
}

/// The namespace in the configuration service, where the default one is empty. Dubbo also uses `dubbo`
/// for it.
fn tenant(namespace: &str) -> &str {
    match namespace {
        "public" | "null" | "dubbo" => "",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_the_name_that_dubbo_uses() {
        for (namespace, group, key, expected) in [
            (
                "public",
                "dubbo",
                "com.a.B$C:1.0.0:.condition-router",
                ("com.a.B___C:1.0.0:.condition-router", "dubbo", ""),
            ),
            (
                "dubbo",
                "dubbo",
                "shop/dubbo.properties",
                ("shop-dubbo.properties", "dubbo", ""),
            ),
            ("ns", "shop", "a b", ("a_x20_b", "shop", "ns")),
        ] {
            let nacos_key = text_key(namespace, &ConfigKey::new(group, key).unwrap());
            assert_eq!((&*nacos_key.data_id, &*nacos_key.group, &*nacos_key.tenant), expected);
        }
        let normalized = normalize_key(NacosConfigKey {
            tenant: "public".into(),
            ..NacosConfigKey::default()
        });
        assert_eq!(normalized, NacosConfigKey::default());
    }
}
