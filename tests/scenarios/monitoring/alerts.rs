//! The alert rules: each has a section in the manual and a test for `promtool`.

use std::process::Command;

use anyhow::ensure;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{run_scenario, tier};

use super::fixture::{shipped_file, shipped_files};

const PAGE: &str = "docs/operate/alerts.md";

#[tier(basic)]
fn each_alert_links_to_its_section_and_has_a_test() {
    run_scenario("alerts-manual", 0, |_| {
        let page = ManualPage::read(PAGE)?;
        let tests = shipped_file("alerts.test.yml")?;
        let rules = shipped_file("alerts.yml")?;
        let rules: Vec<_> = rules.split("- alert: ").skip(1).collect();
        ensure!(!rules.is_empty());
        for rule in rules {
            let name = rule.lines().next().unwrap_or_default();
            page.section(name)?;
            let link = format!("runbook: {PAGE}#{}\n", name.to_lowercase());
            ensure!(rule.contains(&link), "{name} lacks `{link}`");

            let mut cases = tests.split("- name: ");
            let case = cases.find(|case| case.lines().next() == Some(name)).unwrap_or_default();
            ensure!(case.contains(&format!("alertname=\"{name}\"")), "no test fires {name}");
            ensure!(case.contains("exp_samples: []"), "no test keeps {name} silent");
        }
        Ok(())
    });
}

#[tier(interop)]
fn each_alert_fires_and_stays_silent_in_promtool() {
    run_scenario("alerts-promtool", 0, |_| {
        for arguments in ["check rules --lint-fatal alerts.yml", "test rules alerts.test.yml"] {
            let mut promtool = Command::new("promtool");
            let output = promtool
                .current_dir(shipped_files())
                .args(arguments.split(' '))
                .output()?;
            ensure!(
                output.status.success(),
                "promtool {arguments}: {}{}",
                String::from_utf8_lossy(&output.stdout),
                String::from_utf8_lossy(&output.stderr)
            );
        }
        Ok(())
    });
}
