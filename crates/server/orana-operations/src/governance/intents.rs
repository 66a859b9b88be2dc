//! Translates the intent of an operator into the rule documents that Dubbo 2.7, Dubbo 3 and the SDK obey.
//!
//! Documents have `configVersion: v2.7`, a `side`, and addresses with ports, because other forms have no
//! effect in one of the lines. `key` in the document of a service is `GROUP/INTERFACE:VERSION`
//! (`ConfigParser`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana_state::{InstanceAddress, State};
use serde_json::{Value, json};

use super::rule_editor::{condition_parts, parse_to_json, replace_items, set_field};
use super::text_place::{TextPlace, TextWrite};
use crate::inventory::{RegisteredProcess, ServiceSummary};
use crate::{ApiError, ApiRequest};

const BALANCERS: [&str; 5] = [
    "random",
    "roundrobin",
    "leastactive",
    "shortestresponse",
    "consistenthash",
];
const MIN_SHARE_WEIGHT: f64 = 100.0;

/// Collects the writes for one request.
pub(super) struct IntentPlan<'a> {
    pub(super) request: &'a ApiRequest,
    pub(super) state: &'a State,
    pub(super) services: &'a [Arc<ServiceSummary>],
    pub(super) writes: BTreeMap<String, TextWrite>,
    pub(super) warnings: Vec<String>,
}

