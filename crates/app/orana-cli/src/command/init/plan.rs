//! What `orana init` was asked for, checked and joined with what an earlier run was asked for. Touches no file.

use std::net::{IpAddr, Ipv6Addr};

use serde::{Deserialize, Serialize};

/// The plan of the latest run.
pub(super) const PLAN_FILE: &str = "init.toml";
/// The certificate of the CA, for clients.
pub(super) const CA_FILE: &str = "ca.pem";
pub(super) const HAPROXY_FILE: &str = "haproxy.cfg";
/// The entries beside the directories of the hosts.
const RESERVED_NAMES: [&str; 5] = [PLAN_FILE, CA_FILE, HAPROXY_FILE, "authority", "clients"];

/// The options of `orana init`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) struct ClusterPlan {
    pub(super) members: Vec<String>,
    pub(super) also: Vec<String>,
    pub(super) behind_proxy: Vec<IpAddr>,
    pub(super) anonymous: Vec<String>,
    pub(super) tls_logins: bool,
}

impl ClusterPlan {
    /// Checks the members, and takes the options from the `earlier` run, so that all hosts agree. The error is a
    /// message for the operator.
    pub(super) fn complete(self, earlier: Option<&ClusterPlan>) -> Result<ClusterPlan, String> {
        self.check_members()?;
        self.check_proxies(earlier.map_or(&self.behind_proxy, |earlier| &earlier.behind_proxy))?;
        let Some(earlier) = earlier else {
            return Ok(self);
        };
        for name in &self.members {
            let mut known = earlier.members.iter();
            if let Some(known) = known.find(|known| *known != name && known.eq_ignore_ascii_case(name)) {
                return Err(format!(
                    "`{name}` in `--members` is not a new host; write `{known}`, as in the earlier run"
                ));
            }
        }
        if !self.members.iter().any(|name| earlier.members.contains(name)) {
            return Err(format!(
                "these hosts would not find the cluster of {}; list all members in `--members`, or choose another \
                 `--out` for a new cluster",
                earlier.members.join(", ")
            ));
        }
        let changes = [
            ("--also", !self.also.is_empty() && self.also != earlier.also),
            (
                "--behind-proxy",
                !self.behind_proxy.is_empty() && self.behind_proxy != earlier.behind_proxy,
            ),
            (
                "--anonymous",
                !self.anonymous.is_empty() && self.anonymous != earlier.anonymous,
            ),
            ("--tls-logins", self.tls_logins && !earlier.tls_logins),
        ];
        if let Some((option, _)) = changes.iter().find(|(_, is_changed)| *is_changed) {
            return Err(format!(
                "`{option}` differs from the first run, and the hosts that exist would not get it; leave it out, \
                 or change `{PLAN_FILE}` and move their directories away"
            ));
        }
        Ok(ClusterPlan {
            members: self.members,
            ..earlier.clone()
        })
    }

    pub(super) fn allows_anonymous(&self, protocol: &str) -> bool {
        self.anonymous.iter().any(|name| name == protocol)
    }

    /// The names in the certificate of each member, besides its own.
    pub(super) fn aliases(&self) -> Vec<String> {
        let proxies = self.behind_proxy.iter().map(ToString::to_string);
        let unlisted = proxies.filter(|proxy| !self.also.contains(proxy));
        self.also.iter().cloned().chain(unlisted).collect()
    }

    fn check_proxies(&self, proxies: &[IpAddr]) -> Result<(), String> {
        for proxy in proxies {
            let problem = if self.members.iter().any(|name| name.parse() == Ok(*proxy)) || proxy.is_loopback() {
                "is the host of a member, whose ports HAProxy would need; run HAProxy on another host"
            } else if proxy.is_unspecified() {
                "is not an address from which HAProxy connects to the members"
            } else {
                continue;
            };
            return Err(format!("`{proxy}` in `--behind-proxy` {problem}"));
        }
        Ok(())
    }

