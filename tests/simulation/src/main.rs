//! The binary behind `cargo xtask simulate`.

use std::process::ExitCode;

#[cfg(target_os = "linux")]
fn main() -> ExitCode {
    orana_simulation::main()
}

#[cfg(not(target_os = "linux"))]
fn main() -> ExitCode {
    eprintln!("error: the simulator replaces Linux system calls, so it runs only on Linux");
    ExitCode::FAILURE
}
