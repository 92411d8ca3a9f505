//! Generates the gRPC service code without requiring `protoc`.

use std::{env, error::Error, fs, path::Path};

use prost::Message as _;

/// All `.proto` files, by import path.
const FILES: &[&str] = &["hermod/cluster/v1/cluster.proto", SOURCE];

/// The only file exposed to clients: the service that they push to.
const SOURCE: &str = "hermod/source/grpc/v1/source.proto";

/// Packages whose client and server code is feature-gated, so that clients do not build a server.
const PACKAGES: &[&str] = &["hermod.cluster.v1", "hermod.source.grpc.v1"];

fn main() -> Result<(), Box<dyn Error>> {
    for file in FILES {
        println!("cargo::rerun-if-changed={file}");
    }
    let out = env::var("OUT_DIR")?;
    let descriptors = protox::compile(FILES, ["."])?;
    fs::write(
        Path::new(&out).join("descriptors.bin"),
        descriptors.encode_to_vec(),
    )?;
    fs::write(
        Path::new(&out).join("source_descriptors.bin"),
        protox::compile([SOURCE], ["."])?.encode_to_vec(),
    )?;
    let mut code = tonic_prost_build::configure()
        .build_transport(false)
        // Use `Bytes`, so that bodies are shared rather than copied.
        .bytes(".");
    for package in PACKAGES {
        code = code
            .client_mod_attribute(package, "#[cfg(feature = \"client\")]")
            .server_mod_attribute(package, "#[cfg(feature = \"server\")]");
    }
    code.compile_fds(descriptors)?;
    Ok(())
}
