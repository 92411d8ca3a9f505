//! The rows that are there already, and how the changes follow them.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn all_rows_come_and_then_every_change_without_a_gap() {
    let site = Site::new(
        shared(),
        &["t", "e"],
        "CREATE TABLE t (id int PRIMARY KEY, text text); CREATE TABLE e (id int PRIMARY KEY); \
         INSERT INTO t SELECT i, 'row ' || i FROM generate_series(1, 3000) i",
    );
    let mut capture = site.open(None).await.unwrap();
    let (first, _) = read(&mut capture, 10).await;
    assert_eq!(payload(&first[0]), r#"{"id":1,"text":"row 1"}"#);
    assert_eq!(first[0].operation, Operation::Snapshot);
    site.run("INSERT INTO t VALUES (3001, 'new'); DELETE FROM t WHERE id = 1");
    let (rest, position) = read(&mut capture, 2992).await;
    let ids: Vec<_> = rest[..2990].iter().map(key).collect();
    let wanted: Vec<_> = (11..=3000).map(|id| id.to_string()).collect();
    assert_eq!(ids, wanted);
    assert_eq!(rest[2990].operation, Operation::Create);
    assert_eq!(
        (rest[2991].operation, &*key(&rest[2991])),
        (Operation::Delete, "1")
    );
    assert!(rest[2991].payload.is_absent());
    assert!(place(&position).copy.is_none());
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn how_far_the_copy_is_can_be_seen_until_it_ends() {
    let site = Site::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY, text text); CREATE TABLE u (id int PRIMARY KEY); \
         INSERT INTO t SELECT i, repeat('x', 200) FROM generate_series(1, 100000) i",
    );
    let mut capture = site.open(None).await.unwrap();
    read(&mut capture, 20_000).await;
    let report = capture.report();
    let seen = report.snapshot.expect("rows are left");
    assert_eq!((seen.tables, seen.tables_done), (2, 0));
    assert!((20_000..100_000).contains(&seen.rows_done), "{seen:?}");
    // It is told from the pages that were read.
    assert!((90_000..110_000).contains(&seen.rows), "{seen:?}");
    assert_eq!(&*report.phase, "copies tables");
    read(&mut capture, 80_000).await;
    site.run("INSERT INTO u VALUES (1)");
    read(&mut capture, 1).await;
    let report = capture.report();
    assert_eq!((report.snapshot, &*report.phase), (None, "reads changes"));
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn case_pg21_a_copied_row_has_no_place_but_that_of_the_copy() {
    let site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let mut capture = site.open(None).await.unwrap();
    let (rows, position) = read(&mut capture, 1).await;
    let since = place(&position).slot.since;
    assert!(
        rows[0].id.starts_with(&format!("{since}/")),
        "{}",
        rows[0].id
    );
    assert_eq!(rows[0].event_time_ms, None);
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn case_pg4_without_a_place_of_its_own_the_slot_says_where_to_go_on() {
    let mut site = Site::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut capture = site.follow().await;
    site.run("INSERT INTO t VALUES (1)");
    read(&mut capture, 1).await;
    capture.close().await.unwrap();
    site.run("INSERT INTO t VALUES (2)");
    // The place is lost, the slot is not.
    let mut capture = site.follow().await;
    let (rows, _) = read(&mut capture, 2).await;
    assert_eq!(rows.iter().map(key).collect::<Vec<_>>(), ["1", "2"]);
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn case_pg16_partitions_come_under_the_name_of_the_whole_table() {
    let site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, text text) PARTITION BY RANGE (id); \
         CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); \
         INSERT INTO t VALUES (1, 'a')",
    );
    let mut capture = site.open(None).await.unwrap();
    read(&mut capture, 1).await;
    // PG17: its columns stand in another order.
    site.run(
        "CREATE TABLE high (text text, id int NOT NULL); \
         ALTER TABLE t ATTACH PARTITION high FOR VALUES FROM (10) TO (20)",
    );
    site.run("INSERT INTO t VALUES (2, 'b'), (11, 'c')");
    let (rows, _) = read(&mut capture, 2).await;
    let seen: Vec<_> = rows
        .iter()
        .map(|row| (row.table.to_string(), payload(row)))
        .collect();
    let wanted = |text: &str| ("t".to_owned(), text.to_owned());
    assert_eq!(
        seen,
        [
            wanted(r#"{"id":2,"text":"b"}"#),
            wanted(r#"{"id":11,"text":"c"}"#)
        ]
    );
    capture.close().await.unwrap();
}

/// Interrupts a copy again and again while rows move, and compares what came of it with the table.
#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_copy_goes_on_and_ends_with_what_the_table_has() {
    // Large values that stay on their pages' side tables, so that changes leave them out.
    let site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int, large text); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
         INSERT INTO t SELECT i, 0, CASE WHEN i % 10 = 0 THEN repeat(i::text, 3000) ELSE 'small' END \
         FROM generate_series(1, 4000) i",
    );
    let (mut folded, mut position, mut seen) = (Folded::default(), None, 0);
    for round in 0..12 {
        let mut capture = site.open(position.clone()).await.unwrap();
        let (rows, end) = read(&mut capture, 350).await;
        folded.take(&rows);
        position = Some(end);
        seen += rows.len();
        // As a crash does it.
        drop(capture);
        // Rows that were not copied yet move to where pages were read already, and their large values stay.
        site.run(&format!(
            "UPDATE t SET n = n + 1 WHERE id % 7 = {round} % 7; DELETE FROM t WHERE id % 400 = {round}; \
             UPDATE t SET id = id + 100000 WHERE id % 390 = {round}"
        ));
        site.server.psql(&format!("VACUUM {}.t", site.name));
    }
    assert!(seen >= 4000);
    site.run("INSERT INTO t VALUES (-1, 0, 'last')");
    let mut capture = site.open(position).await.unwrap();
    loop {
        let (rows, _) = read(&mut capture, 1).await;
        folded.take(&rows);
        if inserts(&rows[0], "-1") {
            break;
        }
    }
    capture.close().await.unwrap();
    assert_same(&folded, &site);
}

