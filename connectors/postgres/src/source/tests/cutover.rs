//! The watermark and the sequences for a cutover, and slots that survive a failover.

use hermod_sdk::scan::{SourceWatermark, VerifiableSource as _};

use super::*;

#[tokio::test]
async fn watermark_waits_for_ddl_and_new_tables() {
    // A barrier reaches every source of the database.
    let server = start();
    let fixture = CdcFixture::new(
        &server,
        &["*"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let tables = PostgresCdcSource::table_source(&fixture.config, &fixture.context());
    let mut source = fixture.open(None).await.unwrap();
    let (_, mut position) = read(&mut source, 1).await;

    for (change, table) in [
        (
            "SET synchronous_commit = off; INSERT INTO t VALUES (2)",
            "t",
        ),
        ("ALTER TABLE t ADD flag int DEFAULT 1", "t"),
        (
            "CREATE TABLE added (id int PRIMARY KEY); INSERT INTO added VALUES (1)",
            "added",
        ),
    ] {
        fixture.run(change);
        let Ok(SourceWatermark::Position(is_reached)) = tables.cutover_watermark().await else {
            panic!("expected a position");
        };

        let mut messages = Vec::new();
        while !is_reached(&position) {
            if let Ok(ReadOutcome::Batch(batch)) =
                timeout(TIMEOUT, source.read(LIMIT)).await.unwrap()
            {
                messages.extend(batch.messages);
                position = batch.position;
            } else {
                source.close().await.unwrap();
                source = fixture.open(Some(position.clone())).await.unwrap();
            }
        }
        assert!(messages.iter().any(|it| it.table == table), "{change}");
    }
    source.close().await.unwrap();
}

#[tokio::test]
async fn reads_owned_shared_and_unused_sequences() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE SEQUENCE down INCREMENT -2; CREATE SEQUENCE unused; SELECT setval('unused', 40, false);
         CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int DEFAULT nextval('down'));
         CREATE TABLE other (id serial); INSERT INTO t DEFAULT VALUES",
    );
    fixture.open_without_snapshot().await.close().await.unwrap();

    let tables = PostgresCdcSource::table_source(&fixture.config, &fixture.context());
    let sequences = tables.sequences().await.unwrap();
    let found: Vec<_> = sequences
        .iter()
        .map(|it| {
            (
                &*it.name,
                it.next,
                it.columns.first().map(|user| &*user.column),
            )
        })
        .collect();
    assert_eq!(
        found,
        [
            ("down", -3, Some("n")),
            ("t_id_seq", 2, Some("id")),
            ("unused", 40, None)
        ]
    );
}

#[tokio::test]
#[ignore = "long: starts a server of its own"]
async fn postgresql_18_enables_failover_on_an_existing_slot() {
    let server = PostgresTestServer::start_version(18, &[("wal_level", "logical")]);
    let mut fixture = CdcFixture::new(
        &server,
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let mut source = fixture.open(None).await.unwrap();
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();

    fixture.config.failover = true;
    let mut source = fixture.open(Some(position)).await.unwrap();
    fixture.run("INSERT INTO t VALUES (2)");
    read(&mut source, 1).await;
    assert_eq!(
        server.psql("SELECT failover FROM pg_replication_slots"),
        "t"
    );
    source.close().await.unwrap();
}
