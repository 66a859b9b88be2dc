//! Checks a password against an LDAP directory (RFC 4511, 4513): finds the entry with a service account, binds as that
//! entry, and reads its groups. Each login has its own connection, which always uses TLS.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ldap3::asn1::parse_tag;
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, Scope, SearchEntry, SearchOptions, StdStream, ldap_escape};
use orana_api::sso::LoginStep;
use orana_tls::TlsClient;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use url::Url;

use crate::failure::{Deadline, LoginFailure};
use crate::files::{load_tls_client, read_secret};
use crate::identity::{Identity, ProviderKind};

/// The permanent ID of an entry in OpenLDAP, Active Directory and 389 Directory Server.
const ID_ATTRIBUTES: [&str; 3] = ["entryUUID", "objectGUID", "nsUniqueId"];
const NAME_ATTRIBUTES: [&str; 2] = ["sAMAccountName", "uid"];
const GROUP_ATTRIBUTE: &str = "memberOf";
/// Asks for entries without attributes (RFC 4511, section 4.5.1.8).
const NO_ATTRIBUTES: &str = "1.1";
const MAX_NAME_BYTES: usize = 256;
const MAX_GROUPS: i32 = 2_000;

// Result codes (RFC 4511, appendix A).
const SIZE_LIMIT_EXCEEDED: u32 = 4;
const INVALID_CREDENTIALS: u32 = 49;

/// The extended request for StartTLS with message ID 1 (RFC 4511, section 4.14.1).
const START_TLS_REQUEST: &[u8] = b"\x30\x1d\x02\x01\x01\x77\x18\x80\x161.3.6.1.4.1.1466.20037";
const MAX_START_TLS_RESPONSE_BYTES: usize = 512;

/// How to reach a directory and find people in it. The `ldap-…` settings of the server describe the fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LdapSettings {
    /// `ldaps://HOST[:PORT]`, or `ldap://HOST[:PORT]` for StartTLS. Empty if LDAP is off.
    pub url: String,
    /// The CA certificates of the directory; `None` for those of the system.
    pub ca: Option<PathBuf>,
    /// The service account; empty for anonymous searches.
    pub bind_dn: String,
    /// The file with its password.
    pub bind_password_file: Option<PathBuf>,
    /// The subtree with the people.
    pub user_base: String,
    /// Finds one person. `{name}` stands for the name that was typed.
    pub user_filter: String,
    /// The subtree with the groups; empty for `user_base`.
    pub group_base: String,
    /// Finds the groups of a person, with `{dn}` or `{name}`. Empty to read `memberOf` instead.
    pub group_filter: String,
}

impl Default for LdapSettings {
    fn default() -> LdapSettings {
        LdapSettings {
            url: String::new(),
            ca: None,
            bind_dn: String::new(),
            bind_password_file: None,
            user_base: String::new(),
            user_filter: "(uid={name})".to_owned(),
            group_base: String::new(),
            group_filter: String::new(),
        }
    }
}

impl LdapSettings {
    /// Whether a directory is configured.
    pub fn is_enabled(&self) -> bool {
        !self.url.is_empty()
    }

