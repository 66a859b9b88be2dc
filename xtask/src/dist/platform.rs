//! The systems for which a release has files, and their names in each tool.

use clap::ValueEnum;

/// An operating system with a CPU architecture.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Platform {
    #[value(name = "linux-x86_64")]
    LinuxX86,
    LinuxArm64,
    #[value(name = "macos-x86_64")]
    MacosX86,
    MacosArm64,
}

impl Platform {
    /// What `dist` builds without `--target`.
    pub(super) fn defaults() -> Vec<Platform> {
        if cfg!(target_os = "linux") {
            vec![Platform::LinuxX86, Platform::LinuxArm64]
        } else if cfg!(target_arch = "aarch64") {
            vec![Platform::MacosArm64]
        } else {
            vec![Platform::MacosX86]
        }
    }

    /// The word on the command line and in the name of the archive.
    pub(super) fn name(self) -> &'static str {
        match self {
            Platform::LinuxX86 => "linux-x86_64",
            Platform::LinuxArm64 => "linux-arm64",
            Platform::MacosX86 => "macos-x86_64",
            Platform::MacosArm64 => "macos-arm64",
        }
    }

    pub(super) fn is_linux(self) -> bool {
        matches!(self, Platform::LinuxX86 | Platform::LinuxArm64)
    }

    /// The architecture as Rust, qemu and rpm call it.
    pub(super) fn architecture(self) -> &'static str {
        match self {
            Platform::LinuxX86 | Platform::MacosX86 => "x86_64",
            Platform::LinuxArm64 | Platform::MacosArm64 => "aarch64",
        }
    }

    /// The architecture as Debian calls it.
    pub(super) fn debian_architecture(self) -> &'static str {
        match self {
            Platform::LinuxX86 | Platform::MacosX86 => "amd64",
            Platform::LinuxArm64 | Platform::MacosArm64 => "arm64",
        }
    }

    /// The target of rustc.
    pub(super) fn triple(self) -> String {
        let system = if self.is_linux() {
            "unknown-linux-gnu"
        } else {
            "apple-darwin"
        };
        format!("{}-{system}", self.architecture())
    }
}
