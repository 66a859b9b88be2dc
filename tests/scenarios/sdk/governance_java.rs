//! Compares rules in Dubbo Java and Rust. The rule documents below `rules/` are stored in a registry,
//! several consumers call twelve providers, and the sets of providers that they reach must be equal.
//! `RULES` selects rules by a prefix of their names, `EVERY=3` runs every third one, and
//! `LANGUAGES=java` runs Java only.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use orana_tests::host::paths;
use orana_tests::interop::program::{InteropProgram, JavaProgram};
use orana_tests::{
    InteropProcess, TestScenario,
    governance::{
        documented_differences,
        identity::IDENTITIES,
        network, providers,
        rule_file::{JavaRelease, RuleFile},
        rule_tester::{ConsumerLanguage, RuleTester},
    },
    run_scenario, scenario_size,
    sdk::programs::BuiltBinary,
    tier,
};

const HASH_RING: JavaProgram = JavaProgram {
    project: "governance/dubbo33",
    main: "org.orana.interop.governance.ring.HashRing",
    with_sources_of: &[],
};

const PROVIDER: JavaProgram = JavaProgram {
    project: "governance/dubbo33",
    main: "org.orana.interop.governance.fleet.Provider",
    with_sources_of: &[],
};

/// The rule that is also tested with a thousand keys.
const CONSISTENT_HASH: &str = "override/consistent-hash";

/// The minimum from issue 5.
const MIN_RULES: usize = 80;

#[tier(interop, upstream, endurance)]
fn dubbo_33_and_rust_reach_the_same_providers() -> Result<()> {
    let test = "dubbo_33_and_rust_reach_the_same_providers";
    compare(test, JavaRelease::V33, ProviderKind::Rust, |rule| {
        !rule.is_for_providers()
    })
}

#[tier(releases, upstream, endurance)]
fn dubbo_27_and_rust_reach_the_same_providers() -> Result<()> {
    let test = "dubbo_27_and_rust_reach_the_same_providers";
    compare(test, JavaRelease::V27, ProviderKind::Rust, |rule| {
        !rule.is_for_providers()
    })
}

#[tier(interop, upstream)]
fn there_are_enough_rules_and_every_difference_is_documented() -> Result<()> {
    let rules = RuleFile::load_all(&rule_directory())?;
    let documents: usize = rules
        .iter()
        .flat_map(|rule| &rule.steps)
        .map(|step| step.documents.len())
        .sum();
    ensure!(
        rules.len() >= MIN_RULES,
        "only {} rules with {documents} documents",
        rules.len()
    );
    let unbalanced = documented_differences::undocumented_differences(&rules)?;
    ensure!(
        unbalanced.is_empty(),
        "docs/internals/protocols/rules.md and the rule files disagree on {unbalanced:?}"
    );
    Ok(())
}

#[tier(releases, upstream, endurance)]
fn providers_in_java_obey_the_rules_for_providers() -> Result<()> {
    let test = "providers_in_java_obey_the_rules_for_providers";
    compare(test, JavaRelease::V33, ProviderKind::Java, RuleFile::is_for_providers)
}

#[tier(releases, upstream, endurance)]
fn providers_in_rust_obey_the_rules_for_providers() -> Result<()> {
    let test = "providers_in_rust_obey_the_rules_for_providers";
    compare(test, JavaRelease::V33, ProviderKind::Rust, RuleFile::is_for_providers)
}

/// Compares the expected hash rings of `orana-routing` with Java. They have two hexadecimal digits for
/// each key.
#[tier(interop, upstream)]
fn the_expected_hash_rings_are_those_of_dubbo_33() -> Result<()> {
    let golden = paths::repository().join("crates/sdk/orana-routing/src/load_balance/consistent_hash");
    let home = tempfile::tempdir()?;
    for providers in [12, 100] {
        let path = golden.join(format!("java-{providers}.txt"));
        let known: String = fs::read_to_string(&path)?.split_whitespace().collect();
        let keys = (known.len() / 2).to_string();
        let output = HASH_RING
            .command(home.path())?
            .args([&providers.to_string(), &keys])
            .output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let places = String::from_utf8(output.stdout)?
            .lines()
            .map(provider_digits)
            .collect::<Result<String>>()?;
        ensure!(
            known.len() == 2000 && known == places,
            "{} differs from Java",
            path.display()
        );
    }
    Ok(())
}

