//! Sends the requests of [`PodApi`] to a real API server with the `kube` crate, which handles credentials and TLS.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use futures_util::StreamExt;
use kube::api::{ListParams, ObjectList, Patch, PatchParams, WatchEvent, WatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::core::{Request, Status};
use kube::{Client, Config};
use orana_core::BoxFuture;

use crate::api::{PodApi, PodApiError, PodEvent, PodEvents, PodPage};
use crate::object::PodObject;

/// The value of the setting `kubernetes` that selects the service account of Orana's own pod.
const IN_CLUSTER: &str = "in-cluster";
const ALL_PODS: &str = "/api/v1/pods";
/// A pod with its managed fields can have 20 KB.
const PAGE_SIZE: u32 = 250;

pub(crate) struct ApiServer(Client);

/// An error with all its causes. Only the innermost one tells a refused connection from an unknown certificate.
fn describe(error: &dyn Error) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| (*cause).source()) {
        let cause = cause.to_string();
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

fn describe_unreadable(path: &Path, error: &KubeconfigError) -> String {
    let path = path.display();
    match error {
        KubeconfigError::ReadConfig(cause, _) => {
            format!("cannot read `{path}`: {cause}; expected the path of a kubeconfig, or `{IN_CLUSTER}`")
        }
        // The parser's message quotes the file, which has credentials.
        KubeconfigError::Parse(_) => format!("`{path}` is not a valid kubeconfig; check it with `kubectl config view`"),
        other => describe(other),
    }
}

fn of_status(status: &Status) -> PodApiError {
    match status.code {
        404 | 409 | 410 => PodApiError::Outdated,
        // The API server rejects a patch whose UID is that of an earlier pod with the same name.
        422 if status.message.contains("metadata.uid") => PodApiError::Outdated,
        code => PodApiError::Failed(format!("status {code}: {}", status.message)),
    }
}

impl From<kube::Error> for PodApiError {
    fn from(error: kube::Error) -> PodApiError {
        match &error {
            kube::Error::Api(status) => of_status(status),
            other => PodApiError::Failed(describe(other)),
        }
    }
}

impl ApiServer {
    pub(crate) async fn connect(setting: &Path) -> Result<ApiServer, String> {
        let config = if setting == Path::new(IN_CLUSTER) {
            Config::incluster().map_err(|error| {
                let cause = describe(&error);
                format!("`{IN_CLUSTER}` works only in a pod that mounts the token of its service account: {cause}")
            })?
        } else {
            let file = Kubeconfig::read_from(setting).map_err(|error| describe_unreadable(setting, &error))?;
            let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await;
            config.map_err(|error| describe(&error))?
        };
        Client::try_from(config)
            .map(ApiServer)
            .map_err(|error| describe(&error))
    }
}

impl PodApi for ApiServer {
    fn list(&self, token: Option<String>) -> BoxFuture<'_, Result<PodPage, PodApiError>> {
        Box::pin(async move {
            let parameters = ListParams {
                limit: Some(PAGE_SIZE),
                continue_token: token,
                ..ListParams::default()
            };
            let request = Request::new(ALL_PODS).list(&parameters);
            let request = request.map_err(kube::Error::BuildRequest)?;
            let list: ObjectList<PodObject> = self.0.request(request).await?;
            Ok(PodPage {
                pods: list.items,
                version: list.metadata.resource_version.unwrap_or_default(),
                next: list.metadata.continue_.filter(|token| !token.is_empty()),
            })
        })
    }

    fn watch(&self, version: String, duration: Duration) -> BoxFuture<'_, Result<PodEvents, PodApiError>> {
        Box::pin(async move {
            let parameters = WatchParams::default().timeout(duration.as_secs() as u32);
            let request = Request::new(ALL_PODS).watch(&parameters, &version);
            let request = request.map_err(kube::Error::BuildRequest)?;
            let events = self.0.request_events::<PodObject>(request).await?;
            let events = events.map(|event| match event? {
                WatchEvent::Added(pod) | WatchEvent::Modified(pod) => Ok(PodEvent::Changed(pod)),
                WatchEvent::Deleted(pod) => Ok(PodEvent::Deleted(pod)),
                WatchEvent::Bookmark(bookmark) => Ok(PodEvent::Bookmark(bookmark.metadata.resource_version)),
                WatchEvent::Error(status) => Err(of_status(&status)),
            });
            Ok(events.boxed())
        })
    }

    fn patch_status(&self, pod: String, patch: serde_json::Value) -> BoxFuture<'_, Result<(), PodApiError>> {
        Box::pin(async move {
            let (namespace, name) = pod.split_once('/').unwrap_or_default();
            let pods = Request::new(format!("/api/v1/namespaces/{namespace}/pods"));
            let request = pods.patch_subresource("status", name, &PatchParams::default(), &Patch::Strategic(patch));
            self.0.request_text(request.map_err(kube::Error::BuildRequest)?).await?;
            Ok(())
        })
    }
}
