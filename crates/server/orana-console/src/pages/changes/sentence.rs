//! Says what an entry of the audit log means. Each action has the message `changes-did-ACTION`.

use orana_api::MASK;
use orana_api::Message;
use orana_api::changes::{AuditEntry, AuditResult};
use orana_api::configs::ConfigName;
use orana_api::service_id::ServiceIdParts;
use orana_api::site_drains::WHOLE_SITE;

use super::change_link;
use crate::html::Html;
use crate::link::Link;
use crate::pages::rules;
use crate::request::PageRequest;
use crate::ui;
use crate::words::Sentence;

/// In a summary, the side that has no line.
const NO_LINES: &str = "(none)";

/// The meaning of a summary of the API, which has the form `OLD -> NEW`.
#[derive(Debug, PartialEq)]
enum ChangedValues<'a> {
    Added(&'a str),
    Removed(&'a str),
    Secret { name: &'a str },
    Value { name: &'a str, old: &'a str, new: &'a str },
    Lines { old: &'a str, new: &'a str },
}

fn name_and_value(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.trim_end_matches(',').split_once([':', '='])?;
    let has_other_lines = value.contains(", ") && value.contains([':', '=']);
    (!has_other_lines).then_some((name.trim_matches([' ', '"']), value.trim()))
}

fn compare<'a>(old: &'a str, new: &'a str) -> ChangedValues<'a> {
    match (name_and_value(old), name_and_value(new)) {
        _ if old == NO_LINES => ChangedValues::Added(new),
        _ if new == NO_LINES => ChangedValues::Removed(old),
        (Some((name, MASK)), Some((other, MASK))) if name == other => ChangedValues::Secret { name },
        (Some((name, old)), Some((other, new))) if name == other && old != new => {
            ChangedValues::Value { name, old, new }
        }
        _ => ChangedValues::Lines { old, new },
    }
}

/// One item for each value, if both sides name the same ones. Empty if the text is no summary.
fn read_summary(summary: &str) -> Vec<ChangedValues<'_>> {
    let Some((old, new)) = summary.split_once(" -> ") else {
        return Vec::new();
    };
    let pairs = old.split(", ").zip(new.split(", "));
    let values: Vec<_> = pairs.map(|(old, new)| compare(old, new)).collect();
    let is_named =
        |value: &ChangedValues<'_>| matches!(value, ChangedValues::Secret { .. } | ChangedValues::Value { .. });
    if old.matches(", ").count() == new.matches(", ").count() && values.iter().all(is_named) {
        return values;
    }
    vec![compare(old, new)]
}

impl ChangedValues<'_> {
    fn say(&self, request: &PageRequest) -> Sentence {
        match self {
            ChangedValues::Added(new) => request.say("changes-added").with("new", new),
            ChangedValues::Removed(old) => request.say("changes-removed").with("old", old),
            ChangedValues::Secret { name } => request.say("changes-secret").with("name", name),
            ChangedValues::Value { name, old, new } => {
                let sentence = request.say("changes-value").with("name", name);
                sentence.with("old", old).with("new", new)
            }
            ChangedValues::Lines { old, new } => request.say("changes-lines").with("old", old).with("new", new),
        }
    }
}

/// The changed values of a version or of a change, without tags but `<code>`.
pub(in crate::pages) fn summary(request: &PageRequest, summary: &str) -> Html {
    let values = read_summary(summary);
    if values.is_empty() {
        return request.message(&Message::from(summary));
    }
    Html::join(values.iter().map(|value| value.say(request)), " · ")
}

/// The account, or else the address of the client, or else the server itself.
pub(in crate::pages) fn author(user: &Option<String>, client: &Option<String>) -> String {
    let known = user.as_deref().or(client.as_deref());
    known.unwrap_or("Orana").to_owned()
}

fn config_link(name: &ConfigName) -> Html {
    ui::link(Link::config(name), &name.data_id)
}

/// The id of a service can end with its group and its namespace, and the row shows the latter anyway.
fn service_link(id: &str) -> Html {
    ui::link(Link::service(id), service_name(id))
}

fn service_name(id: &str) -> &str {
    ServiceIdParts::of(id).name.trim_end_matches(':')
}

/// The configurations of a change, or its subject if it has written none.
fn written_texts(request: &PageRequest, entry: &AuditEntry) -> Html {
    match &entry.configs[..] {
        [] => Html::text(&entry.subject),
        [only] => config_link(only),
        several => {
            let sentence = request.say("changes-configs").count(several.len());
            sentence.with("link", change_link(request, entry)).html()
        }
    }
}

/// Sets `$subject`, and the other arguments that the subject of this action has.
fn with_subject(request: &PageRequest, entry: &AuditEntry, sentence: Sentence) -> Sentence {
    let subject = entry.subject.as_str();
    let plain = Html::text(subject);
    let shown = match entry.action.as_str() {
        "canary release" | "end canary release" => match subject.splitn(3, '/').collect::<Vec<_>>()[..] {
            [namespace, group, key] => config_link(&ConfigName {
                namespace: namespace.to_owned(),
                group: group.to_owned(),
                data_id: key.to_owned(),
            }),
            _ => plain,
        },
        "drain" | "end drain" if subject == WHOLE_SITE => {
            let link = Link::new("/addresses").segment(subject);
            request.say("drains-whole-site-link").with("link", link).html()
        }
        "drain" | "end drain" => ui::link(
            Link::new("/addresses").segment(drained_address(entry)),
            drained_address(entry),
        ),
        "change service" | "create service" => service_link(subject),
        action if action.starts_with("site policy") => Html::join(subject.split(", ").map(service_link), ", "),
        "weight" | "share" | "balance" | "timeout" | "retries" | "disable" | "access" | "tag" | "route" => {
            let names = subject.split(", ").map(service_name);
            ui::link(change_link(request, entry), names.collect::<Vec<_>>().join(", "))
        }
        "call" => {
            let mut words = subject.split(' ');
            let service = service_link(words.next().unwrap_or_default());
            let sentence = sentence.with("method", words.next().unwrap_or_default());
            let sentence = sentence.with("address", words.next_back().unwrap_or_default());
            return sentence.markup("subject", service);
        }
        action if action.ends_with("instance") => match subject.split_once(" of ") {
            Some((address, service)) => {
                let instance = ui::link(Link::new("/instances").segment(service).segment(address), address);
                let named = request.say("changes-instance").markup("address", instance);
                named.markup("service", service_link(service)).html()
            }
            None => plain,
        },
        _ => written_texts(request, entry),
    };
    sentence.markup("subject", shown)
}

/// A drain of one namespace names it after the address.
fn drained_address(entry: &AuditEntry) -> &str {
    entry.subject.split([' ', '@']).next().unwrap_or_default()
}

/// Who has done what, with links.
pub(super) fn sentence(request: &PageRequest, entry: &AuditEntry) -> Html {
    let is_creation = entry.created && entry.action == "write";
    let action = if is_creation { "create config" } else { &entry.action };
    let id = format!("changes-did-{}", action.replace(' ', "-"));
    let verbatim = |sentence: Sentence| sentence.with("action", &entry.action).with("subject", &entry.subject);
    let sentence = match entry.result {
        AuditResult::Rejected if entry.action == "log in" => verbatim(request.say("changes-rejected-login")),
        AuditResult::Rejected => verbatim(request.say("changes-rejected")),
        AuditResult::Done if request.language.knows(&id) => with_subject(request, entry, request.say(&id)),
        // A newer member of the cluster may have written it.
        AuditResult::Done => verbatim(request.say("changes-did-other")),
    };
    let sentence = sentence.with("user", author(&entry.user, &entry.client)).html();
    if let Some(clauses) = &entry.clauses {
        let both = request.say("changes-with-values").markup("sentence", sentence);
        return both.markup("values", rules::change_sentence(request, clauses)).html();
    }
    match &entry.change {
        Some(values) if entry.configs.len() == 1 && !entry.created && !matches!(action, "delete" | "restore") => {
            let both = request.say("changes-with-values").markup("sentence", sentence);
            both.markup("values", summary(request, values)).html()
        }
        _ => sentence,
    }
}

/// The reason of a rejection is a text of the server.
pub(super) fn reason(request: &PageRequest, entry: &AuditEntry) -> Html {
    match (&entry.reason, entry.result) {
        (Some(reason), AuditResult::Rejected) => request.message(&Message::from(reason.as_str())),
        (Some(reason), AuditResult::Done) => Html::text(reason),
        (None, _) => Html::default(),
    }
}

/// The review that reverses an entry and leads back to this page; `None` if there is none for this user.
pub(super) fn undo_link(request: &PageRequest, entry: &AuditEntry) -> Option<Link> {
    let may_write = request.is_operator() && entry.namespaces.iter().all(|id| request.may_operate_in(id));
    if !may_write || entry.result == AuditResult::Rejected {
        return None;
    }
    let review = if entry.action == "drain" {
        let namespace = entry.namespaces.first().unwrap_or(&request.namespace);
        let review = Link::new("/addresses/undrain").in_namespace(namespace);
        review.with("address", drained_address(entry))
    } else if entry.configs.is_empty() {
        return None;
    } else {
        change_link(request, entry).segment("undo")
    };
    Some(review.with("next", request.here()))
}

#[cfg(test)]
mod tests {
    use super::ChangedValues::{Added, Lines, Removed, Secret, Value};
    use super::*;

    #[test]
    fn a_summary_names_the_values_that_have_changed() {
        let value = |name, old, new| Value { name, old, new };
        let lines = |old, new| Lines { old, new };
        for (text, expected) in [
            ("hold: 10m -> hold: 15m", value("hold", "10m", "15m")),
            ("\"max\": 1, -> \"max\": 2,", value("max", "1", "2")),
            ("a: [x, y] -> a: [x]", value("a", "[x, y]", "[x]")),
            ("password:****** -> password:******", Secret { name: "password" }),
            ("(none) -> a=1", Added("a=1")),
            ("a=1 -> (none)", Removed("a=1")),
            ("a: 1, b: 1 -> a: 2, c: 2", lines("a: 1, b: 1", "a: 2, c: 2")),
        ] {
            assert_eq!(read_summary(text), [expected], "{text}");
        }
        let both = [value("a", "1", "2"), value("b", "1", "3")];
        assert_eq!(read_summary("a: 1, b: 1 -> a: 2, b: 3"), both);
    }
}
