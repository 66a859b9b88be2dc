//! Login, logout, and the creation of the first administrator. The API sets and removes the cookie.

use orana_api::accounts::{LogIn, LogOut, SetUp};

use crate::blocks::{PageBlock, PageContent, PageResult};
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest};

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let is_setup = request.path == "/setup" || request.session.needs_setup;
    let mut page = PageContent::new(if is_setup { words.set_up } else { words.log_in });
    match act(request).await {
        Some(Ok(())) => return PageContent::redirect(request.value("next")),
        Some(Err(problem)) => page.fail(&problem),
        None => {}
    }
    let form = if is_setup {
        let form = FormBuilder::action(request, words.secret_hint, labels!(words; set_up));
        form.field("password", "secret", words.secret, "")
    } else {
        FormBuilder::action(request, "", labels!(words; log_in))
    };
    let form = form
        .text("name", words.name, "")
        .field("password", "password", words.password, "");
    page.add(PageBlock::Group("narrow", vec![form.into()]));
    Ok(page)
}

/// `None` if no form was sent.
async fn act(request: &PageRequest<'_>) -> Option<ApiResult<()>> {
    let name = request.value("name").to_owned();
    let password = request.value("password").to_owned();
    Some(match request.action() {
        "set_up" => {
            let secret = request.value("secret").to_owned();
            request.call_secretly(&SetUp { secret, name, password }).await.map(drop)
        }
        "log_in" => request.call_secretly(&LogIn { name, password }).await.map(drop),
        "log_out" => request.call_secretly(&LogOut::default()).await.map(drop),
        _ => return None,
    })
}
