//! Decides how the server starts in a container: its mode, its default settings and what to tell the user. Does no I/O.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use orana_server::config::{LoadedConfig, SettingOrigin};

use super::mounts::MountTable;
use super::nacos_environment::{APPLICATION_PORT, CONSOLE_PORT, NacosEnvironment};

const DEFAULT_DATA: &str = "/data/orana";
/// Of those on a volume, the one that has data is used, or else the first.
/// A subdirectory leaves the files of Nacos intact for a rollback.
pub(crate) const DATA_DIRECTORIES: [&str; 2] = [DEFAULT_DATA, "/home/nacos/data/orana"];

const CLOSED_HINTS: [&str; 3] = [
    "this server is closed: it accepts neither anonymous clients nor passwords. There are two ways to start it",
    "for development, without authentication: set MODE=standalone",
    "with authentication: set NACOS_AUTH_ENABLE=true, or use deploy/compose.yaml, which adds TLS and backups",
];

/// Everything that the decision depends on.
pub(super) struct ContainerFacts {
    /// The user's own Orana settings, which override every default of the image.
    pub(super) given: LoadedConfig,
    pub(super) nacos: NacosEnvironment,
    pub(super) mounts: MountTable,
    /// Those of the [`DATA_DIRECTORIES`] that are not empty.
    pub(super) directories_with_data: Vec<&'static str>,
    pub(super) uses_host_network: bool,
    /// Whether the data directory has users or tokens. Finding out takes as long as a start, so it is only looked up if
    /// [`ContainerFacts::selects_development`].
    pub(super) has_accounts: bool,
}

/// How to start the server.
#[derive(Debug)]
pub(super) struct StartPlan {
    /// Names and values of settings that the user has not set.
    pub(super) defaults: Vec<(String, String)>,
    /// One log line each.
    pub(super) warnings: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StartMode {
    Development,
    /// Replaces a Nacos 3 server with its defaults: applications are anonymous, and operators log in.
    OperatorLogin,
    /// Replaces a Nacos server that requires a login.
    Authenticated,
    /// No Nacos setting selects a mode. Orana's own settings decide, and by default they let no client in.
    Native,
}

impl ContainerFacts {
    /// Fails if more than one volume has data.
    pub(super) fn data_directory(&self) -> Result<PathBuf, &'static str> {
        if self.is_given("data") {
            return Ok(self.given.config.data.clone());
        }
        let (with_data, empty): (Vec<&str>, Vec<&str>) = DATA_DIRECTORIES
            .into_iter()
            .filter(|directory| self.mounts.is_on_volume(Path::new(directory)))
            .partition(|directory| self.directories_with_data.contains(directory));
        match with_data.as_slice() {
            [] => Ok(PathBuf::from(empty.first().copied().unwrap_or(DEFAULT_DATA))),
            [directory] => Ok(PathBuf::from(*directory)),
            _ => Err(
                "both /data/orana and /home/nacos/data/orana have data or are unreadable; set ORANA_DATA to the \
                 one to use, or remove the other mount",
            ),
        }
    }

    /// Whether `MODE=standalone` selects development mode, provided that there are no accounts.
    pub(super) fn selects_development(&self) -> bool {
        self.nacos.is_standalone()
            && !self.nacos.enables_auth()
            && !self.nacos.implies_operator_login()
            && !self.is_given("dev")
            // Someone who configures how clients log in does not expect an open server.
            && !self.is_given("plain-logins")
            && !self.is_given("certificates")
            && self.given.config.setting_that_excludes_dev().is_none()
    }

    fn is_given(&self, key: &str) -> bool {
        self.given.origin(key) != Some(&SettingOrigin::Default)
    }
}

/// Returns the plan, or the reason why the server must not start.
pub(super) fn decide(facts: &ContainerFacts) -> Result<StartPlan, &'static str> {
    let mode = select_mode(facts)?;
    let data = facts.data_directory()?;
    Ok(StartPlan {
        defaults: defaults(facts, mode, &data),
        warnings: warnings(facts, mode, &data),
    })
}

