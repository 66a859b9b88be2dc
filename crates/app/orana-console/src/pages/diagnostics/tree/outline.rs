//! The left side of the browser: the children of each node on the way to the selected one.

use askama::Template;
use orana_api::tree::{ChildNode, ListNodes};

use super::{child_path, node_label};
use crate::html::Html;
use crate::link::Link;
use crate::request::{ApiResult, PageRequest};
use crate::ui;

/// Each level costs a request, so a deeper path starts below the root.
const MAX_LEVELS: usize = 8;
const CHILDREN_PER_PAGE: u32 = 100;
/// Of a node above the selected one.
const SIBLINGS: u32 = 50;

#[derive(Template)]
#[template(path = "diagnostics/tree/level.html")]
struct LevelTemplate<'a> {
    request: &'a PageRequest,
    entries: Vec<OutlineEntry>,
    /// Links to further children, with their labels.
    more: Vec<(Link, Html)>,
    hidden: usize,
    is_filtered: bool,
}

struct OutlineEntry {
    link: Link,
    label: Html,
    /// `None` if the ACL hides them.
    children: Option<usize>,
    is_selected: bool,
    /// The next level, if the node is open.
    below: Html,
}

/// One open node.
struct OpenLevel<'p> {
    path: &'p str,
    /// The name of the child that leads to the selected node; `None` if this node is the selected one.
    next: Option<&'p str>,
}

/// The open nodes, the selected one first.
fn open_levels(selected: &str) -> Vec<OpenLevel<'_>> {
    let mut levels = vec![OpenLevel {
        path: selected,
        next: None,
    }];
    let mut path = selected;
    while path != "/" && levels.len() < MAX_LEVELS {
        let Some((parent, name)) = path.rsplit_once('/') else {
            break;
        };
        path = if parent.is_empty() { "/" } else { parent };
        levels.push(OpenLevel { path, next: Some(name) });
    }
    levels
}

pub(super) async fn draw(request: &PageRequest, selected: &str) -> ApiResult<Html> {
    let mut below = Html::default();
    for level in open_levels(selected) {
        below = draw_level(request, &level, selected, below).await?;
    }
    Ok(below)
}

async fn draw_level(request: &PageRequest, level: &OpenLevel<'_>, selected: &str, below: Html) -> ApiResult<Html> {
    let mut query = ListNodes {
        path: Some(level.path.to_owned()),
        size: Some(SIBLINGS),
        ..ListNodes::default()
    };
    if level.next.is_none() {
        query.q = request.text("q");
        query.page = request.parsed("page")?;
        query.size = Some(CHILDREN_PER_PAGE);
    }
    // A node that is missing or protected has no list. The right side says why.
    let Ok(mut list) = request.call_quietly(&query).await else {
        return Ok(below);
    };
    let link_to = |path: &str| request.link("/tree").with("path", path);
    let page = &list.page;
    let later = page.total.saturating_sub(page.page.saturating_mul(page.size));
    let mut more = Vec::new();
    if page.page > 1 {
        more.push((
            request.here().with("page", page.page - 1),
            request.say("pager-previous").html(),
        ));
    }
    if later > 0 {
        let target = match level.next {
            Some(_) => link_to(level.path),
            None => request.here().with("page", page.page + 1),
        };
        more.push((target, request.say("tree-more").count(later).html()));
        if let Some(name) = level
            .next
            .filter(|name| list.nodes.iter().all(|node| node.name != *name))
        {
            list.nodes.push(ChildNode {
                name: name.to_owned(),
                children: Some(0),
                ephemeral: false,
            });
        }
    }
    let entry = |node: &ChildNode| {
        let path = child_path(level.path, &node.name);
        let is_open = level.next == Some(node.name.as_str());
        OutlineEntry {
            link: link_to(&path),
            label: node_label(request, &node.name),
            children: node.children,
            is_selected: path == selected,
            below: if is_open { below.clone() } else { Html::default() },
        }
    };
    let template = LevelTemplate {
        request,
        entries: list.nodes.iter().map(entry).collect(),
        more,
        hidden: list.hidden,
        is_filtered: query.q.is_some(),
    };
    if template.entries.is_empty() && template.hidden == 0 && !template.is_filtered {
        return Ok(Html::default());
    }
    Ok(Html::of(&template))
}

impl OutlineEntry {
    fn icon(&self) -> Html {
        ui::icon(match self.children {
            _ if !self.below.is_empty() => "down",
            None => "key",
            Some(0) => "leaf",
            Some(_) => "right",
        })
    }

    fn count(&self) -> String {
        self.children
            .filter(|count| *count > 0)
            .map(ui::number)
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_up_to_the_root_is_open() {
        let levels = open_levels("/dubbo/config");
        let found = Vec::from_iter(levels.iter().map(|level| (level.path, level.next)));
        assert_eq!(
            found,
            [
                ("/dubbo/config", None),
                ("/dubbo", Some("config")),
                ("/", Some("dubbo"))
            ]
        );
        assert_eq!(open_levels("/").len(), 1);
        assert_eq!(open_levels(&"/a".repeat(100)).len(), MAX_LEVELS);
    }
}
