//! The command-line arguments that describe a consumer, and the reference that this consumer has. `call` and
//! `explain` share them, so that a call goes where the explanation says.

use std::ffi::OsStr;
use std::time::Duration;

use clap::Args;
use clap::builder::TypedValueParser;
use clap::error::ErrorKind;
use orana::config::Layers;
use orana::consumer::ReferenceBuilder;
use orana::{Application, Reference, SetupError};
use orana_api::explain::ExplainCall;
use orana_core::registry::ServiceSelector;
use orana_core::{NamespaceId, ServiceKey, ServiceUrl, mask_credentials, percent};
use tokio::time::timeout;

use crate::args::provider_tls_args::ProviderTlsArgs;
use crate::args::service_name::ServiceName;
use crate::discovery::registry::{failure_kind, for_one_command, parse_registry};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// Time for a reference to process the provider list and the rules. Without connections this takes
/// milliseconds.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(5);

/// Arguments that describe the consumer.
#[derive(Args)]
pub(crate) struct ConsumerArgs {
    /// Service as the consumer refers to it: [GROUP/]INTERFACE[:VERSION]; an omitted group or version is
    /// empty, * matches all
    #[arg(value_name = "SERVICE")]
    pub(crate) name: ServiceName,
    /// Group of the service; overrides the group in SERVICE
    #[arg(long)]
    group: Option<String>,
    /// Version of the service; overrides the version in SERVICE
    #[arg(long)]
    version: Option<String>,
    /// Call attachment, such as dubbo.tag=canary; can be repeated
    #[arg(long, value_name = "NAME=TEXT", value_parser = parse_pair)]
    attachment: Vec<(String, String)>,
    /// Calling application, as NAME or NAME@HOST [default: orana-cli; for `explain`, a registered consumer]
    #[arg(long, value_name = "NAME")]
    application: Option<String>,
    /// Address of the calling host [default: the local address used to reach the registry; for `explain`, that of a registered consumer]
    #[arg(long, value_name = "ADDRESS")]
    host: Option<String>,
    /// Consumer parameter, such as region=hangzhou; can be repeated
    #[arg(long, value_name = "NAME=TEXT", value_parser = parse_pair)]
    parameter: Vec<(String, String)>,
    /// Config center that holds the rules, such as zookeeper://127.0.0.1:2181 [default: the registry]
    #[arg(long, value_name = "URL", env = "ORANA_CONFIG_CENTER", value_parser = ConfigCenterParser)]
    config_center: Option<ServiceUrl>,
    #[command(flatten)]
    tls: ProviderTlsArgs,
    /// Used if neither `--host` nor `--application` names a host.
    #[arg(skip)]
    pub(crate) default_host: Option<String>,
}

impl ConsumerArgs {
    /// The requested service.
    pub(crate) fn service(&self) -> ServiceKey {
        ServiceKey::new(
            self.name.key.interface(),
            self.group.as_deref().or(self.name.key.group()),
            self.version.as_deref().or(self.name.key.version()),
        )
    }

    /// The name and the host of the calling application.
    pub(crate) fn caller(&self) -> (&str, Option<&str>) {
        let application = self.application.as_deref().unwrap_or("orana-cli");
        match application.rsplit_once('@') {
            Some((name, host)) => (name, self.host.as_deref().or(Some(host))),
            None => (application, self.host.as_deref().or(self.default_host.as_deref())),
        }
    }

    /// Whether the server can explain the calls of this consumer. It knows one service at a time, and its own rules.
    pub(crate) fn is_known_to_server(&self) -> bool {
        self.config_center.is_none() && ServiceSelector::new(self.service()).is_exact()
    }

    /// Asks the server where a call goes in a namespace. Without `--application`, it is a call of `default_application`,
    /// or of any registered consumer if that is empty.
    pub(crate) fn explain_request(
        &self,
        namespace: &NamespaceId,
        method: &str,
        default_application: &str,
    ) -> ExplainCall {
        let key = self.service();
        let parts = [Some(key.interface()), key.version(), key.group()];
        let (name, host) = self.caller();
        let name = if self.application.is_some() {
            name
        } else {
            default_application
        };
        ExplainCall {
            id: parts.map(Option::unwrap_or_default).join(":"),
            namespace: Some(namespace.to_owned()),
            group: self.name.registry_group.clone(),
            consumer: Some(host.map_or_else(|| name.to_owned(), |host| format!("{name}@{host}"))),
            method: Some(method.to_owned()),
            arguments: None,
            attachments: query_string(&self.attachment),
            parameters: query_string(&self.parameter),
        }
    }

