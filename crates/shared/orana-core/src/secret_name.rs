//! Decides which names hold secrets. Logged URLs, the SDK's configuration errors and the server's responses to viewers
//! all use this definition. It errs on the side of masking too much.

/// Words that mark a secret anywhere in a name. They are in lowercase and have no separators.
const SECRET_WORDS: [&str; 18] = [
    "authorization",
    "password",
    "passwd",
    "pwd",
    "secret",
    "token",
    "credential",
    "accesskey",
    "apikey",
    "privatekey",
    "aeskey",
    "encryptkey",
    "jwtkey",
    "signingkey",
    "signkey",
    "密码",
    "密钥",
    "口令",
];
/// These are parts of many other words, so they count only as the last word of a name.
const SECRET_ENDINGS: [&str; 3] = ["pass", "ak", "sk"];
const WORD_SEPARATORS: [char; 3] = ['-', '_', '.'];
/// Characters that surround a name in JSON, XML or YAML.
const NAME_DELIMITERS: [char; 3] = ['"', '<', ' '];

/// Whether the value of the URL parameter, metadata entry or configuration key `name` must be masked.
/// Case and separators are ignored, so `accessKey`, `access-key` and `ACCESS_KEY` are all secret.
pub fn is_secret_name(name: &str) -> bool {
    let is_boundary = |letter: char| WORD_SEPARATORS.contains(&letter) || NAME_DELIMITERS.contains(&letter);
    let last_word = name
        .rsplit(is_boundary)
        .find(|word| !word.is_empty())
        .unwrap_or_default();
    SECRET_ENDINGS
        .iter()
        .any(|ending| last_word.eq_ignore_ascii_case(ending))
        || mentions_secret(name)
}

/// Whether a word such as `password` occurs anywhere in `text`. Use it for unstructured text.
pub fn mentions_secret(text: &str) -> bool {
    let mut joined = text.to_ascii_lowercase();
    joined.retain(|letter| !WORD_SEPARATORS.contains(&letter));
    SECRET_WORDS.iter().any(|word| joined.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_names_are_recognized_in_every_spelling() {
        for (name, expected) in [
            ("password", true),
            ("accessToken", true),
            ("ACCESS_KEY", true),
            ("api-key", true),
            ("jwt.key", true),
            ("oss.AK", true),
            ("\"pass\" ", true),
            ("数据库密码", true),
            ("bypass", false),
            ("pass.through", false),
            ("task", false),
            ("key", false),
            ("", false),
        ] {
            assert_eq!(is_secret_name(name), expected, "{name}");
        }
    }
}
