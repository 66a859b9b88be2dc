//! The files of `cargo xtask dist`, as a user gets them. These scenarios need an x86-64 host.

mod archives;
mod installations;
mod workflows;
