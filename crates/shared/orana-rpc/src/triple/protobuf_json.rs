//! Converts the messages of a protobuf method from and to JSON (the mapping "ProtoJSON"), with the compiled
//! `.proto` files of its service.

use bytes::Bytes;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MethodDescriptor};
use serde_json::Value as Json;

use crate::{MethodDefinition, ServiceDefinition};

/// The types of the request and of the response of one method.
pub(super) struct JsonMessages(MethodDescriptor);

impl JsonMessages {
    /// Finds a method in the files of its service. The error is a message for the caller.
    pub(super) fn of(service: &ServiceDefinition, method: &MethodDefinition) -> Result<JsonMessages, String> {
        let files = DescriptorPool::decode(&*service.file_descriptors)
            .map_err(|error| format!("the descriptors of `{}` are invalid: {error}", service.interface))?;
        let described = files.get_service_by_name(&service.interface);
        let found = described.and_then(|service| service.methods().find(|found| found.name() == method.name));
        found.map(JsonMessages).ok_or_else(|| {
            let name = &method.name;
            format!("the provider has no descriptors for the messages of `{name}`; call it with gRPC")
        })
    }

    /// Encodes the request. As for methods with Java types, it can be the only element of an array.
    pub(super) fn encode_request(&self, body: &Json) -> Result<Bytes, String> {
        let message = match body.as_array().map(Vec::as_slice) {
            Some([]) => Ok(DynamicMessage::new(self.0.input())),
            Some([only]) => DynamicMessage::deserialize(self.0.input(), only),
            _ => DynamicMessage::deserialize(self.0.input(), body),
        };
        let message =
            message.map_err(|error| format!("the body is not a valid `{}`: {error}", self.0.input().full_name()))?;
        Ok(message.encode_to_vec().into())
    }

    /// The response as JSON.
    pub(super) fn decode_response(&self, message: Bytes) -> Result<String, String> {
        let message = DynamicMessage::decode(self.0.output(), message).map_err(|error| error.to_string())?;
        serde_json::to_string(&message).map_err(|error| error.to_string())
    }
}