/// Rows lie elsewhere after it, and the copy goes by their places.
#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_written_anew_between_two_parts_of_the_copy_begins_again() {
    for rewrite in ["VACUUM FULL", "CLUSTER", "ALTER TABLE"] {
        let site = Site::new(
            shared(),
            &["t"],
            "CREATE TABLE t (id int PRIMARY KEY, text text); \
             INSERT INTO t SELECT i, repeat('x', 200) FROM generate_series(1, 4000) i; DELETE FROM t WHERE id <= 2000",
        );
        let mut capture = site.open(None).await.unwrap();
        let (rows, position) = read(&mut capture, 500).await;
        drop(capture);
        let mut folded = Folded::default();
        folded.take(&rows);
        let table = format!("{}.t", site.name);
        // The rows that were not read yet lie before the place at which the copy stood.
        site.server.psql(&match rewrite {
            "CLUSTER" => format!("CLUSTER {table} USING t_pkey"),
            "ALTER TABLE" => format!("ALTER TABLE {table} ALTER id TYPE bigint"),
            _ => format!("VACUUM FULL {table}"),
        });
        let mut capture = site.open(Some(position)).await.unwrap();
        site.run("INSERT INTO t VALUES (-1, 'last')");
        loop {
            let (rows, _) = read(&mut capture, 1).await;
            folded.take(&rows);
            if inserts(&rows[0], "-1") {
                break;
            }
        }
        capture.close().await.unwrap();
        assert_same(&folded, &site);
    }
}

