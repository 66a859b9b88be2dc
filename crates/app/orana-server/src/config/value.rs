//! Parses and formats the values of settings. Does not know which settings exist.
//!
//! A `parse_…` function that rejects the text returns a description of the accepted values.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use orana_access::ProtocolKind;
use orana_core::{NamespaceId, Secret};
use orana_member::NamespaceQuotas;
use orana_protocol_zookeeper::{FOUR_LETTER_WORDS, FourLetterWords};
use orana_tls::ClientAuthentication;
use orana_transport::units::{DURATION_UNITS, format_duration, format_size, parse_size, parse_with_unit};
use tracing::level_filters::LevelFilter;

/// Format of log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// Whether the clients of a port use TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsMode {
    /// None of them.
    Off,
    /// Each client decides. The port tells both kinds apart by their first byte.
    Optional,
    /// All of them. Plain text is rejected.
    Required,
}

/// A limit of session timeouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionBound {
    /// A number of ticks.
    Ticks(u32),
    /// A duration.
    Time(Duration),
}

/// The four-letter words that change something: they reset statistics.
const RESET_WORDS: [&str; 2] = ["crst", "srst"];

pub(super) const LOG_LEVELS: &[(&str, LevelFilter)] = &[
    ("off", LevelFilter::OFF),
    ("error", LevelFilter::ERROR),
    ("warn", LevelFilter::WARN),
    ("info", LevelFilter::INFO),
    ("debug", LevelFilter::DEBUG),
    ("trace", LevelFilter::TRACE),
];

pub(super) const SWITCH_WORDS: &[(&str, bool)] = &[("on", true), ("off", false)];
pub(super) const LOG_FORMATS: &[(&str, LogFormat)] = &[("text", LogFormat::Text), ("json", LogFormat::Json)];

pub(super) const TLS_MODES: &[(&str, TlsMode)] = &[
    ("off", TlsMode::Off),
    ("optional", TlsMode::Optional),
    ("required", TlsMode::Required),
];

pub(super) const CLIENT_AUTHENTICATIONS: &[(&str, ClientAuthentication)] = &[
    ("off", ClientAuthentication::Off),
    ("required", ClientAuthentication::Required),
];

impl SessionBound {
    /// Converts the limit to a duration; `tick` is the length of a tick.
    pub fn to_duration(self, tick: Duration) -> Duration {
        match self {
            SessionBound::Ticks(ticks) => tick.saturating_mul(ticks),
            SessionBound::Time(time) => time,
        }
    }
}

impl fmt::Display for SessionBound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SessionBound::Ticks(ticks) => write!(f, "{ticks} ticks"),
            SessionBound::Time(time) => f.write_str(&format_duration(*time)),
        }
    }
}

pub(super) fn parse_address(text: &str) -> Result<Option<SocketAddr>, String> {
    if text == "off" {
        return Ok(None);
    }
    let port = text.strip_prefix("localhost:").and_then(|port| port.parse().ok());
    let by_name = port.map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let address = by_name.or_else(|| text.parse().ok());
    let expected = || "`IP:PORT` such as `127.0.0.1:2181` or `[::1]:2181`, or `off`".to_owned();
    address.map(Some).ok_or_else(expected)
}

pub(super) fn parse_session_bound(text: &str) -> Result<SessionBound, String> {
    let bound = match text.strip_suffix("ticks").or_else(|| text.strip_suffix("tick")) {
        Some(count) => count.trim_end().parse().ok().map(SessionBound::Ticks),
        None => parse_with_unit(text, DURATION_UNITS).map(|millis| SessionBound::Time(Duration::from_millis(millis))),
    };
    bound
        .filter(|bound| *bound != SessionBound::Ticks(0) && *bound != SessionBound::Time(Duration::ZERO))
        .ok_or_else(|| "a duration greater than 0 (`4s`) or a number of ticks (`2 ticks`)".to_owned())
}

pub(super) fn parse_quotas(text: &str) -> Result<NamespaceQuotas, String> {
    let expected = || "a comma-separated list of namespaces with sizes, such as `dev=100MiB,*=1GiB`".to_owned();
    let mut quotas = NamespaceQuotas::default();
    for quota in text.split(',').map(str::trim).filter(|quota| !quota.is_empty()) {
        let (name, size) = quota.split_once('=').ok_or_else(expected)?;
        let bytes = parse_size(size.trim(), &(1..=usize::MAX)).map_err(|_| expected())? as u64;
        match name.trim() {
            "" => return Err(expected()),
            "*" => quotas.default = Some(bytes),
            name => {
                let namespace = NamespaceId::parse(name).map_err(|error| format!("{} ({error})", expected()))?;
                quotas.by_namespace.insert(namespace, bytes);
            }
        }
    }
    Ok(quotas)
}

pub(super) fn format_quotas(quotas: &NamespaceQuotas) -> String {
    let named = quotas.by_namespace.iter().map(|(id, bytes)| (id.as_str(), *bytes));
    let all = named.chain(quotas.default.map(|bytes| ("*", bytes)));
    let texts = all.map(|(name, bytes)| format!("{name}={}", format_size(bytes as usize)));
    texts.collect::<Vec<_>>().join(",")
}

