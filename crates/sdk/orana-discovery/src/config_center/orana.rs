//! The config center of `orana server` over its HTTP API. The texts are those of ZooKeeper clients:
//! `/NAMESPACE/config/GROUP/KEY`.

use std::sync::Arc;

use orana_api::instances::StoredDocument;
use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;

use super::{ConfigBackend, ConfigContent, ConfigKey, ConfigReceiver, ConfigSender, DEFAULT_GROUP};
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
            parameter("namespace", "dubbo", "root node of all groups: /NAMESPACE/config"),
            TLS_PARAMETERS[0],
            TLS_PARAMETERS[1],
            TLS_PARAMETERS[2],
            TLS_PARAMETERS[3],
        ],
        ..orana::DESCRIPTION
    },
};

struct OranaConfigBackend {
    session: OranaSession,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn ConfigBackend>, RegistryError> {
    let namespace = url.parameter("namespace").unwrap_or(DEFAULT_GROUP);
    let session = OranaSession::start(&url.edit().set("group", namespace).build())?;
    Ok(Arc::new(OranaConfigBackend { session }))
}

impl OranaConfigBackend {
    fn path(&self, key: &ConfigKey) -> String {
        format!("{}/config/{key}", self.session.settings.root)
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

    fn remove<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { self.session.remove_document(&self.path(key)).await })
    }

    fn watch<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = ConfigReceiver::channel();
            let address = Arc::clone(&self.session.settings.address);
            let listener = DocumentListener { sender, address };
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
}

impl TopicListener for DocumentListener {
    fn receive(&mut self, data: &[u8]) -> Result<(), serde_json::Error> {
        self.sender.send(content(serde_json::from_slice(data)?, &self.address));
        Ok(())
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
