//! Translates a rule template into the rule documents that Dubbo 2.7, Dubbo 3 and the SDK obey. It is a function of the
//! services and their present rules, and writes nothing.
//!
//! Documents have `configVersion: v2.7`, a `side`, and addresses with ports, because other forms have no
//! effect in one of the lines. `key` in the document of a service is `GROUP/INTERFACE:VERSION`
//! (`ConfigParser`).

mod documents;
mod template;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use orana_api::changes::{ApplyRuleTemplate, LoadBalancer};
use orana_api::{Message, message};
use orana_state::Address;
use orana_transport::{ApiError, ApiResult};

use super::routed_service::{RoutedProvider, RoutedService, RuleSource};
use super::value::RuleValue;
use documents::{DocumentEditor, ItemEdit, RuleKind, RuleSubject, quote};
use template::{RuleTemplate, items};

const MIN_SHARE_WEIGHT: f64 = 100.0;

/// The rules that carry out a rule template.
#[derive(Debug, Default, PartialEq)]
pub struct RuleTemplatePlan {
    /// The new texts by their keys. An empty text deletes its rule.
    pub texts: BTreeMap<String, String>,
    /// What the operator should know before applying the plan.
    pub warnings: Vec<Message>,
}

struct RuleTemplatePlanner<'a> {
    request: &'a ApplyRuleTemplate,
    services: &'a [RoutedService],
    /// Those of `services`; if the request names an application, only its own.
    providers: Vec<&'a RoutedProvider>,
    editor: DocumentEditor<'a>,
    warnings: Vec<Message>,
}

/// `services` are those that the request names, or those that its application provides.
pub fn plan_rule_template<'a>(
    request: &'a ApplyRuleTemplate,
    services: &'a [RoutedService],
    rules: &'a RuleSource<'a>,
) -> ApiResult<RuleTemplatePlan> {
    let is_wanted = |provider: &&RoutedProvider| {
        request
            .application
            .as_ref()
            .is_none_or(|name| provider.application() == name)
    };
    let mut planner = RuleTemplatePlanner {
        request,
        services,
        providers: services
            .iter()
            .flat_map(|service| &service.providers)
            .filter(is_wanted)
            .collect(),
        editor: DocumentEditor::new(rules, request.force),
        warnings: Vec::new(),
    };
    match RuleTemplate::parse(request)? {
        RuleTemplate::Weight { weight } => planner.set_weight(weight),
        RuleTemplate::Share { percent } => planner.share(percent),
        RuleTemplate::Balance { balancer } => planner.set_balance(balancer),
        RuleTemplate::Timeout { millis } => planner.set_number("timeout", millis),
        RuleTemplate::Retries { retries } => planner.set_number("retries", retries),
        RuleTemplate::Disable => planner.disable(),
        RuleTemplate::Access { allow, deny } => planner.restrict_access(allow, deny),
        RuleTemplate::Tag { name } => planner.tag(name),
        RuleTemplate::Route { when, then } => planner.route(when, then),
    }?;
    Ok(RuleTemplatePlan {
        texts: planner.editor.into_texts(),
        warnings: planner.warnings,
    })
}

/// The weights of `chosen` and of `others` instances with which the former get `percent` of the calls.
fn share_weights(percent: u32, chosen: usize, others: usize) -> [u32; 2] {
    let weights = [
        f64::from(percent) / chosen as f64,
        f64::from(100 - percent) / others as f64,
    ];
    let smallest = weights
        .into_iter()
        .filter(|weight| *weight > 0.0)
        .fold(f64::MAX, f64::min);
    weights.map(|weight| (weight / smallest * MIN_SHARE_WEIGHT).round() as u32)
}

/// Whether an item sets this parameter and nothing else, for all consumers.
fn sets_only(item: &RuleValue, side: &str, parameter: &str) -> bool {
    let is_for_all_hosts = side == "provider" || !item.has("addresses") || item.texts("addresses") == ["0.0.0.0"];
    let has_filter = ["applications", "services", "match"]
        .iter()
        .any(|filter| item.has(filter));
    let parameters = item.get("parameters").entries().map(|(name, _)| name);
    item.says("side", side) && is_for_all_hosts && !has_filter && parameters.eq([parameter])
}

/// Whether the list `key` of an item has exactly one address, which is among `addresses`.
fn names_one_of(item: &RuleValue, key: &str, addresses: &BTreeSet<String>) -> bool {
    matches!(item.texts(key)[..], [address] if addresses.contains(address))
}