#[derive(Clone, Copy)]
enum RuleSubject<'a> {
    Service(&'a ServiceSummary),
    Application(&'a str),
}

/// JSON strings are valid YAML, so no text of a client can add keys.
fn quote(text: &str) -> Value {
    text.into()
}

/// The weights of `chosen` and of `others` instances with which the former get `percent` of the calls.
fn share_weights(percent: i64, chosen: usize, others: usize) -> [i64; 2] {
    let weights = [percent as f64 / chosen as f64, (100 - percent) as f64 / others as f64];
    let smallest = weights
        .into_iter()
        .filter(|weight| *weight > 0.0)
        .fold(f64::MAX, f64::min);
    weights.map(|weight| (weight / smallest * MIN_SHARE_WEIGHT).round() as i64)
}

impl IntentPlan<'_> {
    pub(super) fn build(&mut self) -> Result<(), ApiError> {
        let (request, is_removal) = (self.request, self.request.flag("remove")?);
        let value = |name, range| {
            if is_removal {
                Ok(None)
            } else {
                request.required_number(name, range).map(Some)
            }
        };
        match &*request.required("intent")? {
            "weight" => {
                let weight = value("weight", 0..=1_000_000)?;
                self.set_weights(
                    &self
                        .selected(is_removal)?
                        .into_iter()
                        .map(|address| (address, weight))
                        .collect::<Vec<_>>(),
                )
            }
            "share" => self.share(value("percent", 0..=100)?),
            "timeout" => {
                let millis = request
                    .duration("timeout")
                    .ok()
                    .flatten()
                    .map(|time| time.as_millis() as i64)
                    .filter(|millis| !is_removal && (1..=3_600_000).contains(millis));
                self.set_parameter(
                    "timeout",
                    millis
                        .map_or_else(|| value("timeout", 1..=3_600_000), |millis| Ok(Some(millis)))?
                        .into(),
                )
            }
            "retries" => self.set_parameter("retries", value("retries", 0..=100)?.into()),
            "balance" => match request.text("balance").filter(|name| BALANCERS.contains(&&**name)) {
                None if !is_removal => Err(ApiError::field(
                    "balance",
                    format_args!("expected one of {}", BALANCERS.join(", ")),
                )),
                name => self.set_parameter("loadbalance", name.filter(|_| !is_removal).into()),
            },
            "disable" => self.disable(is_removal),
            "access" => self.restrict_access(is_removal),
            "route" => self.route(is_removal),
            "tag" => self.tag(is_removal),
            _ => Err(ApiError::field(
                "intent",
                "expected weight, share, balance, timeout, retries, disable, access, tag or route",
            )),
        }
    }

    fn providers(&self) -> Vec<RegisteredProcess> {
        let application = self.request.text("application");
        let providers = self
            .services
            .iter()
            .flat_map(|service| service.read_providers(self.state));
        providers
            .filter(|provider| application.as_deref().is_none_or(|name| provider.application() == name))
            .collect()
    }

    /// The instances that `addresses` or `where` select. A host stands for all of its instances.
    fn selected(&self, is_removal: bool) -> Result<BTreeSet<String>, ApiError> {
        let (providers, mut selected) = (self.providers(), BTreeSet::new());
        for text in [self.request.list("address")?, self.request.list("addresses")?].concat() {
            let wanted = InstanceAddress::parse(&text);
            let found: Vec<_> = providers
                .iter()
                .filter(|provider| wanted.covers(&provider.address))
                .map(|provider| provider.address.to_string())
                .collect();
            match (found.is_empty(), is_removal) {
                (true, false) => {
                    return Err(ApiError::field(
                        "addresses",
                        format_args!("no provider is registered at `{text}`"),
                    ));
                }
                (true, true) => selected.extend([text]),
                (false, _) => selected.extend(found),
            }
        }
        if let Some(condition) = self.request.text("where") {
            let (key, value) = condition
                .split_once('=')
                .ok_or_else(|| ApiError::field("where", "expected `PARAMETER=VALUE`"))?;
            selected.extend(
                providers
                    .iter()
                    .filter(|provider| provider.url.parameter(key.trim()) == Some(value.trim()))
                    .map(|provider| provider.address.to_string()),
            );
        }
        if selected.is_empty() {
            Err(ApiError::field(
                "addresses",
                "select registered instances with `addresses` or `where`",
            ))
        } else {
            Ok(selected)
        }
    }

    fn edit(
        &mut self,
        subject: RuleSubject<'_>,
        list: &str,
        is_replaced: &dyn Fn(&Value) -> bool,
        added: &[String],
    ) -> Result<(), ApiError> {
        let (name, scope, inner_key) = match subject {
            RuleSubject::Service(service) => (service.rule_id(), "service", service.key.to_string()),
            RuleSubject::Application(name) => (name.to_owned(), "application", name.to_owned()),
        };
        let (kind, options) = match list {
            "configs" => ("configurators", ""),
            "tags" => ("tag-router", "force: false\nruntime: true\n"),
            _ => ("condition-router", "force: false\nruntime: true\n"),
        };
        let place = TextPlace::of_rule(&format!("{name}.{kind}")).checked()?;
        let write = self
            .writes
            .entry(place.key.clone())
            .or_insert_with(|| place.read(self.state));
        let cannot_edit = |reason: String| {
            ApiError::conflict(format!(
                "cannot change `{}`, because {reason}; edit its text instead",
                place.key
            ))
        };
        if write.after.trim().is_empty() {
            write.after = format!(
                "configVersion: v2.7\nscope: {scope}\nkey: {}\nenabled: true\n{options}",
                quote(&inner_key)
            );
        }
        let document = parse_to_json(&write.after);
        if !added.is_empty() && (document["enabled"] == "false" || (list == "configs" && document["key"] != inner_key))
        {
            return Err(cannot_edit(format!(
                "it is disabled, or its `key` is not `{inner_key}`"
            )));
        }
        if list != "configs" && self.request.text("force").is_some() {
            write.after =
                set_field(&write.after, "force", &self.request.flag("force")?.to_string()).map_err(cannot_edit)?;
        }
        write.after = replace_items(&write.after, list, is_replaced, added).map_err(cannot_edit)?;
        Ok(())
    }

    /// In the document of an application, `side: consumer` means its own outgoing calls. So a setting for its
    /// callers is written for each of its services.
    fn edit_services(
        &mut self,
        list: &str,
        is_replaced: &dyn Fn(&Value) -> bool,
        added: &[String],
    ) -> Result<(), ApiError> {
        self.services
            .iter()
            .try_for_each(|service| self.edit(RuleSubject::Service(service), list, is_replaced, added))
    }

    fn set_weights(&mut self, weights: &[(String, Option<i64>)]) -> Result<(), ApiError> {
        let is_replaced = |item: &Value| {
            sets_only(item, "provider", "weight")
                && (weights.is_empty() || weights.iter().any(|(address, _)| item["addresses"] == json!([address])))
        };
        let item = |(address, weight): &(String, Option<i64>)| {
            Some(format!(
                "type: weight\nenabled: true\nside: provider\naddresses: [{}]\nparameters: {{weight: {}}}",
                quote(address),
                (*weight)?
            ))
        };
        let added: Vec<_> = weights.iter().filter_map(item).collect();
        let now = orana_member::unix_ms();
        for provider in self.providers() {
            self.warnings.extend(
                (provider.to_json(now)["state"] == "warming_up")
                    .then(|| "some instances are warming up, so their weights are still lower".to_owned()),
            );
        }
        match self.request.text("application") {
            Some(name) => self.edit(RuleSubject::Application(&name), "configs", &is_replaced, &added),
            None => self.edit_services("configs", &is_replaced, &added),
        }
    }

    fn share(&mut self, percent: Option<i64>) -> Result<(), ApiError> {
        let Some(percent) = percent else {
            return self.set_weights(&[]);
        };
        let chosen = self.selected(false)?;
        let listed: BTreeSet<_> = self
            .providers()
            .iter()
            .filter(|provider| provider.is_listed())
            .map(|provider| provider.address.to_string())
            .collect();
        let others: BTreeSet<_> = listed.difference(&chosen).cloned().collect();
        if others.is_empty() {
            return Err(ApiError::field(
                "addresses",
                "all instances are selected, so none is left for the other calls",
            ));
        }
        self.warnings.push(
            "the share holds for the present instances; set it again after instances have come or gone".to_owned(),
        );
        let weights = share_weights(percent, chosen.len(), others.len())
            .into_iter()
            .zip([chosen, others]);
        self.set_weights(
            &weights
                .flat_map(|(weight, addresses)| addresses.into_iter().map(move |address| (address, Some(weight))))
                .collect::<Vec<_>>(),
        )
    }

    fn set_parameter(&mut self, name: &str, value: Value) -> Result<(), ApiError> {
        let key = match self.request.text("method") {
            None => name.to_owned(),
            Some(method)
                if method
                    .chars()
                    .all(|letter| letter.is_alphanumeric() || "_$".contains(letter)) =>
            {
                format!("{method}.{name}")
            }
            Some(_) => return Err(ApiError::field("method", "expected the name of a method")),
        };
        let kind = if name == "loadbalance" {
            "type: balancing\nenabled: true\n"
        } else {
            ""
        };
        let added = (!value.is_null()).then(|| format!("{kind}side: consumer\nparameters: {{{key}: {value}}}"));
        self.edit_services(
            "configs",
            &|item| sets_only(item, "consumer", &key) && item["providerAddresses"].is_null(),
            added.as_slice(),
        )
    }

    fn disable(&mut self, is_removal: bool) -> Result<(), ApiError> {
        let addresses = self.selected(is_removal)?;
        let is_replaced = |item: &Value| {
            sets_only(item, "consumer", "disabled")
                && addresses
                    .iter()
                    .any(|address| item["providerAddresses"] == json!([address]))
        };
        let added = addresses.iter().filter(|_| !is_removal).map(|address| {
            format!(
                "side: consumer\nproviderAddresses: [{}]\nparameters: {{disabled: true}}",
                quote(address)
            )
        });
        if !is_removal
            && self
                .providers()
                .iter()
                .all(|provider| addresses.contains(&provider.address.to_string()))
        {
            self.warnings.push(
                "running consumers keep the last provider although it is disabled; use a drain instead".to_owned(),
            );
        }
        self.edit_services("configs", &is_replaced, &added.collect::<Vec<_>>())
    }

    fn restrict_access(&mut self, is_removal: bool) -> Result<(), ApiError> {
        let mut added = Vec::new();
        for (field, operator) in [("allow", "!="), ("deny", "=")].into_iter().filter(|_| !is_removal) {
            let hosts = self.request.list(field)?.join(",");
            if !hosts
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b".:*,-_".contains(&byte))
            {
                return Err(ApiError::field(
                    field,
                    "expected hosts such as `10.0.0.7` or `10.0.1.*`",
                ));
            }
            added.extend((!hosts.is_empty()).then(|| quote(&format!("host {operator} {hosts} =>")).to_string()));
        }
        if added.is_empty() && !is_removal {
            return Err(ApiError::field("allow", "name hosts in `allow` or `deny`"));
        }
        let is_access_list = |(when, then): (String, String)| {
            then.is_empty() && !when.contains('&') && (when.starts_with("host=") || when.starts_with("host!="))
        };
        self.edit_services(
            "conditions",
            &|item| condition_parts(item).is_some_and(is_access_list),
            &added,
        )
    }

    fn route(&mut self, is_removal: bool) -> Result<(), ApiError> {
        let when = self.request.text("when").unwrap_or_default();
        let added = if is_removal {
            None
        } else {
            Some(quote(format!("{when} => {}", self.request.required("then")?).trim()).to_string())
        };
        let is_replaced = |item: &Value| {
            condition_parts(item).is_some_and(|(known, then)| known == when.replace(' ', "") && !then.is_empty())
        };
        self.edit_services("conditions", &is_replaced, added.as_slice())
    }

    fn tag(&mut self, is_removal: bool) -> Result<(), ApiError> {
        let name = self.request.required("tag")?;
        let selected = if is_removal {
            BTreeSet::new()
        } else {
            self.selected(false)?
        };
        // `NetUtils.matchIpRange` takes such an address for IPv6.
        if selected.iter().any(|address| address.starts_with("127.")) {
            self.warnings
                .push("Dubbo Java cannot match loopback addresses in a tag rule".to_owned());
        }
        let mut by_application: BTreeMap<String, BTreeSet<&String>> = BTreeMap::new();
        for provider in self.providers() {
            by_application
                .entry(provider.application().to_owned())
                .or_default()
                .extend(selected.get(&provider.address.to_string()));
        }
        for (application, addresses) in by_application {
            let added =
                (!addresses.is_empty()).then(|| format!("name: {}\naddresses: {}", quote(&name), json!(addresses)));
            self.edit(
                RuleSubject::Application(&application),
                "tags",
                &|item| item["name"] == *name,
                added.as_slice(),
            )?;
        }
        Ok(())
    }
}

/// Whether an item sets this parameter and nothing else, for all consumers.
fn sets_only(item: &Value, side: &str, key: &str) -> bool {
    let is_for_all_hosts = side == "provider" || item["addresses"].is_null() || item["addresses"] == json!(["0.0.0.0"]);
    item["side"] == side
        && is_for_all_hosts
        && ["applications", "services", "match"]
            .iter()
            .all(|filter| item[filter].is_null())
        && item["parameters"]
            .as_object()
            .is_some_and(|parameters| parameters.keys().eq([key]))
}

#[cfg(test)]
mod tests {
    use super::share_weights;

    #[test]
    fn weights_give_the_share() {
        assert_eq!(share_weights(10, 1, 1), [100, 900]);
        assert_eq!(share_weights(10, 4, 36), [100, 100]);
        assert_eq!(share_weights(50, 1, 3), [300, 100]);
        assert_eq!([share_weights(0, 1, 3), share_weights(100, 2, 3)], [[0, 100], [100, 0]]);
    }
}
