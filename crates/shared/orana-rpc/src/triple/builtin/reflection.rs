//! `grpc.reflection.v1.ServerReflection` and `v1alpha`: lists the services of a port, and returns the
//! compiled `.proto` files of those that have some.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use orana_core::{BoxFuture, EncodedArguments, GrpcStatus, MethodKind, RpcError, RpcReply};
use prost::Message;

use crate::exporter::Exporter;
use crate::messages::{decode_protobuf_stream, protobuf_responses, request_stream};
use crate::service::{MethodDefinition, Service, ServiceDefinition};

pub(super) const V1: &str = "grpc.reflection.v1.ServerReflection";
pub(super) const V1_ALPHA: &str = "grpc.reflection.v1alpha.ServerReflection";

/// The compiled `reflection.proto` of both versions.
const DESCRIPTORS: &[u8] = include_bytes!("reflection.binpb");

#[derive(Clone, PartialEq, Message)]
struct ReflectionRequest {
    #[prost(string, tag = "1")]
    host: String,
    #[prost(oneof = "Query", tags = "3, 4, 5, 6, 7")]
    query: Option<Query>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum Query {
    #[prost(string, tag = "3")]
    FileByName(String),
    #[prost(string, tag = "4")]
    FileContainingSymbol(String),
    #[prost(message, tag = "5")]
    FileContainingExtension(ExtensionRequest),
    #[prost(string, tag = "6")]
    ExtensionNumbers(String),
    #[prost(string, tag = "7")]
    ListServices(String),
}

#[derive(Clone, PartialEq, Message)]
struct ExtensionRequest {
    #[prost(string, tag = "1")]
    containing_type: String,
    #[prost(int32, tag = "2")]
    number: i32,
}

#[derive(Clone, PartialEq, Message)]
struct ReflectionResponse {
    #[prost(string, tag = "1")]
    valid_host: String,
    #[prost(message, optional, tag = "2")]
    original_request: Option<ReflectionRequest>,
    #[prost(oneof = "Reply", tags = "4, 6, 7")]
    response: Option<Reply>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum Reply {
    #[prost(message, tag = "4")]
    Files(FileList),
    #[prost(message, tag = "6")]
    Services(ServiceList),
    #[prost(message, tag = "7")]
    Error(ReflectionError),
}

#[derive(Clone, PartialEq, Message)]
struct FileList {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    files: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct ServiceList {
    #[prost(message, repeated, tag = "1")]
    services: Vec<ServiceName>,
}

#[derive(Clone, PartialEq, Message)]
struct ServiceName {
    #[prost(string, tag = "1")]
    name: String,
}

#[derive(Clone, PartialEq, Message)]
struct ReflectionError {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
}

/// `google.protobuf.FileDescriptorSet` with files that stay encoded.
#[derive(Clone, PartialEq, Message)]
struct EncodedFileSet {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    files: Vec<Bytes>,
}

/// The names in a `google.protobuf.FileDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
struct FileNames {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    package: String,
    #[prost(string, repeated, tag = "3")]
    dependencies: Vec<String>,
    #[prost(message, repeated, tag = "4")]
    messages: Vec<TypeNames>,
    #[prost(message, repeated, tag = "5")]
    enums: Vec<ServiceName>,
    #[prost(message, repeated, tag = "6")]
    services: Vec<ServiceMethodNames>,
}

/// The names in a `DescriptorProto`.
#[derive(Clone, PartialEq, Message)]
struct TypeNames {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "3")]
    messages: Vec<TypeNames>,
    #[prost(message, repeated, tag = "4")]
    enums: Vec<ServiceName>,
}

/// The names in a `ServiceDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
struct ServiceMethodNames {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "2")]
    methods: Vec<ServiceName>,
}

/// The reflection service of one port.
pub(super) struct ReflectionService {
    definition: ServiceDefinition,
    exporter: Exporter,
}

/// The compiled `.proto` files of all services, by name.
#[derive(Default)]
struct FileIndex {
    files: BTreeMap<String, (Bytes, Vec<String>)>,
    /// The file of each message, enumeration, service and method.
    symbols: BTreeMap<String, String>,
}

impl ReflectionService {
    pub(super) fn new(interface: &'static str, exporter: Exporter) -> ReflectionService {
        let package = interface.trim_end_matches(".ServerReflection");
        let method = MethodDefinition::protobuf(
            "ServerReflectionInfo",
            format!("{package}.ServerReflectionRequest"),
            format!("{package}.ServerReflectionResponse"),
        );
        let methods = vec![method.with_kind(MethodKind::BidirectionalStream)];
        ReflectionService {
            definition: ServiceDefinition::new(interface, methods).with_file_descriptors(DESCRIPTORS),
            exporter,
        }
    }
}

