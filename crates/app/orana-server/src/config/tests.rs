//! Tests the configuration: precedence, errors and the printed form.

use std::time::Duration;

use orana_protocol_zookeeper::FOUR_LETTER_WORDS;
use orana_transport::admission::is_loopback;

use super::*;

fn file(text: &str) -> ConfigSources {
    ConfigSources {
        file: Some(ConfigFile {
            path: "orana.toml".into(),
            text: text.to_owned(),
        }),
        ..ConfigSources::default()
    }
}

fn variable(name: &str, text: &str) -> ConfigSources {
    ConfigSources {
        variables: vec![(name.to_owned(), text.to_owned())],
        ..ConfigSources::default()
    }
}

fn flag(name: &str, text: &str) -> ConfigSources {
    ConfigSources {
        flags: vec![(name.to_owned(), text.to_owned())],
        ..ConfigSources::default()
    }
}

fn rejection(sources: &ConfigSources) -> String {
    ServerConfig::load(sources)
        .expect_err("an invalid configuration")
        .to_string()
}

#[test]
fn the_defaults_are_valid_and_match_the_documentation() {
    let config = ServerConfig::default();
    assert_eq!(config.zookeeper, Some("127.0.0.1:2181".parse().expect("an address")));
    assert_eq!(config.http, Some("127.0.0.1:7710".parse().expect("an address")));
    assert_eq!(config.min_session_timeout(), Duration::from_secs(4));
    assert_eq!(config.max_session_timeout(), Duration::from_secs(40));
    assert_eq!(config.transport.max_request_bytes, 1_048_575);
    assert_eq!(config.max_push_delay, Duration::from_secs(1));
    assert_eq!(config.super_digest, None);
}

#[test]
fn development_mode_listens_on_loopback() {
    let config = ServerConfig::load(&flag("dev", "true")).expect("valid").config;
    assert_eq!(config.client_ports().count(), 4);
    assert!(config.client_ports().all(|(_, address, _)| is_loopback(address)));
}

#[test]
fn development_mode_excludes_clusters_and_authentication() {
    for (key, value) in [
        ("peer", "127.0.0.1:7711"),
        ("peers", "a:7711,b:7711"),
        ("join", "a:7711"),
        ("anonymous", "none"),
        ("first-administrator-password-file", "password"),
    ] {
        let message = rejection(&file(&format!("dev = true\n{key} = '{value}'")));
        assert!(
            message.contains(&format!("`dev` cannot be combined with `{key}`")),
            "{message}"
        );
    }
}

#[test]
fn by_default_exactly_the_read_only_words_are_enabled() {
    let words = ServerConfig::default().four_letter_words;
    for word in FOUR_LETTER_WORDS {
        assert_eq!(words.contains(word), !["crst", "srst"].contains(&word), "{word}");
    }
}

#[test]
fn each_layer_overrides_the_previous_ones_and_is_recorded_as_origin() {
    let mut sources = file("tick-time = \"1s\"\ndata = \"from-file\"\nmax-connections = 10\n");
    sources.variables = vec![
        ("ORANA_DATA".into(), "from-variable".into()),
        ("ORANA_MAX_CONNECTIONS".into(), "11".into()),
    ];
    sources.flags = vec![("max-connections".into(), "12".into())];
    let loaded = ServerConfig::load(&sources).expect("valid");
    assert_eq!(loaded.config.tick_time, Duration::from_secs(1));
    assert_eq!(loaded.config.data, PathBuf::from("from-variable"));
    assert_eq!(loaded.config.transport.max_connections, 12);
    let origin = |key| loaded.origin(key).expect("a known key").to_string();
    assert_eq!(origin("tick-time"), "orana.toml:1");
    assert_eq!(origin("data"), "ORANA_DATA");
    assert_eq!(origin("max-connections"), "--max-connections");
    assert_eq!(origin("http"), "default");
}

#[test]
fn an_overridden_value_is_not_validated() {
    let mut sources = file("tick-time = \"nonsense\"");
    sources.flags = vec![("tick-time".into(), "1s".into())];
    assert_eq!(
        ServerConfig::load(&sources).expect("valid").config.tick_time,
        Duration::from_secs(1)
    );
}

