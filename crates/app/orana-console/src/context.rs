//! The input that the server provides along with each browser request.

use orana_api::client::ApiClient;
use orana_core::{Revision, Timestamp};

/// What the server tells the console about one request of a browser.
pub struct ConsoleContext {
    /// A client of the API with the permissions of the browser's user.
    pub api: ApiClient,
    /// Whether scopes limit these permissions to some services or namespaces.
    pub is_limited: bool,
    /// Whether the browser uses TLS.
    pub is_encrypted: bool,
    /// The path below which the browser finds the console, without a slash at its end; empty for none.
    pub prefix: std::sync::Arc<str>,
    /// The name of this site.
    pub site: Option<String>,
    /// The number of the latest applied command. The browser loads the page again when a later one concerns it.
    pub revision: Revision,
    /// When the request was received.
    pub now: Timestamp,
}