impl RuleTemplatePlanner<'_> {
    fn addresses_where(&self, is_wanted: impl Fn(&RoutedProvider) -> bool) -> BTreeSet<String> {
        let found = self.providers.iter().filter(|provider| is_wanted(provider));
        found.map(|provider| provider.address_in_rules()).collect()
    }

    /// The instances that `addresses` or `where` select. A host stands for all of its instances.
    fn selected(&self) -> ApiResult<BTreeSet<String>> {
        let mut selected = BTreeSet::new();
        for text in items(&self.request.address)
            .iter()
            .chain(items(&self.request.addresses))
        {
            let wanted = Address::parse(text);
            let found = self.addresses_where(|provider| wanted.covers(&provider.address));
            if !found.is_empty() {
                selected.extend(found);
            } else if self.request.remove {
                // A rule can outlive its instance.
                selected.insert(text.clone());
            } else {
                return Err(ApiError::invalid(
                    "addresses",
                    message!(
                        RuleTemplateUnknownAddress,
                        "no provider is registered at `{address}`",
                        address = text
                    ),
                ));
            }
        }
        if let Some(condition) = &self.request.condition {
            let Some((key, value)) = condition.split_once('=') else {
                return Err(ApiError::invalid(
                    "where",
                    message!(RuleTemplateBadCondition, "expected `PARAMETER=VALUE`"),
                ));
            };
            selected.extend(self.addresses_where(|provider| provider.url.parameter(key.trim()) == Some(value.trim())));
        }
        if selected.is_empty() {
            return Err(ApiError::invalid(
                "addresses",
                message!(
                    RuleTemplateNoSelection,
                    "select registered instances with `addresses` or `where`"
                ),
            ));
        }
        Ok(selected)
    }

    /// In the document of an application, `side: consumer` means its own outgoing calls. So a setting for its
    /// callers is written for each of its services.
    fn edit_services(&mut self, edit: &ItemEdit<'_>) -> ApiResult<()> {
        for service in self.services {
            self.editor.edit(RuleSubject::Service(&service.key), edit)?;
        }
        Ok(())
    }

    fn set_weight(&mut self, weight: Option<u32>) -> ApiResult<()> {
        let addresses = self.selected()?;
        let weights = addresses.iter().filter_map(|address| Some((address.clone(), weight?)));
        self.replace_weights(Some(&addresses), weights.collect())
    }

    fn share(&mut self, percent: Option<u32>) -> ApiResult<()> {
        let Some(percent) = percent else {
            return self.replace_weights(None, Vec::new());
        };
        let chosen = self.selected()?;
        let others = &self.addresses_where(|provider| provider.is_listed) - &chosen;
        if others.is_empty() {
            return Err(ApiError::invalid(
                "addresses",
                message!(
                    RuleTemplateAllSelected,
                    "all instances are selected, so none is left for the other calls"
                ),
            ));
        }
        self.warnings.push(message!(
            RuleTemplateShareIsFixed,
            "the traffic split applies to the current instances; set it again after instances are added or removed"
        ));
        let [chosen_weight, other_weight] = share_weights(percent, chosen.len(), others.len());
        let of_chosen = chosen.iter().map(|address| (address.clone(), chosen_weight));
        let of_others = others.iter().map(|address| (address.clone(), other_weight));
        self.replace_weights(Some(&(&chosen | &others)), of_chosen.chain(of_others).collect())
    }

    /// Removes the weights of the addresses in `replaced`, or all if that is `None`, and adds `weights`.
    fn replace_weights(&mut self, replaced: Option<&BTreeSet<String>>, weights: Vec<(String, u32)>) -> ApiResult<()> {
        if self.providers.iter().any(|provider| provider.is_warming_up) {
            self.warnings.push(message!(
                RuleTemplateWarmingUp,
                "some instances are warming up, so their weights are still lower"
            ));
        }
        let item = |(address, weight): &(String, u32)| {
            let address = quote(address);
            format!(
                "type: weight\nenabled: true\nside: provider\naddresses: [{address}]\nparameters: {{weight: {weight}}}"
            )
        };
        let edit = ItemEdit {
            kind: RuleKind::Override,
            is_replaced: &|item| {
                sets_only(item, "provider", "weight")
                    && replaced.is_none_or(|addresses| names_one_of(item, "addresses", addresses))
            },
            added: weights.iter().map(item).collect(),
        };
        match &self.request.application {
            Some(name) => self.editor.edit(RuleSubject::Application(name), &edit),
            None => self.edit_services(&edit),
        }
    }

    fn set_balance(&mut self, balancer: Option<LoadBalancer>) -> ApiResult<()> {
        let value = balancer.map(|balancer| quote(&balancer.to_string()));
        self.set_parameter("loadbalance", value, "type: balancing\nenabled: true\n")
    }

    fn set_number(&mut self, name: &str, number: Option<u32>) -> ApiResult<()> {
        self.set_parameter(name, number.map(|number| number.to_string()), "")
    }

    /// Sets a parameter for all consumers. `value` is YAML, and `head` the first lines of the item.
    fn set_parameter(&mut self, name: &str, value: Option<String>, head: &str) -> ApiResult<()> {
        let is_method_letter = |letter: char| letter.is_alphanumeric() || "_$".contains(letter);
        let key = match self.request.method.as_deref() {
            None | Some("") => name.to_owned(),
            Some(method) if method.chars().all(is_method_letter) => format!("{method}.{name}"),
            Some(_) => {
                return Err(ApiError::invalid(
                    "method",
                    message!(RuleTemplateBadMethod, "expected the name of a method"),
                ));
            }
        };
        let item = value.map(|value| format!("{head}side: consumer\nparameters: {{{key}: {value}}}"));
        self.edit_services(&ItemEdit {
            kind: RuleKind::Override,
            is_replaced: &|item| sets_only(item, "consumer", &key) && !item.has("providerAddresses"),
            added: Vec::from_iter(item),
        })
    }

    fn disable(&mut self) -> ApiResult<()> {
        let addresses = self.selected()?;
        let mut added = Vec::new();
        if !self.request.remove {
            for address in &addresses {
                let address = quote(address);
                added.push(format!(
                    "side: consumer\nproviderAddresses: [{address}]\nparameters: {{disabled: true}}"
                ));
            }
            if self.addresses_where(|_| true).is_subset(&addresses) {
                self.warnings.push(message!(
                    RuleTemplateLastDisabled,
                    "running consumers keep the last provider although it is disabled; use a drain instead"
                ));
            }
        }
        self.edit_services(&ItemEdit {
            kind: RuleKind::Override,
            is_replaced: &|item| {
                sets_only(item, "consumer", "disabled") && names_one_of(item, "providerAddresses", &addresses)
            },
            added,
        })
    }

    fn restrict_access(&mut self, allow: &[String], deny: &[String]) -> ApiResult<()> {
        let mut added = Vec::new();
        if !self.request.remove {
            added.extend(barring_condition("allow", "!=", allow)?);
            added.extend(barring_condition("deny", "=", deny)?);
            if added.is_empty() {
                return Err(ApiError::invalid(
                    "allow",
                    message!(RuleTemplateNoHosts, "specify hosts in `allow` or `deny`"),
                ));
            }
        }
        let is_acl = |item: &RuleValue| {
            item.condition().is_some_and(|condition| {
                let names_hosts = condition.when.starts_with("host=") || condition.when.starts_with("host!=");
                condition.then.is_empty() && names_hosts && !condition.when.contains('&')
            })
        };
        self.edit_services(&ItemEdit {
            kind: RuleKind::Condition,
            is_replaced: &is_acl,
            added,
        })
    }

    fn route(&mut self, when: &str, then: Option<&str>) -> ApiResult<()> {
        let item = then.map(|then| quote(format!("{when} => {then}").trim()));
        let has_same_subject = |item: &RuleValue| {
            item.condition()
                .is_some_and(|known| known.when == when.replace(' ', "") && !known.then.is_empty())
        };
        self.edit_services(&ItemEdit {
            kind: RuleKind::Condition,
            is_replaced: &has_same_subject,
            added: Vec::from_iter(item),
        })
    }

    fn tag(&mut self, name: &str) -> ApiResult<()> {
        let selected = if self.request.remove {
            BTreeSet::new()
        } else {
            self.selected()?
        };
        // `NetUtils.matchIpRange` takes such an address for IPv6.
        if selected.iter().any(|address| address.starts_with("127.")) {
            self.warnings.push(message!(
                RuleTemplateLoopbackTag,
                "Dubbo Java cannot match loopback addresses in a tag rule"
            ));
        }
        let applications: BTreeSet<&str> = self.providers.iter().map(|provider| provider.application()).collect();
        for application in applications {
            let tagged = &self.addresses_where(|provider| provider.application() == application) & &selected;
            let mut added = Vec::new();
            if !tagged.is_empty() {
                let addresses: Vec<String> = tagged.iter().map(|address| quote(address)).collect();
                added.push(format!("name: {}\naddresses: [{}]", quote(name), addresses.join(",")));
            }
            let edit = ItemEdit {
                kind: RuleKind::Tag,
                is_replaced: &|item| item.says("name", name),
                added,
            };
            self.editor.edit(RuleSubject::Application(application), &edit)?;
        }
        Ok(())
    }
}

/// The condition that bars the consumers whose host compares so with `hosts`.
fn barring_condition(field: &str, operator: &str, hosts: &[String]) -> ApiResult<Option<String>> {
    let hosts = hosts.join(",");
    if !hosts
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b".:*,-_".contains(&byte))
    {
        return Err(ApiError::invalid(
            field,
            message!(RuleTemplateBadHosts, "expected hosts such as `10.0.0.7` or `10.0.1.*`"),
        ));
    }
    Ok((!hosts.is_empty()).then(|| quote(&format!("host {operator} {hosts} =>"))))
}
