//! The mapping of an interface: the names of the applications that provide it, separated by commas.

use std::fmt;

/// Maximum number of applications of one interface.
const MAX_APPLICATIONS: usize = 4096;

/// The applications that provide an interface, in the order in which they were added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApplicationNames(Vec<String>);

impl ApplicationNames {
    /// Parses the text of a mapping. Blank and repeated names are skipped, and so are names beyond 4096.
    pub fn parse(text: &str) -> ApplicationNames {
        let mut names = ApplicationNames::default();
        for name in text.split(',') {
            if names.0.len() == MAX_APPLICATIONS {
                break;
            }
            names.add(name);
        }
        names
    }

    /// Adds an application. Returns `false` if the name is blank or already present.
    pub fn add(&mut self, application: &str) -> bool {
        let name = application.trim();
        let is_new = !name.is_empty() && !self.contains(name);
        if is_new {
            self.0.push(name.to_owned());
        }
        is_new
    }

    /// Whether the application is listed.
    pub fn contains(&self, application: &str) -> bool {
        self.0.iter().any(|known| known == application)
    }

    /// The names.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Whether there are no names.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The text of the mapping.
impl fmt::Display for ApplicationNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_keep_their_order_and_are_unique() {
        let mut names = ApplicationNames::parse("shop, stock,,shop ,");
        assert_eq!(names.iter().collect::<Vec<_>>(), ["shop", "stock"]);
        assert!(!names.add(" stock") && names.add("billing"));
        assert_eq!(names.to_string(), "shop,stock,billing");
        assert!(ApplicationNames::parse(" ").is_empty());
    }

    #[test]
    fn a_very_long_text_is_cut() {
        let text: Vec<_> = (0..5000).map(|number| format!("a{number}")).collect();
        assert_eq!(
            ApplicationNames::parse(&text.join(",")).iter().count(),
            MAX_APPLICATIONS
        );
    }
}
