//! The commands. Each has its own file and one variant here.

mod accounts;
mod api;
mod backup;
mod call;
mod capacity;
mod certificates;
mod change;
mod clean;
mod cluster;
mod consumers;
mod drain;
mod explain;
mod get;
mod import;
mod instance;
mod ls;
mod operations;
mod providers;
mod registries;
mod restore;
mod server;
mod services;
mod stat;
mod status;
mod suspects;
mod watch;

use clap::Subcommand;
use rustix::fs::Mode;
use rustix::process::umask;

use crate::failure::CommandError;

/// All commands.
#[derive(Subcommand)]
pub(crate) enum CliCommand {
    /// Run the registry server
    Server(server::ServerCommand),
    /// Show the status of a running server
    Status(status::StatusCommand),
    /// List the members of a cluster, or change them
    Cluster(cluster::ClusterCommand),
    /// Save the state of a running server in a file
    Backup(backup::BackupCommand),
    /// Create a data directory from a backup
    Restore(restore::RestoreCommand),
    /// Copy everything from another registry, to replace it
    Import(import::ImportCommand),
    /// Remove the expired entries of a Redis registry
    Clean(clean::CleanCommand),
    /// Create certificates for TLS: for the members of a cluster, and for clients
    Certificates(certificates::CertificatesCommand),
    /// List the services of a server or registry, or remove an empty one
    Services(services::ServicesCommand),
    /// List the providers of a service
    Providers(providers::ProvidersCommand),
    /// List the consumers of a service
    Consumers(consumers::ConsumersCommand),
    /// Register, renew, list and watch instances of any service on a server
    Instance(instance::InstanceCommand),
    /// Estimate the size of the machines for a number of applications
    Capacity(capacity::CapacityCommand),
    /// List the supported registries and their URL parameters
    Registries(registries::RegistriesCommand),
    /// Print changes of the providers of a service until interrupted
    Watch(watch::WatchCommand),
    /// Call a method of a service
    Call(call::CallCommand),
    /// Explain which providers a call can reach and why, without calling them
    Explain(explain::ExplainCommand),
    /// Take a host or an instance out of all lists before it is stopped, or bring it back
    Drain(drain::DrainCommand),
    /// List the instances whose clients may have ended, or take them out of the lists
    Suspects(suspects::SuspectsCommand),
    /// Change a time-out, weight, route or other rule of running Dubbo applications
    Change(change::ChangeCommand),
    /// Undo a change of rules or configurations
    Undo(change::UndoCommand),
    #[command(flatten)]
    Operations(operations::OperationsCommand),
    /// Send any request of the HTTP API, and print its answer
    Api(api::ApiCommand),
    /// List and change the users of a server
    Users(accounts::UsersCommand),
    /// List, create and revoke the tokens of a server
    Tokens(accounts::TokensCommand),
    /// List the child nodes of a path (Orana or ZooKeeper)
    Ls(ls::LsCommand),
    /// Print the data of a node (Orana or ZooKeeper)
    Get(get::GetCommand),
    /// Show the metadata of a node: times, versions and sizes (Orana or ZooKeeper)
    Stat(stat::StatCommand),
}

impl CliCommand {
    /// Runs the command.
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            CliCommand::Server(command) => command.run(),
            CliCommand::Status(command) => command.run(),
            CliCommand::Cluster(command) => command.run(),
            CliCommand::Backup(command) => command.run(),
            CliCommand::Restore(command) => command.run(),
            CliCommand::Import(command) => command.run(),
            CliCommand::Clean(command) => command.run(),
            CliCommand::Certificates(command) => command.run(),
            CliCommand::Services(command) => command.run(),
            CliCommand::Providers(command) => command.run(),
            CliCommand::Consumers(command) => command.run(),
            CliCommand::Instance(command) => command.run(),
            CliCommand::Capacity(command) => command.run(),
            CliCommand::Registries(command) => command.run(),
            CliCommand::Watch(command) => command.run(),
            CliCommand::Call(command) => command.run(),
            CliCommand::Explain(command) => command.run(),
            CliCommand::Drain(command) => command.run(),
            CliCommand::Suspects(command) => command.run(),
            CliCommand::Change(command) => command.run(),
            CliCommand::Undo(command) => command.run(),
            CliCommand::Operations(command) => command.run(),
            CliCommand::Api(command) => command.run(),
            CliCommand::Users(command) => command.run(),
            CliCommand::Tokens(command) => command.run(),
            CliCommand::Ls(command) => command.run(),
            CliCommand::Get(command) => command.run(),
            CliCommand::Stat(command) => command.run(),
        }
    }
}

/// Lets only the user of this process read the files that it creates. For commands that write a data
/// directory, because it contains the secrets of sessions.
fn keep_new_files_private() {
    umask(Mode::RWXG | Mode::RWXO);
}
