//! The texts of the long poll over HTTP, through which clients of Nacos 1.x learn of changed configurations.

use std::fmt::Write;

use super::MAX_NAMES;
use super::config::{ConfigListenContext, NacosConfigKey};
use orana_core::percent;

/// Separates the parts of a line.
const PART: char = '\u{2}';
/// Ends a line.
const LINE: char = '\u{1}';

/// Decodes the parameter `Listening-Configs`: a line per configuration with its id, its group, the client's
/// checksum and, if the client has named one, its tenant.
///
/// # Errors
/// A line has another number of parts, or there are too many.
pub fn read_listening_configs(text: &str) -> Result<Vec<ConfigListenContext>, String> {
    let lines = text.split(LINE).filter(|line| !line.is_empty());
    let mut contexts = Vec::new();
    for line in lines {
        if contexts.len() == MAX_NAMES {
            return Err(format!("more than {MAX_NAMES} configurations"));
        }
        let mut parts = line.split(PART);
        let (Some(data_id), Some(group), Some(md5), tenant, None) =
            (parts.next(), parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err("a line of `Listening-Configs` must have 3 or 4 parts".to_owned());
        };
        contexts.push(ConfigListenContext {
            key: NacosConfigKey {
                data_id: data_id.to_owned(),
                group: group.to_owned(),
                tenant: tenant.unwrap_or_default().to_owned(),
            },
            md5: md5.to_owned(),
        });
    }
    Ok(contexts)
}

/// Encodes the keys of changed configurations. A tenant is only written if the client has named one.
pub fn write_changed_configs<'k>(keys: impl IntoIterator<Item = &'k NacosConfigKey>) -> String {
    let mut text = String::new();
    for key in keys {
        // Writing to a text cannot fail.
        let _ = write!(text, "{}{PART}{}", key.data_id, key.group);
        if !key.tenant.is_empty() {
            let _ = write!(text, "{PART}{}", key.tenant);
        }
        text.push(LINE);
    }
    percent::encode(&text).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_a_tenant_if_the_client_has_named_one() {
        let contexts = read_listening_configs("a\u{2}g\u{2}0\u{1}b\u{2}g\u{2}\u{2}ns\u{1}").unwrap();
        let keys: Vec<_> = contexts.iter().map(|context| &context.key).collect();
        assert_eq!((&*contexts[0].md5, &*contexts[1].md5), ("0", ""));
        assert_eq!((&*keys[0].tenant, &*keys[1].tenant), ("", "ns"));
        assert_eq!(write_changed_configs(keys), "a%02g%01b%02g%02ns%01");
        assert_eq!(read_listening_configs(""), Ok(Vec::new()));
        for invalid in ["a", "a\u{2}g\u{1}", "a\u{2}g\u{2}0\u{2}t\u{2}x\u{1}"] {
            assert!(read_listening_configs(invalid).is_err(), "{invalid:?}");
        }
    }
}
