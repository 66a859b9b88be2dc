//! Parses the flat fields of a request into one rule template with its values. Checks that depend on the registered
//! instances or the stored rules belong to the planner.

use std::ops::RangeInclusive;

use orana_api::changes::{ApplyRuleTemplate, CallTimeout, LoadBalancer, RuleTemplateKind as Kind};
use orana_api::{TextList, message};
use orana_transport::{ApiError, ApiResult};

/// A rule template with its values. An optional value is `None` if the request removes the setting.
pub(super) enum RuleTemplate<'a> {
    Weight { weight: Option<u32> },
    Share { percent: Option<u32> },
    Balance { balancer: Option<LoadBalancer> },
    Timeout { millis: Option<u32> },
    Retries { retries: Option<u32> },
    Disable,
    Access { allow: &'a [String], deny: &'a [String] },
    Tag { name: &'a str },
    Route { when: &'a str, then: Option<&'a str> },
}

impl<'a> RuleTemplate<'a> {
    /// Fails with the name of a field that is missing, out of range, or not part of the template.
    pub(super) fn parse(request: &'a ApplyRuleTemplate) -> ApiResult<RuleTemplate<'a>> {
        reject_unused_fields(request)?;
        Ok(match request.template {
            Kind::Weight => RuleTemplate::Weight {
                weight: number_to_set(request, "weight", request.weight, 0..=1_000_000)?,
            },
            Kind::Share => RuleTemplate::Share {
                percent: number_to_set(request, "percent", request.percent, 0..=100)?,
            },
            Kind::Balance => RuleTemplate::Balance {
                balancer: value_to_set(request, "balance", request.balance)?,
            },
            Kind::Timeout => RuleTemplate::Timeout {
                millis: number_to_set(request, "timeout", request.timeout.map(to_millis), 1..=3_600_000)?,
            },
            Kind::Retries => RuleTemplate::Retries {
                retries: number_to_set(request, "retries", request.retries, 0..=100)?,
            },
            Kind::Disable => RuleTemplate::Disable,
            Kind::Access => RuleTemplate::Access {
                allow: items(&request.allow),
                deny: items(&request.deny),
            },
            Kind::Tag => RuleTemplate::Tag {
                name: non_empty(&request.tag).ok_or_else(|| ApiError::missing("tag"))?,
            },
            Kind::Route => RuleTemplate::Route {
                when: request.when.as_deref().unwrap_or_default(),
                then: value_to_set(request, "then", non_empty(&request.then))?,
            },
        })
    }
}

/// Ignoring a field would change more than the operator asked for: a timeout with an `address` would apply to every
/// instance.
fn reject_unused_fields(request: &ApplyRuleTemplate) -> ApiResult<()> {
    let kind = request.template;
    let has_items = |list: &Option<TextList>| !items(list).is_empty();
    let has_text = |text: &Option<String>| non_empty(text).is_some();
    let fields = [
        ("address", has_items(&request.address), kind.selects_instances()),
        ("addresses", has_items(&request.addresses), kind.selects_instances()),
        ("where", has_text(&request.condition), kind.selects_instances()),
        ("method", has_text(&request.method), kind.accepts_method()),
        ("force", request.force.is_some(), kind.accepts_force()),
        ("weight", request.weight.is_some(), kind == Kind::Weight),
        ("percent", request.percent.is_some(), kind == Kind::Share),
        ("balance", request.balance.is_some(), kind == Kind::Balance),
        ("timeout", request.timeout.is_some(), kind == Kind::Timeout),
        ("retries", request.retries.is_some(), kind == Kind::Retries),
        ("allow", has_items(&request.allow), kind == Kind::Access),
        ("deny", has_items(&request.deny), kind == Kind::Access),
        ("tag", has_text(&request.tag), kind == Kind::Tag),
        ("when", has_text(&request.when), kind == Kind::Route),
        ("then", has_text(&request.then), kind == Kind::Route),
    ];
    for (field, is_set, is_used) in fields {
        if is_set && !is_used {
            let reason = message!(
                RuleTemplateUnusedField,
                "the template `{template}` does not use `{field}`; remove it, or choose another template",
                template = kind,
                field = field
            );
            return Err(ApiError::invalid(field, reason));
        }
    }
    Ok(())
}

/// Requires the value, unless the request removes the setting.
fn value_to_set<T>(request: &ApplyRuleTemplate, field: &str, value: Option<T>) -> ApiResult<Option<T>> {
    if request.remove {
        return Ok(None);
    }
    value.map(Some).ok_or_else(|| ApiError::missing(field))
}

fn number_to_set(
    request: &ApplyRuleTemplate,
    field: &str,
    number: Option<u32>,
    range: RangeInclusive<u32>,
) -> ApiResult<Option<u32>> {
    match value_to_set(request, field, number)? {
        Some(number) if !range.contains(&number) => Err(ApiError::invalid(
            field,
            message!(
                RuleTemplateRange,
                "expected a whole number from {min} to {max}",
                min = range.start(),
                max = range.end()
            ),
        )),
        number => Ok(number),
    }
}

fn to_millis(timeout: CallTimeout) -> u32 {
    match timeout {
        CallTimeout::Millis(millis) => millis,
        CallTimeout::Span(span) => u32::try_from(span.millis()).unwrap_or(u32::MAX),
    }
}

fn non_empty(text: &Option<String>) -> Option<&str> {
    text.as_deref().filter(|text| !text.is_empty())
}

pub(super) fn items(list: &Option<TextList>) -> &[String] {
    list.as_ref().map_or(&[], |list| &list.0)
}
