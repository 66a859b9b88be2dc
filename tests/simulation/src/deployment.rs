//! The course of a world with whole servers: setup, workload and faults, recovery, and a last look at every member.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use crate::clients::route::Route;
use crate::cluster::Site;
use crate::cluster::setup::set_up;
use crate::faults;
use crate::model::Time;
use crate::model::disturbances::PROPAGATION;
use crate::model::fleet::Fleet;
use crate::model::history::{History, with_history};
use crate::model::instances::HEARTBEAT_INTERVAL;
use crate::model::names::{ConfigId, Protocol, Team, Topic};
use crate::os::clock::now;
use crate::os::process::Process;
use crate::os::script::{self, execute, wait};
use crate::plan::Plan;
use crate::timeline::note;
use crate::workload::{browser, configs, consumers, fleet, hostile, locks, operator, pods, providers, rules};

/// How long deployments, operators and faults keep starting something new.
const ACTIVE_TIME: Duration = Duration::from_secs(45);
const STEP: Duration = Duration::from_secs(1);

/// Runs a world to its end, and returns what its clients saw.
pub(crate) fn run(plan: Plan) -> History {
    let is_over = Rc::new(Cell::new(false));
    script::spawn(direct(Rc::new(plan), is_over.clone()));
    while !is_over.get() {
        crate::os::run_until(now() + STEP);
    }
    with_history(std::mem::take)
}

async fn direct(plan: Rc<Plan>, is_over: Rc<Cell<bool>>) {
    note(Topic::Cluster, format!("{plan:?}"));
    with_history(|history| history.has_balancer = plan.has_balancer);
    let sites: Vec<_> = plan
        .sites
        .iter()
        .map(|&(id, members)| Site::start(id, members, &plan))
        .collect();
    set_up(&sites).await;

    let end = now() + ACTIVE_TIME;
    let mut processes: Vec<_> = sites.iter().flat_map(|site| start_services(site, end)).collect();
    processes.extend(start_coordination(&sites[0], end));
    if plan.has_fleet {
        processes.extend(fleet::start(&sites[0], end).await);
    }
    if plan.has_pods {
        processes.extend(pods::start(&sites[0], end).await);
    }
    script::spawn(faults::run(sites.clone(), end));
    wait(ACTIVE_TIME + PROPAGATION).await;
    while !with_history(|history| has_settled(history, now())) {
        wait(STEP).await;
    }

    note(
        Topic::Cluster,
        "the world has settled; new clients read from every member".to_owned(),
    );
    processes.extend(sites.iter().flat_map(|site| start_final_readers(site)));
    wait(HEARTBEAT_INTERVAL).await;
    for site in &sites {
        execute(&site.new_client_host(), operator::audit_consumers(site.clone())).await;
    }
    is_over.set(true);
    // Clients would record the teardown as a failure.
    wait(script::FOREVER).await;
}

fn start_services(site: &Rc<Site>, end: Time) -> Vec<Process> {
    let mut processes = Vec::new();
    for &service in &site.plan.services {
        script::spawn(providers::deploy(site.clone(), service, end));
        processes.push(Process::start(
            &site.new_client_host(),
            operator::operate(site.clone(), service, end),
        ));
        processes.push(consumers::start(
            site,
            service,
            Protocol::Console,
            site.operator_route(service.team()),
        ));
        for protocol in site.plan.protocols_of(service) {
            processes.push(consumers::start(
                site,
                service,
                protocol,
                site.application_route(service.team()),
            ));
        }
    }
    processes
}

/// Configs, locks, accounts and console pages do not cross sites, so one site is enough for them.
fn start_coordination(site: &Rc<Site>, end: Time) -> Vec<Process> {
    let mut processes: Vec<_> = site
        .plan
        .config_teams
        .iter()
        .flat_map(|team| configs::start(site, *team, end))
        .collect();
    if site.plan.has_lock {
        let contender = |_| {
            Process::start(
                &site.new_client_host(),
                locks::compete(site.application_route(Team::Production)),
            )
        };
        processes.extend((0..2).map(contender));
    }
    if site.plan.has_rules {
        processes.push(Process::start(
            &site.new_client_host(),
            rules::change_rules(site.clone(), end),
        ));
        processes.push(Process::start(
            &site.new_client_host(),
            rules::check_verdicts(site.clone()),
        ));
    }
    if site.plan.has_rules && site.plan.has_auth {
        processes.push(Process::start(
            &site.new_client_host(),
            rules::guess_token(site.clone()),
        ));
    }
    if site.plan.has_browser {
        processes.push(Process::start(&site.new_client_host(), browser::browse(site.clone())));
    }
    if site.plan.hostile.is_some() {
        processes.push(Process::start(
            &site.new_client_host(),
            hostile::attack(site.clone(), end),
        ));
    }
    processes
}

/// Whether the world is calm, and each stopped instance has either left all lists or missed its deadline.
fn has_settled(history: &History, now: Time) -> bool {
    let is_leaving = |instance| {
        let deadline = history
            .providers_of(instance)
            .map(|provider| history.removal_deadline(provider))
            .max();
        deadline.is_some_and(|deadline| deadline != Time::MAX && now < deadline + PROPAGATION)
    };
    let mut latest_views = history.consumers.iter().filter_map(|consumer| consumer.views.last());
    let is_finished = |fleet: &Fleet| fleet.finished.is_some_and(|finished| now >= finished + PROPAGATION);
    history.disturbances.is_calm(now)
        && history.fleet.as_ref().is_none_or(is_finished)
        && history.pods.as_ref().is_none_or(|cluster| cluster.finished.is_some())
        && !latest_views.any(|view| {
            history
                .overrides
                .keys()
                .any(|instance| view.contains(*instance) && is_leaving(*instance))
        })
}

/// One client per member, protocol and service or config, including the protocols that the plan has left out.
fn start_final_readers(site: &Site) -> Vec<Process> {
    let configs: Vec<ConfigId> = with_history(|history| history.configs.keys().copied().collect());
    let mut processes = Vec::new();
    for member in site.member_hosts() {
        let route = |team| Route {
            servers: vec![member],
            ..site.application_route(team)
        };
        for &service in &site.plan.services {
            let protocols = service.protocols().iter();
            processes
                .extend(protocols.map(|protocol| consumers::start(site, service, *protocol, route(service.team()))));
        }
        for &config in configs.iter().filter(|config| config.site == site.id) {
            processes.push(configs::start_listener(
                &site.new_client_host(),
                config,
                Protocol::NacosHttp,
                route(config.team),
                false,
            ));
        }
    }
    processes
}
