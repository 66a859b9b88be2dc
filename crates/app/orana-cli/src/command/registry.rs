//! `orana registry`: lists the supported registries and config centers with their
//! default ports and URL parameters. The information comes from the SDK; no registry is accessed.

mod clean;

use clap::Subcommand;
use orana_discovery::backend::{BACKENDS, BackendDescription, COMMON_PARAMETERS, UrlParameter};
use orana_discovery::config_center::CONFIG_BACKENDS;
use orana_discovery::multiple;
use serde::Serialize;

use self::clean::CleanCommand;
use crate::args::output_args::OutputArgs;
use crate::discovery::instance::or_dash;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The verbs of `orana registry`.
#[derive(Subcommand)]
pub(crate) enum RegistryCommand {
    /// List the supported registries and config centers (the default)
    List(OutputArgs),
    /// Show the URL parameters of a registry
    Get {
        /// URL scheme, such as nacos
        scheme: String,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Remove expired entries from a Redis registry
    Clean(CleanCommand),
}

/// A URL scheme and its product.
#[derive(Serialize)]
struct SchemeDescription {
    scheme: &'static str,
    product: &'static str,
    port: Option<u16>,
    /// Parameters besides those of all registries.
    parameters: Vec<ParameterDescription>,
    /// Parameters for use as a config center. `None` if the product is none.
    config_center: Option<Vec<ParameterDescription>>,
    /// Whether it is a registry. If false, it is only a config center.
    registry: bool,
}

/// A URL parameter.
#[derive(Serialize)]
struct ParameterDescription {
    name: &'static str,
    default: &'static str,
    meaning: &'static str,
}

/// The JSON document.
#[derive(Serialize)]
struct SchemeList {
    schemes: Vec<SchemeDescription>,
    /// Parameters of all registries.
    everywhere: Vec<ParameterDescription>,
}

impl RegistryCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let (selected, output) = match self {
            RegistryCommand::List(output) => (None, output),
            RegistryCommand::Get { scheme, output } => (Some(scheme), output),
            RegistryCommand::Clean(command) => return command.run(),
        };
        let mut schemes = schemes();
        if let Some(wanted) = &selected {
            let known: Vec<&str> = schemes.iter().map(|scheme| scheme.scheme).collect();
            if !known.contains(&wanted.as_str()) {
                let message = format!(
                    "unknown registry scheme `{wanted}`; supported: `{}`",
                    known.join("`, `")
                );
                return Err(CommandError::new(FailureKind::NotFound, message));
            }
            schemes.retain(|scheme| scheme.scheme == wanted);
        }
        if output.is_structured() {
            let everywhere = describe_parameters(COMMON_PARAMETERS);
            return output.print(&SchemeList { schemes, everywhere });
        }
        match (selected.is_some(), schemes.first()) {
            (true, Some(scheme)) => scheme.print(),
            _ => list(&schemes),
        }
    }
}

/// All schemes in alphabetical order.
fn schemes() -> Vec<SchemeDescription> {
    let config_center_parameters = |scheme: &str| {
        let row = CONFIG_BACKENDS.iter().find(|row| row.scheme == scheme)?;
        Some(describe_parameters(row.description.parameters))
    };
    let of = |scheme: &'static str, about: &BackendDescription, registry: bool| SchemeDescription {
        scheme,
        product: about.product,
        port: about.port,
        parameters: if registry {
            describe_parameters(about.parameters)
        } else {
            Vec::new()
        },
        config_center: config_center_parameters(scheme),
        registry,
    };
    let is_registry = |scheme: &str| BACKENDS.iter().any(|row| row.scheme == scheme);
    let registries = BACKENDS.iter().map(|row| of(row.scheme, &row.description, true));
    let config_only = CONFIG_BACKENDS.iter().filter(|row| !is_registry(row.scheme));
    let mut all: Vec<SchemeDescription> = registries
        .chain(config_only.map(|row| of(row.scheme, &row.description, false)))
        .collect();
    all.sort_by_key(|scheme| scheme.scheme);
    all
}

fn describe_parameters(parameters: &'static [UrlParameter]) -> Vec<ParameterDescription> {
    let one = |parameter: &UrlParameter| ParameterDescription {
        name: parameter.name,
        default: parameter.default,
        meaning: parameter.meaning,
    };
    parameters.iter().map(one).collect()
}

fn list(schemes: &[SchemeDescription]) -> Result<(), CommandError> {
    let yes = |is: bool| if is { "yes" } else { "no" }.to_owned();
    let rows: Vec<_> = schemes
        .iter()
        .map(|scheme| {
            [
                scheme.scheme.to_owned(),
                or_dash(scheme.port),
                yes(scheme.registry),
                yes(scheme.config_center.is_some()),
                scheme.product.to_owned(),
            ]
        })
        .collect();
    print::table(&["SCHEME", "PORT", "REGISTRY", "CONFIG_CENTER", "PRODUCT"], &rows)?;
    print::text(&format!(
        "\n`orana registry get SCHEME` shows the URL parameters of a scheme.\nTo combine several registries, use \
         `{}://HOST?service-registry=ADDRESS,…&reference-registry=ADDRESS,…`.",
        multiple::SCHEME
    ))
}

impl SchemeDescription {
    fn print(&self) -> Result<(), CommandError> {
        let port = match self.port {
            Some(port) => format!("default port {port}"),
            None => "no default port".to_owned(),
        };
        print::text(&format!("{}://  {}; {port}", self.scheme, self.product))?;
        if self.registry {
            table("as a registry", &self.parameters)?;
        }
        if let Some(parameters) = &self.config_center {
            table("as a config center", parameters)?;
        }
        table("of all registries", &describe_parameters(COMMON_PARAMETERS))
    }
}

fn table(of: &str, parameters: &[ParameterDescription]) -> Result<(), CommandError> {
    print::text(&format!("\nURL parameters {of}:"))?;
    let row = |parameter: &ParameterDescription| {
        [
            format!("  {}", parameter.name),
            or_dash(Some(parameter.default).filter(|default| !default.is_empty())),
            parameter.meaning.to_owned(),
        ]
    };
    let rows: Vec<_> = parameters.iter().map(row).collect();
    if rows.is_empty() {
        print::text("  none")
    } else {
        print::table(&["  PARAMETER", "DEFAULT", "DESCRIPTION"], &rows)
    }
}
