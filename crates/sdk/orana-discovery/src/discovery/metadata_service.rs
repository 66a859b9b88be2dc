//! The service through which consumers read the metadata documents of this process: version 1 of Dubbo's
//! `MetadataService`.

use std::sync::Arc;

use orana_core::{BoxFuture, EncodedArguments, GrpcStatus, RpcError, RpcErrorCode, RpcReply};
use orana_rpc::messages::{decode_message, encode_message_reply};
use orana_rpc::{MethodDefinition, Service, ServiceDefinition, decode_arguments, encode_reply};
use orana_wire::discovery::{MetadataInfoV2, MetadataRequest};

use super::published_documents;

/// The Java interface.
const INTERFACE: &str = "org.apache.dubbo.metadata.MetadataService";

/// The version of the service.
const VERSION: &str = "1.0.0";

/// Version 2 has protobuf messages, so only Triple can call it.
const INTERFACE_2: &str = "org.apache.dubbo.metadata.MetadataServiceV2";
const VERSION_2: &str = "2.0.0";

const STRING: &str = "java.lang.String";

/// Answers with the documents that the application has published through its registries.
///
/// A provider exports it on its ports. Group and version are part of the definition; the service is not
/// registered.
pub struct MetadataService {
    application: Arc<str>,
    definition: ServiceDefinition,
}

impl MetadataService {
    /// The service of an application.
    pub fn new(application: &str) -> MetadataService {
        let methods = vec![
            MethodDefinition::new("getMetadataInfo", [STRING], "org.apache.dubbo.metadata.MetadataInfo"),
            MethodDefinition::new::<&str>("serviceName", [], STRING),
            MethodDefinition::new::<&str>("version", [], STRING),
        ];
        MetadataService {
            application: application.into(),
            definition: ServiceDefinition::new(INTERFACE, methods)
                .with_group(application.to_owned())
                .with_version(VERSION),
        }
    }

    /// The same service with protobuf messages, for Dubbo 3.3 over Triple.
    pub fn version_2(application: &str) -> MetadataService {
        let (request, response) = (
            "org.apache.dubbo.metadata.MetadataRequest",
            "org.apache.dubbo.metadata.MetadataInfoV2",
        );
        MetadataService {
            application: application.into(),
            definition: ServiceDefinition::new(
                INTERFACE_2,
                vec![MethodDefinition::protobuf("GetMetadataInfo", request, response)],
            )
            .with_group(application.to_owned())
            .with_version(VERSION_2),
        }
    }

    fn respond(&self, method: usize, arguments: &EncodedArguments) -> Result<RpcReply, RpcError> {
        match method {
            0 if self.definition.interface == INTERFACE_2 => {
                let MetadataRequest { revision } = decode_message(arguments)?;
                match published_documents::find(&self.application, &revision) {
                    Some(document) => Ok(encode_message_reply(&MetadataInfoV2::from(&*document))),
                    None => Err(RpcError::from_status(
                        GrpcStatus::NOT_FOUND,
                        "this instance does not know the revision",
                    )),
                }
            }
            0 => {
                let revision: Option<String> = decode_arguments(arguments, self.definition.methods.first()).next()?;
                let revision = revision.unwrap_or_default();
                match published_documents::find(&self.application, &revision) {
                    Some(document) => encode_reply(&*document),
                    None => Ok(RpcReply::null()),
                }
            }
            1 => encode_reply(&*self.application),
            2 => encode_reply(VERSION),
            _ => Err(RpcError::new(
                RpcErrorCode::MethodNotFound,
                format!("`{INTERFACE}` has no method {method}"),
            )),
        }
    }
}

impl Service for MetadataService {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(std::future::ready(self.respond(method, arguments)))
    }
}
