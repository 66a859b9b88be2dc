//! The measured rules. The documents are identical to those in `RuleSet.java`, except the override, which
//! only Orana uses.

use std::sync::Arc;

use anyhow::{Context, Result};
use orana_routing::configurator::{Configurators, OverrideContext, ServiceSide};
use orana_routing::router::{ConditionRouter, MockSelector, RouterChain, TagRouter};
use orana_routing::{Configurator, GovernanceRules, Router};
use orana_wire::rule;

use crate::fleet::{APPLICATION, CONSUMER, SERVICE};

/// A set of rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RuleSet {
    None,
    /// Five conditions that do not use arguments.
    Conditions,
    /// Five conditions, one of which uses the first argument.
    Argument,
    /// `Conditions`, after a tag rule with one address.
    Tag,
}

impl RuleSet {
    pub(crate) const ALL: [RuleSet; 4] = [RuleSet::None, RuleSet::Conditions, RuleSet::Argument, RuleSet::Tag];

    /// The name in the Java program.
    pub(crate) fn name(self) -> &'static str {
        match self {
            RuleSet::None => "none",
            RuleSet::Conditions => "conditions",
            RuleSet::Argument => "argument",
            RuleSet::Tag => "tag",
        }
    }

    /// The rules as a consumer applies them, with one override document if `overridden`.
    pub(crate) fn governance(self, overridden: bool) -> Result<GovernanceRules> {
        let mut routers: Vec<Arc<dyn Router>> = vec![Arc::new(MockSelector)];
        let tag = match self {
            RuleSet::Tag => {
                let key = format!("{APPLICATION}.tag-router");
                let parsed = rule::parse_tag_rule(&key, &tagged())?;
                Some(parsed.rule().context("the tag rule is empty")?.clone())
            }
            RuleSet::None | RuleSet::Conditions | RuleSet::Argument => None,
        };
        routers.push(Arc::new(TagRouter::new(tag.as_ref())));
        let last = match self {
            RuleSet::None => None,
            RuleSet::Conditions | RuleSet::Tag => Some("method = find*,get* => zone != z3"),
            RuleSet::Argument => Some("arguments[0] = vip => zone != z3"),
        };
        if let Some(last) = last {
            let parsed = rule::parse_condition_rule(&format!("{SERVICE}::.condition-router"), &conditions(last))?;
            routers.extend(ConditionRouter::of(
                parsed.rule().context("the condition rule is empty")?,
            ));
        }
        Ok(GovernanceRules {
            configurator: if overridden { Some(configurator()?) } else { None },
            routers: Arc::new(RouterChain::new(routers)),
            ..GovernanceRules::default()
        })
    }
}

/// Five conditions: four that are the same in every set, and `last`.
fn conditions(last: &str) -> String {
    let conditions = [
        "application = shop => region != r0",
        "host = 10.20.0.* => region != r1,r2",
        "=> host = 10.*",
        "application != crawler => env = prod",
        last,
    ];
    let lines: String = conditions
        .iter()
        .map(|condition| format!("  - '{condition}'\n"))
        .collect();
    format!(
        "configVersion: v3.0\nscope: service\nforce: false\nenabled: true\nruntime: true\nkey: {SERVICE}\nconditions:\n{lines}"
    )
}

fn tagged() -> String {
    format!(
        "configVersion: v3.0\nforce: false\nenabled: true\nruntime: true\nkey: {APPLICATION}\ntags:\n  - name: gray\n    \
         addresses: ['10.1.0.1:20880']\n"
    )
}

/// An override that sets a timeout for all consumers.
fn configurator() -> Result<Arc<dyn Configurator>> {
    let text = format!(
        "configVersion: v3.0\nscope: service\nenabled: true\nkey: {SERVICE}\nconfigs:\n  - side: consumer\n    addresses: \
         ['0.0.0.0']\n    parameters:\n      timeout: 2000\n"
    );
    let parsed = rule::parse_override_rule(&format!("{SERVICE}::.configurators"), &text)?;
    let mut configurators = Configurators::default();
    configurators.add_layer([parsed.rule().context("the override rule is empty")?]);
    let place = OverrideContext {
        side: ServiceSide::Consumer,
        local_host: CONSUMER,
    };
    Ok(Arc::new(configurators.index_for(&place)))
}
