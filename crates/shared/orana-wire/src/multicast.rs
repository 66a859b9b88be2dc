//! The datagrams of Dubbo's multicast registry: `register URL`, `unregister URL`, `subscribe URL` or
//! `unsubscribe URL`.
//!
//! The text is UTF-8 without any escaping (Dubbo's `MulticastRegistry` writes `URL.toFullString`).
//! Sockets and the handling of the messages are in `orana-discovery`.

use std::fmt;

use orana_core::{ServiceUrl, UrlError};

/// Maximum length of a datagram that is sent. Dubbo reads into a buffer of 2,048 bytes and silently
/// drops the rest.
pub const MAX_SENT_BYTES: usize = 2048;

/// Maximum length of a datagram that is accepted. Dubbo does not limit the length of the datagrams that
/// it sends.
pub const MAX_RECEIVED_BYTES: usize = 8192;

/// The command of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum RegistryCommand {
    /// The URL is registered. Sent after a registration and in reply to a subscriber.
    Register,
    /// The URL is no longer registered.
    Unregister,
    /// Asks all applications with a matching registration to send it again.
    Subscribe,
    /// The subscription has ended. Receivers ignore it.
    Unsubscribe,
}

/// A decoded datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistryMessage {
    /// The command.
    pub command: RegistryCommand,
    /// The registered URL, or the URL of the subscriber.
    pub url: ServiceUrl,
}

/// Why a datagram cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DatagramDecodeError {
    /// The datagram is empty.
    #[error("the datagram is empty")]
    Empty,
    /// The datagram is too long.
    #[error("the datagram has {bytes} bytes, the limit is {MAX_RECEIVED_BYTES}")]
    TooLong {
        /// Length of the datagram.
        bytes: usize,
    },
    /// The datagram is not UTF-8.
    #[error("the datagram is not UTF-8 at byte {at}")]
    NotText {
        /// Position of the first invalid byte.
        at: usize,
    },
    /// The first word is not a command.
    #[error("the datagram does not begin with a known command")]
    UnknownCommand,
    /// The text after the command is not a URL.
    #[error("invalid url after the command: {0}")]
    Url(#[from] UrlError),
    /// The datagram registers an `empty://` URL, which is never valid.
    #[error("an `empty://` url cannot be registered")]
    EmptyUrl,
}

/// Why a URL cannot be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DatagramEncodeError {
    /// Peers would read only the beginning.
    #[error("the datagram would have {bytes} bytes; peers of a multicast registry read at most {MAX_SENT_BYTES}")]
    TooLong {
        /// Length of the whole datagram.
        bytes: usize,
    },
    /// The URL contains a control character, at which peers would cut the text.
    #[error("the url contains a line break or another control character")]
    ControlCharacter,
    /// An `empty://` URL marks an empty list and is never registered.
    #[error("an `empty://` url cannot be registered")]
    EmptyUrl,
}

impl RegistryCommand {
    /// All commands.
    pub const ALL: [RegistryCommand; 4] = [
        RegistryCommand::Register,
        RegistryCommand::Unregister,
        RegistryCommand::Subscribe,
        RegistryCommand::Unsubscribe,
    ];

    /// The first word of the datagram.
    pub fn word(self) -> &'static str {
        match self {
            RegistryCommand::Register => "register",
            RegistryCommand::Unregister => "unregister",
            RegistryCommand::Subscribe => "subscribe",
            RegistryCommand::Unsubscribe => "unsubscribe",
        }
    }
}

impl fmt::Display for RegistryCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

/// Decodes a datagram. As in Dubbo, white space and zero bytes around the line and all bytes after the
/// first line are ignored, and the line break at the end is optional.
///
/// # Errors
/// The datagram is empty, too long, not UTF-8, or does not contain a command and a valid URL.
pub fn decode(datagram: &[u8]) -> Result<RegistryMessage, DatagramDecodeError> {
    let (command, rest) = split_datagram(datagram)?;
    let url = ServiceUrl::parse(rest)?;
    if url.is_empty_marker() {
        return Err(DatagramDecodeError::EmptyUrl);
    }
    Ok(RegistryMessage { command, url })
}

/// Decodes only the command of a datagram. The URL is not checked.
///
/// # Errors
/// As for [`decode`], except for the URL.
pub fn decode_command(datagram: &[u8]) -> Result<RegistryCommand, DatagramDecodeError> {
    split_datagram(datagram).map(|(command, _)| command)
}

/// Splits a datagram into its command and the rest of the line.
fn split_datagram(datagram: &[u8]) -> Result<(RegistryCommand, &str), DatagramDecodeError> {
    if datagram.len() > MAX_RECEIVED_BYTES {
        return Err(DatagramDecodeError::TooLong { bytes: datagram.len() });
    }
    let text = std::str::from_utf8(datagram).map_err(|error| DatagramDecodeError::NotText {
        at: error.valid_up_to(),
    })?;
    let text = trim(text);
    let line = text.split_once('\n').map_or(text, |(line, _)| trim(line));
    if line.is_empty() {
        return Err(DatagramDecodeError::Empty);
    }
    let (word, rest) = line
        .split_once(|c| c <= ' ')
        .ok_or(DatagramDecodeError::UnknownCommand)?;
    let mut known = RegistryCommand::ALL.into_iter();
    let command = known.find(|command| command.word() == word);
    Ok((command.ok_or(DatagramDecodeError::UnknownCommand)?, trim(rest)))
}

