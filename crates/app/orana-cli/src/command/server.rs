//! `orana server`: loads the settings, starts logging and runs the server until it receives a signal.

use std::env;
use std::future::Future;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process;

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, FromArgMatches};
use orana_server::config::{ConfigFile, ConfigSources, KEYS, ServerConfig};
use orana_server::{ReadyReport, ServerError};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

use crate::connection::local_member;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::{logging, print};

/// The configuration file that is read by default, if it exists.
const DEFAULT_FILE: &str = "orana.toml";

/// The arguments of `orana server`. The settings come from the table [`KEYS`].
pub(crate) struct ServerCommand {
    file: Option<PathBuf>,
    print_config: bool,
    settings: Vec<(String, String)>,
}

impl ServerCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        self.run_with(&self.sources()?, &[])
    }

    /// Collects the settings from the configuration file, the environment and the flags.
    pub(crate) fn sources(&self) -> Result<ConfigSources, CommandError> {
        let file = read_file(self.file.as_deref())?;
        let variables = env::vars_os()
            .map(|(name, value)| {
                (
                    name.to_string_lossy().into_owned(),
                    value.to_string_lossy().into_owned(),
                )
            })
            .collect();
        Ok(ConfigSources {
            file,
            variables,
            flags: self.settings.clone(),
        })
    }

    /// Runs the server with the settings in `sources`. `warnings` are logged as soon as logging has started.
    pub(crate) fn run_with(&self, sources: &ConfigSources, warnings: &[String]) -> Result<(), CommandError> {
        let loaded = ServerConfig::load(sources).map_err(|error| CommandError::new(FailureKind::Usage, error))?;
        if self.print_config {
            return print::text(&loaded.to_string());
        }
        logging::start(loaded.config.log_level, loaded.config.log_format);
        for warning in loaded.warnings().chain(warnings.iter().cloned()) {
            tracing::warn!("{warning}");
        }
        let config = loaded.config;
        orana_server::end_process_on_panic();
        super::keep_new_files_private();
        for warning in config.access_warnings() {
            tracing::warn!("{warning}");
        }
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        let runtime = runtime.map_err(|error| {
            CommandError::new(FailureKind::Failed, format_args!("cannot start the runtime: {error}"))
        })?;
        runtime.block_on(async {
            let ending = shutdown_signal().map_err(|error| {
                CommandError::new(
                    FailureKind::Failed,
                    format_args!("cannot install signal handlers: {error}"),
                )
            })?;
            let settings = config.clone();
            let on_ready = |ready: &ReadyReport| {
                announce_ports(ready, &settings);
                print_ready_line(ready);
            };
            let outcome = orana_server::run(config, ending, on_ready).await;
            if matches!(outcome, Err(ServerError::Resync)) {
                tracing::warn!(error = %restart_process(), "cannot restart this process");
            }
            outcome.map_err(|error| CommandError::new(FailureKind::Failed, error))
        })
    }
}

/// Replaces this process with a new one that has the same ID and arguments. Returns only if that fails.
fn restart_process() -> io::Error {
    match env::current_exe() {
        Ok(binary) => process::Command::new(binary).args(env::args_os().skip(1)).exec(),
        Err(error) => error,
    }
}

fn announce_ports(ready: &ReadyReport, config: &ServerConfig) {
    for (protocol, mode) in [("http", config.http_tls), ("zookeeper", config.zookeeper_tls)] {
        if let Some(address) = ready.address(protocol)
            && let Err(error) = local_member::announce(protocol, address, mode, config)
        {
            tracing::warn!(%error, protocol, "commands on this host need `--ca` for this port");
        }
    }
}

/// Scripts wait for this line. It is not a log line, so it appears at every log level and in every format.
fn print_ready_line(ready: &ReadyReport) {
    let _ = writeln!(io::stderr(), "{ready}");
}

/// Reads the given file, or `orana.toml` if it exists.
fn read_file(named: Option<&Path>) -> Result<Option<ConfigFile>, CommandError> {
    let path = named.unwrap_or(Path::new(DEFAULT_FILE));
    match std::fs::read_to_string(path) {
        Ok(text) => Ok(Some(ConfigFile {
            path: path.to_owned(),
            text,
        })),
        Err(error) if named.is_none() && error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(CommandError::new(
            FailureKind::Usage,
            format_args!("cannot read `{}`: {error}", path.display()),
        )),
    }
}

/// Completes at the first SIGTERM or SIGINT. A second signal exits the process immediately.
fn shutdown_signal() -> io::Result<impl Future<Output = ()> + Send + 'static> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let (first, heard) = oneshot::channel();
    tokio::spawn(async move {
        let signal = next_signal(&mut terminate, &mut interrupt).await;
        tracing::info!(signal, "shutting down; send a second signal to exit immediately");
        let _ = first.send(());
        let signal = next_signal(&mut terminate, &mut interrupt).await;
        // The exit code that shells use for a process killed by this signal.
        process::exit(128 + signal);
    });
    Ok(async {
        // The sender is dropped only with the runtime, when this future no longer runs.
        let _ = heard.await;
    })
}

async fn next_signal(terminate: &mut Signal, interrupt: &mut Signal) -> i32 {
    tokio::select! {
        _ = terminate.recv() => SignalKind::terminate().as_raw_value(),
        _ = interrupt.recv() => SignalKind::interrupt().as_raw_value(),
    }
}

// The flags come from the table of settings, which a derived parser cannot use.
impl Args for ServerCommand {
    fn augment_args(command: clap::Command) -> clap::Command {
        let file = Arg::new("config")
            .long("config")
            .value_name("FILE")
            .env("ORANA_CONFIG")
            .value_parser(clap::value_parser!(PathBuf))
            .help(format!("Configuration file [default: {DEFAULT_FILE}, if it exists]"));
        let print = Arg::new("print-config")
            .long("print-config")
            .action(ArgAction::SetTrue)
            .help("Print the effective settings with their origins and exit");
        let settings = KEYS.iter().map(|key| {
            let default = match key.default() {
                default if default.is_empty() => default,
                default => format!("default: {default}; "),
            };
            let flag = Arg::new(key.name)
                .long(key.name)
                .hide(key.is_for_tests())
                .value_name(key.placeholder())
                .help(format!("{} [{default}{}]", key.doc, key.variable()));
            match key.is_flag() {
                true => flag.num_args(0..=1).default_missing_value("true"),
                // Accept `-1` as a value, so that the configuration rejects it with a reason.
                false => flag.allow_hyphen_values(true),
            }
        });
        command.arg(file).arg(print).args(settings).after_help(
            "Each option `--a-b` can also be set as `a-b` in the configuration file or as the environment variable \
             ORANA_A_B. Options override variables, and variables override the file.",
        )
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        ServerCommand::augment_args(command)
    }
}

impl FromArgMatches for ServerCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ServerCommand, clap::Error> {
        let given = |key: &str| {
            let value = matches
                .get_one::<String>(key)
                .filter(|_| matches.value_source(key) == Some(ValueSource::CommandLine));
            value.map(|value| (key.to_owned(), value.clone()))
        };
        Ok(ServerCommand {
            file: matches.get_one::<PathBuf>("config").cloned(),
            print_config: matches.get_flag("print-config"),
            settings: KEYS.iter().filter_map(|key| given(key.name)).collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = ServerCommand::from_arg_matches(matches)?;
        Ok(())
    }
}
