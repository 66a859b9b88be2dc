//! `orana rule set`: writes a rule from a template.

use std::fmt::Display;

use clap::Args;
use orana_api::changes::{ApplyRuleTemplate, RuleTemplateKind};
use orana_api::{TextList, TimeSpan, parse_term};

use crate::args::grammar::{one_of, parse_address};
use crate::args::namespace_args::NamespaceArgs;
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::change_report::report;
use crate::terminal::confirmation::ConfirmationArgs;

const RULE_TEMPLATES: &[&str] = &[
    "timeout", "retries", "balance", "weight", "share", "disable", "access", "tag", "route",
];

#[derive(Args)]
#[command(after_help = "\
Examples:
  orana rule set timeout 2s --service org.example.Greeter --revert-after 30m
  orana rule set weight 0 --application shop --address 10.0.0.9
  orana rule set share 10 --application shop --where revision=1.5
  orana rule set route region=east --when application=web --service org.example.Greeter --dry-run

Rules apply only to Dubbo. To change the weight of any other instance, use `orana instance update`.")]
pub(super) struct RuleTemplateCommand {
    /// Rule template
    #[arg(value_name = "TEMPLATE", value_parser = one_of::<RuleTemplateKind>(RULE_TEMPLATES))]
    template: RuleTemplateKind,
    /// Value for the template: a duration, retry count, load balancer, weight, percentage, host list, tag or provider
    /// condition
    value: Option<String>,
    #[command(flatten)]
    fields: RuleTemplateFields,
    #[command(flatten)]
    confirmation: ConfirmationArgs,
}

#[derive(Args)]
struct RuleTemplateFields {
    /// Service ID or interface; can be repeated
    #[arg(long, required_unless_present = "application")]
    service: Vec<String>,
    /// Apply to all services of this application
    #[arg(long, conflicts_with = "service")]
    application: Option<String>,
    /// Apply to the instances at this host or address
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',', value_parser = parse_address)]
    address: Vec<String>,
    /// Apply to the instances with this parameter
    #[arg(long = "where", value_name = "NAME=VALUE")]
    condition: Option<String>,
    /// Apply to this method only
    #[arg(long)]
    method: Option<String>,
    /// Condition that selects the consumers of a route
    #[arg(long, value_name = "CONDITION")]
    when: Option<String>,
    /// Hosts that an access rule denies
    #[arg(long, value_name = "HOST,…")]
    deny: Option<String>,
    /// Let calls fail if no provider matches the route or tag
    #[arg(long)]
    force: bool,
    /// Remove the setting
    #[arg(long)]
    remove: bool,
    /// Preview the effect on live instances without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Undo the change automatically after this time, such as 30m
    #[arg(long, value_name = "TIME")]
    revert_after: Option<TimeSpan>,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
}

impl RuleTemplateCommand {
    pub(super) fn run(self, client: &OperatorArgs, namespace: &NamespaceArgs) -> Result<(), CommandError> {
        let namespace = namespace.of_subject(client, self.fields.service.first().map(String::as_str))?;
        let mut request = self.fields.into_request(self.template);
        request.namespace = Some(namespace);
        if let Some(value) = &self.value {
            set_value(&mut request, value)?;
        }
        if !request.dry_run {
            let dry_run = ApplyRuleTemplate {
                dry_run: true,
                ..request.clone()
            };
            self.confirmation.ask_if_risky(|| client.send(&dry_run))?;
        }
        report(client, &client.send(&request)?, "published")
    }
}

impl RuleTemplateFields {
    fn into_request(self, template: RuleTemplateKind) -> ApplyRuleTemplate {
        let list = |items: Vec<String>| (!items.is_empty()).then_some(TextList(items));
        ApplyRuleTemplate {
            service: list(self.service),
            application: self.application,
            address: list(self.address),
            condition: self.condition,
            method: self.method,
            when: self.when,
            deny: self.deny.as_deref().map(TextList::split),
            force: self.force.then_some(true),
            remove: self.remove,
            dry_run: self.dry_run,
            revert_after: self.revert_after,
            reason: self.reason,
            ..ApplyRuleTemplate::new(template)
        }
    }
}

/// Puts the value of the command line into the field that the rule template reads.
fn set_value(request: &mut ApplyRuleTemplate, value: &str) -> Result<(), CommandError> {
    let template = request.template;
    let invalid =
        |reason: &dyn Display| CommandError::new(FailureKind::Usage, format!("invalid {template} `{value}`: {reason}"));
    let number = || value.parse().map_err(|_| invalid(&"expected a whole number"));
    match template {
        RuleTemplateKind::Timeout => request.timeout = Some(value.parse().map_err(|error| invalid(&error))?),
        RuleTemplateKind::Retries => request.retries = Some(number()?),
        RuleTemplateKind::Balance => request.balance = Some(parse_term(value).map_err(|error| invalid(&error))?),
        RuleTemplateKind::Weight => request.weight = Some(number()?),
        RuleTemplateKind::Share => request.percent = Some(number()?),
        RuleTemplateKind::Disable => request.addresses = Some(TextList::split(value)),
        RuleTemplateKind::Access => request.allow = Some(TextList::split(value)),
        RuleTemplateKind::Tag => request.tag = Some(value.to_owned()),
        RuleTemplateKind::Route => request.then = Some(value.to_owned()),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_goes_into_the_field_of_its_rule_template() {
        for (template, value, expected) in [
            ("timeout", "2000", r#""timeout":2000"#),
            ("timeout", "2s", r#""timeout":"2s""#),
            ("retries", "0", r#""retries":0"#),
            ("balance", "roundrobin", r#""balance":"roundrobin""#),
            ("weight", "50", r#""weight":50"#),
            ("share", "10", r#""percent":10"#),
            ("disable", "a:1,b", r#""addresses":["a:1","b"]"#),
            ("access", "10.0.1.*", r#""allow":["10.0.1.*"]"#),
            ("tag", "gray", r#""tag":"gray""#),
            ("route", "region=east", r#""then":"region=east""#),
            ("share", "ten", "invalid share `ten`: expected a whole number"),
        ] {
            let mut request = ApplyRuleTemplate::new(parse_term(template).unwrap());
            let outcome = match set_value(&mut request, value) {
                Ok(()) => serde_json::to_string(&request).unwrap(),
                Err(error) => error.message().to_owned(),
            };
            assert!(outcome.contains(expected), "{outcome}");
        }
    }
}
