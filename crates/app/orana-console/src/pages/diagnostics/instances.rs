//! One instance of a service, the reviews of its changes, new persistent instances, and the test call.

pub(crate) mod facts;
mod instance;

use orana_api::Side;
use orana_api::instance_details::{GetInstance, InstanceDetails};
use orana_api::processes::{InstanceState, Process};
use orana_api::services::ChangeInstance;

use crate::html::Html;
use crate::link::Link;
use crate::page::{PageResponse, PageResult};
use crate::pages::deployments::{edit_instance, new_instance, overrides};
use crate::pages::traffic::test_call;
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level, mark_if_provisional, service_name};

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    match *path {
        ["new"] => new_instance::review(request, None).await,
        [service, "new"] => new_instance::review(request, Some(service)).await,
        [service, "test"] => test_call::show(request, service).await,
        [service, address] => instance::show(request, service, address).await,
        [service, address, action] => {
            let details = read(request, service, address).await?;
            match action {
                "edit" => edit_instance::review(request, &details).await,
                "enable" => overrides::switch(request, &details, true).await,
                "disable" => overrides::switch(request, &details, false).await,
                "check" => overrides::change_check(request, &details).await,
                "delete" => overrides::remove(request, &details).await,
                _ => PageResponse::not_found(),
            }
        }
        _ => PageResponse::not_found(),
    }
}

async fn read(request: &PageRequest, service: &str, address: &str) -> ApiResult<InstanceDetails> {
    let query = GetInstance {
        id: service.to_owned(),
        namespace: Some(request.namespace.clone()),
        group: None,
        address: address.to_owned(),
    };
    request.call(&query).await
}

/// A change of this instance that has only the reason of the form.
pub(crate) fn change_of(request: &PageRequest, details: &InstanceDetails) -> ChangeInstance {
    ChangeInstance {
        id: details.service.clone(),
        address: details.process.address.clone(),
        reason: request.text("reason"),
        ..ChangeInstance::default()
    }
}

/// The page of an instance. The id of its service names its namespace.
pub(crate) fn link(service: &str, address: &str) -> Link {
    Link::new("/instances").segment(service).segment(address)
}

pub(crate) fn link_of(details: &InstanceDetails) -> Link {
    link(&details.service, &details.process.address)
}

pub(crate) fn service_link(id: &str) -> Html {
    ui::link(Link::service(id), service_name(id))
}

impl PageRequest {
    /// Names the pod of an instance, with its workload and its node.
    pub(crate) fn pod(&self, pod: &orana_api::processes::Pod) -> crate::words::Sentence {
        let sentence = match &*pod.workload {
            "" => self.say("instances-pod"),
            workload => self.say("instances-pod-of-workload").with("workload", workload),
        };
        sentence.with("pod", &pod.name).with("node", &pod.node)
    }
}

fn level(state: InstanceState) -> Level {
    match state {
        InstanceState::Up => Level::Ok,
        InstanceState::Starting => Level::Info,
        InstanceState::Unhealthy => Level::Down,
        InstanceState::Suspect => Level::Warn,
        InstanceState::Disabled | InstanceState::Drained | InstanceState::Terminating => Level::Idle,
    }
}

/// The state of a provider or a consumer in a row.
pub(super) fn state(request: &PageRequest, process: &Process) -> Html {
    let label = if process.side == Side::Consumer && process.state == InstanceState::Up {
        request.say("instances-state-registered")
    } else {
        request.label("instances-state", process.state)
    };
    mark_if_provisional(request, process, ui::state(level(process.state), label))
}
