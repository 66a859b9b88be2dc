//! The login over HTTP, and the access token, which is renewed before it expires.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use http::Method;
use orana_wire::nacos::LoginToken;
use parking_lot::RwLock;
use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::error::NacosRequestError;
use super::form_request;
use super::settings::NacosSettings;
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;
use orana_api::client::excerpt;

/// The login paths of 1.x and 2.x, of newer 2.x, and of 3.x.
const LOGIN_PATHS: [&str; 3] = ["v1/auth/login", "v1/auth/users/login", "v3/auth/user/login"];

/// The maximum and minimum time before the expiry at which the token is renewed.
const RENEWAL_MARGIN: (Duration, Duration) = (Duration::from_secs(600), Duration::from_secs(2));

/// A server can name a lifetime that no clock can add.
const MAX_RENEWAL_DELAY: Duration = Duration::from_hours(24 * 365);

/// The delay after a failed renewal.
pub(super) const RENEWAL_RETRY_DELAY: Duration = Duration::from_secs(5);

/// A shared access token. It can change during use.
#[derive(Clone, Default)]
pub(crate) struct AccessToken {
    issued: Arc<RwLock<Option<IssuedToken>>>,
    /// For a token from an earlier connection. It is set when this server has accepted the token, or has replaced it.
    confirmation: Option<Arc<OnceCell<()>>>,
}

#[derive(Clone)]
struct IssuedToken {
    text: Arc<str>,
    renew_at: Instant,
}

impl AccessToken {
    /// The token for the next connection. A login costs Nacos a slow hash, so clients that reconnect together would overload
    /// it, lose their connections again, and never recover.
    pub(super) fn carry_over(&self) -> AccessToken {
        let issued = self.issued.read().clone();
        AccessToken {
            confirmation: issued.is_some().then(Arc::default),
            issued: Arc::new(RwLock::new(issued)),
        }
    }

    /// The time until the next login; `None` without a token.
    pub(super) fn renewal(&self) -> Option<Duration> {
        let renew_at = self.issued.read().as_ref()?.renew_at;
        Some(renew_at.saturating_duration_since(Instant::now()))
    }

    /// Whether the server may reject the token only because another one has issued it, or it has restarted.
    pub(super) fn is_unconfirmed(&self) -> bool {
        self.confirmation.as_ref().is_some_and(|cell| !cell.initialized())
    }

    pub(super) fn confirm(&self) {
        if let Some(cell) = &self.confirmation {
            // An error means that it is confirmed, or about to be.
            let _ = cell.set(());
        }
    }

    /// Logs in if the token is unconfirmed. Concurrent requests share one login.
    pub(super) async fn replace_unconfirmed(
        &self,
        settings: &NacosSettings,
        server: &ServerAddress,
    ) -> Result<(), NacosRequestError> {
        let Some(cell) = &self.confirmation else { return Ok(()) };
        let login = cell.get_or_try_init(|| async { self.login(settings, server).await.map(drop) });
        if let Err(SessionError::Rejected(why) | SessionError::Unreachable(why)) = login.await {
            // The next connection starts with a login, and reports its failure.
            self.issued.write().take();
            return Err(NacosRequestError::Lost(why));
        }
        Ok(())
    }

    /// The headers for a gRPC request.
    pub(super) fn headers(&self) -> HashMap<String, String> {
        let token = self.issued.read().clone();
        token
            .map(|token| HashMap::from([("accessToken".to_owned(), token.text.to_string())]))
            .unwrap_or_default()
    }

    /// The token as text; empty if there is none.
    pub(super) fn text(&self) -> String {
        self.issued
            .read()
            .as_ref()
            .map(|token| token.text.to_string())
            .unwrap_or_default()
    }

    /// Logs in at a server. Returns the time until the next login; `None` if none is necessary.
    pub(super) async fn login(
        &self,
        settings: &NacosSettings,
        server: &ServerAddress,
    ) -> Result<Option<Duration>, SessionError> {
        let Some((user, password)) = &settings.credentials else {
            return Ok(None);
        };
        let fields = [("username", &**user), ("password", &**password)];
        let mut unknown = String::new();
        for path in LOGIN_PATHS {
            let response = form_request::send(settings, server, Method::POST, path, &fields)
                .await
                .map_err(|why| SessionError::Unreachable(format!("login over HTTP failed at {server}: {why}")))?;
            match response.status().as_u16() {
                200 => {
                    let login = LoginToken::read(response.body()).map_err(SessionError::Unreachable)?;
                    let delay = renewal_delay(login.ttl).min(MAX_RENEWAL_DELAY);
                    self.issued.write().replace(IssuedToken {
                        text: login.token.into(),
                        renew_at: Instant::now() + delay,
                    });
                    return Ok(Some(delay));
                }
                // Another version of Nacos has another path.
                404 | 405 | 410 | 501 => unknown = format!("{server} has no login path {path}"),
                429 | 502..=504 => {
                    return Err(SessionError::Unreachable(format!(
                        "{server}: {}",
                        excerpt(response.body())
                    )));
                }
                status => {
                    let text = excerpt(response.body());
                    return Err(SessionError::Rejected(format!(
                        "login of user `{user}` rejected: {text} (status {status})"
                    )));
                }
            }
        }
        Err(SessionError::Unreachable(unknown))
    }
}

/// The delay after which a token with the lifetime `ttl` is renewed.
fn renewal_delay(ttl: Duration) -> Duration {
    let ahead = (ttl / 10).clamp(RENEWAL_MARGIN.1, RENEWAL_MARGIN.0);
    ttl.saturating_sub(ahead).max(RENEWAL_MARGIN.1)
}

/// Omits the token.
impl fmt::Debug for AccessToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Token").field(&self.issued.read().is_some()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_renewed_before_its_end_and_never_without_a_pause() {
        for (ttl, after) in [(18_000, 17_400), (60, 54), (10, 8), (3, 2), (1, 2), (0, 2)] {
            assert_eq!(
                renewal_delay(Duration::from_secs(ttl)),
                Duration::from_secs(after),
                "{ttl}"
            );
        }
    }

    #[test]
    fn a_token_is_a_header_and_is_not_shown() {
        let token = AccessToken::default();
        assert!(token.headers().is_empty());
        token.issued.write().replace(IssuedToken {
            text: "secret".into(),
            renew_at: Instant::now(),
        });
        assert_eq!(token.headers().get("accessToken").map(String::as_str), Some("secret"));
        assert!(!format!("{token:?}").contains("secret"));
    }
}
