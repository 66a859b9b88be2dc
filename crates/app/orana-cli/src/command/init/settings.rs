//! The file `orana.toml` of one host, and `haproxy.cfg`. They are templates, because their comments are for the operator to keep.

use super::plan::{ClusterPlan, is_ipv6, url_host};

const TEMPLATE: &str = include_str!("orana.toml.template");
const HAPROXY_TEMPLATE: &str = include_str!("haproxy.cfg.template");

/// ZooKeeper, Nacos over HTTP and gRPC, Eureka, and the HTTP API.
const CLIENT_PORTS: [u16; 5] = [2181, 8848, 9848, 8761, 7710];
const DUBBO_PORT: u16 = 9090;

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
    let dubbo = if plan.allows_anonymous("dubbo") {
        format!("{any}:{DUBBO_PORT}")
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
        ("{client-route}", client_route(plan, host)),
    ];
    let mut text = TEMPLATE.to_owned();
    for (placeholder, value) in values {
        text = text.replace(placeholder, &value);
    }
    text
}

/// The settings that depend on whether clients connect to the members directly.
fn client_route(plan: &ClusterPlan, host: &str) -> String {
    if plan.behind_proxy.is_empty() {
        return format!(
            "# Dubbo and Curator learn this address from any member, so they find members that you add later.\n\
             client-address = \"{}:2181\"",
            url_host(host)
        );
    }
    let proxies = Vec::from_iter(plan.behind_proxy.iter().map(ToString::to_string));
    format!(
        "\n# HAProxy passes on the address of each client. Do not set `client-address`: Dubbo and Curator\n\
         # would learn it, and bypass HAProxy.\n\
         trusted-proxies = \"{}\"",
        proxies.join(",")
    )
}

/// The configuration of HAProxy, which is the same for all proxies.
pub(super) fn render_haproxy(plan: &ClusterPlan) -> String {
    let has_ipv6 = plan.behind_proxy.iter().any(|proxy| proxy.is_ipv6()) || plan.also.iter().any(|name| is_ipv6(name));
    let (any, options) = if has_ipv6 { ("[::]", " v4v6") } else { ("", "") };
    let dubbo = plan.allows_anonymous("dubbo").then_some(DUBBO_PORT);
    let binds = Vec::from_iter(
        CLIENT_PORTS
            .into_iter()
            .chain(dubbo)
            .map(|port| format!("{any}:{port}")),
    );
    let server = |name: &String| format!("    server {name} {}", url_host(name));
    HAPROXY_TEMPLATE
        .replace("{binds}", &format!("{}{options}", binds.join(",")))
        .replace("{servers}", &Vec::from_iter(plan.members.iter().map(server)).join("\n"))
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
            behind_proxy: vec!["fd00::5".parse().unwrap()],
            anonymous: vec!["zookeeper".to_owned(), "dubbo".to_owned()],
            tls_logins: true,
        };
        let config = load(&plan, "fd00::1");
        assert_eq!(config.peers, ["[fd00::1]:7711"]);
        assert_eq!(config.dubbo, "[::]:9090".parse().ok());
        assert_eq!(config.anonymous.map(|open| open.len()), Some(2));
        assert!(config.plain_logins.is_empty());
        assert_eq!(config.client_address, None);
        assert_eq!(config.transport.trusted_proxies, ["fd00::5/128".parse().unwrap()]);

        let haproxy = render_haproxy(&plan);
        assert!(haproxy.contains(",[::]:7710,[::]:9090 v4v6\n"), "{haproxy}");
        assert_eq!(haproxy.matches("\n    server fd00::1 [fd00::1]\n").count(), 2);
    }
}
