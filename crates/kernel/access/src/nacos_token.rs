//! The access tokens of a Nacos server that Orana is replacing. Clients keep theirs for hours, and old ones never log in
//! again after a rejection, so each server must accept the other's.
//!
//! A token is a JWT with the claims `sub` and `exp` (Nacos' `NacosJwtParser`). Whoever has the key can be any user, so a
//! token counts only for an imported user, only in the Nacos protocol, and only with the permissions of a client.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use orana_core::Timestamp;
use orana_state::{Area, Record, RecordWrite, State};
use ring::hmac;
use serde::{Deserialize, Serialize};

use crate::account::{Account, AccountKind};

const RECORD_KEY: [&str; 1] = ["token-key"];
/// Orana tells Nacos clients that a token lasts this long.
const MIN_LIFETIME: Duration = Duration::from_hours(5);
/// How the keys start that Nacos has shipped or documented.
const PUBLISHED_KEYS: [&[u8]; 2] = [b"SecretKey0123456789", b"ThisIsMyCustomSecretKey"];
/// Java accepts a key without padding, and with bits left over.
const LENIENT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// The key with which Nacos signs its tokens. It has no `Debug`, because it is a secret.
#[derive(Clone, Serialize, Deserialize)]
pub struct NacosTokenKey {
    /// The encoded header of each token. Nacos compares it as a string.
    header: String,
    key: Vec<u8>,
    lifetime: Duration,
    /// Set when the migration is over. No token that was issued before then is valid for longer.
    pub accepted_until: Option<Timestamp>,
}

#[derive(Serialize, Deserialize)]
struct Claims {
    sub: String,
    /// Seconds since the Unix epoch.
    exp: i64,
}

impl Record for NacosTokenKey {
    const AREA: Area = Area::Migration;
    const VERSION: u8 = 1;
}

fn decode<T: serde::de::DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

/// When a token says that it expires, without any check.
pub(crate) fn claimed_expiry(token: &str) -> Option<Timestamp> {
    let claims: Claims = decode(token.split('.').nth(1)?)?;
    Some(Timestamp::from_millis(claims.exp.saturating_mul(1000)))
}

impl NacosTokenKey {
    /// The key for `secret`, as it is in the settings of Nacos. `None` unless it has signed `token`, which Nacos has just
    /// issued for `lifetime`.
    pub fn of_secret(secret: &str, token: &str, lifetime: Duration) -> Option<NacosTokenKey> {
        let (header, _) = token.split_once('.')?;
        // Some releases use a secret that is not Base64 as it is.
        // The published default ends in a character too many, which Nacos 1 ignores.
        let whole_groups = secret.get(..secret.len() / 4 * 4)?;
        let decoded = [secret, whole_groups].map(|text| LENIENT_BASE64.decode(text).ok());
        let candidates = decoded.into_iter().flatten().chain([secret.into()]);
        let mut keys = candidates.map(|key| NacosTokenKey {
            header: header.to_owned(),
            key,
            lifetime: lifetime.max(MIN_LIFETIME),
            accepted_until: None,
        });
        keys.find(|key| key.verify(token).is_some())
    }

    /// Whether anyone can look the key up.
    pub fn is_published(&self) -> bool {
        let spellings = [self.key.clone(), STANDARD.encode(&self.key).into_bytes()];
        let starts_with = |start: &&[u8]| spellings.iter().any(|key| key.starts_with(start));
        PUBLISHED_KEYS.iter().any(starts_with)
    }

    /// The key of the current or latest migration.
    pub fn read(state: &State) -> Option<NacosTokenKey> {
        Some(NacosTokenKey::load(state, &RECORD_KEY).ok()??.value)
    }

    /// The write that stores the key.
    pub fn save(&self) -> RecordWrite {
        self.put(&RECORD_KEY)
    }

    /// The write that removes the key.
    pub fn removal() -> RecordWrite {
        NacosTokenKey::delete(&RECORD_KEY)
    }

    /// The key after a migration that has ended at `now`. It issues no more tokens.
    #[must_use]
    pub fn retired(self, now: Timestamp) -> NacosTokenKey {
        NacosTokenKey {
            accepted_until: self.accepted_until.or(Some(now + self.lifetime)),
            ..self
        }
    }

    fn hmac_key(&self) -> Option<hmac::Key> {
        let header: serde_json::Value = decode(&self.header)?;
        let algorithm = match header.get("alg")?.as_str()? {
            "HS256" => hmac::HMAC_SHA256,
            "HS384" => hmac::HMAC_SHA384,
            "HS512" => hmac::HMAC_SHA512,
            _ => return None,
        };
        Some(hmac::Key::new(algorithm, &self.key))
    }

