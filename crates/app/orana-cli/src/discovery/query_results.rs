//! Sends one query to several registries and reports the results: as table rows, as JSON and as an exit
//! code.

use orana_core::ServiceUrl;
use orana_discovery::{Registry, RegistryError, RegistryErrorKind, ServiceQuery, discovery};
use serde::Serialize;
use tokio::task::JoinSet;

use crate::discovery::instance::or_dash;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The result of one registry.
pub(crate) struct RegistryResult {
    /// Address with scheme, without credentials.
    pub(crate) registry: String,
    pub(crate) outcome: Result<Vec<ServiceUrl>, RegistryError>,
    /// Errors of services that are missing, because the client may not read them.
    pub(crate) rejected: Vec<RegistryError>,
}

/// The state of one registry, for a table or JSON.
#[derive(Debug, PartialEq, Serialize)]
pub(crate) struct RegistryStatus {
    pub(crate) registry: String,
    /// `up`, `down`, `rejected` or `failed`.
    pub(crate) state: &'static str,
    /// Number of results if the registry is up.
    pub(crate) count: Option<usize>,
    /// The error if the registry is not up.
    pub(crate) reason: Option<String>,
}

/// Queries all registries concurrently. The results are in the order of the URLs.
///
/// # Errors
/// A URL has an unknown scheme or an invalid parameter.
pub(crate) async fn query_all(urls: &[ServiceUrl], query: &ServiceQuery) -> Result<Vec<RegistryResult>, CommandError> {
    let registries: Vec<Registry> = urls
        .iter()
        .map(|url| Registry::builder(url).build())
        .collect::<Result<_, _>>()?;
    let mut tasks = JoinSet::new();
    for (place, registry) in registries.into_iter().enumerate() {
        let query = query.clone();
        tasks.spawn(async move {
            let found = registry.lookup_readable(&query).await;
            registry.close().await;
            let (outcome, rejected) = match found {
                Ok((urls, rejected)) => (Ok(urls), rejected),
                Err(error) => (Err(error), Vec::new()),
            };
            let result = RegistryResult {
                registry: registry.address().to_owned(),
                outcome,
                rejected,
            };
            (place, result)
        });
    }
    let mut results = Vec::new();
    while let Some(result) = tasks.join_next().await {
        results.push(result.map_err(|error| CommandError::new(FailureKind::Failed, error))?);
    }
    results.sort_by_key(|(place, _)| *place);
    Ok(results.into_iter().map(|(_, result)| result).collect())
}

/// Finds the providers that are registered with their whole application. `None` for registries that do not
/// list applications.
///
/// # Errors
/// Those of [`query_all`].
pub(crate) async fn query_applications(
    urls: &[ServiceUrl],
    query: &ServiceQuery,
) -> Result<Vec<Option<RegistryResult>>, CommandError> {
    let addresses: Vec<_> = urls.iter().map(discovery::application_registry).collect();
    let known: Vec<_> = addresses.iter().flatten().cloned().collect();
    let mut results = query_all(&known, query).await?.into_iter();
    let result = |address: &Option<ServiceUrl>| address.as_ref().and_then(|_| results.next());
    Ok(addresses.iter().map(result).collect())
}

impl RegistryResult {
    /// The state for the output.
    pub(crate) fn state(&self) -> RegistryStatus {
        let state = match &self.outcome {
            Ok(_) => "up",
            Err(error) => match error.kind() {
                RegistryErrorKind::Unreachable | RegistryErrorKind::TimedOut => "down",
                RegistryErrorKind::Rejected => "rejected",
                _ => "failed",
            },
        };
        RegistryStatus {
            registry: self.registry.clone(),
            state,
            count: self.outcome.as_ref().ok().map(Vec::len),
            reason: self.outcome.as_ref().err().map(ToString::to_string),
        }
    }
}

