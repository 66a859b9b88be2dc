//! `orana init`: writes certificates and settings for each host of a secure cluster. It changes no file of a
//! host that exists, so a second run adds members.

mod plan;
mod settings;

use std::fs::{self, DirBuilder};
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use clap::Args;
use orana_tls::{CertificateRequest, TlsError, create_certificates};

use self::plan::{CA_FILE, ClusterPlan, HAPROXY_FILE, PLAN_FILE, url_host};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// Where `orana.service` reads the settings.
const CONFIG_DIRECTORY: &str = "/etc/orana";
const SETTINGS_FILE: &str = "orana.toml";

/// The arguments of `orana init`.
#[derive(Args)]
#[command(after_help = "\
To add a member, rerun the command in the same directory with the full member list. The CA, the options of the first
run and the files of existing members are kept.

Examples:
  orana init --members a,b,c
  orana init --members a,b,c --behind-proxy 10.0.0.5 --also registry.example.com
  orana init --members 10.0.0.1,10.0.0.2,10.0.0.3 --also registry.example.com --anonymous zookeeper")]
pub(crate) struct InitCommand {
    /// Host names or IP addresses of all members, reachable by both peers and clients
    #[arg(long, required = true, value_name = "NAME,IP…", value_delimiter = ',')]
    members: Vec<String>,
    /// Additional names or IP addresses that clients connect to, such as a load balancer's
    #[arg(long, value_name = "NAME,IP…", value_delimiter = ',')]
    also: Vec<String>,
    /// IP addresses of the HAProxy hosts in front of the members. Also writes haproxy.cfg
    #[arg(long, value_name = "IP,…", value_delimiter = ',')]
    behind_proxy: Vec<IpAddr>,
    /// Protocols that allow anonymous clients, for example while migrating from ZooKeeper. dubbo also opens its port
    #[arg(long, value_name = "PROTOCOL,…", value_delimiter = ',')]
    #[arg(value_parser = ["zookeeper", "nacos", "eureka", "dubbo", "http"])]
    anonymous: Vec<String>,
    /// Require TLS for application logins. Operator logins always require TLS
    #[arg(long)]
    tls_logins: bool,
    /// Output directory for the CA and one subdirectory per host
    #[arg(long, value_name = "DIR", default_value = "orana-cluster")]
    out: PathBuf,
}

impl InitCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let out = &self.out;
        let earlier = read_plan(out)?;
        let asked = ClusterPlan {
            members: self.members,
            also: self.also,
            behind_proxy: self.behind_proxy,
            anonymous: self.anonymous,
            tls_logins: self.tls_logins,
        };
        let plan = asked.complete(earlier.as_ref()).map_err(usage)?;
        let new = missing_hosts(out, &plan)?;
        write_hosts(out, &plan, &new)?;

        let row = |name: &String| {
            let state = if new.contains(name) { "written" } else { "unchanged" };
            [name.clone(), out.join(name).display().to_string(), state.to_owned()]
        };
        let rows: Vec<_> = plan.members.iter().map(row).collect();
        print::table(&["HOST", "DIRECTORY", "FILES"], &rows)?;
        print::text(&next_steps(out, &plan, &new, earlier.as_ref()))?;
        if plan.members.len() == 2 {
            print::note("warning: two members need each other, so they stop more often than one; use three");
        }
        Ok(())
    }
}

fn usage(message: String) -> CommandError {
    CommandError::new(FailureKind::Usage, message)
}

fn cannot(action: &str, path: &Path, error: impl std::fmt::Display) -> CommandError {
    let message = format!("cannot {action} `{}`: {error}", path.display());
    CommandError::new(FailureKind::Failed, message)
}

/// The plan of an earlier run, if there was one.
fn read_plan(out: &Path) -> Result<Option<ClusterPlan>, CommandError> {
    let file = out.join(PLAN_FILE);
    let text = match fs::read_to_string(&file) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(cannot("read", &file, error)),
    };
    let key = out.join("authority/ca-key.pem");
    if !key.exists() {
        return Err(usage(format!(
            "`{}` is missing; bring it back, because the members reject the certificates of a new CA",
            key.display()
        )));
    }
    toml::from_str(&text).map_err(|error| cannot("read", &file, error.message()))
}