    /// Checks the settings without contacting the directory.
    ///
    /// # Errors
    /// A sentence that names the setting to correct.
    pub fn validate(&self) -> Result<(), &'static str> {
        let is_filter = |template: &str| ldap3::parse_filter(fill_filter(template, "a", "a")).is_ok();
        let names_person = self.group_filter.contains("{dn}") || self.group_filter.contains("{name}");
        if *self == LdapSettings::default() {
            Ok(())
        } else if self.address().is_none() {
            Err("LDAP needs `ldap-url`: `ldaps://HOST[:PORT]`, or `ldap://HOST[:PORT]` for StartTLS")
        } else if self.user_base.is_empty() {
            Err("`ldap-url` needs `ldap-user-base`, such as `ou=people,dc=example,dc=com`")
        } else if self.bind_dn.is_empty() != self.bind_password_file.is_none() {
            Err("set both `ldap-bind-dn` and `ldap-bind-password-file`, or neither")
        } else if !self.user_filter.contains("{name}") || !is_filter(&self.user_filter) {
            Err("`ldap-user-filter` must be an LDAP filter with `{name}`, such as `(uid={name})`")
        } else if !(self.group_filter.is_empty() || names_person && is_filter(&self.group_filter)) {
            Err("`ldap-group-filter` must be an LDAP filter with `{dn}` or `{name}`, such as `(member={dn})`")
        } else {
            Ok(())
        }
    }

    /// Authenticates a person. `before_bind` gets the [subject](Identity::subject) of their entry, and can keep the
    /// password from being sent. A directory finds one entry under many spellings, and locks it after too many wrong
    /// passwords.
    ///
    /// # Errors
    /// The step that failed, after ten seconds at most.
    ///
    /// # Panics
    /// `ldap3` panics if the directory sends a malformed message over TLS, so the server isolates this future.
    pub async fn log_in(
        &self,
        name: &str,
        password: &str,
        before_bind: impl FnOnce(&str) -> Result<(), LoginFailure>,
    ) -> Result<Identity, LoginFailure> {
        // Some servers report success for a bind without a password (RFC 4513, section 5.1.2).
        if password.is_empty() {
            return Err(LoginFailure::rejected(LoginStep::Password, "the password is empty"));
        }
        if name.is_empty() || name.len() > MAX_NAME_BYTES {
            let reason = format!("expected a name of 1 to {MAX_NAME_BYTES} bytes");
            return Err(LoginFailure::rejected(LoginStep::UserSearch, reason));
        }
        let deadline = Deadline::start();
        let tls = load_tls_client(self.ca.as_deref()).await?;
        let (connection, ldap) = deadline.run(LoginStep::Connect, self.connect(tls)).await?;
        let session = DirectorySession {
            settings: self,
            ldap,
            deadline,
        };
        let drive = async {
            // A broken connection also fails the pending operation, which knows its step.
            let _ = connection.drive().await;
            std::future::pending().await
        };
        tokio::select! {
            result = session.authenticate(name, password, before_bind) => result,
            never = drive => never,
        }
    }

    fn address(&self) -> Option<DirectoryAddress> {
        let url = Url::parse(&self.url).ok()?;
        let (uses_start_tls, default_port) = match url.scheme() {
            "ldap" => (true, 389),
            "ldaps" => (false, 636),
            _ => return None,
        };
        let host = url.host_str().filter(|host| !host.is_empty())?;
        let is_bare = url.username().is_empty() && url.password().is_none() && matches!(url.path(), "" | "/");
        is_bare.then(|| DirectoryAddress {
            authority: format!("{host}:{}", url.port().unwrap_or(default_port)),
            uses_start_tls,
        })
    }

    async fn connect(&self, tls: TlsClient) -> Result<(LdapConnAsync, Ldap), String> {
        let address = self.address().ok_or("`ldap-url` is not set")?;
        let connect = async {
            let mut stream = TcpStream::connect(&address.authority).await?;
            if address.uses_start_tls {
                request_start_tls(&mut stream).await?;
            }
            let settings = LdapConnSettings::new()
                .set_config(Arc::new(tls.to_config()))
                .set_std_stream(StdStream::Tcp(stream.into_std()?));
            LdapConnAsync::with_settings(settings, &format!("ldaps://{}", address.authority)).await
        };
        let connected = connect.await;
        connected.map_err(|error| format!("cannot connect to `{}` with TLS: {error}", self.url))
    }
}

struct DirectoryAddress {
    /// `HOST:PORT`
    authority: String,
    uses_start_tls: bool,
}

