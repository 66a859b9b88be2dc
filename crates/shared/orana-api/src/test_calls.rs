//! Calls of a provider's methods by an operator. Arguments and results have no fixed type.

use std::collections::BTreeMap;

use orana_core::NamespaceId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{TextList, TimeSpan};

/// Calls a method of a provider, as a generic call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CallMethod {
    /// The id or the name of a Dubbo service.
    pub service: String,
    /// Its namespace, unless the id has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless the id has it.
    pub group: Option<String>,
    /// The name of the method.
    pub method: String,
    /// An array, or a string containing its JSON, which keeps all digits of long numbers.
    pub arguments: Option<Value>,
    /// The Java types of the parameters, if the method is overloaded.
    pub types: Option<TextList>,
    /// Dubbo's attachments.
    pub attachments: Option<BTreeMap<String, String>>,
    /// `HOST:PORT` of the provider; any listed one if absent.
    pub address: Option<String>,
    /// 5 seconds if absent, and at most a minute.
    pub timeout: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(CallMethod => CallOutcome, POST "/v1/calls", Json);

/// The result or the error of a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CallOutcome {
    /// The returned value; `null` after an error.
    #[serde(default)]
    pub result: Value,
    /// The exception, or why the call has failed.
    pub error: Option<String>,
    /// `HOST:PORT`.
    pub provider: String,
    /// The duration of the call.
    pub elapsed_ms: f64,
    /// The attachments of the response.
    pub attachments: BTreeMap<String, String>,
}