    /// Fails if an option was given that a call through the server cannot honor. `unsupported` are those of the command.
    pub(crate) fn check_via_server(&self, unsupported: &[(&str, bool)]) -> Result<(), CommandError> {
        let own = [
            ("--parameter", !self.parameter.is_empty()),
            ("--attachment", !self.attachment.is_empty()),
            ("--config-center", self.config_center.is_some()),
            ("--provider-tls", self.tls.is_on()),
        ];
        if let Some((option, _)) = own.iter().chain(unsupported).find(|(_, is_given)| *is_given) {
            let message = format!("`{option}` cannot be used with `--via-server`");
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        Ok(())
    }

    /// Creates the application of the consumer, which is not registered. The properties of the config
    /// center apply to its calls.
    ///
    /// # Errors
    /// The config center is unreachable, or has invalid properties.
    pub(crate) async fn application(&self, registries: &[ServiceUrl]) -> Result<Application, orana::Error> {
        let mut application = Application::new(self.caller().0);
        for url in registries {
            let registry = url.edit().set("register", "false").build();
            application = application.registry(&registry.full_text())?;
        }
        if let Some(url) = &self.config_center {
            application = application.config_center(&url.full_text())?;
        }
        let layers = Layers::new().filter_external(is_accepted);
        let error = match application.clone().configure_from_center(layers).await {
            Ok(configured) => return Ok(configured),
            Err(error) => orana::Error::from(error),
        };
        // Without `--config-center`, a registry is the config center. If it is the only one and
        // unreachable, nothing else can work.
        let is_unreachable = failure_kind(&error) == FailureKind::Unreachable;
        if self.config_center.is_some() || error.code() != orana::ErrorCode::Registry {
            return Err(error);
        }
        if is_unreachable && registries.len() == 1 {
            return Err(error);
        }
        print::note(format_args!(
            "warning: `dubbo.properties` of the config center is ignored, because it cannot be read: {error}"
        ));
        Ok(application)
    }

    /// Configures the reference. Without `connects`, it can only explain calls.
    pub(crate) fn refer(
        &self,
        application: &Application,
        connects: bool,
    ) -> Result<ReferenceBuilder<Reference>, SetupError> {
        let mut consumer = application.consumer();
        if let Some(tls) = self.tls.load()? {
            consumer = consumer.tls(tls);
        }
        if !connects {
            consumer = consumer.explain_only();
        }
        if let (_, Some(host)) = self.caller() {
            consumer = consumer.host(host);
        }
        let service = self.service();
        let refer = consumer
            .refer_to(service.interface())
            .group(service.group().unwrap_or_default())
            .version(service.version().unwrap_or_default());
        let parameters = self.parameter.iter();
        Ok(parameters.fold(refer, |refer, (name, value)| refer.parameter(name, value)))
    }

    /// Adds the attachments to each call.
    pub(crate) fn add_attachments(&self, reference: Reference) -> Reference {
        let attachments = self.attachment.iter();
        attachments.fold(reference, |reference, (name, text)| reference.attachment(name, text))
    }
}

/// Waits until the reference knows its providers and rules. After the timeout, it works with those that it
/// knows by then.
pub(crate) async fn settle(reference: &Reference) {
    let _ = timeout(SETTLE_TIMEOUT, reference.settled()).await;
}

/// Whether a property of the config center applies. Registry, config center, application, service
/// and the files for TLS are those of the command line.
fn is_accepted(key: &str) -> bool {
    let key = key.to_ascii_lowercase().replace('_', "-");
    let sections = ["registry", "registries", "config-center", "config-centers", "ssl"];
    let section = key.strip_prefix("dubbo.").and_then(|rest| rest.split('.').next());
    let selects_registry = [".registry", ".registry-ids", ".registryids"];
    let selects_service = matches!(section, Some("consumer" | "consumers" | "reference" | "references"))
        && [".group", ".version", ".url"].iter().any(|name| key.ends_with(name));
    !section.is_some_and(|section| sections.contains(&section))
        && !selects_service
        && !selects_registry.iter().any(|name| key.ends_with(name))
        && key != "dubbo.application.name"
}

/// Parses `--config-center`. With a plain function, clap would print an invalid URL with its password.
#[derive(Clone)]
struct ConfigCenterParser;

impl TypedValueParser for ConfigCenterParser {
    type Value = ServiceUrl;

    fn parse_ref(&self, _: &clap::Command, _: Option<&clap::Arg>, text: &OsStr) -> Result<ServiceUrl, clap::Error> {
        let text = text.to_string_lossy();
        let url = parse_registry(&text).map_err(|error| {
            let message = format!(
                "invalid url `{}` in `--config-center`: {error}\n",
                mask_credentials(&text)
            );
            clap::Error::raw(ErrorKind::ValueValidation, message)
        })?;
        Ok(for_one_command(&url))
    }
}

fn query_string(pairs: &[(String, String)]) -> Option<String> {
    let encoded = pairs
        .iter()
        .map(|(name, text)| format!("{}={}", percent::encode(name), percent::encode(text)));
    (!pairs.is_empty()).then(|| Vec::from_iter(encoded).join("&"))
}

/// Parses `NAME=TEXT`.
fn parse_pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected NAME=TEXT".to_owned()),
    }
}
