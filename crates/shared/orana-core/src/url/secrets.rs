//! Keeps the secrets of an address out of messages, also if the address cannot be parsed.

use std::borrow::Cow;

use crate::is_secret_name;

/// Printed in place of a secret.
pub(super) const MASK: &str = "***";

/// Masks the users, passwords and secret parameters in one or more addresses as a user has written them. The text
/// may be invalid, so this masks too much rather than too little.
///
/// ```
/// let text = orana_core::mask_credentials("nacos://me:pw@h:port?password=pw&group=a");
/// assert_eq!(text, "nacos://***@h:port?password=***&group=a");
/// ```
pub fn mask_credentials(text: &str) -> String {
    let text = mask_parameters(text);
    // A password that lacks its percent-encoding can contain any character, so only the next scheme ends an address.
    let addresses: Vec<_> = text.split("://").map(mask_user).collect();
    addresses.join("://")
}

fn mask_parameters(text: &str) -> String {
    let mut masked = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('=') {
        masked.push_str(before);
        masked.push('=');
        rest = after;
        let key = before.rsplit(['/', '?', '&', ';', '|', ',']).next().unwrap_or(before);
        // With a colon, this is the start of `user:password@`, and the `@` must stay for the next step.
        if is_secret_name(key) && !key.contains(':') {
            masked.push_str(MASK);
            let end = after.find(['&', ';', '|']).unwrap_or(after.len());
            rest = after.split_at(end).1;
        }
    }
    masked.push_str(rest);
    masked
}

/// Masks all before the last `@`.
fn mask_user(address: &str) -> Cow<'_, str> {
    match address.rsplit_once('@') {
        Some((_, host)) => Cow::Owned(format!("{MASK}@{host}")),
        None => Cow::Borrowed(address),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_keeps_all_but_its_secrets() {
        for (text, expected) in [
            ("10.0.0.1:2181", "10.0.0.1:2181"),
            ("zookeeper://h:2181?a=b", "zookeeper://h:2181?a=b"),
            ("nacos://h?accessKey=tell&a=b", "nacos://h?accessKey=***&a=b"),
            ("nacos://h?password=t@e/l?l,=", "nacos://h?password=***"),
            ("nacos://h?accessToken=tell&sk=tell", "nacos://h?accessToken=***&sk=***"),
            ("orana://h:x?api-token=tell", "orana://h:x?api-token=***"),
            (
                "zookeeper://me:tell@h:2181?backup=h2:2181&password=tell;nacos://you:tell@g",
                "zookeeper://***@h:2181?backup=h2:2181&password=***;nacos://***@g",
            ),
        ] {
            assert_eq!(mask_credentials(text), expected);
        }
    }

    #[test]
    fn no_part_of_a_password_without_percent_encoding_is_shown() {
        for password in [
            "te/ll", "te?ll", "te&ll", "te,ll", "te;ll", "te|ll", "te#ll", "te/ll==", "t@e/ll", "secret==",
        ] {
            for scheme in ["zookeeper://", ""] {
                let address = format!("{scheme}me:{password}@h:2181");
                assert_eq!(mask_credentials(&address), format!("{scheme}***@h:2181"));
            }
        }
    }
}
