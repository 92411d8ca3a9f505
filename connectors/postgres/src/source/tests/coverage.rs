//! Nothing is left out or let through without the user being told.

use super::*;

fn not_captured(source: &PostgresCdcSource, table: &str) -> Option<String> {
    let mut tables = source.report().tables.into_iter();
    tables
        .find(|it| it.name.ends_with(&format!(".{table}")))?
        .not_captured
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_lists_what_a_wildcard_does_not_capture() {
    let server = start();
    let mut fixture = CdcFixture::new(
        &server,
        &[],
        "CREATE TABLE elsewhere (id int PRIMARY KEY); CREATE TABLE public.t (id int PRIMARY KEY);
         CREATE UNLOGGED TABLE public.cache (id int PRIMARY KEY)",
    );
    fixture.config.tables = vec!["*".to_owned()];
    fixture.config.exclude_columns = vec!["*.token".to_owned()];
    let mut source = fixture.open(None).await.unwrap();

    assert!(
        not_captured(&source, "cache")
            .unwrap()
            .contains("SET LOGGED")
    );
    let warning = source.report().warning.unwrap();
    assert!(
        warning.contains(&format!("`{}`", fixture.name)),
        "{warning}"
    );
    assert!(warning.contains("`*.token`"), "{warning}");

    fixture.run(
        "CREATE FOREIGN DATA WRAPPER w; CREATE SERVER s FOREIGN DATA WRAPPER w;
         CREATE FOREIGN TABLE public.remote (id int) SERVER s",
    );
    hermod_testkit::wait_for("the foreign table is listed", || {
        not_captured(&source, "remote")
    });
    source.close().await.unwrap();
}

#[tokio::test]
async fn misspelled_exclusion_holds_back_only_its_table() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["*"],
        "CREATE TABLE users (id int PRIMARY KEY, password text); INSERT INTO users VALUES (1, 'secret');
         CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    fixture.config.exclude_columns = vec!["users.pasword".to_owned()];
    let mut source = fixture.open(None).await.unwrap();
    fixture.run("UPDATE users SET password = 'other'; INSERT INTO t VALUES (2)");
    let (messages, position) = read(&mut source, 2).await;
    assert!(messages.iter().all(|message| message.table == "t"));
    assert!(
        not_captured(&source, "users")
            .unwrap()
            .contains("did you mean `password`")
    );
    source.close().await.unwrap();

    fixture.config.exclude_columns = vec!["users.password".to_owned()];
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (messages, position) =
        read_until(&mut source, |it| it.operation == Operation::Snapshot).await;
    assert_eq!(payload(messages.last().unwrap()), r#"{"id":1}"#);
    source.close().await.unwrap();

    // A table that is captured stays so when its excluded column is dropped.
    fixture.run("ALTER TABLE users DROP password");
    let mut source = fixture.open(Some(position)).await.unwrap();
    assert_eq!(not_captured(&source, "users"), None);
    assert!(
        source
            .report()
            .warning
            .unwrap()
            .contains("`users.password`")
    );
    source.close().await.unwrap();
}

#[tokio::test]
#[ignore = "long: a rarer case"]
async fn new_table_reloads_no_other() {
    for (change, is_stopped) in [("RENAME a TO b", false), ("ADD b int DEFAULT 7", true)] {
        // Other tests' transactions would hide which columns are new.
        let server = start();
        let fixture = CdcFixture::new(
            &server,
            &["*"],
            "CREATE TABLE t (id int PRIMARY KEY, a int); INSERT INTO t VALUES (1, 1)",
        );
        let mut source = fixture.open(None).await.unwrap();
        let (mut messages, mut position) = read(&mut source, 1).await;

        fixture.run(&format!("CREATE TABLE added (id int PRIMARY KEY); INSERT INTO added VALUES (1); ALTER TABLE t {change}"));
        if !is_stopped {
            while let Ok(ReadOutcome::Batch(batch)) = timeout(TIMEOUT, source.read(LIMIT))
                .await
                .unwrap()
                .inspect_err(|error| assert!(error.is_reopen()))
            {
                messages.extend(batch.messages);
                position = batch.position;
            }
        }
        source.close().await.unwrap();

        let mut source = fixture.open(Some(position)).await.unwrap();
        fixture.run("INSERT INTO t VALUES (2, 2)");
        let has_row = |messages: &[Message], table: &str, id: &str| {
            messages
                .iter()
                .any(|it| it.table == table && it.key.as_deref() == Some(id.as_bytes()))
        };
        while !has_row(&messages, "added", "1") || !has_row(&messages, "t", "2") {
            messages.extend(read(&mut source, 1).await.0);
        }
        source.close().await.unwrap();

        messages.retain(|message| message.table == "t");
        assert!(
            !messages
                .iter()
                .any(|it| matches!(it.table_event(), Some(TableEvent::Truncate { .. }))),
            "{change}"
        );
        let mut replica = UpsertReplica::default();
        replica.apply_all(&messages);
        assert_matches_table(&replica, &fixture);
    }
}
