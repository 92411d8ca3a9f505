//! Gaps in the change stream: how they are detected, and how the source recovers.

use std::process::Command;

use hermod_sdk::{ErrorKind, TableEvent};

use super::*;

/// Opens a source that must detect a gap, and returns the error.
async fn expect_gap(fixture: &CdcFixture<'_>, position: &Position) -> ConnectorError {
    let opened = fixture.open(Some(position.clone())).await;
    let error = opened.err().expect("changes are missing");
    assert!(error.is_gap(), "{}", error.report());
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    error
}

/// Inserts row `-1` and applies messages until it arrives.
async fn catch_up(
    fixture: &CdcFixture<'_>,
    source: &mut PostgresCdcSource,
    replica: &mut UpsertReplica,
) {
    fixture.run("INSERT INTO t (id) VALUES (-1)");
    loop {
        let (rows, _) = read(source, 1).await;
        replica.apply_all(&rows);
        if has_key(&rows[0], "-1") {
            return;
        }
    }
}

fn has_key(message: &Message, expected: &str) -> bool {
    message.table_event().is_none() && key(message) == expected
}

#[tokio::test(flavor = "multi_thread")]
async fn dropped_publication_is_a_gap_and_is_not_silently_recreated() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 50)",
    );
    let mut source = fixture.open(None).await.unwrap();
    let mut replica = UpsertReplica::default();
    catch_up(&fixture, &mut source, &mut replica).await;
    let (_, position) = {
        fixture.run("INSERT INTO t VALUES (51)");
        read(&mut source, 1).await
    };
    source.close().await.unwrap();
    let name = fixture.name.clone();
    // These deletes are never published.
    fixture.run(&format!(
        "DROP PUBLICATION {name}; DELETE FROM t WHERE id < 20"
    ));
    for _ in 0..2 {
        let error = expect_gap(&fixture, &position).await;
        let expected = format!("the publication `{name}` does not exist");
        assert!(error.to_string().contains(&expected), "{error}");
        assert!(error.remedy().unwrap().contains("`when_needed`"));
    }

    // Follows the advice in the error.
    fixture.config.snapshot = PostgresSnapshot::WhenNeeded;
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (rows, position) = read(&mut source, 10).await;
    let truncate = Some(&TableEvent::truncate_for_reread());
    assert_eq!(rows[0].table_event(), truncate);
    replica.apply_all(&rows);
    source.close().await.unwrap();
    // Resuming mid-snapshot does not truncate the table again.
    let mut source = fixture.open(Some(position)).await.unwrap();
    fixture.run("DELETE FROM t WHERE id = -1");
    catch_up(&fixture, &mut source, &mut replica).await;
    while replica != table_contents(&fixture) {
        let (rows, _) = read(&mut source, 1).await;
        assert!(rows[0].table_event().is_none());
        replica.apply_all(&rows);
    }
    source.close().await.unwrap();
}

/// Restarts the server as a standby on its current data directory, and promotes it.
fn promote(server: &mut PostgresTestServer) {
    let signal = server.data_dir().join("standby.signal");
    std::fs::write(&signal, "").unwrap();
    server.give(&signal);
    server.restart();
    assert_eq!(server.psql("SELECT pg_promote()"), "t");
}

