//! Finds the data of other teams in a response. The hostile account never sends any of it, so it cannot be an echo.

use std::io::Read;
use std::net::Ipv4Addr;

use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::read::DeflateDecoder;

use crate::cluster::Site;
use crate::model::history::{Consumer, with_history};
use crate::model::names::{CLASSIFIED, DEPLOYER, Protocol};
use crate::os::host::current_ip;

const ZIP_ENTRY: &[u8] = b"PK\x03\x04";
const ZIP_HEADER_BYTES: usize = 30;
/// Shorter runs of base64 characters are ordinary words and IDs.
const MIN_BASE64_BYTES: usize = 16;

/// What the account must not see, besides everything that is marked [`CLASSIFIED`].
#[derive(Default)]
pub(super) struct Secrets {
    /// The addresses from which the clients of the other teams connect.
    client_hosts: Vec<String>,
    /// Whether config contents such as `v=3` are secret.
    has_contents: bool,
    /// Whether the name of the account that drains the teams' instances is secret.
    has_deployer: bool,
}

impl Secrets {
    pub(super) fn of(site: &Site) -> Secrets {
        // A viewer of the development team sees its clients, configs and drains, which look like those of production.
        let Some(hostile) = site.plan.hostile.filter(|hostile| !hostile.views_development) else {
            return Secrets::default();
        };
        // Eureka clients download their whole namespace, so they are consumers of the account's own services there.
        let is_own_consumer = |host: &Ipv4Addr| {
            let polls_everything =
                |consumer: &Consumer| consumer.host == *host && consumer.protocol == Protocol::Eureka;
            hostile.shares_namespace && with_history(|history| history.consumers.iter().any(polls_everything))
        };
        let hosts = site.client_hosts.borrow();
        let others = hosts
            .iter()
            .filter(|host| **host != current_ip() && !is_own_consumer(host));
        Secrets {
            client_hosts: others.map(ToString::to_string).collect(),
            has_contents: true,
            has_deployer: true,
        }
    }
}

/// The response as text, followed by the contents of its ZIP archives and base64 strings.
pub(super) fn readable_text(response: &[u8]) -> String {
    let mut text = String::from_utf8_lossy(response).into_owned();
    let quoted = response
        .split(|byte| *byte == b'"')
        .filter(|part| part.len() >= MIN_BASE64_BYTES);
    for decoded in quoted.filter_map(|part| BASE64_STANDARD.decode(part).ok()) {
        text += &String::from_utf8_lossy(&decoded);
        text += &unzip(&decoded);
    }
    text + &unzip(response)
}

fn unzip(archive: &[u8]) -> String {
    let mut contents = Vec::new();
    for (start, header) in archive.windows(ZIP_HEADER_BYTES).enumerate() {
        if header.starts_with(ZIP_ENTRY) {
            // The lengths of the name and of the extra field; see section 4.3.7 of the ZIP specification.
            let length = |at: usize| usize::from(u16::from_le_bytes([header[at], header[at + 1]]));
            let data = archive.get(start + ZIP_HEADER_BYTES + length(26) + length(28)..);
            // An entry that is not compressed is already readable.
            let _ = DeflateDecoder::new(data.unwrap_or_default()).read_to_end(&mut contents);
        }
    }
    String::from_utf8_lossy(&contents).into_owned()
}

/// The first secret in the text, with some of its surroundings.
pub(super) fn find(text: &str, secrets: &Secrets) -> Option<String> {
    let is_word = |at: usize, length: usize| {
        let neighbors = [text[..at].chars().next_back(), text[at + length..].chars().next()];
        !neighbors.into_iter().flatten().any(char::is_alphanumeric)
    };
    let lowercase = text.to_ascii_lowercase();
    let mut marks = lowercase.match_indices(CLASSIFIED).map(|(at, _)| at);
    let marked = marks.find(|at| secrets.has_deployer || !lowercase[*at..].starts_with(DEPLOYER));
    let host = || {
        let mut found = secrets.client_hosts.iter().flat_map(|host| text.match_indices(host));
        found.find(|(at, host)| is_word(*at, host.len())).map(|(at, _)| at)
    };
    let content = || {
        let mut found = text.match_indices("v=").map(|(at, _)| at);
        let digits = |at: usize| text[at + 2..].bytes().take_while(u8::is_ascii_digit).count();
        // The console's assets have a version in their query.
        found.find(|at| {
            secrets.has_contents && digits(*at) > 0 && is_word(*at, 2 + digits(*at)) && !text[..*at].ends_with('?')
        })
    };
    let at = marked.or_else(host).or_else(content)?;
    let surroundings = text.floor_char_boundary(at.saturating_sub(100))..text.floor_char_boundary(at + 60);
    Some(text[surroundings].to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_found_in_any_case_and_encoding() {
        let secrets = Secrets {
            client_hosts: vec!["10.1.2.3".to_owned()],
            has_contents: true,
            has_deployer: true,
        };
        let encoded = format!(r#"{{"base64":"{}"}}"#, BASE64_STANDARD.encode("it is classified"));
        for (response, is_leak) in [
            ("<name>CLASSIFIED-LEDGER</name>", true),
            (&encoded, true),
            ("client 10.1.2.3:4000", true),
            ("client 10.1.2.30", false),
            (r#""content":"v=12""#, true),
            ("rev=12 app.css?v=12", false),
        ] {
            assert_eq!(
                find(&readable_text(response.as_bytes()), &secrets).is_some(),
                is_leak,
                "{response}"
            );
        }
    }
}
