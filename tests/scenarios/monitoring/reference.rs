//! The table of the server's metrics in the manual, generated from the help texts in `/metrics`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use orana_tests::host::paths;
use orana_tests::scenario::eventually;
use orana_tests::{TestScenario, run_scenario, tier};

use super::fixture::{SecuredCluster, TIMEOUT, shipped_file};

const SNAPSHOT: &str = "docs/reference/metrics.md";
const TABLE_START: &str = "<!-- generated: start -->\n";
const TABLE_END: &str = "<!-- generated: end -->\n";

/// One metric of `/metrics`.
#[derive(Default)]
struct MetricFamily {
    /// As in a query: that of a counter ends in `_total`.
    name: String,
    kind: String,
    help: String,
    /// The values of each label.
    labels: BTreeMap<String, Vec<String>>,
    /// A histogram has three names.
    sample_names: BTreeSet<String>,
}

impl MetricFamily {
    fn add_sample(&mut self, line: &str) -> Result<()> {
        let (series, _) = line.rsplit_once(' ').context("a sample")?;
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        self.sample_names.insert(name.to_owned());
        let pairs = labels.trim_end_matches('}').split(',');
        for (label, value) in pairs.filter_map(|pair| pair.split_once('=')) {
            if label == "le" {
                continue;
            }
            let values = self.labels.entry(label.to_owned()).or_default();
            let value = format!("`{}`", value.trim_matches('"'));
            // The page explains the protocol adapters once, and must not change with each release.
            if !matches!(label, "protocol" | "version") && !values.contains(&value) {
                values.push(value);
            }
        }
        Ok(())
    }

    fn row(&self) -> String {
        let describe = |(label, values): (&String, &Vec<String>)| {
            if values.is_empty() {
                format!("`{label}`")
            } else {
                format!("`{label}`: {}", values.join(", "))
            }
        };
        let labels: Vec<_> = self.labels.iter().map(describe).collect();
        let help = self.help.trim_end_matches('.');
        format!("| `{}` | {} | {} | {help} |\n", self.name, self.kind, labels.join("; "))
    }
}

/// All metrics of a server that has certificates and backups, sorted by name.
fn served_metrics(scenario: &TestScenario) -> Result<Vec<MetricFamily>> {
    let server = SecuredCluster::start(scenario, "server", 1)?;
    let text = eventually(TIMEOUT, || {
        let response = server.root.expect(200, "GET /metrics", "")?;
        let text = response.as_str().context("a text")?;
        ensure!(text.contains("orana_last_backup"), "the backup is not recorded");
        Ok(text.to_owned())
    })?;
    let mut families = Vec::new();
    for block in text.split("# HELP ").skip(1) {
        let mut lines = block.lines();
        let (name, help) = lines.next().and_then(|line| line.split_once(' ')).context("a help")?;
        let (_, kind) = lines.next().and_then(|line| line.rsplit_once(' ')).context("a type")?;
        let suffix = if kind == "counter" { "_total" } else { "" };
        let mut family = MetricFamily {
            name: format!("{name}{suffix}"),
            kind: kind.to_owned(),
            help: help.to_owned(),
            ..MetricFamily::default()
        };
        // The metrics of sites have no sample without a link.
        if kind == "gauge" {
            family.sample_names.insert(name.to_owned());
        }
        for sample in lines.filter(|line| !line.starts_with('#')) {
            family.add_sample(sample)?;
        }
        families.push(family);
    }
    families.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(families)
}

#[tier(basic)]
fn the_reference_has_the_metrics_of_the_server() {
    run_scenario("metrics-reference", 0, |scenario| {
        let rows: String = served_metrics(scenario)?.iter().map(MetricFamily::row).collect();
        let file = paths::repository().join(SNAPSHOT);
        let page = std::fs::read_to_string(&file)?;
        let (before, _) = page.split_once(TABLE_START).context("the start of the table")?;
        let (_, after) = page.split_once(TABLE_END).context("the end of the table")?;
        let head = "| name | type | labels | meaning |\n|---|---|---|---|\n";
        let generated = format!("{before}{TABLE_START}\n{head}{rows}\n{TABLE_END}{after}");
        if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
            std::fs::write(&file, &generated)?;
        }
        ensure!(
            std::fs::read_to_string(&file)? == generated,
            "the metrics have changed; run `UPDATE_SNAPSHOTS=1 cargo test monitoring`, and review the change of {SNAPSHOT}"
        );
        Ok(())
    });
}

#[tier(basic)]
fn alerts_and_dashboard_name_only_metrics_that_exist() {
    run_scenario("metrics-names", 0, |scenario| {
        let families = served_metrics(scenario)?;
        let server = SecuredCluster::start(scenario, "services", 1)?;
        let of_services = server.root.get("prometheus/services")?.to_string();
        let labels = ["orana_namespace", "orana_group", "orana_service", "orana_application"];
        for file in ["alerts.yml", "alerts.test.yml", "dashboard.json"] {
            let text = shipped_file(file)?;
            let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
            for name in words.filter(|word| word.starts_with("orana_") || word.starts_with("process_")) {
                let exists = families.iter().any(|family| family.sample_names.contains(name))
                    || of_services.contains(&format!("# TYPE {name} "))
                    || labels.contains(&name);
                ensure!(exists, "{file} names `{name}`, which the server does not have");
            }
        }
        Ok(())
    });
}
