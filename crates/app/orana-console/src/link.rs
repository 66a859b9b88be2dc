//! The URL of a page, with names and parameters escaped.

use std::fmt::{self, Display};

use orana_api::configs::ConfigName;
use orana_api::encode_segment;
use orana_core::{PUBLIC_NAMESPACE, percent};

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Link {
    path: String,
    query: Vec<(String, String)>,
}

impl Link {
    /// `path` is escaped already.
    pub(crate) fn new(path: &str) -> Link {
        Link {
            path: path.to_owned(),
            query: Vec::new(),
        }
    }

    /// The page of a configuration or a rule.
    pub(crate) fn config(name: &ConfigName) -> Link {
        Link::new("/configs")
            .segment(&name.namespace)
            .segment(&name.group)
            .segment(&name.data_id)
    }

    /// The page of a service. Its id names its namespace.
    pub(crate) fn service(id: impl Display) -> Link {
        Link::new("/services").segment(id)
    }

    /// Appends a name to the path.
    pub(crate) fn segment(mut self, name: impl Display) -> Link {
        self.path = format!("{}/{}", self.path, encode_segment(&name.to_string()));
        self
    }

    /// Sets a parameter. An empty value removes it.
    pub(crate) fn with(mut self, name: &str, value: impl Display) -> Link {
        self.query.retain(|(other, _)| other != name);
        self.and(name, value)
    }

    /// Adds a further value of a parameter.
    pub(crate) fn and(mut self, name: &str, value: impl Display) -> Link {
        let value = value.to_string();
        if !value.is_empty() {
            self.query.push((name.to_owned(), value));
        }
        self
    }

    pub(crate) fn in_namespace(self, id: &str) -> Link {
        self.with("namespace", if id == PUBLIC_NAMESPACE { "" } else { id })
    }
}

impl Display for Link {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.path)?;
        for (index, (name, value)) in self.query.iter().enumerate() {
            let separator = if index == 0 { '?' } else { '&' };
            write!(
                formatter,
                "{separator}{}={}",
                percent::encode(name),
                percent::encode(value)
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_escaped_and_the_default_namespace_is_skipped() {
        let link = Link::service("a/b").with("q", "x").with("q", "y&z");
        assert_eq!(
            link.clone().in_namespace("public").to_string(),
            "/services/a%2Fb?q=y%26z"
        );
        assert_eq!(
            link.with("q", "").in_namespace("dev").to_string(),
            "/services/a%2Fb?namespace=dev"
        );
    }
}
