//! A verification says "equal" only if it has compared everything (I12).

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::{same_server, start_copy, start_items, verify, verify_under_load, workflow};
use crate::{
    documents::directory_with,
    process::{run, text},
};

/// Returns a field of each table's comparison.
fn each_table(report: &Value, field: &str) -> Value {
    report["tables"]
        .as_array()
        .unwrap()
        .iter()
        .map(|table| table[field].clone())
        .collect()
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_selected_table_that_is_not_captured_is_inconclusive() {
    let server = start_items(1);
    server.psql(
        "CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id); \
         CREATE TABLE parts_all PARTITION OF parts DEFAULT; CREATE VIEW shown AS TABLE items",
    );
    let directory = tempfile::tempdir().unwrap();
    let platform = start_copy(
        directory.path(),
        &workflow(&server, same_server(&server), None),
        1,
    );
    server.psql("CREATE TABLE tags (tag int); CREATE UNLOGGED TABLE visits (id int PRIMARY KEY)");

    let (code, report) = verify(&platform, directory.path(), &[]);
    let expected = json!(["equal", "equal", "inconclusive", "inconclusive"]);
    assert_eq!(
        (code, each_table(&report, "outcome")),
        (4, expected),
        "{report}"
    );

    let (code, report) = verify(&platform, directory.path(), &["--table", "items"]);
    assert_eq!(code, 0, "{report}");
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_wrong_column_of_a_busy_row_is_found_while_other_tables_wait_too() {
    let server = start_items(1);
    server.psql(
        "ALTER TABLE items ALTER note SET STORAGE EXTERNAL; UPDATE items SET note = repeat('x', 9000)",
    );
    // More tables than keep their connections while they wait.
    let for_each_table = |sql: &str| {
        let statements: Vec<_> = (0..6).map(|n| sql.replace('#', &n.to_string())).collect();
        server.psql(&statements.join("; "));
    };
    for_each_table("CREATE TABLE t# (id int PRIMARY KEY); INSERT INTO t# VALUES (1)");
    let directory = tempfile::tempdir().unwrap();
    let platform = start_copy(
        directory.path(),
        &workflow(&server, same_server(&server), None),
        7,
    );
    server.psql("UPDATE copy.items SET note = 'damaged'");
    for_each_table("DELETE FROM copy.t#");

    let (code, report) = verify_under_load(&platform, directory.path(), || {
        server.psql("UPDATE items SET total = total + 1");
    });
    assert_eq!((code, &report["differences"]), (3, &json!(7)), "{report}");
    let tables = &report["tables"];
    assert_eq!(tables[0]["differences"][0]["columns"][0]["column"], "note");
    assert!(tables[1]["started_ms"].as_u64() < tables[0]["ended_ms"].as_u64());
}

/// Damages a copy that has a unique index: an extra row has the value of a missing one, and two rows
/// have each other's. Returns the report of the repair.
fn repair_unique_values(own_columns: &str) -> Value {
    let server = start_items(9);
    server.psql(&format!(
        "CREATE TABLE copy.items (LIKE items INCLUDING ALL, {own_columns} UNIQUE (note))"
    ));
    let directory = tempfile::tempdir().unwrap();
    let platform = start_copy(
        directory.path(),
        &workflow(&server, same_server(&server), None),
        9,
    );
    server.psql(
        "UPDATE copy.items SET id = 100 WHERE id = 1; UPDATE copy.items SET note = NULL WHERE id = 2; \
         UPDATE copy.items SET note = 'note 2' WHERE id = 3; \
         UPDATE copy.items SET note = 'note 3' WHERE id = 2",
    );

    let (code, report) = verify(&platform, directory.path(), &["--repair"]);
    assert_eq!(code, 0, "{report}");
    let rows = |table| server.psql(&format!("SELECT id, note FROM {table} ORDER BY id"));
    assert_eq!(rows("copy.items"), rows("items"));
    report
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_repair_moves_unique_values_between_rows() {
    repair_unique_values("");
}

#[test]
#[ignore = "long: waits for several repairs and a snapshot"]
fn i12_repair_takes_a_snapshot_if_the_sink_cannot_swap_unique_values() {
    let report = repair_unique_values("own int,");
    assert!(
        each_table(&report, "notes")
            .to_string()
            .contains("snapshot"),
        "{report}"
    );
}

#[test]
fn i12_finished_snapshot_is_verified_with_only_select_and_without_keys() {
    let server = PostgresTestServer::start();
    server.psql(
        "CREATE SCHEMA copy; CREATE TABLE lines (line text); INSERT INTO lines VALUES ('x'), ('x'); \
         CREATE ROLE reader LOGIN PASSWORD 'secret'; GRANT SELECT ON lines TO reader",
    );
    let mut bundle = workflow(&server, same_server(&server), None);
    let source = &mut bundle["sources"][0]["config"];
    source["snapshot"] = json!("only");
    let port = server.port();
    source["connection_string"] = json!(format!(
        "postgres://reader:secret@127.0.0.1:{port}/postgres"
    ));
    let directory = directory_with(&bundle);
    let check = |arguments: &[&str], code, expected: &str| {
        let output = run(directory.path(), arguments);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(
            output.status.code() == Some(code) && printed.contains(expected),
            "{printed}"
        );
    };

    check(&["run", "w.json", "--port", "0"], 0, "");
    check(&["verify", "w.json"], 0, "equal: 2 rows compared");
    server.psql("ALTER TABLE lines ENABLE ROW LEVEL SECURITY");
    check(&["verify", "w.json"], 4, "BYPASSRLS");
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_rows_of_an_inheriting_table_do_not_count_for_its_parent() {
    let server = start_items(3);
    let directory = tempfile::tempdir().unwrap();
    let platform = start_copy(
        directory.path(),
        &workflow(&server, same_server(&server), None),
        3,
    );

    server.psql("CREATE TABLE copy.heir () INHERITS (copy.items); INSERT INTO copy.heir SELECT * FROM copy.items");
    let (code, report) = verify(&platform, directory.path(), &[]);
    assert_eq!(code, 0, "{report}");

    server.psql("DELETE FROM ONLY copy.items");
    let (code, report) = verify(&platform, directory.path(), &[]);
    assert_eq!(code, 3, "{report}");
}
