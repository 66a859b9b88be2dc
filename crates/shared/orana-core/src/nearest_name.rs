//! Finds the name that a misspelled one probably means, for errors and warnings.

/// The known name that is most similar to `given`, ignoring case and separators.
pub fn nearest_name<'a>(given: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    /// Longer names are truncated, because the comparison takes time proportional to the product of the
    /// lengths.
    const LONGEST: usize = 128;
    let plain = |text: &str| -> String {
        let letters = text.chars().filter(|character| !matches!(character, '-' | '_' | '.'));
        letters
            .map(|character| character.to_ascii_lowercase())
            .take(LONGEST)
            .collect()
    };
    let given = plain(given);
    known
        .into_iter()
        .min_by_key(|candidate| strsim::damerau_levenshtein(&plain(candidate), &given))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_name_is_found_despite_typos() {
        let known = ["timeout", "retries", "loadbalance", "load"];
        assert_eq!(nearest_name("time-out", known), Some("timeout"));
        assert_eq!(nearest_name("loadBalnace", known), Some("loadbalance"));
        assert_eq!(
            nearest_name(&"x".repeat(1 << 20), known),
            nearest_name(&"x".repeat(128), known)
        );
    }
}
