//! The URL that a provider registers, with all parameters that consumers of any Dubbo release need.

use std::fmt::Write as _;

use orana_core::ServiceUrl;
use orana_rpc::ServiceDefinition;

use crate::setup_error::{SetupError, SetupErrorKind, SetupResult};

/// The Dubbo release that providers and consumers announce. Peers use it to find out which features are
/// supported.
pub(crate) const RELEASE: &str = "3.3.6";

/// Parameters that concern only the provider process and are not registered.
const LOCAL_PARAMETERS: [&str; 19] = [
    "alive",
    "background",
    "bind.ip",
    "bind.port",
    "corethreads",
    "executor-management-mode",
    "file-cache",
    "interfaces",
    "monitor",
    "qos.accept.foreign.ip",
    "qos.enable",
    "qos.host",
    "qos.port",
    "queues",
    "register-mode",
    "threadname",
    "threadpool",
    "threads",
    "validation",
];

/// The values from which a provider URL is built.
pub(crate) struct ProviderDetails<'a> {
    pub(crate) protocol: &'a str,
    pub(crate) application: &'a str,
    pub(crate) host: &'a str,
    pub(crate) port: u16,
    pub(crate) definition: &'a ServiceDefinition,
    pub(crate) group: Option<&'a str>,
    pub(crate) version: Option<&'a str>,
    /// Whether the port is open on all addresses of the host.
    pub(crate) any_host: bool,
    pub(crate) pid: u32,
    /// Start time of the provider, in milliseconds since 1970.
    pub(crate) started_millis: u64,
}

/// Builds the URL. `parameters` override the defaults.
pub(crate) fn build<'a>(
    facts: &ProviderDetails<'_>,
    parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> ServiceUrl {
    let interface = &*facts.definition.interface;
    let url = ServiceUrl::builder(facts.protocol, facts.host)
        .port(facts.port)
        .path(interface)
        .set("anyhost", facts.any_host)
        .set("application", facts.application)
        .set("deprecated", "false")
        // The protocol version, not the release.
        .set("dubbo", "2.0.2")
        .set("dynamic", "true")
        .set("generic", "false")
        .set("interface", interface)
        .set("methods", method_names(facts.definition))
        .set("pid", facts.pid)
        .set("prefer.serialization", "hessian2")
        .set("serialization", "hessian2")
        .set("release", RELEASE)
        .set("side", "provider")
        .set("timestamp", facts.started_millis);
    url.extend(identity(facts.group, facts.version))
        .extend(parameters)
        .build()
}

/// The parameters for the group and the version of a service. Without a value, they are left out.
pub(crate) fn identity<'a>(
    group: Option<&'a str>,
    version: Option<&'a str>,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let parameters = [("group", group), ("version", version), ("revision", version)];
    let parameters = parameters.map(|(key, value)| (key, value.unwrap_or_default()));
    parameters.into_iter().filter(|(_, value)| !value.is_empty())
}

/// The URL as registries receive it, without parameters that concern only this process
/// (`RegistryProtocol.getUrlToRegistry`).
pub(crate) fn for_registry(url: &ServiceUrl) -> ServiceUrl {
    let own = |key: &str| LOCAL_PARAMETERS.contains(&key) || key.starts_with('.') || key.starts_with("triple.");
    match url.parameters().any(|(key, _)| own(key)) {
        true => url.edit().retain(|key, _| !own(key)).build(),
        false => url.clone(),
    }
}

/// Replaces the `token` of `url` by its effective value, as Dubbo's `ServiceConfig` does: `true` and
/// `default` become the `generated` token, `false` and similar values remove it.
pub(crate) fn resolve_token(url: &ServiceUrl, generated: &str) -> ServiceUrl {
    match url
        .parameter("token")
        .map(|token| token.trim().to_ascii_lowercase())
        .as_deref()
    {
        None => url.clone(),
        Some("true" | "default") => url.edit().set("token", generated).build(),
        Some("" | "false" | "0" | "null" | "n/a") => url.edit().remove("token").build(),
        Some(_) => url.clone(),
    }
}

