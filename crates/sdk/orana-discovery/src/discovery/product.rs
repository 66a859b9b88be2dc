//! The scheme `service-discovery-registry`: application-level discovery in the product that the parameter
//! `registry` names.

use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_rpc::ProtocolConnector;
use orana_wire::discovery::StorageType;

use super::backend::{ApplicationBackend, ApplicationBackendParts};
use super::instance_store::{InstanceFormat, InstanceStore};
use super::memory::MemoryDiscoveryClient;
use super::metadata_report::MetadataReport;
#[cfg(feature = "nacos")]
use super::nacos::NacosDiscovery;
#[cfg(feature = "orana")]
use super::orana::OranaDiscovery;
#[cfg(feature = "redis")]
use super::redis::RedisReport;
#[cfg(feature = "zookeeper")]
use super::zookeeper::ZooKeeperDiscovery;
use crate::backend::{BackendDescription, BackendEntry, RegistryBackend, RegistryBackends, parameter};
use crate::error::{RegistryError, RegistryErrorKind};

/// The scheme of application-level discovery.
pub const SCHEME: &str = "service-discovery-registry";

/// The entry in the table of backends.
pub(crate) const ENTRY: BackendEntry = BackendEntry {
    scheme: SCHEME,
    connect,
    check,
    description: BackendDescription {
        product: "the instances of Dubbo 3 applications; all parameters of the product in `registry` are valid",
        port: None,
        parameters: &[
            parameter(
                "group",
                "services",
                "node of all applications in ZooKeeper; in Nacos the group, DEFAULT_GROUP",
            ),
            parameter(
                "metadata-report",
                "",
                "URL of a metadata report besides the registry: nacos, redis or zookeeper",
            ),
            parameter(
                "metadata-type",
                "local",
                "where consumers read the services of this application: local (from it) or remote (from the registry)",
            ),
            parameter(
                "registry",
                "",
                "the product: orana, zookeeper, nacos or memory; required",
            ),
        ],
    },
};

/// The clients of a product.
struct ProductClients {
    address: Arc<str>,
    instances: Arc<dyn InstanceStore>,
    report: Arc<dyn MetadataReport>,
}

type ConnectProductFn = fn(&ServiceUrl, InstanceFormat) -> Result<ProductClients, RegistryError>;

impl ProductClients {
    fn new(address: Arc<str>, client: impl InstanceStore + MetadataReport) -> ProductClients {
        let client = Arc::new(client);
        ProductClients {
            address,
            instances: Arc::clone(&client) as _,
            report: client,
        }
    }
}

/// The products by the value of `registry`.
const PRODUCTS: &[(&str, ConnectProductFn)] = &[
    ("memory", |url, _| {
        MemoryDiscoveryClient::from_url(url).map(|client| ProductClients::new(url.address().into(), client))
    }),
    #[cfg(feature = "nacos")]
    ("nacos", |url, format| {
        NacosDiscovery::connect(url, format).map(|client| ProductClients::new(client.address(), client))
    }),
    #[cfg(feature = "orana")]
    ("orana", |url, format| {
        OranaDiscovery::connect(url, format).map(|client| ProductClients::new(client.address(), client))
    }),
    #[cfg(feature = "zookeeper")]
    ("zookeeper", |url, format| {
        ZooKeeperDiscovery::connect(url, format).map(|client| ProductClients::new(client.address(), client))
    }),
];

/// The schemes of the registries that have plain services.
pub(super) fn plain_schemes() -> impl Iterator<Item = &'static str> {
    let eureka = cfg!(feature = "eureka").then_some("eureka");
    PRODUCTS.iter().map(|(name, _)| *name).chain(eureka)
}

pub(super) fn check_plain(url: &ServiceUrl) -> Result<(), RegistryError> {
    if plain_schemes().any(|scheme| url.protocol() == Some(scheme)) {
        return Ok(());
    }
    Err(no_plain_services(url))
}

fn no_plain_services(url: &ServiceUrl) -> RegistryError {
    let scheme = url.protocol().unwrap_or_default();
    let message =
        format!("`{scheme}` has no instances of plain services; use `orana`, `zookeeper`, `nacos` or `eureka`");
    RegistryError::new(RegistryErrorKind::Unsupported, url.address(), message)
}

