//! The paths of Eureka's REST interface. `/eureka/v2/…` is the same as `/eureka/…`.

use std::borrow::Cow;

use axum::http::Method;
use orana_core::percent;

use crate::error::EurekaError;

/// What a client wants, with the names in the path of its request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EurekaRequest {
    ListApplications,
    ListChanges,
    GetApplication(String),
    GetInstance(InstanceName),
    FindInstance { id: String },
    ListVip { name: String, is_secure: bool },
    Register { app: String },
    Renew(InstanceName),
    Cancel(InstanceName),
    SetStatus(InstanceName),
    DeleteStatus(InstanceName),
    SetMetadata(InstanceName),
    ReplicateBatch,
    ListStatusOverrides,
    GetServerStatus,
    SetAsgStatus,
}

/// Identifies an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InstanceName {
    /// The application in upper case.
    pub(crate) app: String,
    pub(crate) id: String,
}

impl EurekaRequest {
    /// The application, unless the request concerns all of them.
    pub(crate) fn application(&self) -> Option<&str> {
        use EurekaRequest::{
            Cancel, DeleteStatus, GetApplication, GetInstance, Register, Renew, SetMetadata, SetStatus,
        };
        match self {
            GetApplication(app) | Register { app } => Some(app),
            GetInstance(name) | Renew(name) | Cancel(name) | SetStatus(name) | DeleteStatus(name)
            | SetMetadata(name) => Some(&name.app),
            _ => None,
        }
    }

    /// Reads the method and the path, which is still percent-encoded.
    pub(crate) fn parse(method: &Method, path: &str) -> Result<EurekaRequest, EurekaError> {
        let path = path.strip_prefix("/eureka/").ok_or(EurekaError::NotFound)?;
        let path = path.strip_prefix("v2/").unwrap_or(path);
        let segments: Result<Vec<_>, _> = path.trim_end_matches('/').split('/').map(decode).collect();
        let segments = segments?;
        let segments: Vec<&str> = segments.iter().map(|segment| &**segment).collect();
        let instance = |app: &str, id: &str| InstanceName {
            app: app.to_uppercase(),
            id: id.to_owned(),
        };
        let method = match method.as_str() {
            // The server leaves out the body.
            "HEAD" => "GET",
            method => method,
        };
        Ok(match (method, segments.as_slice()) {
            ("GET", ["apps"]) => EurekaRequest::ListApplications,
            ("GET", ["apps", "delta"]) => EurekaRequest::ListChanges,
            ("GET", ["apps", app]) => EurekaRequest::GetApplication(app.to_uppercase()),
            ("POST", ["apps", app]) => EurekaRequest::Register {
                app: app.to_uppercase(),
            },
            ("GET", ["apps", app, id]) => EurekaRequest::GetInstance(instance(app, id)),
            ("PUT", ["apps", app, id]) => EurekaRequest::Renew(instance(app, id)),
            ("DELETE", ["apps", app, id]) => EurekaRequest::Cancel(instance(app, id)),
            ("PUT", ["apps", app, id, "status"]) => EurekaRequest::SetStatus(instance(app, id)),
            ("DELETE", ["apps", app, id, "status"]) => EurekaRequest::DeleteStatus(instance(app, id)),
            ("PUT", ["apps", app, id, "metadata"]) => EurekaRequest::SetMetadata(instance(app, id)),
            ("GET", ["instances", id]) => EurekaRequest::FindInstance { id: (*id).to_owned() },
            ("GET", ["vips", name]) => EurekaRequest::ListVip {
                name: (*name).to_owned(),
                is_secure: false,
            },
            ("GET", ["svips", name]) => EurekaRequest::ListVip {
                name: (*name).to_owned(),
                is_secure: true,
            },
            ("POST", ["peerreplication", "batch"]) => EurekaRequest::ReplicateBatch,
            ("GET", ["serverinfo", "statusoverrides"]) => EurekaRequest::ListStatusOverrides,
            ("GET", ["status"]) => EurekaRequest::GetServerStatus,
            ("PUT", ["asg", _, "status"]) => EurekaRequest::SetAsgStatus,
            (
                _,
                ["apps"]
                | ["apps", ..]
                | ["instances" | "vips" | "svips", _]
                | ["peerreplication", "batch"]
                | ["serverinfo", "statusoverrides"]
                | ["status"]
                | ["asg", _, "status"],
            ) if segments.len() <= 4 => return Err(EurekaError::Method),
            _ => return Err(EurekaError::NotFound),
        })
    }
}

/// Decodes a part of a path, in which `+` is an ordinary character.
fn decode(segment: &str) -> Result<String, EurekaError> {
    let decoded = percent::decode(&segment.replace('+', "%2B")).map(Cow::into_owned);
    decoded.map_err(|error| EurekaError::Invalid(format!("the path cannot be decoded: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(method: &str, path: &str) -> Result<EurekaRequest, EurekaError> {
        EurekaRequest::parse(&method.parse().expect("a method"), path)
    }

    #[test]
    fn paths_work_with_and_without_version_and_final_slash() {
        for path in ["/eureka/apps", "/eureka/apps/", "/eureka/v2/apps", "/eureka/v2/apps/"] {
            assert_eq!(parse("GET", path), Ok(EurekaRequest::ListApplications), "{path}");
        }
        for path in ["/eureka/v1/apps", "/eureka/", "/eureka/apps2", "/eureka/apps/a/b/c/d"] {
            assert_eq!(parse("GET", path), Err(EurekaError::NotFound), "{path}");
        }
    }

    #[test]
    fn names_are_decoded_and_applications_are_in_upper_case() {
        let name = InstanceName {
            app: "A SHOP".to_owned(),
            id: "h:a+b:1/é".to_owned(),
        };
        let path = "/eureka/apps/a%20shop/h%3Aa+b:1%2F%C3%A9";
        assert_eq!(parse("PUT", path), Ok(EurekaRequest::Renew(name.clone())));
        assert_eq!(
            parse("DELETE", &format!("{path}/status")),
            Ok(EurekaRequest::DeleteStatus(name))
        );
        assert!(matches!(
            parse("PUT", "/eureka/apps/a/%ff"),
            Err(EurekaError::Invalid(_))
        ));
    }

    #[test]
    fn a_wrong_method_is_told_from_a_wrong_path() {
        assert_eq!(parse("PATCH", "/eureka/apps/a/b"), Err(EurekaError::Method));
        assert_eq!(parse("GET", "/eureka/peerreplication/batch/"), Err(EurekaError::Method));
        let register = EurekaRequest::Register {
            app: "DELTA".to_owned(),
        };
        assert_eq!(parse("POST", "/eureka/apps/delta"), Ok(register));
    }
}
