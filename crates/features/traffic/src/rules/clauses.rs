//! Reads rule documents and rule URLs as the clauses of the API. It describes rules, and never decides a call: what
//! it does not understand becomes `RuleAction::Other`.

use std::collections::{BTreeMap, BTreeSet};

use orana_api::MASK;
use orana_api::rules::{RuleAction, RuleClause, RuleMatch, RuleOverride, RuleSetting, WeightGroup};
use orana_core::{ServiceUrl, percent};
use orana_kernel::masking::is_secret_entry;
use orana_wire::rule::yaml::{self, YamlNode, YamlValue};

use super::index::rule_subject_of;
use super::value::RuleValue;

const MAX_CLAUSES: usize = 50;
/// The explanations of the SDK shorten a longer URL.
const MAX_MARK_CHARS: usize = 250;
const ANY_HOST: &str = "0.0.0.0";
/// The settings that Dubbo also reads as `METHOD.NAME`.
const METHOD_SETTINGS: [&str; 5] = ["timeout", "retries", "loadbalance", "mock", "actives"];
/// The parameters of an `override://` URL that say where it applies.
const URL_SCOPE: [&str; 9] = [
    "application",
    "category",
    "check",
    "configVersion",
    "dynamic",
    "enabled",
    "group",
    "side",
    "version",
];

/// A clause with its place.
pub struct PlacedClause {
    /// The clause as the API shows it.
    pub clause: RuleClause,
    /// How the explanations of the SDK name it.
    marks: Vec<String>,
}

impl PlacedClause {
    fn new(key: &str, enabled: bool, action: RuleAction, marks: Vec<String>) -> PlacedClause {
        let clause = RuleClause {
            key: key.to_owned(),
            enabled,
            action,
            change: None,
            at: None,
            by: None,
        };
        PlacedClause { clause, marks }
    }

    /// Whether a stage of an explanation with this text is about the clause.
    pub(super) fn is_named_in(&self, text: &str) -> bool {
        self.marks.iter().any(|mark| text.contains(mark))
    }
}

/// The first clauses of a document. A text without any has one of the kind `Other`.
pub fn of_document(key: &str, text: &str) -> Vec<PlacedClause> {
    let Ok(document) = yaml::parse(text) else {
        return vec![PlacedClause::new(key, true, RuleAction::Other, Vec::new())];
    };
    let root = RuleValue::of(&document.root);
    let enabled = !root.is_disabled();
    let (_, kind) = rule_subject_of(key);
    let list = match kind {
        "configurators" => "configs",
        "tag-router" => "tags",
        _ => "conditions",
    };
    let mut clauses = Vec::new();
    let mut weights: BTreeMap<u32, Vec<String>> = BTreeMap::new();
    let mut weight_marks = Vec::new();
    for node in items_of(&document.root, list) {
        let item = RuleValue::of(node);
        let mut marks = vec![format!("(rule {key} line {})", node.at.line)];
        // As in `ConfigParser.parseEnabled`, only an item with a special type has a switch of its own.
        let is_off = item.is_disabled() && item.has("type") && !item.says("type", "general");
        let action = match list {
            "configs" => RuleAction::Set {
                set: read_override(&item),
            },
            "tags" => {
                marks.push(format!("(rule {key} and"));
                RuleAction::Tag {
                    name: item.get("name").text().unwrap_or_default().to_owned(),
                    addresses: owned(item.texts("addresses")),
                }
            }
            _ => read_route(item.text().unwrap_or_default(), root.says("force", "true")),
        };
        if let RuleAction::Set { set } = &action
            && let Some(weight) = plain_weight(set)
            && !is_off
        {
            weights.entry(weight).or_default().extend(set.providers.iter().cloned());
            weight_marks.extend(marks);
        } else if clauses.len() + 1 < MAX_CLAUSES {
            clauses.push(PlacedClause::new(key, enabled && !is_off, action, marks));
        }
    }
    if !weights.is_empty() {
        let groups = weights
            .into_iter()
            .map(|(weight, addresses)| WeightGroup { weight, addresses });
        let action = RuleAction::Weights {
            groups: groups.collect(),
        };
        clauses.push(PlacedClause::new(key, enabled, action, weight_marks));
    }
    if clauses.is_empty() {
        clauses.push(PlacedClause::new(key, enabled, RuleAction::Other, Vec::new()));
    }
    clauses
}