/// A random token for `token=true`. It stays the same while the service is provided.
pub(crate) fn generate_token() -> SetupResult<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        SetupError::new(
            SetupErrorKind::System,
            format!("the system provides no random numbers: {error}"),
        )
    })?;
    Ok(format_uuid(bytes))
}

/// Formats random bytes as a UUID of version 4, the format that Dubbo uses for tokens.
fn format_uuid(bytes: [u8; 16]) -> String {
    let mut text = String::with_capacity(36);
    for (index, byte) in bytes.into_iter().enumerate() {
        if matches!(index, 4 | 6 | 8 | 10) {
            text.push('-');
        }
        let byte = match index {
            6 => byte & 0x0f | 0x40,
            8 => byte & 0x3f | 0x80,
            _ => byte,
        };
        // Writing to a `String` cannot fail.
        let _ = write!(text, "{byte:02x}");
    }
    text
}

/// The method names, sorted and without duplicates; `*` if there are none.
pub(crate) fn method_names(definition: &ServiceDefinition) -> String {
    let mut names: Vec<&str> = definition.methods.iter().map(|method| &*method.name).collect();
    names.sort_unstable();
    names.dedup();
    match names.is_empty() {
        true => "*".to_owned(),
        false => names.join(","),
    }
}

#[cfg(test)]
mod tests {
    use orana_rpc::MethodDefinition;

    use super::*;

    #[test]
    fn a_provider_url_has_all_parameters_that_consumers_need() {
        let method = |name: &'static str, parameters: &[&'static str]| {
            MethodDefinition::new(name, parameters.iter().copied(), "void")
        };
        let definition = ServiceDefinition::new(
            "org.Shop",
            vec![method("sell", &["int"]), method("buy", &[]), method("buy", &["int"])],
        );
        let facts = ProviderDetails {
            protocol: "dubbo",
            application: "shop",
            host: "127.0.0.1",
            port: 20880,
            definition: &definition,
            group: Some(""),
            version: Some("1.0.0"),
            any_host: false,
            pid: 7,
            started_millis: 8,
        };
        assert_eq!(
            build(&facts, [("weight", "50"), ("dynamic", "false")]).full_text(),
            "dubbo://127.0.0.1:20880/org.Shop?anyhost=false&application=shop&deprecated=false&dubbo=2.0.2&dynamic=false\
             &generic=false&interface=org.Shop&methods=buy,sell&pid=7&prefer.serialization=hessian2&release=3.3.6\
             &revision=1.0.0&serialization=hessian2&side=provider&timestamp=8&version=1.0.0&weight=50"
        );
    }

    #[test]
    fn parameters_of_the_process_are_not_registered() {
        let url = |parameters: &str| ServiceUrl::parse(&format!("dubbo://h:1/i?{parameters}")).unwrap();
        assert_eq!(
            for_registry(&url(
                "weight=5&threads=7&monitor=m&.hidden=1&triple.x=2&token=t&qos.port=3"
            )),
            url("weight=5&token=t")
        );
        assert_eq!(for_registry(&url("weight=5&pid=7")), url("weight=5&pid=7"));
    }

    #[test]
    fn true_and_default_mean_the_generated_token_and_false_means_none() {
        for (parameter, expected) in [
            ("", None),
            ("token=true", Some("generated")),
            ("token=Default", Some("generated")),
            ("token=false", None),
            ("token=0", None),
            ("token=N/A", None),
            ("token=", None),
            ("token=s3cret", Some("s3cret")),
        ] {
            let url = ServiceUrl::parse(&format!("dubbo://h:1/i?weight=1&{parameter}")).unwrap();
            let resolved = resolve_token(&url, "generated");
            assert_eq!(resolved.parameter("token"), expected, "{parameter}");
            assert_eq!(resolved.parameter("weight"), Some("1"));
        }
    }

    #[test]
    fn a_token_is_a_uuid_of_version_4() {
        assert_eq!(format_uuid([0; 16]), "00000000-0000-4000-8000-000000000000");
        assert_eq!(format_uuid([0xff; 16]), "ffffffff-ffff-4fff-bfff-ffffffffffff");
        let counted = std::array::from_fn(|index| index as u8);
        assert_eq!(format_uuid(counted), "00010203-0405-4607-8809-0a0b0c0d0e0f");
    }
}
