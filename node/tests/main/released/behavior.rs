//! `behavior.json`: what a release did with the corpus in `tests/behavior`.

use std::{path::Path, process::Command};

use hermod_testkit::PostgresTestServer;

use crate::{
    checkout::root,
    process::{binary_under_test, text},
};

#[test]
fn workflows_and_commands_do_what_every_release_did() {
    let postgres = PostgresTestServer::start_with(&[
        ("wal_level", "logical"),
        ("max_replication_slots", "50"),
        ("max_wal_senders", "50"),
    ]);

    let mut command = Command::new("python3");
    command
        .arg("-B")
        .arg(root().join("tests/behavior/run.py"))
        .arg(binary_under_test())
        .arg(postgres.url());
    if let Some(release) = std::env::var_os("UPDATE_RELEASED") {
        command
            .arg("--record")
            .arg(Path::new(&release).join("behavior.json"));
    }

    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{}{}",
        text(&output.stdout),
        text(&output.stderr)
    );
}
