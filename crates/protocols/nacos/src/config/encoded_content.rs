//! The checksum and the JSON string of a config's content. Both are computed once for each version, and kept in the
//! catalog's bounded cache. The caller has checked the permissions and chosen the release.

use bytes::Bytes;
use orana_catalog::{Catalog, Config, Release};
use orana_wire::nacos::content_md5;
use xxhash_rust::xxh3::xxh3_64;

const MD5_DIGITS: usize = 32;

/// The checksum, followed by the JSON string.
pub(crate) struct EncodedContent(Bytes);

impl EncodedContent {
    /// `release` is one of [`Config::releases`], so its content is UTF-8.
    pub(crate) fn of(catalog: &Catalog, config: &Config, release: Release<'_>) -> EncodedContent {
        let content = &release.stored.version.content;
        // Each canary release has its own entry, which its position names.
        let mut canaries = config.canary.iter().enumerate();
        let canary = canaries.find(|(_, canary)| std::ptr::eq(&canary.stored, release.stored));
        let position = canary.map(|(position, _)| position);
        let written = canary.map_or(config.changed, |(_, canary)| canary.changed);
        let id = &config.id;
        let name = format!("config {position:?}\0{}\0{}\0{}", id.namespace, id.group, id.data_id);
        // One command can write two releases, and a fork or a restore can use a revision again.
        let identity = format!("{written} {} {:?}", release.stored.modified_at, release.audience);
        let encode = || {
            let mut encoded = content_md5(content).into_bytes();
            // Writing to memory cannot fail.
            let _ = serde_json::to_writer(&mut encoded, &content.display());
            encoded
        };
        EncodedContent(catalog.encoded_document(&name, xxh3_64(identity.as_bytes()), encode))
    }

    pub(crate) fn md5(&self) -> &str {
        std::str::from_utf8(self.0.get(..MD5_DIGITS).unwrap_or_default()).unwrap_or_default()
    }

    /// With its quotes.
    pub(crate) fn json(&self) -> &[u8] {
        self.0.get(MD5_DIGITS..).unwrap_or_default()
    }
}
