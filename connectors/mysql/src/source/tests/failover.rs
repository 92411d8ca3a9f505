//! Failover from the server whose binlog was being read to a replica.

use hermod_sdk::{ErrorKind, ErrorPolicy, Position};
use serde_json::json;

use super::{CdcReader, MariaDb, factory, payload};

/// Starts a primary and its replica.
fn start_primary_and_replica() -> (MariaDb, MariaDb) {
    let primary = MariaDb::start_with(&[("log-slave-updates", "ON")]);
    let replica = MariaDb::start_with(&[("log-slave-updates", "ON"), ("server-id", "2")]);
    primary.sql("CREATE USER 'r'@'%'; GRANT REPLICATION SLAVE ON *.* TO 'r'@'%'");
    replica.sql(&format!(
        "CREATE TABLE noise (id int); DROP TABLE noise; RESET MASTER; \
         CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT={}, MASTER_USER='r', MASTER_USE_GTID=slave_pos; START SLAVE",
        primary.port()
    ));
    (primary, replica)
}

fn wait_for_replication(primary: &MariaDb, replica: &MariaDb) {
    let position = primary.sql("SELECT @@gtid_binlog_pos");
    let wait_result = replica.sql(&format!("SELECT MASTER_GTID_WAIT('{position}', 30)"));
    assert_eq!(wait_result, "0");
}

async fn read(
    server: &MariaDb,
    position: Option<Position>,
    count: usize,
) -> (Vec<String>, Option<Position>) {
    let factory = factory(server, "test", &json!({"snapshot": "log"}));
    let mut reader = CdcReader::open(&factory, position).await;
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
async fn resumes_on_replica_by_gtid() {
    let (primary, replica) = start_primary_and_replica();
    primary.sql(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); INSERT INTO t VALUES (3), (4), (5)",
    );
    wait_for_replication(&primary, &replica);
    let (_, at_commit) = read(&primary, None, 2).await;
    let (_, mid_transaction) = read(&primary, None, 4).await;
    drop(primary);
    replica.sql("STOP SLAVE; INSERT INTO t VALUES (6)");
    assert_eq!(read(&replica, at_commit, 4).await.0, ids(3..=6));
    // The replica may split rows into events differently, so the whole transaction is redelivered.
    assert_eq!(read(&replica, mid_transaction, 4).await.0, ids(3..=6));
}

#[tokio::test]
async fn server_missing_read_transactions_reports_gap_with_gtid() {
    let (primary, replica) = start_primary_and_replica();
    primary.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    wait_for_replication(&primary, &replica);
    replica.sql("STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 3600; START SLAVE");
    primary.sql("INSERT INTO t VALUES (2); INSERT INTO t VALUES (3)");
    let (_, position) = read(&primary, None, 3).await;
    let factory = factory(&replica, "test", &json!({}));
    let mut reader = CdcReader::open(&factory, position.clone()).await;
    let error = reader.read_until_error().await;
    assert!(!error.is_gap(), "{}", error.report());
    assert_eq!(
        error.kind().policy(),
        ErrorPolicy::Pause,
        "the replica will catch up"
    );
    replica.sql("STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 0; START SLAVE");
    wait_for_replication(&primary, &replica);
    // The primary is lost before its last transaction has been replicated.
    replica.sql("STOP SLAVE");
    primary.sql("INSERT INTO t VALUES (4)");
    let (_, position) = read(&primary, position, 1).await;
    let lost_gtid = primary.sql("SELECT @@gtid_binlog_pos");
    drop(primary);
    // The replica then assigns the same sequence numbers to its own transactions.
    for _ in 0..2 {
        let error = CdcReader::open(&factory, position.clone())
            .await
            .read_until_error()
            .await;
        assert!(error.is_gap() && error.kind() == ErrorKind::Corrupt);
        let report = error.report();
        assert!(report.contains(&format!("`{lost_gtid}`")), "{report}");
        replica.sql(
            "INSERT INTO t SELECT max(id) + 1 FROM t; INSERT INTO t SELECT max(id) + 1 FROM t",
        );
    }
}
