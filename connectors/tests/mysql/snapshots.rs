//! Snapshots that are large enough for a prepared statement.

use hermod_sdk::{Batch, ColumnKind, Operation, RowSchema};
use hermod_testkit::{MariaDbTestServer, ScopedTestDatabase};
use serde_json::json;

use super::{
    batch, change, column, key, note_change, notes_schema, open, outcome_codes, rows, write,
};

/// Two full parts and a short one.
const ROWS: u64 = 2100;

const CREATE_TABLE: &str = "CREATE TABLE t (id bigint PRIMARY KEY, note varchar(20) CHECK (note <> 'bad')) \
     CHARACTER SET utf8mb4";

/// Counts the rows, and those that have the values of [`snapshot`].
const COUNT_ROWS: &str =
    "SELECT count(*), sum(note <=> IF(id % 3 = 0, NULL, concat('it''s ', id, '?'))) FROM t";

fn snapshot(first_seq: u64) -> Batch {
    let schema = notes_schema();
    let row = |id: u64| {
        let note = (!id.is_multiple_of(3)).then(|| format!("it's {id}?"));
        change(
            "t",
            Operation::Snapshot,
            &schema,
            &json!({"id": id, "note": note}),
        )
    };
    batch(first_seq, (1..=ROWS).map(row))
}

async fn load_snapshot(database: &ScopedTestDatabase<'_, MariaDbTestServer>) {
    database.sql(CREATE_TABLE);
    let mut sink = open(database, json!({})).await;

    let outcomes = write(&mut sink, &snapshot(1)).await;
    assert_eq!(outcome_codes(&outcomes), "w".repeat(ROWS as usize));
    assert_eq!(rows(database, COUNT_ROWS), format!("{ROWS}|{ROWS}"));
}

fn status(server: &MariaDbTestServer, name: &str) -> u64 {
    let row = server.sql(&format!("SHOW GLOBAL STATUS LIKE '{name}'"));
    row.split_once('\t').unwrap().1.parse().unwrap()
}

#[tokio::test]
async fn full_parts_share_a_statement_that_is_freed_after_the_snapshot() {
    let server = MariaDbTestServer::start_mariadb(&[]);
    let database = server.database();
    database.sql(CREATE_TABLE);
    let mut sink = open(&database, json!({})).await;

    write(&mut sink, &snapshot(1)).await;
    assert_eq!(rows(&database, COUNT_ROWS), format!("{ROWS}|{ROWS}"));
    assert_eq!(status(&server, "Com_stmt_prepare"), 1);
    assert_eq!(status(&server, "Com_stmt_execute"), 2);

    let update = note_change("t", Operation::Update, 1, "new");
    write(&mut sink, &batch(ROWS + 1, [update])).await;
    assert_eq!(status(&server, "Prepared_stmt_count"), 0);
}

#[tokio::test]
async fn table_of_32_columns_is_loaded_through_a_prepared_statement() {
    const VALUE_COLUMNS: u64 = 31;
    let server = MariaDbTestServer::start_mariadb(&[]);
    let database = server.database();
    let mut columns = vec![key("id")];
    let mut conditions = Vec::new();
    for n in 0..VALUE_COLUMNS {
        columns.push(column(
            &format!("c{n}"),
            ColumnKind::Integer,
            "bigint",
            Some(64),
        ));
        conditions.push(format!(
            "c{n} <=> IF((id + {n}) % 7 = 0, NULL, 100 * id + {n})"
        ));
    }
    let schema = RowSchema::new(columns);
    let row = |id: u64| {
        let mut values = json!({"id": id});
        for n in 0..VALUE_COLUMNS {
            values[format!("c{n}")] = (!(id + n).is_multiple_of(7)).then_some(100 * id + n).into();
        }
        change("t", Operation::Snapshot, &schema, &values)
    };
    let mut sink = open(&database, json!({})).await;

    write(&mut sink, &batch(1, (1..=ROWS).map(row))).await;

    let count = format!("SELECT count(*), sum({}) FROM t", conditions.join(" AND "));
    assert_eq!(rows(&database, &count), format!("{ROWS}|{ROWS}"));
    assert_eq!(status(&server, "Com_stmt_execute"), 2);
}

#[tokio::test]
async fn server_that_allows_no_prepared_statements_receives_literals() {
    let server = MariaDbTestServer::start_mariadb(&[("max-prepared-stmt-count", "0")]);
    load_snapshot(&server.database()).await;
}

#[tokio::test]
async fn rows_that_exist_already_are_replaced() {
    let database = MariaDbTestServer::shared().database();
    load_snapshot(&database).await;
    database.sql("UPDATE t SET note = 'old'; DELETE FROM t WHERE id < 1500");
    let mut sink = open(&database, json!({})).await;

    write(&mut sink, &snapshot(ROWS + 1)).await;
    assert_eq!(rows(&database, COUNT_ROWS), format!("{ROWS}|{ROWS}"));
}

#[tokio::test]
async fn rejected_parameter_is_attributed_to_its_row() {
    let database = MariaDbTestServer::shared().database();
    database.sql(CREATE_TABLE);
    let mut sink = open(&database, json!({})).await;
    let mut snapshot = snapshot(1);
    snapshot.records[1500].message = note_change("t", Operation::Snapshot, 1501, "bad");

    let outcomes = write(&mut sink, &snapshot).await;
    let expected = format!("{}x{}", "w".repeat(1500), "r".repeat(599));
    assert_eq!(outcome_codes(&outcomes), expected);
    assert_eq!(rows(&database, COUNT_ROWS), "1500|1500");
}
