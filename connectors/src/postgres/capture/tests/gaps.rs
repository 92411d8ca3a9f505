//! Changes that are missing: what says so, and how a capture begins anew.

use std::process::Command;

use hermod_sdk::{ErrorKind, TableEvent};

use super::*;

/// Opens a capture that must find a gap, and returns what it says.
async fn gap(site: &Site<'_>, position: &Position) -> ConnectorError {
    let opened = site.open(Some(position.clone())).await;
    let error = opened.err().expect("changes are missing");
    assert!(error.is_gap(), "{}", error.report());
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    error
}

/// Applies messages until the row `-1` comes, which is inserted here.
async fn catch_up(site: &Site<'_>, capture: &mut PostgresCapture, folded: &mut Folded) {
    site.run("INSERT INTO t (id) VALUES (-1)");
    loop {
        let (rows, _) = read(capture, 1).await;
        folded.take(&rows);
        if key_is(&rows[0], "-1") {
            return;
        }
    }
}

fn key_is(message: &Message, wanted: &str) -> bool {
    message.table_event().is_none() && key(message) == wanted
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publication_that_somebody_dropped_is_a_gap_and_is_not_made_anew_unseen() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 50)",
    );
    let mut capture = site.open(None).await.unwrap();
    let mut folded = Folded::default();
    catch_up(&site, &mut capture, &mut folded).await;
    let (_, position) = {
        site.run("INSERT INTO t VALUES (51)");
        read(&mut capture, 1).await
    };
    capture.close().await.unwrap();
    let name = site.name.clone();
    // Nobody hears of what is deleted here.
    site.run(&format!(
        "DROP PUBLICATION {name}; DELETE FROM t WHERE id < 20"
    ));
    for _ in 0..2 {
        let error = gap(&site, &position).await;
        let wanted = format!("there is no publication `{name}`");
        assert!(error.to_string().contains(&wanted), "{error}");
        assert!(error.mend().unwrap().contains("`when_needed`"));
    }

    // What the error advises.
    site.config.snapshot = PostgresSnapshot::WhenNeeded;
    let mut capture = site.open(Some(position)).await.unwrap();
    let (rows, position) = read(&mut capture, 10).await;
    let emptied = Some(&TableEvent::truncate(false, false));
    assert_eq!(rows[0].table_event(), emptied);
    folded.take(&rows);
    capture.close().await.unwrap();
    // What is emptied is not emptied again in the middle.
    let mut capture = site.open(Some(position)).await.unwrap();
    site.run("DELETE FROM t WHERE id = -1");
    catch_up(&site, &mut capture, &mut folded).await;
    while folded != table(&site) {
        let (rows, _) = read(&mut capture, 1).await;
        assert!(rows[0].table_event().is_none());
        folded.take(&rows);
    }
    capture.close().await.unwrap();
}

/// Turns the server into a standby of its own past, and promotes it.
fn promote(server: &mut Postgres) {
    let signal = server.data_dir().join("standby.signal");
    std::fs::write(&signal, "").unwrap();
    server.give(&signal);
    server.restart();
    assert_eq!(server.psql("SELECT pg_promote()"), "t");
}

