//! Key lookups that workflow steps run against sources.

mod files;
mod services;

use std::{path::Path, sync::Arc, time::Duration};

use hermod_sdk::{ErrorKind, Lookup, LookupQuery, LookupResult};
use hermod_testkit::{DelayingProxy, MariaDbTestServer, PgBouncerTestServer, PostgresTestServer};
use serde_json::{Value, json};

use crate::{
    reader::source,
    sql_query::{sqlite, sqlite_url},
};

fn lookup(kind: &str, config: &Value, request: &LookupQuery) -> Arc<dyn Lookup> {
    let lookup = source(kind, config).lookup(request);
    lookup.unwrap_or_else(|problems| panic!("{problems}"))
}

/// Returns the validation errors for a lookup request.
fn validation_errors(kind: &str, config: &Value, request: &LookupQuery) -> Vec<String> {
    let problems = source(kind, config).lookup(request).err();
    let problems = problems.expect("the lookup should be invalid");
    problems.iter().map(ToString::to_string).collect()
}

/// Looks up single-value keys and renders the results, with `-` for no match and `!` for a rejected
/// key.
async fn find_rendered(lookup: &Arc<dyn Lookup>, keys: &[Value]) -> Vec<String> {
    let keys: Vec<Vec<Value>> = keys.iter().map(|key| vec![key.clone()]).collect();
    let results = lookup.find(&keys).await;
    let results = results.unwrap_or_else(|error| panic!("{}", error.report()));
    let rendered = results.into_iter().map(|result| match result {
        LookupResult::Found(value) => value.to_string(),
        LookupResult::Nothing => "-".to_owned(),
        other => format!("! {other:?}"),
    });
    rendered.collect()
}

/// Runs SQL in a database.
type SqlRunner = Box<dyn Fn(&str)>;

/// Returns a SQLite, a PostgreSQL and a MariaDB database, each with its URL.
fn databases(dir: &Path) -> Vec<(String, SqlRunner)> {
    let file = dir.join("shop.db");
    let (postgres, mariadb) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    let sqlite_address = sqlite_url(&file);
    vec![
        (
            sqlite_address,
            Box::new(move |sql: &str| drop(sqlite(&file, sql))),
        ),
        (
            postgres.url(),
            Box::new(move |sql: &str| drop(postgres.sql(sql))),
        ),
        (
            mariadb.url(),
            Box::new(move |sql: &str| drop(mariadb.sql(sql))),
        ),
    ]
}

const TABLE: &str = "CREATE TABLE items (id BIGINT PRIMARY KEY, code VARCHAR(20), price DECIMAL(10,2)); \
    INSERT INTO items VALUES (1, 'it''s', 1.10), (2, '42', 2), (9007199254740993, 'a\"$1', 3.5), (4, '', NULL)";

#[tokio::test]
async fn hundred_keys_cost_one_round_trip_on_an_open_connection() {
    let postgres = PostgresTestServer::shared().database();
    let mariadb = MariaDbTestServer::shared().database();
    postgres.sql(TABLE);
    mariadb.sql(TABLE);

    for (url, port) in [
        (postgres.url(), PostgresTestServer::shared().port()),
        (mariadb.url(), MariaDbTestServer::shared().port()),
    ] {
        let proxy = DelayingProxy::to(port, Duration::ZERO);
        let url = url.replace(&format!(":{port}/"), &format!(":{}/", proxy.port()));
        let config = json!({"connection_string": url, "table": "items"});
        let by_id = lookup("sql_query", &config, &LookupQuery::by(["id"]));
        let keys: Vec<_> = (0..100).map(Value::from).collect();
        find_rendered(&by_id, &keys).await;

        proxy.set_round_trip(Duration::from_millis(300));
        let before = proxy.round_trips();
        let found = find_rendered(&by_id, &keys).await;

        assert_eq!(found.iter().filter(|row| *row != "-").count(), 3, "{url}");
        assert_eq!(proxy.round_trips() - before, 1, "{url}");
    }
}

