//! Markup in which all foreign text is escaped. Templates insert it as it is, and escape everything else.

use std::fmt::{self, Display};

use askama::Template;
use askama::filters::{HtmlSafe, escape};

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Html(String);

impl Html {
    /// Escapes a text.
    pub(crate) fn text(text: impl Display) -> Html {
        let Ok(escaped) = escape(text, askama::filters::Html);
        Html(escaped.to_string())
    }

    /// Renders a template.
    pub(crate) fn of(template: &impl Template) -> Html {
        Html(template.to_string())
    }

    /// Keeps a value that is markup already, such as a sentence.
    pub(crate) fn keep(markup: impl HtmlSafe) -> Html {
        Html(markup.to_string())
    }

    pub(crate) fn join(items: impl IntoIterator<Item = impl HtmlSafe>, separator: &'static str) -> Html {
        let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
        Html(items.join(separator))
    }

    /// The text alone. Each `<` begins a tag, because those of texts are escaped.
    pub(crate) fn without_tags(&self) -> Html {
        let parts = self.0.split('<');
        Html(
            parts
                .map(|part| part.split_once('>').map_or(part, |(_, text)| text))
                .collect(),
        )
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Display for Html {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl HtmlSafe for Html {}