/// PostgreSQL shows such a table as empty to whoever has an older snapshot, and its log does not tell of the rows.
#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_written_anew_before_its_turn_is_not_taken_for_an_empty_one() {
    for (rewrite, interruptions) in [("ALTER TABLE", 1), ("VACUUM FULL", 0)] {
        // The first table is larger than all that is read ahead.
        let site = Site::new(
            shared(),
            &["t", "u"],
            "CREATE TABLE t (id int PRIMARY KEY, text text); CREATE TABLE u (id int PRIMARY KEY); \
             INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 80000) i; \
             INSERT INTO u SELECT generate_series(1, 100)",
        );
        let mut capture = site.open(None).await.unwrap();
        let (_, mut position) = read(&mut capture, 10).await;
        let table = format!("{}.u", site.name);
        site.server.psql(&match rewrite {
            "ALTER TABLE" => format!("ALTER TABLE {table} ALTER id TYPE bigint"),
            _ => format!("VACUUM FULL {table}"),
        });
        site.run("INSERT INTO u VALUES (-1)");
        let (mut keys, mut errors) = (std::collections::BTreeSet::new(), 0);
        let mut is_last = false;
        while !is_last {
            match timeout(PATIENCE, capture.read(LIMIT)).await.unwrap() {
                Ok(Read::Batch(batch)) => {
                    let rows = batch.messages.iter().filter(|row| &*row.table == "u");
                    for row in rows {
                        keys.insert(key(row));
                        is_last |= inserts(row, "-1");
                    }
                    position = batch.position;
                }
                Ok(Read::End) => panic!("a capture has no end"),
                Err(error) => {
                    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Unavailable, "{error}");
                    errors += 1;
                    capture.close().await.unwrap();
                    capture = site.open(Some(position.clone())).await.unwrap();
                }
            }
        }
        capture.close().await.unwrap();
        assert_eq!((keys.len(), errors), (101, interruptions), "{rewrite}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_without_a_key_that_is_written_anew_meanwhile_stops_the_copy() {
    let site = Site::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (n int); ALTER TABLE u REPLICA IDENTITY FULL; \
         INSERT INTO t SELECT generate_series(1, 100); INSERT INTO u SELECT generate_series(1, 100)",
    );
    let mut capture = site.open(None).await.unwrap();
    let (_, position) = read(&mut capture, 50).await;
    drop(capture);
    let mut capture = site.open(Some(position.clone())).await.unwrap();
    let (rows, _) = read(&mut capture, 150).await;
    assert_eq!(rows.iter().filter(|row| &*row.table == "u").count(), 100);
    drop(capture);
    site.run("ALTER TABLE u ALTER n TYPE bigint");
    let mut capture = site.open(Some(position)).await.unwrap();
    let error = loop {
        match timeout(PATIENCE, capture.read(LIMIT)).await.unwrap() {
            Ok(Read::Batch(batch)) => {
                assert!(batch.messages.iter().all(|row| &*row.table == "t"));
            }
            Ok(Read::End) => panic!("a capture has no end"),
            Err(error) => break error,
        }
    };
    assert!(error.is_gap(), "{}", error.report());
    assert!(error.to_string().contains("which has no key"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_comes_during_the_first_copy_is_stored_with_its_next_place() {
    let site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 30000) i",
    );
    let mut capture = site.open(None).await.unwrap();
    read(&mut capture, 1).await;
    let command = hermod_sdk::SourceCommand::snapshot(Vec::new());
    capture.command(command).await.unwrap();
    let (_, position) = read(&mut capture, 1).await;
    assert!(place(&position).copy.is_some());
    drop(capture);
    let mut capture = site.open(Some(position)).await.unwrap();
    let (rows, _) = read(&mut capture, 29_998 + 30_001).await;
    let (first, again) = rows.split_at(29_998);
    assert!(first.iter().all(|row| row.table_event().is_none()));
    assert!(again[0].table_event().is_some());
    assert_eq!(
        again[1..]
            .iter()
            .map(key)
            .collect::<std::collections::HashSet<_>>()
            .len(),
        30_000
    );
    capture.close().await.unwrap();
}
