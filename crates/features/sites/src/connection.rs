//! Asks another site for a page of its offer, and checks that the answer is of the expected site.

use std::time::Duration;

use http::header::AUTHORIZATION;
use http::{HeaderValue, StatusCode};
use orana_api::client::{ApiClient, ClientError, ClientFailure, HttpError, HttpSettings};
use orana_api::site_offer::{MAX_OFFER_BYTES, OfferPage, ReadOffer};
use orana_api::sites::{LinkState, is_site_name};
use orana_catalog::LinkRecord;
use orana_tls::{TlsClient, TlsClientFiles};
use orana_transport::shorten;

/// Time for a page, beyond the time for which the other site may wait.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_CURSOR_BYTES: usize = 256;

/// Why a link does not follow.
#[derive(Clone, Debug)]
pub(crate) struct LinkFailure {
    pub(crate) state: LinkState,
    pub(crate) reason: String,
    /// Whether the request got no answer at all.
    is_silence: bool,
}

/// The clients for the addresses of one other site.
pub(crate) struct SiteConnection {
    own_site: String,
    site: String,
    /// Each with its address.
    clients: Vec<(String, ApiClient)>,
    request: ReadOffer,
}

/// A text that may quote the other site, as one short line.
pub fn printable(text: &impl ToString) -> String {
    shorten(text).replace(char::is_control, " ")
}

impl LinkFailure {
    pub(crate) fn new(state: LinkState, reason: impl ToString) -> LinkFailure {
        let reason = printable(&reason);
        LinkFailure {
            state,
            reason,
            is_silence: false,
        }
    }

    pub(crate) fn rejected(reason: impl ToString) -> LinkFailure {
        LinkFailure::new(LinkState::Rejected, reason)
    }

    /// This site cannot write the copies.
    pub(crate) fn local(error: impl ToString) -> LinkFailure {
        let reason = format!("this site cannot write the copies: {}", error.to_string());
        LinkFailure::new(LinkState::Connecting, reason)
    }

    /// The failure that tells the operator more. A member that answers knows why its site cannot.
    pub(crate) fn or_earlier(self, earlier: Option<LinkFailure>) -> LinkFailure {
        match earlier {
            Some(earlier) if self.is_silence && !earlier.is_silence => earlier,
            _ => self,
        }
    }

    fn of_request(url: &str, error: &ClientError) -> LinkFailure {
        let rejected = |reason: String| LinkFailure::rejected(format!("`{url}` {reason}"));
        let silent = |reason: String| LinkFailure::new(LinkState::NoResponse, format!("`{url}` {reason}"));
        match &error.failure {
            ClientFailure::Http(HttpError::TooLong(limit)) => {
                rejected(format!("sends a response of more than {limit} bytes"))
            }
            ClientFailure::Http(HttpError::NotConnected(cause)) if cause.kind.is_about_server_certificate() => {
                rejected(format!(
                    "has a certificate that this site does not accept ({cause}); check `--ca` and `--url`"
                ))
            }
            ClientFailure::Http(cause) => LinkFailure {
                is_silence: true,
                ..silent(format!("is not responding: {cause}"))
            },
            ClientFailure::Undecodable(cause) => rejected(format!("sends something that is not an offer: {cause}")),
            ClientFailure::Rejected(rejection) => match rejection.status {
                StatusCode::UNAUTHORIZED => rejected(
                    "rejects the token: it is missing, wrong, revoked or expired; create one with the role `reader` \
                     there, and add the site again"
                        .to_owned(),
                ),
                StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => {
                    rejected("has no offer; it must be the HTTP port of a server of this version or later".to_owned())
                }
                status if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
                    silent(format!("cannot respond now: {}", rejection.detail()))
                }
                _ => rejected(format!("rejects the request: {}", rejection.detail())),
            },
        }
    }
}

impl SiteConnection {
    /// Opens no connection yet. The error says which setting of the link cannot be used.
    pub(crate) fn new(own_site: &str, link: &LinkRecord) -> Result<SiteConnection, String> {
        let tls = match &link.ca {
            Some(pem) => Some(TlsClient::with_ca_certificates(pem)),
            None if link.urls.iter().any(|url| url.starts_with("https:")) => {
                Some(TlsClient::load(&TlsClientFiles::default()))
            }
            None => None,
        };
        let settings = HttpSettings {
            tls: tls
                .transpose()
                .map_err(|error| format!("cannot use the CA of the link: {error}"))?,
            ..HttpSettings::new(RESPONSE_TIMEOUT, MAX_OFFER_BYTES)
        };
        let mut clients = Vec::new();
        for url in &link.urls {
            let mut client = ApiClient::new(url, settings.clone());
            if let Some(key) = &link.key {
                let mut bearer = HeaderValue::try_from(format!("Bearer {key}")).map_err(|error| error.to_string())?;
                bearer.set_sensitive(true);
                client = client.with_header(AUTHORIZATION, bearer);
            }
            clients.push((url.clone(), client));
        }
        if clients.is_empty() {
            return Err("the link has no address".to_owned());
        }
        Ok(SiteConnection {
            own_site: own_site.to_owned(),
            site: link.name.clone(),
            clients,
            request: ReadOffer {
                namespaces: link.namespaces.clone(),
                services: link.services.clone(),
                ..ReadOffer::default()
            },
        })
    }

    /// The client of an address. The numbers wrap around.
    pub(crate) fn client(&self, address: usize) -> &ApiClient {
        &self.clients[address % self.clients.len()].1
    }

    /// Asks one address for the page after `cursor`.
    pub(crate) async fn read(
        &self,
        address: usize,
        cursor: Option<String>,
        wait: Duration,
    ) -> Result<OfferPage, LinkFailure> {
        let (url, client) = &self.clients[address % self.clients.len()];
        let request = ReadOffer {
            cursor,
            wait_ms: wait.as_millis() as u64,
            ..self.request.clone()
        };
        let client = client.clone().with_timeout(wait + RESPONSE_TIMEOUT);
        let page = client.send(&request).await;
        let page = page.map_err(|error| LinkFailure::of_request(url, &error))?;
        let has_usable_cursor = match &page.cursor {
            Some(cursor) => cursor.len() <= MAX_CURSOR_BYTES,
            None => request.cursor.is_some(),
        };
        let defect = if page.site == self.own_site {
            format!(
                "calls itself `{}`, which is the name of this site; each site needs its own",
                page.site
            )
        } else if !is_site_name(&page.site) {
            "sends no valid name of a site".to_owned()
        } else if page.site != self.site {
            format!("is the site `{}`, and not `{}`", page.site, self.site)
        } else if !has_usable_cursor {
            "sends no valid cursor".to_owned()
        } else {
            return Ok(page);
        };
        Err(LinkFailure::rejected(format!("`{url}` {defect}")))
    }

    /// Tries an address. No member knows the empty cursor, so the answer has no instances.
    pub(crate) async fn probe(&self, address: usize) -> Result<OfferPage, LinkFailure> {
        self.read(address, Some(String::new()), Duration::ZERO).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_tells_more_than_a_silence() {
        let response = || LinkFailure::new(LinkState::NoResponse, "quorum lost");
        let silence = || LinkFailure {
            is_silence: true,
            ..LinkFailure::new(LinkState::NoResponse, "connection refused")
        };
        assert_eq!(silence().or_earlier(Some(response())).reason, "quorum lost");
        assert_eq!(response().or_earlier(Some(silence())).reason, "quorum lost");
        assert_eq!(silence().or_earlier(None).reason, "connection refused");
    }
}
