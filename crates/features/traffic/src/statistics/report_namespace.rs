//! Finds the namespace of a report. A report names none, but it has the service and the address of the provider,
//! and the registry knows where that provider is registered.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_catalog::{Exception, Service};
use orana_core::{PUBLIC_NAMESPACE, Revision, ServiceUrl};
use orana_kernel::Kernel;
use orana_member::panic_policy::Mutex;
use orana_state::Address;

/// A provider reports a minute after its first call, so the index need not be new.
const MAX_AGE: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct ReportNamespaces(Mutex<Option<Arc<ServiceIndex>>>);

struct ServiceIndex {
    built_at: Instant,
    revision: Revision,
    /// By `INTERFACE:VERSION:GROUP`.
    services: HashMap<String, Vec<Arc<Service>>>,
}

/// The namespace of the calls of a provider. `candidates` are the namespaces with the service, each with whether the
/// provider is registered there. Empty if that leaves a choice: such calls must not count for the wrong one.
fn choose<'a>(candidates: &[(&'a str, bool)]) -> &'a str {
    let is_registered = candidates.iter().any(|(_, has_provider)| *has_provider);
    let fitting = candidates
        .iter()
        .filter(|(_, has_provider)| *has_provider == is_registered);
    let namespaces: BTreeSet<&str> = fitting.map(|(namespace, _)| *namespace).collect();
    match namespaces.first() {
        None => PUBLIC_NAMESPACE,
        Some(only) if namespaces.len() == 1 => only,
        Some(_) => "",
    }
}

impl ReportNamespaces {
    /// Empty if the namespace is not known.
    pub(super) async fn of(&self, kernel: &Kernel, report: &ServiceUrl) -> String {
        let Some(index) = self.index(kernel).await else {
            return String::new();
        };
        let name = ["interface", "version", "group"].map(|key| report.parameter(key).unwrap_or_default());
        let provider = report
            .parameter("provider")
            .map_or_else(|| report.address().to_string(), str::to_owned);
        let provider = Address::parse(&provider);
        let mut candidates = Vec::new();
        for service in index.services.get(&name.join(":")).into_iter().flatten() {
            let has_provider = service.providers().any(|instance| instance.address == provider);
            candidates.push((&*service.id.namespace, has_provider));
        }
        choose(&candidates).to_owned()
    }

    /// `None` while the member stops.
    async fn index(&self, kernel: &Kernel) -> Option<Arc<ServiceIndex>> {
        let known = self.0.lock().clone();
        if let Some(index) = known
            && (index.revision == kernel.revision() || index.built_at.elapsed() < MAX_AGE)
        {
            return Some(index);
        }
        let view = kernel.unrestricted_view(Exception::CallReports).await.ok()?;
        let mut services: HashMap<String, Vec<Arc<Service>>> = HashMap::new();
        for service in view.services().filter(|service| service.id.key().is_some()) {
            services
                .entry(service.id.short_name().into_owned())
                .or_default()
                .push(service.clone());
        }
        let index = Arc::new(ServiceIndex {
            built_at: Instant::now(),
            revision: view.revision,
            services,
        });
        *self.0.lock() = Some(index.clone());
        Some(index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_belong_to_the_namespace_of_their_provider() {
        assert_eq!(choose(&[]), "public");
        assert_eq!(choose(&[("dev", false)]), "dev");
        assert_eq!(choose(&[("dev", true), ("public", false)]), "dev");
        assert_eq!(choose(&[("dev", true), ("dev", true), ("public", false)]), "dev");
        assert_eq!(choose(&[("dev", false), ("public", false)]), "");
        assert_eq!(choose(&[("dev", true), ("public", true)]), "");
    }
}
