//! `orana sites policy`: when the clients of a service get the instances of other sites.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use orana_api::parse_term;
use orana_api::site_policies::{
    GetServiceSites, ListSitePolicies, RemoteInstances, ServiceSites, SetSitePolicy, SitePolicy, SiteSelection,
};
use orana_api::sites::LinkState;

use crate::failure::CommandError;
use crate::namespace_args::NamespaceArgs;
use crate::operator_args::OperatorArgs;
use crate::print;
use crate::table_cell::row;

/// The arguments of `orana sites policy`.
#[derive(Args)]
pub(crate) struct SitePolicyCommand {
    /// NAME, NAME@GROUP@NAMESPACE, or [GROUP/]INTERFACE[:VERSION]. Without it, lists the services whose policy is not
    /// fallback
    service: Option<String>,
    /// When clients get remote instances. fallback: while no local one takes calls; both: always; local: never. Without
    /// it, shows the policy and the instances at each site
    #[arg(value_parser = PossibleValuesParser::new(["fallback", "both", "local"]).try_map(|name| parse_term::<SitePolicy>(&name)))]
    policy: Option<SitePolicy>,
    /// Reason for the audit log
    #[arg(long, requires = "policy")]
    reason: Option<String>,
    #[command(flatten)]
    namespace: NamespaceArgs,
}

impl SitePolicyCommand {
    pub(crate) fn run(self, client: &OperatorArgs) -> Result<(), CommandError> {
        let namespace = self.namespace.resolve(client)?;
        let Some(id) = self.service else {
            return list(client, namespace);
        };
        let sites = match self.policy {
            Some(policy) => client.send(&SetSitePolicy {
                id,
                namespace,
                group: None,
                policy,
                reason: self.reason,
            })?,
            None => client.send(&GetServiceSites {
                id,
                namespace,
                group: None,
            })?,
        };
        if client.is_json() {
            return print::json(&sites);
        }
        print_sites(&sites)
    }
}

fn list(client: &OperatorArgs, namespace: Option<String>) -> Result<(), CommandError> {
    let list = client.send(&ListSitePolicies { namespace })?;
    if list.policies.is_empty() {
        return client.report(&list, "all services have the policy fallback");
    }
    let rows = list
        .policies
        .iter()
        .map(|one| row([&one.service, &one.policy.to_string()]));
    client.print_rows(&list, ["SERVICE", "POLICY"], rows, None)
}

fn print_sites(sites: &ServiceSites) -> Result<(), CommandError> {
    let own = &sites.own;
    print::text(&format!("`{}` has the policy {}", own.service, own.policy))?;
    for application in &sites.applications {
        print::text(&format!(
            "`{}` has the policy {}; consumers with application discovery read its list, for all its interfaces",
            application.service, application.policy
        ))?;
    }
    if own.sites.is_empty() {
        return print::text("this site follows no other; `orana sites add` adds one");
    }
    let local = format!("{} (this site)", sites.site.as_deref().unwrap_or_default());
    let mut rows = Vec::new();
    for selection in sites.selections().filter(|selection| !selection.reasons.is_empty()) {
        rows.push(local_row(selection, local.trim_start()));
        for remote in &selection.sites {
            rows.push(row([
                &selection.service,
                &remote.site,
                &remote.instances,
                &remote_state(remote),
            ]));
        }
    }
    print::table(&["SERVICE", "SITE", "INSTANCES", "STATE"], &rows)?;
    sites.reasons().try_for_each(|reason| print::text(&reason.text))
}

fn local_row(selection: &SiteSelection, site: &str) -> [String; 4] {
    let state = match selection.local_instances {
        0 => "has none".to_owned(),
        _ => format!("{} taking calls", selection.local_serving),
    };
    row([&selection.service, &site.to_owned(), &selection.local_instances, &state])
}

fn remote_state(remote: &RemoteInstances) -> String {
    let copies = match remote.shown {
        0 => "waiting".to_owned(),
        shown => format!("{shown} shown"),
    };
    let link = match remote.link {
        _ if remote.is_excluded => return "not copied by the link".to_owned(),
        LinkState::Following if remote.instances == 0 => return "has none".to_owned(),
        LinkState::Following => return copies,
        LinkState::NoAnswer => "does not answer".to_owned(),
        other => format!("link {other}"),
    };
    match remote.age_ms {
        _ if remote.instances == 0 => link,
        Some(age) => format!("{copies}, {} s old; {link}", age / 1000),
        None => format!("{copies}; {link}"),
    }
}
