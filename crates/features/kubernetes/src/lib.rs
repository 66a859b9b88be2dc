//! Follows the pods of a Kubernetes cluster, so that consumers stop calling a pod when Kubernetes says so.
//!
//! ```text
//!  API server ─▶ watch.rs ─▶ object.rs ─▶ record.rs ─▶ sync.rs ─▶ the state's pod records and bindings
//!       ▲
//!       └─────── gate.rs ◀── instances that are serving, and known to their consumers
//! ```
//!
//! Only the leader talks to the API server. It only sets facts: `orana_state::pod` decides which instances belong to a pod, and
//! whether they stay listed. The replicated records are the only cache of the pods.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod addresses;
mod api;
#[cfg(feature = "client")]
mod client;
mod findings;
mod gate;
mod object;
mod record;
mod sync;
mod watch;

use std::path::Path;
use std::sync::Arc;

use orana_deployments::Deployments;
use orana_kernel::{Kernel, SystemCaller};
use orana_member::supervisor::Supervisor;

pub use api::{PodApi, PodApiError, PodEvent, PodEvents, PodPage};
pub use findings::{api_problems, short_sleep};
pub use gate::GATE_CONDITION;
pub use object::PodObject;

/// Follows pods.
pub struct Kubernetes {
    kernel: Arc<Kernel>,
    deployments: Arc<Deployments>,
    /// `None` if this member does not follow pods.
    api: Option<Arc<dyn PodApi>>,
    gates: gate::ClosedGates,
}

impl Kubernetes {
    /// Creates the feature. Without `api`, it only removes the pods that an earlier leader has recorded.
    pub fn new(kernel: Arc<Kernel>, deployments: Arc<Deployments>, api: Option<Arc<dyn PodApi>>) -> Arc<Kubernetes> {
        Arc::new(Kubernetes {
            kernel,
            deployments,
            api,
            gates: gate::ClosedGates::default(),
        })
    }

    /// Spawns the tasks that follow pods and open their readiness gates.
    pub fn spawn_tasks(self: &Arc<Self>, system: &SystemCaller, tasks: &Supervisor) {
        system.spawn(tasks, "pod-watch", self, Kubernetes::follow_pods);
        if self.api.is_some() {
            system.spawn(tasks, "pod-gates", self, Kubernetes::open_gates);
        }
    }
}

/// Prepares the client for the setting `kubernetes`, which is `in-cluster` or the path of a kubeconfig. It sends no request.
///
/// # Errors
/// If the credentials cannot be read, or this binary was built without the client.
pub async fn connect(setting: &Path) -> Result<Arc<dyn PodApi>, String> {
    cfg_select! {
        feature = "client" => Ok(Arc::new(client::ApiServer::connect(setting).await?)),
        _ => {
            let _ = setting;
            Err("this binary has no Kubernetes client; use a release, or build it with `--features kubernetes`".to_owned())
        }
    }
}
