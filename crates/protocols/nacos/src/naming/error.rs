//! Why a request of a Nacos client failed, with the codes of Nacos.

use axum::http::StatusCode;
use orana_catalog::{CatalogError, CorruptRecord, NotOwner};

/// The reason. Its text is the message that the client gets.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum NamingError {
    #[error("Param '{0}' is required.")]
    MissingParameter(&'static str),
    #[error("{0}")]
    InvalidParameter(String),
    #[error("instance format invalid: The weights range from 0 to 10000")]
    InvalidWeight,
    #[error("specified service {0} already exists!")]
    ServiceExists(String),
    #[error("service not found, {0}")]
    UnknownService(String),
    #[error("service {0} is not empty, can't be delete. Please unregister instance first")]
    ServiceInUse(String),
    #[error("{0}")]
    ServiceKept(String),
    /// An instance, a client, or a service in the lists for consoles.
    #[error("{0}")]
    NotFound(String),
    #[error("service not found, {0}")]
    InstanceOfUnknownService(String),
    /// What version 2 calls [`NamingError::NamespaceExists`].
    #[error("the namespace {0} already exists")]
    NamespaceTaken(String),
    #[error("the namespace {0} already exists")]
    NamespaceExists(String),
    #[error("namespaceId [ {0} ] not exist")]
    UnknownNamespace(String),
    #[error("caused: {0};")]
    Failed(String),
    #[error("caused: {0};")]
    Unavailable(String),
    #[error("caused: {0};")]
    Contested(String),
    #[error(transparent)]
    NotOwner(NotOwner),
    #[error(transparent)]
    Denied(#[from] orana_access::AccessDenied),
}

impl From<CatalogError> for NamingError {
    fn from(error: CatalogError) -> NamingError {
        let text = error.to_string();
        match error {
            CatalogError::Denied(denial) => NamingError::Denied(denial),
            CatalogError::Protected(_) => NamingError::Denied(orana_access::AccessDenied::Forbidden(text)),
            CatalogError::Invalid(_) | CatalogError::TooLarge(_) => NamingError::InvalidParameter(text),
            CatalogError::NotFound(_) => NamingError::UnknownService(text),
            CatalogError::Conflict(_) | CatalogError::Replaced(_) | CatalogError::Contested(_) => {
                NamingError::Contested(text)
            }
            CatalogError::Corrupt(_) | CatalogError::Rejected(_) => NamingError::Failed(text),
            CatalogError::Unavailable(_) | CatalogError::OverShare(_) | CatalogError::Overloaded(_) => {
                NamingError::Unavailable(text)
            }
        }
    }
}

impl From<CorruptRecord> for NamingError {
    fn from(corrupt: CorruptRecord) -> NamingError {
        CatalogError::from(corrupt).into()
    }
}

impl NamingError {
    /// Names the parameter, as Nacos does.
    pub(crate) fn illegal(parameter: &str, reason: &str) -> NamingError {
        NamingError::InvalidParameter(format!("Param '{parameter}' is illegal, {reason}"))
    }

    /// The status of the HTTP response.
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            NamingError::MissingParameter(_)
            | NamingError::InvalidParameter(_)
            | NamingError::InvalidWeight
            | NamingError::ServiceExists(_)
            | NamingError::UnknownService(_)
            | NamingError::InstanceOfUnknownService(_)
            | NamingError::ServiceInUse(_)
            | NamingError::ServiceKept(_)
            | NamingError::NamespaceTaken(_)
            | NamingError::NamespaceExists(_) => StatusCode::BAD_REQUEST,
            NamingError::NotFound(_) | NamingError::UnknownNamespace(_) => StatusCode::NOT_FOUND,
            NamingError::Failed(_) | NamingError::Contested(_) => StatusCode::INTERNAL_SERVER_ERROR,
            NamingError::NotOwner(_) => StatusCode::CONFLICT,
            NamingError::Denied(_) => StatusCode::FORBIDDEN,
            NamingError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// The name of the code in the v2 API.
    pub(crate) fn title(&self) -> &'static str {
        match self {
            NamingError::MissingParameter(_) => "parameter missing",
            NamingError::InvalidParameter(_) => "parameter validate error",
            NamingError::InvalidWeight => "weight error",
            NamingError::InstanceOfUnknownService(_) => "instance error",
            NamingError::NotFound(_) => "resource not found",
            NamingError::ServiceExists(_) => "service already exists",
            NamingError::UnknownService(_) => "service not exist",
            NamingError::ServiceInUse(_) | NamingError::ServiceKept(_) => "service delete failure",
            NamingError::Contested(_) | NamingError::NotOwner(_) => "resource conflict",
            NamingError::NamespaceTaken(_) => "illegal namespace",
            NamingError::NamespaceExists(_) => "namespace already exist",
            NamingError::UnknownNamespace(_) => "namespace not exist",
            NamingError::Denied(_) => "access denied",
            _ => "server error",
        }
    }

    /// The code in answers of the v2 and v3 APIs.
    pub(crate) fn code(&self) -> u32 {
        match self {
            NamingError::MissingParameter(_) => 10000,
            NamingError::InvalidParameter(_) => 20002,
            NamingError::InvalidWeight => 21001,
            NamingError::InstanceOfUnknownService(_) => 21004,
            NamingError::NotFound(_) => 20004,
            NamingError::ServiceExists(_) => 21007,
            NamingError::UnknownService(_) => 21008,
            NamingError::ServiceInUse(_) | NamingError::ServiceKept(_) => 21009,
            NamingError::Contested(_) | NamingError::NotOwner(_) => 20005,
            NamingError::NamespaceTaken(_) => 22000,
            NamingError::NamespaceExists(_) => 22002,
            NamingError::UnknownNamespace(_) => 22001,
            NamingError::Denied(_) => 10001,
            _ => 30000,
        }
    }

    /// The code in gRPC responses. Nacos uses HTTP statuses there.
    pub(crate) fn grpc_code(&self) -> i64 {
        match self {
            // Code 503 means that the request was shed, but this write may still take effect.
            NamingError::Unavailable(_) => 500,
            other => other.status().as_u16().into(),
        }
    }
}
