//! No row is skipped or read twice, regardless of its place in the sort order.

use std::{
    io::{Read as _, Write as _},
    process::{Child, ChildStdin, Command, Stdio},
    time::Duration,
};

use hermod_sdk::{Position, ReadOutcome};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer, wait_for_async};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    LIMIT, TIMEOUT, config, field, open, payloads, read, read_all, sqlite, sqlite_url, try_open,
};

#[tokio::test]
async fn rows_with_equal_timestamps_are_read_once_across_pages_and_restarts() {
    let (postgres, maria) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    let create = "CREATE TABLE t (region varchar(9), no int, at timestamp NOT NULL, PRIMARY KEY (region, no))";
    // Three regions with 400 rows each, sharing two timestamps.
    let insert = |region: &str| {
        let row = |no: usize| format!("('{region}', {no}, '2026-12-20 10:00:0{}')", no % 2);
        let rows: Vec<_> = (0..400).map(row).collect();
        format!("INSERT INTO t VALUES {}", rows.join(", "))
    };
    let use_binary_collation =
        "ALTER TABLE t MODIFY region varchar(9) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin";
    for sql in [
        create.to_owned(),
        insert("north"),
        insert("South"),
        insert("west"),
    ] {
        postgres.sql(&sql);
        maria.sql(&sql);
        sqlite(&file, &sql);
    }
    maria.sql(use_binary_collation);
    for url in [postgres.url(), maria.url(), sqlite_url(&file)] {
        let config = config(&url, json!({"table": "t", "incremental_column": "at"}));
        let mut source = open(&config).await;
        let mut messages = Vec::new();
        while messages.len() < 1200 {
            // Simulate a crash: only the stored position survives.
            let page = read(&mut source, 240.min(1200 - messages.len())).await;
            let position = page.last().unwrap().position.clone();
            let stored = position.map(|position| bytes::Bytes::from(position.to_bytes()));
            let stored = stored.map(|bytes| Position::from_bytes(&bytes).unwrap());
            assert!(stored.as_ref().unwrap().to_bytes().len() < 200);
            messages.extend(page);
            drop(source);
            source = try_open(&config, stored).await.unwrap();
        }
        let mut ids: Vec<_> = messages.iter().map(|message| message.id.clone()).collect();
        assert!(messages.is_sorted_by_key(|message| field(message, "at").to_string()));
        ids.sort();
        ids.dedup();
        assert_eq!(ids.len(), 1200, "{url}");
        // Add a row with the latest timestamp and the highest key.
        let extra_row = "INSERT INTO t VALUES ('zone', 1, '2026-12-20 10:00:01')";
        match &*url {
            url if url.starts_with("sqlite") => drop(sqlite(&file, extra_row)),
            url if url.starts_with("mysql") => drop(maria.sql(extra_row)),
            _ => drop(postgres.sql(extra_row)),
        }
        assert_eq!(field(&read(&mut source, 1).await[0], "region"), "zone");
    }
}

/// Runs SQL in a database.
type SqlExecutor<'a> = &'a dyn Fn(&str) -> String;

/// A separate database client with an open transaction.
struct OpenTransactionClient(Child, ChildStdin);

impl OpenTransactionClient {
    fn begin(mut command: Command, sql: &str) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut input = child.stdin.take().unwrap();
        writeln!(input, "BEGIN; {sql}; SELECT 'x';").unwrap();
        input.flush().unwrap();
        let mut reply = Vec::new();
        // Skip the client's other output until the marker row appears.
        while reply.last() != Some(&b'x') {
            reply.push(0);
            let last = reply.len() - 1;
            let output = child.stdout.as_mut().unwrap();
            output.read_exact(&mut reply[last..]).unwrap();
        }
        Self(child, input)
    }

    fn commit(mut self) {
        writeln!(self.1, "COMMIT;").unwrap();
        drop(self.1);
        self.0.wait().unwrap();
    }
}

