//! The authorization code flow of OpenID Connect, with PKCE (OpenID Connect Core, section 3.1; RFC 7636).

mod attempt;
mod id_token;
mod ring_crypto;
mod settings;

use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::request::Builder;
use http::{Request, Response};
use orana_api::client::{ConnectionMode, HttpClient, HttpSettings, basic_authorization};
use orana_api::sso::LoginStep;
use orana_core::{Secret, Timestamp, percent};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use url::{Url, form_urlencoded};

pub use self::attempt::OidcAttempt;
use self::id_token::{Claims, ExpectedClaims, KeySet};
pub use self::settings::OidcSettings;
use self::settings::parse_secure_url;
use crate::failure::{Deadline, LoginFailure};
use crate::files::{load_tls_client, read_secret};
use crate::identity::{Identity, ProviderKind};

/// Anyone can start a login, and that must not cause a request to the provider each time.
const DISCOVERY_LIFETIME: Duration = Duration::from_secs(60);
/// The same for a failure, which an administrator may be about to fix.
const FAILED_DISCOVERY_LIFETIME: Duration = Duration::from_secs(5);
/// Longer than the [`Deadline`] of a login, which therefore decides.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Logs people in at one provider.
pub struct OidcClient {
    settings: OidcSettings,
    discovered: ArcSwapOption<CachedDiscovery>,
}

type Discovery = Result<Arc<DiscoveredProvider>, LoginFailure>;

struct CachedDiscovery {
    outcome: Discovery,
    expires_at: Instant,
}

struct DiscoveredProvider {
    http: HttpClient,
    authorization_endpoint: Url,
    token_endpoint: Url,
    jwks_uri: Url,
    userinfo_endpoint: Option<Url>,
}

/// OpenID Connect Discovery, section 3.
#[derive(Deserialize)]
struct ProviderMetadata {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
}

#[derive(Deserialize)]
struct TokenResponse {
    id_token: Secret,
    access_token: Secret,
}

/// RFC 6749, section 5.2.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ErrorResponse {
    error: String,
    error_description: String,
}

impl OidcClient {
    /// Sends no request.
    pub fn new(settings: OidcSettings) -> OidcClient {
        OidcClient {
            settings,
            discovered: ArcSwapOption::empty(),
        }
    }

    /// Whether [`OidcClient::authorization_url`] would send a request to the provider.
    pub fn needs_discovery(&self) -> bool {
        self.cached_discovery().is_none()
    }