/// The clauses of `override://` and `route://` entries, without the copies of documents.
pub(super) fn of_urls(urls: &[ServiceUrl]) -> Vec<PlacedClause> {
    let own = urls.iter().filter(|url| url.parameter("compatible_config").is_none());
    own.take(MAX_CLAUSES).map(of_url).collect()
}

fn of_url(url: &ServiceUrl) -> PlacedClause {
    let action = if url.is_router() {
        let rule = percent::decode(url.parameter("rule").unwrap_or_default()).unwrap_or_default();
        // Java's `URLEncoder` writes a space as `+`.
        read_route(&rule.replace('+', " "), url.flag_or("force", false))
    } else {
        let settings = url.parameters().filter(|(name, _)| !URL_SCOPE.contains(name));
        let mut set = RuleOverride {
            settings: settings.map(|(name, value)| read_setting(name, value)).collect(),
            limited_to: owned(url.parameter("application").filter(|name| *name != "*")),
            ..RuleOverride::default()
        };
        let address = url.address();
        if address.contains(':') {
            set.providers.push(address);
        } else if address != ANY_HOST {
            set.limited_to.push(address);
        }
        RuleAction::Set { set }
    };
    let start: String = url.full_text().chars().take(MAX_MARK_CHARS).collect();
    PlacedClause::new("", url.flag_or("enabled", true), action, vec![format!("(rule {start}")])
}

/// The clauses that the first text of a document has and the second one lacks, apart from those of the kind `Other`.
pub fn surplus(key: &str, text: &str, other: &str) -> Vec<RuleAction> {
    let others = of_document(key, other);
    let actions = of_document(key, text).into_iter().map(|placed| placed.clause.action);
    let is_known = |action: &RuleAction| others.iter().any(|placed| placed.clause.action == *action);
    actions
        .filter(|action| *action != RuleAction::Other && !is_known(action))
        .collect()
}

/// The providers to which these clauses give a weight. They register that weight as their own.
pub fn weighted_addresses(clauses: &[PlacedClause]) -> BTreeSet<String> {
    let mut addresses = BTreeSet::new();
    for placed in clauses.iter().filter(|placed| placed.clause.enabled) {
        if let RuleAction::Weights { groups } = &placed.clause.action {
            addresses.extend(groups.iter().flat_map(|group| &group.addresses).cloned());
        }
    }
    addresses
}

/// The methods that an action names exactly.
pub(super) fn named_methods(action: &RuleAction) -> Vec<String> {
    let mut methods = Vec::new();
    match action {
        RuleAction::Set { set } => methods.extend(set.settings.iter().filter_map(|setting| setting.method.clone())),
        RuleAction::Route { when, .. } => {
            let of_methods = when.iter().filter(|part| matches!(&*part.key, "method" | "methods"));
            methods.extend(of_methods.flat_map(|part| &part.values).cloned());
        }
        _ => {}
    }
    methods.retain(|method| !method.contains('*') && !method.starts_with('$'));
    methods
}

fn items_of<'a>(root: &'a YamlNode, list: &str) -> &'a [YamlNode] {
    let YamlValue::Mapping(entries) = &root.value else {
        return &[];
    };
    let entry = entries
        .iter()
        .find(|entry| entry.key.to_text().as_deref() == Some(list));
    match entry.map(|entry| &entry.value.value) {
        Some(YamlValue::Sequence(items)) => items,
        _ => &[],
    }
}

fn owned<'a>(texts: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    texts.into_iter().map(str::to_owned).collect()
}

fn read_override(item: &RuleValue) -> RuleOverride {
    let parameters = item.get("parameters").entries();
    let settings = parameters.map(|(name, value)| read_setting(name, value.text().unwrap_or_default()));
    let mut set = RuleOverride {
        settings: settings.collect(),
        providers: owned(item.texts("providerAddresses")),
        limited_to: owned(item.texts("applications")),
        has_conditions: item.has("match") || item.has("services"),
    };
    let addresses = owned(item.texts("addresses").into_iter().filter(|host| *host != ANY_HOST));
    if item.says("side", "provider") {
        set.providers.extend(addresses);
    } else {
        set.limited_to.extend(addresses);
    }
    set
}

fn read_setting(name: &str, value: &str) -> RuleSetting {
    let (method, name) = match name.split_once('.') {
        Some((method, name)) if method != "default" && METHOD_SETTINGS.contains(&name) => (Some(method), name),
        _ => (None, name),
    };
    RuleSetting {
        method: method.map(str::to_owned),
        name: name.to_owned(),
        value: if is_secret_entry(name, value) { MASK } else { value }.to_owned(),
    }
}

