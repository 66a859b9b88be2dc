//! Logins with OpenID Connect, personal tokens, and the login tests of `orana auth test-login`.

use std::sync::Arc;

use orana_access::{AccountDirectory, Caller, Identity, LoginFailure, OidcAttempt, ProviderKind, random_text};
use orana_api::accounts::Login;
use orana_api::sso::{
    AddPersonalToken, FailedLoginStep, FinishOidcLogin, LoginStep, LoginTest, PersonalToken, StartOidcLogin,
    StartedOidcLogin, TEST_STATE_PREFIX, TestLdapLogin, TestOidcLogin, TestedIdentity, UserGroup,
};
use orana_core::Secret;
use orana_transport::{ApiError, ApiResult};

use crate::bindings::describe_bindings;
use crate::{Accounts, new_login};

impl Accounts {
    /// Starts a login with OpenID Connect.
    pub async fn start_oidc_login(self: &Arc<Self>, caller: &Caller, _: StartOidcLogin) -> ApiResult<StartedOidcLogin> {
        self.check_oidc_enabled()?;
        let login_secret = new_login_secret("")?;
        let attempt = OidcAttempt::new(login_secret.clone());
        Ok(StartedOidcLogin {
            authorization_url: self.access.start_oidc_login(caller.origin(), &attempt).await?,
            login_secret,
        })
    }

    /// Finishes a login with OpenID Connect, and starts a session.
    pub async fn finish_oidc_login(self: &Arc<Self>, caller: &Caller, request: FinishOidcLogin) -> ApiResult<Login> {
        self.check_oidc_enabled()?;
        let attempt = OidcAttempt::new(request.login_secret);
        let login = self
            .access
            .finish_oidc_login(caller.origin(), &attempt, request.callback.expose());
        let (user, session_token) = login.await?;
        Ok(new_login(&user, session_token))
    }

    /// Generates a personal token. Only this response has it.
    pub async fn add_personal_token(
        self: &Arc<Self>,
        caller: &Caller,
        _: AddPersonalToken,
    ) -> ApiResult<PersonalToken> {
        let (user, token) = self.access.add_personal_token(caller).await?;
        let expires_at = user.sso_expiry();
        let expires_at = expires_at.ok_or_else(|| ApiError::internal("the new token has no expiry"))?;
        Ok(PersonalToken {
            token: token.into(),
            expires_at,
        })
    }

    /// Tries an LDAP login.
    pub async fn test_ldap_login(self: &Arc<Self>, caller: &Caller, request: TestLdapLogin) -> ApiResult<LoginTest> {
        let name = request
            .name
            .strip_prefix(ProviderKind::Ldap.prefix())
            .unwrap_or(&request.name);
        let identity = self
            .access
            .identify_with_ldap(caller.origin().address, name, request.password.expose());
        Ok(report_test(&self.access.directory(caller)?, identity.await))
    }

    /// Starts or finishes the test of an OIDC login.
    pub async fn test_oidc_login(self: &Arc<Self>, caller: &Caller, request: TestOidcLogin) -> ApiResult<LoginTest> {
        let address = caller.origin().address;
        if let Some(login_secret) = request.login_secret {
            let callback = request.callback.ok_or_else(|| ApiError::missing("callback"))?;
            let attempt = OidcAttempt::new(login_secret);
            return Ok(report_test(
                &self.access.directory(caller)?,
                self.access
                    .identify_with_oidc(address, &attempt, callback.expose())
                    .await,
            ));
        }
        let login_secret = new_login_secret(TEST_STATE_PREFIX)?;
        let attempt = OidcAttempt::new(login_secret.clone());
        Ok(match self.access.oidc_authorization_url(address, &attempt).await {
            Ok(authorization_url) => LoginTest {
                started: Some(StartedOidcLogin {
                    authorization_url,
                    login_secret,
                }),
                ..LoginTest::default()
            },
            Err(failure) => report_test(&self.access.directory(caller)?, Err(failure)),
        })
    }

    fn check_oidc_enabled(&self) -> ApiResult<()> {
        if self.access.policy().sso.oidc.is_enabled() {
            return Ok(());
        }
        Err(ApiError::not_found(
            "this server has no OIDC provider; see the setting `oidc-issuer`",
        ))
    }
}

fn new_login_secret(prefix: &str) -> ApiResult<Secret> {
    let random = random_text().map_err(ApiError::internal)?;
    Ok(format!("{prefix}{random}").into())
}

fn describe_identity(directory: &AccountDirectory, identity: Identity) -> LoginTest {
    let account = directory.account_of_identity(&identity);
    let reason = match (identity.groups.is_empty(), identity.provider) {
        (true, ProviderKind::Oidc) => "the provider reports no groups; check its mappers and `oidc-groups-claim`",
        (true, ProviderKind::Ldap) => "the directory reports no groups; without `memberOf`, set `ldap-group-filter`",
        (false, _) => "none of the groups has a role; give one a role with `orana group create`",
    };
    let failure = account.bindings.is_empty().then(|| FailedLoginStep {
        step: LoginStep::RoleMapping,
        reason: reason.to_owned(),
    });
    let describe_group = |name: String| UserGroup {
        warnings: Vec::new(),
        bindings: describe_bindings(&directory.combined_bindings(std::slice::from_ref(&name))),
        name,
    };
    LoginTest {
        started: None,
        identity: Some(TestedIdentity {
            name: account.name,
            subject: identity.subject,
            groups: identity.groups.into_iter().map(describe_group).collect(),
            bindings: describe_bindings(&account.bindings),
        }),
        failure,
    }
}

fn report_test(directory: &AccountDirectory, outcome: Result<Identity, LoginFailure>) -> LoginTest {
    match outcome {
        Ok(identity) => describe_identity(directory, identity),
        Err(LoginFailure { step, reason, .. }) => LoginTest {
            failure: Some(FailedLoginStep { step, reason }),
            ..LoginTest::default()
        },
    }
}
