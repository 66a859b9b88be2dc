//! The namespaces of the shop with their configurations.

use orana_api::client::ApiClient;
use orana_api::configs::{ConfigName, PutConfig};
use orana_api::namespaces::{ChangeNamespace, CreateNamespace};
use orana_core::NamespaceId;

use super::environment::Stage;
use crate::failure::CommandError;

pub(super) const GROUP: &str = "SHOP";
pub(super) const PAYMENT: &str = "payment-service.yaml";
pub(super) const SEARCH: &str = "mall-search.yaml";

/// A configuration that each namespace has.
struct ShopConfig {
    data_id: &'static str,
    format: &'static str,
    application: &'static str,
    description: &'static str,
    /// `@NAME@` stands for a value of the stage.
    content: &'static str,
}

const CONFIGS: [ShopConfig; 5] = [
    ShopConfig {
        data_id: "order-service.yaml",
        format: "yaml",
        application: "order-service",
        description: "Database and limits of orders",
        content: include_str!("texts/order-service.yaml"),
    },
    ShopConfig {
        data_id: PAYMENT,
        format: "yaml",
        application: "payment-service",
        description: "Channels, pool and risk limits",
        content: include_str!("texts/payment-service.yaml"),
    },
    ShopConfig {
        data_id: "coupon-rules.json",
        format: "json",
        application: "cart-service",
        description: "优惠券规则",
        content: include_str!("texts/coupon-rules.json"),
    },
    ShopConfig {
        data_id: "mall-gateway.yaml",
        format: "yaml",
        application: "mall-gateway",
        description: "Routes of the gateway",
        content: include_str!("texts/mall-gateway.yaml"),
    },
    ShopConfig {
        data_id: SEARCH,
        format: "yaml",
        application: "mall-search",
        description: "Index and paging of the search",
        content: include_str!("texts/mall-search.yaml"),
    },
];

/// Creates the namespace and its configurations.
pub(super) async fn publish(api: &ApiClient, stage: &Stage) -> Result<(), CommandError> {
    if stage.is_production() {
        let request = ChangeNamespace {
            id: NamespaceId::from_stored(stage.id),
            name: Some(stage.name.to_owned()),
            description: Some(stage.description.to_owned()),
        };
        api.send(&request).await?;
    } else {
        let request = CreateNamespace {
            id: stage.id.to_owned(),
            name: stage.name.to_owned(),
            description: stage.description.to_owned(),
        };
        api.send(&request).await?;
    }
    for config in &CONFIGS {
        let mut content = config.content.to_owned();
        for (name, value) in stage.values {
            content = content.replace(&format!("@{name}@"), value);
        }
        let request = PutConfig {
            config: ConfigName::new(stage.id, GROUP, config.data_id),
            content: content.into(),
            format: Some(config.format.to_owned()),
            application: Some(config.application.to_owned()),
            description: Some(config.description.to_owned()),
            if_none_match: Some("*".to_owned()),
            reason: Some("Set up the shop".to_owned()),
            ..PutConfig::default()
        };
        api.send(&request).await?;
    }
    Ok(())
}
