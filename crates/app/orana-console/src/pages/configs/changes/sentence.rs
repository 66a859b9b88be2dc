//! Turns an audit log entry into a localized sentence with links, and offers its undo.

use std::collections::BTreeSet;

use orana_api::Message;
use orana_api::changes::{AuditEntry, AuditResult, ValueChange};
use orana_api::configs::ConfigName;
use orana_api::site_drains::WHOLE_SITE;
use orana_core::audit::{
    AuditEvent, AuditedInstance, AuditedService, DrainId, RoutingChange, RoutingChangeKind, RuleTemplateKind,
    UndoAction,
};

use super::change_link;
use crate::html::Html;
use crate::link::Link;
use crate::pages::traffic::rules;
use crate::request::PageRequest;
use crate::ui;
use crate::words::Sentence;

fn value_sentence(request: &PageRequest, value: &ValueChange) -> Sentence {
    match value {
        ValueChange::Added { new } => request.say("changes-added").with("new", new),
        ValueChange::Removed { old } => request.say("changes-removed").with("old", old),
        ValueChange::Secret { name } => request.say("changes-secret").with("name", name),
        ValueChange::Value { name, old, new } => {
            let sentence = request.say("changes-value").with("name", name);
            sentence.with("old", old).with("new", new)
        }
        ValueChange::Lines { old, new } => request.say("changes-lines").with("old", old).with("new", new),
    }
}

/// The changed values of a version or of a change, without tags but `<code>`. If there are no values, shows the
/// server's `text`, which then explains why they could not be read.
pub(crate) fn summary(request: &PageRequest, values: &[ValueChange], text: &str) -> Html {
    if values.is_empty() {
        return request.message(&Message::from(text));
    }
    Html::join(values.iter().map(|value| value_sentence(request, value)), " · ")
}

/// The account, or else the address of the client, or else the server itself.
pub(crate) fn author(user: &Option<String>, client: &Option<String>) -> String {
    let known = user.as_deref().or(client.as_deref());
    known.unwrap_or("Orana").to_owned()
}

fn config_link(name: &ConfigName) -> Html {
    ui::link(Link::config(name), &name.data_id)
}

fn service_link(service: &AuditedService) -> Html {
    ui::link(Link::service(&service.id), service_name(service))
}

/// Omits the empty version and group of a Dubbo interface.
fn service_name(service: &AuditedService) -> &str {
    service.name.trim_end_matches(':')
}

fn instance_link(request: &PageRequest, instance: &AuditedInstance) -> Html {
    let AuditedInstance { service, address } = instance;
    let page = Link::new("/instances").segment(&service.id).segment(address);
    let sentence = request
        .say("changes-instance")
        .markup("address", ui::link(page, address));
    sentence.markup("service", service_link(service)).html()
}

fn drain_link(request: &PageRequest, drain: &DrainId) -> Html {
    let page = Link::new("/addresses").segment(&drain.address);
    if drain.address == WHOLE_SITE {
        request.say("drains-whole-site-link").with("link", page).html()
    } else {
        ui::link(page, &drain.address)
    }
}

/// The configurations of a change, or its subject if it has written none.
fn written_texts(request: &PageRequest, entry: &AuditEntry) -> Html {
    match &entry.configs[..] {
        [] => Html::text(&entry.subject),
        [only] => config_link(only),
        _ => {
            let sentence = request.say("changes-configs").count(entry.config_count);
            sentence.with("link", change_link(request, entry)).html()
        }
    }
}

fn template_sentence(request: &PageRequest, template: RuleTemplateKind) -> Sentence {
    match template {
        RuleTemplateKind::Weight => request.say("changes-did-weight"),
        RuleTemplateKind::Share => request.say("changes-did-share"),
        RuleTemplateKind::Balance => request.say("changes-did-balance"),
        RuleTemplateKind::Timeout => request.say("changes-did-timeout"),
        RuleTemplateKind::Retries => request.say("changes-did-retries"),
        RuleTemplateKind::Disable => request.say("changes-did-disable"),
        RuleTemplateKind::Access => request.say("changes-did-access"),
        RuleTemplateKind::Tag => request.say("changes-did-tag"),
        RuleTemplateKind::Route => request.say("changes-did-route"),
    }
}

/// The sentence for rule URLs and mappings, with its subject.
fn routing_sentence(request: &PageRequest, changes: &[RoutingChange], count: u64) -> (Sentence, Html) {
    let [only] = changes else {
        let interfaces = BTreeSet::from_iter(changes.iter().map(|change| change.interface.as_str()));
        let sentence = request.say("changes-did-change-routing").with("changes", count);
        return (sentence, Html::text(Vec::from_iter(interfaces).join(", ")));
    };
    let sentence = match only.kind {
        RoutingChangeKind::RuleAdded => request.say("changes-did-add-rule-url"),
        RoutingChangeKind::RuleRemoved => request.say("changes-did-remove-rule-url"),
        RoutingChangeKind::MappingAdded => request.say("changes-did-add-mapping"),
        RoutingChangeKind::MappingRemoved => request.say("changes-did-remove-mapping"),
    };
    (sentence.with("value", &only.value), Html::text(&only.interface))
}

