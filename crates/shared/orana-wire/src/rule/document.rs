//! A rule document with typed access. The conversions are the same as in Dubbo. A value that would fail
//! in Java is an error with its line. The keys that all routers share (`AbstractRouterRule`) are read
//! here.

use std::sync::Arc;

use orana_core::ServiceKey;
use orana_core::rule::{RuleError, RuleLocation, RuleScope};

use super::yaml::{self, TextPosition, YamlNode, YamlScalar, YamlValue};
use super::{RuleWarning, limits};

/// A document that is being parsed.
pub(super) struct RuleDocument<'a> {
    /// The text.
    text: &'a str,
    /// The location of the whole document.
    pub(super) location: RuleLocation,
    /// The YAML tree: a mapping, or a list if the text starts with `[`.
    pub(super) root: YamlNode,
    /// Remarks for the author of the document.
    pub(super) warnings: Vec<RuleWarning>,
    /// What counts toward [`limits::COMPARISON_BYTES`] so far.
    pub(super) comparison_bytes: usize,
}

/// The keys that the documents of all routers share.
pub(super) struct RouterHeader {
    pub(super) version: Option<Arc<str>>,
    pub(super) scope: Option<RuleScope>,
    pub(super) force: bool,
    pub(super) enabled: bool,
    pub(super) valid: bool,
    pub(super) priority: i32,
}

/// The keys of [`RouterHeader`] and other keys that consoles write.
pub(super) const HEADER_KEYS: [&str; 10] = [
    "configVersion",
    "scope",
    "key",
    "priority",
    "force",
    "runtime",
    "enabled",
    "dynamic",
    "valid",
    "rawRule",
];

impl<'a> RuleDocument<'a> {
    /// Parses the document that is stored under `key`.
    pub(super) fn read(key: &str, text: &'a str) -> Result<RuleDocument<'a>, RuleError> {
        let location = RuleLocation::new(key);
        let read = match yaml::parse(text) {
            Ok(read) => read,
            Err(error) => {
                return Err(RuleError::new(
                    location.at(error.at.line, error.at.column),
                    error.reason,
                ));
            }
        };
        let mut document = RuleDocument {
            text,
            location,
            root: read.root,
            warnings: Vec::new(),
            comparison_bytes: 0,
        };
        for repeated in read.duplicate_keys {
            document.warn(
                repeated.at,
                format!("duplicate key `{}`; only the last one is used", repeated.key),
            );
        }
        Ok(document)
    }

    /// The location of a position in the document.
    pub(super) fn at(&self, position: TextPosition) -> RuleLocation {
        self.location.at(position.line, position.column)
    }

    /// An error at a node.
    pub(super) fn error(&self, node: &YamlNode, reason: impl Into<String>) -> RuleError {
        RuleError::new(self.at(node.at), reason)
    }

    /// Adds a remark for the author of the document.
    pub(super) fn warn(&mut self, position: TextPosition, text: String) {
        if self.warnings.len() < limits::WARNINGS {
            let location = self.at(position);
            self.warnings.push(RuleWarning { location, text });
        }
    }

    /// Counts the memory of compiled comparisons, and fails at `node` if the document needs too much.
    pub(super) fn charge_comparisons(&mut self, node: &YamlNode, bytes: usize) -> Result<(), RuleError> {
        self.comparison_bytes += bytes;
        if self.comparison_bytes <= limits::COMPARISON_BYTES {
            return Ok(());
        }
        let reason = format!(
            "the rule is too expensive to evaluate, because its comparisons need more than {} MiB; use fewer or simpler \
             regular expressions",
            limits::COMPARISON_BYTES >> 20
        );
        Err(self.error(node, reason))
    }

    /// Moves the tree out of the document, so that remarks can be added while the tree is traversed.
    pub(super) fn take_root(&mut self) -> YamlNode {
        let empty = YamlNode {
            at: self.root.at,
            value: YamlValue::Scalar(YamlScalar::Null),
        };
        std::mem::replace(&mut self.root, empty)
    }

    /// Returns an error unless `node` is a mapping.
    pub(super) fn expect_mapping(&self, node: &YamlNode) -> Result<(), RuleError> {
        match node.value {
            YamlValue::Mapping(_) => Ok(()),
            _ => Err(self.error(node, format!("expected a mapping `key: value`, found {}", node.kind()))),
        }
    }

    /// Adds a remark for each key of `node` that is not in `known`.
    pub(super) fn warn_about_unknown_keys(&mut self, node: &YamlNode, known: &[&[&str]]) {
        let YamlValue::Mapping(entries) = &node.value else {
            return;
        };
        for entry in entries {
            let name = match &entry.key {
                YamlScalar::Text(name) => name,
                other => {
                    self.warn(
                        entry.at,
                        format!("the key is {} instead of a text, ignored", other.kind()),
                    );
                    continue;
                }
            };
            if !known.iter().any(|names| names.contains(&&**name)) {
                self.warn(entry.at, format!("unknown key `{}`, ignored", truncate(name)));
            }
        }
    }

    /// Reads the keys that the documents of all routers share.
    pub(super) fn header(&mut self, root: &YamlNode) -> Result<RouterHeader, RuleError> {
        let flag = |document: &mut RuleDocument<'_>, key, default| {
            Ok::<_, RuleError>(document.flag(root, key)?.unwrap_or(default))
        };
        // A value that Java cannot convert is an error even if it is not used.
        self.text_at(root, "rawRule")?;
        self.warn_about_other_key(root)?;
        flag(self, "runtime", true)?;
        flag(self, "dynamic", false)?;
        Ok(RouterHeader {
            version: self.text_at(root, "configVersion")?,
            scope: self.scope(root)?,
            force: flag(self, "force", false)?,
            enabled: flag(self, "enabled", true)?,
            valid: flag(self, "valid", true)?,
            priority: self.priority(root)?,
        })
    }

