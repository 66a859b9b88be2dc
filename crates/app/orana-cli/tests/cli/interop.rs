//! Tests that need other programs. They are ignored by `cargo test`; `cargo xtask interop` runs them.

mod systemd;