/// `ldap3` would decode this response in a task of its own, where a panic stops the server. The response is not yet
/// protected by TLS, so anyone on the network path could cause that panic.
async fn request_start_tls(stream: &mut TcpStream) -> io::Result<()> {
    stream.write_all(START_TLS_REQUEST).await?;
    let mut response = Vec::new();
    while response.len() < MAX_START_TLS_RESPONSE_BYTES {
        response.push(stream.read_u8().await?);
        if let Some(is_accepted) = is_start_tls_accepted(&response) {
            let refused = || io::Error::other("the directory refuses StartTLS; enable TLS there");
            return is_accepted.then_some(()).ok_or_else(refused);
        }
    }
    Err(io::Error::other("the response to StartTLS is not LDAP"))
}

/// `None` until `response` is a complete message with a result code.
fn is_start_tls_accepted(response: &[u8]) -> Option<bool> {
    let (_, message) = parse_tag(response).ok()?;
    let operation = message.expect_constructed()?.into_iter().nth(1)?;
    let code = operation.expect_constructed()?.into_iter().next()?;
    Some(code.expect_primitive()? == [0])
}

/// The operations of one login.
struct DirectorySession<'a> {
    settings: &'a LdapSettings,
    ldap: Ldap,
    deadline: Deadline,
}

impl DirectorySession<'_> {
    async fn authenticate(
        mut self,
        typed_name: &str,
        password: &str,
        before_bind: impl FnOnce(&str) -> Result<(), LoginFailure>,
    ) -> Result<Identity, LoginFailure> {
        self.bind_service_account().await?;
        let entry = self.find_person(typed_name).await?;
        let subject = entry_id(&entry).ok_or_else(|| {
            let reason = format!(
                "the service account can read none of {ID_ATTRIBUTES:?} in `{}`",
                entry.dn
            );
            LoginFailure::unavailable(LoginStep::UserSearch, reason)
        })?;
        before_bind(&subject)?;
        self.check_password(&entry.dn, password).await?;

        let name = stored_names(&entry).first().map_or(typed_name, String::as_str);
        let groups = match self.settings.group_filter.as_str() {
            "" => values(&entry, GROUP_ATTRIBUTE).to_vec(),
            template => self.find_groups(&group_filter(template, &entry)?).await?,
        };
        Ok(Identity::new(ProviderKind::Ldap, subject, name.to_owned(), &groups))
    }

    async fn bind_service_account(&mut self) -> Result<(), LoginFailure> {
        let file = self.settings.bind_password_file.as_deref();
        let password = file.map(read_secret).transpose()?.unwrap_or_default();
        let bind = async {
            self.ldap
                .simple_bind(&self.settings.bind_dn, password.expose())
                .await?
                .success()
        };
        self.deadline.run(LoginStep::ServiceBind, bind).await.map(drop)
    }

    async fn find_person(&mut self, name: &str) -> Result<SearchEntry, LoginFailure> {
        let step = LoginStep::UserSearch;
        let base = &self.settings.user_base;
        let filter = fill_filter(&self.settings.user_filter, name, "");
        let attributes = [&ID_ATTRIBUTES[..], &NAME_ATTRIBUTES, &[GROUP_ATTRIBUTE]].concat();
        let search = async {
            let ldap = self.ldap.with_search_options(SearchOptions::new().sizelimit(2));
            let found = ldap.search(base, Scope::Subtree, &filter, attributes).await?;
            match found.1.rc {
                SIZE_LIMIT_EXCEEDED => Ok(None),
                _ => found.success().map(|(entries, _)| Some(entries)),
            }
        };
        // The reasons leave out the name, which may be a password in the wrong field.
        let reason = match self.deadline.run(step, search).await?.map(decode_entries) {
            Some(mut entries) if entries.len() <= 1 => match entries.pop() {
                Some(entry) if !entry.dn.is_empty() => return Ok(entry),
                _ => format!("no entry below `{base}` matches `ldap-user-filter`"),
            },
            _ => format!("several entries below `{base}` match `ldap-user-filter`"),
        };
        Err(LoginFailure::rejected(step, reason))
    }

    async fn check_password(&mut self, dn: &str, password: &str) -> Result<(), LoginFailure> {
        let step = LoginStep::Password;
        let result = self.deadline.run(step, self.ldap.simple_bind(dn, password)).await?;
        match result.rc {
            0 => Ok(()),
            INVALID_CREDENTIALS => Err(LoginFailure::rejected(
                step,
                format!("the directory rejected the password of `{dn}`"),
            )),
            _ => Err(LoginFailure::unavailable(step, result)),
        }
    }

    async fn find_groups(&mut self, filter: &str) -> Result<Vec<String>, LoginFailure> {
        // The person may not be allowed to read the groups.
        self.bind_service_account().await?;
        let base = match self.settings.group_base.as_str() {
            "" => &self.settings.user_base,
            base => base,
        };
        let search = async {
            let ldap = self
                .ldap
                .with_search_options(SearchOptions::new().sizelimit(MAX_GROUPS));
            ldap.search(base, Scope::Subtree, filter, [NO_ATTRIBUTES])
                .await?
                .success()
        };
        let (entries, _) = self.deadline.run(LoginStep::GroupSearch, search).await?;
        Ok(decode_entries(entries).into_iter().map(|entry| entry.dn).collect())
    }
}

