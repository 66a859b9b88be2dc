//! The configurations of the present namespace beside those of another one.

use askama::Template;
use orana_api::configs::ConfigName;
use orana_api::services::Namespace;
use orana_api::transfers::{CompareNamespaces, ComparedConfig, ComparisonState};
use orana_core::NamespaceId;

use super::plan::changed_lines;
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResult};
use crate::request::PageRequest;
use crate::ui;

#[derive(Template)]
#[template(path = "configs/transfer/comparison.html")]
struct ComparisonTemplate<'a> {
    request: &'a PageRequest,
    /// The other namespace. If there is none, this is the namespace of the page.
    with: NamespaceId,
    has_other: bool,
    configs: Vec<ComparedConfig>,
    /// Whether the page is about one configuration, and shows its difference.
    is_single: bool,
}

fn others(request: &PageRequest) -> Vec<&Namespace> {
    let all = request.namespaces.iter();
    all.filter(|namespace| namespace.id != request.namespace).collect()
}

fn name_of(config: &ComparedConfig) -> String {
    format!("{}/{}", config.group, config.data_id)
}

impl ComparisonTemplate<'_> {
    fn choices(&self) -> Vec<&Namespace> {
        others(self.request)
    }

    fn heading(&self) -> Html {
        let request = self.request;
        if !self.has_other {
            return request.say("compare-title").html();
        }
        let heading = request.say("compare-heading");
        let heading = heading.with("first", request.namespace_name(&request.namespace));
        heading.with("second", request.namespace_name(&self.with)).html()
    }

    fn headline(&self) -> Html {
        let count = |state| self.configs.iter().filter(|config| config.state == state).count();
        let request = self.request;
        let sentence = if !self.has_other {
            request.say("compare-no-other")
        } else if self.configs.is_empty() {
            request.say("compare-nothing")
        } else if count(ComparisonState::Same) == self.configs.len() {
            request.say("compare-all-same")
        } else {
            request
                .say("compare-headline")
                .number("different", count(ComparisonState::Different))
                .number(
                    "single",
                    count(ComparisonState::OnlyFirst) + count(ComparisonState::OnlySecond),
                )
                .number("same", count(ComparisonState::Same))
        };
        sentence.html()
    }

    fn badge(&self, config: &ComparedConfig) -> &'static str {
        match config.state {
            ComparisonState::Different => "badge warn",
            ComparisonState::OnlyFirst | ComparisonState::OnlySecond => "badge info",
            ComparisonState::Same => "badge",
        }
    }

    /// A namespace that has the configuration.
    fn owner(&self, config: &ComparedConfig) -> &NamespaceId {
        if config.state == ComparisonState::OnlySecond {
            &self.with
        } else {
            &self.request.namespace
        }
    }

    fn status(&self, config: &ComparedConfig) -> Html {
        let request = self.request;
        let sentence = match config.state {
            ComparisonState::Different => request.say("compare-different"),
            ComparisonState::Same => request.say("plan-status-same"),
            _ => request
                .say("compare-only")
                .with("namespace", request.namespace_name(self.owner(config))),
        };
        sentence.html()
    }

    fn page_of(&self, config: &ComparedConfig) -> Link {
        Link::config(&ConfigName {
            namespace: self.owner(config).clone(),
            group: config.group.clone(),
            data_id: config.data_id.clone(),
        })
    }

    fn whole_comparison(&self) -> Link {
        self.request.link("/transfer/compare").with("with", &self.with)
    }

    /// The link to the difference, with its label.
    fn difference(&self, config: &ComparedConfig) -> Option<(Link, Html)> {
        if config.state != ComparisonState::Different {
            return None;
        }
        let label = match config.diff.as_deref() {
            Some("") => self.request.say("compare-secrets-differ"),
            Some(diff) => self.request.say("plan-lines-differ").count(changed_lines(diff)),
            None => self.request.say("compare-show"),
        };
        Some((self.whole_comparison().with("config", name_of(config)), label.html()))
    }

    /// The links to the clones that would make both sides equal, with their labels.
    fn clones(&self, config: &ComparedConfig) -> Vec<(Link, Html)> {
        let request = self.request;
        let forward = (&request.namespace, &self.with);
        let backward = (&self.with, &request.namespace);
        let mut directions = match config.state {
            ComparisonState::Different => vec![forward, backward],
            ComparisonState::OnlyFirst => vec![forward],
            ComparisonState::OnlySecond => vec![backward],
            ComparisonState::Same => Vec::new(),
        };
        directions.retain(|(source, target)| request.may_copy_from(source) && request.may_operate_in(target));
        let links = directions.into_iter().map(|(from, to)| {
            let link = Link::new("/transfer/clone").with("namespace", from).with("to", to);
            let label = request
                .say("compare-clone")
                .with("namespace", request.namespace_name(to));
            (link.with("config", name_of(config)), label.html())
        });
        links.collect()
    }

    fn shown_diff(&self) -> Html {
        let request = self.request;
        match self.configs.first().and_then(|config| config.diff.as_deref()) {
            Some(diff) if self.is_single => request.diff(
                diff,
                request.namespace_badge(&request.namespace),
                request.namespace_badge(&self.with),
            ),
            _ => Html::default(),
        }
    }
}

pub(super) async fn show(request: &PageRequest) -> PageResult {
    let first_other = others(request).first().map(|namespace| namespace.id.clone());
    let other = request.namespace_in("with").or(first_other);
    let config = request.text("config");
    let mut template = ComparisonTemplate {
        request,
        has_other: other.is_some(),
        with: other.unwrap_or_else(|| request.namespace.clone()),
        configs: Vec::new(),
        is_single: config.is_some(),
    };
    if template.has_other {
        let comparison = CompareNamespaces {
            namespace: request.namespace.clone(),
            with: template.with.clone(),
            group: None,
            config,
        };
        template.configs = request.call(&comparison).await?.configs;
    }
    Page::new(request.say("compare-title"), &template).show()
}
