//! Keeps the secrets of an address out of messages, also if the address cannot be parsed.

use crate::is_secret_name;

/// Printed in place of a secret.
pub(super) const MASK: &str = "***";

/// Masks the users, passwords and secret parameters in one or more addresses as a user has written them. The text
/// may be invalid, and a password that lacks its percent-encoding can contain any character. So this masks everything
/// before the last `@`, and everything after the name of a secret parameter.
///
/// ```
/// let text = orana_core::mask_credentials("nacos://me:pw@h:port?group=a&password=pw");
/// assert_eq!(text, "nacos://***@h:port?group=a&password=***");
/// ```
pub fn mask_credentials(text: &str) -> String {
    let is_scheme = |name: &str| {
        name.chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "+-.".contains(letter))
    };
    let scheme_end = text.split_once("://").filter(|(name, _)| is_scheme(name));
    let (scheme, rest) = text.split_at(scheme_end.map_or(0, |(name, _)| name.len() + "://".len()));
    let (visible, secret) = rest.split_at(secret_start(rest).unwrap_or(rest.len()));
    // What looks like a secret parameter may then be a part of `user:password@`.
    if secret.contains('@') && visible.contains(':') {
        return format!("{scheme}{MASK}");
    }
    let secret = if secret.is_empty() { "" } else { MASK };
    match visible.rsplit_once('@') {
        Some((_, host)) => format!("{scheme}{MASK}@{host}{secret}"),
        None => format!("{scheme}{visible}{secret}"),
    }
}

/// Where the value of the first secret parameter begins.
fn secret_start(text: &str) -> Option<usize> {
    let mut ends = text.match_indices('=').map(|(position, _)| position);
    let is_secret = |end: &usize| {
        let before = text.split_at(*end).0;
        is_secret_name(
            before
                .rsplit(['/', '?', '&', ';', '|', ',', '='])
                .next()
                .unwrap_or(before),
        )
    };
    ends.find(is_secret).map(|end| end + 1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_address_keeps_what_cannot_be_a_part_of_a_secret() {
        for (text, expected) in [
            ("10.0.0.1:2181", "10.0.0.1:2181"),
            ("zookeeper://h:2181?a=b", "zookeeper://h:2181?a=b"),
            ("me:te/ll@h:2181", "***@h:2181"),
            ("nacos://h?a=b&accessKey=tell&c=d", "nacos://h?a=b&accessKey=***"),
            ("nacos://h?password=t@e/l?l,=", "nacos://h?password=***"),
            ("orana://h:x?api-token=tell", "orana://h:x?api-token=***"),
            ("zookeeper://me:tell@h:2181;nacos://you:tell@g", "zookeeper://***@g"),
        ] {
            assert_eq!(mask_credentials(text), expected);
        }
    }

    proptest! {
        #[test]
        fn no_part_of_a_password_is_shown(password in "(Q|://|/password=|[/?&,;|#@=:]){1,8}") {
            for address in [
                format!("zookeeper://me:{password}@h:2181"),
                format!("me:{password}@h:2181"),
                format!("nacos://h:1?password={password}"),
                format!("nacos://h?password={password}&a=b"),
            ] {
                prop_assume!(!address.starts_with("me://"));
                let masked = mask_credentials(&address);
                prop_assert!(!masked.contains('Q'), "{address}: {masked}");
            }
        }
    }
}
