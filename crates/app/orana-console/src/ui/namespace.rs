//! Shows a namespace by its name and in its color.

use std::fmt::Display;

use askama::Template;
use orana_api::services::Namespace;
use orana_core::PUBLIC_NAMESPACE;

use crate::html::Html;
use crate::request::PageRequest;

/// Red, amber and green are for states.
const COLORS: [&str; 4] = ["violet", "teal", "pink", "blue"];

#[derive(Template)]
#[template(
    source = r#"<span class="namespace" data-colour="{{ color }}">{{ name }}</span>"#,
    ext = "html"
)]
struct BadgeTemplate {
    name: String,
    color: &'static str,
}

/// Nacos' API accepts a name that is the id or the name of another namespace. The id then tells them apart.
fn distinct_name(Namespace { id, name, .. }: &Namespace, all: &[Namespace]) -> String {
    let clashes = |other: &Namespace| other.id != *id && other.is_called(name);
    if id != name && all.iter().any(clashes) {
        format!("{name} ({id})")
    } else {
        name.clone()
    }
}

impl PageRequest {
    pub(crate) fn namespace_name(&self, id: impl Display) -> String {
        let id = id.to_string();
        let known = self.namespaces.iter().find(|namespace| namespace.id == id);
        known.map_or(id, |namespace| distinct_name(namespace, &self.namespaces))
    }

    /// A single namespace needs no color.
    pub(crate) fn namespace_color(&self, id: impl Display) -> &'static str {
        let id = id.to_string();
        match self.namespaces.iter().position(|namespace| namespace.id == id) {
            Some(index) if self.namespaces.len() > 1 => COLORS[index % COLORS.len()],
            _ => "grey",
        }
    }

    pub(crate) fn namespace_badge(&self, id: impl Display) -> Html {
        Html::of(&BadgeTemplate {
            name: self.namespace_name(&id),
            color: self.namespace_color(&id),
        })
    }

    /// Keeps the namespace in a form with the method GET.
    pub(crate) fn namespace_field(&self) -> Html {
        if self.namespace == PUBLIC_NAMESPACE {
            return Html::default();
        }
        self.hidden_field("namespace", &self.namespace)
    }
}

#[cfg(test)]
mod tests {
    use orana_core::NamespaceId;

    use super::*;

    #[test]
    fn a_name_that_clashes_is_shown_with_its_id() {
        let rows = [
            ("public", "production", "production (public)"),
            ("a", "production", "production (a)"),
            ("b", "public", "public (b)"),
            ("dev", "dev", "dev"),
            ("c", "dev", "dev (c)"),
            ("d", "tries", "tries"),
        ];
        let all = rows.map(|(id, name, _)| Namespace {
            id: NamespaceId::from_stored(id),
            name: name.to_owned(),
            ..Namespace::default()
        });
        for (namespace, (_, _, shown)) in all.iter().zip(rows) {
            assert_eq!(distinct_name(namespace, &all), shown);
        }
    }
}
