//! One login at an OIDC provider, from the redirect to the callback.
//!
//! The server keeps nothing in between, so the callback can reach any member, and starting a login costs no storage. The
//! browser holds one random secret in a cookie, from which `state`, `nonce` and the PKCE verifier are derived. A callback
//! is therefore useless in any other browser.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use orana_api::sso::{LoginStep, TEST_STATE_PREFIX};
use orana_core::Secret;
use ring::digest::{SHA256, digest};
use serde::Deserialize;

use crate::failure::LoginFailure;

/// A login that has been started.
pub struct OidcAttempt {
    secret: Secret,
}

/// The parameters of the callback (RFC 6749, section 4.1.2).
#[derive(Deserialize)]
struct AuthorizationResponse {
    state: Option<String>,
    code: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

fn sha256(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}

impl OidcAttempt {
    /// `secret` is random, and known only to the client that logs in. If it starts with [`TEST_STATE_PREFIX`], so does
    /// `state`.
    pub fn new(secret: Secret) -> OidcAttempt {
        OidcAttempt { secret }
    }

    /// Whether this is a login test, which must not start a session.
    pub fn is_test(&self) -> bool {
        self.secret.expose().starts_with(TEST_STATE_PREFIX)
    }

    /// The value that the provider returns with the callback. It is not secret.
    pub fn state(&self) -> String {
        let prefix = if self.is_test() { TEST_STATE_PREFIX } else { "" };
        format!("{prefix}{}", self.derive("state"))
    }

    pub(super) fn nonce(&self) -> String {
        self.derive("nonce")
    }

    pub(super) fn code_verifier(&self) -> String {
        self.derive("code verifier")
    }

    /// The method `S256` of RFC 7636.
    pub(super) fn code_challenge(&self) -> String {
        sha256(&self.code_verifier())
    }

    fn derive(&self, purpose: &str) -> String {
        sha256(&format!("{purpose}:{}", self.secret.expose()))
    }

    /// The authorization code in the query string of a callback.
    ///
    /// # Errors
    /// If the callback belongs to another login, or reports an error instead of a code.
    pub fn code_in(&self, query: &str) -> Result<String, LoginFailure> {
        let rejected = |reason: String| LoginFailure::rejected(LoginStep::Callback, reason);
        let response: AuthorizationResponse =
            serde_urlencoded::from_str(query).map_err(|error| rejected(format!("malformed callback: {error}")))?;
        // Anyone can compute the state of an empty secret, which is what a browser without the cookie has.
        if self.secret.is_empty() || response.state != Some(self.state()) {
            return Err(rejected(
                "the callback belongs to a login that has expired or was started elsewhere".to_owned(),
            ));
        }
        match (response.error, response.code) {
            (None, Some(code)) => Ok(code),
            (None, None) => Err(rejected("the callback has no code".to_owned())),
            (Some(error), _) => {
                let description = response.error_description.unwrap_or_default();
                Err(rejected(format!("the provider reports `{error}` {description}")))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_callback_of_the_same_login_yields_a_code() {
        let [own, other, empty] = ["one", "two", ""].map(|secret| OidcAttempt::new(secret.into()));
        for (attempt, query, expected) in [
            (&own, format!("code=a%2Fb&state={}", own.state()), Some("a/b")),
            (&own, format!("code=a&state={}", other.state()), None),
            (&own, "code=a".to_owned(), None),
            (&own, format!("code=a&error=access_denied&state={}", own.state()), None),
            (&empty, format!("code=a&state={}", empty.state()), None),
        ] {
            assert_eq!(attempt.code_in(&query).ok().as_deref(), expected, "{query}");
        }
    }

    #[test]
    fn the_values_in_the_redirect_do_not_include_the_verifier() {
        let attempt = OidcAttempt::new("one".into());
        let public = [attempt.state(), attempt.nonce(), attempt.code_challenge()];
        assert!(!public.contains(&attempt.code_verifier()));
        // The example of RFC 7636, appendix B.
        assert_eq!(
            sha256("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"),
            "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
        );
    }
}
