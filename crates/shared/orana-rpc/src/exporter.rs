//! The exported services of one port, by path, group and version.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ahash::AHashMap;
use orana_core::{Invoker, RpcError, RpcErrorCode, ServiceKey, ServiceMethod, ServiceUrl};
use parking_lot::RwLock;
use tokio::sync::watch;

use crate::service::ServiceDefinition;

/// The table of exported services (`org.apache.dubbo.rpc.Exporter` and the exporter map of `DubboProtocol`).
/// Clones share the table.
#[derive(Clone, Default)]
pub struct Exporter(Arc<ExportTable>);

#[derive(Default)]
struct ExportTable {
    exports: RwLock<AHashMap<ServiceKey, Arc<ExportEntry>>>,
    /// Incremented with each change. Cached lookups compare it.
    revision: AtomicU64,
    /// Whether the port asks its callers to stay away.
    rejects_calls: AtomicBool,
    /// Notified of each change, also of `rejects_calls`.
    changes: watch::Sender<()>,
}

/// Keeps a service exported until it is dropped.
#[must_use = "dropping the guard unexports the service"]
pub struct ExportGuard {
    exporter: Exporter,
    key: ServiceKey,
}

/// An exported service.
#[derive(Clone)]
pub(crate) struct ExportEntry {
    pub(crate) definition: Arc<ServiceDefinition>,
    /// The service behind its filters.
    pub(crate) invoker: Arc<dyn Invoker>,
    /// The methods in the order of the definition.
    pub(crate) methods: Arc<[Arc<ServiceMethod>]>,
    /// The parameter `token`, which callers must send.
    pub(crate) token: Option<Box<str>>,
    /// Maximum number of callbacks of one interface per connection (parameter `callbacks`).
    pub(crate) max_callbacks: usize,
}

impl Exporter {
    /// Exports `invoker`, usually a [`LocalInvoker`](crate::LocalInvoker) behind filters. Path, group and
    /// version come from its URL, or else from `definition`. Fails if the key is in use.
    pub fn export(&self, definition: ServiceDefinition, invoker: Arc<dyn Invoker>) -> Result<ExportGuard, RpcError> {
        let url = invoker.url().clone();
        let path = url
            .path()
            .filter(|path| !path.is_empty())
            .unwrap_or(&definition.interface);
        let group = url.parameter("group").or(definition.group.as_deref());
        let version = url.parameter("version").or(definition.version.as_deref());
        let key = key(path, group, version);
        let service = Arc::new(ServiceKey::new(&definition.interface, key.group(), key.version()));
        let export = Arc::new(ExportEntry {
            methods: definition.service_methods(&service).collect(),
            token: token(&url),
            max_callbacks: max_callbacks(&url),
            definition: Arc::new(definition),
            invoker,
        });
        let mut exports = self.0.exports.write();
        if exports.contains_key(&key) {
            let message = "a service with this key is exported on this port already; set another group or version";
            return Err(RpcError::new(RpcErrorCode::Unknown, message).with_subject(&key));
        }
        exports.insert(key.clone(), export);
        drop(exports);
        self.0.count_change();
        Ok(ExportGuard {
            exporter: self.clone(),
            key,
        })
    }

    /// The keys of all exported services, sorted.
    pub fn keys(&self) -> Vec<ServiceKey> {
        let mut keys: Vec<ServiceKey> = self.0.exports.read().keys().cloned().collect();
        keys.sort();
        keys
    }

    /// Finds an exported service. Version `0.0.0`, an empty version and `*` count as absent.
    pub(crate) fn find(&self, path: &str, group: Option<&str>, version: Option<&str>) -> Option<Arc<ExportEntry>> {
        self.0.exports.read().get(&key(path, group, version)).cloned()
    }

    /// Finds an exported service for a caller that may not know group and version, as gRPC clients
    /// (`TriplePathResolver`): the exact service, else version `1.0.0`, else any service at this path.
    pub(crate) fn find_lenient(
        &self,
        path: &str,
        group: Option<&str>,
        version: Option<&str>,
    ) -> Option<Arc<ExportEntry>> {
        let exact = self.find(path, group, version);
        exact.or_else(|| self.find(path, group, Some("1.0.0"))).or_else(|| {
            let exports = self.0.exports.read();
            let at_path = exports.iter().filter(|(key, _)| key.interface() == path);
            let first = at_path.min_by(|(one, _), (other, _)| one.cmp(other));
            first.map(|(_, export)| Arc::clone(export))
        })
    }

