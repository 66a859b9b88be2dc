//! The mask that viewers see in place of a secret.

/// Replaces a secret.
pub const MASK: &str = "******";

/// The lines of a text whose value is the mask, each with its number. The first line has the number 1.
pub fn masked_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines()).filter(|(_, line)| is_masked(line))
}

fn is_masked(line: &str) -> bool {
    let Some(name) = line.trim().strip_suffix(MASK) else {
        return false;
    };
    // In `requirepass ******`, only a space follows the name.
    let is_word = |word: &str| word.starts_with(char::is_alphabetic) && !word.contains(char::is_whitespace);
    name.is_empty() || name.trim_end().ends_with(['=', ':', '>']) || name.strip_suffix([' ', '\t']).is_some_and(is_word)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_masked_value_is_told_from_other_stars() {
        let text =
            "password:******\n  ******\n# ******\n/*******\npwd = ******\r\nmask=*******\n<pwd>******\npass ******";
        let numbers: Vec<usize> = super::masked_lines(text).map(|(number, _)| number).collect();
        assert_eq!(numbers, [1, 2, 5, 7, 8]);
    }
}
