//! The configuration service of Nacos clients: translates their requests, over HTTP and over gRPC, to those of
//! the catalog.

mod encoded_content;
mod error;
mod history;
mod http;
mod http_request;
mod listened_key;
mod polled_configs;
mod publication;
mod search;
#[cfg(test)]
mod tests;

pub(crate) use encoded_content::EncodedContent;
pub(crate) use error::ConfigError;
pub(crate) use http::routes;
pub(crate) use listened_key::{audit_skipped_key, listened_config};
pub(crate) use polled_configs::LongPolls;
pub(crate) use publication::{Publisher, config_id, config_id_of_key, find_release, format_of, publish, remove};
pub(crate) use search::config_ids;
