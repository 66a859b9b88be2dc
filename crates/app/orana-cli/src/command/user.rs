//! `orana user`.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use orana_api::accounts::{
    AddUser, ChangePassword, ChangeUser, ListUsers, RemoveUser, Role, RoleBinding, SetUp, User, join_bindings,
};
use orana_api::{MAX_PAGE_SIZE, TextList};
use orana_core::Secret;
use orana_server::SetupSecret;

use crate::args::grammar::one_of;
use crate::args::operator_args::OperatorArgs;
use crate::args::server_args::ServerArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;
use crate::terminal::{password, print};

/// The data directory of `orana server` without settings.
const DEFAULT_DATA: &str = "./orana-data";
/// The data directory of `orana.service`.
const SERVICE_DATA: &str = "/var/lib/orana/data";
/// How long the setup waits for servers that have just been started.
const START_TIMEOUT: Duration = Duration::from_secs(20);
const START_POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args)]
#[command(after_help = "New passwords are read from the terminal or from standard input.")]
pub(crate) struct UserCommand {
    #[command(subcommand)]
    action: UserAction,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum UserAction {
    /// List the users (the default)
    List,
    /// Show a user
    Get {
        /// User name
        name: String,
    },
    /// Create the first administrator, using the server's one-time setup secret
    Setup {
        /// Administrator's user name
        name: String,
        /// Setup secret [default: read from `setup-secret` in the data directory]
        #[arg(long)]
        secret: Option<Secret>,
        #[command(flatten)]
        directory: DataDirectory,
    },
    /// Create a user
    Create {
        #[command(flatten)]
        account: AccountArgs,
        /// Allow SASL DIGEST-MD5 for ZooKeeper clients. The server then stores a password-equivalent hash
        #[arg(long)]
        digest_md5: bool,
        /// Authenticate with a client certificate issued to this name instead of a password
        #[arg(long, conflicts_with = "digest_md5")]
        by_certificate: bool,
    },
    /// Change a user's role bindings or password
    Update {
        #[command(flatten)]
        account: AccountArgs,
        /// Prompt for a new password
        #[arg(long)]
        password: bool,
        /// Whether a client certificate issued to this name can log in as the user
        #[arg(long, value_name = "true|false")]
        by_certificate: Option<bool>,
    },
    /// Change your own password
    ChangePassword,
    /// Delete a user. For a single sign-on user, this ends all sessions and personal tokens
    Delete {
        /// User name
        name: String,
    },
    /// Generate a new setup secret when all administrator passwords are lost. Run this on a member's host
    Reset(DataDirectory),
}

#[derive(Args)]
struct DataDirectory {
    /// Server data directory [default: the one reported by a local TLS member, ./orana-data, or /var/lib/orana/data]
    #[arg(long, value_name = "DIR", env = "ORANA_DATA")]
    data: Option<PathBuf>,
}

#[derive(Args)]
pub(super) struct AccountArgs {
    /// Account name
    pub(super) name: String,
    #[command(flatten)]
    pub(super) bindings: BindingArgs,
}

#[derive(Args)]
pub(super) struct BindingArgs {
    /// Role to grant. Use client for applications; a drainer can only drain instances in its scope [default for a new
    /// account: viewer]
    #[arg(long, value_parser = one_of::<Role>(&["viewer", "reader", "client", "operator", "admin", "drainer"]))]
    pub(super) role: Option<Role>,
    /// Limit the role to service:NAME, group:NAME, namespace:NAME or path:/PATH. Supports the wildcards * and ?; the
    /// prefix read: makes a scope read-only
    #[arg(long, value_delimiter = ',')]
    pub(super) scope: Option<Vec<String>>,
    /// A role with its scopes, such as operator=namespace:test. Repeat it to give different roles in different scopes;
    /// an update replaces all bindings
    #[arg(long, value_name = "ROLE[=SCOPE,…]", conflicts_with_all = ["role", "scope"])]
    pub(super) binding: Option<Vec<RoleBinding>>,
}

/// Prints what the server has found wrong with the scopes of an account or group.
pub(super) fn print_warnings(warnings: &[String]) {
    for warning in warnings {
        print::note(format_args!("warning: {warning}"));
    }
}

impl DataDirectory {
    fn find(&self, server: &ServerArgs) -> Result<PathBuf, CommandError> {
        if let Some(given) = &self.data {
            return Ok(given.clone());
        }
        if let Some(announced) = server.local_data()? {
            return Ok(announced);
        }
        let mut candidates = [DEFAULT_DATA, SERVICE_DATA]
            .into_iter()
            .chain(crate::container::DATA_DIRECTORIES);
        let existing =
            candidates.find(|directory| Path::new(directory).exists() && crate::container::may_have_data(directory));
        Ok(PathBuf::from(existing.unwrap_or(DEFAULT_DATA)))
    }

