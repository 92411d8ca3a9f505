//! Failover from the server whose binlog was being read to a replica.

use hermod_sdk::{ErrorKind, ErrorPolicy, Position, SourceCommand};
use serde_json::json;

use super::{CdcReader, SourceServer, factory, payload};

fn start_server(id: &str) -> SourceServer {
    SourceServer::start_either(
        &[("server-id", id), ("log-slave-updates", "ON")],
        &[
            ("server-id", id),
            ("gtid-mode", "ON"),
            ("enforce-gtid-consistency", "ON"),
        ],
    )
}

/// Starts a primary and its replica.
fn start_primary_and_replica() -> (SourceServer, SourceServer) {
    let (primary, replica) = (start_server("1"), start_server("2"));
    primary.sql("CREATE USER 'r'@'%'; GRANT REPLICATION SLAVE ON *.* TO 'r'@'%'");
    replica.sql("CREATE TABLE noise (id int); DROP TABLE noise");
    replica.reset_binlog();
    let change_source = replica.dialect(
        "CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_USER='r', MASTER_USE_GTID=slave_pos, MASTER_PORT",
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_USER='r', SOURCE_AUTO_POSITION=1, SOURCE_PORT",
    );
    replica.sql(&format!(
        "{change_source}={}; START REPLICA",
        primary.port()
    ));
    (primary, replica)
}

fn executed_gtids(server: &SourceServer) -> String {
    server.sql(server.dialect("SELECT @@gtid_binlog_pos", "SELECT @@gtid_executed"))
}

fn wait_for_replication(primary: &SourceServer, replica: &SourceServer) {
    let wait = replica.dialect("MASTER_GTID_WAIT", "WAIT_FOR_EXECUTED_GTID_SET");
    let result = replica.sql(&format!("SELECT {wait}('{}', 30)", executed_gtids(primary)));
    assert_eq!(result, "0");
}

fn delay_replication(replica: &SourceServer, seconds: u32) {
    let change = replica.dialect(
        "MASTER TO MASTER_DELAY",
        "REPLICATION SOURCE TO SOURCE_DELAY",
    );
    replica.sql(&format!(
        "STOP REPLICA; CHANGE {change} = {seconds}; START REPLICA"
    ));
}

async fn read(
    server: &SourceServer,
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
#[ignore = "long: starts a server of its own"]
async fn resumes_on_replica_by_gtid() {
    let (primary, replica) = start_primary_and_replica();
    primary.sql(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); INSERT INTO t VALUES (3), (4), (5)",
    );
    wait_for_replication(&primary, &replica);
    let (_, at_commit) = read(&primary, None, 2).await;
    let (_, mid_transaction) = read(&primary, None, 4).await;
    let (_, at_end) = read(&primary, None, 5).await;
    drop(primary);
    // The replica skips its whole binlog, and a snapshot must not wait for the next write.
    let mut reader = CdcReader::open(&factory(&replica, "test", &json!({})), at_end).await;
    let command = SourceCommand::snapshot(Vec::new());
    reader.source.command(command).await.unwrap();
    assert_eq!(payload(&reader.read(6).await[5]), ids([5])[0]);
    reader.close().await;
    replica.sql("STOP REPLICA; INSERT INTO t VALUES (6)");
    assert_eq!(read(&replica, at_commit, 4).await.0, ids(3..=6));
    // The replica may split rows into events differently, so the whole transaction is redelivered.
    assert_eq!(read(&replica, mid_transaction, 4).await.0, ids(3..=6));
}

#[tokio::test]
async fn server_missing_read_transactions_reports_gap_with_gtid() {
    let (primary, replica) = start_primary_and_replica();
    primary.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    wait_for_replication(&primary, &replica);
    delay_replication(&replica, 3600);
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
    delay_replication(&replica, 0);
    wait_for_replication(&primary, &replica);
    // The primary is lost before its last transaction has been replicated.
    replica.sql("STOP REPLICA");
    primary.sql("INSERT INTO t VALUES (4)");
    let (_, position) = read(&primary, position, 1).await;
    // MySQL reports a range that ends with it.
    let lost_gtid = executed_gtids(&primary).replace(":1-", ":");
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
