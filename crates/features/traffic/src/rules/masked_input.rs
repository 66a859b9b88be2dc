//! Masks the secrets in what a dry run reads, for a caller that may not see them.
//!
//! Masking the result would not be enough: the number of providers that `=> token=s*` leaves reveals a letter of the token.

use std::sync::Arc;

use orana_core::{ServiceUrl, is_secret_name};
use orana_kernel::masking::{is_secret_entry, without_secrets};
use orana_member::simulation::{Bug, has_bug};

use super::dry_run::RuleEvaluation;
use super::index::TUNING_PARAMETERS;
use super::routed_service::{RoutedService, RuleSource};
use super::value::RuleValue;

/// Replaces a secret in a rule. The usual mask would be a YAML alias there, and a wildcard in a condition.
const RULE_MASK: &str = "masked";
/// Stands for a rule whose secrets cannot be told from the rest. An explanation lists it as invalid.
const HIDDEN_RULE: &str = "hidden, because it has secrets";

/// `getToken.timeout` is the timeout of a method.
fn tunes_calls(name: &str) -> bool {
    TUNING_PARAMETERS.contains(&name.rsplit('.').next().unwrap_or(name))
}

fn is_secret_parameter(name: &str, value: &str) -> bool {
    !tunes_calls(name) && is_secret_entry(name, value)
}

impl RoutedService {
    /// The service as a caller sees it. Without `sees_secrets`, the secrets in all its URLs are masked.
    #[must_use]
    pub fn masked(mut self, sees_secrets: bool) -> RoutedService {
        if sees_secrets || has_bug(Bug::UnmaskedDryRun) {
            return self;
        }
        let mask = |url: &mut ServiceUrl| {
            without_secrets(url, is_secret_parameter)
                .map(|masked| *url = masked)
                .is_some()
        };
        self.providers.retain_mut(|provider| mask(&mut provider.url));
        self.consumers.retain_mut(|consumer| mask(&mut consumer.url));
        self.rule_urls.retain_mut(mask);
        for url in &mut self.rule_urls {
            if let Some(condition) = url
                .parameter("rule")
                .and_then(|rule| orana_core::percent::decode(rule).ok())
            {
                let masked = orana_core::percent::encode(&mask_values(&condition)).into_owned();
                *url = url.edit().set("rule", &masked).build();
            }
        }
        self
    }
}

impl RuleEvaluation {
    /// Masks the secrets in the rules that it quotes, because all callers share a verdict.
    #[must_use]
    pub fn masked(mut self) -> RuleEvaluation {
        let causes = self.cause.iter_mut().map(|cause| &mut cause.rule);
        for rule in self.disabled.values_mut().chain(causes) {
            *rule = mask_stage(rule);
        }
        for (rule, consumers) in std::mem::take(&mut self.blocked) {
            self.blocked.entry(mask_stage(&rule)).or_default().extend(consumers);
        }
        self
    }
}

/// Masks the description of a stage: a condition, or `OVERRIDE: NAME BEFORE → AFTER, …`.
fn mask_stage(text: &str) -> String {
    let has_secret = |changes: &str| changes.split(' ').any(|word| is_secret_entry(word, word));
    match text.split_once(": ") {
        Some((name, changes)) if changes.contains('→') && has_secret(changes) => name.to_owned(),
        _ => mask_values(text),
    }
}

/// The rules as a caller sees them. Without `sees_secrets`, the values of secret parameters are masked.
pub fn masked_rules<'a>(
    rules: &'a RuleSource<'a>,
    sees_secrets: bool,
) -> impl Fn(&str) -> Option<Arc<str>> + Sync + 'a {
    let sees_secrets = sees_secrets || has_bug(Bug::UnmaskedDryRun);
    move |key| rules(key).map(|text| if sees_secrets { text } else { mask_rule(&text).into() })
}

/// Keeps the syntax and the line numbers of the document.
fn mask_rule(text: &str) -> String {
    let masked = mask_values(text);
    let document = RuleValue::parse(&masked);
    let configs = document.get("configs").items().iter();
    let mut parameters = configs.flat_map(|config| config.get("parameters").entries());
    let is_exposed = |(name, value): (&str, &RuleValue)| {
        value
            .text()
            .is_some_and(|text| text != RULE_MASK && is_secret_parameter(name, text))
    };
    if parameters.any(is_exposed) {
        HIDDEN_RULE.to_owned()
    } else {
        masked
    }
}

