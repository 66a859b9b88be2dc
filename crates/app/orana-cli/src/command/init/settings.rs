//! The file `orana.toml` of one host. It is a template, because its comments are for the operator to keep.

use super::plan::{ClusterPlan, is_ipv6, url_host};

const TEMPLATE: &str = include_str!("orana.toml.template");

/// The protocols of applications whose protocol has passwords.
const APPLICATION_PROTOCOLS: &str = "zookeeper,nacos,eureka";

/// The settings of `host`, which is one of the members.
pub(super) fn render(plan: &ClusterPlan, host: &str) -> String {
    let has_ipv6 = plan.members.iter().any(|name| is_ipv6(name));
    let any = if has_ipv6 { "[::]" } else { "0.0.0.0" };
    let peers = plan.members.iter().map(|name| format!("{}:7711", url_host(name)));
    let anonymous = if plan.anonymous.is_empty() {
        "none".to_owned()
    } else {
        plan.anonymous.join(",")
    };
    let dubbo = if plan.anonymous.iter().any(|protocol| protocol == "dubbo") {
        format!("{any}:9090")
    } else {
        "off".to_owned()
    };
    let plain_logins = if plan.tls_logins { "none" } else { APPLICATION_PROTOCOLS };
    let values = [
        ("{host}", url_host(host)),
        ("{any}", any.to_owned()),
        ("{peers}", Vec::from_iter(peers).join(",")),
        ("{anonymous}", anonymous),
        ("{dubbo}", dubbo),
        ("{plain-logins}", plain_logins.to_owned()),
    ];
    let mut text = TEMPLATE.to_owned();
    for (placeholder, value) in values {
        text = text.replace(placeholder, &value);
    }
    text
}

#[cfg(test)]
mod tests {
    use orana_server::config::{ConfigFile, ConfigSources, ServerConfig};

    use super::*;

    fn load(plan: &ClusterPlan, host: &str) -> ServerConfig {
        let file = ConfigFile {
            path: "orana.toml".into(),
            text: render(plan, host),
        };
        let sources = ConfigSources {
            file: Some(file),
            ..ConfigSources::default()
        };
        ServerConfig::load(&sources).unwrap().config
    }

    #[test]
    fn the_server_accepts_the_settings_without_a_warning() {
        let plan = ClusterPlan {
            members: vec!["a".to_owned(), "10.0.0.2".to_owned()],
            ..ClusterPlan::default()
        };
        let config = load(&plan, "10.0.0.2");
        assert_eq!(config.access_warnings(), [""; 0]);
        assert_eq!(config.peers, ["a:7711", "10.0.0.2:7711"]);
        assert_eq!(config.client_address.as_deref(), Some("10.0.0.2:2181"));
        assert_eq!(config.anonymous, Some(Vec::new()));
        assert!(config.needs_tls_for_logins("http") && !config.needs_tls_for_logins("nacos"));
        assert!(config.dubbo.is_none() && config.backup_directory.is_some());
    }

    #[test]
    fn the_options_and_ipv6_reach_the_settings() {
        let plan = ClusterPlan {
            members: vec!["fd00::1".to_owned()],
            also: Vec::new(),
            anonymous: vec!["zookeeper".to_owned(), "dubbo".to_owned()],
            tls_logins: true,
        };
        let config = load(&plan, "fd00::1");
        assert_eq!(config.peers, ["[fd00::1]:7711"]);
        assert_eq!(config.dubbo, "[::]:9090".parse().ok());
        assert_eq!(config.anonymous.map(|open| open.len()), Some(2));
        assert!(config.plain_logins.is_empty());
    }
}
