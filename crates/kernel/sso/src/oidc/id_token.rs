//! Validates an ID token (OpenID Connect Core, section 3.1.3.7) and reads its claims. Sends no requests.

use std::time::Duration;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{DecodingKey, Header, Validation};
use orana_core::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::ring_crypto::{self, ALGORITHMS};

/// How much the clocks of the provider and the cluster may differ.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

/// The document at `jwks_uri`. Each key is decoded separately, so that one of an unknown kind does no harm.
#[derive(Deserialize)]
pub(super) struct KeySet {
    keys: Vec<Value>,
}

/// What the ID token of a login must say.
pub(super) struct ExpectedClaims<'a> {
    pub(super) issuer: &'a str,
    pub(super) client_id: &'a str,
    pub(super) nonce: &'a str,
    pub(super) now: Timestamp,
}

/// Why an ID token is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum InvalidToken {
    #[error("the ID token is malformed: {0}")]
    Malformed(String),
    #[error("the ID token is not signed with RS256, PS256 or ES256")]
    Algorithm,
    #[error("the provider does not publish the key that signed the ID token")]
    UnknownKey,
    #[error("the signature of the ID token is wrong")]
    Signature,
    #[error("the issuer of the ID token differs from `oidc-issuer`")]
    Issuer,
    #[error("the audience of the ID token is not `oidc-client-id`")]
    Audience,
    #[error("the ID token has expired or is not valid yet; check the clocks of the provider and the server")]
    Lifetime,
    #[error("the nonce of the ID token belongs to another login")]
    Nonce,
}

/// The claims of an ID token or a userinfo response. Providers disagree on the types of many claims, so only the ones
/// that are needed are interpreted.
#[derive(Debug, Deserialize)]
pub(super) struct Claims(Value);

impl KeySet {
    fn candidates(&self, header: &Header) -> Vec<DecodingKey> {
        let keys = self.keys.iter().filter_map(|key| Jwk::deserialize(key).ok());
        keys.filter(|key| header.kid.is_none() || key.common.key_id == header.kid)
            .filter(|key| matches!(key.common.public_key_use, None | Some(PublicKeyUse::Signature)))
            .filter_map(|key| DecodingKey::from_jwk(&key).ok())
            .filter(|key| key.family() == header.alg.family())
            .collect()
    }
}

/// Returns the claims of a valid token. They include a `sub` that is not empty.
pub(super) fn validate(token: &str, keys: &KeySet, expected: &ExpectedClaims<'_>) -> Result<Claims, InvalidToken> {
    ring_crypto::install();
    let header = jsonwebtoken::decode_header(token).map_err(explain)?;
    if !ALGORITHMS.contains(&header.alg) {
        return Err(InvalidToken::Algorithm);
    }
    let mut validation = Validation::new(header.alg);
    validation.set_issuer(&[expected.issuer]);
    validation.set_audience(&[expected.client_id]);
    validation.set_required_spec_claims(&["iss", "aud", "sub"]);
    // The library would read the system clock instead of the time of the cluster.
    validation.validate_exp = false;

    let mut failure = InvalidToken::UnknownKey;
    for key in keys.candidates(&header) {
        match jsonwebtoken::decode::<Claims>(token, &key, &validation).map_err(explain) {
            Ok(decoded) => return decoded.claims.check(expected).map(|()| decoded.claims),
            Err(InvalidToken::Signature) => failure = InvalidToken::Signature,
            Err(other) => return Err(other),
        }
    }
    Err(failure)
}

fn explain(error: jsonwebtoken::errors::Error) -> InvalidToken {
    match error.kind() {
        ErrorKind::InvalidSignature => InvalidToken::Signature,
        ErrorKind::InvalidIssuer => InvalidToken::Issuer,
        ErrorKind::InvalidAudience => InvalidToken::Audience,
        _ => InvalidToken::Malformed(error.to_string()),
    }
}

impl Claims {
    /// The rules that OpenID Connect adds to those of a JWT, and the lifetime.
    fn check(&self, expected: &ExpectedClaims<'_>) -> Result<(), InvalidToken> {
        let time = |claim| Some(Timestamp::from_millis((self.0.get(claim)?.as_f64()? * 1000.0) as i64));
        let has_expired = time("exp").is_none_or(|end| end <= expected.now - CLOCK_TOLERANCE);
        let is_early = time("nbf").is_some_and(|start| start > expected.now + CLOCK_TOLERANCE);
        let audiences = self.0.get("aud").and_then(Value::as_array).map_or(1, Vec::len);
        let is_for_this_client = match self.text("azp") {
            Some(party) => party == expected.client_id,
            None => audiences == 1,
        };
        if !is_for_this_client {
            Err(InvalidToken::Audience)
        } else if has_expired || is_early {
            Err(InvalidToken::Lifetime)
        } else if self.text("nonce") != Some(expected.nonce) {
            Err(InvalidToken::Nonce)
        } else if self.subject().is_empty() {
            Err(InvalidToken::Malformed("it has no subject".to_owned()))
        } else {
            Ok(())
        }
    }

    fn text(&self, claim: &str) -> Option<&str> {
        self.0.get(claim)?.as_str().filter(|text| !text.is_empty())
    }

    pub(super) fn subject(&self) -> &str {
        self.text("sub").unwrap_or_default()
    }

