//! The rules for the pages of the manual. They read no files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use super::page::{CodeBlock, MarkdownPage};

const SUMMARY: &str = "docs/SUMMARY.md";
const CHINESE_FOLDER: &str = "docs/zh-CN";
const MAX_README_LINES: usize = 150;

/// The English pages whose paths begin like this must also exist in Chinese.
const TRANSLATED: [&str; 5] = [
    "README.md",
    "docs/start/",
    "docs/guides/",
    "docs/operate/",
    "docs/troubleshooting/",
];

/// The pages of the repository. All paths are relative to its root.
#[derive(Default)]
pub(super) struct Manual {
    pub(super) pages: BTreeMap<PathBuf, MarkdownPage>,
    /// Everything that a link may name, the pages included.
    pub(super) files: BTreeSet<PathBuf>,
    pub(super) scenario_names: BTreeSet<String>,
}

impl Manual {
    /// One line for each broken rule.
    pub(super) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (path, page) in &self.pages {
            let mut errors: Vec<String> = Vec::new();
            errors.extend(page.links.iter().filter_map(|link| self.check_link(path, link)));
            errors.extend(self.check_summary(path));
            errors.extend(self.check_translation(path, page));
            errors.extend(self.check_test_names(path, page));
            if path == Path::new("README.md") {
                errors.extend(self.check_readme(page));
            }
            problems.extend(errors.iter().map(|error| format!("{}: {error}", path.display())));
        }
        problems
    }

    fn check_link(&self, from: &Path, link: &str) -> Option<String> {
        if link.contains("://") {
            return None;
        }
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = resolve(from, file);
        if from.starts_with("docs") && !target.starts_with("docs") {
            return Some(format!("`{link}` leaves the book; name the file in backticks"));
        }
        if !self.files.contains(&target) {
            return Some(format!("`{link}` leads to no file"));
        }
        let has_anchor = self
            .pages
            .get(&target)
            .is_some_and(|page| page.anchors.contains(anchor));
        if !anchor.is_empty() && !has_anchor {
            return Some(format!("`{link}` leads to no heading"));
        }
        None
    }

    /// mdBook leaves out a page that its summary does not list.
    fn check_summary(&self, path: &Path) -> Option<String> {
        let summary = Path::new(SUMMARY);
        if !path.starts_with("docs") || path == summary {
            return None;
        }
        let mut links = self.pages.get(summary).into_iter().flat_map(|page| &page.links);
        if links.any(|link| resolve(summary, link) == path) {
            return None;
        }
        Some(format!("is missing in {SUMMARY}"))
    }

    fn check_translation(&self, path: &Path, english: &MarkdownPage) -> Option<String> {
        let chinese_path = chinese_path(path)?;
        let shown = chinese_path.display();
        let Some(chinese) = self.pages.get(&chinese_path) else {
            let is_required = TRANSLATED.iter().any(|start| path.to_string_lossy().starts_with(start));
            return is_required.then(|| format!("has no translation in {shown}"));
        };
        for (block, translated) in english.code_blocks.iter().zip(&chinese.code_blocks) {
            if block.language != translated.language || block.commands() != translated.commands() {
                let first_line = block.text.lines().next().unwrap_or_default();
                return Some(format!("the block with `{first_line}` differs in {shown}"));
            }
        }
        if english.code_blocks.len() != chinese.code_blocks.len() {
            return Some(format!("has another number of code blocks than {shown}"));
        }
        None
    }

    /// Tests run the blocks with a prompt from the pages of the manual, so the README may only repeat those.
    fn check_readme(&self, readme: &MarkdownPage) -> Option<String> {
        if readme.lines > MAX_README_LINES {
            return Some(format!("has {} lines; the limit is {MAX_README_LINES}", readme.lines));
        }
        let book = self.pages.iter().filter(|(path, _)| path.starts_with("docs"));
        let tested: Vec<&CodeBlock> = book.flat_map(|(_, page)| &page.code_blocks).collect();
        let mut sessions = readme.code_blocks.iter().filter(|block| block.language == "console");
        let untested = sessions.find(|block| tested.iter().all(|other| other.text != block.text))?;
        Some(format!("no page of the manual has this block:\n{}", untested.text))
    }

    fn check_test_names(&self, path: &Path, page: &MarkdownPage) -> Option<String> {
        // A field of the API can have the name of a scenario.
        let is_exempt = path.starts_with("docs/internals") || path == Path::new("docs/reference/api.md");
        if !path.starts_with("docs") || is_exempt {
            return None;
        }
        let names_test = |code: &&String| self.scenario_names.contains(*code) || code.starts_with("tests/scenarios");
        let name = page.code_spans.iter().find(names_test)?;
        Some(format!("names the test `{name}`, which belongs into docs/internals"))
    }
}

fn chinese_path(english: &Path) -> Option<PathBuf> {
    if english == Path::new("README.md") {
        return Some("README.zh-CN.md".into());
    }
    Some(Path::new(CHINESE_FOLDER).join(english.strip_prefix("docs").ok()?))
}

/// The file that a relative link of a page names. An empty link names the page itself.
fn resolve(page: &Path, link: &str) -> PathBuf {
    let mut target = page.to_path_buf();
    if !link.is_empty() {
        target.pop();
    }
    for component in Path::new(link).components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if target.pop() => {}
            other => target.push(other),
        }
    }
    target
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENGLISH: &str = "docs/start/a.md";
    const CHINESE: &str = "docs/zh-CN/start/a.md";

    fn problems(pages: &[(&str, &str)]) -> String {
        let mut manual = Manual::default();
        manual.scenario_names.insert("dubbo_swap".to_owned());
        let sound = [
            (SUMMARY, "- [a](start/a.md)\n- [a](zh-CN/start/a.md)"),
            (ENGLISH, "# A\n[up](#a)\n```sh\norana demo # a shop\n```"),
            (CHINESE, "[en](../../start/a.md#a)\n```sh\norana demo # 商城\n```"),
        ];
        for (path, text) in sound.iter().chain(pages) {
            manual.files.insert(PathBuf::from(path));
            manual.pages.insert(PathBuf::from(path), MarkdownPage::parse(text));
        }
        manual.problems().join("\n")
    }

    #[test]
    fn a_translation_may_change_comments() {
        assert_eq!(problems(&[]), "");
    }

    #[test]
    fn each_broken_rule_is_found() {
        let long = "line\n".repeat(MAX_README_LINES + 1);
        for (path, text, expected) in [
            (ENGLISH, "[b](b.md)", "leads to no file"),
            (ENGLISH, "[b](#b)", "leads to no heading"),
            (ENGLISH, "[b](../../README.md)", "leaves the book"),
            (ENGLISH, "`dubbo_swap`", "names the test"),
            (CHINESE, "```sh\norana server\n```", "differs in"),
            (CHINESE, "", "another number of code blocks"),
            ("docs/operate/b.md", "", "is missing in docs/SUMMARY.md"),
            ("docs/guides/migrate-from-b.md", "", "has no translation"),
            (
                "README.md",
                "```console\na$ orana init\n```",
                "no page of the manual has",
            ),
            ("README.md", long.as_str(), "the limit is 150"),
        ] {
            let found = problems(&[(path, text)]);
            assert!(found.contains(expected), "{path}: {found}");
        }
    }
}
