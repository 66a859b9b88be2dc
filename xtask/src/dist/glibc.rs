//! Checks from its dynamic section that a program starts on an old Linux.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::cargo_command::output;

/// The glibc of RHEL 7, and the oldest that Rust supports.
pub(super) const OLDEST: &str = "2.17";

/// How the names of the libraries of glibc start.
const LIBRARIES: [&str; 7] = [
    "ld-linux-",
    "libc.so.",
    "libdl.so.",
    "libm.so.",
    "libpthread.so.",
    "librt.so.",
    "libutil.so.",
];

/// Fails if `binary` needs another library than glibc, or a newer version than [`OLDEST`].
pub(super) fn check(binary: &Path) -> Result<()> {
    let mut readelf = Command::new("readelf");
    readelf.args(["--wide", "--dynamic", "--version-info"]).arg(binary);
    let sections = output(readelf.env("LC_ALL", "C"))?;
    let binary = binary.display();
    ensure!(
        sections.contains("Name: GLIBC_"),
        "`readelf` names no version of glibc for {binary}"
    );
    let missing = unmet_needs(&sections).join(", ");
    ensure!(
        missing.is_empty(),
        "{binary} needs {missing}, which a machine with only glibc {OLDEST} lacks"
    );
    Ok(())
}

/// The libraries and symbol versions in the output of `readelf` that the oldest glibc does not have.
fn unmet_needs(sections: &str) -> Vec<&str> {
    let mut unmet = Vec::new();
    for line in sections.lines() {
        if let Some((_, rest)) = line.split_once("Shared library: [") {
            let library = rest.trim_end_matches(']');
            if !LIBRARIES.iter().any(|start| library.starts_with(start)) {
                unmet.push(library);
            }
        } else if let Some((_, rest)) = line.split_once(" Name: ") {
            let name = rest.split_whitespace().next().unwrap_or(rest);
            let version = name.strip_prefix("GLIBC_").and_then(parse_version);
            if version.is_none() || version > parse_version(OLDEST) {
                unmet.push(name);
            }
        }
    }
    unmet
}

fn parse_version(text: &str) -> Option<Vec<u32>> {
    text.split('.').map(|number| number.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_libraries_and_versions_of_the_oldest_glibc_are_met() {
        for (name, is_met) in [
            ("GLIBC_2.2.5", true),
            ("GLIBC_2.9", true),
            ("GLIBC_2.17", true),
            ("GLIBC_2.18", false),
            ("GLIBC_ABI_DT_RELR", false),
            ("GCC_3.0", false),
        ] {
            let line = format!("  0x0010:   Name: {name}  Flags: none  Version: 2");
            assert_eq!(unmet_needs(&line).is_empty(), is_met, "{name}");
        }
        for (name, is_met) in [("libc.so.6", true), ("libgcc_s.so.1", false), ("libcrypto.so.3", false)] {
            let line = format!(" 0x0000000000000001 (NEEDED)             Shared library: [{name}]");
            assert_eq!(unmet_needs(&line).is_empty(), is_met, "{name}");
        }
    }
}
