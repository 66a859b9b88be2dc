//! Builds the peer programs below `tests/interop/` on demand, under a file lock, and again when a source has
//! changed.

use std::{
    env, fmt,
    fs::{self, File},
    hash::{DefaultHasher, Hash, Hasher},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};

use crate::host::{paths, process::LogFile};
use crate::interop::class_archive;

/// A peer program that can be built and started.
pub trait InteropProgram: fmt::Debug + Send + Sync {
    /// Builds the program if necessary and returns the command that runs it. `home` is a directory for
    /// the files of the program. Two programs must not share it.
    fn command(&self, home: &Path) -> Result<Command>;
}

/// A Maven project in `tests/interop/java/<project>`.
#[derive(Debug, Clone, Copy)]
pub struct JavaProgram {
    /// The name of the folder. Its `pom.xml` builds into `${built}` and copies its dependencies to
    /// `${built}/lib`.
    pub project: &'static str,
    /// The main class.
    pub main: &'static str,
    /// Other projects in `tests/interop/java` whose sources are compiled into this one.
    pub with_sources_of: &'static [&'static str],
}

/// A Go module in `tests/interop/go/<project>`.
#[derive(Debug, Clone, Copy)]
pub struct GoProgram {
    /// The name of the folder.
    pub project: &'static str,
}

/// A Python script in `tests/interop/python/<project>`, run with the packages of the `requirements.txt`
/// beside it.
#[derive(Debug, Clone, Copy)]
pub struct PythonProgram {
    /// The name of the folder.
    pub project: &'static str,
    /// The file to run.
    pub script: &'static str,
}

/// A JavaScript program in `tests/interop/node/<project>`, run with the packages of the `package.json` beside it.
#[derive(Debug, Clone, Copy)]
pub struct NodeProgram {
    /// The name of the folder.
    pub project: &'static str,
    /// The file to run.
    pub script: &'static str,
}

/// Java packages that Hessian and other libraries read by reflection.
const OPENED_PACKAGES: &[&str] = &[
    "lang",
    "lang.invoke",
    "lang.reflect",
    "io",
    "math",
    "net",
    "nio",
    "text",
    "time",
    "util",
    "util.concurrent",
];

/// Options for a JVM that ends before the optimizing compiler pays off, and runs released libraries.
const QUICK_START_OPTIONS: [&str; 4] = [
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
];

impl JavaProgram {
    /// Builds the project and returns its class path.
    pub fn class_path(&self) -> Result<String> {
        Ok(class_path(&self.built()?))
    }

    /// Like [`JavaProgram::class_path`], but the project's classes replace library classes of the same name.
    pub(crate) fn overriding_class_path(&self) -> Result<String> {
        let built = self.built()?;
        Ok(format!(
            "{}:{}",
            built.join("classes").display(),
            built.join(LIBRARIES).display()
        ))
    }

    /// Builds the project and returns the path of one of the files that it depends on.
    pub fn dependency(&self, file: &str) -> Result<PathBuf> {
        Ok(self.built()?.join("lib").join(file))
    }

    /// Builds the project and returns the directory with the results.
    fn built(&self) -> Result<PathBuf> {
        let source = paths::sources().join("java").join(self.project);
        let mut watched = vec![source.clone()];
        watched.extend(
            self.with_sources_of
                .iter()
                .map(|other| paths::sources().join("java").join(other)),
        );
        build(&Path::new("java").join(self.project), &watched, |built, log| {
            let maven = |offline: &[&str]| {
                let mut command = Command::new("mvn");
                if env::var_os("MAVEN_OPTS").is_none() {
                    command.env("MAVEN_OPTS", QUICK_START_OPTIONS.join(" "));
                }
                command
                    .args(["-q", "-B"])
                    .args(offline)
                    .arg(format!("-Dbuilt={}", built.display()));
                command
                    .args(["compile", "dependency:copy-dependencies"])
                    .current_dir(&source);
                run(&mut command, log)
            };
            // Tries the local Maven repository first.
            maven(&["-o"]).or_else(|_| maven(&[]))
        })
    }
}

/// The libraries of a Maven project, in the notation of a class path.
const LIBRARIES: &str = "lib/*";

/// The libraries come first, because the class path must begin with that of the class archive.
fn class_path(built: &Path) -> String {
    format!(
        "{}:{}",
        built.join(LIBRARIES).display(),
        built.join("classes").display()
    )
}

impl InteropProgram for JavaProgram {
    fn command(&self, home: &Path) -> Result<Command> {
        let built = self.built()?;
        let mut command = java(home);
        command.arg(class_archive::jvm_option(&built, &built.join(LIBRARIES))?);
        command.args(["-cp", &class_path(&built), self.main]);
        Ok(command)
    }
}

