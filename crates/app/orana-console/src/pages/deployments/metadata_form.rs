//! The fields for metadata: pairs of a key and a value. Its buttons send the form, so it needs no script.

use std::collections::BTreeMap;

use askama::Template;
use orana_api::instance_details::MetadataEntry;

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui;

#[derive(Debug, Default)]
pub(super) struct MetadataForm<'a> {
    /// What the instance has now.
    present: &'a [MetadataEntry],
    pairs: Vec<MetadataPair>,
    /// The keys of operators that the user has removed.
    removed: Vec<String>,
}

#[derive(Debug, Default)]
struct MetadataPair {
    key: String,
    value: String,
}

#[derive(Template)]
#[template(path = "deployments/instances/metadata_fields.html")]
struct FieldsTemplate<'a> {
    request: &'a PageRequest,
    form: &'a MetadataForm<'a>,
}

impl<'a> MetadataForm<'a> {
    /// The posted pairs after the effect of the pressed button, or else the present ones.
    pub(super) fn read(request: &PageRequest, present: &'a [MetadataEntry]) -> MetadataForm<'a> {
        let mut form = MetadataForm::of(present);
        if !request.action().is_empty() {
            let posted = request.form.all("key").into_iter().zip(request.form.all("value"));
            form.pairs = posted
                .map(|(key, value)| MetadataPair {
                    key: key.to_owned(),
                    value: value.to_owned(),
                })
                .collect();
            form.removed = request.form.all("removed").into_iter().map(str::to_owned).collect();
        }
        form.press(request.action());
        form
    }

    fn of(present: &'a [MetadataEntry]) -> MetadataForm<'a> {
        let pair = |entry: &MetadataEntry| MetadataPair {
            key: entry.key.clone(),
            value: entry.value.clone(),
        };
        MetadataForm {
            present,
            pairs: present.iter().map(pair).collect(),
            removed: Vec::new(),
        }
    }

    fn press(&mut self, button: &str) {
        if button == "reset" {
            for index in (0..self.pairs.len()).rev() {
                self.take_back(index);
            }
        } else if let Some(index) = button.strip_prefix("remove-").and_then(|index| index.parse().ok()) {
            self.take_back(index);
        }
        if button == "add" || self.pairs.last().is_none_or(|pair| !pair.key.is_empty()) {
            self.pairs.push(MetadataPair::default());
        }
    }

    /// A registered key cannot be removed, so it gets its registered value again.
    fn take_back(&mut self, index: usize) {
        let present = self.present;
        let Some(pair) = self.pairs.get_mut(index) else {
            return;
        };
        let entry = present.iter().find(|entry| entry.key == pair.key);
        if let Some(registered) = entry.and_then(|entry| entry.registered.as_ref()) {
            pair.value.clone_from(registered);
            return;
        }
        self.removed.extend(entry.map(|entry| entry.key.clone()));
        self.pairs.remove(index);
    }

    pub(super) fn entry(&self, key: &str) -> Option<&'a MetadataEntry> {
        self.present.iter().find(|entry| entry.key == key)
    }

    /// The keys whose values differ from the present ones. `None` removes a key.
    pub(super) fn changes(&self) -> BTreeMap<String, Option<String>> {
        let mut changes: BTreeMap<String, Option<String>> =
            self.removed.iter().map(|key| (key.clone(), None)).collect();
        for MetadataPair { key, value } in &self.pairs {
            // Browsers drop the line breaks from the value of a field.
            let is_same =
                |entry: &MetadataEntry| entry.value == *value || entry.value.replace(['\r', '\n'], "") == *value;
            if self.entry(key).is_some_and(is_same) {
                changes.remove(key);
            } else if !key.trim().is_empty() || !value.is_empty() {
                changes.insert(key.trim().to_owned(), Some(value.clone()));
            }
        }
        changes
    }

    pub(super) fn html(&self, request: &PageRequest) -> Html {
        Html::of(&FieldsTemplate { request, form: self })
    }

    fn is_present(&self, pair: &MetadataPair) -> bool {
        self.entry(&pair.key).is_some()
    }

    fn is_registered(&self, pair: &MetadataPair) -> bool {
        self.entry(&pair.key).is_some_and(|entry| entry.registered.is_some())
    }

    fn has_registered_value(&self, pair: &MetadataPair) -> bool {
        self.entry(&pair.key)
            .is_some_and(|entry| entry.registered.as_ref() == Some(&pair.value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_user_has_changed_is_sent() {
        let entry = |key: &str, value: &str, registered: Option<&str>| MetadataEntry {
            key: key.to_owned(),
            value: value.to_owned(),
            registered: registered.map(str::to_owned),
            overridden: registered != Some(value),
        };
        let present = [
            entry("own", "1", Some("1")),
            entry("set", "3", Some("2")),
            entry("added", "4", None),
        ];
        let restored = ("set", Some("2"));
        let removed = ("added", None);
        for (button, expected) in [
            ("confirm", vec![]),
            ("add", vec![]),
            ("remove-0", vec![]),
            ("remove-1", vec![restored]),
            ("remove-2", vec![removed]),
            ("remove-9", vec![]),
            ("reset", vec![removed, restored]),
        ] {
            let mut form = MetadataForm::of(&present);
            form.press(button);
            let changes = form.changes();
            let changes: Vec<_> = changes
                .iter()
                .map(|(key, value)| (key.as_str(), value.as_deref()))
                .collect();
            assert_eq!(changes, expected, "{button}");
        }
    }
}
