//! The commands. Each has its own file, and one line in the list below.

mod accounts;
mod api;
mod backup;
mod call;
mod capacity;
mod certificates;
mod change;
mod clean;
mod clients;
mod cluster;
mod config;
mod consumers;
mod context;
mod demo;
mod drain;
mod explain;
mod export;
mod import;
mod init;
mod instance;
mod login;
mod namespace;
mod operations;
mod providers;
mod registries;
mod restore;
mod rule;
pub(crate) mod server;
mod services;
mod shell;
mod site_policy;
mod sites;
mod status;
mod suspects;
mod tree;
mod watch;

use clap::Subcommand;
use rustix::fs::Mode;
use rustix::process::umask;

use crate::failure::CommandError;
use crate::operator_args::OperatorArgs;

/// Declares the commands under the headings of the help. `Name(Arguments)` runs `Arguments::run`, and
/// `Name(Arguments) => function` runs the function.
macro_rules! commands {
    ($($heading:literal {
        $($(#[$attribute:meta])* $name:ident($arguments:ty) $(=> $function:path)?,)*
    })*) => {
        /// All commands.
        #[derive(Subcommand)]
        pub(crate) enum CliCommand {
            $($($(#[$attribute])* $name($arguments),)*)*
        }

        /// The headings of the help, each with its variants of [`CliCommand`].
        pub(crate) const GROUPS: &[(&str, &[&str])] = &[$(($heading, &[$(stringify!($name)),*])),*];

        impl CliCommand {
            /// Runs the command.
            pub(crate) fn run(self) -> Result<(), CommandError> {
                match self {
                    $($(CliCommand::$name(arguments) => commands!(@run arguments $($function)?),)*)*
                }
            }
        }
    };
    (@run $arguments:ident) => { $arguments.run() };
    (@run $arguments:ident $function:path) => { $function($arguments) };
}

commands! {
    "Start" {
        /// Try Orana: a temporary server with a small shop that runs on it
        Demo(demo::DemoCommand),
        /// Run the server
        Server(server::ServerCommand),
        /// Log in to a server, and save it for the next commands
        Login(login::LoginCommand),
        /// List the saved servers, or choose one
        Context(context::ContextCommand),
    }
    "Services" {
        /// List the services of a server or registry, or remove an empty one
        Services(services::ServicesCommand),
        /// List the providers of a service
        Providers(providers::ProvidersCommand),
        /// List the consumers of a service
        Consumers(consumers::ConsumersCommand),
        /// List the applications with their Dubbo versions
        Applications(operations::SearchArgs) => operations::applications,
        /// Register, change, list and watch instances of any service
        Instance(instance::InstanceCommand),
        /// Print changes of the providers of a service until interrupted
        Watch(watch::WatchCommand),
        /// Call a method of a service
        Call(call::CallCommand),
    }
    "Configurations and traffic" {
        /// List, read, publish, compare and roll back configurations
        #[command(alias = "configs")]
        Config(config::ConfigCommand),
        /// List, create, rename, delete and compare namespaces
        #[command(alias = "namespaces")]
        Namespace(namespace::NamespaceCommand),
        /// List and change time-outs, weights, routes and other rules of Dubbo applications
        Rule(rule::RuleCommand),
        /// Take a host or an instance out of all lists before it is stopped, or bring it back
        Drain(drain::DrainCommand),
        /// Undo a change of rules or configurations
        Undo(change::UndoCommand),
    }
    "Find a cause" {
        /// List the problems that need an operator
        Now(operations::ScopeArgs) => operations::now,
        /// Find services, applications, addresses, rules and configurations
        Search(operations::SearchArgs) => operations::search,
        /// List everything that is registered at HOST or HOST:PORT
        Address(operations::SearchArgs) => operations::address,
        /// Explain which providers a call can reach and why, without calling them
        Explain(explain::ExplainCommand),
        /// Show calls, errors and times, of all services or of one
        Monitor(operations::MonitorArgs) => operations::monitor,
        /// Show when and why the instances of an address or service came, changed and went
        Journal(operations::HistoryArgs) => operations::journal,
        /// Show which user or client has made changes, and the refused requests
        Audit(operations::AuditArgs),
        /// List the instances whose clients may have ended, or take them out of the lists
        Suspects(suspects::SuspectsCommand),
        /// List the sessions, connections and pollers, or show what one of them registers and follows
        Clients(clients::ClientsCommand),
        /// Show the children, the data or the owner of a node, on the server or in another ZooKeeper
        Znode(tree::TreeCommand),
    }
    "Run a cluster" {
        /// Write certificates and settings for each machine of a secure cluster
        Init(init::InitCommand),
        /// Show the status of a running server
        Status(status::StatusCommand),
        /// List the members of a cluster, or change them
        Cluster(cluster::ClusterCommand),
        /// List the other sites that this one follows, or change the links to them
        #[command(alias = "sites")]
        Site(sites::SitesCommand),
        /// Save the state of a running server in a file
        Backup(backup::BackupCommand),
        /// Create a data directory from a backup
        Restore(restore::RestoreCommand),
        /// Estimate the size of the machines for a number of applications
        Capacity(capacity::CapacityCommand),
    }
    "Security" {
        /// List and change the users of a server
        #[command(alias = "users")]
        User(accounts::UsersCommand),
        /// List, create and revoke the tokens of a server
        #[command(alias = "tokens")]
        Token(accounts::TokensCommand),
        /// Create certificates for TLS: for the members of a cluster, and for clients
        Certificates(certificates::CertificatesCommand),
        /// Show open ports, defaults in use, and clients that bypass the API; fails if strangers can write rules
        SelfCheck(OperatorArgs) => operations::self_check,
    }
    "Other registries" {
        /// Copy everything from another registry, to replace it
        Import(import::ImportCommand),
        /// Copy the data to another registry, to move back to it
        Export(export::ExportCommand),
        /// List the supported registries and their URL parameters
        Registries(registries::RegistriesCommand),
        /// Remove the expired entries of a Redis registry
        Clean(clean::CleanCommand),
    }
    "Shell" {
        /// Send any request of the HTTP API, and print its answer
        Api(api::ApiCommand),
        /// Print the script with which a shell completes these commands
        Completions(shell::CompletionsCommand),
        /// Write the manual pages of all commands into a directory
        Manual(shell::ManualCommand),
    }
}

/// Lets only the user of this process read the files that it creates. For commands that write a data
/// directory, because it contains the secrets of sessions.
fn keep_new_files_private() {
    umask(Mode::RWXG | Mode::RWXO);
}
