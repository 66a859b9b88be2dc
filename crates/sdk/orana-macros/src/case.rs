//! Naming conventions for `rename_all`.

/// A naming convention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NameCase {
    Camel,
    Pascal,
    Snake,
    ScreamingSnake,
    Lower,
    Upper,
}

impl NameCase {
    /// All conventions with their names in the attribute.
    pub(crate) const ALL: [(&'static str, NameCase); 6] = [
        ("camelCase", NameCase::Camel),
        ("PascalCase", NameCase::Pascal),
        ("snake_case", NameCase::Snake),
        ("SCREAMING_SNAKE_CASE", NameCase::ScreamingSnake),
        ("lowercase", NameCase::Lower),
        ("UPPERCASE", NameCase::Upper),
    ];

    /// Converts a Rust name, `order_id` or `OrderId`, to this convention.
    pub(crate) fn apply(self, name: &str) -> String {
        let words = split_words(name);
        match self {
            NameCase::Camel => match words.split_first() {
                Some((first, rest)) => {
                    first.to_lowercase() + &rest.iter().map(|word| capitalize(word)).collect::<String>()
                }
                None => String::new(),
            },
            NameCase::Pascal => words.iter().map(|word| capitalize(word)).collect(),
            NameCase::Snake => words.join("_").to_lowercase(),
            NameCase::ScreamingSnake => words.join("_").to_uppercase(),
            NameCase::Lower => words.concat().to_lowercase(),
            NameCase::Upper => words.concat().to_uppercase(),
        }
    }
}

/// Splits a name at underscores and before a capital that follows another character.
fn split_words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut after_capital = true;
    for letter in name.chars() {
        if letter == '_' || (letter.is_uppercase() && !after_capital) {
            words.push(String::new());
        }
        if letter != '_'
            && let Some(word) = words.last_mut()
        {
            word.push(letter);
        }
        after_capital = letter.is_uppercase();
    }
    words.retain(|word| !word.is_empty());
    words
}

fn capitalize(word: &str) -> String {
    let mut letters = word.chars();
    match letters.next() {
        Some(first) => first
            .to_uppercase()
            .chain(letters.flat_map(char::to_lowercase))
            .collect(),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_and_variant_names_are_converted() {
        for (case, field, variant) in [
            (NameCase::Camel, "orderId2", "inDelivery"),
            (NameCase::Pascal, "OrderId2", "InDelivery"),
            (NameCase::Snake, "order_id2", "in_delivery"),
            (NameCase::ScreamingSnake, "ORDER_ID2", "IN_DELIVERY"),
            (NameCase::Lower, "orderid2", "indelivery"),
            (NameCase::Upper, "ORDERID2", "INDELIVERY"),
        ] {
            assert_eq!(case.apply("order_id2"), field);
            assert_eq!(case.apply("InDelivery"), variant);
        }
        assert_eq!(NameCase::Camel.apply("_private__x"), "privateX");
        assert_eq!(NameCase::ScreamingSnake.apply("Utf8"), "UTF8");
    }
}
