//! Gives the boxed errors of tower's layers the codes of Dubbo.

use std::error::Error as StdError;
use std::fmt;

use tower::BoxError;
use tower::load_shed::error::Overloaded;
use tower::timeout::error::Elapsed;

use crate::instance::NoInstanceError;
use crate::{Error, ErrorCode};

/// A boxed error as the source of another one.
#[derive(Debug)]
struct LayerError(BoxError);

/// Converts the error of a stack of layers.
///
/// | error, or one of its sources | code |
/// |---|---|
/// | an [`Error`] | its own; the error itself is returned unchanged |
/// | a [`NoInstanceError`], only as the error itself | [`Network`](ErrorCode::Network) |
/// | `Elapsed` of `Timeout` | [`Timeout`](ErrorCode::Timeout) |
/// | `Overloaded` of `LoadShed` | [`LimitExceeded`](ErrorCode::LimitExceeded) |
/// | any other | [`Unknown`](ErrorCode::Unknown) |
pub fn to_error(error: impl Into<BoxError>) -> Error {
    let error = match error.into().downcast::<Error>() {
        Ok(own) => return *own,
        Err(other) => other,
    };
    let error = match error.downcast::<NoInstanceError>() {
        Ok(no_instance) => return Error::from(*no_instance),
        Err(other) => other,
    };
    let message = format!("a tower layer has ended the call: {error}");
    Error::new(code_of(&*error), message).with_source(LayerError(error))
}

fn code_of(error: &(dyn StdError + 'static)) -> ErrorCode {
    if let Some(own) = error.downcast_ref::<Error>() {
        own.code()
    } else if error.is::<Elapsed>() {
        ErrorCode::Timeout
    } else if error.is::<Overloaded>() {
        ErrorCode::LimitExceeded
    } else {
        error.source().map_or(ErrorCode::Unknown, code_of)
    }
}

impl fmt::Display for LayerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl StdError for LayerError {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.0.source()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("wrapped")]
    struct Wrapped(#[source] Elapsed);

    #[test]
    fn the_errors_of_layers_get_codes() {
        let cases: [(BoxError, ErrorCode); 4] = [
            (Elapsed::new().into(), ErrorCode::Timeout),
            (Wrapped(Elapsed::new()).into(), ErrorCode::Timeout),
            (Overloaded::new().into(), ErrorCode::LimitExceeded),
            ("no ticket".into(), ErrorCode::Unknown),
        ];
        for (error, code) in cases {
            let text = error.to_string();
            let converted = to_error(error);
            assert_eq!(converted.code(), code);
            assert!(converted.message().ends_with(&text), "{converted}");
        }
    }

    #[test]
    fn an_exception_passes_unchanged() {
        let thrown = Error::java_exception("java.lang.IllegalStateException", "closed");
        assert_eq!(to_error(thrown.clone()).exception(), thrown.exception());
    }
}
