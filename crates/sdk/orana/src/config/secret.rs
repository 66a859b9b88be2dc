//! Redacts secrets in printed values: passwords, tokens, and the credentials in addresses.

use std::borrow::Cow;

/// Printed in place of a secret.
pub(super) const HIDDEN: &str = "(not shown)";

/// Whether a key holds a secret, in any spelling and with any prefix.
pub(super) fn is_secret(key: &str) -> bool {
    let last = key.rsplit('.').next().unwrap_or(key).to_ascii_lowercase();
    last.rsplit(['_', '-']).next() == Some("token")
        || ["password", "secret", "access-key", "accesskey"]
            .iter()
            .any(|word| last.contains(word))
}

/// The value as it can be printed: without secrets, and truncated.
pub(super) fn redacted(key: &str, value: &str) -> String {
    const LONGEST: usize = 100;
    if is_secret(key) {
        return HIDDEN.to_owned();
    }
    let value = without_credentials(value);
    match value.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("{}…", value.get(..end).unwrap_or_default()),
        None => value.into_owned(),
    }
}

/// Removes users, passwords and secret parameters from a value that can contain URLs.
fn without_credentials(value: &str) -> Cow<'_, str> {
    if !value.contains("://") && !value.contains('=') {
        return Cow::Borrowed(value);
    }
    let mut safe = String::with_capacity(value.len());
    // Split at the characters that end a host or a parameter.
    for part in value.split_inclusive(['/', '?', '&', ';', '|', ',']) {
        if let Some((credentials, host)) = part.rsplit_once('@')
            && !credentials.contains('=')
        {
            safe.push_str("***@");
            safe.push_str(host);
        } else if let Some((key, text)) = part.split_once('=')
            && is_secret(key)
        {
            safe.push_str(key);
            safe.push_str("=***");
            safe.extend(text.chars().last().filter(|end| matches!(end, '&' | ';' | '|' | ',')));
        } else {
            safe.push_str(part);
        }
    }
    // A password that lacks its percent-encoding can contain any of those characters.
    let mut urls = safe.split("://");
    let start = urls.next().map(Cow::Borrowed);
    let parts: Vec<_> = start.into_iter().chain(urls.map(without_user)).collect();
    Cow::Owned(parts.join("://"))
}

/// Hides all before the last `@` of the text that follows a scheme.
fn without_user(url: &str) -> Cow<'_, str> {
    match url.rsplit_once('@') {
        Some((_, host)) => Cow::Owned(format!("***@{host}")),
        None => Cow::Borrowed(url),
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
        ] {
            assert_eq!(redacted(key, "tell"), HIDDEN, "{key}");
        }
        assert_eq!(redacted("timeout", "tell"), "tell");
        assert_eq!(redacted("dubbo.token.x", "tell"), "tell");
    }

    #[test]
    fn an_address_is_shown_without_its_credentials() {
        assert_eq!(
            redacted(
                "address",
                "zookeeper://me:tell@h:2181?backup=h2:2181&password=tell;nacos://you:tell@g"
            ),
            "zookeeper://***@h:2181?backup=h2:2181&password=***;nacos://***@g"
        );
        assert_eq!(redacted("address", "zookeeper://h:2181?a=b"), "zookeeper://h:2181?a=b");
    }

    #[test]
    fn no_part_of_a_password_without_percent_encoding_is_shown() {
        for password in [
            "te/ll", "te?ll", "te&ll", "te,ll", "te;ll", "te|ll", "te/ll==", "t@e/ll",
        ] {
            let address = format!("zookeeper://me:{password}@h:2181");
            assert_eq!(redacted("address", &address), "zookeeper://***@h:2181");
        }
        assert_eq!(
            redacted("address", "nacos://h?password=te@ll"),
            "nacos://h?password=***"
        );
    }

    #[test]
    fn a_long_value_is_cut() {
        assert_eq!(redacted("mock", &"ä".repeat(200)).chars().count(), 101);
    }
}
