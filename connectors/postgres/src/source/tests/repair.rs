//! Repairs of individual rows.

use hermod_sdk::SourceCommand;

use super::*;

/// Repairs keys of table `t`, and returns the operations and keys of the next messages.
async fn repair(sql: &str, keys: &[Value], count: usize) -> Vec<(Operation, String)> {
    let mut fixture = CdcFixture::new(shared(), &["t"], sql);
    let mut source = fixture.open_without_snapshot().await;
    let keys = keys
        .iter()
        .map(|id| serde_json::Map::from_iter([("id".to_owned(), id.clone())]));
    let command = SourceCommand::repair(format!("{}.t", fixture.name), keys.collect());
    source.command(command).await.unwrap();
    let (rows, _) = read(&mut source, count).await;
    source.close().await.unwrap();
    rows.iter().map(|row| (row.operation, key(row))).collect()
}

fn deleted(key: &str) -> (Operation, String) {
    (Operation::Delete, key.to_owned())
}

fn copied(key: &str) -> (Operation, String) {
    (Operation::Snapshot, key.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn repair_emits_existing_rows_and_deletes_the_others() {
    let table = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)";
    let messages = repair(table, &[2.into(), 9.into()], 2).await;
    assert_eq!(messages, [deleted("9"), copied("2")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn repair_deletes_a_key_that_is_equal_but_spelled_differently() {
    let table = "CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false); \
        CREATE TABLE t (id varchar(4) COLLATE ci PRIMARY KEY); INSERT INTO t VALUES ('anna'), ('bert')";
    let keys = ["ANNA", "bert", "bertha"].map(Value::from);
    let expected = [
        deleted("ANNA"),
        deleted("bertha"),
        copied("anna"),
        copied("bert"),
    ];
    assert_eq!(repair(table, &keys, 4).await, expected);
}