/// Chooses the sentence for an event and sets every argument except `$user`. The message IDs are literals so that the
/// locale tests find a missing translation.
fn event_sentence(request: &PageRequest, entry: &AuditEntry, event: &AuditEvent) -> Sentence {
    let written = || written_texts(request, entry);
    let plain = || Html::text(&entry.subject);
    let (sentence, subject) = match event {
        AuditEvent::ConfigPublished(_) | AuditEvent::ConfigNodeWritten { .. } if entry.created => {
            (request.say("changes-did-create-config"), written())
        }
        AuditEvent::ConfigPublished(_) => (request.say("changes-did-write"), written()),
        AuditEvent::ConfigsDeleted(_) => (request.say("changes-did-delete"), written()),
        AuditEvent::ConfigRolledBack(_) => (request.say("changes-did-roll-back"), written()),
        AuditEvent::ConfigRestored(_) => (request.say("changes-did-restore"), written()),
        AuditEvent::ConfigNodeWritten { .. } => (request.say("changes-did-write"), written()),
        AuditEvent::ConfigNodeDeleted { .. } => (request.say("changes-did-delete"), written()),
        AuditEvent::ConfigsImported { .. } => (request.say("changes-did-import"), written()),
        AuditEvent::ConfigsCloned { .. } => (request.say("changes-did-clone"), written()),
        AuditEvent::ConfigsExported { .. } => (request.say("changes-did-export"), plain()),
        AuditEvent::RolloutChanged { config, step } => {
            (request.label("changes-did", step.action()), config_link(config))
        }
        AuditEvent::RolloutCompleted(config) => (request.say("changes-did-complete-rollout"), config_link(config)),
        AuditEvent::RolloutPolicyChanged { .. }
        | AuditEvent::GateChanged { .. }
        | AuditEvent::ProbePolicyChanged { .. } => (request.label("changes-did", event.action()), plain()),
        AuditEvent::RuleTemplateApplied {
            template,
            application,
            services,
        } => {
            let names: Vec<&str> = services.iter().map(service_name).collect();
            let scope = application.clone().unwrap_or_else(|| names.join(", "));
            (
                template_sentence(request, *template),
                ui::link(change_link(request, entry), scope),
            )
        }
        AuditEvent::RuleEnabled(_) => (request.say("changes-did-enable-rule"), written()),
        AuditEvent::RuleDisabled(_) => (request.say("changes-did-disable-rule"), written()),
        AuditEvent::ChangeUndone(_) => (request.say("changes-did-undo"), written()),
        AuditEvent::ChangeReverted(_) => (request.say("changes-did-revert"), written()),
        AuditEvent::RevertFailed { .. } => (request.say("changes-revert-failed"), plain()),
        AuditEvent::DrainStarted(drain) => (request.say("changes-did-drain"), drain_link(request, drain)),
        AuditEvent::DrainEnded(drain) => (request.say("changes-did-end-drain"), drain_link(request, drain)),
        AuditEvent::InstanceAdded(instance) => (
            request.say("changes-did-add-instance"),
            instance_link(request, instance),
        ),
        AuditEvent::InstanceRemoved(instance) => (
            request.say("changes-did-remove-instance"),
            instance_link(request, instance),
        ),
        AuditEvent::InstanceEnabled(instance) => (
            request.say("changes-did-enable-instance"),
            instance_link(request, instance),
        ),
        AuditEvent::InstanceDisabled(instance) => (
            request.say("changes-did-disable-instance"),
            instance_link(request, instance),
        ),
        AuditEvent::InstanceUpdated(instance) => (
            request.say("changes-did-change-instance"),
            instance_link(request, instance),
        ),
        AuditEvent::MethodCalled { instance, method } => {
            let sentence = request.say("changes-did-call").with("method", method);
            (
                sentence.with("address", &instance.address),
                service_link(&instance.service),
            )
        }
        AuditEvent::ServiceUpdated(service) => (request.say("changes-did-change-service"), service_link(service)),
        AuditEvent::ServiceRemoved(_) => (request.say("changes-did-remove-service"), plain()),
        AuditEvent::ServiceRetired(_) => (request.say("changes-did-retire-service"), plain()),
        AuditEvent::ProblemMuted(problem) => (request.say("changes-did-mute"), Html::text(&problem.subject)),
        AuditEvent::ProblemUnmuted(problem) => (request.say("changes-did-unmute"), Html::text(&problem.subject)),
        AuditEvent::WebhookAdded { .. } => (request.say("changes-did-add-webhook"), plain()),
        AuditEvent::WebhookRemoved { .. } => (request.say("changes-did-remove-webhook"), plain()),
        AuditEvent::SuspectsReleased { service, .. } => match service {
            Some(service) => (request.say("changes-did-release-suspects"), service_link(service)),
            None => (request.say("changes-did-release-all-suspects"), Html::default()),
        },
        AuditEvent::NamespaceCreated { .. } => (request.say("changes-did-create-namespace"), plain()),
        AuditEvent::NamespaceUpdated { .. } => (request.say("changes-did-change-namespace"), plain()),
        AuditEvent::NamespaceDeleted { .. } => (request.say("changes-did-delete-namespace"), plain()),
        AuditEvent::MigrationStep { .. } => (request.say("migration-did-step"), plain()),
        AuditEvent::SiteAdded { .. } => (request.say("changes-did-add-site"), plain()),
        AuditEvent::SiteUpdated { .. } => (request.say("changes-did-change-site"), plain()),
        AuditEvent::SiteRemoved { .. } => (request.say("changes-did-remove-site"), plain()),
        AuditEvent::FollowerForgotten { .. } => (request.say("changes-did-forget-follower"), plain()),
        AuditEvent::SitePolicySet { policy, services } => (
            request.say("changes-did-site-policy").with("policy", policy),
            Html::join(services.iter().map(service_link), ", "),
        ),
        AuditEvent::MetadataCopied { .. } => (request.say("changes-did-copy-metadata"), written()),
        AuditEvent::LoggedIn { .. } => (request.say("changes-did-log-in"), plain()),
        AuditEvent::LoginFailed { .. } => (request.say("changes-rejected-login"), plain()),
        AuditEvent::PasswordChanged(_) => (request.say("changes-did-change-password"), plain()),
        AuditEvent::SetupCompleted(_) => (request.say("changes-did-set-up"), plain()),
        AuditEvent::UserAdded(_) => (request.say("changes-did-add-user"), plain()),
        AuditEvent::UserUpdated(_) => (request.say("changes-did-change-user"), plain()),
        AuditEvent::UserRemoved(_) => (request.say("changes-did-remove-user"), plain()),
        AuditEvent::ServiceAccountAdded(_) => (request.say("changes-did-add-service-account"), plain()),
        AuditEvent::ServiceAccountUpdated(_) => (request.say("changes-did-change-service-account"), plain()),
        AuditEvent::ServiceAccountRemoved(_) => (request.say("changes-did-remove-service-account"), plain()),
        AuditEvent::GroupAdded(_) => (request.say("changes-did-add-group"), plain()),
        AuditEvent::GroupUpdated(_) => (request.say("changes-did-change-group"), plain()),
        AuditEvent::GroupRemoved(_) => (request.say("changes-did-remove-group"), plain()),
        AuditEvent::TokenAdded(_) => (request.say("changes-did-add-token"), plain()),
        AuditEvent::TokenRemoved(_) => (request.say("changes-did-remove-token"), plain()),
        AuditEvent::RoutingChanged { changes, count } => routing_sentence(request, changes, *count),
        AuditEvent::AclSet { .. } => (request.say("changes-did-set-acl"), plain()),
        AuditEvent::BackupStarted { .. } => (request.say("changes-did-back-up"), plain()),
        AuditEvent::StatsImported { .. } => (request.say("changes-did-import-stats"), plain()),
        AuditEvent::RequestDenied { .. } | AuditEvent::DrainDenied(_) => {
            (request.say("changes-rejected").with("action", &entry.action), plain())
        }
    };
    sentence.markup("subject", subject)
}

