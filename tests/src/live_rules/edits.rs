//! Changes of rules by an operator, with the providers that may be called afterwards. Knows no time.

use std::collections::BTreeSet;

use orana_core::percent;

use crate::interop::dubbo::SERVICE;

/// The application of the providers.
pub const PROVIDER: &str = "stock";
/// The application of the consumer.
pub const CONSUMER: &str = "shop";
/// The regions of the four providers, in order.
pub const REGIONS: [&str; 4] = ["east", "west", "north", "south"];

/// Providers by port. Empty if a rule forbids calls.
pub type ProviderPorts = BTreeSet<u16>;

/// The providers that may be called.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AllowedProviders {
    /// By calls without a tag.
    pub plain: ProviderPorts,
    /// By calls with the tag `gray`.
    pub canary: ProviderPorts,
}

/// The location of a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuleNode {
    /// A document with this key in the config center.
    Document(String),
    /// A URL in the category `routers` or `configurators` of the service.
    Url(&'static str, String),
}

/// The change of the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeEdit {
    /// Writes the content. A missing node is created.
    Write(Vec<u8>),
    /// Deletes the node.
    Delete,
}

/// One change of one rule.
#[derive(Debug, Clone)]
pub struct RuleEdit {
    /// A description.
    pub what: &'static str,
    /// The location.
    pub location: RuleNode,
    /// The change.
    pub action: NodeEdit,
    /// The providers that may be called afterwards.
    pub allowed: AllowedProviders,
}

impl RuleNode {
    /// The path of the node.
    pub fn path(&self) -> String {
        match self {
            RuleNode::Document(key) => format!("/dubbo/config/dubbo/{key}"),
            RuleNode::Url(category, url) => format!("/dubbo/{SERVICE}/{category}/{}", percent::encode(url)),
        }
    }
}

/// A sequence of changes that starts and ends without rules. `ports` are the providers in the order of
/// their regions.
pub fn edit_cycle(ports: [u16; 4]) -> Vec<RuleEdit> {
    let [east, west, north, south] = ports;
    let of = |ports: &[u16]| ports.iter().copied().collect::<ProviderPorts>();
    let both = |ports: &[u16]| AllowedProviders {
        plain: of(ports),
        canary: of(ports),
    };
    let all = || both(&ports);
    let service = || RuleNode::Document(format!("{SERVICE}::.condition-router"));
    let consumer = || RuleNode::Document(format!("{CONSUMER}.condition-router"));
    let tags = || RuleNode::Document(format!("{PROVIDER}.tag-router"));
    let configurators = || RuleNode::Document(format!("{SERVICE}::.configurators"));
    let route = || {
        let rule = percent::encode("=> region=west").into_owned();
        let rest = format!("category=routers&router=condition&dynamic=false&enabled=true&priority=1&rule={rule}");
        RuleNode::Url("routers", format!("route://0.0.0.0/{SERVICE}?{rest}"))
    };
    let weightless = |port: u16| {
        let rest = "category=configurators&dynamic=false&enabled=true&weight=0";
        RuleNode::Url("configurators", format!("override://127.0.0.1:{port}/{SERVICE}?{rest}"))
    };
    let mut changes = Vec::new();
    let mut then = |what, location, act, then| {
        changes.push(RuleEdit {
            what,
            location,
            action: act,
            allowed: then,
        });
    };
    let write = |text: &str| NodeEdit::Write(text.as_bytes().to_vec());
    let condition = |text: &str| write(&format!("configVersion: v3.0\nconditions: [ '{text}' ]\n"));
    let canary = |ports: &[u16]| {
        let addresses: Vec<String> = ports.iter().map(|port| format!("'127.0.0.1:{port}'")).collect();
        write(&format!(
            "tags: [ {{ name: gray, addresses: [ {} ] }} ]\n",
            addresses.join(", ")
        ))
    };
    let config = |ports: &[u16], parameters: &str| {
        let addresses: Vec<String> = ports.iter().map(|port| format!("'127.0.0.1:{port}'")).collect();
        write(&format!(
            "configVersion: v2.7\nscope: service\nkey: {SERVICE}\nenabled: true\nconfigs:\n  - side: consumer\n    \
             providerAddresses: [ {} ]\n    parameters: {{ {parameters} }}\n",
            addresses.join(", ")
        ))
    };

    then(
        "a condition is added",
        service(),
        condition("=> region=east"),
        both(&[east]),
    );
    then(
        "a condition changes",
        service(),
        condition("=> region=west"),
        both(&[west]),
    );
    then(
        "a condition becomes invalid",
        service(),
        condition("a == b"),
        both(&[west]),
    );
    then(
        "a condition is not text",
        service(),
        NodeEdit::Write(vec![0xff, 0, 0xc0, 0x80]),
        both(&[west]),
    );
    let no_region = write("force: true\nconditions: [ '=> region=nowhere' ]\n");
    then("a condition forbids all calls", service(), no_region, both(&[]));
    then("a condition is deleted", service(), NodeEdit::Delete, all());

    let tag_on_three = AllowedProviders {
        plain: of(&[south]),
        canary: of(&[east, west, north]),
    };
    then("a tag is added", tags(), canary(&[east, west, north]), tag_on_three);
    let tag_on_one = AllowedProviders {
        plain: of(&[east, west, north]),
        canary: of(&[south]),
    };
    then("a tag changes", tags(), canary(&[south]), tag_on_one.clone());
    then(
        "a tag becomes invalid",
        tags(),
        write("tags: [ { name: [ gray"),
        tag_on_one,
    );
    then("a tag is deleted", tags(), NodeEdit::Delete, all());

    then(
        "a condition of the consumer is added",
        consumer(),
        condition("=> region=north"),
        both(&[north]),
    );
    let condition_for_two = condition("=> region=south,east");
    then(
        "a condition of the consumer changes",
        consumer(),
        condition_for_two,
        both(&[south, east]),
    );
    then(
        "a condition of the consumer is deleted",
        consumer(),
        NodeEdit::Delete,
        all(),
    );

    let weights = config(&[west, north, south], "weight: 0");
    then("a configurator is added", configurators(), weights, both(&[east]));
    let weights = config(&[east, west, north], "weight: 0");
    then("a configurator changes", configurators(), weights, both(&[south]));
    then(
        "a configurator becomes invalid",
        configurators(),
        write("configs: 7\n"),
        both(&[south]),
    );
    let timeout = config(&ports, "timeout: 4000");
    then(
        "a configurator changes another parameter",
        configurators(),
        timeout,
        all(),
    );
    then("a configurator is deleted", configurators(), NodeEdit::Delete, all());

    then(
        "a route URL is added",
        route(),
        NodeEdit::Write(Vec::new()),
        both(&[west]),
    );
    then("a route URL is deleted", route(), NodeEdit::Delete, all());

    let others = [west, north, south];
    then(
        "an override URL is added",
        weightless(east),
        NodeEdit::Write(Vec::new()),
        both(&others),
    );
    then(
        "another override URL is added",
        weightless(west),
        NodeEdit::Write(Vec::new()),
        both(&[north, south]),
    );
    then(
        "an override URL is deleted",
        weightless(east),
        NodeEdit::Delete,
        both(&[east, north, south]),
    );
    then(
        "the other override URL is deleted",
        weightless(west),
        NodeEdit::Delete,
        all(),
    );
    changes
}
