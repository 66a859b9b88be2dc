//! Interprets the settings of a container that was configured for `nacos/nacos-server`. The README of
//! `nacos-group/nacos-docker` lists its variables.

use std::collections::BTreeMap;

/// Where compose files mount the properties of Nacos.
pub(super) const PROPERTIES_FILES: [&str; 2] = [
    "/home/nacos/conf/application.properties",
    "/home/nacos/init.d/custom.properties",
];
pub(super) const APPLICATION_PORT: &str = "NACOS_APPLICATION_PORT";
pub(super) const CONSOLE_PORT: &str = "NACOS_CONSOLE_PORT";

/// The variable of the Nacos image, and the other spelling that Spring Boot accepts.
const CONTEXT_PATH_VARIABLES: [&str; 2] = ["SERVER_SERVLET_CONTEXTPATH", "SERVER_SERVLET_CONTEXT_PATH"];
const AUTH_PROPERTIES: [&str; 3] = [
    "nacos.core.auth.enabled",
    "nacos.core.auth.admin.enabled",
    "nacos.core.auth.console.enabled",
];
/// The variables of the Nacos image, and the two spellings that Spring Boot binds to each property. A login for only the
/// console or the admin API counts too, because development mode would open both.
const AUTH_VARIABLES: [&str; 9] = [
    "NACOS_AUTH_ENABLE",
    "NACOS_AUTH_ADMIN_ENABLE",
    "NACOS_AUTH_CONSOLE_ENABLE",
    "NACOS_CORE_AUTH_ENABLED",
    "NACOS_CORE_AUTH_ADMIN_ENABLED",
    "NACOS_CORE_AUTH_CONSOLE_ENABLED",
    AUTH_PROPERTIES[0],
    AUTH_PROPERTIES[1],
    AUTH_PROPERTIES[2],
];
/// The image of Nacos 3 does not start without these, because its console and admin API need a login by default.
const NACOS_3_VARIABLES: [&str; 3] = [
    "NACOS_AUTH_TOKEN",
    "NACOS_AUTH_IDENTITY_KEY",
    "NACOS_AUTH_IDENTITY_VALUE",
];
/// The variables that turn off those two logins.
const OPERATOR_LOGIN_VARIABLES: [&str; 2] = ["NACOS_AUTH_ADMIN_ENABLE", "NACOS_AUTH_CONSOLE_ENABLE"];
const DATABASE_PREFIXES: [&str; 4] = ["MYSQL_", "SPRING_DATASOURCE_", "SPRING_SQL_", "DB_"];
const OTHER_PREFIXES: [&str; 10] = [
    "NACOS_",
    "nacos.",
    "JVM_",
    "JAVA_OPT",
    "PREFER_HOST_MODE",
    "FUNCTION_MODE",
    "EMBEDDED_STORAGE",
    "TOMCAT_",
    "SERVER_SERVLET_",
    "TIME_ZONE",
];
const IMPORT_HINT: &str = "Orana does not use a database. To import the configs of a Nacos SQL dump, run `orana config \
    import FILE.sql`, or mount the dump and set ORANA_LOAD_CONFIGS=FILE.sql (`--load-configs FILE.sql`)";

/// The variables and mounted properties of the container.
pub(super) struct NacosEnvironment {
    /// Without empty variables, which the Nacos image treats as unset.
    variables: BTreeMap<String, String>,
    /// The content of the [`PROPERTIES_FILES`].
    properties: String,
}

impl NacosEnvironment {
    pub(super) fn new(variables: &[(String, String)], properties: String) -> NacosEnvironment {
        let set = variables.iter().filter(|(_, value)| !value.is_empty());
        NacosEnvironment {
            variables: set.cloned().collect(),
            properties,
        }
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(|value| value.trim())
    }

    pub(super) fn is_standalone(&self) -> bool {
        self.get("MODE") == Some("standalone")
    }

    /// Nacos runs as a cluster unless it is told otherwise.
    pub(super) fn is_cluster(&self) -> bool {
        self.get("MODE") == Some("cluster") || (!self.is_standalone() && self.get("NACOS_SERVERS").is_some())
    }

