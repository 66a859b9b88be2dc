//! A batch of calls for a consumer: a line of JSON, with the same format in Java and Rust.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Calls of one method. The consumer reports which providers they reach.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CallBatch {
    /// Identifies the batch in the result.
    pub id: u64,
    /// The Java name of the method.
    pub method: String,
    /// Strings, and numbers for `int`.
    pub arguments: Vec<Value>,
    /// Attachments of each call.
    pub attachments: BTreeMap<String, String>,
    /// Number of calls.
    pub calls: u32,
}
