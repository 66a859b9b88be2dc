//! The commands. Each noun has its own file, and one line in the list below.

mod api;
mod application;
mod audit;
mod auth;
mod backup;
mod call;
mod capacity;
mod certificate;
mod client;
mod cluster;
mod config;
mod context;
mod demo;
mod drain;
mod event;
mod explain;
mod export;
mod gate;
mod group;
mod import;
mod init;
mod instance;
mod login;
mod migration;
mod namespace;
mod probe;
mod problem;
mod registry;
mod resource;
mod rollout;
mod rule;
pub(crate) mod server;
mod service;
mod service_account;
mod shell;
mod site;
mod status;
mod undo;
mod user;
mod version;
mod webhook;
mod whoami;
mod znode;

use clap::Subcommand;
use rustix::fs::Mode;
use rustix::process::umask;

use crate::args::operator_args::OperatorArgs;
use crate::args::server_args::ServerArgs;
use crate::failure::CommandError;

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
    "Getting started" {
        /// Try Orana with a temporary server and a sample shop
        Demo(demo::DemoCommand),
        /// Run the server
        Server(server::ServerCommand),
        /// Log in to a server and save it as the current context
        Login(login::LoginCommand),
        /// Revoke the session that `orana login` created and remove the saved token
        Logout(ServerArgs) => login::logout,
        /// Show the server, account and namespace that commands use
        Whoami(OperatorArgs) => whoami::whoami,
        /// Manage saved servers and their default namespaces
        #[command(visible_alias = "contexts")]
        Context(context::ContextCommand),
    }
    "Services" {
        /// Inspect services, their consumers and their call statistics
        #[command(subcommand, visible_alias = "services")]
        Service(service::ServiceCommand),
        /// List, watch, register and update service instances
        #[command(subcommand, visible_alias = "instances")]
        Instance(instance::InstanceCommand),
        /// List applications
        #[command(subcommand, visible_alias = "applications")]
        Application(application::ApplicationCommand),
        /// Call a method of a Dubbo service
        Call(call::CallCommand),
        /// Take a host or instance out of service before stopping it, or bring it back
        Drain(drain::DrainCommand),
        /// Keep new instances out of service until they are ready
        #[command(visible_alias = "gates")]
        Gate(gate::GateCommand),
        /// Tell rollouts and gates where the health endpoints are
        #[command(visible_alias = "probes")]
        Probe(probe::ProbeCommand),
    }
    "Configs and traffic" {
        /// Read, publish, compare and roll back configs
        #[command(visible_alias = "configs")]
        Config(config::ConfigCommand),
        /// Follow and steer config changes that are released in stages
        #[command(visible_alias = "rollouts")]
        Rollout(rollout::RolloutCommand),
        /// Manage Dubbo traffic rules, such as timeouts, weights and routes
        #[command(visible_alias = "rules")]
        Rule(rule::RuleCommand),
        /// Manage and compare namespaces
        #[command(visible_alias = "namespaces")]
        Namespace(namespace::NamespaceCommand),
        /// Undo a config or rule change
        Undo(undo::UndoCommand),
    }
    "Troubleshooting" {
        /// List and mute the problems that need attention
        #[command(subcommand, visible_alias = "problems")]
        Problem(problem::ProblemCommand),
        /// Show the timeline of instances, configs, rules, drains and members
        #[command(subcommand, visible_alias = "events")]
        Event(event::EventCommand),
        /// Show who changed what, and which requests were denied
        #[command(subcommand, visible_alias = "audits")]
        Audit(audit::AuditCommand),
        /// Explain what clients get for a service or config, or which providers a call can reach
        Explain(explain::ExplainCommand),
        /// Inspect connected clients and what they register and subscribe to
        #[command(visible_alias = "clients")]
        Client(client::ClientCommand),
        /// Search across services, applications, addresses, rules and configs
        #[command(subcommand, visible_alias = "resources")]
        Resource(resource::ResourceCommand),
        /// Browse the ZooKeeper tree of this server or of another ZooKeeper
        #[command(visible_alias = "znodes")]
        Znode(znode::ZnodeCommand),
    }
    "Cluster management" {
        /// Generate certificates and settings for each host of a secure cluster
        Init(init::InitCommand),
        /// Show the status of a running server
        Status(status::StatusCommand),
        /// Manage cluster members, check security and recover from failures
        #[command(visible_alias = "clusters")]
        Cluster(cluster::ClusterCommand),
        /// Manage links to other sites
        #[command(visible_alias = "sites")]
        Site(site::SiteCommand),
        /// Send problems and changes to a chat or a program
        #[command(visible_alias = "webhooks")]
        Webhook(webhook::WebhookCommand),
        /// Create and restore backups
        #[command(subcommand, visible_alias = "backups")]
        Backup(backup::BackupCommand),
        /// Estimate the CPU, memory and disk space that a deployment needs
        Capacity(capacity::CapacityCommand),
    }
    "Security" {
        /// Manage users
        #[command(visible_alias = "users")]
        User(user::UserCommand),
        /// Give roles to the groups of your OIDC provider or LDAP directory
        #[command(visible_alias = "groups")]
        Group(group::GroupCommand),
        /// Manage the accounts of applications and scripts, and rotate their tokens
        #[command(visible_alias = "service-accounts")]
        ServiceAccount(service_account::ServiceAccountCommand),
        /// Check what an account may do, and test single sign-on
        Auth(auth::AuthCommand),
        /// Create TLS certificates for members and clients
        #[command(subcommand, visible_alias = "certificates")]
        Certificate(certificate::CertificateCommand),
    }
    "Other registries" {
        /// Replace a running Nacos without restarting applications
        #[command(visible_alias = "migrations")]
        Migration(migration::MigrationCommand),
        /// Copy the data of ZooKeeper, Nacos or Eureka
        Import(import::ImportCommand),
        /// Copy the data to ZooKeeper or Nacos to roll back a migration
        Export(export::ExportCommand),
        /// Show the supported registries, or clean up a Redis registry
        #[command(subcommand, visible_alias = "registries")]
        Registry(registry::RegistryCommand),
    }
    "Tools" {
        /// Send requests to the HTTP API
        #[command(subcommand, visible_alias = "apis")]
        Api(api::ApiCommand),
        /// Generate shell completions and man pages
        #[command(subcommand, visible_alias = "shells")]
        Shell(shell::ShellCommand),
        /// Show the client and server versions
        Version(version::VersionCommand),
    }
}

/// Lets only the user of this process read the files that it creates. For commands that write a data
/// directory, because it contains the secrets of sessions.
fn keep_new_files_private() {
    umask(Mode::RWXG | Mode::RWXO);
}
