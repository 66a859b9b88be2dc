//! Command-line arguments that several commands share, and the parsers of their values.

pub(crate) mod grammar;
pub(crate) mod list_args;
pub(crate) mod namespace_args;
pub(crate) mod operator_args;
pub(crate) mod output_args;
pub(crate) mod provider_tls_args;
pub(crate) mod server_args;
pub(crate) mod service_name;
pub(crate) mod source_args;
pub(crate) mod tls_args;
