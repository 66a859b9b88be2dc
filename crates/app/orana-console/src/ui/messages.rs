//! Shows errors and warnings of the API in the language of the user.

use askama::Template;
use orana_api::{Message, Problem};

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui;

#[derive(Template)]
#[template(path = "ui/problem.html")]
struct ProblemTemplate<'a> {
    request: &'a PageRequest,
    problem: &'a Problem,
}

/// Sets the parts in backticks as code, and makes a sentence of the rest.
fn typeset(text: &str) -> Html {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    let mut text: String = first.chain(letters).collect();
    if !text.ends_with(['.', '?']) {
        text.push('.');
    }
    let parts = text.split('`').enumerate();
    let parts = parts.map(|(index, part)| {
        if index % 2 == 1 {
            ui::code(part)
        } else {
            Html::text(part)
        }
    });
    Html::join(parts, "")
}

impl PageRequest {
    /// The translation `message-CODE`. A message without one, such as that of a provider, stays in English.
    pub(crate) fn message(&self, message: &Message) -> Html {
        let id = format!("message-{}", message.code);
        if !self.language.knows(&id) {
            return typeset(&message.text);
        }
        let mut sentence = self.say(&id);
        for (name, value) in &message.arguments {
            sentence = match value.parse::<u64>() {
                Ok(count) if name == "count" => sentence.count(count),
                // A reason is a text of the server, with its marks for code.
                _ if name == "reason" => sentence.with(name, value.replace('`', "")),
                _ => sentence.with(name, value),
            };
        }
        sentence.html()
    }

    pub(crate) fn problem_text(&self, problem: &Problem) -> Html {
        match &problem.cause {
            Some(cause) => self.message(cause),
            None => typeset(&problem.detail),
        }
    }

    pub(crate) fn problem_notice(&self, problem: &Problem) -> Html {
        Html::of(&ProblemTemplate { request: self, problem })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backticks_do_not_reach_a_page() {
        let html = typeset("the key `<a>` is wrong").to_string();
        assert_eq!(html, r#"The key <code class="value">&#60;a&#62;</code> is wrong."#);
    }
}
