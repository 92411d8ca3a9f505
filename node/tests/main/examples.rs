//! Checks that the binary accepts all example bundles and that the walkthrough of the Go Hermod's
//! README succeeds.

use std::process::Command;

use hermod_testkit::{MariaDbTestServer, PostgresTestServer, free_port};

use crate::{
    checkout::{find_files, root},
    process::{run, text},
};

#[test]
fn go_hermod_readme_walkthrough_succeeds() {
    let (postgres, mariadb) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    let output = Command::new(root().join("examples/walk"))
        .arg(env!("CARGO_BIN_EXE_hermod"))
        .env("PORT", free_port().to_string())
        .env("GRPC_PORT", free_port().to_string())
        .env("POSTGRES", postgres.url())
        .env("MYSQL", mariadb.url())
        .output()
        .expect("failed to run the script");
    let (stdout, stderr) = (text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{stdout}\n{stderr}");
    assert!(!stdout.contains("left out"), "{stdout}");
}

#[test]
fn all_example_bundles_are_valid() {
    let mut bundles = 0;
    for extension in ["yaml", "yml", "json"] {
        for path in find_files(&root().join("examples"), extension) {
            bundles += 1;
            let output = run(
                &root().join("examples"),
                &["validate", path.to_str().unwrap()],
            );
            assert!(
                output.status.success(),
                "{}:\n{}{}",
                path.display(),
                text(&output.stdout),
                text(&output.stderr)
            );
        }
    }
    assert!(bundles > 0, "no example bundles found");
}