/// Whether the entry edits one existing configuration, which makes its changed values worth showing.
fn is_single_edit(entry: &AuditEntry) -> bool {
    let affects_every_line = matches!(
        entry.event,
        Some(AuditEvent::ConfigsDeleted(_) | AuditEvent::ConfigNodeDeleted { .. } | AuditEvent::ConfigRestored(_))
    );
    entry.configs.len() == 1 && !entry.created && !affects_every_line
}

/// Who has done what, with links.
pub(crate) fn sentence(request: &PageRequest, entry: &AuditEntry) -> Html {
    let sentence = match &entry.event {
        Some(event) => event_sentence(request, entry, event),
        // The event comes from a newer version of the API.
        None => request
            .say("changes-did-other")
            .with("action", &entry.action)
            .with("subject", &entry.subject),
    };
    let sentence = sentence.with("user", author(&entry.user, &entry.client)).html();
    if let Some(clauses) = &entry.clauses {
        let both = request.say("changes-with-values").markup("sentence", sentence);
        return both.markup("values", rules::change_sentence(request, clauses)).html();
    }
    match &entry.change {
        Some(text) if is_single_edit(entry) => {
            let both = request.say("changes-with-values").markup("sentence", sentence);
            both.markup("values", summary(request, &entry.changed_values, text))
                .html()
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
    if !may_write {
        return None;
    }
    let review = match entry.event.as_ref()?.undo()? {
        UndoAction::EndDrain(drain) => {
            let namespace = drain.namespace.as_ref().unwrap_or(&request.namespace);
            let review = Link::new("/addresses/undrain").in_namespace(namespace);
            review.with("address", &drain.address)
        }
        UndoAction::RestoreVersions if entry.configs.is_empty() => return None,
        UndoAction::RestoreVersions => change_link(request, entry).segment("undo"),
    };
    Some(review.with("next", request.here()))
}
