//! The twelve providers of the rule scenarios, with their addresses and parameters. Each exports the
//! service twice: plain, and as version 1.0.0 in the group `blue`, where some have tags.
//!
//! | provider | 1–3 | 4–6 | 7–9 | 10–12 |
//! |---|---|---|---|---|
//! | host | 10.20.1.1 | 10.20.1.2 | 10.20.2.1 | 10.20.2.2 |
//!
//! | provider | 1–4 | 5–8 | 9–11 | 12 |
//! |---|---|---|---|---|
//! | `region` | hangzhou | beijing | shanghai | none |
//! | `rack` | r1 | r2 | r3 | none |
//!
//! The ports of a host are 20880, 20881 and 20882. `env` is `prod` for odd numbers, `stage` for even
//! ones and `canary` for 12. `score` is ten times the number, and `unknown` for 12. `zone` is an
//! abbreviation of the region and the number, such as `hz-1`. Provider 11 has half the weight. In the
//! group `blue`, 3 and 4 have the tag `gray`, 5 has `beta` and 6 has `beta|team1`. Some consumers also
//! have the parameters `region` and `env`.

use std::collections::BTreeMap;

use anyhow::Result;
use orana::{Application, Export, Provider};
use serde_json::json;

use super::orders::{OrderProvider, OrderServiceService};

/// Number of providers.
pub const PROVIDERS: usize = 12;

/// The application of all providers.
pub const APPLICATION: &str = "order-service";

/// The second group and version of the service.
pub const BLUE: (&str, &str) = ("blue", "1.0.0");

const HOSTS: [&str; 4] = ["10.20.1.1", "10.20.1.2", "10.20.2.1", "10.20.2.2"];
const PORTS: [u16; 3] = [20880, 20881, 20882];

/// The hosts of all providers.
pub fn hosts() -> impl Iterator<Item = &'static str> {
    HOSTS.into_iter()
}

/// Host and port of a provider. `number` starts at 1.
pub fn provider_address(number: usize) -> String {
    let index = number - 1;
    format!("{}:{}", HOSTS[index / PORTS.len()], PORTS[index % PORTS.len()])
}

/// The number of the provider at an address.
pub fn provider_number(address: &str) -> Option<usize> {
    (1..=PROVIDERS).find(|number| provider_address(*number) == address)
}

/// Starts and registers all providers.
pub async fn start_providers(registry: &str) -> Result<Vec<Provider>> {
    // The instance of an application has one port for each service, and these providers share the
    // application.
    let application = Application::new(APPLICATION)
        .registry(registry)?
        .register_mode(orana::RegisterMode::Interface);
    let mut providers = Vec::new();
    for number in 1..=PROVIDERS {
        let address = provider_address(number);
        let orders = || OrderServiceService::new(OrderProvider(address.clone()));
        let mut blue = Export::new(orders()).group(BLUE.0).version(BLUE.1);
        if let Some(tag) = tag(number) {
            blue = blue.parameter("dubbo.tag", tag);
        }
        let builder = application.provider().listen(&address).advertise(&address);
        let builder = parameters(number)
            .into_iter()
            .fold(builder.export(orders()).export(blue), |builder, (key, value)| {
                builder.parameter(key, value)
            });
        providers.push(builder.start().await?);
    }
    Ok(providers)
}

/// The arguments of `org.orana.interop.governance.fleet.Provider`, the Java version of the same
/// provider.
pub fn java_arguments(number: usize, registry: &str) -> Vec<String> {
    let mut arguments: Vec<String> = [registry, APPLICATION, BLUE.0, BLUE.1].map(str::to_owned).into();
    let index = number - 1;
    let parameters: BTreeMap<_, _> = parameters(number).into_iter().collect();
    let (host, port) = (HOSTS[index / PORTS.len()], PORTS[index % PORTS.len()]);
    let provider = json!({ "host": host, "port": port, "parameters": parameters, "tag": tag(number) });
    arguments.push(provider.to_string());
    arguments
}

/// The parameters of a provider besides those that every provider has.
pub fn parameters(number: usize) -> Vec<(&'static str, String)> {
    let location = match number {
        1..=4 => Some(("hangzhou", "r1")),
        5..=8 => Some(("beijing", "r2")),
        9..=11 => Some(("shanghai", "r3")),
        _ => None,
    };
    let zone = match number {
        1..=4 => "hz",
        5..=8 => "bj",
        _ => "sh",
    };
    let env = match number {
        PROVIDERS => "canary",
        odd if odd % 2 == 1 => "prod",
        _ => "stage",
    };
    let score = match number {
        PROVIDERS => "unknown".to_owned(),
        _ => (number * 10).to_string(),
    };
    let mut parameters = vec![
        ("env", env.to_owned()),
        ("score", score),
        // Without this a new provider gets few calls in its first ten minutes.
        ("warmup", "1".to_owned()),
        ("zone", format!("{zone}-{number}")),
    ];
    if let Some((region, rack)) = location {
        parameters.extend([("region", region.to_owned()), ("rack", rack.to_owned())]);
    }
    parameters.extend((number == 11).then(|| ("weight", "50".to_owned())));
    parameters
}

/// The tag of a provider in the group `blue`.
pub fn tag(number: usize) -> Option<&'static str> {
    match number {
        3 | 4 => Some("gray"),
        5 => Some("beta"),
        6 => Some("beta|team1"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_belongs_to_one_provider() {
        assert_eq!(provider_address(1), "10.20.1.1:20880");
        assert_eq!(provider_address(12), "10.20.2.2:20882");
        for provider in 1..=PROVIDERS {
            assert_eq!(provider_number(&provider_address(provider)), Some(provider));
        }
        assert_eq!(provider_number("127.0.0.1:20880"), None);
    }
}
