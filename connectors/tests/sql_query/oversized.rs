//! A row that exceeds the size limit is replaced by a marked message without its large values.

use hermod_sdk::internal::{MessageSizeLimit, oversized_bytes};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer};
use serde_json::json;

use super::{config, field, open, read, sqlite, sqlite_url};

const LIMIT_BYTES: usize = 10_000_000;

/// Returns rows in which 2 is too large only as a whole, and 3 is just below the limit.
fn rows(large: &str) -> String {
    format!(
        "INSERT INTO docs VALUES ('x', 1, NULL), ({large}, 2, {large}), ({large}, 3, 'y'), (NULL, 4, 'z')"
    )
}

async fn assert_only_the_second_row_is_refused(url: &str) {
    for origin in [
        json!({"table": "docs"}),
        json!({"query": "SELECT a, id, b FROM docs", "table": "docs", "key": ["id"], "incremental_column": "id"}),
    ] {
        let config = config(url, origin);
        let mut source = MessageSizeLimit::new(LIMIT_BYTES)
            .scope(open(&config))
            .await;
        let rows = read(&mut source, 4).await;

        let seen: Vec<_> = rows
            .iter()
            .map(|row| {
                (
                    field(row, "id").as_i64().unwrap(),
                    oversized_bytes(row).is_some(),
                )
            })
            .collect();
        assert_eq!(seen, [(1, false), (2, true), (3, false), (4, false)]);
        assert!(rows[1].size() < LIMIT_BYTES);
        assert!(oversized_bytes(&rows[1]).unwrap() >= 18_000_000);
        assert_eq!(field(&rows[2], "a").as_str().unwrap().len(), 9_000_000);
    }
}

#[tokio::test]
async fn i9_postgres_does_not_send_an_oversized_row() {
    let database = PostgresTestServer::shared().database();
    database.sql("CREATE TABLE docs (a text, id int PRIMARY KEY, b varchar)");
    database.sql(&rows("repeat('a', 9000000)"));
    assert_only_the_second_row_is_refused(&database.url()).await;
}

#[tokio::test]
async fn i9_an_oversized_row_of_mariadb_is_skipped_as_it_arrives() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE docs (a mediumtext, id int PRIMARY KEY, b longtext)");
    database.sql(&rows("repeat('a', 9000000)"));
    assert_only_the_second_row_is_refused(&database.url()).await;
}

#[tokio::test]
async fn i9_sqlite_does_not_load_an_oversized_row() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("docs.db");
    sqlite(
        &file,
        "CREATE TABLE docs (a text, id integer PRIMARY KEY, b text)",
    );
    sqlite(&file, &rows("hex(zeroblob(4500000))"));
    assert_only_the_second_row_is_refused(&sqlite_url(&file)).await;
}
