//! Why a round of the mirror or a step has failed. Operators read it, and no code acts on its kind.

use orana_catalog::CatalogError;
use orana_state::{CorruptRecord, RejectionReason};
use orana_transport::{ApiError, shorten};

use crate::nacos_api::NacosError;

#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct MirrorError(String);

impl MirrorError {
    pub(crate) fn new(reason: impl Into<String>) -> MirrorError {
        MirrorError(reason.into())
    }
}

/// The text can quote the server.
impl From<NacosError> for MirrorError {
    fn from(error: NacosError) -> MirrorError {
        MirrorError(shorten(&error).replace(char::is_control, " "))
    }
}

impl From<ApiError> for MirrorError {
    fn from(error: ApiError) -> MirrorError {
        MirrorError(error.into_message().text)
    }
}

impl From<CatalogError> for MirrorError {
    fn from(error: CatalogError) -> MirrorError {
        MirrorError(error.to_string())
    }
}

impl From<CorruptRecord> for MirrorError {
    fn from(error: CorruptRecord) -> MirrorError {
        MirrorError(error.to_string())
    }
}

impl From<RejectionReason> for MirrorError {
    fn from(reason: RejectionReason) -> MirrorError {
        CatalogError::Rejected(reason).into()
    }
}