#[tokio::test]
async fn does_not_skip_row_committed_after_row_with_higher_id() {
    let (postgres, maria) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    let mut psql = Command::new("psql");
    psql.args(["-qtAX", &postgres.url()]);
    let client = mariadb_client(MariaDbTestServer::shared(), maria.name());
    postgres.sql("CREATE TABLE t (id bigserial PRIMARY KEY, note text)");
    maria.sql("CREATE TABLE t (id bigint AUTO_INCREMENT PRIMARY KEY, note text)");
    let cases: [(String, Command, SqlExecutor<'_>); 2] = [
        (postgres.url(), psql, &|sql| postgres.sql(sql)),
        (maria.url(), client, &|sql| maria.sql(sql)),
    ];
    for (url, command, sql) in cases {
        let transaction =
            OpenTransactionClient::begin(command, "INSERT INTO t (note) VALUES ('late')");
        sql("INSERT INTO t (note) VALUES ('early')");
        let config = config(&url, json!({"table": "t", "incremental_column": "id"}));
        let mut source = open(&config).await;
        // The source has seen the higher ID and is holding it back.
        let wait_for_phase = async {
            while source.report().phase != "waiting for open transactions" {
                let read = timeout(Duration::from_millis(10), source.read(LIMIT)).await;
                assert!(read.is_err(), "{read:?}");
            }
        };
        timeout(TIMEOUT, wait_for_phase)
            .await
            .expect("the waiting phase");
        transaction.commit();
        let rows = read(&mut source, 2).await;
        let notes: Vec<Value> = rows.iter().map(|row| field(row, "note")).collect();
        assert_eq!(notes, ["late", "early"], "{url}");
    }
}

#[tokio::test]
async fn once_mode_reads_table_once_and_resumes_after_interruption() {
    let database = PostgresTestServer::shared().database();
    database.sql(
        "CREATE TABLE t (a int, b int, c text, PRIMARY KEY (c, a, b)); \
         INSERT INTO t SELECT a, b, c FROM generate_series(1, 12) a, generate_series(1, 12) b, \
         unnest(ARRAY['x', 'Y', 'é', '', 'it''s \\\\']) c",
    );
    let config = config(&database.url(), json!({"table": "t", "once": true}));
    let mut source = open(&config).await;
    let mut messages = read(&mut source, 333).await;
    drop(source);
    let position = messages.last().unwrap().position.clone();
    let mut source = try_open(&config, position).await.unwrap();
    messages.extend(read_all(&mut source).await);
    let expected = database.sql(
        "SELECT json_build_object('a', a, 'b', b, 'c', c)->>'c', a, b FROM t ORDER BY c, a, b",
    );
    let text = |message: &hermod_sdk::Message| {
        let text = field(message, "c").as_str().unwrap().to_owned();
        format!("{text}|{}|{}", field(message, "a"), field(message, "b"))
    };
    let actual: Vec<_> = messages.iter().map(text).collect();
    assert_eq!(actual.join("\n"), expected);
    // The position is meaningless under a different sort order.
    let mut reordered = config.clone();
    reordered["key"] = json!(["a", "b", "c"]);
    let error = try_open(&reordered, messages[0].position.clone())
        .await
        .err();
    let report = error.expect("the position is rejected").report();
    assert!(
        report.contains("order changed from `c`, `a`, `b`"),
        "{report}"
    );
    // Once finished, the source stays finished when it is reopened.
    let position = messages.last().unwrap().position.clone();
    let mut source = try_open(&config, position).await.unwrap();
    assert_eq!(source.read(LIMIT).await.unwrap(), ReadOutcome::End);
}

#[tokio::test]
async fn polled_query_keeps_row_id_until_row_changes() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    sqlite(
        &file,
        "CREATE TABLE orders (id INTEGER PRIMARY KEY, region TEXT, total REAL); \
         INSERT INTO orders VALUES (1, 'north', 1.5), (2, 'north', 2), (3, 'south', 4.25)",
    );
    let config = config(
        &sqlite_url(&file),
        json!({
            "query": "SELECT region, sum(total) AS total, count(*) AS orders FROM orders GROUP BY region -- all\n;\n",
            "table": "sums",
            "key": ["region"],
        }),
    );
    let mut source = open(&config).await;
    let first = read(&mut source, 2).await;
    let expected = [
        r#"{"region":"north","total":3.5,"orders":2}"#,
        r#"{"region":"south","total":4.25,"orders":1}"#,
    ];
    assert_eq!(payloads(&first), expected);
    assert_eq!(first[0].table, "sums");
    let second = read(&mut source, 2).await;
    let ids = |rows: &[hermod_sdk::Message]| [rows[0].id.clone(), rows[1].id.clone()];
    assert_eq!(ids(&second), ids(&first));
    sqlite(&file, "INSERT INTO orders VALUES (4, 'south', 1)");
    let changed = async {
        loop {
            let pass = read(&mut source, 2).await;
            if field(&pass[1], "total") == 5.25 {
                return pass;
            }
        }
    };
    let changed = timeout(TIMEOUT, changed).await.unwrap();
    assert_eq!(changed[0].id, first[0].id);
    assert_ne!(changed[1].id, first[1].id);
    assert_eq!(changed[1].key, first[1].key);
}

