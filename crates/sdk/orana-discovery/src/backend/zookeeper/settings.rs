//! Settings of a ZooKeeper connection, read from the URL of a registry: servers, credentials and root
//! node.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use orana_core::ServiceUrl;
use orana_tls::TlsClientFiles;

use crate::backend::parameter_reader::ParameterReader;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls::parse_tls;
use crate::error::RegistryError;
use crate::settings::credentials;

/// The connection timeout of Dubbo. Includes the time of the first connection.
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The settings of one ZooKeeper connection.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct ZooKeeperSettings {
    /// The servers in their order, without duplicates.
    pub(crate) servers: Vec<ServerAddress>,
    /// The servers as `host:port,host:port`, without credentials.
    pub(crate) address: Arc<str>,
    /// The parent of all interfaces, including the chroot. Empty for the root of the tree, otherwise
    /// with a leading and without a trailing slash.
    pub(crate) root: Arc<str>,
    /// `user:password` for digest authentication.
    pub(crate) credentials: Option<Box<str>>,
    /// The requested session timeout.
    pub(crate) session_timeout: Duration,
    /// The timeout of a request.
    pub(crate) request_timeout: Duration,
    /// The files for TLS; `None` for plain text.
    pub(crate) tls: Option<TlsClientFiles>,
    /// Whether to follow the members of the ensemble.
    pub(crate) watches_members: bool,
}

impl ZooKeeperSettings {
    /// Parses the URL of a registry. Parameters: `backup`, `group`, `username`, `password`, `session`
    /// and `timeout` (milliseconds). The chroot is the path of the URL, or the text after the last
    /// server as in ZooKeeper's own connection string.
    ///
    /// # Errors
    /// [`Invalid`](crate::RegistryErrorKind::Invalid) with the invalid part.
    pub(crate) fn from_url(url: &ServiceUrl) -> Result<ZooKeeperSettings, RegistryError> {
        // As in Dubbo, an empty group means the default, and only `/` the root of the tree.
        let group = url.parameter("group").filter(|group| !group.is_empty());
        ZooKeeperSettings::with_directory(url, group.unwrap_or("dubbo"))
    }

    /// The same, with the node `directory` below the chroot instead of the group.
    ///
    /// # Errors
    /// [`Invalid`](crate::RegistryErrorKind::Invalid) with the invalid part.
    pub(crate) fn with_directory(url: &ServiceUrl, directory: &str) -> Result<ZooKeeperSettings, RegistryError> {
        let (backup, tail) = split_chroot(url.parameter("backup").unwrap_or_default());
        let parameters = ParameterReader::new(url, super::DESCRIPTION, backup)?;
        // Dubbo sets the path to the name of its registry interface or configuration class.
        let path = url.path();
        let path = path.filter(|path| !path.contains("RegistryService") && !path.contains("ConfigCenterConfig"));
        let mut root = String::new();
        for part in [path, tail, Some(directory)] {
            for name in part.unwrap_or_default().split('/').filter(|name| !name.is_empty()) {
                if name == "." || name == ".." || name.contains('\0') {
                    return Err(parameters.invalid(format!("invalid node name `{name}` in path or group")));
                }
                root.push('/');
                root.push_str(name);
            }
        }
        let (user, password) = credentials(url);
        let credentials = (!user.is_empty() || !password.is_empty()).then(|| format!("{user}:{password}").into());
        let session = parameters.duration("session")?;
        Ok(ZooKeeperSettings {
            session_timeout: match parameters.get("session") {
                Some(_) => session,
                None => parameters.duration_or("zk.session.expire", session)?,
            },
            request_timeout: parameters.duration_or("timeout", DEFAULT_REQUEST_TIMEOUT)?,
            tls: parse_tls(&parameters)?,
            watches_members: parameters.flag("zookeeper.ensemble.tracker"),
            root: root.into(),
            credentials,
            address: parameters.address,
            servers: parameters.servers,
        })
    }

    /// The user name, for messages.
    pub(crate) fn user(&self) -> Option<&str> {
        let (user, _) = self.credentials.as_deref()?.split_once(':')?;
        Some(user)
    }
}

