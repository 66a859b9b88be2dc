//! Compiles `orana` for a platform, and runs the result on this host.
//!
//! For Linux, zig is the C compiler and the linker. It knows the symbols of each version of glibc, so a new host
//! can build for an old one.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use super::{Platform, glibc};
use crate::cargo_command::{self, output, run, succeeds};
use crate::{install, paths};

/// The binary `orana` for one platform.
pub(super) struct BuiltBinary {
    pub(super) platform: Platform,
    pub(super) path: PathBuf,
}

impl BuiltBinary {
    /// A command that runs the program, with qemu if it is for another architecture.
    pub(super) fn command(&self) -> Command {
        let Some(emulator) = Emulator::of(self.platform) else {
            return Command::new(&self.path);
        };
        let mut command = Command::new(emulator.binary);
        command.arg("-L").arg(emulator.libraries).arg(&self.path);
        command
    }
}

/// What runs the programs of another architecture.
struct Emulator {
    binary: String,
    libraries: PathBuf,
}

impl Emulator {
    fn of(platform: Platform) -> Option<Emulator> {
        let architecture = platform.architecture();
        (platform.is_linux() && architecture != env::consts::ARCH).then(|| Emulator {
            binary: format!("qemu-{architecture}"),
            libraries: format!("/usr/{architecture}-linux-gnu").into(),
        })
    }
}

/// Fails if this host cannot run the programs of `platform`.
pub(super) fn require_emulator(platform: Platform) -> Result<()> {
    let Some(emulator) = Emulator::of(platform) else {
        return Ok(());
    };
    ensure!(
        succeeds(Command::new(&emulator.binary).arg("--version")) && emulator.libraries.join("lib").exists(),
        "this host cannot run programs for `{}`; install the packages `qemu-user` and `libc6-{}-cross`",
        platform.name(),
        platform.debian_architecture()
    );
    Ok(())
}

/// Builds the program. Fails if one for Linux needs more than the oldest supported glibc.
pub(super) fn build(platform: Platform) -> Result<BuiltBinary> {
    let triple = platform.triple();
    add_target(&triple)?;
    let path = paths::built(&triple).join("optimized/orana");
    let arguments = [
        "--profile=optimized",
        "--locked",
        "--package",
        "orana-cli",
        "--features=kubernetes",
        "--bin",
        "orana",
    ];
    if platform.is_linux() {
        let target = format!("{triple}.{}", glibc::OLDEST);
        let mut zigbuild = zigbuild()?;
        zigbuild.arg("zigbuild").args(arguments).args(["--target", &target]);
        // By default, cargo asks the linker to drop debug information, and zig then drops the symbol table as well.
        run(zigbuild.args(["--config", "profile.optimized.package.orana-cli.strip=false"]))?;
        glibc::check(&path)?;
        require_symbol_table(&path)?;
    } else {
        let mut cargo = cargo_command::command();
        run(cargo.arg("build").args(arguments).args(["--target", &triple]))?;
    }
    Ok(BuiltBinary { platform, path })
}

/// Fails if the backtrace of a panic in `binary` would be empty.
fn require_symbol_table(binary: &Path) -> Result<()> {
    let sections = output(Command::new("readelf").arg("--section-headers").arg(binary))?;
    ensure!(
        sections.contains(".symtab"),
        "`{}` has no symbol table, which backtraces need; check the linker's strip options",
        binary.display()
    );
    Ok(())
}

/// Compiles server, commands and SDK for macOS, with their C code. Linking would need Apple's frameworks.
pub(crate) fn check_macos() -> Result<()> {
    let triple = Platform::MacosArm64.triple();
    add_target(&triple)?;
    let mut clippy = zigbuild()?;
    clippy.args([
        "clippy",
        "--locked",
        "--package",
        "orana-cli",
        "--features=kubernetes",
        "--target",
        &triple,
    ]);
    run(clippy.args(["--", "-D", "warnings"]))
}

fn add_target(triple: &str) -> Result<()> {
    let libraries = output(cargo_command::in_repository("rustc").args(["--print=target-libdir", "--target", triple]))?;
    if Path::new(libraries.trim()).exists() {
        return Ok(());
    }
    run(cargo_command::in_repository("rustup").args(["target", "add", triple]))
}

/// cargo-zigbuild finds zig through the `python3` of its own environment.
fn zigbuild() -> Result<Command> {
    let programs = install::zigbuild()?;
    let mut command = cargo_command::in_repository(programs.join("cargo-zigbuild"));
    let inherited = env::var_os("PATH").unwrap_or_default();
    let path = std::iter::once(programs).chain(env::split_paths(&inherited));
    command.env("PATH", env::join_paths(path)?);
    Ok(command)
}