    /// The URL at the provider to which the browser is sent.
    ///
    /// # Errors
    /// If discovery fails, after ten seconds at most.
    pub async fn authorization_url(&self, attempt: &OidcAttempt) -> Result<String, LoginFailure> {
        let provider = self.discover(Deadline::start()).await?;
        let mut url = provider.authorization_endpoint.clone();
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.settings.client_id)
            .append_pair("redirect_uri", &self.settings.redirect_url)
            .append_pair("scope", &self.settings.scope_list().join(" "))
            .append_pair("state", &attempt.state())
            .append_pair("nonce", &attempt.nonce())
            .append_pair("code_challenge", &attempt.code_challenge())
            .append_pair("code_challenge_method", "S256");
        Ok(url.into())
    }

    /// Completes a login with the [code of its callback](OidcAttempt::code_in). The provider accepts a code only once,
    /// which rules out a replay at any member.
    ///
    /// # Errors
    /// The step that failed, after ten seconds at most.
    pub async fn log_in(&self, attempt: &OidcAttempt, code: &str, now: Timestamp) -> Result<Identity, LoginFailure> {
        let deadline = Deadline::start();
        let provider = self.discover(deadline).await?;
        let tokens = self.exchange_code(&provider, deadline, attempt, code).await?;

        // Only a valid code gets this far, so the keys need no cache, and a rotation takes effect at once.
        let request = Request::get(provider.jwks_uri.as_str());
        let keys: KeySet = fetch(&provider.http, deadline, LoginStep::SigningKeys, request).await?;
        let expected = ExpectedClaims {
            issuer: &self.settings.issuer,
            client_id: &self.settings.client_id,
            nonce: &attempt.nonce(),
            now,
        };
        let claims = id_token::validate(tokens.id_token.expose(), &keys, &expected)
            .map_err(|error| LoginFailure::rejected(LoginStep::IdToken, error))?;

        let groups_claim = &self.settings.groups_claim;
        let mut name = claims.name().map(str::to_owned);
        let mut groups = claims.groups(groups_claim);
        if groups.is_none()
            && let Some(endpoint) = &provider.userinfo_endpoint
        {
            let request = Request::get(endpoint.as_str())
                .header(AUTHORIZATION, format!("Bearer {}", tokens.access_token.expose()));
            let userinfo: Claims = fetch(&provider.http, deadline, LoginStep::Userinfo, request).await?;
            // OpenID Connect Core, section 5.3.2.
            if userinfo.subject() != claims.subject() {
                let reason = "the response describes another person than the ID token";
                return Err(LoginFailure::rejected(LoginStep::Userinfo, reason));
            }
            groups = userinfo.groups(groups_claim);
            name = name.or_else(|| userinfo.name().map(str::to_owned));
        }
        let subject = format!("{}#{}", self.settings.issuer, claims.subject());
        let name = name.unwrap_or_else(|| claims.subject().to_owned());
        Ok(Identity::new(
            ProviderKind::Oidc,
            subject,
            name,
            &groups.unwrap_or_default(),
        ))
    }

    fn cached_discovery(&self) -> Option<Discovery> {
        let cached = self.discovered.load_full()?;
        (Instant::now() < cached.expires_at).then(|| cached.outcome.clone())
    }

    async fn discover(&self, deadline: Deadline) -> Discovery {
        if let Some(outcome) = self.cached_discovery() {
            return outcome;
        }
        let outcome = self.fetch_metadata(deadline).await;
        let lifetime = match outcome {
            Ok(_) => DISCOVERY_LIFETIME,
            Err(_) => FAILED_DISCOVERY_LIFETIME,
        };
        self.discovered.store(Some(Arc::new(CachedDiscovery {
            outcome: outcome.clone(),
            expires_at: Instant::now() + lifetime,
        })));
        outcome
    }

    async fn fetch_metadata(&self, deadline: Deadline) -> Discovery {
        let step = LoginStep::Discovery;
        let issuer = &self.settings.issuer;
        let needs_tls = !issuer.starts_with("http://") || self.settings.ca.is_some();
        let tls = if needs_tls {
            Some(load_tls_client(self.settings.ca.as_deref()).await?)
        } else {
            None
        };
        let http = HttpClient::new(HttpSettings {
            tls,
            // A code must not be sent twice.
            connections: ConnectionMode::OnePerRequest,
            ..HttpSettings::new(REQUEST_TIMEOUT, MAX_RESPONSE_BYTES)
        });
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let metadata: ProviderMetadata = fetch(&http, deadline, step, Request::get(url)).await?;
        if metadata.issuer != *issuer {
            let reason = format!(
                "the provider's issuer is `{}`, but `oidc-issuer` is `{issuer}`",
                metadata.issuer
            );
            return Err(LoginFailure::unavailable(step, reason));
        }
        let endpoint = |url: &str| {
            parse_secure_url(url)
                .ok_or_else(|| LoginFailure::unavailable(step, format!("the endpoint `{url}` does not use `https://`")))
        };
        Ok(Arc::new(DiscoveredProvider {
            http,
            authorization_endpoint: endpoint(&metadata.authorization_endpoint)?,
            token_endpoint: endpoint(&metadata.token_endpoint)?,
            jwks_uri: endpoint(&metadata.jwks_uri)?,
            userinfo_endpoint: metadata.userinfo_endpoint.as_deref().map(endpoint).transpose()?,
        }))
    }

    async fn exchange_code(
        &self,
        provider: &DiscoveredProvider,
        deadline: Deadline,
        attempt: &OidcAttempt,
        code: &str,
    ) -> Result<TokenResponse, LoginFailure> {
        let step = LoginStep::CodeExchange;
        let client_id = self.settings.client_id.as_str();
        let verifier = attempt.code_verifier();
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &self.settings.redirect_url),
            ("code_verifier", &verifier),
        ];
        let mut request =
            Request::post(provider.token_endpoint.as_str()).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        match &self.settings.client_secret_file {
            Some(file) => {
                // Both parts are form-encoded first (RFC 6749, section 2.3.1).
                let credentials = basic_authorization(
                    &percent::encode(client_id),
                    &percent::encode(read_secret(file)?.expose()),
                );
                request = request.header(AUTHORIZATION, credentials);
            }
            None => fields.push(("client_id", client_id)),
        }
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        decode(
            step,
            &deadline.run(step, send(&provider.http, request, form.into())).await?,
        )
    }
}

async fn fetch<T: DeserializeOwned>(
    http: &HttpClient,
    deadline: Deadline,
    step: LoginStep,
    request: Builder,
) -> Result<T, LoginFailure> {
    decode(step, &deadline.run(step, send(http, request, Bytes::new())).await?)
}

async fn send(http: &HttpClient, request: Builder, body: Bytes) -> Result<Response<Bytes>, String> {
    let request = request.header(ACCEPT, "application/json").body(body);
    let request = request.map_err(|error| format!("cannot build the request: {error}"))?;
    let url = request.uri().clone();
    let response = Box::pin(http.send(request)).await;
    response.map_err(|error| format!("no response from `{url}`: {error}"))
}

/// The errors do not quote the body, which may contain tokens.
fn decode<T: DeserializeOwned>(step: LoginStep, response: &Response<Bytes>) -> Result<T, LoginFailure> {
    let status = response.status();
    if status.is_success() {
        return serde_json::from_slice(response.body())
            .map_err(|_| LoginFailure::unavailable(step, "the response is not the JSON document of this step"));
    }
    let body: ErrorResponse = serde_json::from_slice(response.body()).unwrap_or_default();
    let reason = format!(
        "the provider responded with {status} {} {}",
        body.error, body.error_description
    );
    Err(match body.error.as_str() {
        "invalid_grant" => LoginFailure::rejected(step, reason.trim_end()),
        _ => LoginFailure::unavailable(step, reason.trim_end()),
    })
}
