//! The scenarios. Each uses its own interfaces, so one registry serves all of them.

mod failures;
mod lists;
mod many;
mod policy;
mod special_characters;

use super::client::{CheckResult, RegistryClient};
use super::{RegistryScenario, RegistryUnderTest, Scenario, TestCapability, TestLogin};

pub(super) use policy::OUTAGE_FACTOR;

/// All scenarios. Those that simulate failures are last.
pub const SCENARIOS: &[RegistryScenario] = &[
    Scenario::new("a registered url is visible within a second", &[], |p| {
        Box::pin(lists::seen(p))
    }),
    Scenario::new(
        "the first lists are available when a watch starts, including empty ones",
        &[],
        |p| Box::pin(lists::first_lists(p)),
    ),
    Scenario::new("lists are complete after every change", &[], |p| {
        Box::pin(lists::complete(p))
    }),
    Scenario::new("changes are visible in their order", &[], |p| Box::pin(lists::order(p))),
    Scenario::new("a url is listed once, even if registered repeatedly", &[], |p| {
        Box::pin(lists::duplicates(p))
    }),
    Scenario::new(
        "different urls at one address are separate entries",
        &[TestCapability::UrlsAtOneAddress],
        |p| Box::pin(lists::variants(p)),
    ),
    Scenario::new("a dynamic url disappears with its session", &[], |p| {
        Box::pin(lists::dynamic(p))
    }),
    Scenario::new(
        "a persistent url remains without its session",
        &[TestCapability::PersistentUrls],
        |p| Box::pin(lists::persistent(p)),
    ),
    Scenario::new("a lookup returns the same result as a watch", &[], |p| {
        Box::pin(lists::lookup(p))
    }),
    Scenario::new("a subscriber of all interfaces learns of new ones", &[], |p| {
        Box::pin(lists::every_interface(p))
    }),
    Scenario::new("group, version and classifier select urls", &[], |p| {
        Box::pin(lists::choice(p))
    }),
    Scenario::new("special characters are preserved", &[], |p| {
        Box::pin(special_characters::special_characters(p))
    }),
    Scenario::new("the providers of eight processes form one list", &[], |p| {
        Box::pin(many::providers(p))
    }),
    Scenario::new(
        "five hundred services are visible to a subscriber of all and to single subscribers",
        &[],
        |p| Box::pin(many::services(p)),
    ),
    Scenario::new(
        "if one of two processes at the same address leaves, the other remains",
        &[TestCapability::UrlsAtOneAddress],
        |p| Box::pin(many::same_address(p)),
    ),
    Scenario::new("an invalid url is rejected", &[], |p| Box::pin(failures::invalid(p))),
    Scenario::new("a closed registry reports that it is closed", &[], |p| {
        Box::pin(failures::closed(p))
    }),
    Scenario::new(
        "wrong credentials cause a clear error and no busy loop",
        &[TestCapability::Credentials],
        |p| Box::pin(failures::credentials(p)),
    ),
    Scenario::new(
        "a disconnect loses no registration and no watch",
        &[TestCapability::SessionResume],
        |p| Box::pin(failures::disconnect(p)),
    ),
    Scenario::new(
        "without a connection a request fails immediately as unreachable",
        &[TestCapability::Reconnect],
        |p| Box::pin(failures::unreachable(p)),
    ),
    Scenario::new(
        "an expired session is followed by a new epoch that accepts everything again",
        &[TestCapability::SessionExpiry],
        |p| Box::pin(failures::expired(p)),
    ),
    Scenario::new(
        "a crashed provider disappears with its session",
        &[TestCapability::ClientCrash],
        |p| Box::pin(failures::crash(p)),
    ),
    Scenario::new(
        "a restarted server works as before",
        &[TestCapability::ServerRestart],
        |p| Box::pin(failures::restart(p)),
    ),
    Scenario::new(
        "a url that another client removes is registered again",
        &[TestCapability::DataLoss],
        |p| Box::pin(policy::foreign_removal(p)),
    ),
    Scenario::new(
        "connected clients restore lost data",
        &[TestCapability::DataLoss],
        |p| Box::pin(policy::data_loss(p)),
    ),
];

/// Scenarios that take minutes.
pub const LONG_SCENARIOS: &[RegistryScenario] = &[Scenario::new(
    "an outage of three session timeouts has no lasting effect",
    &[TestCapability::Reconnect],
    |p| Box::pin(policy::outage(p)),
)];

/// [`SCENARIOS`], and also [`LONG_SCENARIOS`] if the environment variable `SUITE` is `long`.
pub fn selected_scenarios() -> impl Iterator<Item = &'static RegistryScenario> {
    let long = std::env::var("SUITE").is_ok_and(|form| form == "long");
    SCENARIOS.iter().chain(LONG_SCENARIOS.iter().filter(move |_| long))
}

async fn two_clients(product: &dyn RegistryUnderTest) -> CheckResult<(RegistryClient, RegistryClient)> {
    Ok((
        RegistryClient::connect(product, TestLogin::Anonymous).await?,
        RegistryClient::connect(product, TestLogin::Anonymous).await?,
    ))
}