/// Converts a line like `order-7 10.0.1.3:20880` to the provider 52 in hexadecimal digits.
fn provider_digits(line: &str) -> Result<String> {
    let address = line.split_once(' ').context("a key and an address")?.1;
    let host: Vec<usize> = address
        .split(['.', ':'])
        .map(str::parse)
        .collect::<Result<_, _>>()
        .with_context(|| format!("`{line}`"))?;
    match host[..] {
        [10, 0, fifties, ones, 20880] if ones > 0 => Ok(format!("{:02x}", fifties * 50 + ones - 1)),
        _ => bail!("`{line}` does not name a provider of the ring"),
    }
}

/// The implementation of the providers.
#[derive(Clone, Copy)]
enum ProviderKind {
    Rust,
    Java,
}

fn compare(test: &str, release: JavaRelease, providers: ProviderKind, selected: fn(&RuleFile) -> bool) -> Result<()> {
    let language = ConsumerLanguage::Java(release);
    if !network::is_isolated() {
        language.prepare()?;
        PROVIDER.class_path()?;
        return network::run_test_inside();
    }
    run_scenario(test, providers.jvms(), |scenario| {
        let registry = scenario.start_default_server()?;
        let rust = BuiltBinary(PathBuf::from(env!("CARGO_BIN_EXE_rule-peer")));
        let _providers = providers.start(scenario, &rust, &registry.address())?;
        let identities: Vec<_> = IDENTITIES.iter().collect();
        let mut languages = vec![language];
        if std::env::var("LANGUAGES").as_deref() != Ok("java") {
            languages.push(ConsumerLanguage::Rust);
        }
        let mut tester = RuleTester::start(scenario, &rust, &registry.address(), &languages, &identities)?;
        let wanted = std::env::var("RULES").unwrap_or_default();
        let mut rules = RuleFile::load_all(&rule_directory())?;
        rules.retain(|rule| selected(rule) && rule.releases.contains(&release) && rule.name.starts_with(&wanted));
        let every = scenario_size("EVERY", 12, 1)?;
        let mut numbers = 0..;
        // The test of the hash ring below always needs its rule.
        rules.retain(|rule| {
            numbers.next().is_some_and(|number: usize| number.is_multiple_of(every)) || rule.name == CONSISTENT_HASH
        });
        ensure!(!rules.is_empty(), "no rule begins with `{wanted}`");
        let mut failures = Vec::new();
        for rule in &rules {
            let differences = tester
                .run(rule)
                .with_context(|| format!("so far: {}", failures.join("\n")))?;
            eprintln!(
                "{}: {}",
                rule.name,
                if differences.is_empty() { "same" } else { "DIFFERENT" }
            );
            for difference in differences {
                eprintln!("    {}: {}", difference.context, difference.what);
                failures.push(format!("{}: {}", difference.context, difference.what));
            }
        }
        if let Some(rule) = rules.iter().find(|rule| rule.name == CONSISTENT_HASH) {
            let chosen = tester.check_consistent_hash(rule)?;
            ensure!(
                chosen == providers::PROVIDERS,
                "a thousand keys reach only {chosen} providers"
            );
        }
        ensure!(
            failures.is_empty(),
            "{} differences:\n{}",
            failures.len(),
            failures.join("\n")
        );
        eprintln!("{} rules: {language} and rust reach the same providers", rules.len());
        Ok(())
    });
    Ok(())
}

impl ProviderKind {
    /// The number of JVM permits. Twelve Java providers use all of them.
    fn jvms(self) -> usize {
        match self {
            ProviderKind::Rust => IDENTITIES.len(),
            ProviderKind::Java => 6,
        }
    }

    fn start(self, scenario: &TestScenario, rust: &BuiltBinary, registry: &str) -> Result<Vec<InteropProcess>> {
        let registry = format!("zookeeper://{registry}");
        let mut peers = match self {
            ProviderKind::Rust => vec![scenario.start_program(rust, "fleet", &["fleet", "--registry", &registry])?],
            ProviderKind::Java => (1..=providers::PROVIDERS)
                .map(|number| {
                    let name = format!("provider-{number}");
                    scenario.start_program(&PROVIDER, &name, &providers::java_arguments(number, &registry))
                })
                .collect::<Result<_>>()?,
        };
        for peer in &mut peers {
            peer.wait_for("READY", Duration::from_secs(180))?;
        }
        Ok(peers)
    }
}

fn rule_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("rules")
}
