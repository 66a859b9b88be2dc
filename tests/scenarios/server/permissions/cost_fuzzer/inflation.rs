//! Makes a short text large by repeating some of its parts.

use orana_tests::differential::rng::SeededRng;

/// Text with a meaning in some syntax.
const SPECIAL_PARTS: [&str; 16] = [
    "\n", "\t", "*", "\\", "%", "%25", "'", "\"", ",", ":", "=", "&", "<a>", "- ", "/*", "é",
];
/// Quadratic work usually comes from two parts that belong together, such as a name and its values.
const NEIGHBORHOOD: usize = 8;

/// Text that can be inserted any number of times at a byte position.
#[derive(Clone, Copy)]
struct Part<'t> {
    position: usize,
    text: &'t str,
}

/// Repeats up to three parts of the ASCII `text`, until the result has about `size` bytes.
pub(super) fn inflate(text: &str, size: usize, random: &mut SeededRng) -> String {
    let candidates = repeatable_parts(text, random);
    let first = random.below(candidates.len());
    let mut parts = vec![candidates[first]];
    for _ in 0..random.pick(&[0, 1, 1, 1, 2]) {
        let distance = random.pick(&[NEIGHBORHOOD, NEIGHBORHOOD, candidates.len()]);
        parts.push(candidates[(first + random.below(distance)) % candidates.len()]);
    }
    parts.sort_by_key(|part| part.position);

    let mut inflated = String::new();
    let mut copied = 0;
    for part in &parts {
        inflated += &text[copied..part.position];
        copied = part.position;
        inflated += &repeat(part.text, size / parts.len(), random.chance(50));
    }
    inflated + &text[copied..]
}

/// The lines, list items, words and opening brackets, the space at the end of each line, and one special part. They are
/// sorted by position.
fn repeatable_parts<'t>(text: &'t str, random: &mut SeededRng) -> Vec<Part<'t>> {
    let part = |position, text| Part { position, text };
    let mut parts = vec![part(random.below(text.len()), random.pick(&SPECIAL_PARTS))];
    for (position, letter) in text.match_indices(|_| true) {
        let before = &text[..position];
        let through_here = |starts: &[char]| {
            let start = before.rfind(starts).map_or(0, |at| at + 1);
            part(start, &text[start..=position])
        };
        match letter {
            "\n" => parts.extend([through_here(&['\n']), part(position, " ")]),
            "," | "&" | "." => parts.push(through_here(&[',', '&', '.', '[', '{', '?', '\n'])),
            "[" | "{" | "(" | "*" => parts.push(part(position, letter)),
            _ => {}
        }
        if !letter.starts_with(char::is_alphabetic) && before.ends_with(char::is_alphabetic) {
            parts.push(part(position, &before[position - 1..]));
        }
    }
    parts.sort_by_key(|part| part.position);
    parts
}

/// With `is_numbered`, each copy gets a number after its first word, so that keys stay distinct.
fn repeat(text: &str, size: usize, is_numbered: bool) -> String {
    let word = text.find(char::is_alphabetic).filter(|_| is_numbered);
    let word_end = word.and_then(|start| Some(start + text[start..].find(|letter: char| !letter.is_alphabetic())?));
    let Some((head, tail)) = word_end.map(|end| text.split_at(end)) else {
        return text.repeat(size / text.len());
    };
    let count = size / (text.len() + size.to_string().len());
    String::from_iter((0..count).map(|number| format!("{head}{number}{tail}")))
}
