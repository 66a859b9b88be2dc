//! The dependencies and classes on the pages are those of the applications that the other scenarios run.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use orana_tests::host::paths;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::tier;

fn without_space(text: &str) -> String {
    text.split_whitespace().collect()
}

/// The text of all files below `path`, without the output of manual builds.
fn read_all(path: &Path) -> Result<String> {
    if !path.is_dir() {
        return Ok(fs::read_to_string(path)?);
    }
    let mut text = String::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_name() != "target" {
            text.push_str(&read_all(&entry.path())?);
        }
    }
    Ok(text)
}

#[tier(basic)]
fn the_guides_show_the_dependencies_and_classes_of_their_peers() -> Result<()> {
    for (page, projects) in [
        ("spring-cloud-alibaba", &["alibaba"][..]),
        ("spring-cloud-netflix", &["netflix"]),
        ("dubbo-java", &["dubbo", "dubbo27"]),
        ("canary-deployments", &["dubbo"]),
        ("application-tests", &["junit"]),
    ] {
        let page = ManualPage::read(&format!("docs/guides/{page}.md"))?;
        let mut sources = String::new();
        for project in projects {
            sources.push_str(&without_space(&read_all(
                &paths::sources().join("java/guides").join(project),
            )?));
        }
        let dependencies = page.blocks("xml").concat();
        let classes = page.blocks("java").concat();
        ensure!(!classes.is_empty(), "no classes for {projects:?}");
        let parts = dependencies.split_inclusive("</dependency>");
        for part in parts.chain(classes.split_inclusive("\n}\n")) {
            ensure!(sources.contains(&without_space(part)), "{projects:?} lack\n{part}");
        }
    }
    Ok(())
}