#[test]
fn an_unknown_key_is_rejected_with_its_origin_and_a_suggestion() {
    assert_eq!(
        rejection(&file("data = \"x\"\n\ntick_tim = \"1s\"")),
        "unknown key `tick_tim` (orana.toml:3); did you mean `tick-time`?"
    );
    assert_eq!(
        rejection(&flag("zokeeper", "off")),
        "unknown flag `--zokeeper`; did you mean `--zookeeper`?"
    );
}

fn warnings(name: &str, text: &str) -> Vec<String> {
    ServerConfig::load(&variable(name, text))
        .expect("valid")
        .warnings()
        .collect()
}

#[test]
fn an_unknown_variable_is_ignored_with_a_warning_that_names_the_nearest_key() {
    assert_eq!(
        warnings("ORANA_DTAA", "x"),
        ["ignored an unknown variable `ORANA_DTAA`; did you mean `ORANA_DATA`?"]
    );
    // Images and start scripts set these.
    for name in ["ORANA_HOME", "ORANA_VERSION", "ORANA_HOST", "ORANA_PORT"] {
        assert_eq!(warnings(name, "1").len(), 1, "{name}");
    }
}

#[test]
fn variables_of_other_programs_cause_no_warning() {
    for name in [
        "ORANAX",
        "ORANA_CONFIG",
        "ORANA_REGISTRY",
        "ORANA_CONFIG_CENTER",
        "PATH",
    ] {
        assert_eq!(warnings(name, "x"), [""; 0], "{name}");
    }
}

#[test]
fn the_file_may_contain_settings_of_applications() {
    let both = "http = \"off\"\n\n[dubbo.registry]\naddress = \"zookeeper://127.0.0.1:2181\"\n";
    let config = ServerConfig::load(&file(both)).expect("valid").config;
    assert_eq!((config.http, config.dubbo), (None, None));
}

#[test]
fn kubernetes_variables_of_a_service_named_orana_cause_no_warning() {
    for (name, text) in [
        ("ORANA_SERVICE_HOST", "10.96.0.7"),
        ("ORANA_SERVICE_PORT", "2181"),
        ("ORANA_SERVICE_PORT_ZOOKEEPER", "2181"),
        ("ORANA_PORT", "tcp://10.96.0.7:2181"),
        ("ORANA_PORT_2181_TCP", "tcp://10.96.0.7:2181"),
        ("ORANA_PORT_2181_TCP_ADDR", "10.96.0.7"),
        ("ORANA_REGISTRY_PORT_9090_TCP_PROTO", "tcp"),
    ] {
        assert_eq!(warnings(name, text), [""; 0], "{name}");
    }
    assert!(warnings("ORANA_HTTP_PORT", "7710").concat().contains("`ORANA_HTTP`"));
}

