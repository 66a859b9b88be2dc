//! Applications and addresses: two other ways to group the instances of services.

use orana_core::{NamespaceId, Revision};
use serde::{Deserialize, Serialize};

use crate::Page;
use crate::drains::DrainStatus;
use crate::monitor::CallStatistics;
use crate::processes::Process;

list_request! {
    /// Lists applications with their Dubbo versions. An application has a row for each of its namespaces.
    pub struct ListApplications {
        /// Only this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
    }
}
endpoint!(ListApplications => ApplicationList, GET "/v1/applications", Query);

/// A page of applications.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ApplicationList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub applications: Vec<Application>,
    /// The Dubbo versions on all pages.
    pub releases: Vec<String>,
}

/// An application in one namespace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Application {
    /// Its name.
    pub name: String,
    /// The namespace.
    pub namespace: NamespaceId,
    /// The number of its processes.
    pub instances: usize,
    /// The number of services that it provides.
    pub services_provided: usize,
    /// The number of services that it calls.
    pub services_called: usize,
    /// Its Dubbo versions.
    pub releases: Vec<String>,
    /// Its calls in the last complete minute.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

list_request! {
    /// Shows one application with its instances.
    pub struct GetApplication {
        /// The application.
        #[serde(skip)]
        pub name: String,
        /// Only this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
    }
}
endpoint!(GetApplication => ApplicationDetails, GET "/v1/applications/{name}", Query, path(name));

/// One application with a page of its instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ApplicationDetails {
    /// The position in the list of instances.
    #[serde(flatten)]
    pub page: Page,
    /// Its name.
    pub name: String,
    /// The namespaces in which it runs.
    pub namespaces: Vec<NamespaceId>,
    /// The ids of the services that it provides.
    pub provides: Vec<String>,
    /// The ids of the services that it calls.
    pub calls: Vec<String>,
    /// Its Dubbo versions.
    pub releases: Vec<String>,
    /// The keys that its own configs and the shared ones that it reads define differently.
    pub key_conflicts: Vec<crate::Message>,
    /// The rows.
    pub instances: Vec<ApplicationInstance>,
}

/// A process of an application.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ApplicationInstance {
    /// The process.
    #[serde(flatten)]
    pub process: Process,
    /// Its namespace.
    pub namespace: NamespaceId,
    /// Its calls in the last complete minute.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

/// Shows the callers of an application, and the applications that it calls.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetApplicationGraph {
    /// The application.
    #[serde(skip)]
    pub name: String,
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
}
endpoint!(GetApplicationGraph => ApplicationGraph, GET "/v1/applications/{name}/graph", Query, path(name));

/// The neighbors of an application, the busiest one first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ApplicationGraph {
    /// The application.
    pub name: String,
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The applications that call it.
    pub callers: Vec<Neighbor>,
    /// The applications that it calls.
    pub called: Vec<Neighbor>,
}

/// An application at the other end of calls.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Neighbor {
    /// Its name.
    pub name: String,
    /// The number of services between the two applications.
    pub services: usize,
    /// Their calls in the last complete minute.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

list_request! {
    /// Shows all registrations of a host or a process.
    pub struct GetAddress {
        /// `HOST` or `HOST:PORT`.
        #[serde(skip)]
        pub host: String,
        /// Only this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
    }
}
endpoint!(GetAddress => AddressDetails, GET "/v1/addresses/{host}", Query, path(host));

/// An address with a page of its registrations.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AddressDetails {
    /// The position in the list of registrations.
    #[serde(flatten)]
    pub page: Page,
    /// `HOST` or `HOST:PORT`.
    pub address: String,
    /// The drains that concern it.
    pub drains: Vec<DrainStatus>,
    /// The rows, sorted by service.
    pub registrations: Vec<AddressRegistration>,
}

/// A provider or consumer of one service at an address.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AddressRegistration {
    /// The provider or consumer.
    #[serde(flatten)]
    pub process: Process,
    /// The id of the service.
    pub service: String,
    /// The namespace of the service.
    pub namespace: NamespaceId,
    /// The time until its lease expires without a renewal, if this member knows it.
    pub expires_in_ms: Option<u64>,
}
