//! Decides whether Dubbo's metadata revisions are in use. Instances of any account can use one, so the verdicts cover all data.

use std::collections::BTreeSet;

use orana_access::Caller;
use orana_catalog::{Catalog, ConfigId};
use orana_core::{NamespaceId, Timestamp};
use orana_transport::ApiResult;

use crate::kernel::Kernel;

impl Kernel {
    /// Those of these configs that are metadata revisions of a running instance.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn revisions_in_use(&self, configs: BTreeSet<ConfigId>) -> ApiResult<Vec<ConfigId>> {
        let find = move |catalog: &Catalog| {
            let all = catalog.unrestricted_view_blocking();
            let namespaces = BTreeSet::from_iter(configs.iter().map(|id| &id.namespace));
            let in_use = namespaces
                .into_iter()
                .flat_map(|namespace| all.revisions_in_use(namespace));
            in_use.filter(|id| configs.contains(id)).collect()
        };
        Ok(self.catalog.blocking(find).await?)
    }

    /// The revisions in a namespace that no instance uses, that were published before `cutoff`, and that the caller may
    /// delete. The newest revision of each application is kept.
    ///
    /// # Errors
    /// If the server stops, or a record cannot be read.
    pub async fn unused_revisions(
        &self,
        caller: &Caller,
        namespace: NamespaceId,
        cutoff: Timestamp,
    ) -> ApiResult<Vec<ConfigId>> {
        let find = move |catalog: &Catalog| {
            catalog
                .unrestricted_view_blocking()
                .unused_revisions(&namespace, cutoff)
        };
        let mut unused = self.catalog.blocking(find).await??;
        unused.retain(|id| id.is_writable(&[], caller));
        Ok(unused)
    }
}