/// Omits the password, because the result is logged.
impl fmt::Debug for ZooKeeperSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings")
            .field("address", &self.address)
            .field("root", &self.root)
            .field("user", &self.user())
            .field("session", &self.session_timeout)
            .field("request_timeout", &self.request_timeout)
            .finish()
    }
}

/// Splits the servers from the chroot after the last one.
fn split_chroot(servers: &str) -> (&str, Option<&str>) {
    match servers.split_once('/') {
        Some((servers, chroot)) => (servers, Some(chroot)),
        None => (servers, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::RegistryErrorKind;

    fn settings(text: &str) -> ZooKeeperSettings {
        ZooKeeperSettings::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    #[test]
    fn an_address_without_parameters_gives_the_defaults_of_dubbo() {
        let plain = settings("zookeeper://10.0.0.1");
        assert_eq!(&*plain.address, "10.0.0.1:2181");
        assert_eq!(&*plain.root, "/dubbo");
        assert_eq!(plain.credentials, None);
        assert!(plain.watches_members);
        assert!(!settings("zookeeper://a?zookeeper.ensemble.tracker=false").watches_members);
        assert_eq!(
            (plain.session_timeout, plain.request_timeout),
            (Duration::from_secs(60), DEFAULT_REQUEST_TIMEOUT)
        );
    }

    #[test]
    fn servers_are_unique_and_have_a_port() {
        let several = settings("zookeeper://a:2182?backup=b,c:2183, a:2182,[::1]:2184");
        assert_eq!(&*several.address, "a:2182,b:2181,c:2183,[::1]:2184");
        assert_eq!(&*settings("zookeeper://[fe80::1]:2181").address, "[fe80::1]:2181");
    }

    #[test]
    fn the_root_consists_of_chroot_and_group() {
        for (text, root) in [
            (
                "zookeeper://a/org.apache.dubbo.registry.RegistryService?group=shop",
                "/shop",
            ),
            ("zookeeper://a?group=/shop/", "/shop"),
            ("zookeeper://a?group=/", ""),
            ("zookeeper://a?group=", "/dubbo"),
            ("zookeeper://a/apps/one", "/apps/one/dubbo"),
            ("zookeeper://a?backup=b:2181/apps&group=x/y", "/apps/x/y"),
        ] {
            assert_eq!(&*settings(text).root, root, "{text}");
        }
    }

    #[test]
    fn credentials_come_from_the_user_part_or_from_parameters_and_are_never_shown() {
        for text in ["zookeeper://ann:secret@a", "zookeeper://a?username=ann&password=secret"] {
            let with = settings(text);
            assert_eq!(with.credentials.as_deref(), Some("ann:secret"));
            assert_eq!(with.user(), Some("ann"));
            assert!(!format!("{with:?}").contains("secret"));
        }
    }

    #[test]
    fn tls_is_off_unless_it_is_enabled() {
        assert_eq!(settings("zookeeper://a?ssl-enabled=false").tls, None);
        let files = settings("zookeeper://a?ssl-enabled=true&ssl-ca=/etc/ca.pem")
            .tls
            .unwrap();
        assert_eq!(files.ca, Some(std::path::PathBuf::from("/etc/ca.pem")));
        assert_eq!((files.certificate, files.key), (None, None));
    }

    #[test]
    fn an_invalid_parameter_is_named_in_the_error() {
        for (text, part) in [
            ("zookeeper://a?session=soon", "value `soon` of parameter `session`"),
            ("zookeeper://a?timeout=0", "timeout=0"),
            (
                "zookeeper://a?ssl-enabled=yes",
                "value `yes` of parameter `ssl-enabled`",
            ),
            ("zookeeper://a?ssl-ca=ca.pem", "need `ssl-enabled=true`"),
            ("zookeeper://a?backup=b:none", "b:none"),
            ("zookeeper://a?group=..", ".."),
            ("zookeeper:///x", "``"),
        ] {
            let error = ZooKeeperSettings::from_url(&ServiceUrl::parse(text).unwrap()).unwrap_err();
            assert_eq!(error.kind(), RegistryErrorKind::Invalid, "{text}");
            assert!(error.to_string().contains(part), "{text}: {error}");
        }
    }
}
