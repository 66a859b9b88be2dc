//! Checks the files in `deploy/` without the products that read them: the server accepts each command line,
//! and ports, paths and names agree. The scenarios in `tests/scenarios/deploy` run the chart and the compose file.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::running::Server;
use crate::scripted::orana;

fn repository() -> &'static Path {
    let mut ancestors = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    ancestors.nth(3).expect("the repository")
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

/// The server only warns of an unknown variable, so a renamed setting would silently lose its value.
#[test]
fn each_variable_of_the_compose_file_is_a_setting() {
    let known = settings(&["server"]);
    let file = read("compose.yaml");
    let variables = file
        .lines()
        .filter_map(|line| line.trim().strip_prefix("ORANA_")?.split_once(':'));
    let keys: Vec<String> = variables
        .map(|(name, _)| name.to_lowercase().replace('_', "-"))
        .collect();
    assert!(keys.len() > 10, "{keys:?}");
    for key in keys {
        assert!(known.iter().any(|(name, _)| *name == key), "`{key}` is no setting");
    }
}

#[test]
fn the_commands_of_the_container_work() {
    let file = read("Containerfile");
    let instruction = |name: &str| {
        let line = file.lines().rfind(|line| line.starts_with(name)).expect(name);
        let arguments: Vec<String> = serde_json::from_str(&line[line.find('[').expect("a list")..]).expect("a list");
        arguments
    };
    // The unit tests of the entry point check the ports and the data directories.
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
