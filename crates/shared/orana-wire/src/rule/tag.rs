//! Documents of tags, `….tag-router` (`TagRuleParser`, `TagRouterRule`, `Tag`). The providers of a tag
//! are determined elsewhere.

use std::collections::HashMap;
use std::sync::Arc;

use orana_core::rule::{RuleError, Tag, TagRule, TagSource};

use super::document::{HEADER_KEYS, RuleDocument, truncate};
use super::yaml::YamlNode;
use super::{ParsedRule, RuleOutcome, limits, matching};

/// Parses the document of tags that is stored under `key`.
///
/// A document without valid tags is a rule without tags. Then only the tags of the providers themselves
/// are used.
///
/// # Errors
/// Documents that Java would not install. The error contains the line. The previous rule stays in force.
pub fn parse_tag_rule(key: &str, text: &str) -> Result<ParsedRule<TagRule>, RuleError> {
    let mut document = RuleDocument::read(key, text)?;
    let root = document.take_root();
    document.expect_mapping(&root)?;
    document.warn_about_unknown_keys(&root, &[&HEADER_KEYS, &["tags"]]);
    let header = document.header(&root)?;
    let by_match = header
        .version
        .as_deref()
        .is_some_and(|version| version.starts_with("v3.0"));
    let mut tags = Vec::new();
    for item in document.list(&root, "tags", limits::TAGS)?.unwrap_or_default() {
        tags.extend(parse_tag(&mut document, item, by_match)?);
    }
    if !header.valid {
        document.warn(root.at, "`valid` is false; the tags are ignored".into());
        tags.clear();
    }
    Ok(ParsedRule {
        outcome: RuleOutcome::Rule(TagRule {
            location: document.location.clone(),
            enabled: header.enabled,
            force: header.force,
            tags: deduplicate(&mut document, tags),
        }),
        warnings: document.warnings,
    })
}

/// Parses a tag. `None` if no provider can have it.
fn parse_tag(document: &mut RuleDocument<'_>, item: &YamlNode, by_match: bool) -> Result<Option<Tag>, RuleError> {
    document.expect_mapping(item)?;
    document.warn_about_unknown_keys(item, &[&["name", "addresses", "match"]]);
    let Some(name) = document.text_at(item, "name")? else {
        return Err(document.error(item, "a tag needs a `name`"));
    };
    let addresses = document.text_list(item, "addresses")?.unwrap_or_default();
    let matches = match by_match {
        true => matching::parse_parameter_matches(document, item, "match")?,
        false => None,
    };
    if let (false, Some(node)) = (by_match, item.get("match")) {
        document.warn(node.at, "`match` requires `configVersion: v3.0`, ignored".into());
    }
    let source = match (addresses.is_empty(), matches) {
        (false, matches) => {
            if let (Some(_), Some(node)) = (matches, item.get("match")) {
                document.warn(node.at, "`match` is ignored because `addresses` is present".into());
            }
            TagSource::Addresses(addresses)
        }
        (true, Some(matches)) => TagSource::Match(matches),
        (true, None) => {
            let text = format!(
                "the rule gives no provider the tag `{}`: it has neither `addresses` nor a valid `match`",
                truncate(&name)
            );
            document.warn(item.at, text);
            return Ok(None);
        }
    };
    Ok(Some(Tag {
        location: document.at(item.at),
        name,
        source,
    }))
}

/// Of several tags with the same name the last one is used, as in Java, where the tags are in a map.
fn deduplicate(document: &mut RuleDocument<'_>, tags: Vec<Tag>) -> Vec<Tag> {
    let mut kept: Vec<Tag> = Vec::with_capacity(tags.len());
    let mut places: HashMap<Arc<str>, usize> = HashMap::new();
    for tag in tags {
        match places.get(&tag.name).and_then(|place| kept.get_mut(*place)) {
            Some(earlier) => {
                let position = super::yaml::TextPosition {
                    line: tag.location.line,
                    column: tag.location.column,
                };
                let text = format!("duplicate tag `{}`; only the last one is used", truncate(&tag.name));
                document.warn(position, text);
                *earlier = tag;
            }
            None => {
                places.insert(Arc::clone(&tag.name), kept.len());
                kept.push(tag);
            }
        }
    }
    kept
}

#[cfg(test)]
mod tests;
