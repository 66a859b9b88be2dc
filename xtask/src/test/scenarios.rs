//! The table of scenario files and the steps that run them.

use std::collections::BTreeSet;

use anyhow::{Result, bail};

use super::Length;
use super::rows::PEERS_FEATURE;
use super::step::{ConcurrencyGroup, Step, StepAction};
use crate::paths;

/// Servers that a scenario can test. The first is our own.
const SUBJECTS: [&str; 2] = ["orana", "zookeeper"];
const ORANA: &str = SUBJECTS[0];

/// Properties of a scenario file. A file without a row runs concurrently with others, and in the long
/// form also with the original product as subject.
struct Scenario {
    file: &'static str,
    /// Runs without other steps, because it measures time or uses the whole machine.
    alone: bool,
    /// Does not use the server that `SUBJECT` names, so it runs once only.
    orana_only: bool,
    /// Takes too long for the short form.
    long_only: bool,
    /// The short form leaves out the tests with one of these texts in their names.
    long_tests: &'static [&'static str],
    /// Environment variables with their values in the short and in the long form, unless the caller sets
    /// them. The original product always gets the short form, because it only proves that the scenario is
    /// right.
    variables: &'static [(&'static str, &'static str, &'static str)],
}

/// Scenario files that must exist.
const SCENARIOS: &[Scenario] = &[
    file("access_clients").orana_only().long_only(),
    file("access_control").orana_only(),
    file("admin_api").orana_only(),
    file("console")
        .orana_only()
        .with(&[("SUITE", "short", "long"), ("MEMBERS", "1", "3")]),
    file("dubbo_intents")
        .orana_only()
        .long_only()
        .with(&[("MEMBERS", "1", "3")]),
    file("dubbo_monitor").orana_only().long_only(),
    file("differential")
        .alone()
        .with(&[("DIFFERENTIAL_EPISODES", "20", "60")]),
    file("durability").alone().with(&[("KILLS", "20", "1000")]),
    file("cluster_drills")
        .alone()
        .orana_only()
        .with(&[("KILLS", "3", "50")]),
    file("cluster_applications").with(&[("SUITE", "short", "long")]),
    file("cluster_clients").long_only(),
    file("cluster_backup").orana_only(),
    file("cluster_outage").alone().orana_only(),
    file("cluster_members").orana_only(),
    file("cluster_sessions").alone().with(&[("KILLS", "3", "200")]),
    file("discovery_drills").alone(),
    file("flush_order").orana_only(),
    file("governance_live").alone().with(&[("CHANGES", "60", "1000")]),
    file("governance_java")
        .long_tests(&["dubbo_27", "providers_in_"])
        .with(&[("EVERY", "12", "1")]),
    file("hostile").alone().orana_only(),
    file("tls_clients").alone().orana_only(),
    file("slow_clients").alone().orana_only(),
    file("leases").alone().with(&[("PAUSE", "10", "30")]),
    file("disk_full").orana_only(),
    file("io_errors").orana_only(),
    file("lifecycle").orana_only(),
    file("deliberate").orana_only(),
    file("several_registries")
        .orana_only()
        .with(&[("NACOS_SUBJECT", "orana", "rnacos"), ("SUITE", "short", "long")]),
    file("hessian_java").long_only().orana_only(),
    file("simple_registry")
        .long_tests(&["after_a_restart", "of_27_and_26"])
        .orana_only(),
    file("simple_registry_clients").orana_only(),
    file("rig"),
    file("cli"),
    file("cli_registry").long_tests(&["a_dubbo_27"]),
    file("registry_java").long_tests(&["dubbo_27"]),
    file("dubbo_interface").long_tests(&["a_dubbo_27", "call_each_other"]),
    file("dubbo_application")
        .long_tests(&[
            "register_both_ways",
            "one_after_the_other",
            "with_dubbo_2_",
            "remote_metadata",
        ])
        .with(&[("NACOS_SUBJECT", "orana", "rnacos"), ("SUITE", "short", "long")]),
    file("triple_examples")
        .long_tests(&["all_clients", "all_servers"])
        .orana_only(),
    file("dubbo_rules").long_only(),
    file("governance_provider").long_only(),
    file("dubbo_restart").long_only(),
    file("dubbo_swap")
        .long_tests(&["go_applications", "an_empty_tree"])
        .orana_only(),
    file("import")
        .long_tests(&["of_nacos", "of_eureka"])
        .orana_only()
        .with(&[("NODES", "2000", "100000"), ("PROVIDERS", "100", "5000")]),
    file("sdk_drills").with(&[("PAUSE", "3", "300")]),
    file("sdk_drills_java").long_only(),
    file("sdk_matrix").long_tests(&["dubbo_27"]),
    file("sdk_examples"),
    file("sdk_impostors"),
    file("sdk_deadlines").orana_only(),
    file("nacos_grpc").orana_only(),
    file("nacos_watches").orana_only(),
    file("eureka_clients")
        .long_tests(&["a_real_server"])
        .with(&[("SUITE", "short", "long")]),
    file("nacos_clients").long_tests(&["across_registries"]).orana_only(),
    file("nacos_requests").orana_only(),
    file("mixed_clients").orana_only().long_only(),
    file("registry_orana").orana_only().with(&[("SUITE", "short", "long")]),
    file("trusted_lists").alone().orana_only(),
    file("http_hostile").orana_only(),
    file("nacos_peers")
        .orana_only()
        .with(&[("NACOS_SUBJECT", "orana", "rnacos")]),
    file("nacos_sdks").long_only().orana_only(),
    file("triple_grpc").orana_only(),
    file("curator"),
    file("zookeeper_java"),
    file("zkcli"),
    file("kazoo").long_tests(&["the_test_suite"]),
    file("go_zk"),
    file("registry_nacos")
        .long_only()
        .orana_only()
        .with(&[("SUITE", "short", "long")]),
    // A first list counts as complete after 100 ms without a response.
    file("registry_multicast")
        .alone()
        .long_tests(&["dubbo_27", "two_hosts"])
        .orana_only()
        .with(&[("SUITE", "short", "long")]),
    file("registry_eureka_peers").long_only().orana_only(),
    file("registry_eureka")
        .long_tests(&["with_eureka"])
        .orana_only()
        .with(&[("SUITE", "short", "long")]),
    file("registry_redis").orana_only().with(&[("SUITE", "short", "long")]),
    file("registry_simple")
        .long_tests(&["on_dubbo_2"])
        .orana_only()
        .with(&[("SUITE", "short", "long")]),
    file("registry_redis_java").long_only().orana_only(),
    file("registry_zookeeper").with(&[("SUITE", "short", "long")]),
    file("rust_client"),
];

