//! The labels of a target. Prometheus discards a whole list for one invalid name, and a name that starts with `__`
//! tells it what to call. So the metadata of clients become labels only here.

use std::collections::BTreeMap;

use orana_api::processes::InstanceState;
use orana_kernel::masking::is_secret_entry;

use super::ServiceEntry;

const MAX_METADATA_LABELS: usize = 64;
const MAX_KEY_BYTES: usize = 128;
const MAX_VALUE_BYTES: usize = 1024;

/// Labels with valid names.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LabelSet(BTreeMap<String, String>);

impl LabelSet {
    /// The labels for relabeling that each target has. The state is one of them, so that a drain starts no new
    /// series. A process that only calls others has no state, and counts as up.
    pub(super) fn of_process(entry: ServiceEntry<'_>, state: Option<InstanceState>) -> LabelSet {
        let mut labels = LabelSet::default();
        labels.set("__meta_orana_namespace", &entry.service.id.namespace);
        labels.set("__meta_orana_group", &entry.service.id.group);
        labels.set("__meta_orana_application", entry.instance.application());
        labels.set("__meta_orana_state", &state.unwrap_or(InstanceState::Up).to_string());
        labels
    }

    /// An empty value is the same as no label to Prometheus.
    pub(super) fn set(&mut self, name: &'static str, value: &str) {
        if !value.is_empty() {
            self.0.insert(name.to_owned(), value.to_owned());
        }
    }

    /// Adds metadata without secrets and long entries. Of two keys that give the same name, the first one counts.
    pub(super) fn add_metadata(&mut self, prefix: &'static str, metadata: BTreeMap<String, String>) {
        let usable = metadata.into_iter().filter(|(key, value)| {
            key.len() <= MAX_KEY_BYTES && value.len() <= MAX_VALUE_BYTES && !is_secret_entry(key, value)
        });
        let named = usable.filter_map(|(key, value)| Some((label_name(prefix, &key)?, value)));
        for (name, value) in named.take(MAX_METADATA_LABELS) {
            self.0.entry(name).or_insert(value);
        }
    }

    pub(super) fn into_map(self) -> BTreeMap<String, String> {
        self.0
    }
}

/// `None` if the key is empty, or would give a name that Prometheus reserves.
fn label_name(prefix: &str, key: &str) -> Option<String> {
    let mut name = key.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    if name.is_empty() || name.starts_with("__") {
        return None;
    }
    if prefix.is_empty() && name.starts_with(|letter: char| letter.is_ascii_digit()) {
        name.insert(0, '_');
    }
    Some(format!("{prefix}{name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_gives_a_valid_name_that_is_not_reserved() {
        for (key, expected) in [
            ("preserved.register.source", Some("preserved_register_source")),
            ("a-b/c d", Some("a_b_c_d")),
            ("9lives", Some("_9lives")),
            ("区a", Some("_a")),
            ("", None),
            ("__address__", None),
            ("..metrics.path..", None),
            ("_-param_target", None),
        ] {
            assert_eq!(label_name("", key).as_deref(), expected, "{key}");
        }
        assert_eq!(label_name("__meta_", "9").as_deref(), Some("__meta_9"));
    }

    #[test]
    fn secrets_long_entries_and_the_second_of_two_equal_names_are_skipped() {
        let long = "x".repeat(MAX_VALUE_BYTES + 1);
        let metadata = [
            ("a-b", "first"),
            ("a.b", "second"),
            ("user.password", "secret"),
            ("url", "http://ada:secret@host"),
            ("long", &*long),
            (&*long, "long"),
        ];
        let mut labels = LabelSet::default();
        labels.add_metadata(
            "",
            metadata.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        );
        assert_eq!(labels.0, BTreeMap::from([("a_b".to_owned(), "first".to_owned())]));
    }

    #[test]
    fn the_number_of_labels_is_bounded() {
        let mut labels = LabelSet::default();
        let metadata = (0..1_000).map(|number| (format!("key{number}"), "value".to_owned()));
        labels.add_metadata("", metadata.collect());
        assert_eq!(labels.0.len(), MAX_METADATA_LABELS);
    }
}
