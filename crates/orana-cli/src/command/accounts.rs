//! `orana users` and `orana tokens`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use hyper::Method;
use orana_server::SetupSecret;
use orana_api::encode_segment;
use serde_json::json;

use crate::api_client::{ApiClient, field, plain};
use crate::failure::{CommandError, FailureKind};
use crate::{password, print};

#[derive(Args)]
#[command(after_help = "New passwords are read from the terminal or from standard input.")]
pub(crate) struct UsersCommand {
    #[command(subcommand)]
    action: Option<UserAction>,
    #[command(flatten)]
    client: ApiClient,
}

#[derive(Subcommand)]
enum UserAction {
    /// List the users (the default)
    List,
    /// Create the first administrator with the one-time secret of the server
    Setup {
        /// The name of the administrator
        name: String,
        /// The secret from the log of the server. By default it is read from the data directory
        #[arg(long)]
        secret: Option<String>,
        #[command(flatten)]
        directory: DataDirectory,
    },
    /// Create a user
    Add {
        #[command(flatten)]
        account: AccountArgs,
        /// Allow SASL DIGEST-MD5 for ZooKeeper clients. The server then stores a hash as good as the password
        #[arg(long)]
        digest_md5: bool,
    },
    /// Change the role, the patterns or the password of a user
    Change {
        #[command(flatten)]
        account: AccountArgs,
        /// Ask for a new password
        #[arg(long)]
        password: bool,
    },
    /// Remove a user
    Remove {
        /// The name of the user
        name: String,
    },
    /// Make a new setup secret on the machine of a server, if all administrators have lost their passwords
    Reset(DataDirectory),
}

#[derive(Args)]
struct DataDirectory {
    /// The data directory of the server
    #[arg(long, value_name = "DIR", env = "ORANA_DATA", default_value = "./orana-data")]
    data: PathBuf,
}

#[derive(Args)]
struct AccountArgs {
    /// The name of the account
    name: String,
    /// Its rights; client is for applications [default for a new account: viewer]
    #[arg(long, value_parser = ["viewer", "client", "operator", "admin"])]
    role: Option<String>,
    /// Limit the rights to service:NAME, group:NAME, namespace:NAME or path:/PATH, with * and ?
    #[arg(long, value_delimiter = ',')]
    pattern: Option<Vec<String>>,
}

#[derive(Args)]
pub(crate) struct TokensCommand {
    #[command(subcommand)]
    action: Option<TokenAction>,
    #[command(flatten)]
    client: ApiClient,
}

#[derive(Subcommand)]
enum TokenAction {
    /// List the tokens (the default)
    List,
    /// Create a token, and print it once
    Add {
        #[command(flatten)]
        account: AccountArgs,
        /// Let it expire after this time, such as 90d
        #[arg(long = "for", value_name = "TIME")]
        duration: Option<String>,
    },
    /// Revoke a token
    Remove {
        /// The name of the token
        name: String,
    },
}

impl DataDirectory {
    fn with_secret(
        &self,
        action: impl FnOnce(&SetupSecret) -> std::io::Result<String>,
    ) -> Result<String, CommandError> {
        let secret = SetupSecret::of_directory(&self.data);
        action(&secret).map_err(|error| {
            let advice = "name the data directory with `--data`; `orana users reset` replaces a used secret";
            CommandError::new(
                FailureKind::Failed,
                format_args!("cannot use `{}`: {error}; {advice}", secret.path.display()),
            )
        })
    }
}

impl UsersCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let (client, new_password) = (&self.client, |name: &str| {
            password::ask(&format!("New password of {name}"))
        });
        let (method, path, fields, verb) = match self.action.unwrap_or(UserAction::List) {
            UserAction::List => {
                return client.print_rows(
                    &client.get("/v1/users", &json!({"size": 1000}))?,
                    "/users",
                    "name role patterns digest_md5",
                );
            }
            UserAction::Reset(directory) => {
                print::text(&directory.with_secret(|secret| secret.draw(true))?)?;
                print::note("`orana users setup NAME` now sets the password of an administrator, once");
                return Ok(());
            }
            UserAction::Setup {
                name,
                secret,
                directory,
            } => {
                let secret = secret.map_or_else(
                    || directory.with_secret(|secret| std::fs::read_to_string(&secret.path)),
                    Ok,
                )?;
                (
                    Method::POST,
                    "setup".to_owned(),
                    json!({"secret": secret, "name": name, "password": new_password(&name)?}),
                    "created",
                )
            }
            UserAction::Add {
                account: AccountArgs { name, role, pattern },
                digest_md5,
            } => {
                let password = new_password(&name)?;
                (
                    Method::POST,
                    "users".to_owned(),
                    json!({
                        "name": name,
                        "role": role,
                        "patterns": pattern,
                        "digest_md5": digest_md5,
                        "password": password,
                    }),
                    "created",
                )
            }
            UserAction::Change {
                account: AccountArgs { name, role, pattern },
                password,
            } => {
                let password = password.then(|| new_password(&name)).transpose()?;
                (
                    Method::PUT,
                    format!("users/{}", encode_segment(&name)),
                    json!({"role": role, "patterns": pattern, "password": password}),
                    "changed",
                )
            }
            UserAction::Remove { name } => (
                Method::DELETE,
                format!("users/{}", encode_segment(&name)),
                json!({}),
                "removed",
            ),
        };
        let user = client.send(method, &format!("/v1/{path}"), fields.to_string())?;
        client.report(
            &user,
            &format!(
                "{verb} {} ({})",
                plain(field(&user, "/name")),
                plain(field(&user, "/role"))
            ),
        )
    }
}

impl TokensCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        match self.action.unwrap_or(TokenAction::List) {
            TokenAction::List => client.print_rows(
                &client.get("/v1/tokens", &json!({"size": 1000}))?,
                "/tokens",
                "name role patterns expires_at used_at",
            ),
            TokenAction::Add { account, duration } => {
                let fields =
                    json!({"name": account.name, "role": account.role, "patterns": account.pattern, "for": duration});
                let token = client.send(Method::POST, "/v1/tokens", fields.to_string())?;
                client.report(&token, &plain(field(&token, "/token")))
            }
            TokenAction::Remove { name } => client.report(
                &client.send(Method::DELETE, &format!("/v1/tokens/{}", encode_segment(&name)), "")?,
                &format!("revoked {name}"),
            ),
        }
    }
}
