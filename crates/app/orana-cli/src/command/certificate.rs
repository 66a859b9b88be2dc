//! `orana certificate create`: creates a CA and the certificates of the members of a cluster and of its
//! clients.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use orana_tls::{CertificateRequest, TlsError, create_certificates};

use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The verbs of `orana certificate`.
#[derive(Subcommand)]
pub(crate) enum CertificateCommand {
    /// Create certificates, and a certificate authority (CA) if there is none yet
    Create(CreateArgs),
}

impl CertificateCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            CertificateCommand::Create(arguments) => arguments.run(),
        }
    }
}

/// The arguments of `orana certificate create`.
#[derive(Args)]
pub(crate) struct CreateArgs {
    /// Host names or IP addresses of the members; each gets its own certificate
    #[arg(
        long = "for",
        value_name = "NAME,IP…",
        required_unless_present = "clients",
        value_delimiter = ','
    )]
    names: Vec<String>,
    /// Additional names or IP addresses that clients connect to, such as a load balancer's
    #[arg(long = "also", value_name = "NAME,IP…", requires = "names", value_delimiter = ',')]
    aliases: Vec<String>,
    /// Names of clients that need a certificate
    #[arg(long, value_name = "NAME…", value_delimiter = ',')]
    clients: Vec<String>,
    /// Output directory. If it already contains a CA, that CA signs the new certificates
    #[arg(long, value_name = "DIR", default_value = "orana-certificates")]
    out: PathBuf,
}

impl CreateArgs {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let request = CertificateRequest {
            members: without_duplicates(self.names),
            aliases: without_duplicates(self.aliases),
            clients: without_duplicates(self.clients),
        };
        let created = create_certificates(&self.out, &request).map_err(|error| {
            let kind = match error {
                TlsError::Create { .. } => FailureKind::Usage,
                _ => FailureKind::Failed,
            };
            CommandError::new(kind, error)
        })?;
        let print_directories = |heading, names: &[String], directories: &[PathBuf]| {
            let rows = names.iter().zip(directories);
            let rows = rows.map(|(name, directory)| [name.clone(), directory.display().to_string()]);
            print::table(&[heading, "DIRECTORY"], &rows.collect::<Vec<_>>())
        };
        if !request.members.is_empty() {
            print_directories("HOST", &request.members, &created.members)?;
            print::text(
                "\nCopy each directory to its host, and start the server there with `--certificates DIRECTORY`.",
            )?;
        }
        if !request.clients.is_empty() {
            print_directories("CLIENT", &request.clients, &created.clients)?;
        }
        print::text(&format!(
            "`{}` stays here: its key signs additional certificates.",
            created.ca.display()
        ))
    }
}

fn without_duplicates(mut names: Vec<String>) -> Vec<String> {
    let mut seen = Vec::new();
    names.retain(|name| {
        let is_new = !seen.contains(name);
        seen.push(name.clone());
        is_new
    });
    names
}
