//! Rules that the program sets for one reference.

use std::sync::Arc;

use orana_routing::Router;

use super::ReferenceBuilder;
use crate::setup_error::{SetupError, SetupResult};

/// Rules in the format of a config center's documents. An invalid rule fails the creation of the
/// reference, with its line.
impl<C> ReferenceBuilder<C> {
    /// Restricts the providers by conditions, in the format of a `….condition-router` document. They
    /// apply after the conditions of operators and can only narrow the result further.
    ///
    /// ```no_run
    /// # async fn run(app: orana::Application) -> orana::Result<()> {
    /// let stock = app.consumer().refer_to("org.example.Stock");
    /// let stock = stock.conditions("conditions: ['method=find => region=east']").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn conditions(mut self, document: &str) -> ReferenceBuilder<C> {
        self.code_rules.add_conditions(document);
        self
    }

    /// Assigns tags to providers, in the format of a `….tag-router` document. Applies until an operator
    /// writes such a document.
    pub fn tags(mut self, document: &str) -> ReferenceBuilder<C> {
        self.code_rules.set_tags(document);
        self
    }

    /// Overrides parameters of providers and of this consumer, in the format of a `….configurators`
    /// document. Overrides of operators are stronger.
    pub fn overrides(mut self, document: &str) -> ReferenceBuilder<C> {
        self.code_rules.add_overrides(document);
        self
    }

    /// Adds a router, which runs after the routers of all rules.
    pub fn router(mut self, router: impl Router) -> ReferenceBuilder<C> {
        self.code_rules.routers.push(Arc::new(router));
        self
    }

    pub(super) fn check_rules(&self) -> SetupResult<()> {
        let invalid = |error: orana_core::rule::RuleError| {
            let interface = &self.service.definition.interface;
            SetupError::invalid(error.to_string()).with_subject(interface)
        };
        self.code_rules.check().map_err(invalid)
    }
}