    /// The definitions of all exported services.
    pub(crate) fn definitions(&self) -> Vec<Arc<ServiceDefinition>> {
        let exports = self.0.exports.read();
        exports.values().map(|export| Arc::clone(&export.definition)).collect()
    }

    /// Whether callers may send calls to the port.
    pub(crate) fn accepts_calls(&self) -> bool {
        !self.0.rejects_calls.load(Ordering::Acquire)
    }

    /// Sets whether callers may send calls. They are served in any case.
    pub(crate) fn set_accepts_calls(&self, accepts: bool) {
        self.0.rejects_calls.store(!accepts, Ordering::Release);
        self.0.changes.send_replace(());
    }

    /// Notifies of changes of the exported services, and of [`Exporter::accepts_calls`].
    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.0.changes.subscribe()
    }

    /// A number that changes with the exported services.
    pub(crate) fn revision(&self) -> u64 {
        self.0.revision.load(Ordering::Acquire)
    }
}

impl ExportTable {
    fn count_change(&self) {
        self.revision.fetch_add(1, Ordering::Release);
        self.changes.send_replace(());
    }
}

impl fmt::Debug for ExportEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ExportEntry({})", self.definition.interface)
    }
}

fn key(path: &str, group: Option<&str>, version: Option<&str>) -> ServiceKey {
    let is_set = |version: &&str| !matches!(*version, "" | "0.0.0" | "*");
    ServiceKey::new(path, group.filter(|group| *group != "*"), version.filter(is_set))
}

/// The token that callers must send.
fn token(url: &ServiceUrl) -> Option<Box<str>> {
    url.parameter("token").filter(|token| !token.is_empty()).map(Box::from)
}

/// The limit of callbacks. The default is 1, as in Java.
fn max_callbacks(url: &ServiceUrl) -> usize {
    url.number_or("callbacks", 1)
}

impl ExportGuard {
    /// The key of the service.
    pub fn key(&self) -> &ServiceKey {
        &self.key
    }

    /// Replaces the invoker and its token (the second half of `RegistryProtocol.reExport`). Key and
    /// definition stay. New calls use the new invoker, also on open connections; running calls continue with
    /// the old one.
    pub fn replace(&self, invoker: Arc<dyn Invoker>) {
        let table = &self.exporter.0;
        let mut exports = table.exports.write();
        if let Some(export) = exports.get_mut(&self.key) {
            *export = Arc::new(ExportEntry {
                token: token(invoker.url()),
                max_callbacks: max_callbacks(invoker.url()),
                invoker,
                ..ExportEntry::clone(export)
            });
            drop(exports);
            table.count_change();
        }
    }
}

/// Unexports the service. Running calls are completed.
impl Drop for ExportGuard {
    fn drop(&mut self) {
        self.exporter.0.exports.write().remove(&self.key);
        self.exporter.0.count_change();
    }
}

impl fmt::Debug for ExportGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ExportGuard({})", self.key)
    }
}

impl fmt::Debug for Exporter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{BoxFuture, Invocation, RpcReply};

    use super::*;
    use crate::service::MethodDefinition;

    struct Named(ServiceUrl);

    impl Invoker for Named {
        fn url(&self) -> &ServiceUrl {
            &self.0
        }

        fn invoke<'a>(&'a self, _: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
            Box::pin(async { Ok(RpcReply::null()) })
        }
    }

    fn invoker(parameters: &str) -> Arc<dyn Invoker> {
        let url = format!("dubbo://h:1/demo.Hi?group=g&{parameters}");
        Arc::new(Named(ServiceUrl::parse(&url).unwrap()))
    }

    #[test]
    fn replacing_an_invoker_affects_only_new_lookups() {
        let definition = ServiceDefinition::new("demo.Hi", vec![MethodDefinition::new("say", ["int"], "void")]);
        let exporter = Exporter::default();
        let exported = exporter.export(definition, invoker("token=old&weight=1")).unwrap();
        let old = exporter.find("demo.Hi", Some("g"), None).unwrap();
        let before = exporter.revision();

        exported.replace(invoker("weight=2"));
        let new = exporter.find("demo.Hi", Some("g"), None).unwrap();
        assert_eq!(new.invoker.url().parameter("weight"), Some("2"));
        assert_eq!(new.token, None);
        assert_ne!(exporter.revision(), before);
        assert!(Arc::ptr_eq(&old.methods, &new.methods));
        assert_eq!(
            (old.invoker.url().parameter("weight"), old.token.as_deref()),
            (Some("1"), Some("old"))
        );

        drop(exported);
        assert!(exporter.find("demo.Hi", Some("g"), None).is_none() && exporter.keys().is_empty());
    }
}