fn copy(from: &std::path::Path, to: &std::path::Path) {
    let status = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(status.unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_that_lacked_what_was_read_is_a_gap_with_its_bounds() {
    let mut server = start();
    let (name, mut config) = {
        let site = Site::new(&server, &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
        (site.name, site.config)
    };
    config.snapshot = PostgresSnapshot::Never;
    let mut capture = Site::on(&server, &name, &config).open(None).await.unwrap();
    Site::on(&server, &name, &config).run("INSERT INTO t VALUES (1)");
    let (_, early) = read(&mut capture, 1).await;
    capture.close().await.unwrap();
    // The standby has all up to here.
    server.kill();
    let (data, standby) = (
        server.data_dir(),
        server.data_dir().with_extension("standby"),
    );
    copy(&data, &standby);
    server.restart();
    let mut capture = Site::on(&server, &name, &config)
        .open(Some(early.clone()))
        .await
        .unwrap();
    Site::on(&server, &name, &config).run("INSERT INTO t VALUES (2)");
    let (_, late) = read(&mut capture, 1).await;
    capture.close().await.unwrap();
    server.kill();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&standby, &data).unwrap();
    promote(&mut server);
    // Its log is soon longer than what was read of the other.
    Site::on(&server, &name, &config).run("INSERT INTO t SELECT generate_series(3, 3000)");
    let error = gap(&Site::on(&server, &name, &config), &late)
        .await
        .to_string();
    let read = format!(
        "before it had all that was captured up to `{}`",
        place(&late).lsn
    );
    assert!(error.contains(&read), "{error}");
    // It had this one; its slot, which no standby keeps before PostgreSQL 17, is another matter.
    let error = gap(&Site::on(&server, &name, &config), &early)
        .await
        .to_string();
    assert!(error.contains("is no failover slot"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publication_that_is_younger_than_the_place_is_a_gap() {
    younger_publication(shared()).await;
    // This version skips the changes with a warning, where earlier ones fail.
    younger_publication(&Postgres::start_version(18, &[("wal_level", "logical")])).await;
}

async fn younger_publication(server: &Postgres) {
    let mut site = Site::new(server, &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut capture = site.follow().await;
    site.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut capture, 1).await;
    capture.close().await.unwrap();
    site.run("INSERT INTO t VALUES (2)");
    let (name, younger) = (site.name.clone(), format!("{}_younger", site.name));
    site.run(&format!("CREATE PUBLICATION {younger} FOR TABLE t"));
    site.config.publication_name = Some(younger);
    let mut capture = site.open(Some(position)).await.unwrap();
    let error = timeout(PATIENCE, capture.read(LIMIT)).await.unwrap();
    let error = error.unwrap_err();
    assert!(error.is_gap(), "{}", error.report());
    let mend = format!("SELECT pg_drop_replication_slot('{name}')");
    assert!(error.mend().unwrap().contains(&mend), "{}", error.report());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_place_may_say_that_the_capture_begins_anew() {
    let site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let mut capture = site.open(None).await.unwrap();
    let (_, position) = read(&mut capture, 1).await;
    capture.close().await.unwrap();
    let anew = Position::encode(1, &place(&position).begin_anew());
    // Also after a crash before anything of it is stored.
    for _ in 0..2 {
        let mut capture = site.open(Some(anew.clone())).await.unwrap();
        let (rows, next) = read(&mut capture, 2).await;
        assert!(rows[0].table_event().is_some());
        assert_eq!(key(&rows[1]), "1");
        assert!(!place(&next).anew && place(&next).slot != place(&position).slot);
        capture.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_slot_is_no_end_though_no_place_was_stored() {
    let server = Postgres::start_with(&[
        ("wal_level", "logical"),
        ("max_slot_wal_keep_size", "1MB"),
        ("fsync", "off"),
    ]);
    let mut site = Site::new(
        &server,
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    site.config.snapshot = PostgresSnapshot::WhenNeeded;
    site.open(None).await.unwrap().close().await.unwrap();
    while site.run("SELECT wal_status FROM pg_replication_slots") != "lost" {
        server.psql("CREATE TABLE noise (); DROP TABLE noise; SELECT pg_switch_wal()");
        server.psql("CHECKPOINT");
    }
    let mut capture = site.open(None).await.unwrap();
    let (rows, _) = read(&mut capture, 2).await;
    // An earlier run may have written rows that are gone.
    assert!(rows[0].table_event().is_some());
    assert_eq!(key(&rows[1]), "1");
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_without_a_key_that_is_filled_anew_before_its_turn_is_a_gap_with_a_way_out() {
    let mut site = Site::new(
        shared(),
        &["t", "k"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 50); \
         CREATE TABLE k (v int); ALTER TABLE k REPLICA IDENTITY FULL; INSERT INTO k VALUES (1)",
    );
    let mut capture = site.open(None).await.unwrap();
    let (_, position) = read(&mut capture, 10).await;
    capture.close().await.unwrap();
    site.run("TRUNCATE k; INSERT INTO k VALUES (2)");
    let mut capture = site.open(Some(position.clone())).await.unwrap();
    let error = loop {
        if let Err(error) = timeout(PATIENCE, capture.read(LIMIT)).await.unwrap() {
            break error;
        }
    };
    capture.close().await.unwrap();
    assert!(error.is_gap(), "{}", error.report());
    assert!(error.to_string().contains(r#""k""#), "{error}");
    // What the error advises.
    let mend = error.mend().unwrap();
    let drop = mend.split('`').nth(1).unwrap();
    assert!(mend.contains("`when_needed`"), "{mend}");
    site.run(drop);
    site.config.snapshot = PostgresSnapshot::WhenNeeded;
    let mut capture = site.open(Some(position)).await.unwrap();
    let (rows, _) = read(&mut capture, 53).await;
    assert_eq!(payload(&rows[52]), r#"{"v":2}"#);
    capture.close().await.unwrap();
}
