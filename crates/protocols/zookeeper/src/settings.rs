//! The settings of the ZooKeeper port.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use orana_core::Secret;
use orana_transport::admission::TransportSettings;

/// A set of four-letter words.
pub type FourLetterWords = BTreeSet<&'static str>;

/// All four-letter words.
pub const FOUR_LETTER_WORDS: [&str; 15] = [
    "conf", "cons", "crst", "dirs", "dump", "envi", "isro", "mntr", "ruok", "srst", "srvr", "stat", "wchc", "wchp",
    "wchs",
];

/// Each field is the server setting of the same name.
#[derive(Clone, Debug)]
pub struct ZooKeeperSettings {
    /// The limits of all client ports.
    pub transport: TransportSettings,
    /// The data directory, which the four-letter word `conf` shows.
    pub data: PathBuf,
    /// How long a write waits for quorum.
    pub write_timeout: Duration,
    /// The interval at which session expiry is checked.
    pub tick_time: Duration,
    /// The shortest session timeout that a client gets.
    pub min_session_timeout: Duration,
    /// The longest session timeout that a client gets.
    pub max_session_timeout: Duration,
    /// Whether missing directories of a Dubbo registry are created with the first ephemeral node below them.
    pub dubbo_directories: bool,
    /// The enabled four-letter words.
    pub four_letter_words: FourLetterWords,
    /// The four-letter words that remote clients may send.
    pub remote_four_letter_words: FourLetterWords,
    /// Whether the superuser may change the members with `reconfig`.
    pub reconfig: bool,
    /// `user:base64(sha1(user:password))` of the superuser.
    pub super_digest: Option<Secret>,
}
