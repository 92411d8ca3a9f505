//! Another server that takes the place of the one whose log was read.

use hermod_sdk::{ErrorKind, Policy, Position};
use serde_json::json;

use super::{MariaDb, Reader, factory, payload};

/// Starts a server and one that copies it.
fn pair() -> (MariaDb, MariaDb) {
    let first = MariaDb::start_with(&[("log-slave-updates", "ON")]);
    let second = MariaDb::start_with(&[("log-slave-updates", "ON"), ("server-id", "2")]);
    first.sql("CREATE USER 'r'@'%'; GRANT REPLICATION SLAVE ON *.* TO 'r'@'%'");
    second.sql(&format!(
        "CREATE TABLE noise (id int); DROP TABLE noise; RESET MASTER; \
         CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT={}, MASTER_USER='r', MASTER_USE_GTID=slave_pos; START SLAVE",
        first.port()
    ));
    (first, second)
}

fn wait(first: &MariaDb, second: &MariaDb) {
    let position = first.sql("SELECT @@gtid_binlog_pos");
    let waited = second.sql(&format!("SELECT MASTER_GTID_WAIT('{position}', 30)"));
    assert_eq!(waited, "0");
}

async fn read(
    server: &MariaDb,
    position: Option<Position>,
    count: usize,
) -> (Vec<String>, Option<Position>) {
    let factory = factory(server, "test", &json!({"snapshot": "log"}));
    let mut reader = Reader::open(&factory, position).await;
    let messages = reader.read(count).await;
    let position = reader.position.clone();
    reader.close().await;
    (messages.iter().map(payload).collect(), position)
}

fn ids(ids: impl IntoIterator<Item = u32>) -> Vec<String> {
    ids.into_iter()
        .map(|id| format!(r#"{{"id":{id}}}"#))
        .collect()
}

#[tokio::test]
async fn another_server_goes_on_by_the_ids_of_transactions() {
    let (first, second) = pair();
    first.sql(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); INSERT INTO t VALUES (3), (4), (5)",
    );
    wait(&first, &second);
    let (_, whole) = read(&first, None, 2).await;
    let (_, cut) = read(&first, None, 4).await;
    drop(first);
    second.sql("STOP SLAVE; INSERT INTO t VALUES (6)");
    assert_eq!(read(&second, whole, 4).await.0, ids(3..=6));
    // Which events the rows stand in may differ: the transaction comes once more.
    assert_eq!(read(&second, cut, 4).await.0, ids(3..=6));
}

#[tokio::test]
async fn a_server_that_lacks_what_was_read_is_a_gap_that_names_it() {
    let (first, second) = pair();
    first.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    wait(&first, &second);
    second.sql("STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 3600; START SLAVE");
    first.sql("INSERT INTO t VALUES (2); INSERT INTO t VALUES (3)");
    let (_, position) = read(&first, None, 3).await;
    let factory = factory(&second, "test", &json!({}));
    let mut reader = Reader::open(&factory, position.clone()).await;
    let error = reader.failure().await;
    assert!(!error.is_gap(), "{}", error.report());
    assert_eq!(error.kind().policy(), Policy::Pause, "it will have them");
    second.sql("STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 0; START SLAVE");
    wait(&first, &second);
    // This one is cut off before it has passed on its last transaction.
    second.sql("STOP SLAVE");
    first.sql("INSERT INTO t VALUES (4)");
    let (_, position) = read(&first, position, 1).await;
    let lost = first.sql("SELECT @@gtid_binlog_pos");
    drop(first);
    // The other one gives the same numbers to transactions of its own.
    for _ in 0..2 {
        let error = Reader::open(&factory, position.clone())
            .await
            .failure()
            .await;
        assert!(error.is_gap() && error.kind() == ErrorKind::Corrupt);
        let report = error.report();
        assert!(report.contains(&format!("`{lost}`")), "{report}");
        second.sql(
            "INSERT INTO t SELECT max(id) + 1 FROM t; INSERT INTO t SELECT max(id) + 1 FROM t",
        );
    }
}
