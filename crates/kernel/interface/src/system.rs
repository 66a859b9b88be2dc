//! The authority of background work, which acts for no client.

use std::sync::Arc;

use orana_access::Caller;
use orana_catalog::{Catalog, Records, UnrestrictedView};
use orana_member::MemberHandle;
use orana_member::supervisor::Supervisor;
use orana_state::{Command, CommandAction, CommandOutcome};
use orana_transport::ApiResult;

use crate::kernel::Kernel;

/// Lets a background task read and write the data of all accounts.
///
/// The assembly passes it to each feature's `spawn_tasks`. Keep it in the task, and never in the feature's struct, where a
/// request handler could reach it.
#[derive(Clone)]
pub struct SystemCaller {
    kernel: Arc<Kernel>,
    viewer: Caller,
}

impl SystemCaller {
    pub(crate) fn new(kernel: Arc<Kernel>, viewer: Caller) -> SystemCaller {
        SystemCaller { kernel, viewer }
    }

    pub(crate) fn kernel(&self) -> &Kernel {
        &self.kernel
    }

    /// The data of all accounts.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn view(&self) -> ApiResult<UnrestrictedView> {
        Ok(self.catalog().unrestricted_view().await?)
    }

    /// The records of all accounts.
    pub fn records(&self) -> Records {
        self.catalog().unrestricted_records()
    }

    /// A viewer of all namespaces, for tasks that run a request handler's code. It sees no secrets, and nothing that an ACL
    /// protects.
    pub fn viewer(&self) -> &Caller {
        &self.viewer
    }

    /// The catalog, without any caller's limits.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.kernel.catalog
    }

    /// The member, with its state and its log.
    pub fn member(&self) -> &MemberHandle {
        self.catalog().member()
    }

    /// Makes a change in the name of the server, and waits for its outcome.
    ///
    /// # Errors
    /// If this member cannot write.
    pub async fn propose(&self, action: CommandAction) -> ApiResult<CommandOutcome> {
        Ok(self.member().propose(Command::of_server(action)).await?)
    }

    /// Makes a change in the name of the server without waiting, for cleanup that a later round repeats.
    pub fn submit(&self, action: CommandAction) {
        self.member().submit_and_forget(Command::of_server(action));
    }

    /// Spawns a task of a feature that restarts after a panic, as [`Supervisor::spawn_restarting`] does.
    pub fn spawn<F, Task>(
        &self,
        tasks: &Supervisor,
        name: &'static str,
        feature: &Arc<F>,
        run: fn(Arc<F>, SystemCaller) -> Task,
    ) where
        F: Send + Sync + 'static,
        Task: Future<Output = ()> + Send + 'static,
    {
        let system = self.clone();
        tasks.spawn_restarting(name, feature, move |feature| run(feature, system.clone()));
    }
}