/// Skips the references to other servers that Active Directory returns.
fn decode_entries(results: Vec<ldap3::ResultEntry>) -> Vec<SearchEntry> {
    let entries = results
        .into_iter()
        .filter(|one| !one.is_ref() && !one.is_intermediate());
    entries.map(SearchEntry::construct).collect()
}

/// Replaces `{name}` and `{dn}` with escaped values (RFC 4515). A value is never searched for placeholders.
fn fill_filter(template: &str, name: &str, dn: &str) -> String {
    let parts = template
        .split("{name}")
        .map(|part| part.replace("{dn}", &ldap_escape(dn)));
    parts.collect::<Vec<_>>().join(&ldap_escape(name))
}

/// The filter that finds the groups of `entry`. `{name}` is its stored name, because the typed one need not be the one by
/// which groups list their members.
fn group_filter(template: &str, entry: &SearchEntry) -> Result<String, LoginFailure> {
    match stored_names(entry) {
        [name] => Ok(fill_filter(template, name, &entry.dn)),
        _ if !template.contains("{name}") => Ok(fill_filter(template, "", &entry.dn)),
        // One of several names could be that of another person.
        names => {
            let reason = format!(
                "`{{name}}` in `ldap-group-filter` needs exactly one value of {NAME_ATTRIBUTES:?}, but `{}` has {}; \
                 correct the entry, or use `{{dn}}`",
                entry.dn,
                names.len()
            );
            Err(LoginFailure::unavailable(LoginStep::GroupSearch, reason))
        }
    }
}

/// The values of the first of the [`NAME_ATTRIBUTES`] that the entry has.
fn stored_names(entry: &SearchEntry) -> &[String] {
    let mut attributes = NAME_ATTRIBUTES.iter().map(|attribute| values(entry, attribute));
    attributes.find(|names| !names.is_empty()).unwrap_or_default()
}

fn values<'e>(entry: &'e SearchEntry, attribute: &str) -> &'e [String] {
    let mut attributes = entry.attrs.iter();
    let found = attributes.find(|(name, _)| name.eq_ignore_ascii_case(attribute));
    found.map_or(&[], |(_, values)| values)
}

