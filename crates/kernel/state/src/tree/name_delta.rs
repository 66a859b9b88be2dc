//! Encodes a name as its difference from a template. The URLs of the providers of one service differ in a few
//! short fields, and an escape such as `%26` follows each field.
//!
//! ```text
//!  delta = step*      step = start: u16 · length: u16 · count: u8 · `count` bytes of the name
//! ```
//!
//! A step copies a range of the template and appends its own bytes. Snapshots contain this format.

/// The bytes after an escape that must be equal for the template to continue there.
const ANCHOR_BYTES: usize = 8;
/// The longest part of the template that a name can leave out at once.
const MAX_SKIPPED_BYTES: usize = 192;
/// A name with a larger difference is stored as a whole, and can become a template itself.
const MAX_DELTA_BYTES: usize = 200;

fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    let blocks = one.as_chunks::<16>().0.iter().zip(other.as_chunks::<16>().0);
    let equal = 16 * blocks.take_while(|(one, other)| one == other).count();
    equal
        + one[equal..]
            .iter()
            .zip(&other[equal..])
            .take_while(|(one, other)| one == other)
            .count()
}

fn anchors(text: &[u8], within: usize) -> impl Iterator<Item = (usize, &[u8])> {
    text.windows(ANCHOR_BYTES)
        .take(within)
        .enumerate()
        .filter(|(_, anchor)| anchor[0] == b'%')
}

/// Appends the difference to `delta`. `None` if it is too large.
pub(super) fn encode(template: &[u8], mut name: &[u8], mut delta: Vec<u8>) -> Option<Vec<u8>> {
    let (limit, mut start) = (MAX_DELTA_BYTES.min(name.len() / 3), 0);
    while !name.is_empty() {
        let length = common_prefix(&template[start..], name);
        let (rest, unused) = (&name[length..], &template[start + length..]);
        let next = anchors(rest, limit).find_map(|(count, anchor)| {
            anchors(unused, MAX_SKIPPED_BYTES)
                .find(|(_, found)| *found == anchor)
                .map(|(skipped, _)| (count, skipped))
        });
        let (count, skipped) = next.unwrap_or((rest.len(), 0));
        delta.extend(u16::try_from(start).ok()?.to_le_bytes());
        delta.extend(u16::try_from(length).ok()?.to_le_bytes());
        delta.push(u8::try_from(count).ok()?);
        delta.extend(&rest[..count]);
        if delta.len() > limit {
            return None;
        }
        (name, start) = (&rest[count..], start + length + skipped);
    }
    Some(delta)
}

/// `None` if the difference does not fit the template.
pub(super) fn decode(template: &[u8], mut delta: &[u8]) -> Option<Vec<u8>> {
    let mut name = (delta.len() <= MAX_DELTA_BYTES).then(|| Vec::with_capacity(template.len() + delta.len()))?;
    while let Some((&[a, b, c, d, count], rest)) = delta.split_first_chunk() {
        let [start, length] = [[a, b], [c, d]].map(|bytes| usize::from(u16::from_le_bytes(bytes)));
        let (own, rest) = rest.split_at_checked(count.into())?;
        name.extend_from_slice(template.get(start..start + length)?);
        name.extend_from_slice(own);
        delta = rest;
    }
    delta.is_empty().then_some(name)
}

/// The length of the name with this difference.
pub(super) fn decoded_len(delta: &[u8]) -> usize {
    let Some((&[_, _, c, d, count], rest)) = delta.split_first_chunk() else {
        return 0;
    };
    usize::from(u16::from_le_bytes([c, d])) + usize::from(count) + rest.get(count.into()..).map_or(0, decoded_len)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_changed_name_is_restored(template in "(%26[a-z]{6,9}){60}", at in 0..500usize, removed in 0..30usize, added in "[0-9é]{0,20}") {
            let mut name = template.clone();
            name.replace_range(at..at + removed, &added);
            let delta = encode(template.as_bytes(), name.as_bytes(), Vec::new()).unwrap();
            prop_assert_eq!(decode(template.as_bytes(), &delta), Some(name.into_bytes()));
        }

        #[test]
        fn any_bytes_are_restored_or_rejected(template in "[%a]{0,400}", name in "[%a]{0,400}", junk: Vec<u8>) {
            decode(template.as_bytes(), &junk);
            if let Some(delta) = encode(template.as_bytes(), name.as_bytes(), Vec::new()) {
                prop_assert_eq!(decode(template.as_bytes(), &delta), Some(name.into_bytes()));
            }
        }
    }
}