/// The weight, if that is all that an override sets, for some providers and all consumers.
fn plain_weight(set: &RuleOverride) -> Option<u32> {
    let is_plain = !set.providers.is_empty() && set.limited_to.is_empty() && !set.has_conditions;
    match &set.settings[..] {
        [setting] if is_plain && setting.name == "weight" => setting.value.parse().ok(),
        _ => None,
    }
}

fn read_route(condition: &str, force: bool) -> RuleAction {
    let (when, then) = condition.split_once("=>").unwrap_or(("", condition));
    match (read_matches(when, "true"), read_matches(then, "false")) {
        (Some(when), Some(then)) if !condition.is_empty() => RuleAction::Route { when, then, force },
        _ => RuleAction::Other,
    }
}

/// `KEY = A,B & KEY != C`. `nothing` is the word that stands for an empty side.
fn read_matches(side: &str, nothing: &str) -> Option<Vec<RuleMatch>> {
    let side = side.trim();
    if side.is_empty() || side == nothing {
        return Some(Vec::new());
    }
    let read = |part: &str| {
        let (key, values) = part.split_once('=').filter(|(_, values)| !values.contains('='))?;
        let name = key.trim_end_matches('!').trim();
        let values = if is_secret_entry(name, values) { MASK } else { values };
        Some(RuleMatch {
            key: name
                .trim_start_matches("consumer.")
                .trim_start_matches("provider.")
                .to_owned(),
            negated: key.ends_with('!'),
            values: owned(values.split(',').map(str::trim)),
        })
    };
    side.split('&').map(read).collect()
}

#[cfg(test)]
mod tests {
    use orana_api::MASK;
    use serde_json::{Value, json};

    use super::*;

    fn actions(clauses: &[PlacedClause]) -> Value {
        json!(Vec::from_iter(clauses.iter().map(|placed| &placed.clause.action)))
    }

    #[test]
    fn conditions_become_routes() {
        let text = "force: true\nconditions:\n- application = web & method != a,b => region=east\n- host=10.0.0.1 =>\n- a=b=c =>\n";
        let clauses = of_document("a.B::.condition-router", text);
        let found = actions(&clauses);
        assert_eq!(
            found[0]["when"][1],
            json!({"key": "method", "negated": true, "values": ["a", "b"]})
        );
        assert_eq!(found[0]["then"][0]["values"], json!(["east"]));
        assert_eq!(found[1]["then"], json!([]));
        assert_eq!(found[2]["type"], "other");
        assert_eq!(named_methods(&clauses[0].clause.action), ["a", "b"]);
        assert!(clauses[1].is_named_in("condition `…` (rule a.B::.condition-router line 4)"));
    }

    #[test]
    fn weights_are_joined_and_secrets_are_masked() {
        let text = "enabled: false\nconfigs:\n\
            - {side: provider, addresses: ['h:1'], parameters: {weight: 5}}\n\
            - {side: provider, addresses: ['h:2'], parameters: {weight: 5}}\n\
            - {side: consumer, applications: [web], parameters: {find.timeout: 800, token: abc}}\n";
        let clauses = of_document("a.B::.configurators", text);
        let found = actions(&clauses);
        assert_eq!(found[0]["set"]["limited_to"], json!(["web"]));
        assert_eq!(found[0]["set"]["settings"][0]["method"], "find");
        assert_eq!(found[0]["set"]["settings"][1]["value"], MASK);
        assert_eq!(found[1]["groups"], json!([{"weight": 5, "addresses": ["h:1", "h:2"]}]));
        assert!(clauses.iter().all(|placed| !placed.clause.enabled));
    }

    #[test]
    fn urls_become_clauses_unless_they_are_copies() {
        let urls = [
            "override://10.0.0.1:20880/a.B?category=configurators&dynamic=false&disabled=true",
            "route://0.0.0.0/a.B?category=routers&rule=method+%3D+find+%3D%3E+region+%3D+east",
            "override://0.0.0.0/a.B?category=configurators&compatible_config=true&timeout=1",
        ];
        let found = actions(&of_urls(&urls.map(|url| ServiceUrl::parse(url).unwrap())));
        assert_eq!(found[0]["set"]["providers"], json!(["10.0.0.1:20880"]));
        assert_eq!(
            found[0]["set"]["settings"],
            json!([{"method": null, "name": "disabled", "value": "true"}])
        );
        assert_eq!(found[1]["then"][0]["values"], json!(["east"]));
        assert_eq!(found[2], Value::Null);
    }
}
