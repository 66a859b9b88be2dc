//! `orana auth`. Its verb `can-i` explains a permission decision.

mod test_login;

use clap::{Args, Subcommand};
use orana_api::accounts::{BindingDecision, BindingEffect, CheckPermission, Permission, Role};
use orana_core::NamespaceId;

use self::test_login::TestLoginArgs;
use crate::args::grammar::one_of;
use crate::args::namespace_args::namespace_id;
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};

const PERMISSIONS: [&str; 6] = ["read", "read-secrets", "write", "drain", "operate", "administer"];

#[derive(Args)]
pub(crate) struct AuthCommand {
    #[command(subcommand)]
    action: AuthAction,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum AuthAction {
    /// Check a permission, and show what each role binding contributes. Exits with 5 if it is denied
    #[command(after_help = "\
Examples:
  orana auth can-i operate config:shop.yaml -n prod
  orana auth can-i write service:shop --as-service-account shop")]
    CanI(CanIArgs),
    /// Try a single sign-on, and print the identity, groups and roles, or the step that failed. Needs an administrator
    #[command(after_help = "\
Examples:
  orana auth test-login --ldap ada
  orana auth test-login --oidc")]
    TestLogin(TestLoginArgs),
}

#[derive(Args)]
struct CanIArgs {
    /// Permission to check
    #[arg(value_parser = one_of::<Permission>(&PERMISSIONS))]
    permission: Permission,
    /// service:NAME, config:DATA_ID or path:/PATH [default: the whole namespace]
    resource: Option<String>,
    /// Namespace ID or name [default: the context's namespace, or public]
    #[arg(short, long)]
    namespace: Option<String>,
    /// Group of the service or configuration [default: DEFAULT_GROUP]
    #[arg(long)]
    group: Option<String>,
    /// Check this user instead of yourself; needs an administrator
    #[arg(long = "as", value_name = "USER")]
    as_user: Option<String>,
    /// Check this service account instead of yourself; needs an administrator
    #[arg(long, value_name = "NAME", conflicts_with = "as_user")]
    as_service_account: Option<String>,
}

impl AuthCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let args = match self.action {
            AuthAction::CanI(args) => args,
            AuthAction::TestLogin(args) => return args.run(client),
        };
        let namespace = match args.namespace {
            // The namespaces that an account cannot see are the ones it asks about most.
            Some(name) => match namespace_id(client, &name) {
                Err(ambiguous @ CommandError::Message(FailureKind::Usage, _)) => return Err(ambiguous),
                found => found.unwrap_or_else(|_| NamespaceId::from_stored(&name)),
            },
            None => client.as_ref().default_namespace()?,
        };
        let subject = args.resource.as_deref().unwrap_or("everything");
        let question = format!("{} for {subject} in the namespace {namespace}", args.permission);
        let decision = client.send(&CheckPermission {
            permission: args.permission,
            resource: args.resource,
            namespace: Some(namespace),
            group: args.group,
            user: args.as_user,
            service_account: args.as_service_account,
        })?;
        let mut lines = vec![if decision.allowed { "yes" } else { "no" }.to_owned()];
        lines.extend(decision.bindings.iter().map(|one| explain(one, decision.needed_role)));
        client.report(&decision, &lines.join("\n"))?;
        if decision.allowed {
            return Ok(());
        }
        let message = format!("no role binding grants {question}");
        Err(CommandError::new(FailureKind::Forbidden, message))
    }
}

fn explain(decision: &BindingDecision, needed_role: Role) -> String {
    let binding = &decision.binding;
    match decision.effect {
        BindingEffect::Allows => format!("  {binding}: allows it"),
        BindingEffect::RoleTooLow => format!("  {binding}: this needs the role {needed_role}"),
        BindingEffect::ReadOnly => format!("  {binding}: may only read this resource"),
        BindingEffect::OutOfScope => format!("  {binding}: the resource is outside these scopes"),
    }
}
