//! A table that is taken once more while it changes.

use super::*;

/// Applies messages until one has a key.
async fn follow_until(capture: &mut PostgresCapture, folded: &mut Folded, last: &str) -> Position {
    loop {
        let (rows, position) = read(capture, 1).await;
        folded.take(&rows);
        if inserts(&rows[0], last) {
            return position;
        }
    }
}

fn id(site: &Site<'_>) -> u32 {
    site.run("SELECT 't'::regclass::oid").parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn case_pg19_a_table_that_is_taken_again_replaces_what_was_there() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int, large text); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
         INSERT INTO t SELECT i, 0, repeat(i::text, 1000) FROM generate_series(1, 5000) i",
    );
    let mut capture = site.follow().await;
    // A row that the table lost while nobody looked.
    let (mut folded, mut begun) = (Folded::default(), false);
    folded
        .0
        .insert("0".to_owned(), serde_json::json!({"id": 0}));
    capture.take_again([(id(&site), true)].into()).unwrap();
    for round in 0..20 {
        site.run(&format!(
            "UPDATE t SET n = n + 1 WHERE id % 20 = {round}; DELETE FROM t WHERE id % 200 = {round}; \
             UPDATE t SET id = id + 10000 WHERE id % 190 = {round} AND id < 10000; INSERT INTO t VALUES (20000 + {round}, 1, 'new')"
        ));
        let (rows, position) = read(&mut capture, 40).await;
        folded.take(&rows);
        begun |= !place(&position).again.is_empty();
    }
    // The table is done once a place says so.
    let mut done = false;
    while !(begun && done) {
        let read = timeout(PATIENCE, capture.read(LIMIT))
            .await
            .expect("more comes")
            .unwrap();
        let Read::Batch(batch) = read else {
            panic!("a capture has no end");
        };
        folded.take(&batch.messages);
        done = place(&batch.position).again.is_empty();
        begun |= !done;
    }
    site.run("INSERT INTO t VALUES (-1, 0, 'last')");
    follow_until(&mut capture, &mut folded, "-1").await;
    capture.close().await.unwrap();
    assert_same(&folded, &site);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_comes_later_is_read_though_the_first_run_with_it_crashes() {
    let mut site = Site::new(
        shared(),
        &["a"],
        "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY); \
         INSERT INTO t SELECT generate_series(1, 3000)",
    );
    let mut capture = site.follow().await;
    site.run("INSERT INTO a VALUES (0)");
    let (_, position) = read(&mut capture, 1).await;
    capture.close().await.unwrap();
    site.config.tables.push(format!("{}.t", site.name));
    // Nothing of this run is stored.
    drop(site.open(Some(position.clone())).await.unwrap());
    let mut capture = site.open(Some(position)).await.unwrap();
    let (rows, position) = read(&mut capture, 1500).await;
    assert!(rows.iter().all(|row| row.operation == Operation::Snapshot));
    capture.acknowledge(&position).await.unwrap();
    capture.close().await.unwrap();
    // What is under way stands in the place.
    assert_eq!(place(&position).again.len(), 1);
    let mut folded = Folded::default();
    folded.take(&rows);
    let mut capture = site.open(Some(position)).await.unwrap();
    while folded.0.len() < 3000 {
        let (rows, _) = read(&mut capture, 1).await;
        folded.take(&rows);
    }
    capture.close().await.unwrap();
    assert_same(&folded, &site);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_whose_last_rows_the_stream_had_ends_behind_the_last_that_is_passed_on() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); \
         CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (100); INSERT INTO t SELECT i, 0 FROM generate_series(1, 10) i",
    );
    let mut capture = site.follow().await;
    let id = site.run("SELECT 't'::regclass::oid").parse().unwrap();
    // The read has its snapshot and waits for the rows, which change in the meantime.
    let change = "DO $$ BEGIN LOCK TABLE low IN ACCESS EXCLUSIVE MODE; \
        WHILE NOT EXISTS (SELECT 1 FROM pg_locks WHERE relation = 'low'::regclass AND NOT granted) \
        LOOP PERFORM pg_sleep(0.01); END LOOP; UPDATE t SET n = 1 WHERE id > 6; END $$";
    let (rows, position) = std::thread::scope(|scope| {
        let changed = scope.spawn(|| site.run(change));
        let locked = "SELECT count(*) FROM pg_locks WHERE relation = 'low'::regclass AND mode = 'AccessExclusiveLock'";
        while site.run(locked) == "0" {
            assert!(!changed.is_finished());
        }
        capture.take_again([(id, false)].into()).unwrap();
        let rows = read(&mut capture, 10);
        tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(rows))
    });
    let seen: Vec<_> = rows.iter().map(|row| (row.operation, key(row))).collect();
    let wanted = (7..=10).map(|id| (Operation::Update, id.to_string()));
    let read = (1..=6).map(|id| (Operation::Snapshot, id.to_string()));
    assert_eq!(seen, wanted.chain(read).collect::<Vec<_>>());
    // What is cut at a place is whole: the last row has one, and the table is done there.
    assert_eq!(rows[9].position.as_ref(), Some(&position));
    assert!(place(&position).again.is_empty());
    capture.close().await.unwrap();
}

