//! The topic `document:PATH` of `/v1/events`. If the document is a config, its client is one of the config's listeners: it
//! gets the canary release that is meant for its address, and can report that it has rejected a version.

use std::sync::Arc;

use orana_access::ProtocolKind;
use orana_api::instances::StoredDocument;
use orana_catalog::{
    Config, ConfigClient, ConfigId, ConfigListener, ConfigSubscription, ListenerSource, canary_history,
};
use orana_core::Revision;
use orana_member::panic_policy::Mutex;
use orana_member::{ClientShare, MemberHandle};
use orana_state::State;
use orana_transport::ApiError;

use crate::documents::Document;
use crate::instance_server::InstanceServer;

const MAX_REASON_BYTES: usize = 300;

/// One client's subscription to a document.
pub(crate) struct DocumentTopic {
    listener: Arc<DocumentListener>,
    /// The latest version, if it has not been sent to the client yet.
    unsent: Option<StoredDocument>,
    /// Whether this member may have been lagging when the client asked for its first version.
    pub(crate) is_provisional: bool,
    _subscription: Option<ConfigSubscription>,
}

/// Describes the client among the listeners of the config.
struct DocumentListener {
    member: MemberHandle,
    document: Document,
    client: ConfigClient,
    /// The fields that do not depend on what the client has received or rejected.
    description: ConfigListener,
    progress: Mutex<ClientProgress>,
}

#[derive(Clone, Default)]
struct ClientProgress {
    /// The revision that the client has received.
    sent: Option<Revision>,
    /// The revision that it has rejected, and why.
    rejected: Option<(Revision, String)>,
}

/// The version of a document that one client gets.
struct SelectedVersion {
    revision: Revision,
    /// The content of a canary release.
    canary: Option<orana_api::ContentBytes>,
}

impl DocumentListener {
    fn select(&self, state: &State) -> SelectedVersion {
        self.canary(state).unwrap_or_else(|| SelectedVersion {
            revision: self.document.revision(state),
            canary: None,
        })
    }

    fn canary(&self, state: &State) -> Option<SelectedVersion> {
        // A stream reads all its topics after each change, and most configs have no canary release to decode.
        let id = self
            .document
            .config
            .as_ref()
            .filter(|id| id.has_canary_release(state))?;
        let config = Config::read(state, id).ok()?;
        let release = config.canary_like(config.release_for(&self.client)?.audience?)?;
        Some(SelectedVersion {
            revision: release.changed,
            canary: Some(release.stored.version.content.clone()),
        })
    }
}

impl ListenerSource for DocumentListener {
    fn listeners(&self, _: &ConfigId) -> Vec<ConfigListener> {
        let revision = self.member.read(|state| self.select(state).revision);
        let progress = self.progress.lock().clone();
        let rejected = progress.rejected.filter(|(rejected, _)| *rejected == revision);
        vec![ConfigListener {
            is_current: progress.sent == Some(revision) && rejected.is_none(),
            rejection: rejected.map(|(_, reason)| reason),
            ..self.description.clone()
        }]
    }
}

impl DocumentTopic {
    /// `on_change` is called when the config changes. It must not block.
    pub(crate) fn subscribe(
        server: &InstanceServer,
        share: &ClientShare,
        document: Document,
        on_change: impl Fn() + Send + Sync + 'static,
    ) -> Result<DocumentTopic, ApiError> {
        let client = ConfigClient {
            address: server.reported_host(),
            ..ConfigClient::default()
        };
        let listener = Arc::new(DocumentListener {
            member: server.member().clone(),
            document,
            description: ConfigListener {
                protocol: ProtocolKind::Http,
                address: server.client,
                account: server.caller.account_name(),
                label: server.label(),
                is_current: false,
                rejection: None,
                client: Some(client.clone()),
            },
            client,
            progress: Mutex::default(),
        });
        let listen = |id| {
            server
                .catalog()
                .listen(&server.caller, share, id, listener.clone(), on_change)
        };
        Ok(DocumentTopic {
            _subscription: listener.document.config.as_ref().map(listen).transpose()?,
            listener,
            unsent: None,
            is_provisional: false,
        })
    }

    /// Rereads the document and returns the revision to send. `sent` is the revision that the client already has.
    pub(crate) fn read(&mut self, sent: Option<Revision>) -> Revision {
        let listener = &self.listener;
        let has_quorum = listener.member.has_quorum();
        listener.member.read(|state| {
            let selected = listener.select(state);
            // The other members may have rolled this release back, and the client may already know that.
            if let Some(sent) = sent.filter(|_| selected.canary.is_some() && !has_quorum) {
                return sent;
            }
            self.unsent = (sent != Some(selected.revision)).then(|| {
                let mut document = listener.document.read(state);
                document.text = selected.canary.or(document.text);
                document.provisional = self.is_provisional;
                document
            });
            selected.revision
        })
    }

    /// False for the mappings and metadata that Dubbo generates.
    pub(crate) fn is_config(&self) -> bool {
        self.listener
            .document
            .config
            .as_ref()
            .is_some_and(|id| !id.is_generated())
    }

    /// The latest reading.
    pub(crate) fn take_unsent(&mut self) -> StoredDocument {
        self.unsent.take().unwrap_or_default()
    }

    pub(crate) fn record_sent(&self, revision: Option<Revision>) {
        self.listener.progress.lock().sent = revision;
    }

    /// The client has received `revision`, but keeps its previous version.
    pub(crate) fn record_rejection(&self, revision: Revision, reason: &str) {
        let reason = reason[..reason.floor_char_boundary(MAX_REASON_BYTES)].replace(char::is_control, " ");
        self.listener.progress.lock().rejected = Some((revision, reason));
    }

    /// Whether the client gets a canary release now.
    pub(crate) fn gets_canary(&self) -> bool {
        self.listener.member.read(|state| self.listener.canary(state).is_some())
    }

    /// Whether its revision may have decreased, as it does when a canary release is stopped.
    pub(crate) fn may_have_gone_back(&self) -> bool {
        let Some(id) = &self.listener.document.config else {
            return false;
        };
        let history = self.listener.member.read(|state| canary_history(state, id));
        !history.is_ok_and(|changes| changes.is_empty())
    }
}