    fn verify(&self, token: &str) -> Option<Claims> {
        let (signed, signature) = token.rsplit_once('.')?;
        let claims = signed.strip_prefix(&self.header)?.strip_prefix('.')?;
        hmac::verify(
            &self.hmac_key()?,
            signed.as_bytes(),
            &URL_SAFE_NO_PAD.decode(signature).ok()?,
        )
        .ok()?;
        decode(claims)
    }

    /// `None` unless the user was imported and the migration is still running.
    pub(crate) fn issue(&self, user: &Account, now: Timestamp) -> Option<String> {
        if self.accepted_until.is_some() || !user.is_imported() {
            return None;
        }
        let claims = Claims {
            sub: user.name.clone(),
            exp: (now + self.lifetime).as_secs(),
        };
        let signed = format!(
            "{}.{}",
            self.header,
            URL_SAFE_NO_PAD.encode(serde_json::to_vec(&claims).ok()?)
        );
        let signature = hmac::sign(&self.hmac_key()?, signed.as_bytes());
        Some(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    /// The imported user whose token this is, unless it has expired.
    pub(crate) fn user_of(&self, token: &str, state: &State, now: Timestamp) -> Option<Account> {
        let claims = self.verify(token)?;
        let is_valid = now.as_secs() < claims.exp && self.accepted_until.is_none_or(|end| now < end);
        Account::read(state, AccountKind::User, &claims.sub).filter(|user| is_valid && user.is_imported())
    }
}

#[cfg(test)]
mod tests {
    use orana_state::{Command, CommandAction};

    use super::*;

    const START: Timestamp = Timestamp::from_secs(1_000_000);

    fn key_of(bytes: &[u8]) -> NacosTokenKey {
        NacosTokenKey {
            header: URL_SAFE_NO_PAD.encode(r#"{"alg":"HS256"}"#),
            key: bytes.to_vec(),
            lifetime: MIN_LIFETIME,
            accepted_until: None,
        }
    }

    fn imported(name: &str) -> Account {
        let mut user = Account::new(AccountKind::User, name);
        user.import_password("$2a$10$hash", START).unwrap();
        user
    }

    #[test]
    fn a_token_counts_only_for_an_imported_user_and_until_it_expires() {
        let mut state = State::new();
        for user in [imported("shop"), Account::new(AccountKind::User, "admin")] {
            state.apply_command(
                &Command::of_server(CommandAction::WriteRecord(user.save())),
                &mut Vec::new(),
            );
        }
        let key = key_of(&[7; 32]);
        let token = |key: &NacosTokenKey, name, at| key.issue(&imported(name), at).unwrap();
        let (end, later) = (START + MIN_LIFETIME, START + MIN_LIFETIME / 2);
        let retired = key.clone().retired(START);
        for (case, verifier, token, now, is_accepted) in [
            ("valid", &key, token(&key, "shop", START), START, true),
            ("expired", &key, token(&key, "shop", START), end, false),
            ("not imported", &key, token(&key, "admin", START), START, false),
            (
                "another key",
                &key,
                token(&key_of(&[8; 32]), "shop", START),
                START,
                false,
            ),
            (
                "issued before the end",
                &retired,
                token(&key, "shop", START),
                later,
                true,
            ),
            (
                "forged to last longer",
                &retired,
                token(&key, "shop", later),
                end,
                false,
            ),
        ] {
            assert_eq!(verifier.user_of(&token, &state, now).is_some(), is_accepted, "{case}");
        }
        assert!(retired.issue(&imported("shop"), START).is_none());
    }

    #[test]
    fn a_secret_must_have_signed_the_token_and_published_ones_are_known() {
        let default = "SecretKey012345678901234567890123456789012345678901234567890123456789";
        for (secret, is_published) in [
            (STANDARD.encode([7; 32]), false),
            (default.to_owned(), true),
            (STANDARD.encode(default), true),
        ] {
            let signer = key_of(&LENIENT_BASE64.decode(&secret[..secret.len() / 4 * 4]).unwrap());
            let token = signer.issue(&imported("nacos"), START).unwrap();
            let key = NacosTokenKey::of_secret(&secret, &token, Duration::ZERO).unwrap();
            assert_eq!(key.is_published(), is_published, "{secret}");
            assert!(NacosTokenKey::of_secret("another", &token, Duration::ZERO).is_none());
        }
    }
}
