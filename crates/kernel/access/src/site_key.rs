//! The key with which another site reads the offer of this one.
//!
//! A follower must keep its credentials in its state, and so in its backups. It therefore keeps no token, but a
//! signature that it makes with the [`SessionKey`] of the token. The signature does not lead back to the token, ends
//! with it, and is valid only for the paths that sites use. This site has only the public half of the key.

use std::io;
use std::sync::Arc;

use orana_member::wall_time;

use crate::account::{Account, TOKEN_PREFIX};
use crate::caller::{AccessDenied, Caller, ClientOrigin};
use crate::control::AccessControl;
use crate::session_token::{SessionKey, is_signature};

/// The beginning of each key.
pub const SITE_KEY_PREFIX: &str = "site.";
/// No session token signs this text.
const SIGNED_TEXT: &str = "offer for another site";

/// The key that a follower keeps instead of a token of the other site.
///
/// # Errors
/// If the text is no token.
pub fn site_key_of_token(token: &str) -> io::Result<String> {
    let parts = token.strip_prefix(TOKEN_PREFIX).and_then(|rest| rest.rsplit_once('_'));
    let Some((name, _)) = parts.filter(|_| token.bytes().all(|byte| byte.is_ascii_graphic())) else {
        return Err(io::Error::other(format!(
            "expected a token of the other site, which starts with `{TOKEN_PREFIX}`"
        )));
    };
    let signature = SessionKey::of_token(token)?.sign(SIGNED_TEXT);
    Ok(format!("{SITE_KEY_PREFIX}{name}.{signature}"))
}

impl AccessControl {
    /// Checks the key of a link. The caller has the scopes of the token, and at most the role `reader`. Only a
    /// rejection is audited, because a follower asks without a pause.
    ///
    /// # Errors
    /// If the key belongs to no valid token, or has come without TLS.
    pub fn authenticate_site(self: &Arc<Self>, origin: ClientOrigin, key: &str) -> Result<Caller, AccessDenied> {
        if !self.policy.accepts_secrets(origin) {
            return Err(self.reject_login(origin, "", AccessDenied::PlainText(origin.protocol)));
        }
        let token = self.token_of_site_key(key);
        let token = token.ok_or_else(|| self.reject_login(origin, "", AccessDenied::WrongCredentials))?;
        Ok(Caller::limited_to(self.clone(), origin, token, crate::Role::Reader))
    }

    fn token_of_site_key(&self, key: &str) -> Option<Account> {
        let (name, signature) = key.strip_prefix(SITE_KEY_PREFIX)?.rsplit_once('.')?;
        let stored = self.service_account(name)?;
        let account = stored.logged_in_with(wall_time(), |token| is_signature(token, SIGNED_TEXT, signature))?;
        self.note_token_use(&account);
        Some(account)
    }
}
