//! The overrides that are in force for one reference or service, from documents and from other sources. No
//! I/O.

use orana_core::rule::OverrideRule;
use orana_routing::cluster::check_setting;
use orana_routing::configurator::Configurators;
use orana_wire::rule;

use super::active_rule::{ActiveRule, ActiveRules};
use super::document_watch::RuleChange;
use super::url_rules::new_notes;

/// The overrides in force.
#[derive(Default)]
pub(crate) struct ActiveOverrides {
    documents: ActiveRules<OverrideRule>,
    pub(crate) configurators: Configurators,
    /// Overrides that never apply because a part of them is invalid.
    problems: Vec<String>,
}

impl ActiveOverrides {
    /// Applies the current content of a document. Returns new warnings. Call [`ActiveOverrides::rebuild`]
    /// afterwards.
    pub(crate) fn update(&mut self, change: &RuleChange) -> Vec<String> {
        let document = self.documents.entry(change.kind).or_default();
        document.update(change, rule::parse_override_rule)
    }

    /// Rebuilds the configurators in Dubbo's order (`RegistryProtocol.OverrideListener`): what `add_weaker`
    /// adds, the document of the application, the document of the service. Returns overrides that have become
    /// invalid since the last call.
    pub(crate) fn rebuild(&mut self, add_weaker: impl FnOnce(&mut Configurators)) -> Vec<String> {
        self.configurators = Configurators::default();
        add_weaker(&mut self.configurators);
        for document in self.documents.values() {
            self.configurators.add_layer(document.rule());
        }
        let problems = self.configurators.problems(check_setting);
        let problems = problems.iter().map(ToString::to_string).collect();
        let before = std::mem::replace(&mut self.problems, problems);
        new_notes(&self.problems, &before)
    }

    /// All problems of documents and overrides.
    pub(crate) fn notes(&self) -> impl Iterator<Item = &String> {
        let of_documents = self.documents.values().flat_map(ActiveRule::notes);
        of_documents.chain(&self.problems)
    }
}
