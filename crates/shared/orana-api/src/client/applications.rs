//! The requests of applications, which `docs/guides/http.md` describes: instances, leases and documents.

use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};

use super::api_client::ApiClient;
use super::error::ClientError;
use crate::encode_segment;
use crate::imports::{CopyRequest, CopyResponse};
use crate::instances::{
    GrantedLease, HttpMemberList, INSTANCES_HEADER, InstanceList, InstanceRequest, InterfaceList, LeaseRequest,
    MEMBERS_HEADER, PROVISIONAL_HEADER, RegisteredInstance, StoredDocument,
};

/// The answer to the renewal of a lease.
#[derive(Debug)]
pub struct LeaseRenewal {
    /// `None` if a proxy has removed their header.
    pub members: Option<HttpMemberList>,
    /// Whether the member can still lose the changes of the lease that it has acknowledged.
    pub is_provisional: bool,
    /// The number of instances that the lease owns. `None` if the answer does not tell.
    pub instances: Option<usize>,
}

/// Names the registration to remove.
#[derive(Clone, Copy, Debug)]
pub struct Deregistration<'a> {
    /// The name of the service, or a directory of a Dubbo registry.
    pub service: &'a str,
    /// The id within the service.
    pub id: &'a str,
    /// The path of the shared lease that owns the registration. Those of other clients then stay.
    pub lease: Option<&'a str>,
    /// Whether the lease continues, even if it has no other instance.
    pub keeps_lease: bool,
}

impl Deregistration<'_> {
    fn target(&self) -> String {
        let mut query = Vec::new();
        if self.keeps_lease {
            query.push("keep-lease=true".to_owned());
        }
        if let Some(lease) = self.lease {
            query.push(format!("lease={}", encode_segment(lease)));
        }
        let path = instance_path(self.service, self.id);
        if query.is_empty() {
            return path;
        }
        format!("{path}?{}", query.join("&"))
    }
}

impl ApiClient {
    /// Adds the namespace of the client to a path and its query.
    pub fn with_namespace(&self, target: String) -> String {
        match &self.namespace {
            Some(namespace) if target.contains('?') => format!("{target}&namespace={namespace}"),
            Some(namespace) => format!("{target}?namespace={namespace}"),
            None => target,
        }
    }

    /// Registers an instance, or updates it.
    pub async fn register(&self, request: &InstanceRequest) -> Result<RegisteredInstance, ClientError> {
        self.post(&self.with_namespace("/v1/instances".to_owned()), request)
            .await
    }

    /// Removes a registration.
    pub async fn deregister(&self, request: Deregistration<'_>) -> Result<(), ClientError> {
        self.delete(&self.with_namespace(request.target())).await
    }

    /// Renews the lease of one instance.
    pub async fn renew_instance(&self, service: &str, id: &str) -> Result<(), ClientError> {
        let lease = format!("{}/lease", instance_path(service, id));
        self.renew_lease(&self.with_namespace(lease)).await.map(drop)
    }

    /// Reads the instances of a service.
    pub async fn instances(&self, service: &str) -> Result<InstanceList, ClientError> {
        self.get(&self.with_namespace(service_path(service))).await
    }

    /// Reads the interfaces of the Dubbo registry in the directory `root`.
    pub async fn interfaces(&self, root: &str) -> Result<InterfaceList, ClientError> {
        let target = format!("/v1/interfaces?root={}", encode_segment(root));
        self.get(&self.with_namespace(target)).await
    }

    /// Reads the addresses of the members.
    pub async fn members(&self) -> Result<HttpMemberList, ClientError> {
        self.get("/v1/members").await
    }

    /// Requests a lease for several instances.
    pub async fn grant_lease(&self, ttl: Duration) -> Result<GrantedLease, ClientError> {
        let ttl = format!("{}ms", ttl.as_millis());
        self.post("/v1/leases", &LeaseRequest { ttl: Some(ttl) }).await
    }

    /// Renews the lease with this path.
    pub async fn renew_lease(&self, lease: &str) -> Result<LeaseRenewal, ClientError> {
        let response = self.exchange(Method::PUT, lease, Bytes::new()).await?;
        let header = response.headers().get(MEMBERS_HEADER);
        let list = header.and_then(|list| list.to_str().ok());
        let members = list.map(|list| HttpMemberList {
            members: list.split_terminator(',').map(str::to_owned).collect(),
            cluster: None,
        });
        let count = response.headers().get(INSTANCES_HEADER);
        Ok(LeaseRenewal {
            members,
            instances: count.and_then(|count| count.to_str().ok()?.parse().ok()),
            is_provisional: response.headers().contains_key(PROVISIONAL_HEADER),
        })
    }

    /// Ends the lease with this path, and removes its instances.
    pub async fn end_lease(&self, lease: &str) -> Result<(), ClientError> {
        self.delete(lease).await
    }

    /// Reads the document at a path of the tree.
    pub async fn document(&self, path: &str) -> Result<StoredDocument, ClientError> {
        self.get(&self.with_namespace(document_path(path))).await
    }

    /// Writes a document. Returns false if it does not have the `version` any more.
    pub async fn put_document(&self, path: &str, text: &str, version: Option<i32>) -> Result<bool, ClientError> {
        let target = match version {
            Some(version) => format!("{}?version={version}", document_path(path)),
            None => document_path(path),
        };
        let target = self.with_namespace(target);
        match self.exchange(Method::PUT, &target, text.to_owned().into()).await {
            Err(error) if version.is_some() && error.status() == Some(StatusCode::PRECONDITION_FAILED) => Ok(false),
            written => written.map(|_| true),
        }
    }

    /// Removes a document.
    pub async fn remove_document(&self, path: &str) -> Result<(), ClientError> {
        self.delete(&self.with_namespace(document_path(path))).await
    }

    /// Copies registrations of another registry.
    pub async fn copy_registrations(&self, request: &CopyRequest) -> Result<CopyResponse, ClientError> {
        self.post("/v1/imports/copies", request).await
    }

    async fn delete(&self, target: &str) -> Result<(), ClientError> {
        self.exchange(Method::DELETE, target, Bytes::new()).await.map(drop)
    }
}

fn service_path(service: &str) -> String {
    format!("/v1/instances/{}", encode_segment(service))
}

fn instance_path(service: &str, id: &str) -> String {
    format!("{}/{}", service_path(service), encode_segment(id))
}

fn document_path(path: &str) -> String {
    format!("/v1/documents/{}", encode_segment(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deregistration_names_its_lease() {
        let plain = Deregistration {
            service: "/services/shop",
            id: "10.0.0.5:80",
            lease: None,
            keeps_lease: false,
        };
        assert_eq!(plain.target(), "/v1/instances/%2Fservices%2Fshop/10.0.0.5:80");
        let shared = Deregistration {
            lease: Some("/v1/leases/7"),
            keeps_lease: true,
            ..plain
        };
        let query = "?keep-lease=true&lease=%2Fv1%2Fleases%2F7";
        assert_eq!(shared.target(), plain.target() + query);
    }
}
