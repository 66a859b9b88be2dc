//! Random values for scripts: paths, data, ACLs, versions and flags, valid and invalid ones.

use orana_wire::zookeeper::{Acl, NullableString, acl, record::NullableBytes};

use super::{rng::SeededRng, script::ROOT};

/// An ACL in a request.
pub type AclList = Option<Vec<Acl<'static>>>;

/// `bob:secret` in the digest scheme.
pub const BOB: &str = "bob:fyVmFCwVbTJYrznoSu1koqYEYF0=";
/// A digest identity without a known password.
pub const UNKNOWN_IDENTITY: &str = "unknown:AAAAAAAAAAAAAAAAAAAAAAAAAAA=";

/// Paths below the node of the episode that are created and deleted again and again.
const PATHS: &[&str] = &["/a", "/b", "/a/x", "/a/y", "/a/x/deep", "/b/z", "/é", "/..."];

/// Invalid paths. `~` stands for `ROOT`.
const BAD_PATHS: &[&str] = &[
    "",
    "relative",
    "a/b",
    "//",
    "~/",
    "~//a",
    "~/a/",
    "~/.",
    "~/..",
    "~/a/../b",
    "~/a/./b",
    "~/nul\0",
    "~/bell\u{7}",
    "~/del\u{7f}",
    "~/c1\u{85}",
    "~/private\u{e000}",
    "~/private\u{f8ff}",
    "~/special\u{fffd}",
    "~/😀",
];

/// Nodes of the server itself.
const RESERVED_PATHS: &[&str] = &["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

/// A path below the node of the episode.
pub fn below(path: &str) -> NullableString<'static> {
    Some(format!("{ROOT}{path}").into())
}

/// The node of the episode.
pub fn root() -> NullableString<'static> {
    below("")
}

/// One of the few paths that are used again and again.
pub fn random_path(rng: &mut SeededRng) -> NullableString<'static> {
    below(rng.pick(PATHS))
}

/// An invalid path.
pub fn bad_path(rng: &mut SeededRng) -> NullableString<'static> {
    let path = rng.pick(BAD_PATHS);
    match path.strip_prefix('~') {
        Some(rest) => below(rest),
        None => Some(path.into()),
    }
}

/// A path for requests that change nothing.
pub fn path_to_read(rng: &mut SeededRng) -> NullableString<'static> {
    match rng.below(20) {
        0 => Some(rng.pick(RESERVED_PATHS).into()),
        1 => bad_path(rng),
        2 => None,
        3 => root(),
        _ => random_path(rng),
    }
}

/// A path for requests that change something: never a node of the server itself.
pub fn path_to_write(rng: &mut SeededRng) -> NullableString<'static> {
    match rng.below(20) {
        0 => bad_path(rng),
        1 => None,
        _ => random_path(rng),
    }
}

/// Data that reports abbreviate.
pub static LARGE_DATA: [u8; 2000] = [b'm'; 2000];

/// Data, or null.
pub fn random_data(rng: &mut SeededRng) -> NullableBytes<'static> {
    match rng.below(6) {
        0 => None,
        1 => Some(b""),
        2 => Some(&LARGE_DATA),
        3 => Some(b"\xff\x00binary"),
        _ => Some(b"data"),
    }
}

/// A version that is often right.
pub fn random_version(rng: &mut SeededRng) -> i32 {
    rng.pick(&[-1, -1, -1, -1, 0, 0, 1, 2, -2, 77])
}

/// All permissions for everyone.
pub fn open_acl() -> AclList {
    Some(vec![Acl::open_unsafe()])
}

/// No permissions for the clients of the script.
pub fn locked_acl() -> AclList {
    Some(vec![Acl::new(acl::ALL, "digest", UNKNOWN_IDENTITY)])
}

/// A valid ACL.
pub fn good_acl(rng: &mut SeededRng) -> AclList {
    let entry = |perms, scheme, id| Acl::new(perms, scheme, id);
    Some(match rng.below(16) {
        0 => vec![entry(acl::ALL, "digest", BOB)],
        1 => vec![entry(acl::READ, "world", "anyone")],
        2 => vec![entry(acl::READ, "world", "anyone"), entry(acl::ALL, "digest", BOB)],
        3 => vec![entry(acl::ALL, "ip", "127.0.0.1")],
        4 => vec![
            entry(acl::ALL, "ip", "127.0.0.0/8"),
            entry(acl::READ, "ip", "10.0.0.0/8"),
        ],
        5 => vec![entry(acl::ALL & !acl::READ, "world", "anyone")],
        6 => vec![entry(acl::ALL & !acl::ADMIN, "world", "anyone")],
        7 => vec![entry(acl::CREATE | acl::DELETE, "world", "anyone")],
        8 => vec![
            Acl::open_unsafe(),
            Acl::open_unsafe(),
            entry(acl::READ, "world", "anyone"),
        ],
        _ => vec![Acl::open_unsafe()],
    })
}

/// An invalid ACL.
pub fn bad_acl(rng: &mut SeededRng) -> AclList {
    let entry = |scheme, id| Some(vec![Acl::new(acl::ALL, scheme, id)]);
    match rng.below(9) {
        0 => None,
        1 => Some(vec![]),
        2 => entry("world", "nobody"),
        3 => entry("unknown", "x"),
        4 => entry("digest", "without a colon"),
        5 => entry("digest", "one:two:three"),
        6 => entry("ip", "300.1.2.3"),
        7 => entry("ip", "10.0.0.0/64"),
        _ => Some(vec![Acl::open_unsafe(), Acl::new(acl::ALL, "unknown", "x")]),
    }
}

/// A mostly valid ACL. `auth` is valid for authenticated clients.
pub fn random_acl(rng: &mut SeededRng) -> AclList {
    match rng.below(12) {
        0 => bad_acl(rng),
        1 => Some(vec![Acl::new(acl::ALL, "auth", "")]),
        2 => Some(vec![
            Acl::new(acl::READ, "world", "anyone"),
            Acl::new(acl::ALL, "auth", "ignored"),
        ]),
        _ => good_acl(rng),
    }
}

/// Flags for `create` and `create2`, mostly valid. Containers and nodes with a time to live have
/// operations of their own.
pub fn random_flags(rng: &mut SeededRng) -> i32 {
    rng.pick(&[0, 0, 0, 0, 1, 1, 2, 2, 3, 7, -1])
}

/// The mode of watches that a connection may set on a path. ZooKeeper 3.8 mixes up watches of different
/// modes on one path (fixed in 3.9), so each path has one mode for each connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatcherMode {
    /// Fires once.
    OneShot,
    /// Stays, for this path.
    Persistent,
    /// Stays, for this path and its descendants.
    Recursive,
}

impl WatcherMode {
    /// The mode for this connection and path.
    pub fn of(slot: usize, path: &NullableString<'_>) -> WatcherMode {
        let text = path.as_deref().unwrap_or("");
        let sum = text
            .bytes()
            .fold(slot + 1, |sum, byte| (sum * 31 + usize::from(byte)) % 10_007);
        match sum % 4 {
            0 => WatcherMode::Persistent,
            1 => WatcherMode::Recursive,
            _ => WatcherMode::OneShot,
        }
    }

    /// The number in `addWatch`. One-shot watches have none.
    pub fn mode(self) -> Option<i32> {
        match self {
            WatcherMode::OneShot => None,
            WatcherMode::Persistent => Some(0),
            WatcherMode::Recursive => Some(1),
        }
    }
}