/// Parses a number of at least `least`.
pub(super) fn parse_count(text: &str, least: usize) -> Result<usize, String> {
    match text.replace('_', "").parse() {
        Ok(count) if count >= least => Ok(count),
        _ => Err(format!("a whole number of at least {least}")),
    }
}

/// Parses one of `words`.
pub(super) fn parse_word<T: Copy>(text: &str, words: &[(&str, T)]) -> Result<T, String> {
    let found = words.iter().find(|(word, _)| *word == text);
    found.map(|(_, value)| *value).ok_or_else(|| {
        let known: Vec<_> = words.iter().map(|(word, _)| *word).collect();
        format!("`{}`", known.join("`, `"))
    })
}

pub(super) fn format_word<T: PartialEq>(value: &T, words: &[(&str, T)]) -> String {
    let found = words.iter().find(|(_, known)| known == value);
    found.map_or_else(String::new, |(word, _)| (*word).to_owned())
}

pub(super) fn parse_words(text: &str) -> Result<FourLetterWords, String> {
    let find = |word: &str| FOUR_LETTER_WORDS.into_iter().find(|known| *known == word.trim());
    match text {
        "*" => Ok(FOUR_LETTER_WORDS.into()),
        "" | "none" => Ok(FourLetterWords::new()),
        "read-only" => Ok(read_only_words()),
        _ => text.split(',').map(find).collect::<Option<_>>().ok_or_else(|| {
            let known = FOUR_LETTER_WORDS.join("`, `");
            format!("a list of `{known}`, or `read-only`, `*` (all) or `none`")
        }),
    }
}

pub(super) fn format_words(words: &FourLetterWords) -> String {
    if *words == read_only_words() {
        return "read-only".to_owned();
    }
    words.iter().copied().collect::<Vec<_>>().join(",")
}

/// The words that only read.
pub(super) fn read_only_words() -> FourLetterWords {
    let reads = |word: &&str| !RESET_WORDS.contains(word);
    FOUR_LETTER_WORDS.into_iter().filter(reads).collect()
}

/// Parses a comma-separated list of `HOST:PORT`.
pub(super) fn parse_peer_addresses(text: &str) -> Result<Vec<String>, String> {
    let addresses = text.split(',').map(str::trim).filter(|address| !address.is_empty());
    let parse = |address: &str| match address.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0) => {
            Ok(address.to_owned())
        }
        _ => Err("addresses of the form `HOST:PORT`, separated by commas".to_owned()),
    };
    addresses.map(parse).collect()
}

/// Whether `HOST:PORT` means all addresses of a host. Only a listening address can do that.
pub(super) fn is_wildcard(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    ip.is_ok_and(|ip| ip.is_unspecified())
}

/// Parses host names without ports. They are compared in lowercase.
pub(super) fn parse_host_names(text: &str) -> Result<Vec<String>, String> {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
    names
        .map(|name| name.bytes().all(is_valid).then(|| name.to_ascii_lowercase()))
        .collect::<Option<_>>()
        .ok_or_else(|| "a comma-separated list of host names without ports, such as `registry.example.com`".to_owned())
}

pub(super) fn parse_super_digest(text: &str) -> Result<Option<Secret>, String> {
    match text.split_once(':') {
        _ if text.is_empty() => Ok(None),
        Some((user, hash)) if !user.is_empty() && !hash.is_empty() && !hash.contains(':') => Ok(Some(text.into())),
        _ => Err("`user:base64(sha1(user:password))`".to_owned()),
    }
}

/// Parses a list of the protocol adapters that have passwords.
pub(super) fn parse_login_protocols(text: &str) -> Result<Vec<ProtocolKind>, String> {
    match parse_protocols(text) {
        Ok(Some(named)) if !named.contains(&ProtocolKind::Dubbo) => Ok(named),
        _ => Err("a list of `zookeeper`, `nacos`, `eureka`, `http`, or `none`".to_owned()),
    }
}

/// `None` for `loopback`, which stands for the protocol adapters on a loopback address.
pub(super) fn parse_protocols(text: &str) -> Result<Option<Vec<ProtocolKind>>, String> {
    let names = ProtocolKind::ALL.map(|protocol| (protocol.name(), protocol));
    match text {
        "loopback" => Ok(None),
        "" | "none" | "off" => Ok(Some(Vec::new())),
        _ => text
            .split(',')
            .map(|name| parse_word(name.trim(), &names))
            .collect::<Result<_, _>>()
            .map(Some)
            .map_err(|known| format!("a list of {known}, or `none`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotas_name_valid_namespaces() {
        let quotas = parse_quotas("dev = 100MiB, *=1GiB").unwrap();
        assert_eq!(quotas.default, Some(1 << 30));
        assert_eq!(format_quotas(&quotas), "dev=100MiB,*=1GiB");
        for text in ["dev", "=1GiB", "dev*=1GiB", "dev@nacos=1GiB"] {
            assert!(parse_quotas(text).is_err(), "{text}");
        }
    }
}
