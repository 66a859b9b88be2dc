//! The gRPC services that every port with HTTP has: health and reflection. A service of the program with the
//! same name takes their place.

mod health;
mod reflection;

use std::sync::Arc;

use orana_core::{RpcError, ServiceUrl};

use crate::exporter::{ExportEntry, ExportGuard, Exporter};
use crate::local::LocalInvoker;
use crate::service::Service;

/// The built-in services of one port.
#[derive(Debug, Default)]
pub(crate) struct BuiltinServices {
    /// Separate from the services of the program, which are listed and registered.
    exporter: Exporter,
    _exported: Vec<ExportGuard>,
}

impl BuiltinServices {
    /// Creates the services, which describe those in `exporter`.
    pub(crate) fn new(exporter: &Exporter) -> Result<BuiltinServices, RpcError> {
        let services: [Arc<dyn Service>; 3] = [
            Arc::new(health::HealthService::new(exporter.clone())),
            Arc::new(reflection::ReflectionService::new(reflection::V1, exporter.clone())),
            Arc::new(reflection::ReflectionService::new(
                reflection::V1_ALPHA,
                exporter.clone(),
            )),
        ];
        let builtin = Exporter::default();
        let exported = services.into_iter().map(|service| {
            let definition = service.definition().clone();
            let url = ServiceUrl::builder("tri", "127.0.0.1")
                .path(&definition.interface)
                .build();
            builtin.export(definition, Arc::new(LocalInvoker::new(url, service)))
        });
        Ok(BuiltinServices {
            _exported: exported.collect::<Result<_, _>>()?,
            exporter: builtin,
        })
    }

    /// The built-in service with this name.
    pub(super) fn find(&self, service: &str) -> Option<Arc<ExportEntry>> {
        self.exporter.find(service, None, None)
    }
}