/// Encodes a datagram.
///
/// # Errors
/// If peers could not read the datagram.
pub fn encode(command: RegistryCommand, url: &ServiceUrl) -> Result<Box<[u8]>, DatagramEncodeError> {
    if url.is_empty_marker() {
        return Err(DatagramEncodeError::EmptyUrl);
    }
    let line = format!("{command} {}", url.full_text());
    if line.contains(|c: char| c.is_control()) {
        return Err(DatagramEncodeError::ControlCharacter);
    }
    let bytes = line.len() + 1;
    if bytes > MAX_SENT_BYTES {
        return Err(DatagramEncodeError::TooLong { bytes });
    }
    let mut line = line.into_bytes();
    line.push(b'\n');
    Ok(line.into())
}

/// Removes the characters that Java's `String.trim` removes.
fn trim(text: &str) -> &str {
    text.trim_matches(|c| c <= ' ')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const URL: &str = "dubbo://10.0.0.1:20880/com.a.B?interface=com.a.B&side=provider";

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    #[test]
    fn a_datagram_is_a_command_a_space_a_url_and_a_line_break() {
        for command in RegistryCommand::ALL {
            let datagram = encode(command, &url(URL)).unwrap();
            assert_eq!(*datagram, *format!("{command} {URL}\n").into_bytes());
            assert_eq!(decode(&datagram), Ok(RegistryMessage { command, url: url(URL) }));
            assert_eq!(super::decode_command(&datagram), Ok(command));
        }
    }

    #[test]
    fn every_form_that_dubbo_accepts_is_decoded() {
        let line = RegistryMessage {
            command: RegistryCommand::Register,
            url: url(URL),
        };
        for text in [
            format!("register {URL}"),
            format!("  register   {URL}  \r\nregister dubbo://10.0.0.2:1/x\n"),
            format!("register\t{URL}\n\0\0\0\0"),
        ] {
            assert_eq!(decode(text.as_bytes()), Ok(line.clone()), "{text:?}");
        }
    }

    #[test]
    fn invalid_datagrams_are_rejected() {
        let error = |bytes: &[u8]| decode(bytes).unwrap_err();
        assert_eq!(error(b""), DatagramDecodeError::Empty);
        assert_eq!(error(b" \n\0\0"), DatagramDecodeError::Empty);
        assert_eq!(error(b"register \xff\xfe"), DatagramDecodeError::NotText { at: 9 });
        assert_eq!(
            error(&[b'x'; MAX_RECEIVED_BYTES + 1]),
            DatagramDecodeError::TooLong {
                bytes: MAX_RECEIVED_BYTES + 1
            }
        );
        assert_eq!(error(b"M-SEARCH * HTTP/1.1\r\n"), DatagramDecodeError::UnknownCommand);
        assert_eq!(
            error(b"registered dubbo://10.0.0.1:1/x\n"),
            DatagramDecodeError::UnknownCommand
        );
        assert_eq!(error(b"register\n"), DatagramDecodeError::UnknownCommand);
        assert!(matches!(
            error(b"register dubbo://10.0.0.1:99999/x\n"),
            DatagramDecodeError::Url(_)
        ));
        assert_eq!(
            error(b"register empty://10.0.0.1/x?category=providers\n"),
            DatagramDecodeError::EmptyUrl
        );
    }

    #[test]
    fn datagrams_that_peers_would_truncate_are_not_encoded() {
        let with = |value: &str| {
            ServiceUrl::builder("dubbo", "10.0.0.1")
                .path("x")
                .set("k", value)
                .build()
        };
        let fits = MAX_SENT_BYTES - "register dubbo://10.0.0.1/x?k=\n".len();
        assert_eq!(
            encode(RegistryCommand::Register, &with(&"v".repeat(fits)))
                .unwrap()
                .len(),
            MAX_SENT_BYTES
        );
        let error = encode(RegistryCommand::Register, &with(&"v".repeat(fits + 1))).unwrap_err();
        assert_eq!(
            error,
            DatagramEncodeError::TooLong {
                bytes: MAX_SENT_BYTES + 1
            }
        );
        assert!(error.to_string().contains("2049 bytes"), "{error}");
        let error = encode(RegistryCommand::Register, &with("a\nb")).unwrap_err();
        assert_eq!(error, DatagramEncodeError::ControlCharacter);
        assert_eq!(
            encode(RegistryCommand::Register, &url("empty://10.0.0.1/x")).unwrap_err(),
            DatagramEncodeError::EmptyUrl
        );
    }

    proptest! {
        #[test]
        fn decoding_any_bytes_does_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            let _ = decode(&bytes);
        }

        #[test]
        fn an_encoded_datagram_decodes_to_the_same_url(
            command in prop::sample::select(&RegistryCommand::ALL[..]),
            host in "[a-z0-9.]{1,12}",
            port in 1..u16::MAX,
            path in "[a-zA-Z.$\u{4e00}-\u{4e20}]{1,30}",
            values in prop::collection::btree_map("[a-z.]{1,8}", "[ -~\u{4e00}-\u{4e20}]{0,20}", 0..6),
        ) {
            let mut builder = ServiceUrl::builder("dubbo", &host).port(port).path(&path);
            for (key, value) in &values {
                builder = builder.set(key, value);
            }
            // A URL as peers know it: the result of parsing.
            let url = ServiceUrl::parse(&builder.build().full_text()).unwrap();
            let datagram = encode(command, &url).unwrap();
            prop_assert_eq!(decode(&datagram), Ok(RegistryMessage { command, url }));
        }
    }
}