const fn file(file: &'static str) -> Scenario {
    Scenario {
        file,
        alone: false,
        orana_only: false,
        long_only: false,
        long_tests: &[],
        variables: &[],
    }
}

impl Scenario {
    const fn alone(mut self) -> Scenario {
        self.alone = true;
        self
    }

    const fn orana_only(mut self) -> Scenario {
        self.orana_only = true;
        self
    }

    const fn long_only(mut self) -> Scenario {
        self.long_only = true;
        self
    }

    const fn long_tests(mut self, names: &'static [&'static str]) -> Scenario {
        self.long_tests = names;
        self
    }

    const fn with(mut self, variables: &'static [(&'static str, &'static str, &'static str)]) -> Scenario {
        self.variables = variables;
        self
    }
}

/// Whether the caller has set a variable that changes the scope of a scenario.
pub(super) fn settings_changed() -> bool {
    let mut variables = SCENARIOS.iter().flat_map(|scenario| scenario.variables);
    variables.any(|(variable, ..)| std::env::var_os(variable).is_some())
}

/// Whether the source of a scenario file contains `word`.
pub(super) fn mention(file: &str, word: &str) -> bool {
    let source = paths::repository().join(format!("tests/tests/{file}.rs"));
    // A missing file is reported when the steps are made.
    std::fs::read_to_string(source).is_ok_and(|text| text.contains(word))
}

