//! The sentences of the console in English and Chinese. They are Fluent messages in `locales/`, one file for each
//! topic. A message may contain markup; its arguments are escaped.

use std::fmt::{self, Display};
use std::sync::LazyLock;

use askama::filters::HtmlSafe;
use fluent_bundle::concurrent::FluentBundle;
use fluent_bundle::{FluentArgs, FluentResource, FluentValue};
use unic_langid::LanguageIdentifier;

use crate::html::Html;
use crate::number::{self, Quantity};

#[cfg(test)]
pub(crate) mod term_tests;
#[cfg(test)]
mod tests;

/// The file of one topic in both languages.
struct TopicFile {
    english: &'static str,
    chinese: &'static str,
}

macro_rules! topics {
    ($($topic:literal),* $(,)?) => {
        &[$(TopicFile {
            english: include_str!(concat!("../locales/en/", $topic, ".ftl")),
            chinese: include_str!(concat!("../locales/zh-CN/", $topic, ".ftl")),
        }),*]
    };
}

const TOPICS: &[TopicFile] = topics![
    "frame",
    "overview",
    "services",
    "rules",
    "instances",
    "monitor",
    "configs",
    "changes",
    "namespaces",
    "cluster",
    "sites",
    "migration",
    "clients",
    "incidents",
    "rollouts",
    "access",
];

type Bundle = FluentBundle<FluentResource>;

static ENGLISH: LazyLock<Bundle> = LazyLock::new(|| Language::English.load());
static CHINESE: LazyLock<Bundle> = LazyLock::new(|| Language::Chinese.load());

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Language {
    English,
    Chinese,
}

/// A message with its arguments. It is displayed as markup.
#[derive(Clone, Debug)]
pub(crate) struct Sentence {
    language: Language,
    id: String,
    arguments: Vec<(String, Argument)>,
}

#[derive(Clone, Debug)]
enum Argument {
    Markup(Html),
    Number(f64),
}

/// The ID of the message that labels a term: `KIND-TERM`, with hyphens for underscores and spaces.
pub(crate) fn label_id(kind: &str, term: impl Display) -> String {
    format!("{kind}-{}", term.to_string().replace(['_', ' '], "-"))
}

impl Language {
    /// `preference` is a tag such as `zh`, or the header `Accept-Language`.
    pub(crate) fn choose(preference: &str) -> Language {
        if preference.starts_with("zh") {
            Language::Chinese
        } else {
            Language::English
        }
    }

    /// As in BCP 47.
    pub(crate) fn tag(self) -> &'static str {
        match self {
            Language::English => "en",
            Language::Chinese => "zh-CN",
        }
    }

    pub(crate) fn say(self, id: &str) -> Sentence {
        Sentence {
            language: self,
            id: id.to_owned(),
            arguments: Vec::new(),
        }
    }

    pub(crate) fn knows(self, id: &str) -> bool {
        self.bundle().has_message(id)
    }

    fn bundle(self) -> &'static Bundle {
        match self {
            Language::English => &ENGLISH,
            Language::Chinese => &CHINESE,
        }
    }

    fn sources(self) -> impl Iterator<Item = &'static str> {
        TOPICS.iter().map(move |topic| match self {
            Language::English => topic.english,
            Language::Chinese => topic.chinese,
        })
    }

    /// The tests find errors in the files, so none is reported here.
    fn load(self) -> Bundle {
        let locale: LanguageIdentifier = self.tag().parse().unwrap_or_default();
        let mut bundle = Bundle::new_concurrent(vec![locale]);
        // The marks for bidirectional text would end up in names that users copy.
        bundle.set_use_isolating(false);
        bundle.set_formatter(Some(|value, _| match value {
            FluentValue::Number(number) => Some(number::number(number.value)),
            _ => None,
        }));
        for source in self.sources() {
            let resource = FluentResource::try_new(source.to_owned()).unwrap_or_else(|(resource, _)| resource);
            bundle.add_resource_overriding(resource);
        }
        bundle
    }
}

impl Sentence {
    /// Sets an argument to a text, which is escaped.
    pub(crate) fn with(self, name: &str, text: impl Display) -> Sentence {
        self.markup(name, Html::text(text))
    }

    /// Sets an argument to markup, such as a link or a time.
    pub(crate) fn markup(mut self, name: &str, markup: impl HtmlSafe) -> Sentence {
        self.arguments
            .push((name.to_owned(), Argument::Markup(Html::keep(markup))));
        self
    }

    /// Sets an argument to a number, which can select a plural form.
    pub(crate) fn number(mut self, name: &str, number: impl Quantity) -> Sentence {
        self.arguments.push((name.to_owned(), Argument::Number(number.value())));
        self
    }

    /// Sets the number `$count`.
    pub(crate) fn count(self, count: impl Quantity) -> Sentence {
        self.number("count", count)
    }

    pub(crate) fn html(self) -> Html {
        Html::keep(self)
    }
}

impl Display for Sentence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bundle = self.language.bundle();
        let Some(pattern) = bundle.get_message(&self.id).and_then(|message| message.value()) else {
            // The tests that render pages look for these brackets.
            return write!(formatter, "⟦{}⟧", Html::text(&self.id));
        };
        let mut arguments = FluentArgs::new();
        for (name, argument) in &self.arguments {
            match argument {
                Argument::Markup(markup) => arguments.set(name.as_str(), markup.to_string()),
                Argument::Number(number) => arguments.set(name.as_str(), *number),
            }
        }
        // Fluent shows a missing argument as `{$name}`, which those tests also look for.
        formatter.write_str(&bundle.format_pattern(pattern, Some(&arguments), &mut Vec::new()))
    }
}

impl HtmlSafe for Sentence {}
