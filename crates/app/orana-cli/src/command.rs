//! The commands. Each has its own file, and one line in the list below.

mod accounts;
mod api;
mod applications;
mod auth;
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
mod gate;
mod group;
mod identity;
mod import;
mod init;
mod instance;
mod login;
mod namespace;
mod operations;
mod problems;
mod registries;
mod restore;
mod rollout;
mod rule;
pub(crate) mod server;
mod service_account;
mod services;
mod shell;
mod site_policy;
mod sites;
mod status;
mod test_login;
mod tree;
mod version;
mod watch;
mod webhooks;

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
        Logout(ServerArgs) => identity::logout,
        /// Show the server, account and namespace that commands use
        Whoami(OperatorArgs) => identity::whoami,
        /// Manage saved servers and their default namespaces
        #[command(visible_alias = "contexts")]
        Context(context::ContextCommand),
    }
    "Services" {
        /// Inspect services, their consumers and their call statistics
        #[command(subcommand, visible_alias = "services")]
        Service(services::ServiceCommand),
        /// List, watch, register and update service instances
        #[command(subcommand, visible_alias = "instances")]
        Instance(instance::InstanceCommand),
        /// List applications
        #[command(subcommand, visible_alias = "applications")]
        Application(applications::ApplicationCommand),
        /// Call a method of a Dubbo service
        Call(call::CallCommand),
        /// Take a host or instance out of service before stopping it, or bring it back
        Drain(drain::DrainCommand),
        /// Keep new instances out of service until they are ready
        #[command(visible_alias = "gates")]
        Gate(gate::GateCommand),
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
        Undo(change::UndoCommand),
    }
    "Troubleshooting" {
        /// List and mute the problems that need attention
        #[command(subcommand, visible_alias = "problems")]
        Problem(problems::ProblemCommand),
        /// Show the timeline of instances, configs, rules, drains and members
        #[command(subcommand, visible_alias = "events")]
        Event(operations::EventCommand),
        /// Show who changed what, and which requests were denied
        #[command(subcommand, visible_alias = "audits")]
        Audit(operations::AuditCommand),
        /// Explain what clients get for a service or config, or which providers a call can reach
        Explain(explain::ExplainCommand),
        /// Inspect connected clients and what they register and subscribe to
        #[command(visible_alias = "clients")]
        Client(clients::ClientsCommand),
        /// Search across services, applications, addresses, rules and configs
        #[command(subcommand, visible_alias = "resources")]
        Resource(operations::ResourceCommand),
        /// Browse the ZooKeeper tree of this server or of another ZooKeeper
        #[command(visible_alias = "znodes")]
        Znode(tree::TreeCommand),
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
        Site(sites::SitesCommand),
        /// Send problems and changes to a chat or a program
        #[command(visible_alias = "webhooks")]
        Webhook(webhooks::WebhookCommand),
        /// Create and restore backups
        #[command(subcommand, visible_alias = "backups")]
        Backup(backup::BackupCommand),
        /// Estimate the CPU, memory and disk space that a deployment needs
        Capacity(capacity::CapacityCommand),
    }
    "Security" {
        /// Manage users
        #[command(visible_alias = "users")]
        User(accounts::UsersCommand),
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
        Certificate(certificates::CertificateCommand),
    }
    "Other registries" {
        /// Migrate from ZooKeeper, Nacos or Eureka
        Import(import::ImportCommand),
        /// Copy the data to ZooKeeper or Nacos to roll back a migration
        Export(export::ExportCommand),
        /// Show the supported registries, or clean up a Redis registry
        #[command(subcommand, visible_alias = "registries")]
        Registry(registries::RegistryCommand),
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