/// One step for each file, or for the named one, and for each subject. `subject` replaces the subjects of
/// the chosen length.
pub(super) fn steps(
    needs: &'static [&'static str],
    named: Option<&str>,
    subject: Option<&str>,
    length: Length,
) -> Result<Vec<Step>> {
    let mut files: BTreeSet<String> = paths::rust_files("tests/tests")?.into_iter().collect();
    if let Some(name) = named {
        if !files.contains(name) {
            let known: Vec<_> = files.into_iter().collect();
            bail!("unknown scenarios `{name}`; known: `{}`", known.join("`, `"));
        }
        files.retain(|file| file == name);
    } else {
        files.extend(SCENARIOS.iter().map(|scenario| scenario.file.to_owned()));
    }
    let subjects = match (subject, length) {
        (Some(subject), _) => vec![subject],
        (None, Length::Short) => vec![ORANA],
        (None, Length::Long) => SUBJECTS.to_vec(),
    };
    let mut steps = Vec::new();
    for subject in subjects {
        for name in &files {
            let plain = file("");
            let known = SCENARIOS.iter().find(|scenario| scenario.file == name);
            let scenario = known.unwrap_or(&plain);
            let is_due = !scenario.long_only || length == Length::Long || named.is_some();
            if is_due && (subject == ORANA || !scenario.orana_only) {
                steps.push(step(needs, name, scenario, subject, length));
            }
        }
    }
    if steps.is_empty() {
        bail!("`{}` only supports the subject `{ORANA}`", named.unwrap_or_default());
    }
    Ok(steps)
}

fn step(needs: &'static [&'static str], name: &str, scenario: &Scenario, subject: &str, length: Length) -> Step {
    let mut arguments = vec![
        "test",
        "--locked",
        "--workspace",
        "--features",
        PEERS_FEATURE,
        "--no-fail-fast",
        "--test",
        name,
        "--",
    ];
    if length == Length::Short {
        arguments.extend(scenario.long_tests.iter().flat_map(|test| ["--skip", test]));
    }
    let mut work = StepAction::cargo(&arguments).with(&[("SUBJECT", subject)]);
    if std::env::var_os("ORANA_BIN").is_none() {
        let product = paths::built("release/orana");
        work = work.with(&[("ORANA_BIN", &product.to_string_lossy())]);
    }
    for (variable, short, long) in scenario.variables {
        if std::env::var_os(variable).is_none() {
            let full = length == Length::Long && subject == ORANA;
            work = work.with(&[(variable, if full { long } else { short })]);
        }
    }
    let concurrency = if scenario.alone {
        ConcurrencyGroup::Nothing
    } else {
        ConcurrencyGroup::Scenarios
    };
    Step::new(&format!("{name} ({subject})"), needs, work).concurrency(concurrency)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(named: Option<&str>, subject: Option<&str>, length: Length) -> Result<Vec<String>> {
        let steps = steps(&[], named, subject, length)?;
        Ok(steps.into_iter().map(|step| step.name).collect())
    }

    #[test]
    fn an_unknown_scenario_is_refused_by_name() {
        let error = names(Some("nothing"), None, Length::Short).unwrap_err();
        assert!(error.to_string().contains("`nothing`"), "{error}");
    }

    #[test]
    fn the_original_product_runs_only_scenarios_that_it_supports() {
        let long = names(None, None, Length::Long).unwrap();
        let both = |file: &str| SUBJECTS.map(|subject| long.contains(&format!("{file} ({subject})")));
        assert_eq!(both("kazoo"), [true, true]);
        assert_eq!(both("disk_full"), [true, false]);
        assert!(names(Some("disk_full"), Some("zookeeper"), Length::Short).is_err());
        let short = names(None, None, Length::Short).unwrap();
        assert!(
            short
                .iter()
                .all(|name| long.contains(name) && name.ends_with("(orana)"))
        );
    }

    #[test]
    fn only_orana_is_killed_a_thousand_times() {
        let kills = |subject| {
            let steps = steps(&[], Some("durability"), Some(subject), Length::Long).unwrap();
            let step = steps.into_iter().next().unwrap();
            step.variable("KILLS").map(str::to_owned)
        };
        assert_eq!(kills("orana").as_deref(), Some("1000"));
        assert_eq!(kills("zookeeper").as_deref(), Some("20"));
    }

    #[test]
    fn no_file_has_two_rows() {
        let files: BTreeSet<_> = SCENARIOS.iter().map(|scenario| scenario.file).collect();
        assert_eq!(files.len(), SCENARIOS.len());
    }
}
