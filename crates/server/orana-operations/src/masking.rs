//! Hides passwords and keys from viewers.

use std::borrow::Cow;

use orana_access::{Caller, Role};

pub(crate) const MASK: &str = "******";
const SECRET_WORDS: [&str; 10] = [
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
];

pub(crate) fn sees_secrets(caller: &Caller) -> bool {
    caller.role() >= Some(Role::Operator)
}

/// Leaves out the parameters of a URL in the name of a node, if they may have a secret.
pub(crate) fn mask_node_name(name: &str) -> String {
    if name.contains("%40") || name.contains('@') {
        return MASK.to_owned();
    }
    match name.split_once("%3F").or_else(|| name.split_once('?')) {
        Some((address, parameters)) if is_secret_name(parameters) => format!("{address}%3F{MASK}"),
        _ => name.to_owned(),
    }
}

pub(crate) fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace(['-', '_', '.'], "");
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

/// Masks the value of each line that mentions a secret or has a URL with a user, and the deeper lines below
/// it.
pub(crate) fn mask_text(text: &str, sees_secrets: bool) -> Cow<'_, str> {
    if sees_secrets {
        return text.into();
    }
    let has_password = |word: &str| word.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'));
    let mut secret_depth = None;
    let mask = |line: &str| {
        if line.trim().is_empty() {
            return line.to_owned();
        }
        let depth = line.len() - line.trim_start().len();
        if secret_depth.is_some_and(|outer| depth > outer || (depth == outer && line.trim_start().starts_with("- "))) {
            return format!("{}{MASK}\n", line.split_at(depth).0);
        }
        secret_depth = (is_secret_name(line) || line.split(' ').any(has_password)).then_some(depth);
        match secret_depth {
            None => line.to_owned(),
            Some(_) => format!(
                "{}{MASK}\n",
                line.split_at(line.find(['=', ':', '>']).map_or(depth, |at| at + 1)).0
            ),
        }
    };
    text.split_inclusive('\n').map(mask).collect::<String>().into()
}

#[cfg(test)]
mod tests {
    #[test]
    fn secrets_of_all_formats_are_masked() {
        let text = concat!(
            "pool=5\ndb.Password=s3\nurl: mysql://a:s3@h\nprivate-key: |\n  s3\n{\"a\":1,\"apiKey\":\"s3\"}\n",
            "<pwd>s3</pwd>\npasswords:\n- s3\ndsn: a:s3@tcp(db)\nAuthorization: Bearer s3\nport: 1"
        );
        let masked = super::mask_text(text, false);
        assert!(
            !masked.contains("s3") && masked.starts_with("pool=5\ndb.Password=*") && masked.ends_with("port: 1"),
            "{masked}"
        );
    }
}