    /// Whether any variable, JVM option or property enables authentication. A value that is not clearly false counts as
    /// true, so that a typo cannot open the server.
    pub(super) fn enables_auth(&self) -> bool {
        // JSON can nest the property in many ways, so any mention counts.
        if self
            .get("SPRING_APPLICATION_JSON")
            .is_some_and(|json| json.contains("auth"))
        {
            return true;
        }
        // Many variables end up on the JVM's command line, such as JAVA_OPT_EXT and JDK_JAVA_OPTIONS.
        let options = self
            .variables
            .values()
            .flat_map(|options| options.split([' ', '\t', '\n', '"', '\'']));
        let assignments = options
            .map(|option| option.trim_start_matches(['-', 'D']))
            .chain(self.properties.lines());
        let from_properties = assignments.filter_map(|assignment| self.auth_property(assignment));
        let from_variables = AUTH_VARIABLES.into_iter().filter_map(|name| self.get(name));
        from_variables.chain(from_properties).any(|value| !is_false(value))
    }

    /// Whether these are the variables of Nacos 3, with its default of a login for the console or the admin API.
    pub(super) fn implies_operator_login(&self) -> bool {
        let is_off = |name: &str| self.get(name).is_some_and(is_false);
        NACOS_3_VARIABLES.into_iter().any(|name| self.get(name).is_some())
            && !OPERATOR_LOGIN_VARIABLES.into_iter().all(is_off)
    }

    /// The value, if `assignment` sets one of the [`AUTH_PROPERTIES`]. Resolves the placeholder `${VARIABLE:default}`.
    fn auth_property<'a>(&'a self, assignment: &'a str) -> Option<&'a str> {
        let rest = AUTH_PROPERTIES
            .into_iter()
            .find_map(|name| assignment.trim().strip_prefix(name))?;
        let value = rest.trim_start_matches(['=', ':', ' ']);
        let placeholder = value
            .strip_prefix("${")
            .and_then(|rest| rest.strip_suffix('}')?.split_once(':'));
        Some(match placeholder {
            Some((variable, default)) => self.get(variable).unwrap_or(default),
            None => value,
        })
    }

    /// `None` unless the variable is a port number. Kubernetes sets these names to URLs if a Service matches them.
    pub(super) fn port(&self, name: &str) -> Option<u16> {
        self.get(name)?.parse().ok()
    }

    pub(super) fn context_path(&self) -> Option<&str> {
        CONTEXT_PATH_VARIABLES.into_iter().find_map(|name| self.get(name))
    }

    /// Log lines about what has no effect. They contain no values, which may be passwords.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(names) = self.ignored_variables(&OTHER_PREFIXES) {
            warnings.push(format!("ignoring Nacos variables that do not apply to Orana: {names}"));
        }
        if let Some(names) = self.ignored_variables(&DATABASE_PREFIXES) {
            warnings.push(format!("ignoring {names}: {IMPORT_HINT}"));
        }
        if !self.properties.trim().is_empty() {
            warnings.push(format!(
                "ignoring the mounted Nacos properties, except for those that enable authentication: {IMPORT_HINT}"
            ));
        }
        warnings
    }

    /// The names with one of the `prefixes`, separated by commas; `None` if there are none.
    fn ignored_variables(&self, prefixes: &[&str]) -> Option<String> {
        let mut names = Vec::new();
        for name in self.variables.keys().map(String::as_str) {
            let is_port = [APPLICATION_PORT, CONSOLE_PORT].contains(&name) && self.port(name).is_some();
            let selects_mode = AUTH_VARIABLES.contains(&name) || NACOS_3_VARIABLES.contains(&name);
            let is_used = is_port || selects_mode || CONTEXT_PATH_VARIABLES.contains(&name);
            if !is_used && prefixes.iter().any(|prefix| name.starts_with(prefix)) {
                names.push(name);
            }
        }
        (!names.is_empty()).then(|| names.join(", "))
    }
}

fn is_false(value: &str) -> bool {
    let word = value.trim_matches(['"', '\'']).to_ascii_lowercase();
    matches!(word.as_str(), "false" | "no" | "off" | "0")
}
