//! Validation of node paths, like ZooKeeper's `PathUtils.validatePath`.

/// Returns true for a valid path: absolute, without trailing slash, without empty, `.` or `..`
/// components, and without the characters that ZooKeeper forbids (control characters, surrogates, private
/// use area, U+FFF0 to U+FFFF).
pub fn is_valid(path: &str) -> bool {
    let Some(rest) = path.strip_prefix('/') else {
        return false;
    };
    rest.is_empty() || is_plain_path(path) || (!has_forbidden(path) && rest.split('/').all(is_component))
}

/// True for almost all valid paths: printable ASCII, without a component that is empty or starts with a dot.
fn is_plain_path(path: &str) -> bool {
    let bytes = path.as_bytes();
    // Without an early exit, the compiler checks many bytes at once.
    let pairs = bytes.iter().zip(bytes.get(1..).unwrap_or_default());
    let is_plain = pairs.fold(true, |is_plain, (before, byte)| {
        is_plain & (0x20..0x7f).contains(byte) & !((*before == b'/') & matches!(byte, b'.' | b'/'))
    });
    is_plain && !path.ends_with('/')
}

/// Returns true if `name` is a valid last component of a path.
pub fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| (0x20..0x7f).contains(&byte) & (byte != b'/');
    let is_plain = name.bytes().fold(true, |is_plain, byte| is_plain & is_allowed(byte));
    is_component(name) && (is_plain || !(name.contains('/') || has_forbidden(name)))
}

fn has_forbidden(text: &str) -> bool {
    text.chars().any(is_forbidden)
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
        for good in [
            "/",
            "/a",
            "/a/b",
            "/a/...",
            "/ä/日本",
            "/a b",
            "/.a/b.",
            "/dubbo/%3A%2F%2F",
        ] {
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