#[test]
fn an_invalid_value_is_rejected_with_the_accepted_values() {
    for (key, text, expected) in [
        ("tick-time", "2", "with a unit"),
        ("tick-time", "0", "greater than 0"),
        ("tick-time", "99999999999999999999h", "with a unit"),
        ("zookeeper", "2181", "`IP:PORT`"),
        ("zookeeper", "example.org:2181", "`IP:PORT`"),
        ("reconfig", "yes", "`true` or `false`"),
        ("max-request-bytes", "3GiB", "at most"),
        ("max-request-bytes", "12", "at least"),
        ("max-request-bytes", "1MX", "`64MiB`"),
        ("test-max-requests-per-connection", "0", "at least 1"),
        ("test-max-requests-per-connection", "-1", "at least 1"),
        ("log-level", "loud", "`trace`"),
        ("log-format", "xml", "`text`, `json`"),
        ("four-letter-words", "ruok,rm", "`ruok`"),
        ("min-session-timeout", "0 ticks", "`2 ticks`"),
        ("data", "", "a directory"),
    ] {
        let message = rejection(&flag(key, text));
        assert!(
            message.starts_with(&format!("invalid value `{text}` for `{key}` (--{key})")),
            "{message}"
        );
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_secret_appears_neither_in_output_nor_in_errors() {
    assert!(!rejection(&flag("super-digest", "verysecret")).contains("verysecret"));
    let loaded = ServerConfig::load(&flag("super-digest", "super:verysecret=")).expect("valid");
    assert_eq!(loaded.config.super_digest, Some("super:verysecret=".into()));
    assert!(!format!("{loaded} {:?}", loaded.config).contains("verysecret"));
}

#[test]
fn the_password_of_prometheus_appears_neither_in_output_nor_in_errors() {
    assert!(!rejection(&flag("prometheus", "ftp://ann:verysecret@metrics:9090")).contains("verysecret"));
    let loaded = ServerConfig::load(&flag("prometheus", "http://ann:verysecret@metrics:9090")).expect("valid");
    assert!(loaded.to_string().contains("# prometheus has credentials"));
    assert!(!format!("{loaded} {:?}", loaded.config).contains("verysecret"));

    let public = ServerConfig::load(&flag("prometheus", "http://metrics:9090")).expect("valid");
    assert!(public.to_string().contains("prometheus = \"http://metrics:9090\""));
}

#[test]
fn numbers_booleans_and_arrays_in_the_file_need_no_quotes() {
    let loaded = ServerConfig::load(&file(
        "max-connections = 1_000\nreconfig = true\nfour-letter-words = [\"ruok\", \"srst\"]\ndisk-reserve = 0\n",
    ));
    let config = loaded.expect("valid").config;
    assert_eq!(config.transport.max_connections, 1_000);
    assert!(config.reconfig);
    assert_eq!(
        config.four_letter_words.into_iter().collect::<Vec<_>>(),
        ["ruok", "srst"]
    );
    assert_eq!(config.disk_reserve, 0);
}

#[test]
fn an_invalid_file_is_rejected_with_the_line() {
    assert!(rejection(&file("data = \"x\"\nhttp = = 3\n")).starts_with("`orana.toml` line 2: "));
    assert!(rejection(&file("[data]\nx = 1\n")).contains("for `data` (orana.toml:1)"));
    assert!(rejection(&file("max-connections = 0x10\n")).contains("invalid value `0x10`"));
    assert!(rejection(&file("tick-time = 1.5\n")).contains("invalid value `1.5`"));
}

#[test]
fn an_address_other_than_loopback_is_closed_to_anonymous_clients() {
    for address in ["0.0.0.0:2181", "192.0.2.7:2181", "[::]:2181"] {
        for key in ["zookeeper", "http", "dubbo"] {
            let mut sources = flag(key, address);
            let warnings = |sources: &ConfigSources| {
                ServerConfig::load(sources)
                    .expect("valid")
                    .config
                    .access_warnings()
                    .concat()
            };
            assert!(warnings(&sources).contains(&format!("add `{key}` to `anonymous`")));
            sources.flags.push(("anonymous".into(), key.into()));
            assert!(warnings(&sources).contains("not authenticated"));
        }
    }
    for address in [
        "127.0.0.1:0",
        "127.8.9.1:1",
        "[::1]:2181",
        "localhost:2181",
        "[::ffff:127.0.0.1]:2181",
    ] {
        assert!(ServerConfig::load(&flag("zookeeper", address)).is_ok(), "{address}");
    }
}

#[test]
fn contradictory_values_are_rejected() {
    assert_eq!(
        rejection(&flag("min-session-timeout", "50s")),
        "`min-session-timeout` (50s) must not exceed `max-session-timeout` (40s)"
    );
    assert!(rejection(&flag("min-remaining-percent", "101")).contains("must not exceed 100"));
    let mut sources = flag("zookeeper", "off");
    sources
        .flags
        .extend(["http", "nacos", "eureka"].map(|port| (port.into(), "off".into())));
    assert_eq!(
        rejection(&sources),
        "`zookeeper`, `dubbo`, `http`, `nacos` and `eureka` are all `off`; enable at least one of them"
    );
}

#[test]
fn a_peer_port_that_other_hosts_can_reach_needs_certificates() {
    for address in ["0.0.0.0:7711", "[::]:7711", "192.0.2.1:7711"] {
        let rejection = rejection(&flag("peer", address));
        assert!(rejection.contains("`certificates` is not set"), "{rejection}");
    }
    assert!(ServerConfig::load(&flag("peer", "127.0.0.1:7711")).is_ok());
}

#[test]
fn an_address_for_clients_is_one_that_they_can_reach() {
    assert!(rejection(&flag("client-address", "a:2181")).contains("needs `peer`"));
    let member = |client| {
        let mut sources = flag("client-address", client);
        sources.flags.push(("peer".into(), "127.0.0.1:7711".into()));
        sources.flags.push(("join".into(), "127.0.0.1:7712".into()));
        sources
    };
    for listening in ["0.0.0.0:2181", "[::]:2181"] {
        assert!(rejection(&member(listening)).contains("clients need"), "{listening}");
    }
    assert!(ServerConfig::load(&member("registry.example.com:2181")).is_ok());
}

#[test]
fn tls_needs_certificates_and_required_client_certificates_need_tls() {
    let sources = |settings: &[(&str, &str)]| {
        let mut sources = ConfigSources::default();
        let settings = settings.iter().map(|(key, text)| ((*key).into(), (*text).into()));
        sources.flags.extend(settings);
        sources
    };
    for key in ["zookeeper-tls", "http-tls"] {
        assert!(
            rejection(&sources(&[(key, "optional")])).contains("needs `certificates`"),
            "{key}"
        );
    }
    assert!(rejection(&sources(&[("zookeeper-tls", "on")])).contains("`off`, `optional`, `required`"));
    let required = ("client-certificates", "required");
    assert!(rejection(&sources(&[required])).contains("needs a port with TLS"));
    // The port is off.
    assert!(ServerConfig::load(&sources(&[("dubbo-tls", "required")])).is_ok());

    // Clients with certificates are authenticated, so the address may be a remote one.
    let remote = ("zookeeper", "0.0.0.0:2181");
    let encrypted = [remote, ("certificates", "c"), ("zookeeper-tls", "optional")];
    assert_eq!(
        ServerConfig::load(&sources(&encrypted))
            .expect("valid")
            .config
            .anonymous_policy()
            .elsewhere,
        []
    );
    let authenticated = [&encrypted[..], &[required]].concat();
    let config = ServerConfig::load(&sources(&authenticated)).expect("valid").config;
    assert_eq!(config.anonymous_policy().elsewhere, [ProtocolKind::ZooKeeper]);
}

#[test]
fn the_dubbo_protocol_is_off_by_default() {
    assert_eq!(ServerConfig::default().dubbo, None);
    let mut sources = flag("dubbo", "127.0.0.1:9090");
    for key in ["zookeeper", "http"] {
        sources.flags.push((key.into(), "off".into()));
    }
    let config = ServerConfig::load(&sources).expect("valid").config;
    assert_eq!(config.dubbo.map(|address| address.port()), Some(9090));
    assert!(rejection(&flag("dubbo-session-timeout", "10ms")).contains("at least"));
    assert!(rejection(&flag("dubbo-grace", "2h")).contains("at most"));
}

#[test]
fn session_limits_in_ticks_follow_the_tick_time() {
    let mut sources = flag("tick-time", "500ms");
    sources.flags.push(("max-session-timeout".into(), "1m".into()));
    let config = ServerConfig::load(&sources).expect("valid").config;
    assert_eq!(config.min_session_timeout(), Duration::from_secs(1));
    assert_eq!(config.max_session_timeout(), Duration::from_secs(60));
}

#[test]
fn the_printed_config_can_be_loaded_again() {
    let mut sources = flag("tick-time", "1500ms");
    sources.flags.push(("four-letter-words".into(), "ruok,stat".into()));
    sources.flags.push(("data".into(), "a \"quoted\" dir".into()));
    let loaded = ServerConfig::load(&sources).expect("valid");
    let printed = loaded.to_string();
    assert!(
        printed.contains("tick-time = \"1500ms\"") && printed.contains("# --tick-time"),
        "{printed}"
    );
    assert!(printed.contains("max-request-bytes = 1048575 "), "{printed}");
    assert!(printed.contains("disk-reserve = \"256MiB\" "), "{printed}");
    let again = ServerConfig::load(&file(&printed)).expect("the printed form is valid");
    // A port in a file is a requested one.
    assert_eq!(
        again.config,
        ServerConfig {
            optional_ports: Vec::new(),
            ..loaded.config
        }
    );
}

#[test]
fn each_key_has_a_description_and_a_default_that_survives_printing() {
    for key in KEYS {
        assert!(!key.doc.is_empty() && !key.doc.ends_with('.'), "{}", key.name);
        let mut config = ServerConfig::default();
        key.parse(&mut config, &key.default())
            .expect("shown text is read again");
        assert_eq!(config, ServerConfig::default(), "{}", key.name);
    }
}