fn select_mode(facts: &ContainerFacts) -> Result<StartMode, &'static str> {
    let config = &facts.given.config;
    if facts.nacos.is_cluster() && config.peer.is_none() {
        // Each container would become a registry of its own, and clients would see different data.
        return Err(
            "MODE=cluster and NACOS_SERVERS do not form an Orana cluster; set one up with `orana init` or the \
                    Helm chart, or set MODE=standalone for a single server",
        );
    }
    if config.dev && facts.nacos.enables_auth() {
        return Err(
            "`dev` disables authentication, but NACOS_AUTH_ENABLE or its property enables it; remove one of them",
        );
    }
    Ok(if config.dev || (facts.selects_development() && !facts.has_accounts) {
        StartMode::Development
    } else if facts.nacos.is_standalone() && facts.nacos.implies_operator_login() && !facts.nacos.enables_auth() {
        StartMode::OperatorLogin
    } else if facts.nacos.is_standalone() || facts.nacos.enables_auth() {
        StartMode::Authenticated
    } else {
        StartMode::Native
    })
}

fn defaults(facts: &ContainerFacts, mode: StartMode, data: &Path) -> Vec<(String, String)> {
    let mut defaults = Vec::new();
    let mut set = |key: &str, value: &str| {
        if !facts.is_given(key) {
            defaults.push((key.to_owned(), value.to_owned()));
        }
    };
    set("data", &data.to_string_lossy());
    set("zookeeper", "0.0.0.0:2181");
    set("http", "0.0.0.0:7710");
    set("eureka", "0.0.0.0:8761");
    let nacos_port = facts.nacos.port(APPLICATION_PORT).unwrap_or(8848);
    set("nacos", &format!("0.0.0.0:{nacos_port}"));
    if let Some(path) = facts.nacos.context_path() {
        set("nacos-context-path", path);
    }

    // On the host's network, port 8080 usually belongs to an application.
    let needs_console_port = mode != StartMode::Native && !facts.uses_host_network && nacos_port != 8080;
    if let Some(port) = facts.nacos.port(CONSOLE_PORT).or(needs_console_port.then_some(8080)) {
        set("nacos-console", &format!("0.0.0.0:{port}"));
    }
    if mode != StartMode::Native {
        // The usual service name. Hutool and PowerShell identify as browsers, so their host name is checked.
        set("host-names", "nacos");
    }
    match mode {
        StartMode::Development => set("dev", "true"),
        StartMode::OperatorLogin | StartMode::Authenticated => {
            if mode == StartMode::OperatorLogin {
                set("anonymous", "nacos");
            }
            set("console-on-nacos-port", "true");
            // Nacos accepts passwords without TLS, and without certificates there is no other way to log in.
            if facts.given.config.certificates.is_none() {
                set("plain-logins", "zookeeper,nacos,eureka,http");
            }
        }
        StartMode::Native => {}
    }
    defaults
}

fn warnings(facts: &ContainerFacts, mode: StartMode, data: &Path) -> Vec<String> {
    let config = &facts.given.config;
    let mut warnings = facts.nacos.warnings();
    if !facts.mounts.is_on_volume(data) {
        let target = if facts.is_given("data") {
            "there"
        } else {
            "at /data or /home/nacos/data"
        };
        warnings.push(format!(
            "`{}` is not on a volume, so all data is lost when the container is removed; mount a volume {target}",
            data.display()
        ));
    }
    let lets_clients_in =
        config.anonymous.is_some() || config.certificates.is_some() || !config.plain_logins.is_empty();
    match mode {
        StartMode::Native if !lets_clients_in => warnings.extend(CLOSED_HINTS.map(str::to_owned)),
        StartMode::Authenticated if facts.has_accounts => {
            warnings.push("authentication stays enabled because the data directory has users or tokens".to_owned());
        }
        StartMode::OperatorLogin if config.first_administrator_password_file.is_none() => warnings.push(
            "as in Nacos 3, applications need no login, but the console and the admin API do. There is no default \
             account. After the first start, create the administrator with `docker exec -it CONTAINER orana user setup \
             admin`. For development without any login, set ORANA_DEV=true"
                .to_owned(),
        ),
        StartMode::Authenticated if config.first_administrator_password_file.is_none() => warnings.push(
            "authentication is enabled, and there is no default account. After the first start, create the \
             administrator with `docker exec -it CONTAINER orana user setup admin`"
                .to_owned(),
        ),
        _ => {}
    }
    warnings
}
