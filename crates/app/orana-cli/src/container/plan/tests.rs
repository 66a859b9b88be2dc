//! Tests the decisions of the entry point by the server settings that result from them.

use orana_server::config::{ConfigSources, ServerConfig};

use super::*;

#[derive(Clone, Copy, Debug, Default)]
struct TestContainer {
    /// `NAME=VALUE`, separated by spaces.
    variables: &'static str,
    properties: &'static str,
    volumes: &'static [&'static str],
    directories_with_data: &'static [&'static str],
    uses_host_network: bool,
    has_accounts: bool,
}

#[derive(Debug, PartialEq)]
enum Access {
    Open,
    /// Applications are anonymous, and operators need a password.
    OperatorPassword,
    Password,
    /// No client gets in without TLS.
    Closed,
    DoesNotStart,
}

fn container(variables: &'static str) -> TestContainer {
    TestContainer {
        variables,
        ..TestContainer::default()
    }
}

impl TestContainer {
    /// The effective settings and the warnings.
    fn start(self) -> Result<(ServerConfig, Vec<String>), &'static str> {
        let pairs = self.variables.split(' ').filter_map(|pair| pair.split_once('='));
        let mut sources = ConfigSources {
            variables: pairs.map(|(name, value)| (name.into(), value.into())).collect(),
            ..ConfigSources::default()
        };
        let mount = |target| format!("2 1 8:1 / {target} rw - ext4 /dev/sda1 rw");
        let mounts: Vec<String> = self.volumes.iter().map(mount).collect();
        let plan = decide(&ContainerFacts {
            given: ServerConfig::load(&sources).unwrap(),
            nacos: NacosEnvironment::new(&sources.variables, self.properties.to_owned()),
            mounts: MountTable::parse(&mounts.join("\n")),
            directories_with_data: self.directories_with_data.to_vec(),
            uses_host_network: self.uses_host_network,
            has_accounts: self.has_accounts,
        })?;
        sources.flags = plan.defaults;
        Ok((ServerConfig::load(&sources).unwrap().config, plan.warnings))
    }

    fn access(self) -> Access {
        match self.start() {
            Err(_) => Access::DoesNotStart,
            Ok((config, _)) if config.dev => Access::Open,
            Ok((config, _)) if config.anonymous.as_ref().is_some_and(|open| !open.is_empty()) => {
                Access::OperatorPassword
            }
            Ok((config, _)) if config.plain_logins.is_empty() => Access::Closed,
            Ok(_) => Access::Password,
        }
    }
}

#[test]
fn the_variables_select_the_mode() {
    use Access::*;
    for (variables, expected) in [
        ("", Closed),
        ("MODE=", Closed),
        ("MODE=standalon", Closed),
        ("NACOS_AUTH_ENABLE=false", Closed),
        ("MODE=standalone", Open),
        ("MODE=standalone NACOS_AUTH_ENABLE=", Open),
        ("MODE=standalone NACOS_AUTH_ENABLE=False", Open),
        (
            "MODE=standalone NACOS_AUTH_ENABLE=False NACOS_AUTH_TOKEN=x",
            OperatorPassword,
        ),
        (
            "MODE=standalone NACOS_AUTH_IDENTITY_KEY=k NACOS_AUTH_ADMIN_ENABLE=false",
            OperatorPassword,
        ),
        (
            "MODE=standalone NACOS_AUTH_TOKEN=x NACOS_AUTH_ADMIN_ENABLE=false NACOS_AUTH_CONSOLE_ENABLE=false",
            Open,
        ),
        ("MODE=standalone NACOS_AUTH_TOKEN=x NACOS_AUTH_ENABLE=true", Password),
        ("MODE=standalone NACOS_AUTH_TOKEN=x ORANA_ANONYMOUS=none", Password),
        ("MODE=standalone NACOS_AUTH_TOKEN=x ORANA_DEV=true", Open),
        ("NACOS_AUTH_TOKEN=x", Closed),
        ("MODE=standalone NACOS_SERVERS=a:8848", Open),
        ("ORANA_DEV=true", Open),
        ("NACOS_AUTH_ENABLE=true", Password),
        ("MODE=standalone NACOS_AUTH_ENABLE=true", Password),
        ("MODE=standalone NACOS_AUTH_ENABLE=ture", Password),
        ("MODE=standalone NACOS_CORE_AUTH_ENABLED=true", Password),
        ("MODE=standalone nacos.core.auth.enabled=true", Password),
        ("MODE=standalone JAVA_OPT=-Dnacos.core.auth.enabled=true", Password),
        ("MODE=standalone _JAVA_OPTIONS=-Dnacos.core.auth.enabled=true", Password),
        (
            r#"MODE=standalone SPRING_APPLICATION_JSON={"nacos.core.auth":{"enabled":true}}"#,
            Password,
        ),
        ("MODE=standalone NACOS_AUTH_CONSOLE_ENABLE=true", Password),
        ("MODE=standalone NACOS_AUTH_ADMIN_ENABLE=true", Password),
        ("MODE=standalone NACOS_AUTH_CONSOLE_ENABLE=false", Open),
        (
            "MODE=standalone JAVA_OPT=-Dnacos.core.auth.admin.enabled=true",
            Password,
        ),
        ("MODE=standalone NACOS_CORE_AUTH_CONSOLE_ENABLED=true", Password),
        ("MODE=standalone ORANA_PLAIN_LOGINS=nacos", Password),
        ("MODE=standalone ORANA_CERTIFICATES=c", Closed),
        ("MODE=standalone ORANA_DEV=false", Password),
        ("MODE=standalone ORANA_ANONYMOUS=none", Password),
        ("MODE=standalone ORANA_FIRST_ADMINISTRATOR_PASSWORD_FILE=f", Password),
        ("NACOS_AUTH_ENABLE=true ORANA_CERTIFICATES=c", Closed),
        ("NACOS_AUTH_ENABLE=true ORANA_PLAIN_LOGINS=none", Closed),
        ("NACOS_AUTH_ENABLE=true ORANA_DEV=true", DoesNotStart),
        ("MODE=cluster", DoesNotStart),
        ("NACOS_SERVERS=a:8848", DoesNotStart),
        ("MODE=cluster ORANA_PEER=127.0.0.1:7711", Closed),
    ] {
        assert_eq!(container(variables).access(), expected, "{variables}");
    }
}