    fn with_secret(
        &self,
        server: &ServerArgs,
        action: impl FnOnce(&SetupSecret) -> std::io::Result<String>,
    ) -> Result<String, CommandError> {
        let secret = SetupSecret::of_directory(&self.find(server)?);
        action(&secret).map_err(|error| {
            let hint = "run this on the host of a member, as root, and name another data directory with `--data`; \
                          `orana user reset` replaces a used secret";
            CommandError::new(
                FailureKind::Failed,
                format_args!("cannot use `{}`: {error}; {hint}", secret.path.display()),
            )
        })
    }
}

impl UserCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        match self.action {
            UserAction::List => list_users(client, None),
            UserAction::Get { name } => list_users(client, Some(name)),
            UserAction::Reset(directory) => {
                print::text(&directory.with_secret(client.as_ref(), |secret| secret.draw(true))?)?;
                print::note(
                    "`orana user setup NAME` now sets the password of an administrator, once and within an hour",
                );
                Ok(())
            }
            UserAction::Setup {
                name,
                secret,
                directory,
            } => {
                wait_until_ready(client.as_ref())?;
                let secret = match secret {
                    Some(secret) => secret,
                    None => directory
                        .with_secret(client.as_ref(), |secret| std::fs::read_to_string(&secret.path))?
                        .into(),
                };
                let password = new_password(&name)?;
                let login = client.send(&SetUp { secret, name, password })?;
                client.report(&login, &describe("created", &login.user))?;
                login.notice.iter().for_each(print::note);
                let name = &login.user.name;
                print::note(format_args!(
                    "`orana login --user {name}` logs in for the next commands."
                ));
                Ok(())
            }
            UserAction::ChangePassword => {
                // The client asks for the password of its login first.
                client.api()?;
                let current = password::from_environment_or_ask("Current password")?;
                let password = password::ask("New password")?;
                let login = client.send(&ChangePassword { current, password })?;
                client.report(&login.user, &describe("changed the password of", &login.user))
            }
            UserAction::Create {
                account,
                digest_md5,
                by_certificate,
            } => {
                let password = if by_certificate {
                    Secret::default()
                } else {
                    new_password(&account.name)?
                };
                let user = client.send(&AddUser {
                    password,
                    by_certificate: Some(by_certificate),
                    name: account.name,
                    role: account.bindings.role,
                    scopes: account.bindings.scope.map(TextList),
                    bindings: account.bindings.binding,
                    digest_md5: Some(digest_md5),
                    reason: None,
                })?;
                warn_of_short_password(&user);
                print_warnings(&user.warnings);
                client.report(&user, &describe("created", &user))
            }
            UserAction::Update {
                account,
                password,
                by_certificate,
            } => {
                let user = client.send(&ChangeUser {
                    password: password.then(|| new_password(&account.name)).transpose()?,
                    name: account.name,
                    role: account.bindings.role,
                    scopes: account.bindings.scope.map(TextList),
                    bindings: account.bindings.binding,
                    by_certificate,
                    ..ChangeUser::default()
                })?;
                warn_of_short_password(&user);
                print_warnings(&user.warnings);
                client.report(&user, &describe("updated", &user))
            }
            UserAction::Delete { name } => {
                let user = client.send(&RemoveUser { name, reason: None })?;
                client.report(&user, &describe("deleted", &user))
            }
        }
    }
}

/// A member that waits for the others has no secret yet. The error says which one is missing.
fn wait_until_ready(server: &ServerArgs) -> Result<(), CommandError> {
    let deadline = Instant::now() + START_TIMEOUT;
    let mut has_waited = false;
    while let Err(error) = server.check_ready() {
        let may_pass = matches!(
            error,
            CommandError::Message(FailureKind::Failed | FailureKind::Unreachable, _)
        );
        if !may_pass || Instant::now() >= deadline {
            return Err(error);
        }
        if !has_waited {
            let seconds = START_TIMEOUT.as_secs();
            print::note(format_args!(
                "waiting up to {seconds} s for the server: {}",
                error.message()
            ));
            has_waited = true;
        }
        thread::sleep(START_POLL_INTERVAL);
    }
    if has_waited {
        // A member tells its certificates and its data directory a moment after it is ready.
        thread::sleep(START_POLL_INTERVAL);
    }
    Ok(())
}

fn new_password(user: &str) -> Result<Secret, CommandError> {
    password::ask(&format!("New password for {user}"))
}

fn describe(verb: &str, user: &User) -> String {
    format!("{verb} {} ({})", user.name, join_bindings(&user.bindings))
}

fn warn_of_short_password(user: &User) {
    if user.short_password {
        print::note(
            "warning: this password is short enough to be guessed; after the migration, move the application to a \
             service account",
        );
    }
}

fn list_users(client: &OperatorArgs, only: Option<String>) -> Result<(), CommandError> {
    let mut list = client.send(&ListUsers {
        q: only.clone(),
        size: Some(MAX_PAGE_SIZE),
        ..ListUsers::default()
    })?;
    if let Some(name) = &only {
        list.users.retain(|user| user.name == *name);
        list.page.total = list.users.len();
        let user = list.users.first().ok_or_else(|| CommandError::no_such("user", name))?;
        if client.is_structured() {
            return client.print(user);
        }
    }
    let rows = list.users.iter().map(|user| {
        row([
            &user.name,
            &join_bindings(&user.bindings),
            &user.digest_md5,
            &user.by_certificate,
        ])
    });
    client.print_rows(
        &list,
        ["NAME", "BINDINGS", "DIGEST_MD5", "BY_CERTIFICATE"],
        rows,
        Some(list.page.total),
    )
}
