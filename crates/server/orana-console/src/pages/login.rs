//! Login, logout, and the creation of the first administrator.

use serde_json::json;

use crate::blocks::{PageBlock, PageContent, PageResult};
use crate::forms::FormBuilder;
use crate::request::PageRequest;

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let (words, is_setup) = (
        request.words,
        request.path == "/setup" || request.session["needs_setup"] == true,
    );
    let mut page = PageContent::new(if is_setup { words.set_up } else { words.log_in });
    let session = match request.action() {
        "set_up" => Some(
            request
                .call("POST", "/setup", request.fields("secret name password"))
                .await,
        ),
        "log_in" => Some(request.call("POST", "/session", request.fields("name password")).await),
        "log_out" => Some(
            request
                .call("DELETE", "/session", json!({"ticket": request.session["ticket"]}))
                .await,
        ),
        _ => None,
    };
    match session.transpose() {
        Ok(None) => {}
        Ok(session) => {
            return Ok(PageContent {
                session,
                ..PageContent::redirect(request.value("next"))?
            });
        }
        Err(error) => page.fail(&error),
    }
    let form = match is_setup {
        true => FormBuilder::action(request, words.secret_hint, labels!(words; set_up)).field(
            "password",
            "secret",
            words.secret,
            "",
        ),
        false => FormBuilder::action(request, "", labels!(words; log_in)),
    };
    page.add(PageBlock::Group(
        "narrow",
        vec![
            form.text("name", words.name, "")
                .field("password", "password", words.password, "")
                .into(),
        ],
    ));
    Ok(page)
}