/// Connects to the instances of plain services in the registry at `url`.
pub(super) fn connect_plain(url: &ServiceUrl) -> Result<Arc<dyn InstanceStore>, RegistryError> {
    let scheme = url.protocol().unwrap_or_default();
    #[cfg(feature = "eureka")]
    if scheme == "eureka" {
        return Ok(Arc::new(crate::backend::eureka::EurekaInstances::connect(url)?));
    }
    let product = PRODUCTS.iter().find(|(name, _)| *name == scheme);
    let (_, connect) = product.ok_or_else(|| no_plain_services(url))?;
    Ok(connect(url, InstanceFormat::Plain)?.instances)
}

/// The address of application-level discovery in the product of a registry. `None` if the product has none.
pub fn application_registry(registry: &ServiceUrl) -> Option<ServiceUrl> {
    let product = registry.protocol()?;
    let is_known = PRODUCTS.iter().any(|(name, _)| *name == product);
    is_known.then(|| registry.edit().protocol(SCHEME).set("registry", product).build())
}

/// Connects to the metadata report at an address of its own.
fn connect_report(url: &ServiceUrl) -> Result<Arc<dyn MetadataReport>, RegistryError> {
    let scheme = url.protocol().unwrap_or_default();
    #[cfg(feature = "redis")]
    if scheme == "redis" {
        return Ok(Arc::new(RedisReport::connect(url)?));
    }
    match PRODUCTS.iter().find(|(name, _)| *name == scheme) {
        Some((_, connect)) => Ok(connect(url, InstanceFormat::Dubbo)?.report),
        None => Err(no_report(url)),
    }
}

/// Checks the address of a metadata report, without a connection.
///
/// # Errors
/// [`RegistryErrorKind::Invalid`] if the product stores no metadata, or a parameter is invalid.
pub fn check_metadata_report(url: &ServiceUrl) -> Result<(), RegistryError> {
    let scheme = url.protocol().unwrap_or_default();
    // A report in Redis has parameters that a registry has not.
    #[cfg(feature = "redis")]
    if scheme == "redis" {
        return crate::backend::redis::settings::RedisSettings::from_report_url(url).map(drop);
    }
    RegistryBackends::built_in().check(url)?;
    if PRODUCTS.iter().any(|(name, _)| *name == scheme) {
        return Ok(());
    }
    Err(no_report(url))
}

fn no_report(url: &ServiceUrl) -> RegistryError {
    let scheme = url.protocol().unwrap_or_default();
    let message = format!("`{scheme}` is not a metadata report; use `nacos`, `redis` or `zookeeper`");
    RegistryError::new(RegistryErrorKind::Invalid, url.address(), message)
}

/// The product that the parameter `registry` names.
fn named_product(url: &ServiceUrl) -> Result<(&'static str, ConnectProductFn), RegistryError> {
    let product = url.parameter("registry").unwrap_or_default();
    PRODUCTS
        .iter()
        .copied()
        .find(|(name, _)| *name == product)
        .ok_or_else(|| {
            let names: Vec<_> = PRODUCTS.iter().map(|(name, _)| *name).collect();
            let names = names.join("`, `");
            let message = format!("the parameter `registry` is `{product}`, but must be one of `{names}`");
            RegistryError::new(RegistryErrorKind::Invalid, url.address(), message)
        })
}

fn check(url: &ServiceUrl) -> Result<(), RegistryError> {
    let (product, _) = named_product(url)?;
    RegistryBackends::built_in().check(&url.edit().protocol(product).build())
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let invalid = |message: String| RegistryError::new(RegistryErrorKind::Invalid, url.address(), message);
    let (_, connect) = named_product(url)?;
    let storage = match url.parameter("metadata-type") {
        None | Some("" | "local") => StorageType::Local,
        Some("remote") => StorageType::Remote,
        Some(other) => {
            return Err(invalid(format!(
                "invalid `metadata-type={other}`: use `local` or `remote`"
            )));
        }
    };
    let ProductClients {
        address,
        instances,
        mut report,
    } = connect(url, InstanceFormat::Dubbo)?;
    if let Some(text) = url.parameter("metadata-report").filter(|text| !text.is_empty()) {
        let address =
            ServiceUrl::parse(text).map_err(|error| invalid(format!("invalid `metadata-report`: {error}")))?;
        report = connect_report(&address)?;
    }
    let application = url.parameter("application").filter(|name| !name.is_empty());
    Ok(Arc::new(ApplicationBackend::start(ApplicationBackendParts {
        address,
        application: application.map(Arc::from),
        storage,
        instances,
        report,
        connectors: vec![Arc::new(ProtocolConnector::default())],
        document_cache: url
            .parameter("file")
            .filter(|_| url.flag_or("file-cache", true))
            .map(|file| format!("{file}.documents").into()),
    })))
}
