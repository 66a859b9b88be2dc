//! Checks the files in `deploy/` without the products that read them: the server accepts each command line,
//! and ports, paths and names agree.

use std::fs;
use std::path::Path;
use std::process::Command;

use orana_wire::rule::yaml::{self, YamlNode, YamlScalar, YamlValue};
use serde_json::Value;

use crate::running::Server;
use crate::scripted::orana;

fn repository() -> &'static Path {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent();
    crates.and_then(Path::parent).expect("the repository")
}

fn read(name: &str) -> String {
    fs::read_to_string(repository().join("deploy").join(name)).expect(name)
}

/// Lets the server parse its arguments. Returns the effective value of each setting.
fn settings(arguments: &[&str]) -> Vec<(String, String)> {
    let (code, out, error) = orana(&[arguments, &["--print-config"]].concat());
    assert_eq!(code, 0, "{arguments:?}: {error}");
    let value = |line: &str| {
        let (key, rest) = line.split_once(" = ")?;
        let (value, _origin) = rest.rsplit_once(" # ")?;
        Some((key.to_owned(), value.trim().trim_matches('"').to_owned()))
    };
    out.lines().filter_map(value).collect()
}

fn find<'a>(settings: &'a [(String, String)], key: &str) -> &'a str {
    let found = settings.iter().find(|(name, _)| name == key);
    &found.unwrap_or_else(|| panic!("no `{key}` in {settings:?}")).1
}

fn port(settings: &[(String, String)], key: &str) -> u64 {
    let port = find(settings, key)
        .rsplit_once(':')
        .and_then(|(_, port)| port.parse().ok());
    port.unwrap_or_else(|| panic!("`{key}` has no port"))
}

fn to_json(node: &YamlNode) -> Value {
    match &node.value {
        YamlValue::Scalar(YamlScalar::Text(text)) => Value::from(&**text),
        YamlValue::Scalar(YamlScalar::Integer(number)) => Value::from(number.to_string()),
        YamlValue::Scalar(YamlScalar::Boolean(flag)) => Value::from(*flag),
        YamlValue::Scalar(other) => Value::from(format!("{other:?}")),
        YamlValue::Sequence(items) => items.iter().map(to_json).collect(),
        YamlValue::Mapping(entries) => {
            let entry = |entry: &yaml::YamlEntry| match &entry.key {
                YamlScalar::Text(key) => (key.to_string(), to_json(&entry.value)),
                other => panic!("the key {other:?}"),
            };
            Value::Object(entries.iter().map(entry).collect())
        }
    }
}

fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    let found = value.pointer(pointer).and_then(Value::as_array);
    found.unwrap_or_else(|| panic!("no list `{pointer}`"))
}

fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    let found = value.pointer(pointer).and_then(Value::as_str);
    found.unwrap_or_else(|| panic!("no text `{pointer}` in {value}"))
}

#[test]
fn the_kubernetes_manifest_agrees_with_itself_and_with_the_server() {
    let manifest = read("kubernetes.yaml");
    let documents: Vec<Value> = manifest
        .split("\n---\n")
        .map(|part| {
            let document = yaml::parse(part).expect("valid YAML");
            assert_eq!(document.duplicate_keys, []);
            to_json(&document.root)
        })
        .collect();
    let named = |kind: &str, name: &str| {
        let found = |document: &&Value| document["kind"] == kind && text(document, "/metadata/name") == name;
        documents
            .iter()
            .find(found)
            .unwrap_or_else(|| panic!("no {kind} `{name}`"))
    };
    let set = named("StatefulSet", "orana");
    let pod = set.pointer("/spec/template/spec").expect("a pod");
    let container = &list(pod, "/containers")[0];

    let arguments: Vec<String> = list(container, "/args")
        .iter()
        .map(|argument| {
            let argument = argument.as_str().expect("text");
            argument
                .replace("$(POD_NAME)", "orana-0")
                .replace("$(NAMESPACE)", "default")
        })
        .collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    assert!(
        !arguments.iter().any(|argument| argument.contains("$(")),
        "{arguments:?}"
    );
    let settings = settings(&arguments);

    // The members find each other by the names that the headless service gives them.
    let members = named("Service", text(set, "/spec/serviceName"));
    assert_eq!(members["spec"]["publishNotReadyAddresses"], true);
    let peers: Vec<String> = (0..3)
        .map(|member| {
            format!(
                "orana-{member}.{}:{}",
                text(members, "/metadata/name"),
                port(&settings, "peer")
            )
        })
        .collect();
    assert_eq!(find(&settings, "peers"), peers.join(","));
    assert_eq!(find(&settings, "peer-address"), peers[0]);
    assert_eq!(set["spec"]["podManagementPolicy"], "Parallel");

    let ports = list(container, "/ports");
    for one in ports {
        let number: u64 = text(one, "/containerPort").parse().expect("a port");
        let expected = match text(one, "/name") {
            "nacos-grpc" => port(&settings, "nacos") + 1_000,
            name => port(&settings, name),
        };
        assert_eq!(number, expected, "{one}");
    }
    for service in [named("Service", "orana"), members] {
        for one in list(service, "/spec/ports") {
            assert!(ports.iter().any(|port| port["name"] == one["targetPort"]), "{one}");
        }
    }
    for selector in [
        members.pointer("/spec/selector"),
        named("Service", "orana").pointer("/spec/selector"),
        named("PodDisruptionBudget", "orana").pointer("/spec/selector/matchLabels"),
        set.pointer("/spec/selector/matchLabels"),
    ] {
        assert_eq!(selector, set.pointer("/spec/template/metadata/labels"));
    }

    let mounts: Vec<&str> = list(container, "/volumeMounts")
        .iter()
        .map(|mount| text(mount, "/mountPath"))
        .collect();
    for key in ["data", "certificates"] {
        assert!(
            mounts.contains(&find(&settings, key)),
            "`{key}` is not a mounted volume"
        );
    }

    let server = Server::start("deployment-probes", &["--http", "127.0.0.1:0"]);
    for probe in ["livenessProbe", "readinessProbe"] {
        let path = text(container, &format!("/{probe}/httpGet/path"));
        let check = path.strip_prefix("/health/").expect("a health check");
        let (code, _, error) = orana(&["status", "--check", check, "--server", server.address("http")]);
        assert_eq!(code, 0, "{error}");
        assert_eq!(text(container, &format!("/{probe}/httpGet/port")), "http");
    }
    assert_eq!(
        text(container, "/livenessProbe/httpGet/path"),
        "/health/live",
        "it must not need a leader"
    );
}

