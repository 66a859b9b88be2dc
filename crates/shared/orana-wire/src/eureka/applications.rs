//! Lists of instances: the whole registry or a delta (`Applications` in Eureka).

use std::sync::Arc;

use serde::Deserialize;
use serde::de::{IgnoredAny, MapAccess, SeqAccess};

use super::document::DocumentFormat;
use super::instance::{InstanceFields, InstanceInfo};
use super::xml::read_document;
use crate::lenient_json::{
    JsonScalar, LenientObject, LenientReader, LenientVisitor, ObjectFields, StrictObject, read_fields,
};

/// Maximum number of instances in one response.
pub const MAX_INSTANCES: usize = 200_000;

/// A list of instances with the hash of the whole registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applications {
    /// The server's count of instances for each status, as text. `None` if the server did not send it.
    pub hash_code: Option<String>,
    /// The instances of all applications.
    pub instances: Vec<InstanceInfo>,
    /// Entries that are not valid instances.
    pub skipped: SkippedInstances,
}

/// Invalid entries that were skipped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SkippedInstances {
    /// Number of skipped entries.
    pub count: usize,
    /// The first skipped entry and the reason.
    pub first: Option<Arc<str>>,
}

/// Why a document of Eureka cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EurekaDecodeError {
    /// The body is not valid JSON or is truncated.
    #[error("invalid JSON: {0}")]
    Json(String),
    /// The JSON document has another structure.
    #[error("the document has no `{0}`")]
    Missing(&'static str),
    /// The body is not valid XML.
    #[error("invalid XML: {0}")]
    Xml(String),
    /// The registered instance is incomplete. The words are those of Netflix' server.
    #[error("{0}")]
    Instance(&'static str),
    /// The response contains too many instances.
    #[error("the response contains more than {MAX_INSTANCES} instances")]
    TooMany,
}

/// Decodes the response to `apps` or `apps/delta`.
///
/// # Errors
/// The body is not such a response, or it contains more than [`MAX_INSTANCES`] instances.
pub fn decode_applications(bytes: &[u8]) -> Result<Applications, EurekaDecodeError> {
    match decode_response(bytes)?.applications {
        Some(applications) if applications.instances.len() > MAX_INSTANCES => Err(EurekaDecodeError::TooMany),
        Some(applications) => Ok(applications),
        None => Err(EurekaDecodeError::Missing("applications")),
    }
}

/// Decodes the response to `apps/APP`.
///
/// # Errors
/// The body is not such a response.
pub fn decode_application(bytes: &[u8]) -> Result<Applications, EurekaDecodeError> {
    decode_response(bytes)?
        .application
        .ok_or(EurekaDecodeError::Missing("application"))
}

/// Decodes the response to `apps/APP/ID`.
///
/// # Errors
/// The body does not contain an instance.
pub fn decode_instance(bytes: &[u8]) -> Result<InstanceInfo, EurekaDecodeError> {
    let instance = decode_response(bytes)?.instance.and_then(|fields| fields.build().ok());
    instance.ok_or(EurekaDecodeError::Missing("instance"))
}

/// Decodes the body of a registration.
///
/// # Errors
/// The body does not contain an instance, or the instance is incomplete.
pub fn decode_registration(format: DocumentFormat, bytes: &[u8]) -> Result<InstanceInfo, EurekaDecodeError> {
    let fields = match format {
        DocumentFormat::Json => decode_response(bytes)?.instance,
        DocumentFormat::Xml => {
            let text = std::str::from_utf8(bytes).map_err(|error| EurekaDecodeError::Xml(error.to_string()))?;
            let (root, value) = read_document(text).map_err(|error| EurekaDecodeError::Xml(error.to_string()))?;
            let read = |value: serde_json::Value| LenientObject::deserialize(value).map(|fields| fields.0).ok();
            (root == "instance").then_some(value).and_then(read)
        }
    };
    let fields = fields.ok_or(EurekaDecodeError::Missing("instance"))?;
    fields.build_registration().map_err(EurekaDecodeError::Instance)
}

fn decode_response(bytes: &[u8]) -> Result<ResponseFields, EurekaDecodeError> {
    match serde_json::from_slice(bytes) {
        Ok(StrictObject(response)) => Ok(response),
        Err(error) => Err(EurekaDecodeError::Json(error.to_string())),
    }
}

impl SkippedInstances {
    fn add(&mut self, count: usize, application: &str, reason: &str) {
        self.count += count;
        if self.first.is_none() && count > 0 {
            self.first = Some(format!("an instance of `{application}`: {reason}").into());
        }
    }
}

/// The outermost object of a response.
#[derive(Default)]
struct ResponseFields {
    applications: Option<Applications>,
    application: Option<Applications>,
    instance: Option<InstanceFields>,
}

impl ObjectFields for ResponseFields {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        match key {
            "applications" => self.applications = Some(map.next_value::<StrictObject<_>>()?.0),
            "application" => self.application.insert(Applications::default()).read_field(key, map)?,
            "instance" => self.instance = Some(map.next_value::<LenientObject<_>>()?.0),
            _ => drop(map.next_value::<IgnoredAny>()?),
        }
        Ok(())
    }
}