    /// Dubbo reads `priority`, and then runs its routers in a fixed order.
    fn priority(&mut self, root: &YamlNode) -> Result<i32, RuleError> {
        let Some(node) = root.get("priority").filter(|node| !node.is_null()) else {
            return Ok(0);
        };
        let priority = self.integer(node, "priority")?;
        // Consoles write 0 into every document.
        if priority != 0 {
            let text = "`priority` is ignored, as in Dubbo: tags apply first, then the conditions of the service, of \
                        the providing and of the calling application, each in the order of their document";
            self.warn(node.at, text.into());
        }
        Ok(priority)
    }

    /// Only the name under which a router's document is stored decides where it applies.
    fn warn_about_other_key(&mut self, root: &YamlNode) -> Result<(), RuleError> {
        let (Some(key), Some(node)) = (self.text_at(root, "key")?, root.get("key")) else {
            return Ok(());
        };
        let stored = self.location.key.rsplit_once('.');
        let Some((subject, _)) = stored.filter(|(_, kind)| kind.ends_with("-router")) else {
            return Ok(());
        };
        // Consoles write the group and the version of a service in several ways, such as `group*interface`.
        let named = ServiceKey::parse(&key);
        if named.interface().rsplit('*').next() != Some(ServiceKey::parse(subject).interface()) {
            let text = format!(
                "`key` is `{}` and is ignored; the rule applies to `{}`, under whose name it is stored",
                truncate(&key),
                truncate(subject)
            );
            self.warn(node.at, text);
        }
        Ok(())
    }

    /// The scope of the document. An unknown scope is ignored with a remark.
    pub(super) fn scope(&mut self, root: &YamlNode) -> Result<Option<RuleScope>, RuleError> {
        let Some(name) = self.text_at(root, "scope")? else {
            return Ok(None);
        };
        let scope = match &*name {
            "service" => Some(RuleScope::Service),
            "application" => Some(RuleScope::Application),
            _ => None,
        };
        if let (None, Some(node)) = (scope, root.get("scope")) {
            let text = format!("unknown scope `{}`; use `service` or `application`", truncate(&name));
            self.warn(node.at, text);
        }
        Ok(scope)
    }

    /// The value of a key that Java casts to `String`. Any other type is an error. `None` if the value
    /// is null or missing.
    pub(super) fn text_at(&self, node: &YamlNode, key: &str) -> Result<Option<Arc<str>>, RuleError> {
        match node.get(key) {
            None => Ok(None),
            Some(value) => self.cast_text(value, key),
        }
    }

    /// Like [`RuleDocument::text_at`], for the value itself.
    pub(super) fn cast_text(&self, value: &YamlNode, key: &str) -> Result<Option<Arc<str>>, RuleError> {
        match &value.value {
            YamlValue::Scalar(YamlScalar::Null) => Ok(None),
            YamlValue::Scalar(YamlScalar::Text(text)) => Ok(Some(Arc::clone(text))),
            YamlValue::Scalar(other) => Err(self.error(
                value,
                format!("`{key}` is {} instead of a text; put it in quotes", other.kind()),
            )),
            _ => Err(self.error(value, format!("`{key}` is {}; it must be a text", value.kind()))),
        }
    }

