//! The controls of lists and forms: pages, sortable columns, and hidden fields.

use std::fmt::Display;

use askama::Template;
use askama::filters::HtmlSafe;
use orana_api::Page;

use crate::html::Html;
use crate::link::Link;
use crate::request::PageRequest;

#[derive(Template)]
#[template(path = "ui/tables.html")]
enum Control<'a> {
    #[template(block = "pager")]
    Pager {
        request: &'a PageRequest,
        summary: Html,
        previous: Option<Link>,
        next: Option<Link>,
    },
    #[template(block = "column")]
    Column {
        label: Html,
        class: &'a str,
        /// `ascending`, `descending` or empty.
        order: &'a str,
        target: Link,
    },
    #[template(block = "hidden")]
    Hidden { name: &'a str, value: String },
}

impl PageRequest {
    /// The footer of a card with a page of a list. It sets the parameter `page`.
    pub(crate) fn pager(&self, page: &Page) -> Html {
        let skipped = page.page.saturating_sub(1).saturating_mul(page.size);
        let last = skipped.saturating_add(page.size).min(page.total);
        if skipped == 0 && last == page.total {
            return Html::default();
        }
        let summary = self.say("pager-rows").number("first", (skipped + 1).min(last));
        Html::of(&Control::Pager {
            request: self,
            summary: summary.number("last", last).count(page.total).html(),
            previous: (page.page > 1).then(|| self.here().with("page", page.page - 1)),
            next: (last < page.total).then(|| self.here().with("page", page.page + 1)),
        })
    }

    /// A `<th>` that sets the parameter `sort` to a field of the API. The first click sorts as `field` says: in
    /// descending order after `-`.
    pub(crate) fn sortable(&self, field: &str, label: impl HtmlSafe, class: &str) -> Html {
        let name = field.trim_start_matches('-');
        let present = self.value("sort");
        let (order, next) = match present.strip_prefix('-') {
            Some(other) if other == name => ("descending", name.to_owned()),
            None if present == name => ("ascending", format!("-{name}")),
            _ => ("", field.to_owned()),
        };
        Html::of(&Control::Column {
            label: Html::keep(label),
            class,
            order,
            target: self.here().with("page", "").with("sort", next),
        })
    }

    pub(crate) fn hidden_field(&self, name: &str, value: impl Display) -> Html {
        let value = value.to_string();
        Html::of(&Control::Hidden { name, value })
    }

    /// Passes the posted fields with these names on to the next step.
    pub(crate) fn posted_fields(&self, names: &[&str]) -> Html {
        let kept = self.form.0.iter().filter(|(name, _)| names.contains(&name.as_str()));
        Html::join(kept.map(|(name, value)| self.hidden_field(name, value)), "")
    }
}
