//! Checks the syntax of `deploy/orana.service`. `cluster::manual` starts servers with its command line.

use std::fs;
use std::process::Command;

#[test]
#[ignore = "needs systemd-analyze; run `cargo xtask interop`"]
fn systemd_accepts_the_unit() {
    let unit = include_str!("../../../../../../deploy/orana.service");
    assert!(unit.contains("ExecStart=/usr/local/bin/orana server "));
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("orana.service");
    // The program of the unit must exist.
    let present = unit.replace("/usr/local/bin/orana", env!("CARGO_BIN_EXE_orana"));
    fs::write(&file, present).expect("a file");
    let output = Command::new("systemd-analyze")
        .args(["verify", "--man=no"])
        .arg(&file)
        .output();
    let output = output.expect("`systemd-analyze` is installed");
    let problems = String::from_utf8_lossy(&output.stderr);
    let ours: Vec<&str> = problems.lines().filter(|line| line.contains("orana.service")).collect();
    assert!(ours.is_empty(), "{ours:?}");
}