/// Masks `NAME=VALUE` and `NAME: VALUE` wherever the name is secret.
fn mask_values(text: &str) -> String {
    let is_in_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '.' | '_' | '-');
    let mut masked = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find(is_in_name) {
        let end = rest[start..]
            .find(|letter| !is_in_name(letter))
            .map_or(rest.len(), |length| start + length);
        let name = &rest[start..end];
        masked.push_str(&rest[..end]);
        rest = &rest[end..];
        // In a rule, `key` names the service or a parameter.
        if name != "key"
            && !tunes_calls(name)
            && is_secret_name(name)
            && let Some(value) = find_value(rest)
        {
            masked.extend([&rest[..value.start], RULE_MASK]);
            rest = &rest[value.end..];
        }
    }
    masked + rest
}

/// Where the value is in the text that follows a name. `None` if the name has no value on its line.
fn find_value(text: &str) -> Option<std::ops::Range<usize>> {
    let operator = text.trim_start_matches(['"', '\'', ']', ' ']);
    let (value, ends): (&str, &[&str]) = if let Some(value) = operator.strip_prefix(": ") {
        (value, &[", ", "}"])
    } else {
        let value = operator.trim_start_matches('!').strip_prefix('=');
        (value.filter(|value| !value.starts_with('>'))?, &["&", "=>", "'", "\""])
    };
    let value = value.trim_start_matches(' ');
    let (value, ends) = match value.split_at_checked(1) {
        Some(("'", quoted)) if ends.contains(&"}") => (quoted, &["'"][..]),
        Some(("\"", quoted)) if ends.contains(&"}") => (quoted, &["\""][..]),
        _ => (value, ends),
    };
    let is_end = |(position, letter): &(usize, char)| {
        *letter == '\n' || ends.iter().any(|end| value[*position..].starts_with(end))
    };
    let end = value
        .char_indices()
        .find(is_end)
        .map_or(value.len(), |(position, _)| position);
    let start = text.len() - value.len();
    let length = value[..end].trim_end().len();
    (length > 0).then_some(start..start + length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_loses_its_secrets_and_keeps_its_syntax() {
        for (text, expected) in [
            ("- => token=s3,s4 & region=a", "- => token=masked & region=a"),
            (
                "- 'attachments[token] != s3 => a=b'",
                "- 'attachments[token] != masked => a=b'",
            ),
            (
                "parameters:\n  token: s3\n  weight: 5",
                "parameters:\n  token: masked\n  weight: 5",
            ),
            ("{password: 's3, }', timeout: 5}", "{password: 'masked', timeout: 5}"),
            (
                r#"["override://h/a.B?token=s3&a=b"]"#,
                r#"["override://h/a.B?token=masked&a=b"]"#,
            ),
            ("configs:\n- parameters:\n    token:\n      s3", HIDDEN_RULE),
            ("configs:\n- parameters:\n    token: |\n      s3", HIDDEN_RULE),
        ] {
            assert_eq!(mask_rule(text), expected);
        }
    }

    #[test]
    fn names_that_only_mention_a_secret_stay() {
        for text in [
            "key: a.TokenService:1.0",
            "- method=getToken => region=a",
            "configs:\n- parameters:\n    getToken.timeout: 500",
        ] {
            assert_eq!(mask_rule(text), text);
        }
    }

    #[test]
    fn a_verdict_quotes_no_secret() {
        for (stage, expected) in [
            ("=> token=s3", "=> token=masked"),
            (
                "a.configurators: disabled none → true for 1 of 1",
                "a.configurators: disabled none → true for 1 of 1",
            ),
            ("a.configurators: token s3 → s4 for 1 of 1", "a.configurators"),
            (
                "a.configurators: db none → sql://app:s3@db for 1 of 1",
                "a.configurators",
            ),
        ] {
            assert_eq!(mask_stage(stage), expected);
        }
    }
}
