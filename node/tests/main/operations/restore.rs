//! Restoring a node whose metadata store is a SQLite file.

use std::{fs, path::Path};

use super::{post_until_accepted, standalone};
use crate::{
    documents::{webhook_to_file, write},
    process::{run, text},
};

fn succeed(directory: &Path, arguments: &[&str]) -> String {
    let output = run(directory, arguments);
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout)
}

/// Backs up a node to `copy` and moves its data directory aside. Afterwards, the workflow exists
/// only in the store.
fn back_up(directory: &Path, conn: &str) {
    fs::create_dir(directory.join("workflows")).unwrap();
    write(directory, "workflows/w.json", &webhook_to_file());
    let node = standalone(directory, &["--db-type=sqlite", "--db-conn", conn]);
    succeed(directory, &["backup", "copy/"]);
    node.stop();
    fs::remove_dir_all(directory.join("workflows")).unwrap();
    fs::rename(directory.join("data"), directory.join("data.old")).unwrap();
}

fn assert_workflow_runs(directory: &Path, arguments: &[&str]) {
    let node = standalone(directory, arguments);
    post_until_accepted(node.address, "in", "{}");
    node.stop();
}

#[test]
#[ignore = "long: a rarer case"]
fn restores_sqlite_file_to_original_path() {
    for conn in [
        "ROOT/data/meta.db",
        "sqlite:ROOT/data/sub/meta.db",
        "sub/meta.db",
        "ROOT/db/meta.db",
    ] {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let conn = conn.replace("ROOT", directory.to_str().unwrap());
        back_up(directory, &conn);
        drop(fs::remove_dir_all(directory.join("db")));
        succeed(directory, &["restore", "copy", "--data-dir=data/"]);
        let db_config = fs::read_to_string(directory.join("data/db_config.yaml")).unwrap();
        assert!(db_config.contains(&conn), "{db_config}");
        assert_workflow_runs(directory, &["--db-type=sqlite", "--db-conn", &conn]);
    }
}

#[test]
fn a_store_outside_the_data_directory_is_never_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let file = directory.join("meta.db");
    let conn = file.to_str().unwrap();
    back_up(directory, conn);
    let before = fs::read(&file).unwrap();

    let explicit = run(
        directory,
        &["restore", "copy", "--db-type=sqlite", "--db-conn", conn],
    );
    assert_eq!(explicit.status.code(), Some(2));
    assert!(text(&explicit.stderr).contains(&format!("mv {conn} ")));
    assert!(!directory.join("data").exists());

    let stdout = succeed(directory, &["restore", "copy"]);
    assert!(stdout.contains("was not touched"), "{stdout}");
    assert_workflow_runs(directory, &[]);
    assert_eq!(fs::read(&file).unwrap(), before);
}
