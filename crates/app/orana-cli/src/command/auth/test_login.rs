//! `orana auth test-login`: tries a single sign-on, and prints the identity, groups and roles, or the step that failed.

use clap::Args;
use orana_api::accounts::{RoleBinding, join_bindings};
use orana_api::sso::{LoginTest, TestLdapLogin, TestOidcLogin, TestedIdentity};

use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::{password, print};

#[derive(Args)]
#[group(required = true, multiple = false)]
pub(super) struct TestLoginArgs {
    /// Test the LDAP login of this person. The password is read from the terminal or from standard input
    #[arg(long, value_name = "NAME")]
    ldap: Option<String>,
    /// Test an OIDC login in your browser
    #[arg(long)]
    oidc: bool,
}

impl TestLoginArgs {
    pub(super) fn run(self, client: &OperatorArgs) -> Result<(), CommandError> {
        // The client asks for the password of its own login first.
        client.api()?;
        let test = match self.ldap {
            Some(name) => {
                let password = password::ask(&format!("LDAP password for {name}"))?;
                client.send(&TestLdapLogin { name, password })?
            }
            None => test_oidc(client)?,
        };
        match &test.identity {
            Some(identity) => client.report(&test, &describe(identity))?,
            None if client.is_structured() => client.print(&test)?,
            None => {}
        }
        match test.failure {
            Some(failure) => Err(CommandError::new(
                FailureKind::Failed,
                format!("the step `{}` failed: {}", failure.step, failure.reason),
            )),
            None => Ok(()),
        }
    }
}

fn test_oidc(client: &OperatorArgs) -> Result<LoginTest, CommandError> {
    let first = client.send(&TestOidcLogin::default())?;
    let Some(started) = first.started else {
        return Ok(first);
    };
    print::note("open this URL in a browser and log in:");
    print::note(&started.authorization_url);
    let url = password::ask("Paste the URL of the page that you end up on")?;
    let (_, query) = url.expose().trim().split_once('?').unwrap_or_default();
    client.send(&TestOidcLogin {
        login_secret: Some(started.login_secret),
        callback: Some(query.into()),
    })
}

fn describe(identity: &TestedIdentity) -> String {
    let roles = |bindings: &[RoleBinding]| match bindings {
        [] => "none".to_owned(),
        bindings => join_bindings(bindings),
    };
    let mut lines = vec![
        format!("user:    {}", identity.name),
        format!("subject: {}", identity.subject.escape_debug()),
    ];
    for group in &identity.groups {
        lines.push(format!("group:   {} ({})", group.name, roles(&group.bindings)));
    }
    lines.push(format!("roles:   {}", roles(&identity.bindings)));
    lines.join("\n")
}
