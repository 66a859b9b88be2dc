//! The settings of an OIDC provider, and which URLs are safe to use.

use std::path::PathBuf;

use orana_api::sso::OIDC_CALLBACK_PATH;
use url::{Host, Url};

/// The server's registration at a provider. The `oidc-…` settings of the server describe the fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcSettings {
    /// Exactly as the provider spells it. Empty if OIDC is off.
    pub issuer: String,
    /// The CA certificates of the provider; `None` for those of the system.
    pub ca: Option<PathBuf>,
    /// The client ID.
    pub client_id: String,
    /// The file with the client secret; `None` for a public client.
    pub client_secret_file: Option<PathBuf>,
    /// The URL of the console's callback page. It is never taken from a request.
    pub redirect_url: String,
    /// Separated by spaces or commas.
    pub scopes: String,
    /// The claim that lists a person's groups.
    pub groups_claim: String,
}

impl Default for OidcSettings {
    fn default() -> OidcSettings {
        OidcSettings {
            issuer: String::new(),
            ca: None,
            client_id: String::new(),
            client_secret_file: None,
            redirect_url: String::new(),
            scopes: "openid profile email".to_owned(),
            groups_claim: "groups".to_owned(),
        }
    }
}

impl OidcSettings {
    /// Whether a provider is configured.
    pub fn is_enabled(&self) -> bool {
        !self.issuer.is_empty()
    }

    /// Checks the settings without contacting the provider.
    ///
    /// # Errors
    /// A sentence that names the setting to correct.
    pub fn validate(&self) -> Result<(), &'static str> {
        let is_callback = |url: Url| url.path().ends_with(OIDC_CALLBACK_PATH);
        if *self == OidcSettings::default() {
            Ok(())
        } else if parse_secure_url(&self.issuer).is_none() {
            Err("OIDC needs `oidc-issuer`, an `https://` URL such as `https://sso.example.com/realms/staff`")
        } else if self.client_id.is_empty() {
            Err("`oidc-issuer` needs `oidc-client-id`")
        } else if !Url::parse(&self.redirect_url).is_ok_and(is_callback) {
            Err("`oidc-issuer` needs `oidc-redirect-url`: the URL of the console, followed by `/login/oidc/callback`")
        } else if !self.scope_list().contains(&"openid") {
            Err("`oidc-scopes` must include `openid`")
        } else {
            Ok(())
        }
    }

    pub(super) fn scope_list(&self) -> Vec<&str> {
        let scopes = self.scopes.split([' ', ',']);
        scopes.filter(|scope| !scope.is_empty()).collect()
    }
}

/// Accepts `https://`, and `http://` on loopback, without credentials.
pub(super) fn parse_secure_url(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    let is_loopback = match url.host()? {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    };
    let is_secure = url.scheme() == "https" || (url.scheme() == "http" && is_loopback);
    (is_secure && url.username().is_empty() && url.password().is_none()).then_some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_on_another_host_needs_tls() {
        for (url, is_accepted) in [
            ("https://sso.example.com/realms/staff", true),
            ("http://localhost:8080", true),
            ("http://[::1]:8080", true),
            ("http://sso.example.com", false),
            ("http://localhost.example.com", false),
            ("https://user:secret@sso.example.com", false),
            ("javascript:alert(1)", false),
        ] {
            assert_eq!(parse_secure_url(url).is_some(), is_accepted, "{url}");
        }
    }
}
