//! Kinds of rule documents and their keys in a config center.

use orana_core::ServiceKey;

/// The config center's group for rule documents.
const RULE_GROUP: &str = "dubbo";

/// The group for migration rules.
const MIGRATION_GROUP: &str = "DUBBO_SERVICEDISCOVERY_MIGRATION";

/// The kinds of rule documents that a reference or a service reads. Those with rules of one type are listed
/// in the order in which they apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RuleDocumentKind {
    ApplicationOverrides,
    ServiceOverrides,
    ServiceConditions,
    ProviderConditions,
    ApplicationConditions,
    ProviderTags,
    ServiceAffinity,
    ProviderAffinity,
    ProviderScript,
    ProviderMesh,
    /// Only for references whose registries list applications, too.
    Migration,
}

impl RuleDocumentKind {
    /// Documents whose key is known before the first provider list arrives.
    pub(crate) const CONSUMER_KINDS: [RuleDocumentKind; 5] = [
        RuleDocumentKind::ApplicationOverrides,
        RuleDocumentKind::ServiceOverrides,
        RuleDocumentKind::ServiceConditions,
        RuleDocumentKind::ApplicationConditions,
        RuleDocumentKind::ServiceAffinity,
    ];

    /// Documents under the name of the providing application, which is known from the first provider
    /// list.
    pub(crate) const PROVIDER_KINDS: [RuleDocumentKind; 5] = [
        RuleDocumentKind::ProviderConditions,
        RuleDocumentKind::ProviderTags,
        RuleDocumentKind::ProviderScript,
        RuleDocumentKind::ProviderMesh,
        RuleDocumentKind::ProviderAffinity,
    ];

    /// The group of the document in the config center.
    pub(crate) fn group(self) -> &'static str {
        match self {
            RuleDocumentKind::Migration => MIGRATION_GROUP,
            _ => RULE_GROUP,
        }
    }

    /// The key of the document for this application or service.
    pub(crate) fn key(self, application: &str, service: &ServiceKey) -> String {
        let of_service = |suffix: &str| rule_key(service) + suffix;
        let of_application = |suffix: &str| format!("{application}{suffix}");
        match self {
            RuleDocumentKind::ServiceOverrides => of_service(".configurators"),
            RuleDocumentKind::ServiceConditions => of_service(".condition-router"),
            RuleDocumentKind::ServiceAffinity => of_service(".affinity-router"),
            RuleDocumentKind::ApplicationOverrides => of_application(".configurators"),
            RuleDocumentKind::ApplicationConditions | RuleDocumentKind::ProviderConditions => {
                of_application(".condition-router")
            }
            RuleDocumentKind::ProviderAffinity => of_application(".affinity-router"),
            RuleDocumentKind::ProviderTags => of_application(".tag-router"),
            RuleDocumentKind::ProviderScript => of_application(".script-router"),
            RuleDocumentKind::ProviderMesh => of_application(".MESHAPPRULE"),
            RuleDocumentKind::Migration => of_application(".migration"),
        }
    }
}

/// `interface:version:group`, always with both colons (`DynamicConfiguration.getRuleKey`).
pub(crate) fn rule_key(service: &ServiceKey) -> String {
    let version = service.version().unwrap_or_default();
    let group = service.group().unwrap_or_default();
    format!("{}:{version}:{group}", service.interface())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_service_documents_have_two_colons_and_keys_of_application_documents_the_name() {
        let plain = ServiceKey::new("com.foo.Bar", None, None);
        let full = ServiceKey::new("com.foo.Bar", Some("g1"), Some("1.0.0"));
        assert_eq!(
            RuleDocumentKind::ServiceConditions.key("shop", &plain),
            "com.foo.Bar::.condition-router"
        );
        assert_eq!(
            RuleDocumentKind::ServiceOverrides.key("shop", &full),
            "com.foo.Bar:1.0.0:g1.configurators"
        );
        assert_eq!(
            RuleDocumentKind::ApplicationOverrides.key("shop", &full),
            "shop.configurators"
        );
        assert_eq!(RuleDocumentKind::ProviderTags.key("stock", &full), "stock.tag-router");
        assert_eq!(RuleDocumentKind::ProviderMesh.key("stock", &full), "stock.MESHAPPRULE");
    }
}