/// PostgreSQL shows such a table as empty to whoever has an older snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_written_anew_while_it_is_read_again_comes_as_it_is_then() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 10) i",
    );
    let mut capture = site.follow().await;
    let id = id(&site);
    let rewrite = "DO $$ BEGIN ALTER TABLE t ALTER n TYPE text USING 'n' || n; \
        WHILE NOT EXISTS (SELECT 1 FROM pg_locks WHERE relation = 't'::regclass AND NOT granted) \
        LOOP PERFORM pg_sleep(0.01); END LOOP; END $$";
    std::thread::scope(|scope| {
        let rewritten = scope.spawn(|| site.run(rewrite));
        let locked = format!(
            "SELECT count(*) FROM pg_locks WHERE relation = {id} AND mode = 'AccessExclusiveLock'"
        );
        while site.run(&locked) == "0" {
            assert!(!rewritten.is_finished());
        }
        capture.take_again([(id, false)].into()).unwrap();
    });
    let (rows, _) = read(&mut capture, 10).await;
    let seen: Vec<_> = rows.iter().map(payload).collect();
    let wanted = (1..=10).map(|id| format!(r#"{{"id":{id},"n":"n{id}"}}"#));
    assert_eq!(seen, wanted.collect::<Vec<_>>());
    capture.close().await.unwrap();
}

/// Their operators are not where those of the server are.
#[tokio::test(flavor = "multi_thread")]
async fn tables_are_taken_again_in_the_order_that_an_extension_gives_to_their_keys() {
    let mut site = Site::new(shared(), &["t", "u"], "");
    let name = site.name.clone();
    site.run(&format!(
        "CREATE EXTENSION citext SCHEMA {name}; CREATE EXTENSION ltree SCHEMA {name}; \
         CREATE TABLE t (id citext PRIMARY KEY); CREATE TABLE u (n int, path ltree, PRIMARY KEY (n, path)); \
         INSERT INTO t SELECT CASE WHEN i % 2 = 0 THEN 'a' ELSE 'B' END || i FROM generate_series(1, 2500) i; \
         INSERT INTO u SELECT i / 900, ('a.' || i)::ltree FROM generate_series(1, 2500) i"
    ));
    let mut capture = site.follow().await;
    let command = hermod_sdk::SourceCommand::snapshot(Vec::new());
    capture.command(command).await.unwrap();
    let (rows, _) = read(&mut capture, 5002).await;
    let keys = |table: &str| {
        let rows = rows
            .iter()
            .filter(|row| &*row.table == table && row.table_event().is_none());
        let mut keys: Vec<_> = rows.map(key).collect();
        keys.sort_unstable();
        keys.dedup();
        keys.len()
    };
    assert_eq!((keys("t"), keys("u")), (2500, 2500));
    assert_eq!(capture.report().warning, None);
    capture.close().await.unwrap();
    site.run("DROP TABLE t, u; DROP EXTENSION citext CASCADE; DROP EXTENSION ltree CASCADE");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_fails_is_shown() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let name = site.name.clone();
    let mut capture = site.follow().await;
    // The publication may be read, the table may not.
    site.run(&format!(
        "CREATE ROLE {name} LOGIN REPLICATION; GRANT USAGE ON SCHEMA {name} TO {name}"
    ));
    capture.close().await.unwrap();
    let url = site.server.url().replace("postgres@", &format!("{name}@"));
    site.config.connection_string = Some(hermod_sdk::Secret::new(url));
    let mut capture = site.follow().await;
    capture.take_again([(id(&site), false)].into()).unwrap();
    let deadline = std::time::Instant::now() + PATIENCE;
    let warning = loop {
        if let Some(warning) = capture.report().warning {
            break warning;
        }
        assert!(std::time::Instant::now() < deadline);
        tokio::task::yield_now().await;
    };
    assert!(
        warning.contains("permission denied for table t"),
        "{warning}"
    );
    site.run(&format!("GRANT SELECT ON t TO {name}"));
    let (rows, _) = read(&mut capture, 1).await;
    assert_eq!(
        (rows[0].operation, &*key(&rows[0])),
        (Operation::Snapshot, "1")
    );
    capture.close().await.unwrap();
    site.run(&format!("DROP OWNED BY {name}; DROP ROLE {name}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn hundreds_of_tables_are_taken_again_one_after_the_other() {
    const TABLES: usize = 300;
    let mut site = Site::new(shared(), &["*"], "");
    for first in (1..=TABLES).step_by(100) {
        site.run(&format!(
            "DO $$ BEGIN FOR i IN {first}..{first} + 99 LOOP EXECUTE 'CREATE TABLE t' || i || ' (id int PRIMARY KEY)'; \
             EXECUTE 'INSERT INTO t' || i || ' VALUES (' || i || ')'; END LOOP; END $$"
        ));
    }
    let mut capture = site.follow().await;
    let command = hermod_sdk::SourceCommand::snapshot(Vec::new());
    capture.command(command).await.unwrap();
    let (rows, _) = read(&mut capture, 101).await;
    let position = rows
        .iter()
        .filter_map(|row| row.position.as_ref())
        .next_back();
    let position = position.unwrap().clone();
    assert!(position.to_bytes().len() < 1000, "{}", position.text());
    drop(capture);
    let mut capture = site.open(Some(position)).await.unwrap();
    let mut keys: std::collections::BTreeSet<_> = rows
        .iter()
        .filter(|row| row.table_event().is_none())
        .map(key)
        .collect();
    while keys.len() < TABLES {
        let (rows, _) = read(&mut capture, 1).await;
        keys.extend(
            rows.iter()
                .filter(|row| row.table_event().is_none())
                .map(key),
        );
    }
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_a_part_of_large_rows_ends_before_they_fill_the_memory() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, large text); \
         INSERT INTO t SELECT i, repeat('x', 1000000) FROM generate_series(1, 50) i",
    );
    let mut capture = site.follow().await;
    capture.take_again([(id(&site), false)].into()).unwrap();
    let (mut keys, mut ends) = (Vec::new(), Vec::new());
    while keys.len() < 50 {
        let read = timeout(PATIENCE, capture.read(LIMIT)).await;
        let Read::Batch(batch) = read.expect("more comes").unwrap() else {
            panic!("a capture has no end");
        };
        keys.extend(batch.messages.iter().map(key));
        let again = place(&batch.position).again;
        ends.extend(again.into_iter().flat_map(|again| again.after));
    }
    capture.close().await.unwrap();
    let wanted: Vec<_> = (1..=50).map(|id| id.to_string()).collect();
    assert_eq!(keys, wanted);
    // The first part would have had all rows; 34 of them are more than 32 MiB.
    assert_eq!(&**ends.first().unwrap(), "34");
}
