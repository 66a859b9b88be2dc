//! The client of the API, and the HTTP client below it, which also serves for other products.
//!
//! ```text
//!  ApiClient ─▶ Transport ─┬─▶ HttpClient (hyper, rustls) ─▶ a server        the CLI and the SDK
//!                          └─▶ the router in the same process                the console
//! ```
//!
//! A client talks to one server. The caller decides about retries and about other members.

mod api_client;
mod applications;
mod body;
mod connector;
mod error;
mod http_client;
mod transport;

pub use api_client::{ApiClient, EncodedResponse};
pub use applications::{Deregistration, LeaseRenewal};
pub use body::ResponseBody;
pub use error::{ClientError, ClientFailure, HttpError, Rejection, excerpt, root_cause};
pub use http_client::{ConnectionMode, HttpClient, HttpSettings, USER_AGENT, basic_authorization};
