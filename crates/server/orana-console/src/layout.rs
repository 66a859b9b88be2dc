//! Answers a request of a browser: language, theme, the frame around the page, and the security headers.

use std::sync::Arc;

use askama::Template;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use orana_access::Caller;
use orana_operations::{AdminApi, ApiError, ApiRequest, parse_form, session_cookie, set_session_cookie};
use serde_json::json;

use crate::blocks::{FieldLabel, PageBlock, PageContent};
use crate::cells::{InlineItem, plain};
use crate::request::{PageRequest, url};
use crate::words::{CHINESE, ConsoleWords, ENGLISH};
use crate::{assets, pages};

const CONTENT_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                              connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

#[derive(Template)]
#[template(path = "page.html", whitespace = "minimize")]
struct PageFrame<'a> {
    words: &'a ConsoleWords,
    page: &'a PageContent,
    assets: &'a str,
    theme: &'a str,
    /// Empty until the client has logged in.
    navigation: &'a [FieldLabel],
    section: &'a str,
    here: String,
    user: String,
    read_only: String,
    /// The revision of the data; `None` if the page cannot be loaded again.
    revision: Option<i64>,
    commands: Vec<PageBlock>,
}

/// Sends the browser to the login, and then back to `uri`.
pub fn ask_for_login(uri: &Uri) -> Response {
    Redirect::to(&url(
        "/login",
        &[("next", uri.path_and_query().map_or("/", |target| target.as_str()))],
    ))
    .into_response()
}

/// Only a path of this server is a target, so that a link cannot send a user to another site.
fn redirect(target: &str) -> Response {
    let is_local = target.starts_with('/')
        && !target.starts_with("//")
        && target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    Redirect::to(if is_local { target } else { "/" }).into_response()
}

fn header_text(head: &Parts, name: header::HeaderName) -> String {
    head.headers
        .get_all(name)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .collect::<Vec<_>>()
        .join("; ")
}

/// Answers a request for a page or for one of its files.
pub async fn serve(api: &Arc<AdminApi>, caller: Caller, head: &Parts, body: &[u8]) -> Response {
    let mut response = match assets::serve(head.uri.path(), &head.headers) {
        Some(file) => file,
        None => (
            [(header::CACHE_CONTROL, "no-store")],
            Box::pin(respond(api, caller, head, body)).await,
        )
            .into_response(),
    };
    let headers = [
        (header::CONTENT_SECURITY_POLICY, CONTENT_POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
    ];
    response
        .headers_mut()
        .extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    response
}

async fn respond(api: &Arc<AdminApi>, caller: Caller, head: &Parts, body: &[u8]) -> Result<Response, ApiError> {
    let (cookies, is_encrypted, revision) = (
        header_text(head, header::COOKIE),
        caller.origin().is_encrypted,
        api.revision(),
    );
    let query = parse_form(head.uri.query().unwrap_or_default())?;
    let preference = |name: &str| {
        query.get(name).map(plain).or_else(|| {
            cookies
                .split("; ")
                .find_map(|cookie| cookie.strip_prefix(&format!("orana-{name}=")).map(str::to_owned))
        })
    };
    let (language, theme) = (
        preference("lang").unwrap_or_else(|| header_text(head, header::ACCEPT_LANGUAGE)),
        preference("theme").unwrap_or_default(),
    );
    let ticket = json!({"ticket": session_cookie(&head.headers, is_encrypted)});
    let request = PageRequest {
        api,
        words: if language.starts_with("zh") { &CHINESE } else { &ENGLISH },
        path: head.uri.path(),
        origin: format!(
            "http{}://{}",
            if is_encrypted { "s" } else { "" },
            head.uri
                .authority()
                .map_or(header_text(head, header::HOST), ToString::to_string)
        ),
        form: parse_form(&String::from_utf8_lossy(if head.method == "POST" { body } else { &[] }))?,
        session: api
            .call("GET", "/v1/session", ApiRequest::new(caller.clone(), ticket))
            .await?,
        commands: Default::default(),
        query,
        caller,
    };
    if request.path == "/preferences"
        && matches!(request.action(), "lang=en" | "lang=zh" | "theme=light" | "theme=dark")
    {
        let cookie = format!("orana-{}; Path=/; Max-Age=31536000; SameSite=Lax", request.action());
        return Ok(([(header::SET_COOKIE, cookie)], redirect(request.value("next"))).into_response());
    }
    let page = match pages::open(&request).await {
        Err(error) if error.status == StatusCode::UNAUTHORIZED => return Ok(ask_for_login(&head.uri)),
        page => page.unwrap_or_else(|error| error_page(&request, &error)),
    };
    let mut response = match &page.redirect {
        Some(target) => redirect(target),
        None => {
            let html = render(&request, &page, &theme, revision)
                .map_err(|error| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
            (
                page.status,
                assets::compressed(&head.headers, "text/html; charset=utf-8", html),
            )
                .into_response()
        }
    };
    // A live update is no activity of the user, so it does not extend the session.
    if header_text(head, header::HeaderName::from_static("sec-fetch-dest")) != "empty" {
        set_session_cookie(
            &mut response,
            page.session.as_ref().unwrap_or(&request.session),
            is_encrypted,
        );
    }
    Ok(response)
}

fn error_page(request: &PageRequest<'_>, error: &ApiError) -> PageContent {
    let mut page = PageContent::new(request.words.problem);
    page.fail(error);
    page.actions
        .extend(crate::is_page(request.path).then(|| InlineItem::Action(request.with(&[]), request.words.retry, "")));
    page
}

fn render(request: &PageRequest<'_>, page: &PageContent, theme: &str, revision: i64) -> askama::Result<String> {
    let (words, has_role) = (request.words, request.caller.role().is_some());
    let commands = request
        .commands
        .lock()
        .map(|commands| commands.clone())
        .unwrap_or_default();
    let sections = labels!(words; now, services, applications, rules, configs, monitor, centre);
    PageFrame {
        words,
        page,
        theme,
        assets: &assets::DIRECTORY,
        navigation: if has_role { sections } else { &[] },
        section: pages::section_of(request.path).unwrap_or_default(),
        here: request.with(&[("lang", ""), ("theme", "")]),
        user: plain(&request.session["name"]),
        read_only: plain(&request.session["read_only"]),
        revision: (has_role && request.form.is_empty() && page.status.is_success()).then_some(revision),
        commands: commands
            .into_iter()
            .map(|command| PageBlock::Code(command, words.copy))
            .collect(),
    }
    .render()
}
