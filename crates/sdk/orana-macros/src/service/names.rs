//! Converts Rust method names to Java method names.

use crate::case::NameCase;

/// `say_hello` → `sayHello`. Leading underscores stay. A name with capitals is already in Java's spelling.
pub(super) fn java_name(name: &str) -> String {
    let name = name.strip_prefix("r#").unwrap_or(name);
    if name.contains(char::is_uppercase) {
        return name.to_owned();
    }
    let lead = name.len() - name.trim_start_matches('_').len();
    "_".repeat(lead) + &NameCase::Camel.apply(name)
}

#[cfg(test)]
mod tests {
    use super::java_name;

    #[test]
    fn snake_case_becomes_camel_case() {
        assert_eq!(java_name("say_hello"), "sayHello");
        assert_eq!(java_name("a_b_c1"), "aBC1");
        assert_eq!(java_name("r#type"), "type");
        assert_eq!(java_name("_hidden"), "_hidden");
        assert_eq!(java_name("type_"), "type");
        assert_eq!(java_name("plain"), "plain");
        assert_eq!(java_name("getURL"), "getURL");
    }
}
