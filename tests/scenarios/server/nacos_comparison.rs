//! Orana responds as the Java Nacos server does, apart from the listed differences.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::host::paths;
use orana_tests::nacos_comparison::differences::{Comparison, DifferenceList};
use orana_tests::nacos_comparison::recording::Recording;
use orana_tests::nacos_comparison::routes::RouteTable;
use orana_tests::nacos_comparison::runner::{self, ComparedServer};
use orana_tests::nacos_comparison::sequence::{self, Sequence};
use orana_tests::nacos_comparison::{Judge, RunSetup};
use orana_tests::servers::java_nacos::{ADMINISTRATOR, NacosJar};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TestScenario, run_scenario, tier};

/// Nacos renews a list half a second after a change, and later on a busy host.
const NACOS_SETTLE_TIME: Duration = Duration::from_secs(2);
const TABLE_START: &str = "<!-- Generated from the list of accepted differences. -->\n\n";

fn is_updating() -> bool {
    env::var_os("UPDATE_SNAPSHOTS").is_some()
}

fn run_orana(
    scenario: &TestScenario,
    setup: RunSetup,
    table: &RouteTable,
    sequences: &[Sequence],
) -> Result<Recording> {
    let settings = if setup.has_auth {
        &[("anonymous", "none")][..]
    } else {
        &[]
    };
    let mut cluster = ProtocolCluster::start(scenario, 1, settings)?;
    if setup.has_auth {
        AdminClient::set_up_with_user(cluster.members.server(0))?;
    }
    let server = ComparedServer {
        port: cluster.ports[0].nacos,
        administrator: "root",
        settle_time: Duration::ZERO,
        concurrency: 1,
    };
    runner::run(server, setup, table, sequences)
}

fn ensure_listed(comparison: &Comparison) -> Result<()> {
    let unlisted = BTreeSet::from_iter(DifferenceList::load()?.unlisted(comparison));
    eprintln!(
        "compared {} responses; {} mismatches",
        comparison.compared,
        comparison.mismatches.len()
    );
    ensure!(
        unlisted.is_empty(),
        "fix these, or list them in tests/nacos/differences.toml (ROUTE | CASE | NACOS -> ORANA):\n{}",
        Vec::from_iter(unlisted).join("\n")
    );
    Ok(())
}

#[tier(basic)]
fn orana_responds_as_nacos_was_recorded() -> Result<()> {
    let table = RouteTable::load()?;
    let mut comparison = Comparison::default();
    for setup in [Judge::Nacos2, Judge::Nacos3].into_iter().flat_map(Judge::setups) {
        run_scenario(&format!("recorded-{setup}"), 0, |scenario| {
            let sequences = sequence::generate(&table, setup)?;
            let orana = run_orana(scenario, setup, &table, &sequences)?;
            comparison.add(&sequences, &Recording::load(setup)?, &orana)
        });
    }
    ensure_listed(&comparison)?;
    let differences = DifferenceList::load()?;
    let unused = differences.unused(&comparison);
    ensure!(unused.is_empty(), "these differences no longer exist: {unused:#?}");
    Ok(())
}

/// With `UPDATE_SNAPSHOTS=1`, it also records Nacos for tier 1.
#[tier(comparison)]
fn orana_responds_as_a_running_nacos() -> Result<()> {
    let table = RouteTable::load()?;
    let mut comparison = Comparison::default();
    let mut missing_judges = BTreeSet::from([Judge::Nacos2, Judge::Nacos3]);
    for jar in NacosJar::all()?.into_iter().filter(|jar| jar.major() > 1) {
        let judge = if jar.major() == 2 { Judge::Nacos2 } else { Judge::Nacos3 };
        missing_judges.remove(&judge);
        for setup in judge.setups() {
            run_scenario(&format!("running-{setup}"), 1, |scenario| {
                let sequences = sequence::generate(&table, setup)?;
                let process = jar.start(scenario, setup.has_auth)?;
                let server = ComparedServer {
                    port: process.port,
                    administrator: ADMINISTRATOR,
                    settle_time: NACOS_SETTLE_TIME,
                    concurrency: 80,
                };
                let nacos = runner::run(server, setup, &table, &sequences)?;
                drop(process);
                if is_updating() {
                    nacos.save(setup)?;
                }
                comparison.add(&sequences, &nacos, &run_orana(scenario, setup, &table, &sequences)?)
            });
        }
    }
    for judge in missing_judges {
        eprintln!("NACOS_JAR has no jar for {judge:?}, so its routes were not compared");
    }
    ensure_listed(&comparison)
}

/// The string literals in the Rust files below `directory` that are paths of the Nacos API, without `/nacos`.
fn paths_in_sources(directory: &Path, found: &mut BTreeSet<String>) -> Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            paths_in_sources(&path, found)?;
            continue;
        }
        for literal in fs::read_to_string(&path)?.split('"') {
            let literal = literal.strip_prefix("/nacos/").unwrap_or(literal);
            let is_path = literal
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || letter == '/');
            if is_path && ["v1/", "v2/", "v3/"].iter().any(|version| literal.starts_with(version)) {
                found.insert(format!("/{literal}"));
            }
        }
    }
    Ok(())
}

#[tier(basic)]
fn every_route_is_compared() {
    run_scenario("compared-routes", 0, |scenario| {
        let table = RouteTable::load()?;
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let port = cluster.ports[0].nacos;
        let sources = paths::repository().join("crates");
        let mut candidates = BTreeSet::new();
        for directory in ["protocols/nacos/src", "kernel/transport/src/http"] {
            paths_in_sources(&sources.join(directory), &mut candidates)?;
        }
        ensure!(candidates.len() > 100, "the routes have moved: {candidates:?}");
        let mut missing = Vec::new();
        for path in &candidates {
            for method in ["GET", "POST", "PUT", "PATCH", "DELETE"] {
                let (status, _) = http::request(port, method, &format!("/nacos{path}"), "", "")?;
                if ![404, 501].contains(&status) && !table.has_route(method, path) {
                    missing.push(format!("{method} {path}"));
                }
            }
        }
        ensure!(missing.is_empty(), "add these to tests/nacos/routes.toml: {missing:#?}");
        Ok(())
    });
}

#[tier(basic)]
fn the_manual_lists_the_accepted_differences() -> Result<()> {
    let path = paths::repository().join("docs/reference/differences/nacos.md");
    let page = fs::read_to_string(&path)?;
    let (introduction, _) = page
        .split_once(TABLE_START)
        .context("the page has no generated table")?;
    let expected = [introduction, TABLE_START, &DifferenceList::load()?.to_markdown()].concat();
    if is_updating() {
        return Ok(fs::write(&path, expected)?);
    }
    ensure!(
        page == expected,
        "the differences have changed; run `UPDATE_SNAPSHOTS=1 cargo test nacos_comparison`"
    );
    Ok(())
}
