//! The entry point of the container image, selected by the first argument `container-entrypoint`.
//!
//! This file inspects the container, drops root privileges and runs the command. For `server`, the default command,
//! [`plan`] decides on the mode and the default settings. The entry point is not listed in `--help`.

mod mounts;
mod nacos_environment;
mod plan;

use std::ffi::OsString;
use std::os::unix::fs::lchown;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use clap::{Args, FromArgMatches};
use orana_server::config::ServerConfig;
use rustix::process::geteuid;

use self::mounts::MountTable;
use self::nacos_environment::{NacosEnvironment, PROPERTIES_FILES};
use self::plan::ContainerFacts;
pub(crate) use self::plan::DATA_DIRECTORIES;
use crate::command::server::ServerCommand;
use crate::failure::{CommandError, FailureKind};

const ENTRY_POINT: &str = "container-entrypoint";
/// The user and group ID that `deploy/Containerfile` creates, and that user's home directory.
const USER: u32 = 65532;
const HOME: &str = "/home/orana";

/// The container's command, if this process was started as the entry point.
pub(crate) fn entry_point_arguments() -> Option<Vec<OsString>> {
    let mut arguments = env::args_os().skip(1);
    (arguments.next()? == ENTRY_POINT).then(|| arguments.collect())
}

/// Runs the container's command as an unprivileged user.
pub(crate) fn run(arguments: &[OsString]) -> Result<(), CommandError> {
    if arguments.first().is_some_and(|command| command != "server") {
        return Err(exec_unprivileged(arguments));
    }
    let matches = ServerCommand::augment_args(clap::Command::new("server")).get_matches_from(arguments);
    let server = ServerCommand::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let mut sources = server.sources()?;
    let mut facts = ContainerFacts {
        given: ServerConfig::load(&sources).map_err(|error| CommandError::new(FailureKind::Usage, error))?,
        nacos: NacosEnvironment::new(&sources.variables, read_nacos_properties()?),
        mounts: MountTable::parse(&read_if_present("/proc/self/mountinfo")?),
        directories_with_data: DATA_DIRECTORIES
            .into_iter()
            .filter(|directory| may_have_data(directory))
            .collect(),
        uses_host_network: Path::new("/sys/class/net/docker0").exists(),
        has_accounts: false,
    };
    let data = facts
        .data_directory()
        .map_err(|reason| CommandError::new(FailureKind::Usage, reason))?;
    if geteuid().is_root() {
        prepare_data_directory(&data).map_err(|error| {
            let message = format!(
                "cannot prepare `{}`: {error}; mount a writable volume there, or run the container as its owner",
                data.display()
            );
            CommandError::new(FailureKind::Failed, message)
        })?;
        return Err(exec_unprivileged(&[&[OsString::from(ENTRY_POINT)], arguments].concat()));
    }
    if facts.selects_development() {
        facts.has_accounts =
            orana_server::has_accounts(&data).map_err(|error| CommandError::new(FailureKind::Failed, error))?;
    }
    let plan = plan::decide(&facts).map_err(|reason| CommandError::new(FailureKind::Usage, reason))?;
    sources.flags.extend(plan.defaults);
    server.run_with(&sources, &plan.warnings)
}

/// False for a missing or empty directory. An unreadable one counts, because it might have accounts.
pub(crate) fn may_have_data(directory: &str) -> bool {
    match fs::read_dir(directory) {
        Ok(mut entries) => entries.next().is_some(),
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

/// Docker creates a missing bind mount as root, which is the only reason why the image starts as root. A directory
/// that already has files keeps its owner.
fn prepare_data_directory(data: &Path) -> io::Result<()> {
    // The unprivileged user can plant a link on the volume, so root must not follow one. The server still can. Collecting
    // the components removes a trailing slash, which would hide a link.
    let normalized: PathBuf = data.components().collect();
    if normalized.ancestors().any(Path::is_symlink) {
        return Ok(());
    }
    fs::create_dir_all(data)?;
    if fs::read_dir(data)?.next().is_none() {
        lchown(data, Some(USER), Some(USER))?;
    }
    Ok(())
}

/// Replaces this process with `orana ARGUMENTS`, which keeps its process ID and so receives the container's signals.
/// Returns only on failure.
fn exec_unprivileged(arguments: &[OsString]) -> CommandError {
    let error = match env::current_exe() {
        Ok(binary) => {
            let mut command = Command::new(binary);
            if geteuid().is_root() {
                // Setting the user also clears the supplementary groups.
                command.uid(USER).gid(USER).env("HOME", HOME);
            }
            command.args(arguments).exec()
        }
        Err(error) => error,
    };
    let message =
        format!("cannot run as an unprivileged user: {error}; start the container with `--user {USER}:{USER}`");
    CommandError::new(FailureKind::Failed, message)
}

fn read_nacos_properties() -> Result<String, CommandError> {
    let files: Result<Vec<String>, CommandError> = PROPERTIES_FILES.into_iter().map(read_if_present).collect();
    Ok(files?.join("\n"))
}

/// Returns an empty string for a missing file, and for the directory that Docker mounts in place of one. Other errors
/// are fatal, because an unreadable file might enable authentication.
fn read_if_present(path: &str) -> Result<String, CommandError> {
    match fs::read(path) {
        Ok(content) => Ok(String::from_utf8_lossy(&content).into_owned()),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::IsADirectory) => {
            Ok(String::new())
        }
        Err(error) => Err(CommandError::new(
            FailureKind::Failed,
            format_args!("cannot read `{path}`: {error}; make it readable for all users, or remove the mount"),
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, symlink};

    use super::*;

    #[test]
    fn preparing_the_data_directory_follows_no_link() {
        let volume = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        symlink(outside.path(), volume.path().join("link")).unwrap();
        for data in ["link", "link/", "link/orana"] {
            prepare_data_directory(&volume.path().join(data)).unwrap();
            assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0, "{data}");
            assert_eq!(
                fs::metadata(outside.path()).unwrap().uid(),
                geteuid().as_raw(),
                "{data}"
            );
        }
    }
}
