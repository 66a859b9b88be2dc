//! The drain of all instances that were registered at this site. It is an ordinary drain with the address `*`, which
//! only these requests can start.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::drains::{DrainPreview, DrainStatus, StartDrain};
use orana_api::message;
use orana_api::site_drains::{PreviewSiteDrain, StartSiteDrain};
use orana_transport::{ApiError, ApiResult, shorten};

use super::target::DrainTarget;
use crate::Deployments;

impl Deployments {
    /// Takes all instances of this site out of all lists, for maintenance.
    pub async fn start_site_drain(
        self: &Arc<Self>,
        caller: &Caller,
        request: StartSiteDrain,
    ) -> ApiResult<DrainStatus> {
        self.check_own_site(&request.name)?;
        let request = StartDrain {
            duration: request.duration,
            force: request.force,
            wait: request.wait,
            reason: request.reason,
            ..StartDrain::default()
        };
        self.drain(caller, &DrainTarget::whole_site(), &request).await
    }

    /// Shows which site would take over each service of this one.
    pub async fn preview_site_drain(
        self: &Arc<Self>,
        caller: &Caller,
        request: PreviewSiteDrain,
    ) -> ApiResult<DrainPreview> {
        self.check_own_site(&request.name)?;
        self.preview(caller, vec![DrainTarget::whole_site()]).await
    }

    /// The name protects an operator whose command reaches another site than intended.
    fn check_own_site(&self, name: &str) -> ApiResult<()> {
        match self.kernel.site() {
            Some(own) if own == name => Ok(()),
            Some(own) => Err(ApiError::conflict(message!(
                DrainOtherSite,
                "this server belongs to the site `{own}`; to drain `{name}`, name a server of that site with \
                 `--context` or `--server`",
                own = own,
                name = shorten(&name)
            ))),
            None => Err(ApiError::conflict(message!(
                DrainUnnamedSite,
                "this server belongs to no site; start its members with `--site NAME`"
            ))),
        }
    }
}