fn copy_dir(from: &std::path::Path, to: &std::path::Path) {
    let status = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(status.unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts a server of its own"]
async fn promoted_standby_missing_read_changes_reports_gap_with_lsn() {
    let mut server = start();
    let (name, mut config) = {
        let fixture = CdcFixture::new(&server, &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
        (fixture.name, fixture.config)
    };
    config.snapshot = PostgresSnapshot::Never;
    let mut source = CdcFixture::attach(&server, &name, &config)
        .open(None)
        .await
        .unwrap();
    CdcFixture::attach(&server, &name, &config).run("INSERT INTO t VALUES (1)");
    let (_, replicated) = read(&mut source, 1).await;
    source.close().await.unwrap();
    // The standby has everything up to this point.
    server.kill();
    let (data, standby) = (
        server.data_dir(),
        server.data_dir().with_extension("standby"),
    );
    copy_dir(&data, &standby);
    server.restart();
    let mut source = CdcFixture::attach(&server, &name, &config)
        .open(Some(replicated.clone()))
        .await
        .unwrap();
    CdcFixture::attach(&server, &name, &config).run("INSERT INTO t VALUES (2)");
    let (_, unreplicated) = read(&mut source, 1).await;
    source.close().await.unwrap();
    server.kill();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&standby, &data).unwrap();
    promote(&mut server);
    // Its WAL soon extends past the position read from the old primary.
    CdcFixture::attach(&server, &name, &config)
        .run("INSERT INTO t SELECT generate_series(3, 3000)");
    let error = expect_gap(&CdcFixture::attach(&server, &name, &config), &unreplicated)
        .await
        .to_string();
    let expected_text = format!(
        "but changes were captured up to `{}`",
        decode_position(&unreplicated).lsn
    );
    assert!(error.contains(&expected_text), "{error}");
    // The standby had this position, but not the slot: before PostgreSQL 17, standbys do not keep
    // slots.
    let error = expect_gap(&CdcFixture::attach(&server, &name, &config), &replicated)
        .await
        .to_string();
    assert!(error.contains("is not a failover slot"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn publication_newer_than_position_is_a_gap_on_postgresql_18() {
    check_newer_publication(shared()).await;
    // PostgreSQL 18 skips the changes with a warning, whereas earlier versions fail.
    check_newer_publication(&PostgresTestServer::start_version(
        18,
        &[("wal_level", "logical")],
    ))
    .await;
}

async fn check_newer_publication(server: &PostgresTestServer) {
    let mut fixture = CdcFixture::new(server, &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();
    fixture.run("INSERT INTO t VALUES (2)");
    let newer = format!("{}_younger", fixture.name);
    fixture.run(&format!("CREATE PUBLICATION {newer} FOR TABLE t"));
    fixture.config.publication_name = Some(newer);
    let mut source = fixture.open(Some(position)).await.unwrap();
    let error = timeout(TIMEOUT, source.read(LIMIT)).await.unwrap();
    let error = error.unwrap_err();
    assert!(error.is_gap(), "{}", error.report());
    assert!(error.remedy().unwrap().contains("request a new snapshot"));
}

#[tokio::test(flavor = "multi_thread")]
async fn position_can_request_full_restart() {
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let mut source = fixture.open(None).await.unwrap();
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();
    let restart = Position::encode(1, &decode_position(&position).restart_snapshot());
    // This also holds after a crash before anything from the restart is stored.
    for _ in 0..2 {
        let mut source = fixture.open(Some(restart.clone())).await.unwrap();
        let (rows, next) = read(&mut source, 2).await;
        assert!(rows[0].table_event().is_some());
        assert_eq!(key(&rows[1]), "1");
        assert!(
            !decode_position(&next).anew
                && decode_position(&next).slot != decode_position(&position).slot
        );
        source.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn recovers_from_lost_slot_without_stored_position() {
    let server = PostgresTestServer::start_with(&[
        ("wal_level", "logical"),
        ("max_slot_wal_keep_size", "1MB"),
        ("fsync", "off"),
    ]);
    let mut fixture = CdcFixture::new(
        &server,
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    fixture.config.snapshot = PostgresSnapshot::WhenNeeded;
    fixture.open(None).await.unwrap().close().await.unwrap();
    while fixture.run("SELECT wal_status FROM pg_replication_slots") != "lost" {
        server.psql("CREATE TABLE noise (); DROP TABLE noise; SELECT pg_switch_wal()");
        server.psql("CHECKPOINT");
    }
    let mut source = fixture.open(None).await.unwrap();
    let (rows, _) = read(&mut source, 2).await;
    // The truncate is needed because an earlier run may have written rows that no longer exist.
    assert!(rows[0].table_event().is_some());
    assert_eq!(key(&rows[1]), "1");
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn queued_keyless_table_that_is_reloaded_is_read_again() {
    let fixture = CdcFixture::new(
        shared(),
        &["t", "k"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 50); \
         CREATE TABLE k (v int); ALTER TABLE k REPLICA IDENTITY FULL; INSERT INTO k VALUES (1)",
    );
    let mut source = fixture.open(None).await.unwrap();
    let (_, position) = read(&mut source, 10).await;
    source.close().await.unwrap();
    fixture.run("TRUNCATE k; INSERT INTO k VALUES (2)");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let row = loop {
        let row = read(&mut source, 1).await.0.remove(0);
        if &*row.table == "k" && row.table_event().is_none() {
            break row;
        }
    };
    assert_eq!(
        (row.operation, &*payload(&row)),
        (Operation::Snapshot, r#"{"v":2}"#)
    );
    source.close().await.unwrap();
}