impl InteropProgram for GoProgram {
    fn command(&self, home: &Path) -> Result<Command> {
        let source = paths::sources().join("go").join(self.project);
        let built = build(
            &Path::new("go").join(self.project),
            std::slice::from_ref(&source),
            |built, log| {
                let mut command = Command::new("go");
                command
                    .args(["build", "-o"])
                    .arg(built.join("program"))
                    .arg(".")
                    .current_dir(&source);
                run(&mut command, log)
            },
        )?;
        let mut command = Command::new(built.join("program"));
        command.env("HOME", home);
        Ok(command)
    }
}

impl InteropProgram for PythonProgram {
    fn command(&self, home: &Path) -> Result<Command> {
        let source = paths::sources().join("python").join(self.project);
        let requirements = source.join("requirements.txt");
        let built = build(
            &Path::new("python").join(self.project),
            std::slice::from_ref(&requirements),
            |built, log| {
                run(
                    Command::new("python3").args(["-m", "venv"]).arg(built.join("venv")),
                    log,
                )?;
                let mut pip = Command::new(built.join("venv/bin/python"));
                // A peer imports few of the installed modules.
                pip.args(["-m", "pip", "install", "-q", "--no-compile", "-r"]);
                run(pip.arg(&requirements), log)
            },
        )?;
        let mut command = Command::new(built.join("venv/bin/python"));
        command.arg("-u").arg(source.join(self.script)).env("HOME", home);
        Ok(command)
    }
}

impl InteropProgram for NodeProgram {
    fn command(&self, home: &Path) -> Result<Command> {
        let source = paths::sources().join("node").join(self.project);
        let packages = source.join("package.json");
        let built = build(
            &Path::new("node").join(self.project),
            std::slice::from_ref(&packages),
            |built, log| {
                fs::copy(&packages, built.join("package.json"))?;
                let mut install = Command::new("npm");
                install.args(["install", "--omit=dev", "--no-audit", "--no-fund"]);
                run(install.current_dir(built), log)
            },
        )?;
        let mut command = Command::new("node");
        command.arg(source.join(self.script));
        command.env("NODE_PATH", built.join("node_modules")).env("HOME", home);
        Ok(command)
    }
}

/// A small JVM that starts quickly, since many of them run concurrently.
pub fn java(home: &Path) -> Command {
    let mut command = Command::new("java");
    command
        .args(["-Xmx256m", "-XX:+ExitOnOutOfMemoryError"])
        .args(QUICK_START_OPTIONS);
    command.args(["-Djava.net.preferIPv4Stack=true", "-Dfile.encoding=UTF-8"]);
    command.args([
        // For programs that log through slf4j.
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=info",
        "-Dorg.slf4j.simpleLogger.showDateTime=true",
        "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
    ]);
    command.arg(format!("-Duser.home={}", home.display()));
    for package in OPENED_PACKAGES {
        command.arg(format!("--add-opens=java.base/java.{package}=ALL-UNNAMED"));
    }
    command
}

/// Runs `make` unless its output for the same sources exists. Only one build of a program runs at a
/// time.
fn build(name: &Path, sources: &[PathBuf], make: impl FnOnce(&Path, &LogFile) -> Result<()>) -> Result<PathBuf> {
    let parent = paths::output_directory(name.parent().unwrap_or(Path::new("")))?;
    let base = name.file_name().context("a program's name")?.to_string_lossy();
    let lock = File::create(parent.join(format!("{base}.lock")))?;
    lock.lock()?;

    let mut hasher = DefaultHasher::new();
    for source in sources {
        fingerprint(source, &mut hasher)?;
    }
    let fingerprint = hasher.finish().to_string();
    let stamp = parent.join(format!("{base}.built"));
    let built = parent.join(&*base);
    if built.exists() && fs::read_to_string(&stamp).is_ok_and(|old| old == fingerprint) {
        return Ok(built);
    }
    if built.exists() {
        fs::remove_dir_all(&built)?;
    }
    fs::create_dir_all(&built)?;
    let log = LogFile::new(parent.join(format!("{base}.log")));
    make(&built, &log).with_context(|| format!("cannot build {}:\n{}", name.display(), log.tail(40)))?;
    fs::write(stamp, fingerprint)?;
    Ok(built)
}

/// Hashes the names and contents below `path`, except the output of manual builds.
fn fingerprint(path: &Path, hasher: &mut DefaultHasher) -> Result<()> {
    path.hash(hasher);
    if path.is_dir() {
        let mut entries = fs::read_dir(path)?.collect::<Result<Vec<_>, _>>()?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            if entry.file_name() != "target" && entry.file_name() != "__pycache__" {
                fingerprint(&entry.path(), hasher)?;
            }
        }
    } else {
        fs::read(path)
            .with_context(|| format!("cannot read {}", path.display()))?
            .hash(hasher);
    }
    Ok(())
}

/// Runs a build command. Its output goes to `log`.
pub(crate) fn run(command: &mut Command, log: &LogFile) -> Result<()> {
    let status = command.stdout(log.open()?).stderr(log.open()?).status();
    let status = status.with_context(|| format!("cannot run `{command:?}`"))?;
    if !status.success() {
        bail!("`{command:?}` ended with {status}");
    }
    Ok(())
}
