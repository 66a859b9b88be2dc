//! Suggests a known service for a misspelled or unknown name. Does not access a registry.

use orana_core::ServiceKey;

/// Maximum number of names in a suggestion.
const MAX_NAMES: usize = 5;

/// Returns a suggestion for `requested`: other groups and versions of the interface, or else the most similar
/// interface. `None` if no name is similar.
pub(crate) fn suggest(requested: &ServiceKey, known: &[ServiceKey]) -> Option<String> {
    let same: Vec<&ServiceKey> = known
        .iter()
        .filter(|known| known.interface() == requested.interface())
        .collect();
    if !same.is_empty() {
        return Some(format!("available: {}", join_names(&same)));
    }
    let (_, nearest) = known
        .iter()
        .filter_map(|known| Some((distance(requested.interface(), known.interface())?, known)))
        .min()?;
    let all: Vec<&ServiceKey> = known
        .iter()
        .filter(|known| known.interface() == nearest.interface())
        .collect();
    Some(format!("did you mean {}?", join_names(&all)))
}

fn join_names(keys: &[&ServiceKey]) -> String {
    let mut names: Vec<String> = keys.iter().map(|key| format!("`{key}`")).collect();
    names.sort();
    names.dedup();
    let more = names.len().saturating_sub(MAX_NAMES);
    names.truncate(MAX_NAMES);
    match more {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

/// Maximum length of a compared name. Comparing very long names takes too long.
const MAX_NAME_LENGTH: usize = 500;

/// The edit distance between two interface names, or `None` if they differ too much. A name without its
/// package matches.
fn distance(requested: &str, known: &str) -> Option<usize> {
    if requested.len().max(known.len()) > MAX_NAME_LENGTH {
        return None;
    }
    let (requested, known) = (requested.to_ascii_lowercase(), known.to_ascii_lowercase());
    let simple = |name: &str| name.rsplit('.').next().unwrap_or_default().to_owned();
    if simple(&requested) == simple(&known) {
        return Some(0);
    }
    let whole = strsim::damerau_levenshtein(&requested, &known);
    let last = strsim::damerau_levenshtein(&simple(&requested), &simple(&known));
    let distance = if requested.contains('.') { whole } else { last };
    // Up to a third of the letters of the simple name may differ.
    (distance * 3 <= simple(&known).len().max(3)).then_some(distance)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suggest_for(requested: &str, known: &[&str]) -> Option<String> {
        let known: Vec<_> = known.iter().map(|name| ServiceKey::parse(name)).collect();
        suggest(&ServiceKey::parse(requested), &known)
    }

    #[test]
    fn a_misspelled_name_finds_the_similar_one() {
        let known = ["org.example.Greeter:1.0", "org.example.GreeterAdmin", "org.shop.Orders"];
        let greeter = Some("did you mean `org.example.Greeter:1.0`?".to_owned());
        for slip in [
            "org.example.Greter",
            "org.example.greeter",
            "org.exmaple.Greeter",
            "Greeter",
            "Greetre",
            "com.example.Greeter",
        ] {
            assert_eq!(suggest_for(slip, &known), greeter, "{slip}");
        }
        assert_eq!(suggest_for("org.other.Payments", &known), None);
        assert_eq!(suggest_for("org.example.Greeter", &[]), None);
        assert_eq!(suggest_for("org.example.Greeter", &[&"x".repeat(1_000_000)]), None);
    }

    #[test]
    fn other_versions_of_the_interface_are_listed() {
        let known = ["org.Shop:1.0", "blue/org.Shop:2.0", "org.Shops"];
        assert_eq!(
            suggest_for("org.Shop:3.0", &known).unwrap(),
            "available: `blue/org.Shop:2.0`, `org.Shop:1.0`"
        );
        let many: Vec<String> = (0..9).map(|number| format!("org.Shop:{number}")).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        assert!(
            suggest_for("org.Shop:x", &many)
                .unwrap()
                .ends_with("`org.Shop:4` and 4 more")
        );
    }
}