#[test]
fn accounts_and_mounted_properties_keep_authentication_enabled() {
    for (has_accounts, properties, expected) in [
        (true, "", Access::Password),
        (false, "a=b\r\nnacos.core.auth.enabled = true\r\n", Access::Password),
        (false, "nacos.core.auth.enabled=${AUTH:true}", Access::Password),
        (false, "nacos.core.auth.enabled=${AUTH:false}", Access::Open),
        (false, "nacos.core.auth.enabled=false", Access::Open),
        (false, "nacos.core.auth.admin.enabled=true", Access::Password),
        (false, "nacos.core.auth.console.enabled=true", Access::Password),
        (false, "nacos.core.auth.console.enabled=false", Access::Open),
        (false, "#nacos.core.auth.enabled=true", Access::Open),
    ] {
        let case = TestContainer {
            has_accounts,
            properties,
            ..container("MODE=standalone")
        };
        assert_eq!(case.access(), expected, "{case:?}");
    }
}

#[test]
fn the_data_goes_to_a_volume_or_causes_a_warning() {
    let cases: [(&str, &[&str], &str, bool); 7] = [
        ("", &[], "/data/orana", true),
        ("", &["/home/nacos/logs"], "/data/orana", true),
        ("", &["/data"], "/data/orana", false),
        ("", &["/home/nacos/data"], "/home/nacos/data/orana", false),
        ("", &["/home/nacos"], "/home/nacos/data/orana", false),
        ("", &["/home/nacos/data", "/data"], "/data/orana", false),
        ("ORANA_DATA=/other", &["/data"], "/other", true),
    ];
    for (variables, volumes, data, warns) in cases {
        let case = TestContainer {
            volumes,
            ..container(variables)
        };
        let (config, warnings) = case.start().unwrap();
        assert_eq!(config.data, Path::new(data), "{case:?}");
        assert_eq!(warnings.concat().contains("not on a volume"), warns, "{case:?}");
    }
}

#[test]
fn the_volume_that_has_data_is_preferred() {
    let cases: [(&str, &[&str], Option<&str>); 4] = [
        ("", &["/data/orana"], Some("/data/orana")),
        ("", &["/home/nacos/data/orana"], Some("/home/nacos/data/orana")),
        ("", &DATA_DIRECTORIES, None),
        ("ORANA_DATA=/data/orana", &DATA_DIRECTORIES, Some("/data/orana")),
    ];
    for (variables, directories_with_data, expected) in cases {
        let case = TestContainer {
            volumes: &["/data", "/home/nacos/data"],
            directories_with_data,
            ..container(variables)
        };
        let data = case.start().ok().map(|(config, _)| config.data);
        assert_eq!(data, expected.map(PathBuf::from), "{case:?}");
    }
}