#[tokio::test]
async fn finds_rows_by_keys_of_every_type() {
    let dir = tempfile::tempdir().unwrap();
    for (url, run) in databases(dir.path()) {
        run(TABLE);
        let config = json!({"connection_string": url, "table": "items"});
        let by_id = lookup("sql_query", &config, &LookupQuery::by(["id"]));
        let keys = [
            json!(2),
            json!("1"),
            json!(9_007_199_254_740_993_u64),
            json!(3),
            json!("2x"),
            json!(2.0),
        ];
        let ids = find_rendered(&by_id, &keys).await;
        let ids: Vec<&str> = ids
            .iter()
            .map(|row| row.split(',').next().unwrap())
            .collect();
        let expected = [
            "{\"id\":2",
            "{\"id\":1",
            "{\"id\":9007199254740993",
            "-",
            "-",
            "{\"id\":2",
        ];
        assert_eq!(ids, expected, "{url}");

        let by_code = lookup("sql_query", &config, &LookupQuery::by(["code"]));
        let keys = [
            json!("it's"),
            json!(42),
            json!("a\"$1"),
            json!("' OR 1=1 -- "),
            json!(""),
        ];
        let codes = find_rendered(&by_code, &keys).await;
        assert!(
            codes[0].starts_with(r#"{"id":1,"code":"it's","price":1.1"#),
            "{codes:?}"
        );
        let is_found: Vec<bool> = codes.iter().map(|row| row != "-").collect();
        assert_eq!(is_found, [true, true, true, false, true], "{url}");

        let composite = lookup("sql_query", &config, &LookupQuery::by(["code", "id"]));
        let keys = [vec![json!("42"), json!(2)], vec![json!("42"), json!(1)]];
        let results = composite.find(&keys).await.unwrap();
        assert!(
            matches!(results[..], [LookupResult::Found(_), LookupResult::Nothing]),
            "{results:?}"
        );
    }
}

#[tokio::test]
async fn lookups_share_a_postgres_pool_of_one_connection() {
    let server = PostgresTestServer::shared();
    let database = server.database();
    database.sql("CREATE TYPE size AS ENUM ('s'); CREATE TABLE t AS SELECT 's'::size AS size");
    let settings = ["default_pool_size = 1", "server_reset_query_always = 1"];
    let pooler = PgBouncerTestServer::start(server, &settings);
    let config = json!({"connection_string": pooler.url(database.name()), "table": "t"});

    let lookups = [(); 2].map(|()| lookup("sql_query", &config, &LookupQuery::by(["size"])));
    for lookup in &lookups {
        // The server rejects the second key, which must not leave its transaction open.
        let rows = find_rendered(lookup, &[json!("s"), json!("xl")]).await;
        assert_eq!(rows[0], r#"{"size":"s"}"#);
    }
}

#[tokio::test]
async fn custom_query_uses_same_placeholders_in_every_database() {
    let dir = tempfile::tempdir().unwrap();
    for (url, run) in databases(dir.path()) {
        run(
            "CREATE TABLE prices (item BIGINT, since VARCHAR(10), price BIGINT); \
             INSERT INTO prices VALUES (1, '2026-01-01', 10), (1, '2026-06-01', 12), (2, '2026-01-01', 7)",
        );
        let config = json!({"connection_string": url, "table": "prices"});
        let query = "SELECT price, '$1' AS text FROM prices WHERE item = $1 AND since <= $2 ORDER BY since DESC LIMIT 1; ";
        let request = LookupQuery::by(["item", "day"]).with_query(query);
        let lookup = lookup("sql_query", &config, &request);
        let keys = [
            vec![json!(1), json!("2026-07-01")],
            vec![json!(1), json!("2026-05-31")],
            vec![json!(1), json!("2025-01-01")],
            vec![json!(2), json!("2026-07-01")],
        ];
        let results = lookup.find(&keys).await;
        let results = results.unwrap_or_else(|error| panic!("{url}: {}", error.report()));
        let price = |price: u32| LookupResult::Found(json!({"price": price, "text": "$1"}));
        assert_eq!(
            results,
            [price(12), price(10), LookupResult::Nothing, price(7)],
            "{url}"
        );
    }
    let config = json!({"path": "/x.db", "table": "t"});
    let request = LookupQuery::by(["a", "b"]).with_query("SELECT $1");
    let expected = ["/query: is missing the placeholder `$2` for the corresponding key"];
    assert_eq!(validation_errors("sql_query", &config, &request), expected);
}

#[tokio::test]
async fn batches_keys_into_one_statement_and_isolates_incomparable_key() {
    let database = PostgresTestServer::shared().database();
    let config = json!({"connection_string": database.url(), "table": "t"});
    // `now()` is constant within a transaction.
    let request = LookupQuery::by(["id"]).with_query("SELECT now() AS at WHERE $1::int > 0");
    let times = lookup("sql_query", &config, &request);
    let keys: Vec<Value> = (1..=100).map(Value::from).collect();
    let mut rows = find_rendered(&times, &keys).await;
    assert_eq!(rows.len(), 100);
    rows.dedup();
    assert_eq!(rows.len(), 1);

    database.sql(
        "CREATE TABLE t (id uuid); INSERT INTO t VALUES ('00112233-4455-6677-8899-aabbccddeeff')",
    );
    let by_id = lookup("sql_query", &config, &LookupQuery::by(["id"]));
    let keys = [
        json!("00112233-4455-6677-8899-AABBCCDDEEFF"),
        json!("no uuid"),
    ];
    let rows = find_rendered(&by_id, &keys).await;
    assert_eq!(rows[0], r#"{"id":"00112233-4455-6677-8899-aabbccddeeff"}"#);
    assert!(
        rows[1].contains("PostgreSQL cannot compare the given value (22P02)"),
        "{rows:?}"
    );
}

#[tokio::test]
async fn reports_missing_table_or_column_and_recovers_once_fixed() {
    let dir = tempfile::tempdir().unwrap();
    for (url, run) in databases(dir.path()) {
        run("CREATE TABLE other (id BIGINT)");
        let config = json!({"connection_string": url, "table": "later"});
        let lookup = lookup("sql_query", &config, &LookupQuery::by(["id"]));
        let keys = [vec![json!(1)]];
        let error = lookup.find(&keys).await.unwrap_err();
        assert_eq!(
            error.kind(),
            ErrorKind::ACTION_REQUIRED,
            "{}",
            error.report()
        );
        assert!(
            error.report().contains("correct `table`"),
            "{}",
            error.report()
        );
        run("CREATE TABLE later (no BIGINT)");
        let error = lookup.find(&keys).await.unwrap_err();
        let report = "column `id` does not exist; the available columns are `no`. To fix it: correct `by` in the `lookup` step";
        assert_eq!(error.report(), report);
        run("ALTER TABLE later RENAME COLUMN no TO id");
        run("INSERT INTO later VALUES (1)");
        assert_eq!(
            find_rendered(&lookup, &[json!(1)]).await,
            [r#"{"id":1}"#],
            "{url}"
        );
    }
}
