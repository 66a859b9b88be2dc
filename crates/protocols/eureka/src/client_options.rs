//! The headers and parameters of a request.

use axum::body::Body;
use axum::extract::Query;
use axum::http::request::Parts;
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use orana_transport::gzip;
use orana_wire::eureka::{DocumentFormat, InstanceDetail, InstanceInfo, InstanceStatus};

use crate::application_list::DocumentStyle;
use crate::error::EurekaError;

/// The client wants short documents.
const EUREKA_ACCEPT: HeaderName = HeaderName::from_static("x-eureka-accept");
/// The request comes from another server.
const REPLICATION: HeaderName = HeaderName::from_static("x-netflix-discovery-replication");

/// What a client accepts and sends besides the path and the body.
pub(crate) struct ClientOptions {
    pub(crate) style: DocumentStyle,
    pub(crate) accepts_gzip: bool,
    pub(crate) sends: DocumentFormat,
    pub(crate) is_replicated: bool,
    pub(crate) parameters: Vec<(String, String)>,
}

impl ClientOptions {
    pub(crate) fn new(head: &Parts) -> ClientOptions {
        let contains = |name, word: &str| {
            let mut values = head
                .headers
                .get_all(name)
                .iter()
                .filter_map(|value| value.to_str().ok());
            values.any(|value| value.to_ascii_lowercase().contains(word))
        };
        // Browsers, scripts and the Python client do not name a format, and get XML.
        let format = if contains(header::ACCEPT, "json") {
            DocumentFormat::Json
        } else {
            DocumentFormat::Xml
        };
        let detail = if contains(EUREKA_ACCEPT, "compact") {
            InstanceDetail::Compact
        } else {
            InstanceDetail::Full
        };
        let sends = if contains(header::CONTENT_TYPE, "xml") {
            DocumentFormat::Xml
        } else {
            DocumentFormat::Json
        };
        ClientOptions {
            style: DocumentStyle { format, detail },
            accepts_gzip: gzip::is_accepted(&head.headers),
            sends,
            is_replicated: contains(REPLICATION, "true"),
            parameters: Query::try_from_uri(&head.uri).map_or(Vec::new(), |Query(pairs)| pairs),
        }
    }

    /// A response with a document in the format of the client.
    pub(crate) fn document(&self, body: impl Into<Body>) -> Response {
        ([(header::CONTENT_TYPE, self.style.format.content_type())], body.into()).into_response()
    }

    pub(crate) fn instance(&self, instance: &InstanceInfo) -> Response {
        self.document(self.style.format.instance(instance, self.style.detail))
    }

    fn parameter(&self, name: &str) -> Option<&str> {
        let mut parameters = self.parameters.iter();
        parameters
            .find(|(key, _)| key.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }

    pub(crate) fn status(&self, name: &str) -> Result<Option<InstanceStatus>, EurekaError> {
        let read = |value| {
            InstanceStatus::from_name(value).ok_or_else(|| {
                let expected = "expected UP, DOWN, STARTING, OUT_OF_SERVICE or UNKNOWN";
                EurekaError::Invalid(format!("`{name}`: {expected}"))
            })
        };
        self.parameter(name)
            .filter(|value| !value.is_empty())
            .map(read)
            .transpose()
    }

    pub(crate) fn last_dirty(&self) -> Result<Option<u64>, EurekaError> {
        let read = |value: &str| value.parse().ok();
        match self.parameter("lastDirtyTimestamp").map(|value| (value, read(value))) {
            None | Some(("" | "null", _)) => Ok(None),
            Some((_, Some(timestamp))) => Ok(Some(timestamp)),
            Some((_, None)) => Err(EurekaError::Invalid(
                "`lastDirtyTimestamp`: expected milliseconds".to_owned(),
            )),
        }
    }
}
