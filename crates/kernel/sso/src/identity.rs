//! A person as a provider describes them, and the one spelling of a group's name.

const MAX_GROUP_BYTES: usize = 512;

/// A kind of identity provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProviderKind {
    /// OpenID Connect.
    Oidc,
    /// An LDAP directory.
    Ldap,
}

/// A person whom a provider has authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The provider.
    pub provider: ProviderKind,
    /// Identifies the person for good: the issuer with the claim `sub`, or the UUID of the directory entry.
    pub subject: String,
    /// For display only. It can change, and another person can have it later.
    pub name: String,
    /// As [`normalize_group`] returns them, sorted.
    pub groups: Vec<String>,
}

impl ProviderKind {
    /// The start of the names of its users and groups. Local accounts cannot have a colon in their names.
    pub fn prefix(self) -> &'static str {
        match self {
            ProviderKind::Oidc => "oidc:",
            ProviderKind::Ldap => "ldap:",
        }
    }

    /// Splits the name of a user or group into its provider and the rest. `None` if it has no such prefix.
    pub fn split(name: &str) -> Option<(ProviderKind, &str)> {
        [ProviderKind::Oidc, ProviderKind::Ldap]
            .into_iter()
            .find_map(|provider| Some((provider, name.strip_prefix(provider.prefix())?)))
    }
}

impl Identity {
    /// Skips the groups whose names no role binding can have.
    pub(crate) fn new(provider: ProviderKind, subject: String, name: String, groups: &[String]) -> Identity {
        let normalize = |group| normalize_group(&format!("{}{group}", provider.prefix()));
        let mut groups: Vec<String> = groups.iter().filter_map(normalize).collect();
        groups.sort();
        groups.dedup();
        Identity {
            provider,
            subject,
            name,
            groups,
        }
    }
}

/// The spelling in which `oidc:NAME` or `ldap:DN` is stored and compared. OIDC names are case-sensitive. A DN loses its
/// ASCII case and the spaces after its separators.
///
/// Returns `None` if the name has no such prefix, is empty, has a control character, or is longer than 512 bytes.
pub fn normalize_group(group: &str) -> Option<String> {
    let (provider, name) = ProviderKind::split(group)?;
    if name.is_empty() || group.len() > MAX_GROUP_BYTES || name.contains(char::is_control) {
        return None;
    }
    Some(match provider {
        ProviderKind::Oidc => group.to_owned(),
        ProviderKind::Ldap => normalize_dn(group),
    })
}

/// The special character of RFC 4514 whose two hexadecimal digits come next. `slapd` writes `\,` as `\2C`.
fn hex_escaped(mut rest: impl Iterator<Item = char>) -> Option<char> {
    let code = rest.next()?.to_digit(16)? * 16 + rest.next()?.to_digit(16)?;
    char::from_u32(code).filter(|character| " \"#+,;<=>\\".contains(*character))
}

fn normalize_dn(dn: &str) -> String {
    let mut normalized = String::new();
    let mut characters = dn.chars().peekable();
    while let Some(character) = characters.next() {
        normalized.push(character);
        match character {
            '\\' => match hex_escaped(characters.clone()) {
                Some(special) => {
                    normalized.push(special);
                    characters.nth(1);
                }
                None => normalized.extend(characters.next()),
            },
            ',' => while characters.next_if_eq(&' ').is_some() {},
            _ => {}
        }
    }
    normalized.to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_one_spelling() {
        for (given, expected) in [
            ("oidc:/Team/Ops", Some("oidc:/Team/Ops")),
            (
                "ldap:CN=Ops, OU=Groups,DC=example",
                Some("ldap:cn=ops,ou=groups,dc=example"),
            ),
            (r"ldap:cn=Ops\, EU, dc=example", Some(r"ldap:cn=ops\, eu,dc=example")),
            (r"ldap:cn=Ops\2C EU, dc=example", Some(r"ldap:cn=ops\, eu,dc=example")),
            (r"ldap:cn=a\5C2C\\2C", Some(r"ldap:cn=a\\2c\\2c")),
            ("ops", None),
            ("oidc:", None),
            ("oidc:a\nb", None),
            (&format!("oidc:{}", "a".repeat(MAX_GROUP_BYTES)), None),
        ] {
            assert_eq!(normalize_group(given).as_deref(), expected, "{given}");
        }
    }
}