#[test]
fn a_replacement_for_nacos_accepts_the_host_name_nacos() {
    for (variables, expected) in [
        ("", ""),
        ("MODE=standalone", "nacos"),
        ("NACOS_AUTH_ENABLE=true", "nacos"),
        ("MODE=standalone ORANA_HOST_NAMES=registry", "registry"),
    ] {
        let (config, _) = container(variables).start().unwrap();
        assert_eq!(config.host_names.join(","), expected, "{variables}");
    }
}

#[test]
fn the_ports_follow_the_nacos_variables() {
    for (variables, uses_host_network, nacos, console) in [
        ("", false, 8848, None),
        ("MODE=standalone", false, 8848, Some(8080)),
        ("NACOS_AUTH_ENABLE=true", false, 8848, Some(8080)),
        ("MODE=standalone", true, 8848, None),
        ("MODE=standalone NACOS_CONSOLE_PORT=8081", true, 8848, Some(8081)),
        ("MODE=standalone NACOS_CONSOLE_PORT=tcp://a:1", false, 8848, Some(8080)),
        ("MODE=standalone NACOS_APPLICATION_PORT=8080", false, 8080, None),
        ("MODE=standalone ORANA_NACOS_CONSOLE=off", false, 8848, None),
    ] {
        let case = TestContainer {
            uses_host_network,
            ..container(variables)
        };
        let (config, _) = case.start().unwrap();
        assert_eq!(config.nacos.unwrap().port(), nacos, "{case:?}");
        assert_eq!(config.nacos_console.map(|address| address.port()), console, "{case:?}");
    }
}

#[test]
fn the_context_path_follows_the_nacos_variable() {
    for (variables, expected) in [
        ("SERVER_SERVLET_CONTEXTPATH=", "/nacos"),
        ("SERVER_SERVLET_CONTEXTPATH=/", "/"),
        ("SERVER_SERVLET_CONTEXT_PATH=/registry", "/registry"),
        ("SERVER_SERVLET_CONTEXTPATH=/a ORANA_NACOS_CONTEXT_PATH=/b", "/b"),
    ] {
        let (config, warnings) = container(variables).start().unwrap();
        assert_eq!(config.nacos_context_path, expected, "{variables}");
        assert!(!warnings.concat().contains("SERVER_SERVLET"), "{warnings:?}");
    }
}

#[test]
fn ignored_variables_are_logged_once_and_without_their_values() {
    let case = TestContainer {
        volumes: &["/data"],
        ..container("MODE=standalone PATH=/bin JVM_XMS=1g NACOS_AUTH_TOKEN=s3cret MYSQL_SERVICE_PASSWORD=s3cret")
    };
    let (_, warnings) = case.start().unwrap();
    assert_eq!(warnings.len(), 3, "{warnings:?}");
    assert!(warnings[0].ends_with(": JVM_XMS"));
    assert!(warnings[1].starts_with("ignoring MYSQL_SERVICE_PASSWORD:"));
    assert!(warnings[1].contains("orana config import FILE.sql"));
    assert!(warnings[2].contains("orana user setup admin"));
    assert!(!warnings.concat().contains("s3cret"));
}

#[test]
fn only_a_closed_server_prints_both_ways_to_start() {
    for (variables, is_closed) in [
        ("", true),
        ("ORANA_LOG_LEVEL=debug", true),
        ("ORANA_ANONYMOUS=nacos", false),
        ("ORANA_CERTIFICATES=c ORANA_HTTP_TLS=required", false),
        ("MODE=standalone", false),
    ] {
        let (_, warnings) = container(variables).start().unwrap();
        for way in ["MODE=standalone", "NACOS_AUTH_ENABLE=true"] {
            assert_eq!(warnings.concat().contains(way), is_closed, "{variables}");
        }
    }
}

#[test]
fn the_containerfile_matches_the_entry_point() {
    use crate::container::{ENTRY_POINT, HOME, USER};

    let file = include_str!("../../../../../../deploy/Containerfile");
    assert!(file.contains(&format!("ENTRYPOINT [\"/usr/local/bin/orana\", \"{ENTRY_POINT}\"]")));
    assert!(file.contains(&format!("--uid {USER} --gid {USER} --home-dir {HOME} ")));
    for data in DATA_DIRECTORIES {
        let parent = Path::new(data).parent().unwrap().display();
        assert!(file.contains(&format!("--chown={USER}:{USER} /out/data {parent}\n")));
    }
    let exposed = file.lines().find_map(|line| line.strip_prefix("EXPOSE ")).unwrap();
    let (config, _) = container("MODE=standalone").start().unwrap();
    for address in [
        config.zookeeper,
        config.http,
        config.nacos,
        config.eureka,
        config.nacos_console,
    ] {
        let address = address.unwrap();
        assert!(address.ip().is_unspecified());
        assert!(exposed.split(' ').any(|port| port.parse() == Ok(address.port())));
    }
}