/// Prints the rows of all registries as one table. If there are several registries, their states come first.
/// `counted` names the rows.
pub(crate) fn print_tables<const N: usize>(
    counted: &str,
    headings: [&str; N],
    listings: &[(&RegistryStatus, Vec<[String; N]>)],
) -> Result<(), CommandError> {
    if let [(_, rows)] = listings {
        return print::table(&headings, rows);
    }
    let state = |state: &RegistryStatus| {
        let reason = state.reason.clone().unwrap_or_default();
        [
            state.registry.clone(),
            state.state.to_owned(),
            or_dash(state.count),
            reason,
        ]
    };
    let states: Vec<_> = listings.iter().map(|(status, _)| state(status)).collect();
    print::table(&["REGISTRY", "STATE", counted, "REASON"], &states)?;
    let mut all_rows: Vec<Vec<String>> = Vec::new();
    for (status, rows) in listings {
        let with_registry = |row: &[String; N]| [std::slice::from_ref(&status.registry), row].concat();
        all_rows.extend(rows.iter().map(with_registry));
    }
    if all_rows.is_empty() {
        return Ok(());
    }
    print::text("\n")?;
    print::table(&[&["REGISTRY"], headings.as_slice()].concat(), &all_rows)
}

/// Returns an error if a registry failed. If only some failed, the error has its own exit code, because
/// the missing registries may have more results.
pub(crate) fn check_all_answered(results: &[RegistryResult]) -> Result<(), CommandError> {
    let failures: Vec<&RegistryError> = results
        .iter()
        .filter_map(|result| result.outcome.as_ref().err())
        .collect();
    let Some(first) = failures.first() else {
        return Ok(());
    };
    if let [_] = results {
        return Err(CommandError::from((*first).clone()));
    }
    let messages: Vec<_> = failures.iter().map(ToString::to_string).collect();
    let messages = messages.join("; ");
    if failures.len() < results.len() {
        let message = format!("{} of {} registries failed: {messages}", failures.len(), results.len());
        return Err(CommandError::new(FailureKind::Partial, message));
    }
    match CommandError::from((*first).clone()) {
        CommandError::Message(kind, _) => Err(CommandError::new(
            kind,
            format_args!("all registries failed: {messages}"),
        )),
        closed @ CommandError::OutputClosed => Err(closed),
    }
}

/// Returns an error if a registry failed, or if it has services that the client may not read.
pub(crate) fn check_complete(results: &[RegistryResult]) -> Result<(), CommandError> {
    check_all_answered(results)?;
    let rejected: Vec<&RegistryError> = results.iter().flat_map(|result| &result.rejected).collect();
    match rejected.first() {
        None => Ok(()),
        Some(first) => {
            let message = format!(
                "the list is incomplete (unreadable services: {}): {first}",
                rejected.len()
            );
            Err(CommandError::new(FailureKind::Partial, message))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn result(registry: &str, outcome: Result<usize, RegistryErrorKind>) -> RegistryResult {
        let url = || ServiceUrl::parse("dubbo://h:1/i").unwrap();
        RegistryResult {
            registry: registry.to_owned(),
            outcome: match outcome {
                Ok(count) => Ok((0..count).map(|_| url()).collect()),
                Err(kind) => Err(RegistryError::new(kind, registry, "the reason")),
            },
            rejected: Vec::new(),
        }
    }

    #[test]
    fn each_registry_has_a_state() {
        let down = result("nacos://b", Err(RegistryErrorKind::TimedOut)).state();
        assert_eq!((down.state, down.count), ("down", None));
        assert!(down.reason.unwrap().contains("the reason"));
        assert_eq!(result("a", Err(RegistryErrorKind::Rejected)).state().state, "rejected");
        assert_eq!(result("a", Err(RegistryErrorKind::Failed)).state().state, "failed");
        let up = result("a", Ok(2)).state();
        assert_eq!((up.state, up.count, up.reason), ("up", Some(2), None));
    }

    #[test]
    fn partial_and_total_failure_have_different_exit_codes() {
        let kind = |results: &[RegistryResult]| match check_all_answered(results) {
            Ok(()) => None,
            Err(CommandError::Message(kind, message)) => Some((kind, message.text)),
            Err(CommandError::OutputClosed) => unreachable!(),
        };
        let rejected = || result("b", Err(RegistryErrorKind::Rejected));
        assert_eq!(kind(&[result("a", Ok(0)), result("b", Ok(1))]), None);
        let (partial, message) = kind(&[result("a", Ok(0)), rejected()]).unwrap();
        assert_eq!(partial, FailureKind::Partial);
        assert!(message.contains("1 of 2") && message.contains("`b`"), "{message}");
        let (all, _) = kind(&[result("a", Err(RegistryErrorKind::Rejected)), rejected()]).unwrap();
        assert_eq!(all, FailureKind::Forbidden);
    }
}
