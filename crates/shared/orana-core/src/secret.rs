//! A password or token that cannot be printed or stored by accident.

use std::fmt;

use secrecy::{ExposeSecret, SecretString};
use subtle::ConstantTimeEq;

/// A password or token. `Debug` hides the value, `==` takes the same time for all values of one length, and the memory is
/// zeroed on drop. [`Secret::expose`] is the only way to read it.
///
/// ```
/// let password = orana_core::Secret::from("hunter2");
/// assert_eq!(format!("{password:?}"), "Secret(***)");
/// assert_eq!(password.expose(), "hunter2");
/// ```
///
/// It does not implement `Display`:
///
/// ```compile_fail,E0277
/// println!("{}", orana_core::Secret::from("hunter2"));
/// ```
///
/// It implements `Deserialize` but not `Serialize`. A field that must be sent or stored opts in with
/// `#[serde(serialize_with = "Secret::serialize_exposed")]`.
#[derive(Clone, Default)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String, format = Password, description = "A password or token."))]
pub struct Secret(SecretString);

impl Secret {
    /// Returns the value. Call this where the value is hashed or sent, and do not keep a copy.
    pub fn expose(&self) -> &str {
        self.0.expose_secret()
    }

    /// Whether the value is the empty string.
    pub fn is_empty(&self) -> bool {
        self.expose().is_empty()
    }
}

#[cfg(feature = "serde")]
impl Secret {
    /// Writes the value as a plain string, for `#[serde(serialize_with)]`.
    pub fn serialize_exposed<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.expose())
    }

    /// Like [`Secret::serialize_exposed`], for a field of type `Option<Secret>`.
    pub fn serialize_exposed_option<S: serde::Serializer>(
        secret: &Option<Secret>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serde::Serialize::serialize(&secret.as_ref().map(Secret::expose), serializer)
    }
}

#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for Secret {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Secret, D::Error> {
        String::deserialize(deserializer).map(Secret::from)
    }
}

impl From<String> for Secret {
    fn from(value: String) -> Secret {
        Secret(value.into())
    }
}

impl From<&str> for Secret {
    fn from(value: &str) -> Secret {
        Secret(value.into())
    }
}

impl PartialEq for Secret {
    fn eq(&self, other: &Secret) -> bool {
        self.expose().as_bytes().ct_eq(other.expose().as_bytes()).into()
    }
}

impl Eq for Secret {}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Secret(***)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_the_value() {
        assert_eq!(format!("{:?}", Some(Secret::from("hunter2"))), "Some(Secret(***))");
    }

    #[test]
    fn secrets_are_equal_only_if_their_values_are() {
        assert_eq!(Secret::from("hunter2"), Secret::from("hunter2".to_owned()));
        assert_ne!(Secret::from("hunter2"), Secret::from("hunter3"));
        assert_ne!(Secret::from("hunter2"), Secret::from("hunter"));
    }
}