#[tokio::test]
async fn warns_when_incremental_column_decreases() {
    let database = PostgresTestServer::shared().database();
    database.sql(
        "CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t SELECT FROM generate_series(1, 9)",
    );
    let config = config(
        &database.url(),
        json!({"table": "t", "incremental_column": "id"}),
    );
    let mut source = open(&config).await;
    read(&mut source, 9).await;
    database.sql("TRUNCATE t RESTART IDENTITY; INSERT INTO t SELECT FROM generate_series(1, 5)");
    let wait_for_warning = async {
        while source.report().warning.is_none() {
            let read = timeout(Duration::from_millis(10), source.read(LIMIT)).await;
            assert!(read.is_err(), "{read:?}");
        }
        source.report().warning.unwrap()
    };
    let warning = timeout(TIMEOUT, wait_for_warning)
        .await
        .expect("a warning is logged");
    assert!(
        warning.contains("`id` is 5, but it was already read up to 9"),
        "{warning}"
    );
}

#[tokio::test]
async fn paginates_by_non_numeric_keys() {
    let (postgres, maria) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    let digits = |index: u32| {
        format!(
            "{:032x}",
            u128::from(index.wrapping_mul(2_654_435_761)) << 90
        )
    };
    let insert = |literal: &dyn Fn(String) -> String| {
        let rows: Vec<_> = (0..300)
            .map(|index| format!("({})", literal(digits(index))))
            .collect();
        format!("INSERT INTO t VALUES {}", rows.join(", "))
    };
    let guid = |digits: String| format!("'{digits}'");
    let bytes = |digits: String| format!("x'{digits}'");
    postgres.sql("CREATE TABLE t (k uuid PRIMARY KEY)");
    postgres.sql(&insert(&guid));
    maria.sql("CREATE TABLE t (k binary(16) PRIMARY KEY)");
    maria.sql(&insert(&bytes));
    sqlite(&file, "CREATE TABLE t (k BLOB PRIMARY KEY)");
    sqlite(&file, &insert(&bytes));
    for url in [postgres.url(), maria.url(), sqlite_url(&file)] {
        let config = config(&url, json!({"table": "t", "once": true}));
        let rows_read = read_all(&mut open(&config).await).await;
        let mut keys: Vec<_> = rows_read
            .iter()
            .map(|row| field(row, "k").to_string())
            .collect();
        keys.sort();
        keys.dedup();
        assert_eq!((rows_read.len(), keys.len()), (300, 300), "{url}");
    }
}

#[tokio::test]
async fn added_column_appears_in_later_rows() {
    let database = PostgresTestServer::shared().database();
    database.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let config = config(
        &database.url(),
        json!({"table": "t", "incremental_column": "id"}),
    );
    let mut source = open(&config).await;
    assert_eq!(payloads(&read(&mut source, 1).await), [r#"{"id":1}"#]);
    database.sql("ALTER TABLE t ADD note text; INSERT INTO t VALUES (2, 'new')");
    assert_eq!(
        payloads(&read(&mut source, 1).await),
        [r#"{"id":2,"note":"new"}"#]
    );
}

fn mariadb_client(server: &MariaDbTestServer, database: &str) -> Command {
    let mut client = Command::new("mariadb");
    client
        .args(["--no-defaults", "--protocol=tcp", "--host=127.0.0.1"])
        .args(["--user=root", "--unbuffered", "--skip-column-names"])
        .arg(format!("--port={}", server.port()))
        .arg(database);
    client
}

#[tokio::test]
async fn i3_outdated_list_of_open_transactions_skips_no_row() {
    let server = MariaDbTestServer::start();
    server.sql("CREATE TABLE t (id bigint AUTO_INCREMENT PRIMARY KEY, note text)");

    // The server does not refresh the list while this client keeps reading it.
    let poll = "SELECT count(*) FROM information_schema.INNODB_TRX; DO SLEEP(0.03);";
    let mut monitor = mariadb_client(&server, "test")
        .arg(format!("--execute={}", poll.repeat(1000)))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    monitor
        .stdout
        .as_mut()
        .unwrap()
        .read_exact(&mut [0])
        .unwrap();

    let transaction = OpenTransactionClient::begin(
        mariadb_client(&server, "test"),
        "INSERT INTO t (note) VALUES ('late')",
    );
    server.sql("INSERT INTO t (note) VALUES ('early')");

    let config = config(
        &server.url(),
        json!({"table": "t", "incremental_column": "id"}),
    );
    let mut source = open(&config).await;
    wait_for_async("the source to list the transactions twice", async || {
        let read = timeout(Duration::from_millis(50), source.read(LIMIT)).await;
        assert!(read.is_err(), "{read:?}");
        let status = server.sql("SHOW GLOBAL STATUS LIKE 'Com_commit'");
        status.split_once('\t').unwrap().1.parse::<u32>().unwrap() >= 2
    })
    .await;

    monitor.kill().unwrap();
    monitor.wait().unwrap();
    transaction.commit();
    let rows = read(&mut source, 2).await;
    let notes: Vec<Value> = rows.iter().map(|row| field(row, "note")).collect();
    assert_eq!(notes, ["late", "early"]);
}
