//! Finds the providers that an override disables. Their registrations do not show it.

use std::collections::BTreeSet;

use orana::Application;
use orana_core::ServiceUrl;

use crate::discovery::consumer::settle;
use crate::discovery::instance::ServiceInstance;

/// Marks the entries that consumers do not call because of an override. `registry` lists them, and has the
/// rules.
pub(crate) async fn mark_disabled(registry: &ServiceUrl, entries: &mut [ServiceInstance]) -> orana::Result<()> {
    let registry = registry.edit().set("register", "false").build();
    let application = Application::new("orana-cli").registry(&registry.full_text())?;
    let consumer = application.consumer().explain_only();
    let services: BTreeSet<_> = entries.iter().map(ServiceInstance::service).collect();
    for service in services {
        let refer = consumer
            .refer_to(service.interface())
            .group(service.group().unwrap_or_default())
            .version(service.version().unwrap_or_default());
        let reference = refer.check(false).await?;
        settle(&reference).await;
        let explanation = reference.explain("*", &[])?;
        let overrides = explanation.stages.iter().filter(|stage| stage.name == "configurator");
        let disabled: BTreeSet<&str> = overrides
            .flat_map(|stage| stage.removed.iter().map(|address| &**address))
            .collect();
        for entry in entries.iter_mut().filter(|entry| entry.service() == service) {
            entry.is_overridden = disabled.contains(&*entry.address);
            entry.enabled &= !entry.is_overridden;
        }
    }
    application.close().await;
    Ok(())
}