impl ObjectFields for Applications {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        match key {
            // Netflix escapes the underscore in its JSON; other servers do not.
            "apps__hashcode" | "apps_hashcode" => self.hash_code = map.next_value::<JsonScalar>()?.into_text(),
            "application" => map.next_value_seed(LenientVisitor(OneOrMany(self)))?,
            _ => drop(map.next_value::<IgnoredAny>()?),
        }
        Ok(())
    }
}

/// Reads a list of objects, or a single object in place of a list with one element.
struct OneOrMany<'a, C>(&'a mut C);

/// Receives the objects of a list.
trait ObjectCollector {
    fn collect_object<'de, A: MapAccess<'de>>(&mut self, map: A) -> Result<(), A::Error>;

    /// Counts a value that is not an object.
    fn skip_value(&mut self);
}

impl<'de, C: ObjectCollector> LenientReader<'de> for OneOrMany<'_, C> {
    type Value = ();

    fn read_scalar(self, scalar: JsonScalar) {
        // Lists and objects are read below, so this is `null`, which means that there is nothing.
        if scalar != JsonScalar::Other {
            self.0.skip_value();
        }
    }

    fn read_list<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items
            .next_element_seed(LenientVisitor(OneOrMany(&mut *self.0)))?
            .is_some()
        {}
        Ok(())
    }

    fn read_object<A: MapAccess<'de>>(self, map: A) -> Result<(), A::Error> {
        self.0.collect_object(map)
    }
}

/// Collects applications.
impl ObjectCollector for Applications {
    fn collect_object<'de, A: MapAccess<'de>>(&mut self, mut map: A) -> Result<(), A::Error> {
        let mut name = String::new();
        let mut read = InstanceCollector {
            instances: Vec::new(),
            // One instance above the limit is enough for the error.
            room: (MAX_INSTANCES + 1).saturating_sub(self.instances.len()),
            skipped: 0,
            reason: "",
        };
        while let Some(key) = map.next_key::<String>()? {
            match key.as_str() {
                "name" => {
                    let text = map.next_value::<JsonScalar>()?.into_text();
                    name = text.unwrap_or_default().to_uppercase();
                }
                "instance" => map.next_value_seed(LenientVisitor(OneOrMany(&mut read)))?,
                _ => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        self.skipped.add(read.skipped, &name, read.reason);
        for mut instance in read.instances {
            if instance.app.is_empty() {
                instance.app.clone_from(&name);
            }
            match instance.app.is_empty() {
                true => self.skipped.add(1, &name, "the application is missing"),
                false => self.instances.push(instance),
            }
        }
        Ok(())
    }

    fn skip_value(&mut self) {
        self.skipped.add(1, "", "the application is not an object");
    }
}

/// The instances of one application.
struct InstanceCollector {
    instances: Vec<InstanceInfo>,
    /// How many instances are kept.
    room: usize,
    skipped: usize,
    /// Why the last invalid instance was skipped.
    reason: &'static str,
}

impl ObjectCollector for InstanceCollector {
    fn collect_object<'de, A: MapAccess<'de>>(&mut self, map: A) -> Result<(), A::Error> {
        match read_fields::<InstanceFields, _>(map)?.build() {
            Ok(instance) if self.instances.len() < self.room => self.instances.push(instance),
            Ok(_) => {}
            Err(reason) => (self.skipped, self.reason) = (self.skipped + 1, reason),
        }
        Ok(())
    }

    fn skip_value(&mut self) {
        (self.skipped, self.reason) = (self.skipped + 1, "the instance is not an object");
    }
}