    /// A value of any scalar type, converted to text as in Java. `what` names the value in errors.
    pub(super) fn java_text(&self, value: &YamlNode, what: &str) -> Result<Arc<str>, RuleError> {
        let text = match &value.value {
            YamlValue::Scalar(YamlScalar::Null) => return Err(self.error(value, format!("{what} is empty"))),
            YamlValue::Scalar(scalar) => scalar.to_text(),
            _ => None,
        };
        text.ok_or_else(|| {
            let hint = match value.value {
                YamlValue::Scalar(_) => "; put it in quotes",
                _ => "; it must be a single value",
            };
            self.error(value, format!("{what} is {}{hint}", value.kind()))
        })
    }

    /// Like [`RuleDocument::java_text`], for the value of a key. `None` if the value is null or
    /// missing.
    pub(super) fn java_text_at(&self, node: &YamlNode, key: &str) -> Result<Option<Arc<str>>, RuleError> {
        match node.get(key).filter(|value| !value.is_null()) {
            Some(value) => self.java_text(value, &format!("`{key}`")).map(Some),
            None => Ok(None),
        }
    }

    /// A boolean. `None` if it is missing. Only `true` is true, in upper or lower case.
    pub(super) fn flag(&mut self, node: &YamlNode, key: &str) -> Result<Option<bool>, RuleError> {
        let Some(value) = node.get(key).filter(|value| !value.is_null()) else {
            return Ok(None);
        };
        if let YamlValue::Scalar(YamlScalar::Boolean(flag)) = value.value {
            return Ok(Some(flag));
        }
        let text = self.java_text(value, &format!("`{key}`"))?;
        let flag = text.eq_ignore_ascii_case("true");
        if !flag && !text.eq_ignore_ascii_case("false") {
            let text = format!(
                "`{key}` is `{}`, which is read as false; use `true` or `false`",
                truncate(&text)
            );
            self.warn(value.at, text);
        }
        Ok(Some(flag))
    }

    /// An integer, written as a number or a text.
    pub(super) fn integer(&self, value: &YamlNode, key: &str) -> Result<i32, RuleError> {
        let text = self.java_text(value, &format!("`{key}`"))?;
        text.parse().map_err(|_| {
            let text = truncate(&text);
            self.error(value, format!("`{key}` is `{text}`, which is not a 32-bit integer"))
        })
    }

    /// A list with at most `most` items. `None` if it is missing.
    pub(super) fn list<'n>(
        &self,
        node: &'n YamlNode,
        key: &str,
        most: usize,
    ) -> Result<Option<&'n [YamlNode]>, RuleError> {
        let Some(value) = node.get(key).filter(|value| !value.is_null()) else {
            return Ok(None);
        };
        let YamlValue::Sequence(items) = &value.value else {
            return Err(self.error(value, format!("`{key}` is {}; it must be a list", value.kind())));
        };
        match items.get(most) {
            Some(item) => Err(self.error(
                item,
                format!("`{key}` has {} entries, the limit is {most}", items.len()),
            )),
            None => Ok(Some(items)),
        }
    }

    /// A list of scalars, converted to text as in Java.
    pub(super) fn text_list(&self, node: &YamlNode, key: &str) -> Result<Option<Vec<Arc<str>>>, RuleError> {
        let Some(items) = self.list(node, key, limits::NAMES)? else {
            return Ok(None);
        };
        let what = format!("an entry of `{key}`");
        items
            .iter()
            .map(|item| self.java_text(item, &what))
            .collect::<Result<_, _>>()
            .map(Some)
    }

    /// The position of character `offset` of a scalar. If it cannot be determined because of line
    /// breaks or escapes, the position of the scalar. Only used for errors, since it searches the line.
    pub(super) fn position_in_scalar(&self, node: &YamlNode, scalar: &str, offset: usize) -> TextPosition {
        let line = self
            .text
            .trim_start_matches('\u{feff}')
            .lines()
            .nth(node.at.line.saturating_sub(1) as usize);
        let before = node.at.column.saturating_sub(1) as usize;
        let rest = line.and_then(|line| line.char_indices().nth(before).and_then(|(at, _)| line.get(at..)));
        let Some(rest) = rest else {
            return node.at;
        };
        let quote = usize::from(rest.starts_with(['"', '\'']));
        let shown = rest.get(quote..).unwrap_or_default();
        let until = scalar.char_indices().nth(offset).map_or(scalar.len(), |(at, _)| at);
        match scalar.get(..until) {
            Some(head) if shown.starts_with(head) => TextPosition {
                line: node.at.line,
                column: u32::try_from(before + quote + offset + 1).unwrap_or(node.at.column),
            },
            _ => node.at,
        }
    }
}

/// Truncates a text for a message.
pub(super) fn truncate(text: &str) -> String {
    const MAX_CHARS: usize = 60;
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()),
        None => text.to_owned(),
    }
}
