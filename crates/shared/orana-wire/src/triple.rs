//! Triple, Dubbo's gRPC-compatible protocol `tri://`: messages, attachments in headers, and status codes.
//!
//! HTTP/2 itself is not part of this crate. Names and values of headers are passed as texts.

mod attachment_headers;
mod message;
mod status;
mod timeout;
mod wrapper;

pub use attachment_headers::{CONVERTED_NAMES, read_attachments, write_attachments};
pub use message::{MessageDecoder, MessageError, PREFIX_BYTES, TripleMessage, write_message};
pub use status::{decode_status_message, encode_status_message, http_status, status_of_http};
pub use timeout::{format_timeout, parse_timeout};
pub use wrapper::{RequestWrapper, ResponseWrapper, class_name, java_name, serialization_is_hessian};
