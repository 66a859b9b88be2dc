//! Answers a request of a browser: reads its language, session and namespace, opens the page, and adds the security
//! headers.

use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use orana_api::Problem;
use orana_api::accounts::{GetSession, Session};
use orana_api::services::ListNamespaces;
use orana_core::{BoxFuture, NamespaceId};

use crate::context::ConsoleContext;
use crate::form::FormValues;
use crate::html::Html;
use crate::link::Link;
use crate::page::{PageResponse, status_of};
use crate::request::{ApiResult, PageRequest};
use crate::words::Language;
use crate::{assets, frame, pages};

const CONTENT_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                              connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Sends the browser to the login, and then back to `uri`.
pub fn ask_for_login(uri: &Uri) -> Response {
    let next = uri.path_and_query().map_or("/", |target| target.as_str());
    Redirect::to(&Link::new("/login").with("next", next).to_string()).into_response()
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

/// Answers a request for a page or for one of its files. The future is boxed, so that all pages are compiled in this crate.
#[inline(never)]
pub fn serve<'a>(context: ConsoleContext, head: &'a Parts, body: &'a [u8]) -> BoxFuture<'a, Response> {
    Box::pin(serve_request(context, head, body))
}

async fn serve_request(context: ConsoleContext, head: &Parts, body: &[u8]) -> Response {
    let mut response = match assets::serve(head.uri.path(), &head.headers) {
        Some(file) => file,
        None => {
            let page = Box::pin(respond(context, head, body)).await;
            let page = page.unwrap_or_else(|problem| problem_response(&problem));
            ([(header::CACHE_CONTROL, "no-store")], page).into_response()
        }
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

/// For a problem that leaves no page to show it on.
fn problem_response(problem: &Problem) -> Response {
    let content_type = [(header::CONTENT_TYPE, "application/problem+json")];
    (status_of(problem), content_type, axum::Json(problem)).into_response()
}

/// The language or the theme: from the URL, or else from its cookie.
fn preference(head: &Parts, query: &FormValues, name: &str) -> Option<String> {
    if let Some(value) = query.get(name) {
        return Some(value.to_owned());
    }
    let prefix = format!("orana-{name}=");
    let cookies = header_text(head, header::COOKIE);
    cookies
        .split("; ")
        .find_map(|cookie| cookie.strip_prefix(&prefix))
        .map(str::to_owned)
}

async fn read_request(mut context: ConsoleContext, head: &Parts, body: &[u8]) -> ApiResult<PageRequest> {
    // The API finds the session token among them.
    for cookie in head.headers.get_all(header::COOKIE) {
        context.api = context.api.with_header(header::COOKIE, cookie.clone());
    }
    let query = FormValues::parse(head.uri.query().unwrap_or_default())?;
    let form = if head.method == Method::POST {
        FormValues::read(&header_text(head, header::CONTENT_TYPE), body).await?
    } else {
        FormValues::default()
    };
    let language = preference(head, &query, "lang").unwrap_or_else(|| header_text(head, header::ACCEPT_LANGUAGE));
    let scheme = if context.is_encrypted { "https" } else { "http" };
    let host = match head.uri.authority() {
        Some(authority) => authority.to_string(),
        None => header_text(head, header::HOST),
    };
    let mut request = PageRequest {
        origin: format!("{scheme}://{host}{}", context.prefix),
        now: context.now,
        context,
        language: Language::choose(&language),
        path: head.uri.path().to_owned(),
        query,
        form,
        cookies: header_text(head, header::COOKIE),
        session: Session::default(),
        namespace: NamespaceId::public(),
        namespaces: Vec::new(),
        subject_is_read_only: false,
        calls: Default::default(),
    };
    request.session = request.call_quietly(&GetSession::default()).await?;
    if request.session.role.is_some() {
        request.namespaces = request.call_quietly(&ListNamespaces { brief: true }).await?.namespaces;
    }
    let first = request.namespaces.first().map(|namespace| namespace.id.clone());
    if let Some(id) = pages::named_namespace(&request).or(first) {
        request.namespace = id;
    }
    request.subject_is_read_only = request.check_subject_is_read_only().await;
    Ok(request)
}

async fn respond(context: ConsoleContext, head: &Parts, body: &[u8]) -> ApiResult<Response> {
    let request = read_request(context, head, body).await?;
    if request.path == "/preferences"
        && matches!(request.action(), "lang=en" | "lang=zh" | "theme=light" | "theme=dark")
    {
        let cookie = format!("orana-{}; Path=/; Max-Age=31536000; SameSite=Lax", request.action());
        return Ok(([(header::SET_COOKIE, cookie)], redirect(request.value("next"))).into_response());
    }
    let reply = match pages::open(&request).await {
        Ok(reply) => reply,
        Err(problem) if problem.status == StatusCode::UNAUTHORIZED => return Ok(ask_for_login(&head.uri)),
        Err(problem) => PageResponse::Page(frame::error_page(&request, &problem)),
    };
    let send = |html: Html| {
        let html = move_links(html.to_string(), &request.context.prefix);
        assets::compressed(&head.headers, "text/html; charset=utf-8", html)
    };
    let mut response = match reply {
        PageResponse::Page(page) => {
            let theme = preference(head, &request.query, "theme").unwrap_or_default();
            (page.status, send(frame::surround(&request, &page, &theme).await)).into_response()
        }
        PageResponse::Redirect(target) => redirect(&target),
        PageResponse::Fragment(html) => send(html),
        PageResponse::Raw(response) => response,
    };
    // A live update is no activity of the user, so it does not extend the session.
    let is_live_update = header_text(head, header::HeaderName::from_static("sec-fetch-dest")) == "empty";
    if !is_live_update && let Some(cookie) = request.calls().cookie.take() {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    let own_cookie = request.calls().own_cookie.take();
    if let Some(cookie) = own_cookie.and_then(|cookie| HeaderValue::try_from(cookie).ok()) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    Ok(response)
}

/// Puts the prefix before each path of this server, so that no page needs to know it. Texts cannot contain such an
/// attribute, because the templates escape quotation marks.
fn move_links(html: String, prefix: &str) -> String {
    if prefix.is_empty() {
        return html;
    }
    ["href", "action", "src"].into_iter().fold(html, |html, attribute| {
        html.replace(&format!("{attribute}=\"/"), &format!("{attribute}=\"{prefix}/"))
    })
}
