//! Once the cause of a refusal is gone, every client library recovers without a restart.
//!
//! The applications know one member of three, as they would know one load balancer, and log in. They use a service with
//! 50 instances and a config of 500 KB throughout.

mod applications;
mod fixture;

use anyhow::{Context, Result};
use orana_tests::interop::{nacos_config_client as config, nacos_sdk as naming};
use orana_tests::{JavaProgram, TestScenario, run_scenario, tier};

use applications::{Application, DubboApplications, NacosLibrary, ZooKeeperReader};
use fixture::{REFUSALS, RecoveryFixture, Refusal};

use super::eureka_clients;

type Applications = Vec<Box<dyn Application>>;

/// Causes each refusal in turn, and checks the applications after each.
fn check_recovery(
    scenario: &TestScenario,
    refusals: [Refusal; 5],
    start: impl FnOnce(&RecoveryFixture) -> Result<Applications>,
) -> Result<()> {
    let mut fixture = RecoveryFixture::start(scenario)?;
    let mut applications = start(&fixture)?;
    for refusal in [None].into_iter().chain(refusals.map(Some)) {
        refusal.map_or(Ok(()), |refusal| fixture.cause_and_remove(refusal))?;
        fixture.change_everything()?;
        for application in &mut applications {
            let recovered = fixture.wait_for_recovery(application.as_mut());
            recovered.with_context(|| format!("after the refusal {refusal:?}"))?;
        }
        eprintln!("all applications work after the refusal {refusal:?}");
    }
    Ok(())
}

fn check_nacos_libraries(name: &str, jvms: usize, libraries: &[NacosLibrary<'_>]) {
    run_scenario(name, jvms, |scenario| {
        check_recovery(scenario, REFUSALS, |fixture| {
            libraries
                .iter()
                .map(|library| library.start(scenario, fixture))
                .collect()
        })
    });
}

#[tier(interop)]
fn the_older_java_nacos_clients_recover() {
    let libraries = [
        NacosLibrary::new("java1", &naming::JAVA_1, Some(&config::JAVA_1)),
        NacosLibrary::new("java2", &naming::JAVA_2, Some(&config::JAVA_2)),
    ];
    check_nacos_libraries("recovery-old-java", 4, &libraries);
}

#[tier(interop)]
fn the_newer_java_nacos_clients_recover() {
    let [newest_naming, newest_config] = [naming::JAVA_3, config::JAVA_3].map(|program| JavaProgram {
        project: "nacos32",
        ..program
    });
    let libraries = [
        NacosLibrary::new("java3", &naming::JAVA_3, Some(&config::JAVA_3)),
        NacosLibrary::new("java32", &newest_naming, Some(&newest_config)),
    ];
    check_nacos_libraries("recovery-new-java", 4, &libraries);
}

#[tier(interop)]
fn the_other_nacos_clients_recover() {
    let libraries = [
        NacosLibrary::new("go", &naming::GO, Some(&config::GO)),
        NacosLibrary::new("python", &naming::PYTHON, Some(&config::PYTHON)),
        // Its config listeners send no credentials.
        NacosLibrary::new("python-http", &naming::PYTHON_HTTP, None),
        NacosLibrary::new("node", &naming::NODE, Some(&config::NODE)),
    ];
    check_nacos_libraries("recovery-other-nacos", 0, &libraries);
}

#[tier(interop)]
fn the_java_and_node_eureka_clients_recover() {
    run_scenario("recovery-eureka", 1, |scenario| {
        check_recovery(scenario, REFUSALS, |fixture| {
            let mut applications = eureka_clients::start_applications(scenario, &fixture.eureka_url())?;
            applications.retain(|application| application.name != "python");
            Ok(applications.into_iter().map(|one| Box::new(one) as _).collect())
        })
    });
}

/// `py_eureka_client` 0.13.3 takes its own lock twice if a delta needs a full fetch right after a refused heartbeat,
/// whatever the server. A narrower scope causes both at once, so here the account only loses its right to write.
#[tier(interop)]
fn the_python_eureka_client_recovers() {
    let refusals = REFUSALS.map(|refusal| match refusal {
        Refusal::ForbiddenKey => Refusal::ForbiddenWrite,
        other => other,
    });
    run_scenario("recovery-eureka-python", 0, |scenario| {
        check_recovery(scenario, refusals, |fixture| {
            let mut application = eureka_clients::start_python(scenario, &fixture.eureka_url())?;
            application.peer.wait_for("READY", eureka_clients::START_TIMEOUT)?;
            Ok(vec![Box::new(application)])
        })
    });
}

#[tier(interop)]
fn the_zookeeper_clients_recover() {
    run_scenario("recovery-zookeeper", 4, |scenario| {
        check_recovery(scenario, REFUSALS, |fixture| {
            let mut applications = ZooKeeperReader::start_all(scenario, fixture)?;
            applications.push(Box::new(DubboApplications::start(scenario, fixture)?));
            Ok(applications)
        })
    });
}
