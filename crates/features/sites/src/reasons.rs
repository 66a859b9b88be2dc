//! Says why the calls of a service leave this site, or why they stay. The state has decided that already.

use std::collections::BTreeSet;

use orana_api::site_policies::{RemoteInstances, SitePolicy, SiteSelection};
use orana_api::sites::LinkState;
use orana_api::{Message, message};
use orana_catalog::{DisabledCause, Health, Instance, StartPhase, UnhealthyCause};
use orana_core::Timestamp;

/// Why a local instance does not keep the calls at its site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LocalAbsence {
    Drained,
    Disabled,
    Unhealthy,
    Starting,
    MissedHeartbeats,
    WithoutWeight,
}

impl LocalAbsence {
    /// `None` if the instance serves.
    pub(crate) fn of(instance: &Instance) -> Option<LocalAbsence> {
        if instance.serves_locally() {
            return None;
        }
        Some(match instance.health(Timestamp::MAX) {
            Health::Drained => LocalAbsence::Drained,
            Health::Disabled(DisabledCause::ZeroWeight { .. }) => LocalAbsence::WithoutWeight,
            Health::Disabled(_) => LocalAbsence::Disabled,
            Health::Suspect | Health::Disconnected | Health::Hidden => LocalAbsence::MissedHeartbeats,
            Health::Unhealthy(UnhealthyCause::MissedHeartbeats) => LocalAbsence::MissedHeartbeats,
            Health::Unhealthy(_) => LocalAbsence::Unhealthy,
            Health::Starting(StartPhase::NotReady | StartPhase::Gated(_)) => LocalAbsence::Starting,
            Health::Up | Health::Starting(StartPhase::WarmingUp) => return None,
        })
    }

    fn describe(self, count: usize) -> Message {
        match self {
            LocalAbsence::Drained => message!(SiteDrained, "drained local instances: {count}", count = count),
            LocalAbsence::Disabled => message!(
                SiteDisabled,
                "local instances that are disabled: {count}",
                count = count
            ),
            LocalAbsence::Unhealthy => message!(SiteUnhealthy, "unhealthy local instances: {count}", count = count),
            LocalAbsence::Starting => message!(
                SiteStarting,
                "local instances that are not ready yet: {count}",
                count = count
            ),
            LocalAbsence::MissedHeartbeats => message!(
                SiteMissedHeartbeats,
                "local instances whose client is disconnected or missing heartbeats: {count}",
                count = count
            ),
            LocalAbsence::WithoutWeight => message!(
                SiteWithoutWeight,
                "local instances with the weight 0: {count}",
                count = count
            ),
        }
    }
}

/// The answer first, then its evidence. `absences` has one item for each local instance that does not serve.
pub(crate) fn explain_selection(selection: &SiteSelection, mut absences: Vec<LocalAbsence>) -> Vec<Message> {
    if selection.sites.is_empty() {
        return Vec::new();
    }
    let wants_remote = match selection.policy {
        SitePolicy::Fallback => selection.local_serving == 0,
        SitePolicy::Both => true,
        SitePolicy::Local => false,
    };
    let mut reasons = vec![decision(selection, wants_remote)];
    if selection.local_serving == 0 {
        absences.sort_unstable();
        let kinds = absences.chunk_by(|one, other| one == other);
        reasons.extend(kinds.filter_map(|alike| Some(alike.first()?.describe(alike.len()))));
    }
    if wants_remote {
        let of_sites = selection.sites.iter();
        reasons.extend(of_sites.filter_map(|remote| note(&selection.service, remote)));
    }
    reasons
}

/// Whether clients get an instance of another site in this list.
pub(crate) fn shows_remote(selection: &SiteSelection) -> bool {
    selection.sites.iter().any(|remote| remote.shown > 0)
}

/// Says that the calls of an interface leave through the lists of its `applications`; `None` if those have no
/// instance of another site.
pub(crate) fn explain_detour(interface: &str, applications: &[SiteSelection]) -> Option<Message> {
    let mut names = Vec::new();
    let mut sites = BTreeSet::new();
    for application in applications.iter().filter(|application| shows_remote(application)) {
        names.push(application.service.as_str());
        let shown = application.sites.iter().filter(|remote| remote.shown > 0);
        sites.extend(shown.map(|remote| remote.site.as_str()));
    }
    if names.is_empty() {
        return None;
    }
    Some(message!(
        SiteLeavesByMapping,
        "calls to `{service}` can go to {sites}, because consumers with application discovery also call \
         `{applications}`",
        service = interface,
        sites = Vec::from_iter(sites).join(", "),
        applications = names.join(", ")
    ))
}

fn site_names(selection: &SiteSelection, is_wanted: impl Fn(&RemoteInstances) -> bool) -> String {
    let wanted = selection.sites.iter().filter(|remote| is_wanted(remote));
    let names: Vec<&str> = wanted.map(|remote| remote.site.as_str()).collect();
    names.join(", ")
}

