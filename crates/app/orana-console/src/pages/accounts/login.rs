//! Login, logout, and the creation of the first administrator. The API sets and removes the cookie.

use askama::Template;
use orana_api::Problem;
use orana_api::accounts::{LogIn, LogOut, SetUp};

use crate::assets;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult};
use crate::request::{ApiResult, PageRequest};

#[derive(Template)]
#[template(path = "accounts/login.html")]
struct LoginTemplate<'a> {
    request: &'a PageRequest,
    assets: &'a str,
    is_setup: bool,
    /// The page to open after the login.
    next: &'a str,
    problem: Option<&'a Problem>,
}

pub(crate) async fn show(request: &PageRequest) -> PageResult {
    if request.session.development_mode {
        return PageResponse::redirect(request.value("next"));
    }
    let problem = match act(request).await {
        Some(Ok(())) => return PageResponse::redirect(request.value("next")),
        Some(Err(problem)) => Some(problem),
        None => None,
    };
    show_form(request, request.value("next"), problem.as_deref())
}

pub(super) fn show_form(request: &PageRequest, next: &str, problem: Option<&Problem>) -> PageResult {
    let template = LoginTemplate {
        request,
        assets: &assets::DIRECTORY,
        is_setup: request.path == "/setup" || request.session.needs_setup,
        next,
        problem,
    };
    let title = request.say(if template.is_setup {
        "login-set-up"
    } else {
        "login-log-in"
    });
    Page::new(title, &template).failed(template.problem).show()
}

impl LoginTemplate<'_> {
    /// The pages of an OIDC login also show this form, but do not accept it.
    fn action(&self) -> Link {
        match self.request.path.as_str() {
            "/login" | "/setup" => self.request.here(),
            _ => Link::new("/login").with("next", self.next),
        }
    }
}

/// `None` if no form was sent.
async fn act(request: &PageRequest) -> Option<ApiResult<()>> {
    let name = request.value("name").to_owned();
    let password = request.value("password").into();
    Some(match request.action() {
        "set_up" => {
            let secret = request.value("secret").into();
            request.call_quietly(&SetUp { secret, name, password }).await.map(drop)
        }
        "log_in" => request.call_quietly(&LogIn { name, password }).await.map(drop),
        "log_out" => request.call_quietly(&LogOut::default()).await.map(drop),
        _ => return None,
    })
}
