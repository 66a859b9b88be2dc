//! Checks that every variant of the API's enums has its label in both languages. The variants come from `serde`, so a
//! new one is covered without a change here.

use orana_api::cluster::MemberState;
use orana_api::configs::RuleState;
use orana_api::events::EventOrigin;
use orana_api::parse_term;
use serde::de::{self, DeserializeOwned, Deserializer, Visitor};

use super::{Language, label_id};

/// Records the variant names that a derived `Deserialize` passes to its deserializer.
struct VariantRecorder(&'static [&'static str]);

impl<'de> Deserializer<'de> for &mut VariantRecorder {
    type Error = de::value::Error;

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Self::Error> {
        Err(de::Error::custom("this deserializer has no data"))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        self.0 = variants;
        self.deserialize_any(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

/// The JSON names of all variants of an enum.
pub(crate) fn variant_names<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut recorder = VariantRecorder(&[]);
    assert!(T::deserialize(&mut recorder).is_err());
    assert!(
        !recorder.0.is_empty(),
        "`{}` is not an enum",
        std::any::type_name::<T>()
    );
    recorder.0
}

/// Asserts that each variant that pages show has a label of each of the `kinds`.
pub(crate) fn assert_labeled_if<T: DeserializeOwned>(kinds: &[&str], is_shown: impl Fn(T) -> bool) {
    for name in variant_names::<T>() {
        if !is_shown(parse_term(name).unwrap()) {
            continue;
        }
        for kind in kinds {
            let id = label_id(kind, name);
            assert!(Language::English.knows(&id), "`locales/en` lacks `{id}`");
            assert!(Language::Chinese.knows(&id), "`locales/zh-CN` lacks `{id}`");
        }
    }
}

fn assert_labeled<T: DeserializeOwned>(kinds: &[&str]) {
    assert_labeled_if(kinds, |_: T| true);
}

#[test]
fn every_term_has_its_labels_in_both_languages() {
    assert_labeled::<orana_api::ProblemCode>(&["error"]);
    assert_labeled::<orana_api::Protocol>(&["protocol", "services-via"]);
    assert_labeled::<orana_api::Side>(&["addresses-side"]);
    assert_labeled::<orana_api::accounts::Role>(&["role", "access-role-hint"]);
    assert_labeled::<orana_api::changes::LoadBalancer>(&["rules-balancer"]);
    assert_labeled::<orana_api::changes::RuleTemplateKind>(&["rules-tab", "rules-title", "rules-remove"]);
    assert_labeled::<orana_api::changes::UnevaluatedReason>(&["rules-untried"]);
    assert_labeled::<orana_api::clients::ClientKind>(&["clients-kind", "clients-kind-hint"]);
    assert_labeled::<orana_api::clients::ConnectionMatch>(&["clients-match"]);
    assert_labeled::<orana_api::clients::UseKind>(&["clients-use"]);
    assert_labeled::<orana_api::clients::UseState>(&["clients-state"]);
    assert_labeled::<orana_api::cluster::MemberRole>(&["cluster-role"]);
    assert_labeled::<orana_api::events::EventKind>(&["events-kind", "events-why"]);
    assert_labeled::<orana_api::explain::SettingSource>(&["rules-present", "services-source"]);
    assert_labeled::<orana_api::migration::MigrationStage>(&["migration-stage", "migration-stage-hint"]);
    assert_labeled::<orana_api::migration::MigrationStep>(&["migration-step", "migration-step-hint"]);
    assert_labeled::<orana_api::monitor::Grouping>(&["monitor-by", "monitor-row"]);
    assert_labeled::<orana_api::findings::Severity>(&["severity"]);
    assert_labeled::<orana_api::overview::SearchHitKind>(&["search-kind"]);
    assert_labeled::<orana_api::processes::InstanceState>(&["instances-state", "services-instance"]);
    assert_labeled::<orana_api::services::ServiceState>(&["services-state"]);
    assert_labeled::<orana_api::site_policies::SitePolicy>(&["sites-policy", "sites-policy-hint"]);
    assert_labeled::<orana_api::sites::LinkState>(&["sites-link"]);
    assert_labeled::<orana_api::timeline::EventType>(&["timeline-type"]);
    assert_labeled::<orana_api::timeline::MemberEventKind>(&["timeline-member"]);
    assert_labeled::<orana_api::webhooks::WebhookFormat>(&["webhooks-format"]);
    assert_labeled::<orana_api::traffic::WeightCause>(&["services-weight"]);
    assert_labeled::<orana_api::transfers::ConflictPolicy>(&["plan-policy", "plan-policy-hint"]);
    assert_labeled::<orana_api::transfers::SkipReason>(&["transfer-skipped"]);
    assert_labeled::<orana_api::transfers::TransferStatus>(&["plan-status"]);

    // Pages show no label for the normal case of these.
    assert_labeled_if(&["events-origin"], |origin: EventOrigin| origin != EventOrigin::Cluster);
    assert_labeled_if(&["cluster-state"], |state: MemberState| state != MemberState::Ok);
    assert_labeled_if(&["rules-state"], |state: RuleState| {
        !matches!(state, RuleState::Active | RuleState::Disabled)
    });
}
