//! A verification says "equal" only if it has compared everything (I12).

use serde_json::{Value, json};

use super::{same_server, start_copy, start_items, verify, verify_under_load, workflow};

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

#[test]
#[ignore = "long: waits for several repairs and a snapshot"]
fn i12_repair_succeeds_whatever_unique_indexes_the_target_has() {
    let server = start_items(9);
    let directory = tempfile::tempdir().unwrap();
    let platform = start_copy(
        directory.path(),
        &workflow(&server, same_server(&server), None),
        9,
    );
    server.psql("CREATE UNIQUE INDEX ON copy.items (note)");

    let taken = "UPDATE copy.items SET id = 100 WHERE id = 1";
    let chain = "UPDATE copy.items SET note = 'x' WHERE id = 2; \
                 UPDATE copy.items SET note = 'note 2' WHERE id = 3";
    let cycle = format!("{chain}; UPDATE copy.items SET note = 'note 3' WHERE id = 2");
    for damage in [taken, chain, &cycle] {
        server.psql(damage);
        let (code, report) = verify(&platform, directory.path(), &["--repair"]);
        assert_eq!(code, 0, "{damage}: {report}");
        assert_eq!(
            server.psql("TABLE copy.items ORDER BY id"),
            server.psql("TABLE items ORDER BY id")
        );
    }
}