    pub(super) fn name(&self) -> Option<&str> {
        self.text("preferred_username").or_else(|| self.text("email"))
    }

    /// The groups in a claim, or `None` if it is absent. Dots lead into nested objects, unless a claim has the whole name.
    pub(super) fn groups(&self, claim: &str) -> Option<Vec<String>> {
        let nested = || claim.split('.').try_fold(&self.0, |object, name| object.get(name));
        match self.0.get(claim).or_else(nested)? {
            Value::String(group) => Some(vec![group.clone()]),
            Value::Array(groups) => Some(groups.iter().filter_map(Value::as_str).map(str::to_owned).collect()),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
    use serde_json::json;

    use super::*;

    const EXPECTED: ExpectedClaims<'static> = ExpectedClaims {
        issuer: "https://idp",
        client_id: "orana",
        nonce: "n",
        now: Timestamp::from_secs(1_000),
    };

    fn new_key() -> EcdsaKeyPair {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).unwrap()
    }

    fn publish(key: &EcdsaKeyPair) -> KeySet {
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        let (x, y) = (URL_SAFE_NO_PAD.encode(x), URL_SAFE_NO_PAD.encode(y));
        let own = json!({"kty": "EC", "crv": "P-256", "kid": "k", "x": x, "y": y});
        KeySet {
            keys: vec![json!({"kty": "future"}), own],
        }
    }

    /// A valid token, but for `changes`. `null` removes a claim.
    fn sign(key: &EcdsaKeyPair, header: &Value, changes: &Value) -> String {
        let mut claims = json!({"iss": "https://idp", "aud": "orana", "sub": "1", "nonce": "n", "exp": 1_300});
        let fields = claims.as_object_mut().unwrap();
        fields.extend(changes.as_object().unwrap().clone());
        fields.retain(|_, value| !value.is_null());
        let message = [header, &claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let message = message.join(".");
        let signature = key.sign(&SystemRandom::new(), message.as_bytes()).unwrap();
        format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    fn outcome(token: &str, keys: &KeySet) -> Result<(), InvalidToken> {
        validate(token, keys, &EXPECTED).map(drop).map_err(|error| match error {
            InvalidToken::Malformed(_) => malformed(),
            other => other,
        })
    }

    fn malformed() -> InvalidToken {
        InvalidToken::Malformed(String::new())
    }

    #[test]
    fn a_token_must_be_for_this_issuer_client_login_and_time() {
        let key = new_key();
        for (changes, expected) in [
            (json!({}), Ok(())),
            (json!({"updated_at": "2026-01-01T00:00:00Z"}), Ok(())),
            (json!({"aud": ["project", "orana"], "azp": "orana"}), Ok(())),
            (json!({"exp": 950}), Ok(())),
            (json!({"iss": "https://idp/"}), Err(InvalidToken::Issuer)),
            (json!({"iss": null}), Err(malformed())),
            (json!({"aud": "other"}), Err(InvalidToken::Audience)),
            (json!({"aud": null}), Err(malformed())),
            (json!({"aud": ["other", "orana"]}), Err(InvalidToken::Audience)),
            (json!({"azp": "other"}), Err(InvalidToken::Audience)),
            (json!({"exp": 900}), Err(InvalidToken::Lifetime)),
            (json!({"exp": null}), Err(InvalidToken::Lifetime)),
            (json!({"nbf": 1_100}), Err(InvalidToken::Lifetime)),
            (json!({"nonce": "earlier"}), Err(InvalidToken::Nonce)),
            (json!({"nonce": null}), Err(InvalidToken::Nonce)),
            (json!({"sub": ""}), Err(malformed())),
        ] {
            let token = sign(&key, &json!({"alg": "ES256", "kid": "k"}), &changes);
            assert_eq!(outcome(&token, &publish(&key)), expected, "{changes}");
        }
    }

    #[test]
    fn a_token_must_be_signed_with_a_published_key() {
        let (key, stranger) = (new_key(), new_key());
        for (signer, header, expected) in [
            (&key, json!({"alg": "ES256"}), Ok(())),
            (
                &stranger,
                json!({"alg": "ES256", "kid": "k"}),
                Err(InvalidToken::Signature),
            ),
            (
                &key,
                json!({"alg": "ES256", "kid": "old"}),
                Err(InvalidToken::UnknownKey),
            ),
            (&key, json!({"alg": "RS256", "kid": "k"}), Err(InvalidToken::UnknownKey)),
            (&key, json!({"alg": "HS256", "kid": "k"}), Err(InvalidToken::Algorithm)),
            (&key, json!({"alg": "none"}), Err(malformed())),
        ] {
            let token = sign(signer, &header, &json!({}));
            assert_eq!(outcome(&token, &publish(&key)), expected, "{header}");
        }
    }

    #[test]
    fn groups_are_read_from_plain_and_nested_claims() {
        let claims = Claims(json!({"one": "a", "realm": {"roles": ["b", 1]}, "https://x.example/groups": ["c"]}));
        for (claim, expected) in [
            ("one", Some("a")),
            ("realm.roles", Some("b")),
            ("https://x.example/groups", Some("c")),
            ("realm", None),
            ("absent", None),
        ] {
            let groups = claims.groups(claim).map(|groups| groups.join(","));
            assert_eq!(groups.as_deref(), expected, "{claim}");
        }
    }
}
