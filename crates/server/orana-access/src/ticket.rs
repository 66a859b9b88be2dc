//! The proof of a login: the cookie of the console, and the access token of Nacos clients.
//!
//! A ticket is signed with the hash of its account. So every member accepts it, a login needs no write and
//! works without a majority, and a new password ends all sessions.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use orana_state::{RecordWrite, State};
use ring::hmac;
use serde::{Deserialize, Serialize};

use crate::account::{Account, AccountKind, sha256};

/// The area with the sessions that a logout has ended. The data of a record are the time at which it may be
/// removed, in milliseconds since 1970.
pub const ENDED_SESSIONS: &str = "ended-sessions";
pub(crate) const TICKET_PREFIX: &str = "session.";
const IDLE_MS: i64 = 12 * 3_600_000;
const LIFETIME_MS: i64 = 7 * 86_400_000;

/// The content of a ticket. Times are milliseconds since 1970.
#[derive(Serialize, Deserialize)]
pub struct SessionTicket {
    kind: AccountKind,
    name: String,
    started_at: i64,
    expires_at: i64,
}

fn key(account: &Account) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, account.hash.as_bytes())
}

impl SessionTicket {
    /// Starts a session.
    pub fn new(account: &Account, now: i64) -> SessionTicket {
        SessionTicket {
            kind: account.kind,
            name: account.name.clone(),
            started_at: now,
            expires_at: now,
        }
    }

    /// The text for the client: valid for 12 hours, but not beyond 7 days after the login.
    pub fn sign(mut self, account: &Account, now: i64) -> String {
        self.expires_at = (now + IDLE_MS).min(self.started_at + LIFETIME_MS);
        let content = serde_json::to_vec(&self).unwrap_or_default();
        let signature = hmac::sign(&key(account), &content);
        format!(
            "{TICKET_PREFIX}{}.{}",
            URL_SAFE_NO_PAD.encode(content),
            URL_SAFE_NO_PAD.encode(signature)
        )
    }

    /// Returns the ticket with its account, if the text is a valid ticket at the time `now`.
    pub fn verify(text: &str, state: &State, now: i64) -> Option<(SessionTicket, Account)> {
        let (content, signature) = text.strip_prefix(TICKET_PREFIX)?.split_once('.')?;
        let (content, signature) = (
            URL_SAFE_NO_PAD.decode(content).ok()?,
            URL_SAFE_NO_PAD.decode(signature).ok()?,
        );
        let ticket: SessionTicket = serde_json::from_slice(&content).ok()?;
        let account =
            Account::read(state, ticket.kind, &ticket.name).filter(|account| account.is_current(state, now))?;
        hmac::verify(&key(&account), &content, &signature).ok()?;
        (now < ticket.expires_at && state.record(&[ENDED_SESSIONS, &ticket.id()]).is_none())
            .then_some((ticket, account))
    }

    /// The write that ends the session on all members.
    pub fn end(&self) -> RecordWrite {
        RecordWrite::new(
            &[ENDED_SESSIONS, &self.id()],
            Some((self.started_at + LIFETIME_MS).to_string().into()),
        )
    }

    fn id(&self) -> String {
        sha256(&format!("{} {}", self.name, self.started_at))
    }
}

#[cfg(test)]
mod tests {
    use orana_state::{Command, CommandAction};

    use super::*;

    #[test]
    fn a_session_ends_after_twelve_idle_hours_or_seven_days() {
        let (mut state, mut account) = (State::new(), Account::new(AccountKind::Token, "a"));
        account.draw_token().unwrap();
        state.apply_command(
            &Command::of_server(CommandAction::WriteRecord(account.save())),
            &mut Vec::new(),
        );
        let (mut text, mut now) = (SessionTicket::new(&account, 0).sign(&account, 0), 0);
        assert!(SessionTicket::verify(&text, &state, IDLE_MS).is_none());
        while let Some((ticket, _)) = SessionTicket::verify(&text, &state, now) {
            (text, now) = (ticket.sign(&account, now), now + IDLE_MS / 2);
        }
        assert_eq!(now, LIFETIME_MS);
    }
}