fn entry_id(entry: &SearchEntry) -> Option<String> {
    ID_ATTRIBUTES.iter().find_map(|attribute| {
        let mut binary = entry.bin_attrs.iter();
        match binary.find(|(name, _)| name.eq_ignore_ascii_case(attribute)) {
            Some((_, ids)) => Some(ids.first()?.iter().map(|byte| format!("{byte:02x}")).collect()),
            None => values(entry, attribute).first().cloned(),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::FailureCause;

    fn settings() -> LdapSettings {
        LdapSettings {
            url: "ldaps://127.0.0.1:1".to_owned(),
            user_base: "dc=example".to_owned(),
            ..LdapSettings::default()
        }
    }

    #[test]
    fn a_name_cannot_change_a_filter() {
        for (name, expected) in [
            ("a*", r"(|(uid=a\2a)(member=cn=\28x\29))"),
            ("a)(uid=b", r"(|(uid=a\29\28uid=b)(member=cn=\28x\29))"),
            ("{dn}\\\0", r"(|(uid={dn}\5c\00)(member=cn=\28x\29))"),
        ] {
            assert_eq!(fill_filter("(|(uid={name})(member={dn}))", name, "cn=(x)"), expected);
        }
    }

    #[test]
    fn groups_are_found_by_name_only_if_the_entry_has_exactly_one() {
        let cases: [(&str, &[&str], Option<&str>); 4] = [
            ("(memberUid={name})", &["eve"], Some("(memberUid=eve)")),
            ("(memberUid={name})", &["ada", "eve"], None),
            ("(memberUid={name})", &[], None),
            ("(member={dn})", &["ada", "eve"], Some("(member=cn=eve)")),
        ];
        for (template, names, expected) in cases {
            let entry = SearchEntry {
                dn: "cn=eve".to_owned(),
                attrs: [("uid".to_owned(), names.iter().map(ToString::to_string).collect())].into(),
                bin_attrs: Default::default(),
            };
            assert_eq!(group_filter(template, &entry).ok().as_deref(), expected, "{names:?}");
        }
    }

    #[tokio::test]
    async fn an_empty_password_never_reaches_the_directory() {
        let failure = settings().log_in("ada", "", |_| Ok(())).await.unwrap_err();
        assert_eq!(
            (failure.step, failure.cause),
            (LoginStep::Password, FailureCause::Rejected)
        );
    }

    #[test]
    fn incomplete_settings_name_what_is_missing() {
        type Change = fn(&mut LdapSettings);
        let cases: [(Change, &str); 6] = [
            (|settings| settings.url.clear(), "ldap-url"),
            (|settings| settings.url = "ldapi://socket".into(), "ldap-url"),
            (|settings| settings.user_base.clear(), "ldap-user-base"),
            (
                |settings| settings.bind_dn = "cn=orana".into(),
                "ldap-bind-password-file",
            ),
            (|settings| settings.user_filter = "(uid=ada)".into(), "ldap-user-filter"),
            (|settings| settings.group_filter = "(cn=*)".into(), "ldap-group-filter"),
        ];
        assert_eq!(settings().validate(), Ok(()));
        for (change, expected) in cases {
            let mut settings = settings();
            change(&mut settings);
            assert!(settings.validate().unwrap_err().contains(expected), "{expected}");
        }
    }

    #[test]
    fn the_response_to_start_tls_is_decoded_without_trusting_it() {
        let cases: [(&[u8], Option<bool>); 5] = [
            (b"\x30\x0c\x02\x01\x01\x78\x07\x0a\x01\x00\x04\x00\x04\x00", Some(true)),
            // Active Directory writes all lengths in four bytes.
            (
                b"\x30\x84\0\0\0\x10\x02\x01\x01\x78\x84\0\0\0\x07\x0a\x01\x00\x04\x00\x04\x00",
                Some(true),
            ),
            (b"\x30\x0c\x02\x01\x01\x78\x07\x0a\x01\x02\x04\x00\x04\x00", Some(false)),
            (b"\x30\x0c\x02\x01", None),
            (b"\x30\x00", None),
        ];
        for (response, expected) in cases {
            assert_eq!(is_start_tls_accepted(response), expected, "{response:?}");
        }
    }

    #[test]
    fn a_binary_guid_identifies_an_entry_of_active_directory() {
        let entry = SearchEntry {
            dn: "cn=ada".to_owned(),
            attrs: Default::default(),
            bin_attrs: [("objectGUID".to_owned(), vec![vec![0xff, 0x01]])].into(),
        };
        assert_eq!(entry_id(&entry).as_deref(), Some("ff01"));
    }
}
