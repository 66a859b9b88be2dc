//! The result of a call batch: a line of JSON, with the same format in Java and Rust.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// The providers that the calls of a batch reached, and the results of the other calls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallBatchResult {
    /// The id of the batch.
    pub id: u64,
    /// The addresses of the providers that replied.
    #[serde(rename = "reached")]
    pub reached_providers: BTreeSet<String>,
    /// Failed calls by the code of `RpcException`. -1 stands for any other exception.
    pub errors: BTreeMap<i32, u32>,
    /// Number of calls that returned null.
    pub nulls: u32,
    /// The message of the first failure.
    #[serde(default)]
    pub failure: Option<String>,
}

/// The result without call counts, which depend on chance. Two consumers must agree on it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReachedProviders {
    /// The numbers of the providers.
    pub providers: BTreeSet<usize>,
    /// The error codes.
    pub errors: BTreeSet<i32>,
    /// Whether calls returned null.
    pub null: bool,
}

impl CallBatchResult {
    /// The result with the numbers of the providers. An unknown address has the number 0.
    pub fn reached_providers(&self, number: impl Fn(&str) -> Option<usize>) -> ReachedProviders {
        ReachedProviders {
            providers: self
                .reached_providers
                .iter()
                .map(|address| number(address).unwrap_or(0))
                .collect(),
            errors: self.errors.keys().copied().collect(),
            null: self.nulls > 0,
        }
    }
}

impl fmt::Display for ReachedProviders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words: Vec<String> = self.providers.iter().map(usize::to_string).collect();
        words.extend(self.errors.iter().map(|code| format!("error {code}")));
        words.extend(self.null.then(|| "null".to_owned()));
        f.write_str(match words.is_empty() {
            true => "nothing",
            false => return f.write_str(&words.join(" ")),
        })
    }
}
