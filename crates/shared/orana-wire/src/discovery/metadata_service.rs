//! The metadata document in the two versions of the metadata service: as Java objects (version 1) and as
//! Protobuf messages (version 2, `metadata_service_v2.proto`).

use std::collections::HashMap;

use super::metadata_info::{MetadataInfo, ServiceInfo};
use crate::hessian::{DecodeError, Decoder, EncodeError, Encoder, FromHessian, ToHessian, Value};

const METADATA_INFO: &str = "org.apache.dubbo.metadata.MetadataInfo";
const SERVICE_INFO: &str = "org.apache.dubbo.metadata.MetadataInfo$ServiceInfo";

/// The request of version 2.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct MetadataRequest {
    /// The revision to read.
    #[prost(string, tag = "1")]
    pub revision: String,
}

/// The response of version 2.
#[derive(Clone, PartialEq, prost::Message)]
pub struct MetadataInfoV2 {
    /// The application.
    #[prost(string, tag = "1")]
    pub app: String,
    /// The revision.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The services by match key.
    #[prost(map = "string, message", tag = "3")]
    pub services: HashMap<String, ServiceInfoV2>,
}

/// One service of a [`MetadataInfoV2`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct ServiceInfoV2 {
    /// The interface.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The group, or empty.
    #[prost(string, tag = "2")]
    pub group: String,
    /// The version, or empty.
    #[prost(string, tag = "3")]
    pub version: String,
    /// The protocol.
    #[prost(string, tag = "4")]
    pub protocol: String,
    /// The port. Not positive if the port of the instance is meant.
    #[prost(int32, tag = "5")]
    pub port: i32,
    /// The path.
    #[prost(string, tag = "6")]
    pub path: String,
    /// The parameters.
    #[prost(map = "string, string", tag = "7")]
    pub params: HashMap<String, String>,
}

impl From<&MetadataInfo> for MetadataInfoV2 {
    fn from(document: &MetadataInfo) -> MetadataInfoV2 {
        let service = |service: &ServiceInfo| ServiceInfoV2 {
            name: service.name.clone(),
            group: service.group.clone(),
            version: service.version.clone(),
            protocol: service.protocol.clone(),
            port: i32::try_from(service.port).unwrap_or_default(),
            path: service.path.clone(),
            params: service.params.clone().into_iter().collect(),
        };
        let services = document.services.iter();
        MetadataInfoV2 {
            app: document.app.clone(),
            version: document.revision.clone(),
            services: services.map(|(key, info)| (key.clone(), service(info))).collect(),
        }
    }
}

impl From<MetadataInfoV2> for MetadataInfo {
    fn from(message: MetadataInfoV2) -> MetadataInfo {
        let service = |service: ServiceInfoV2| ServiceInfo {
            group: service.group,
            name: service.name,
            params: service.params.into_iter().collect(),
            path: service.path,
            port: service.port.into(),
            protocol: service.protocol,
            version: service.version,
        };
        let services = message.services.into_iter();
        MetadataInfo {
            app: message.app,
            revision: message.version,
            services: services.map(|(key, info)| (key, service(info))).collect(),
        }
    }
}

impl ToHessian for MetadataInfo {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        let text_or_null = |text: &str| match text.is_empty() {
            true => Value::Null,
            false => Value::from(text),
        };
        let service = |service: &ServiceInfo| {
            let params = service.params.iter();
            let params = Value::map(params.map(|(key, value)| (key.as_str(), value.as_str())));
            Value::object(
                SERVICE_INFO,
                [
                    ("name", Value::from(&*service.name)),
                    ("group", text_or_null(&service.group)),
                    ("version", text_or_null(&service.version)),
                    ("protocol", Value::from(&*service.protocol)),
                    ("port", Value::from(i32::try_from(service.port).unwrap_or_default())),
                    ("path", Value::from(&*service.path)),
                    ("params", params),
                ],
            )
        };
        let services = self.services.iter();
        let services = Value::map(services.map(|(key, info)| (key.as_str(), service(info))));
        let document = [
            ("app", Value::from(&*self.app)),
            ("revision", Value::from(&*self.revision)),
            ("services", services),
        ];
        Value::object(METADATA_INFO, document).to_hessian(out)
    }
}

/// Reads the Java object, or the JSON text that the first releases sent.
impl FromHessian for MetadataInfo {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<MetadataInfo, DecodeError> {
        let value = Value::from_hessian(input)?;
        if let Some(text) = value.as_text() {
            return MetadataInfo::from_json(text).map_err(|_| DecodeError::Missing("app"));
        }
        let text = |value: &Value, field: &str| {
            let text = value.get(field).and_then(Value::as_text);
            text.unwrap_or_default().to_owned()
        };
        let service = |info: &Value| {
            let params = info.get("params").and_then(Value::as_map);
            let params = params.into_iter().flat_map(|params| params.entries.iter());
            let params = params.filter_map(|(key, value)| Some((key.as_text()?.into(), value.as_text()?.into())));
            ServiceInfo {
                group: text(info, "group"),
                name: text(info, "name"),
                params: params.collect(),
                path: text(info, "path"),
                port: info.get("port").and_then(Value::as_integer).unwrap_or_default(),
                protocol: text(info, "protocol"),
                version: text(info, "version"),
            }
        };
        let services = value.get("services").and_then(Value::as_map);
        let services = services.ok_or(DecodeError::Missing("services"))?.entries.iter();
        Ok(MetadataInfo {
            app: text(&value, "app"),
            revision: text(&value, "revision"),
            services: services
                .filter_map(|(key, info)| Some((key.as_text()?.to_owned(), service(info))))
                .collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use orana_core::ServiceUrl;

    use super::*;

    fn document() -> MetadataInfo {
        let url = |text| ServiceUrl::parse(text).unwrap();
        let urls = [url("dubbo://h:1/a.B?group=g&timeout=5&version=1"), url("tri://h:2/a.B")];
        MetadataInfo::new("demo", &urls)
    }

    #[test]
    fn both_versions_of_the_service_transport_the_whole_document() {
        let mut bytes = BytesMut::new();
        document().to_hessian(&mut Encoder::new(&mut bytes)).unwrap();
        assert_eq!(
            MetadataInfo::from_hessian(&mut Decoder::new(&bytes)).unwrap(),
            document()
        );
        assert_eq!(MetadataInfo::from(MetadataInfoV2::from(&document())), document());
    }

    #[test]
    fn a_json_text_is_read_too() {
        let mut bytes = BytesMut::new();
        Encoder::new(&mut bytes).text(&document().to_json());
        assert_eq!(
            MetadataInfo::from_hessian(&mut Decoder::new(&bytes)).unwrap(),
            document()
        );
        let mut invalid = BytesMut::new();
        Encoder::new(&mut invalid).text("no document");
        assert!(MetadataInfo::from_hessian(&mut Decoder::new(&invalid)).is_err());
        assert!(MetadataInfo::from_hessian(&mut Decoder::new(b"N")).is_err());
    }
}