fn decision(selection: &SiteSelection, wants_remote: bool) -> Message {
    let service = &selection.service;
    let shown = site_names(selection, |remote| remote.shown > 0);
    match selection.policy {
        SitePolicy::Local => message!(
            SiteStaysByPolicy,
            "calls to `{service}` stay at this site, because its policy is `local`; instances at other sites: {count}",
            service = service,
            count = selection.sites.iter().map(|remote| remote.instances).sum::<usize>()
        ),
        _ if !wants_remote => message!(
            SiteStaysServed,
            "calls to `{service}` stay at this site, because a local instance is serving",
            service = service
        ),
        _ if shown.is_empty() => message!(
            SiteStaysAlone,
            "calls to `{service}` cannot leave this site, because its list has no instance of another site",
            service = service
        ),
        SitePolicy::Both => message!(
            SiteLeavesByPolicy,
            "calls to `{service}` can go to {sites}, because its policy is `both`",
            service = service,
            sites = shown
        ),
        SitePolicy::Fallback if selection.local_instances == 0 => message!(
            SiteLeavesAbsent,
            "calls to `{service}` go to {sites}, because it has no instance at this site",
            service = service,
            sites = shown
        ),
        SitePolicy::Fallback => message!(
            SiteLeavesUnserved,
            "calls to `{service}` go to {sites}, because no local instance is serving",
            service = service,
            sites = shown
        ),
    }
}

/// What is remarkable about a site whose instances the service wants.
fn note(service: &str, remote: &RemoteInstances) -> Option<Message> {
    let site = &remote.site;
    Some(match remote.link {
        _ if remote.is_excluded => message!(
            SiteExcluded,
            "the link to {site} is limited to other namespaces or services",
            site = site
        ),
        LinkState::Following if remote.shown > 0 => return None,
        LinkState::Following if remote.instances == 0 => message!(
            SiteHasNone,
            "{site} has no instance of `{service}`",
            site = site,
            service = service
        ),
        LinkState::Following => message!(
            SiteHasNoUsable,
            "the instances of {site} are not serving, or have the address of a local instance",
            site = site
        ),
        LinkState::NoResponse if remote.instances == 0 => message!(
            SiteNoResponse,
            "{site} is not responding, so this site does not know whether it has instances",
            site = site
        ),
        LinkState::NoResponse => message!(
            SiteNoResponseWithCopies,
            "{site} is not responding; the list of its instances is {count} s old",
            site = site,
            count = remote.age_ms.unwrap_or_default() / 1000
        ),
        LinkState::Connecting | LinkState::Rejected | LinkState::Unknown => message!(
            SiteNotFollowed,
            "the link to {site} is in the state `{state}`, so its instances may be old or missing; see `orana sites`",
            site = site,
            state = remote.link
        ),
    })
}

#[cfg(test)]
mod tests {
    use LinkState::{Following, NoResponse, Rejected};
    use LocalAbsence::{Drained, Unhealthy};
    use SitePolicy::{Both, Fallback, Local};

    use super::*;

    fn west(link: LinkState, instances: usize, shown: usize) -> RemoteInstances {
        RemoteInstances {
            site: "west".to_owned(),
            link,
            instances,
            shown,
            ..RemoteInstances::default()
        }
    }

    #[test]
    fn the_decision_comes_first_and_a_site_without_instances_differs_from_one_without_a_response() {
        let excluded = RemoteInstances {
            is_excluded: true,
            ..west(Following, 0, 0)
        };
        let cases = [
            (Fallback, 1, vec![Drained], west(Following, 2, 0), "stays-served"),
            (Fallback, 0, vec![], west(Following, 2, 2), "leaves-absent"),
            (
                Fallback,
                0,
                vec![Drained, Unhealthy, Drained],
                west(Following, 2, 2),
                "leaves-unserved drained unhealthy",
            ),
            (Both, 1, vec![], west(Following, 2, 2), "leaves-by-policy"),
            (
                Local,
                0,
                vec![Drained],
                west(Following, 2, 0),
                "stays-by-policy drained",
            ),
            (Fallback, 0, vec![], west(Following, 0, 0), "stays-alone has-none"),
            (Fallback, 0, vec![], west(Following, 1, 0), "stays-alone has-no-usable"),
            (Fallback, 0, vec![], west(NoResponse, 0, 0), "stays-alone no-response"),
            (
                Fallback,
                0,
                vec![],
                west(NoResponse, 1, 1),
                "leaves-absent no-response-with-copies",
            ),
            (Both, 1, vec![], west(Rejected, 0, 0), "stays-alone not-followed"),
            (Fallback, 0, vec![], excluded, "stays-alone excluded"),
        ];
        for (policy, local_serving, absences, remote, expected) in cases {
            let selection = SiteSelection {
                policy,
                local_instances: local_serving + absences.len(),
                local_serving,
                sites: vec![remote],
                ..SiteSelection::default()
            };
            let reasons = explain_selection(&selection, absences);
            let codes: Vec<_> = reasons
                .iter()
                .map(|reason| reason.code.to_string().replacen("site-", "", 1))
                .collect();
            assert_eq!(codes.join(" "), expected);
        }
        assert_eq!(explain_selection(&SiteSelection::default(), vec![Drained]), []);
    }
}
