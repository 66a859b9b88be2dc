//! What a write names, and the version that results. Every writer that does not restore a whole version describes
//! its change as a [`ConfigPatch`]. This file knows no protocol defaults; the adapters filter those out.

use orana_api::ContentBytes;

use super::{AttributePatch, Version};

/// A change that leaves everything it does not name as it is.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConfigPatch {
    /// `None` keeps the content and its data key.
    pub content: Option<NewContent>,
    /// The attributes to change.
    pub attributes: AttributePatch,
}

/// Content with its data key. A write cannot set a key without the bytes that it decrypts.
#[derive(Clone, Debug, PartialEq)]
pub struct NewContent {
    /// Plain text or ciphertext.
    pub bytes: ContentBytes,
    /// With `None`, different bytes clear the stored key and identical bytes keep it.
    pub data_key: Option<String>,
}

impl ConfigPatch {
    /// Names only the content, without a data key.
    pub fn of_content(bytes: ContentBytes) -> ConfigPatch {
        ConfigPatch {
            content: Some(NewContent { bytes, data_key: None }),
            attributes: AttributePatch::default(),
        }
    }

    /// The version after the write. `present` is `None` for a new config.
    pub fn apply(self, present: Option<&Version>) -> Version {
        let missing = Version::default();
        let present = present.unwrap_or(&missing);
        let (content, data_key) = match self.content {
            None => (present.content.clone(), present.data_key.clone()),
            Some(NewContent { bytes, data_key: None }) if bytes == present.content => (bytes, present.data_key.clone()),
            Some(NewContent { bytes, data_key }) => (bytes, data_key.unwrap_or_default()),
        };
        Version {
            content,
            data_key,
            attributes: self.attributes.apply(present.attributes.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_key_lasts_as_long_as_its_content() {
        let present = Version {
            content: "cipher".into(),
            data_key: "old".into(),
            ..Version::default()
        };
        for (bytes, data_key, expected) in [
            (None, None, "old"),
            (Some("cipher"), None, "old"),
            (Some("cipher"), Some(""), ""),
            (Some("cipher"), Some("new"), "new"),
            (Some("plain"), None, ""),
            (Some("other cipher"), Some("new"), "new"),
        ] {
            let patch = ConfigPatch {
                content: bytes.map(|bytes| NewContent {
                    bytes: bytes.into(),
                    data_key: data_key.map(str::to_owned),
                }),
                ..ConfigPatch::default()
            };
            let version = patch.apply(Some(&present));
            assert_eq!(version.content, bytes.unwrap_or("cipher"));
            assert_eq!(version.data_key, expected, "{bytes:?} with {data_key:?}");
        }
    }
}