/// The members without a directory. Fails if there is nothing to do.
fn missing_hosts(out: &Path, plan: &ClusterPlan) -> Result<Vec<String>, CommandError> {
    let mut missing = Vec::new();
    for name in &plan.members {
        let directory = out.join(name);
        if !directory.exists() {
            missing.push(name.clone());
        } else if !directory.join(SETTINGS_FILE).exists() {
            return Err(usage(format!(
                "`{}` exists, but has no `{SETTINGS_FILE}`; move it away, or choose another `--out`",
                directory.display()
            )));
        }
    }
    if missing.is_empty() {
        return Err(usage(format!(
            "`{}` has all these hosts already, and nothing was written; to get new files for one, move its \
             directory away",
            out.display()
        )));
    }
    Ok(missing)
}

fn write_hosts(out: &Path, plan: &ClusterPlan, new: &[String]) -> Result<(), CommandError> {
    let request = CertificateRequest {
        members: new.to_vec(),
        aliases: plan.aliases(),
        clients: Vec::new(),
    };
    let created = create_certificates(out, &request).map_err(|error| match error {
        TlsError::Create { .. } => CommandError::new(FailureKind::Usage, error),
        _ => CommandError::new(FailureKind::Failed, error),
    })?;
    for (name, directory) in new.iter().zip(&created.members) {
        let text = settings::render(plan, name);
        arrange_host(directory, &text).map_err(|error| cannot("write to", directory, error))?;
    }
    let ca = out.join(CA_FILE);
    if !ca.exists() {
        fs::copy(created.ca.join("ca.pem"), &ca).map_err(|error| cannot("write", &ca, error))?;
    }
    if !plan.behind_proxy.is_empty() {
        let file = out.join(HAPROXY_FILE);
        fs::write(&file, settings::render_haproxy(plan)).map_err(|error| cannot("write", &file, error))?;
    }
    let file = out.join(PLAN_FILE);
    let text = toml::to_string(plan).map_err(|error| cannot("write", &file, error))?;
    let text = format!("# `orana init` reads this file when it adds a member.\n{text}");
    fs::write(&file, text).map_err(|error| cannot("write", &file, error))
}

/// Gives a directory with new certificates the layout of `/etc/orana`. The settings come last, so that they mark a
/// complete directory.
fn arrange_host(directory: &Path, settings: &str) -> io::Result<()> {
    let certificates = directory.join("certificates");
    DirBuilder::new().mode(0o700).create(&certificates)?;
    for name in ["ca.pem", "certificate.pem", "key.pem"] {
        fs::rename(directory.join(name), certificates.join(name))?;
    }
    let file = directory.join(SETTINGS_FILE);
    fs::write(&file, settings)?;
    // It has no secret, and the user of the server must read it whatever the umask of the operator is.
    fs::set_permissions(&file, fs::Permissions::from_mode(0o644))
}

fn next_steps(out: &Path, plan: &ClusterPlan, new: &[String], earlier: Option<&ClusterPlan>) -> String {
    let out = out.display();
    let mut lines = Vec::new();
    if earlier.is_none() && plan.allows_anonymous("zookeeper") {
        lines.push(
            "\nTo take over the data directory of a ZooKeeper, leave out `systemctl` below, and start the servers \
             after\n`orana import`. Servers that start before it form an empty cluster."
                .to_owned(),
        );
    }
    lines.push("\nCopy each directory to its host, and start the server there, as root:\n".to_owned());
    for name in new {
        let host = url_host(name);
        lines.push(format!("  scp -r {out}/{name}/* {host}:{CONFIG_DIRECTORY}"));
        lines.push(format!(
            "  ssh {name} 'chown -R orana: {CONFIG_DIRECTORY}/certificates && systemctl enable --now orana'"
        ));
    }
    if !plan.behind_proxy.is_empty() {
        lines.push(
            "\nGive HAProxy its configuration. This replaces the current one, with any changes of yours:\n".to_owned(),
        );
    }
    for proxy in &plan.behind_proxy {
        let host = url_host(&proxy.to_string());
        lines.push(format!("  scp {out}/{HAPROXY_FILE} {host}:/etc/haproxy/haproxy.cfg"));
        lines.push(format!("  ssh {proxy} systemctl reload-or-restart haproxy"));
    }
    if earlier.is_some() {
        lines.push(
            "\nIf you have changed the settings on the other hosts, make the same changes first. A new member \
             joins automatically;\n`orana cluster` shows it."
                .to_owned(),
        );
    } else if let Some(first) = plan.members.first() {
        lines.push(format!(
            "\nWhen all run, create the administrator on {first}:\n\n  \
             orana user setup admin\n  orana login --user admin\n  orana cluster check\n\n\
             The console is https://{}:7710. Browsers and other clients with TLS need `{out}/{CA_FILE}`.",
            url_host(first)
        ));
    }
    lines.push(format!(
        "Keep `{out}` private: it has the keys of all members, and signs the certificates of further ones."
    ));
    lines.join("\n")
}
