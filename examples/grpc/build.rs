//! Compiles `echo.proto` without `protoc`, and keeps the descriptors for Orana.

use std::path::Path;
use std::{env, fs};

use prost::Message;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let descriptors = protox::compile(["echo.proto"], ["."])?;
    fs::write(
        Path::new(&env::var("OUT_DIR")?).join("echo.binpb"),
        descriptors.encode_to_vec(),
    )?;
    Ok(tonic_prost_build::configure()
        .build_transport(false)
        .compile_fds(descriptors)?)
}
