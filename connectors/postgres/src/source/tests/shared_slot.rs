//! A slot that another session holds or advances.

use hermod_sdk::ErrorKind;
use hermod_testkit::wait_for_async;
use tokio::time::sleep;

use super::*;

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY)";

fn active_pid(fixture: &CdcFixture<'_>) -> String {
    let name = &fixture.name;
    fixture.run(&format!(
        "SELECT active_pid FROM pg_replication_slots WHERE slot_name = '{name}'"
    ))
}

/// Opens a source that holds the slot, and returns it with its position after row 1.
async fn hold_slot(fixture: &mut CdcFixture<'_>) -> (PostgresCdcSource, Position) {
    let mut holder = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut holder, 1).await;
    (holder, position)
}

fn assert_names_holder(message: &str, fixture: &CdcFixture<'_>) {
    let (name, pid) = (&fixture.name, active_pid(fixture));
    let expected = format!("`{name}` is in use by PID {pid}, and each workflow needs its own slot");
    assert!(message.contains(&expected), "{message}");
}

/// Reads until the source reports a gap. No streamed change may precede it.
async fn expect_gap(source: &mut PostgresCdcSource) {
    let error = loop {
        match timeout(TIMEOUT, source.read(LIMIT)).await.unwrap() {
            Ok(ReadOutcome::Batch(batch)) => {
                let mut messages = batch.messages.iter();
                assert!(messages.all(|message| message.operation == Operation::Snapshot));
            }
            Ok(ReadOutcome::End) => panic!("CDC ended unexpectedly"),
            Err(error) => break error,
        }
    };
    assert!(error.is_gap(), "{}", error.report());
    assert!(error.to_string().contains("was advanced"), "{error}");
    let hint = error.remedy().unwrap();
    assert!(hint.contains("its own slot"), "{hint}");
    assert!(!hint.contains("pg_drop_replication_slot"), "{hint}");
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_active_slot_is_not_adopted() {
    let mut fixture = CdcFixture::new(shared(), &["t"], TABLE);
    let (mut holder, _) = hold_slot(&mut fixture).await;
    fixture.config.snapshot = PostgresSnapshot::Initial;
    let error = fixture.open(None).await.err().expect("the slot is in use");
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert_names_holder(&error.to_string(), &fixture);
    // A session that lingers only briefly does not prevent the start.
    let (opened, ()) = tokio::join!(fixture.open(None), async {
        sleep(Duration::from_millis(500)).await;
        holder.close().await.unwrap();
    });
    let mut source = opened.unwrap();
    assert_eq!(key(&read(&mut source, 1).await.0[0]), "1");
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_slot_advanced_while_waiting_is_a_gap() {
    let mut fixture = CdcFixture::new(shared(), &["t"], TABLE);
    let (mut holder, position) = hold_slot(&mut fixture).await;
    let mut source = fixture.open(Some(position)).await.unwrap();
    fixture.run("INSERT INTO t VALUES (2)");
    let (_, later) = read(&mut holder, 1).await;
    holder.acknowledge(&later).await.unwrap();
    holder.close().await.unwrap();
    fixture.run("INSERT INTO t VALUES (3)");
    expect_gap(&mut source).await;
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_slot_advanced_during_first_snapshot_is_a_gap() {
    // The rows exceed the output queue, so the snapshot cannot finish until they are read.
    let sql = format!("{TABLE}; INSERT INTO t SELECT generate_series(1, 60000)");
    let fixture = CdcFixture::new(shared(), &["t"], &sql);
    let mut source = fixture.open(None).await.unwrap();
    read(&mut source, 1).await;
    fixture.run("INSERT INTO t VALUES (-1)");
    let name = &fixture.name;
    fixture.run(&format!(
        "SELECT pg_replication_slot_advance('{name}', pg_current_wal_lsn())"
    ));
    fixture.run("INSERT INTO t VALUES (-2)");
    expect_gap(&mut source).await;
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i2_lingering_session_is_reported_and_loses_nothing() {
    let mut fixture = CdcFixture::new(shared(), &["t"], TABLE);
    let (mut holder, position) = hold_slot(&mut fixture).await;
    let mut source = fixture.open(Some(position.clone())).await.unwrap();
    fixture.run("INSERT INTO t VALUES (2)");
    wait_for_async("the warning", async || source.report().warning.is_some()).await;
    assert_names_holder(&source.report().warning.unwrap(), &fixture);
    // Confirming the stored position itself is not a gap.
    holder.acknowledge(&position).await.unwrap();
    holder.close().await.unwrap();
    assert_eq!(key(&read(&mut source, 1).await.0[0]), "2");
    assert_eq!(source.report().warning, None);
    source.close().await.unwrap();
}