impl Service for ReflectionService {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, _: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let requests = decode_protobuf_stream::<ReflectionRequest>(request_stream(arguments)?);
            let exporter = self.exporter.clone();
            Ok(protobuf_responses(requests.map(move |request| {
                let request = request?;
                Ok(ReflectionResponse {
                    valid_host: request.host.clone(),
                    response: Some(respond(&exporter, request.query.as_ref())),
                    original_request: Some(request),
                })
            })))
        })
    }
}

fn respond(exporter: &Exporter, query: Option<&Query>) -> Reply {
    let (name, files) = match query {
        Some(Query::ListServices(_)) => return Reply::Services(services(exporter)),
        Some(Query::FileByName(name)) => (name, FileIndex::new(exporter).with_dependencies(name)),
        Some(Query::FileContainingSymbol(symbol)) => {
            let index = FileIndex::new(exporter);
            let file = index.symbols.get(symbol).map(|name| index.with_dependencies(name));
            (symbol, file.unwrap_or_default())
        }
        Some(Query::FileContainingExtension(_) | Query::ExtensionNumbers(_)) | None => {
            return Reply::Error(ReflectionError {
                code: i32::from(GrpcStatus::UNIMPLEMENTED.0),
                message: "extensions are not supported".to_owned(),
            });
        }
    };
    match files.is_empty() {
        false => Reply::Files(FileList { files }),
        true => Reply::Error(ReflectionError {
            code: i32::from(GrpcStatus::NOT_FOUND.0),
            message: format!("no compiled .proto file of `{name}` is known; services with Java types have none"),
        }),
    }
}

fn services(exporter: &Exporter) -> ServiceList {
    let exported = exporter
        .definitions()
        .into_iter()
        .map(|definition| definition.interface.to_string());
    let builtin = ["grpc.health.v1.Health", V1, V1_ALPHA].map(str::to_owned);
    let mut names: Vec<String> = exported.chain(builtin).collect();
    names.sort();
    names.dedup();
    ServiceList {
        services: names.into_iter().map(|name| ServiceName { name }).collect(),
    }
}

impl FileIndex {
    fn new(exporter: &Exporter) -> FileIndex {
        let mut index = FileIndex::default();
        let definitions: Vec<Arc<ServiceDefinition>> = exporter.definitions();
        let exported = definitions.iter().map(|definition| &*definition.file_descriptors);
        for descriptors in exported.chain([super::health::DESCRIPTORS, DESCRIPTORS]) {
            index.add(descriptors);
        }
        index
    }

    /// Adds the files of a descriptor set. Invalid files are left out, with a warning.
    fn add(&mut self, descriptors: &[u8]) {
        let files = EncodedFileSet::decode(descriptors).map(|set| set.files);
        let files = files.unwrap_or_else(|error| {
            tracing::warn!(%error, "the file descriptors of a service are invalid");
            Vec::new()
        });
        for file in files {
            let names = match FileNames::decode(file.clone()) {
                Ok(names) => names,
                Err(error) => {
                    tracing::warn!(%error, "a file descriptor of a service is invalid");
                    continue;
                }
            };
            let mut symbols = Vec::new();
            let package = &names.package;
            add_types(package, &names.messages, &names.enums, &mut symbols);
            for service in &names.services {
                let service_name = qualified(package, &service.name);
                let methods = service
                    .methods
                    .iter()
                    .map(|method| qualified(&service_name, &method.name));
                symbols.extend(methods);
                symbols.push(service_name);
            }
            let symbols = symbols.into_iter().map(|symbol| (symbol, names.name.clone()));
            self.symbols.extend(symbols);
            self.files.insert(names.name, (file, names.dependencies));
        }
    }

    /// The file with this name and all files that it needs.
    fn with_dependencies(&self, name: &str) -> Vec<Bytes> {
        let mut names = vec![name];
        let mut position = 0;
        let mut files = Vec::new();
        while let Some(name) = names.get(position) {
            position += 1;
            let Some((file, dependencies)) = self.files.get(*name) else {
                continue;
            };
            files.push(file.clone());
            for dependency in dependencies {
                if !names.contains(&dependency.as_str()) {
                    names.push(dependency);
                }
            }
        }
        files
    }
}

fn add_types(scope: &str, messages: &[TypeNames], enums: &[ServiceName], symbols: &mut Vec<String>) {
    symbols.extend(enums.iter().map(|known| qualified(scope, &known.name)));
    for message in messages {
        let name = qualified(scope, &message.name);
        add_types(&name, &message.messages, &message.enums, symbols);
        symbols.push(name);
    }
}

fn qualified(scope: &str, name: &str) -> String {
    match scope {
        "" => name.to_owned(),
        scope => format!("{scope}.{name}"),
    }
}
