//! The two HTTP responses that a gRPC client needs: the login and the server state with the version.

use std::fmt;
use std::time::Duration;

use serde::Deserialize;

use super::response::truncate;
use crate::lenient_json::{integer, text};

/// Lifetime of a token if the server does not send one.
const DEFAULT_TOKEN_TTL: Duration = Duration::from_secs(18_000);

/// Maximum length of an accepted token.
const MAX_TOKEN_BYTES: usize = 16 * 1024;

/// An access token and its lifetime.
#[derive(Clone, PartialEq, Eq)]
pub struct LoginToken {
    /// The token, which is sent with every request.
    pub token: String,
    /// Lifetime of the token.
    pub ttl: Duration,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct LoginBody {
    #[serde(deserialize_with = "text")]
    access_token: String,
    #[serde(deserialize_with = "integer")]
    token_ttl: i64,
}

impl LoginToken {
    /// Decodes the response to a login.
    ///
    /// # Errors
    /// The response has no valid token. The message omits the response, which could include a secret.
    pub fn read(body: &[u8]) -> Result<LoginToken, String> {
        let body: LoginBody =
            serde_json::from_slice(body).map_err(|_| "the login response is not valid JSON".to_owned())?;
        if body.access_token.is_empty() || body.access_token.len() > MAX_TOKEN_BYTES {
            return Err("the login response has no valid token".into());
        }
        Ok(LoginToken {
            token: body.access_token,
            ttl: match u64::try_from(body.token_ttl) {
                Ok(0) | Err(_) => DEFAULT_TOKEN_TTL,
                Ok(seconds) => Duration::from_secs(seconds),
            },
        })
    }
}

/// Omits the token.
impl fmt::Debug for LoginToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("ttl", &self.ttl).finish_non_exhaustive()
    }
}

/// The version in the response to `/v1/console/server/state`.
pub fn server_version(body: &[u8]) -> Option<String> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct ServerStateBody {
        #[serde(deserialize_with = "text")]
        version: String,
    }
    let state: ServerStateBody = serde_json::from_slice(body).ok()?;
    (!state.version.is_empty()).then(|| truncate(&state.version, 32))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_response_contains_a_token_and_its_lifetime() {
        let login = LoginToken::read(br#"{"accessToken":"secret","tokenTtl":60,"globalAdmin":true}"#).unwrap();
        assert_eq!((login.token.as_str(), login.ttl), ("secret", Duration::from_secs(60)));
        assert!(!format!("{login:?}").contains("secret"));
        assert_eq!(
            LoginToken::read(br#"{"accessToken":"t"}"#).unwrap().ttl,
            DEFAULT_TOKEN_TTL
        );
        for nothing in ["<html>", "{}", "{\"accessToken\":null}", "[]"] {
            assert!(LoginToken::read(nothing.as_bytes()).is_err(), "{nothing}");
        }
    }

    #[test]
    fn the_server_state_contains_the_version() {
        let state = br#"{"standalone_mode":"standalone","function_mode":null,"version":"1.4.2"}"#;
        assert_eq!(server_version(state).as_deref(), Some("1.4.2"));
        assert_eq!(server_version(b"<html>"), None);
        assert_eq!(server_version(b"{}"), None);
    }
}
