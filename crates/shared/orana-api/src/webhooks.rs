//! Webhook targets, which are told about problems, recoveries and changes. URLs and secrets are never returned.

use orana_core::{NamespaceId, Revision, Secret, Timestamp};
use serde::{Deserialize, Serialize};

use crate::Written;

/// The request format of a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum WebhookFormat {
    /// JSON for programs, signed as in the Standard Webhooks specification.
    #[default]
    Standard,
    /// A Slack incoming webhook.
    Slack,
    /// A DingTalk custom robot.
    DingTalk,
    /// A Feishu or Lark custom bot.
    Feishu,
    /// A WeCom group robot.
    WeCom,
}
display_as_name!(WebhookFormat);

/// Lists the webhook targets with their latest deliveries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListWebhooks {}
endpoint!(ListWebhooks => WebhookList, GET "/v1/webhooks", Query);

/// All webhook targets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WebhookList {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Sorted by name.
    pub webhooks: Vec<Webhook>,
}

/// A webhook target.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Webhook {
    /// Its name.
    pub name: String,
    /// Its request format.
    pub format: WebhookFormat,
    /// The host in its URL. The rest of the URL is a secret.
    pub host: String,
    /// The namespaces that it is told about; if empty, all namespaces and the cluster itself.
    pub namespaces: Vec<NamespaceId>,
    /// Whether it is also told about changes.
    pub changes: bool,
    /// The latest 20 attempts, the newest one first.
    pub deliveries: Vec<WebhookDelivery>,
}

/// One attempt to deliver a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WebhookDelivery {
    /// The ID of the message. A retry with the same content has the same ID.
    pub id: String,
    /// Milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// The number of problems, recoveries and changes in the message; 0 for a test.
    pub notifications: usize,
    /// Why the attempt failed; `null` if the receiver accepted the message.
    pub error: Option<String>,
}

/// Creates a webhook target. It is told about the problems that are open already, and about later changes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddWebhook {
    /// 1 to 64 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The request format; `standard` if absent.
    #[serde(default)]
    pub format: WebhookFormat,
    /// The `http://` or `https://` URL of the receiver.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    pub url: Secret,
    /// The signing secret: `whsec_` and Base64 for `standard`, or that of a DingTalk or Feishu robot.
    #[serde(default, serialize_with = "Secret::serialize_exposed_option")]
    pub secret: Option<Secret>,
    /// The URL of an HTTP proxy through which the members reach the receiver.
    #[serde(default, serialize_with = "Secret::serialize_exposed_option")]
    pub proxy: Option<Secret>,
    /// Only these namespaces; if empty, all namespaces and the cluster itself.
    #[serde(default)]
    pub namespaces: Vec<NamespaceId>,
    /// Also sends changes of configs, rules, instances and drains, without their content.
    #[serde(default)]
    pub changes: bool,
}
endpoint!(AddWebhook => Written, POST "/v1/webhooks", Json);

/// Deletes a webhook target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveWebhook {
    /// Its name.
    #[serde(skip)]
    pub name: String,
}
endpoint!(RemoveWebhook => Written, DELETE "/v1/webhooks/{name}", Query, path(name));

/// Sends a test message from this member. Fails with status 502 unless the receiver accepts it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TestWebhook {
    /// The name of the target.
    #[serde(skip)]
    pub name: String,
}
endpoint!(TestWebhook => WebhookDelivery, POST "/v1/webhooks/{name}/test", Query, path(name));
