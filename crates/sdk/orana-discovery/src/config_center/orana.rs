//! The config center of `orana server` over its HTTP API. In the namespace `public`, the texts are the nodes
//! `/ROOT/config/GROUP/KEY` of ZooKeeper clients. In every namespace, they are the configs of Nacos clients.

use std::sync::{Arc, Weak};

use orana_api::instances::StoredDocument;
use orana_core::{BoxFuture, ServiceUrl};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::{ConfigBackend, ConfigContent, ConfigKey, ConfigReceiver, ConfigSender, DEFAULT_GROUP, RejectedText};
use crate::backend::orana::{self, OranaSession, TopicListener};
use crate::backend::tls::TLS_PARAMETERS;
use crate::backend::{BackendDescription, BackendEntry, ConnectionStatus, parameter};
use crate::error::{RegistryError, RegistryErrorKind};

/// The entry in the table of backends.
pub(super) const ENTRY: BackendEntry<dyn ConfigBackend> = BackendEntry {
    scheme: "orana",
    connect,
    check: crate::backend::orana::ENTRY.check,
    description: BackendDescription {
        parameters: &[
            parameter("backup", "", "additional members of the cluster: HOST:PORT,HOST:PORT"),
            parameter(
                "client-address",
                "",
                "IP address by which canary releases and rollouts select this client",
            ),
            parameter("namespace", "public", "ID of the namespace"),
            parameter("password", "", "password of the user, or without a user a token"),
            parameter(
                "root",
                "dubbo",
                "in `public`, the root node of all groups: /ROOT/config",
            ),
            TLS_PARAMETERS[0],
            TLS_PARAMETERS[1],
            TLS_PARAMETERS[2],
            TLS_PARAMETERS[3],
            parameter("username", "", "user or service account"),
        ],
        ..orana::DESCRIPTION
    },
};

struct OranaConfigBackend {
    session: OranaSession,
    rejections: Rejections,
}

/// Each subscriber holds at most one.
type Rejections = Arc<Mutex<Vec<Weak<RejectedText>>>>;

fn connect(url: &ServiceUrl) -> Result<Arc<dyn ConfigBackend>, RegistryError> {
    let root = url.parameter("root").unwrap_or(DEFAULT_GROUP);
    Ok(Arc::new(OranaConfigBackend {
        session: OranaSession::start(&url.edit().set("group", root).build())?,
        rejections: Rejections::default(),
    }))
}

impl OranaConfigBackend {
    fn path(&self, key: &ConfigKey) -> String {
        let settings = &self.session.settings;
        let root = settings.document_root();
        if settings.namespace.is_public() {
            return format!("{root}/config/{key}");
        }
        // As Dubbo spells such keys in Nacos.
        let [group, key] = [key.group(), key.key()].map(|name| name.replace('/', "-"));
        format!("{root}/config/{group}/{key}")
    }
}

impl ConfigBackend for OranaConfigBackend {
    fn get<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigContent, RegistryError>> {
        Box::pin(async {
            let document = self.session.document(&self.path(key)).await?;
            content(document, &self.session.settings.address)
        })
    }

    fn publish<'a>(&'a self, key: &'a ConfigKey, text: &'a str) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { self.session.put_document(&self.path(key), text, None).await.map(drop) })
    }

    fn replace<'a>(
        &'a self,
        key: &'a ConfigKey,
        before: Option<&'a str>,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        Box::pin(async move {
            let path = self.path(key);
            let present = self.session.document(&path).await?;
            let version = present.version;
            if content(present, &self.session.settings.address)?.as_deref() != before {
                return Ok(false);
            }
            self.session.put_document(&path, text, Some(version)).await
        })
    }

    fn report_rejection(&self, rejection: &Arc<RejectedText>) {
        let mut rejections = self.rejections.lock();
        rejections.retain(|other| other.strong_count() > 0);
        rejections.push(Arc::downgrade(rejection));
    }

    fn remove<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { self.session.remove_document(&self.path(key)).await })
    }

    fn watch<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = ConfigReceiver::channel();
            let address = Arc::clone(&self.session.settings.address);
            let listener = DocumentListener {
                sender,
                address,
                key: key.clone(),
                latest: None,
                is_provisional: false,
                rejections: Arc::clone(&self.rejections),
            };
            self.session
                .listen(format!("document:{}", self.path(key)), Box::new(listener))
                .await?;
            Ok(receiver)
        })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.session.close()
    }
}

struct DocumentListener {
    sender: ConfigSender,
    /// The address of the server, for error messages.
    address: Arc<str>,
    key: ConfigKey,
    latest: ConfigContent,
    is_provisional: bool,
    rejections: Rejections,
}

impl TopicListener for DocumentListener {
    fn receive(&mut self, data: &[u8]) -> Result<(), serde_json::Error> {
        let document: StoredDocument = serde_json::from_slice(data)?;
        self.is_provisional = document.provisional;
        let update = content(document, &self.address);
        self.latest = update.clone().ok().flatten();
        self.sender.send_marked(update, self.is_provisional);
        Ok(())
    }

    fn is_provisional(&self) -> bool {
        self.is_provisional
    }

    fn rejection(&self) -> Option<String> {
        let latest = self.latest.as_ref()?;
        let rejections = self.rejections.lock();
        let mut current = rejections.iter().filter_map(Weak::upgrade);
        let rejection = current.find(|one| one.key == self.key && one.text == *latest)?;
        Some(rejection.reason.clone())
    }

    fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }
}

fn content(document: StoredDocument, address: &Arc<str>) -> Result<ConfigContent, RegistryError> {
    match document.text.unwrap_or_default().as_utf8() {
        Some(text) => Ok((!text.is_empty()).then(|| text.into())),
        None => {
            let error = RegistryError::new(
                RegistryErrorKind::Failed,
                Arc::clone(address),
                "the data is not valid UTF-8",
            );
            Err(error.with_path(document.path))
        }
    }
}