    /// The certificates check the syntax of the names.
    fn check_members(&self) -> Result<(), String> {
        for (position, name) in self.members.iter().enumerate() {
            let ip = name.parse::<IpAddr>().ok();
            let is_loopback = name == "localhost" || ip.is_some_and(|ip| ip.is_loopback());
            let mut before = self.members.iter().take(position);
            let problem = if before.any(|other| other.eq_ignore_ascii_case(name)) {
                "is listed twice"
            } else if name.is_empty() || name.starts_with('.') || name.contains('/') {
                "is neither a host name nor an IP address"
            } else if RESERVED_NAMES.contains(&name.as_str()) {
                "is the name of a file of this command; use the full name of the host"
            } else if ip.is_none() && name.contains(':') {
                "has a port; specify only the host, and change ports in its settings"
            } else if ip.is_some_and(|ip| ip.is_unspecified()) || (is_loopback && self.members.len() > 1) {
                "is not an address at which other hosts reach a member"
            } else {
                continue;
            };
            return Err(format!("`{name}` in `--members` {problem}"));
        }
        Ok(())
    }
}

/// A host as it stands before `:PORT`.
pub(super) fn url_host(name: &str) -> String {
    if is_ipv6(name) {
        format!("[{name}]")
    } else {
        name.to_owned()
    }
}

pub(super) fn is_ipv6(name: &str) -> bool {
    name.parse::<Ipv6Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(members: &str) -> ClusterPlan {
        ClusterPlan {
            members: members.split(',').map(str::to_owned).collect(),
            ..ClusterPlan::default()
        }
    }

    #[test]
    fn members_that_cannot_form_a_cluster_are_rejected() {
        let cases = [
            ("a,b,A", "listed twice"),
            ("a,,c", "neither a host name"),
            ("..", "neither a host name"),
            ("a:7711", "has a port"),
            ("authority", "name of a file"),
            ("0.0.0.0", "not an address"),
            ("localhost,b,c", "not an address"),
        ];
        for (members, expected) in cases {
            let rejection = plan(members).complete(None).unwrap_err();
            assert!(rejection.contains(expected), "{members}: {rejection}");
        }
        for members in ["localhost", "a.example.com,10.0.0.2,fd00::3"] {
            assert_eq!(plan(members).complete(None), Ok(plan(members)));
        }
    }

    #[test]
    fn a_proxy_needs_a_host_of_its_own_and_stays_for_later_runs() {
        let behind = |members, proxy: &str| ClusterPlan {
            behind_proxy: vec![proxy.parse().unwrap()],
            ..plan(members)
        };
        let earlier = behind("a,10.0.0.2", "10.0.0.5");
        for (asked, earlier, expected) in [
            (behind("a,10.0.0.2", "10.0.0.2"), None, "host of a member"),
            (behind("a", "127.0.0.1"), None, "host of a member"),
            (behind("a", "0.0.0.0"), None, "not an address"),
            (plan("a,10.0.0.5"), Some(&earlier), "host of a member"),
            (behind("a,b", "10.0.0.6"), Some(&earlier), "`--behind-proxy` differs"),
        ] {
            let rejection = asked.complete(earlier).unwrap_err();
            assert!(rejection.contains(expected), "{rejection}");
        }
        assert_eq!(plan("a,b").complete(Some(&earlier)), Ok(behind("a,b", "10.0.0.5")));
        assert_eq!(earlier.aliases(), ["10.0.0.5"]);
    }

    #[test]
    fn a_later_run_keeps_the_options_and_the_cluster() {
        let with_alias = |members, alias: &str| ClusterPlan {
            also: vec![alias.to_owned()],
            ..plan(members)
        };
        let earlier = with_alias("a,b,c", "registry");
        let complete = |asked: ClusterPlan| asked.complete(Some(&earlier));
        assert_eq!(complete(plan("a,b,d")), Ok(with_alias("a,b,d", "registry")));
        assert!(complete(with_alias("a,b,d", "registry")).is_ok());
        assert!(complete(with_alias("a,b,d", "other")).unwrap_err().contains("`--also`"));
        assert!(complete(plan("A,b,c")).unwrap_err().contains("write `a`"));
        assert!(complete(plan("d")).unwrap_err().contains("list all members"));
    }
}
