//! The server side of SASL DIGEST-MD5 (RFC 2831), without integrity or privacy layers, as ZooKeeper uses it.

use std::collections::HashMap;
use std::io;

use md5::{Digest, Md5};

use crate::account::{hex, is_same_secret, random_text};

/// ZooKeeper's clients expect this realm.
const REALM: &str = "zk-sasl-md5";

/// The challenge that one connection has received.
pub struct DigestChallenge {
    nonce: String,
}

/// The fields of the response of a client.
pub(crate) struct DigestResponse<'a>(HashMap<&'a str, &'a str>);

/// The value that the server stores instead of the password. RFC 2831 §2.1.2.1 asks for ISO 8859-1 where it
/// is possible.
pub(crate) fn secret(user: &str, password: &str) -> [u8; 16] {
    let latin: Option<Vec<u8>> = password.chars().map(|letter| u8::try_from(letter).ok()).collect();
    Md5::new()
        .chain_update(format!("{user}:{REALM}:"))
        .chain_update(latin.as_deref().unwrap_or(password.as_bytes()))
        .finalize()
        .into()
}

impl<'a> DigestResponse<'a> {
    pub(crate) fn parse(text: &'a str) -> DigestResponse<'a> {
        let fields = text.split(',').take(32).filter_map(|field| field.split_once('='));
        DigestResponse(
            fields
                .map(|(name, value)| (name.trim(), value.trim().trim_matches('"')))
                .collect(),
        )
    }

    pub(crate) fn field(&self, name: &str) -> &'a str {
        self.0.get(name).copied().unwrap_or_default()
    }
}

impl DigestChallenge {
    /// Draws a nonce.
    ///
    /// # Errors
    /// If the system provides no random numbers.
    pub fn new() -> io::Result<DigestChallenge> {
        random_text().map(|nonce| DigestChallenge { nonce })
    }

    /// The first message of the server.
    pub fn text(&self) -> String {
        format!(
            "realm=\"{REALM}\",nonce=\"{}\",qop=\"auth\",charset=utf-8,algorithm=md5-sess",
            self.nonce
        )
    }

    /// Returns the last message of the server, if the client knows the secret.
    pub(crate) fn verify(&self, response: &DigestResponse<'_>, secret: &[u8; 16]) -> Option<String> {
        let (nonce, [client_nonce, uri]) = (&self.nonce, ["cnonce", "digest-uri"].map(|name| response.field(name)));
        let mut session = Md5::new()
            .chain_update(secret)
            .chain_update(format!(":{nonce}:{client_nonce}"));
        if let Some(identity) = response.0.get("authzid") {
            session.update(format!(":{identity}"));
        }
        let session = hex(&session.finalize());
        let digest = |method: &str| {
            let request = hex(&Md5::digest(format!("{method}:{uri}")));
            hex(&Md5::digest(format!(
                "{session}:{nonce}:00000001:{client_nonce}:auth:{request}"
            )))
        };
        is_same_secret(&digest("AUTHENTICATE"), response.field("response")).then(|| format!("rspauth={}", digest("")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_rfc_2831_is_accepted() {
        let challenge = DigestChallenge {
            nonce: "OA6MG9tEQGm2hh".into(),
        };
        let response = DigestResponse::parse(
            r#"cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",response=d388dad90d4bbd760a152321f2143af7"#,
        );
        let secret = Md5::digest("chris:elwood.innosoft.com:secret").into();
        assert_eq!(
            challenge.verify(&response, &secret).as_deref(),
            Some("rspauth=ea40f60335c427b5527b84dbabcdfffd")
        );
        assert_eq!(challenge.verify(&response, &[0; 16]), None);
    }
}
