//! The two pages of a login with OpenID Connect: the redirect to the provider, and its callback. A short-lived cookie
//! carries the login from one to the other, so that different members can serve them.

use askama::Template;
use axum::http::header;
use axum::response::{IntoResponse, Redirect};
use orana_api::sso::{FinishOidcLogin, StartOidcLogin, TEST_STATE_PREFIX};
use orana_core::percent;

use super::login::show_form;
use crate::page::{Page, PageResponse, PageResult};
use crate::request::PageRequest;

/// The time that a person has for the provider's pages.
const LOGIN_SECONDS: u32 = 600;
/// Browsers drop a cookie of more than 4 KiB.
const MAX_TARGET_BYTES: usize = 2_000;

#[derive(Template)]
#[template(path = "accounts/login_test.html")]
struct LoginTestTemplate<'a> {
    request: &'a PageRequest,
}

/// A link opens this page, because the content security policy keeps a form from leading to another site.
pub(crate) async fn start(request: &PageRequest) -> PageResult {
    let started = match request.call_quietly(&StartOidcLogin {}).await {
        Ok(started) => started,
        Err(problem) => return show_form(request, request.value("next"), Some(&problem)),
    };
    let target = percent::encode(request.value("next"));
    let target = if target.len() <= MAX_TARGET_BYTES { &*target } else { "" };
    let cookie = set_cookie(
        request,
        &format!("{}.{target}", started.login_secret.expose()),
        LOGIN_SECONDS,
    );
    let redirect = Redirect::to(&started.authorization_url);
    Ok(PageResponse::Raw(
        ([(header::SET_COOKIE, cookie)], redirect).into_response(),
    ))
}

pub(crate) async fn finish(request: &PageRequest) -> PageResult {
    if request.value("state").starts_with(TEST_STATE_PREFIX) {
        return Page::new(request.say("login-test-title"), &LoginTestTemplate { request }).show();
    }
    let cookie = request.cookie(cookie_name(request)).unwrap_or_default();
    let (login_secret, target) = cookie.split_once('.').unwrap_or_default();
    let target = percent::decode(target).unwrap_or_default();
    let parameters = request.query.0.iter();
    let parameters = parameters.map(|(name, value)| format!("{}={}", percent::encode(name), percent::encode(value)));
    let login = FinishOidcLogin {
        login_secret: login_secret.into(),
        callback: parameters.collect::<Vec<_>>().join("&").into(),
    };
    match request.call_quietly(&login).await {
        Ok(_) => {
            request.calls().own_cookie = Some(set_cookie(request, "", 0));
            PageResponse::redirect(target)
        }
        Err(problem) => show_form(request, &target, Some(&problem)),
    }
}

/// With the prefix `__Host-`, a neighboring subdomain cannot plant a login of its own.
fn cookie_name(request: &PageRequest) -> &'static str {
    if request.context.is_encrypted {
        "__Host-orana-login"
    } else {
        "orana-login"
    }
}

/// `SameSite=Lax`, because the callback is a navigation from the provider's site.
fn set_cookie(request: &PageRequest, value: &str, seconds: u32) -> String {
    let secure = if request.context.is_encrypted { "; Secure" } else { "" };
    let name = cookie_name(request);
    format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}")
}