#[test]
fn the_server_accepts_the_command_line_for_three_members() {
    let page = fs::read_to_string(repository().join("README.md")).expect("the page");
    let line = page
        .lines()
        .find(|line| line.starts_with("orana server ") && line.contains(" --peers "));
    let arguments: Vec<&str> = line.expect("a command line").split(' ').skip(1).collect();
    assert_eq!(find(&settings(&arguments), "peers").split(',').count(), 3);
}

#[test]
fn the_commands_of_the_container_work() {
    let file = read("Containerfile");
    let instruction = |name: &str| {
        let line = file.lines().rfind(|line| line.starts_with(name)).expect(name);
        let arguments: Vec<String> = serde_json::from_str(&line[line.find('[').expect("a list")..]).expect("a list");
        arguments
    };
    let command = instruction("CMD ");
    let command: Vec<&str> = command.iter().map(String::as_str).collect();
    let settings = settings(&command);
    let exposed = file
        .lines()
        .find_map(|line| line.strip_prefix("EXPOSE "))
        .expect("ports");
    for key in ["zookeeper", "http"] {
        assert!(
            exposed.split(' ').any(|one| one == port(&settings, key).to_string()),
            "{exposed}"
        );
    }
    assert!(file.contains(&format!("VOLUME {}\n", find(&settings, "data"))));

    let program = &instruction("ENTRYPOINT")[0];
    let check = instruction("HEALTHCHECK");
    assert_eq!(
        (&check[0], file.contains(&format!("/orana {program}\n"))),
        (program, true)
    );
    let server = Server::start("deployment-container", &["--http", "127.0.0.1:0"]);
    let check: Vec<&str> = check[1..].iter().map(String::as_str).collect();
    let (code, _, error) = orana(&[&check[..], &["--server", server.address("http")]].concat());
    assert_eq!(code, 0, "{error}");

    // What is copied from the repository exists, and the compiler is new enough.
    let copied = file
        .lines()
        .filter_map(|line| line.strip_prefix("COPY "))
        .filter(|line| !line.starts_with("--"));
    for line in copied {
        let (sources, _target) = line.rsplit_once(' ').expect("a target");
        for source in sources.split(' ') {
            assert!(repository().join(source).exists(), "{source}");
        }
    }
    assert!(file.contains(concat!("/rust:", env!("CARGO_PKG_RUST_VERSION"), "-")));
}

#[test]
fn the_files_that_the_container_copies_are_a_complete_workspace() {
    let context = tempfile::tempdir().expect("a directory");
    let file = read("Containerfile");
    let copies = file.lines().filter_map(|line| line.strip_prefix("COPY "));
    for copy in copies.filter(|copy| !copy.starts_with("--from=")) {
        let (sources, destination) = copy.rsplit_once(' ').expect("sources and a destination");
        for source in sources.split(' ') {
            let name = if destination == "./" { source } else { destination };
            copy_sources(&repository().join(source), &context.path().join(name));
        }
    }
    // Reads every member and every patch, and fails if the lock file does not match them.
    let resolved = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--offline", "-p", "orana-cli"])
        .current_dir(context.path())
        .output()
        .expect("cargo starts");
    assert!(
        resolved.status.success(),
        "{}",
        String::from_utf8_lossy(&resolved.stderr)
    );
}

/// Copies a file or a directory, without the build output that `Containerfile.dockerignore` excludes.
fn copy_sources(from: &Path, to: &Path) {
    if from.is_file() {
        fs::copy(from, to).expect("a copy");
    } else if !from.ends_with("target") {
        fs::create_dir_all(to).expect("a directory");
        for entry in fs::read_dir(from).expect("a directory") {
            let name = entry.expect("an entry").file_name();
            copy_sources(&from.join(&name), &to.join(&name));
        }
    }
}
