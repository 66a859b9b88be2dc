//! Small marks within a line: icons, states, links, and bars.

use std::fmt::{self, Display};

use askama::Template;
use askama::filters::HtmlSafe;

use crate::html::Html;
use crate::number::Quantity;
use crate::request::PageRequest;

/// More instances than this share the cells in proportion.
const MAX_CELLS: usize = 12;

/// Colors a component. It is displayed as its class. The worst level sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    Down,
    Warn,
    /// In progress.
    Info,
    Ok,
    Idle,
}

impl Display for Level {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Level::Down => "down",
            Level::Warn => "warn",
            Level::Info => "info",
            Level::Ok => "ok",
            Level::Idle => "idle",
        })
    }
}

#[derive(Template)]
#[template(path = "ui/labels.html")]
enum Label {
    #[template(block = "icon")]
    Icon { name: String },
    #[template(block = "state")]
    State { level: String, label: Html },
    #[template(block = "code")]
    Code { text: String },
    #[template(block = "link")]
    Link { target: String, text: String },
    #[template(block = "avatar")]
    Avatar { initials: String },
    #[template(block = "bar")]
    Bar { percent: f64 },
    #[template(block = "health")]
    Health { cells: Vec<Level> },
    #[template(block = "snippet")]
    Snippet { text: String, copy: Html },
}

/// One of `templates/frame/icons.html`, without its prefix.
pub(crate) fn icon(name: impl Display) -> Html {
    Html::of(&Label::Icon { name: name.to_string() })
}

pub(crate) fn state(level: impl Display, label: impl HtmlSafe) -> Html {
    Html::of(&Label::State {
        level: level.to_string(),
        label: Html::keep(label),
    })
}

pub(crate) fn code(text: impl Display) -> Html {
    Html::of(&Label::Code { text: text.to_string() })
}

pub(crate) fn link(target: impl Display, text: impl Display) -> Html {
    Html::of(&Label::Link {
        target: target.to_string(),
        text: text.to_string(),
    })
}

pub(crate) fn avatar(name: impl Display) -> Html {
    let name = name.to_string();
    let words = name.split([' ', '.', '-', '_']);
    let initials: String = words.filter_map(|word| word.chars().next()).take(2).collect();
    Html::of(&Label::Avatar {
        initials: initials.to_uppercase(),
    })
}

/// `share` is from 0 to 1.
pub(crate) fn bar(share: impl Quantity) -> Html {
    let percent = (share.value().clamp(0.0, 1.0) * 1_000.0).round() / 10.0;
    Html::of(&Label::Bar { percent })
}

/// One cell for each instance. `counts` has the number of instances of each level.
pub(crate) fn health(counts: &[(Level, usize)]) -> Html {
    Html::of(&Label::Health { cells: cells(counts) })
}

/// A level with an instance keeps at least one cell.
fn cells(counts: &[(Level, usize)]) -> Vec<Level> {
    let total: usize = counts.iter().map(|(_, count)| count).sum();
    let mut cells = Vec::new();
    for &(level, count) in counts.iter().filter(|(_, count)| *count > 0) {
        let shown = (count * total.min(MAX_CELLS) / total).max(1);
        cells.extend(std::iter::repeat_n(level, shown));
    }
    cells
}

impl PageRequest {
    /// A command or a piece of configuration, with a button to copy it.
    pub(crate) fn snippet(&self, text: impl Display) -> Html {
        Html::of(&Label::Snippet {
            text: text.to_string(),
            copy: self.say("copy").html(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_instance_is_never_rounded_away() {
        assert_eq!(cells(&[(Level::Ok, 2), (Level::Down, 0)]), [Level::Ok; 2]);
        let many = cells(&[(Level::Ok, 999), (Level::Down, 1)]);
        assert_eq!(many.len(), MAX_CELLS);
        assert_eq!(many.last(), Some(&Level::Down));
    }
}
