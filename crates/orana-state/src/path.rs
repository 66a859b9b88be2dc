//! Validation of node paths, like ZooKeeper's `PathUtils.validatePath`.

/// Returns true for a valid path: absolute, without trailing slash, without empty, `.` or `..`
/// components, and without the characters that ZooKeeper forbids (control characters, surrogates, private
/// use area, U+FFF0 to U+FFFF).
pub fn is_valid(path: &str) -> bool {
    let Some(rest) = path.strip_prefix('/') else {
        return false;
    };
    if rest.is_empty() {
        return true;
    }
    if has_forbidden(path) {
        return false;
    }
    // Only the last component is long.
    split(rest).map_or(is_component(rest), |(parent, name)| {
        is_component(name) && parent.split('/').all(is_component)
    })
}

/// Returns true if `name` is a valid last component of a path.
pub(crate) fn is_valid_name(name: &str) -> bool {
    is_component(name) && split(name).is_none() && !has_forbidden(name)
}

fn has_forbidden(text: &str) -> bool {
    // Almost all paths are printable ASCII. Without an early exit, the compiler checks many bytes at once.
    let is_plain = text
        .bytes()
        .fold(true, |is_plain, byte| is_plain & (0x20..0x7f).contains(&byte));
    !is_plain && text.chars().any(is_forbidden)
}

fn is_component(part: &str) -> bool {
    !part.is_empty() && part != "." && part != ".."
}

fn is_forbidden(c: char) -> bool {
    // Java sees characters above U+FFFF as surrogate pairs.
    matches!(c as u32, 0..=0x1f | 0x7f..=0x9f | 0xd800..=0xf8ff | 0xfff0..)
}

/// Splits a path at the last slash into parent and name. `None` without a slash. The parent of `/a` is
/// the empty string, which is an alias of the root.
pub fn split(path: &str) -> Option<(&str, &str)> {
    let at = memchr::memrchr(b'/', path.as_bytes())?;
    Some((path.get(..at)?, path.get(at + 1..)?))
}

/// Returns the path of the parent, `/` for the children of the root.
pub fn parent(path: &str) -> &str {
    match split(path) {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_validated_like_in_zookeeper() {
        for good in ["/", "/a", "/a/b", "/a/...", "/ä/日本", "/a b", "/dubbo/%3A%2F%2F"] {
            assert!(is_valid(good), "{good:?}");
        }
        for bad in [
            "",
            "a",
            "//",
            "/a/",
            "/a//b",
            "/a/.",
            "/a/..",
            "/./a",
            "/a\u{0}",
            "/a\u{1f}",
            "/\u{7f}",
            "/\u{9f}",
            "/\u{e000}",
            "/\u{fff0}",
            "/\u{fffd}",
            "/\u{1f600}",
        ] {
            assert!(!is_valid(bad), "{bad:?}");
        }
    }

    #[test]
    fn the_parent_of_a_top_level_node_is_the_root() {
        assert_eq!(split("/a"), Some(("", "a")));
        assert_eq!(parent("/a"), "/");
        assert_eq!(parent("/a/b"), "/a");
    }
}
