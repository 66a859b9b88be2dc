//! Joins an edit with what someone else has published since it began. The user decides where both have changed
//! the same lines.

use askama::Template;
use orana_api::MAX_PAGE_SIZE;
use orana_api::configs::{GetVersion, ListVersions};
use orana_diff::{Conflict, MergedPart};

use super::OpenConfig;
use super::content::MAX_COLORED_BYTES;
use super::editor::{ATTRIBUTE_FIELDS, Edit};
use crate::html::Html;
use crate::page::{PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

#[derive(Template)]
#[template(path = "configs/conflicts.html")]
struct ConflictsTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    conflicts: Vec<&'a Conflict>,
    /// The edit as it was before the merge.
    fields: Html,
}

/// `choice` is the value of the conflict's radio buttons.
fn resolve(conflict: &Conflict, choice: &str) -> Option<String> {
    match choice {
        "published" => Some(conflict.published.clone()),
        "edited" => Some(conflict.edited.clone()),
        "both" if conflict.published.is_empty() || conflict.published.ends_with('\n') => {
            Some(format!("{}{}", conflict.published, conflict.edited))
        }
        "both" => Some(format!("{}\n{}", conflict.published, conflict.edited)),
        _ => None,
    }
}

impl ConflictsTemplate<'_> {
    fn difference(&self, conflict: &Conflict) -> Html {
        let request = self.request;
        let mut unified = format!("@@ -{line} +{line} @@\n", line = conflict.line);
        for (sign, content) in [('-', &conflict.published), ('+', &conflict.edited)] {
            unified.extend(content.lines().map(|line| format!("{sign}{line}\n")));
        }
        request.diff(&unified, self.config.live_title(), request.say("configs-side-draft"))
    }
}

pub(super) fn merge(base: &str, edited: &str, published: &str) -> Vec<MergedPart> {
    // The time of a merge grows with the square of the lines, so large texts are one conflict.
    const MAX_LINES: usize = 10_000;
    let is_large =
        |content: &str| content.len() > MAX_COLORED_BYTES || orana_diff::split_lines(content).len() > MAX_LINES;
    if [base, edited, published].into_iter().any(is_large) {
        return vec![MergedPart::Conflict(Conflict {
            line: 1,
            published: published.to_owned(),
            edited: edited.to_owned(),
        })];
    }
    orana_diff::merge(base, edited, published)
}

/// `choice` gives the answer to the conflict with a number, from 0. `None` if a conflict has no answer.
pub(super) fn join<'a>(parts: &[MergedPart], choice: impl Fn(usize) -> &'a str) -> Option<String> {
    let mut content = String::new();
    let mut conflicts = 0;
    for part in parts {
        match part {
            MergedPart::Agreed(lines) => content.push_str(lines),
            MergedPart::Conflict(conflict) => {
                content.push_str(&resolve(conflict, choice(conflicts))?);
                conflicts += 1;
            }
        }
    }
    Some(content)
}

/// The text with this entity tag; empty if it is not kept. A tag is the id of the change that has written the text.
pub(super) async fn base_text(config: &OpenConfig<'_>, etag: &str) -> ApiResult<String> {
    let Ok(revision) = etag.trim_matches('"').parse::<u64>() else {
        return Ok(String::new());
    };
    let query = ListVersions {
        config: config.path(),
        size: Some(MAX_PAGE_SIZE),
        ..ListVersions::default()
    };
    let versions = config.request.call_quietly(&query).await?.versions;
    // A write of the same text gives it a new tag, but no new version.
    let base = versions.iter().find(|version| {
        let written = version.id.as_ref().and_then(|id| id.parse::<u64>().ok());
        written.is_some_and(|written| written <= revision) || version.version == Some(0)
    });
    let Some(number) = base.and_then(|base| base.version) else {
        return Ok(String::new());
    };
    let query = GetVersion {
        config: config.path(),
        number,
    };
    Ok(config
        .request
        .call_quietly(&query)
        .await?
        .content
        .display()
        .into_owned())
}

/// Asks which side of each conflict stays. The answers hold for the present version only.
pub(super) fn ask(config: &OpenConfig<'_>, edit: &Edit, parts: &[MergedPart]) -> PageResult {
    let request = config.request;
    let conflicts = parts.iter().filter_map(|part| match part {
        MergedPart::Conflict(conflict) => Some(conflict),
        MergedPart::Agreed(_) => None,
    });
    let fields = [
        edit.fields(request),
        request.posted_fields(&ATTRIBUTE_FIELDS),
        request.hidden_field("merged_with", config.etag()),
    ];
    let template = ConflictsTemplate {
        request,
        config,
        conflicts: conflicts.collect(),
        fields: Html::join(fields, ""),
    };
    let review = Review {
        title: request
            .say("configs-merge-title")
            .with("key", &config.name.data_id)
            .html(),
        subtitle: config.subtitle(),
        body: Html::of(&template),
        confirm: Some(request.say("configs-merge").html()),
        back: config.link_to("edit"),
        width: ReviewWidth::Wide,
        ..Review::default()
    };
    review.show(request)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_of_different_lines_are_joined_and_others_need_a_choice() {
        let base = "a: 1\nb: 1\nc: 1\nd: 1";
        let apart = merge(base, "a: 2\nb: 1\nc: 1\nd: 1", "a: 1\nb: 1\nc: 1\nd: 3");
        assert_eq!(join(&apart, |_| "").as_deref(), Some("a: 2\nb: 1\nc: 1\nd: 3"));

        let same_line = merge(base, "a: 2\nb: 1\nc: 1\nd: 2", "a: 1\nb: 1\nc: 1\nd: 3");
        assert_eq!(join(&same_line, |_| ""), None);
        for (choice, end) in [("edited", "d: 2"), ("published", "d: 3"), ("both", "d: 3\nd: 2")] {
            assert_eq!(join(&same_line, |_| choice), Some(format!("a: 2\nb: 1\nc: 1\n{end}")));
        }
    }
}
