//! `snapshot: only`, on a server with stock settings and as a user who has only SELECT.

use std::sync::LazyLock;

use hermod_sdk::{TablePhase, scan::VerifiableSource as _};
use hermod_testkit::PgBouncerTestServer;

use super::*;

fn fixture(sql: &str) -> CdcFixture<'static> {
    static SERVER: LazyLock<PostgresTestServer> = LazyLock::new(|| {
        let server = PostgresTestServer::start_with(&[]);
        server.psql("CREATE ROLE reader");
        server
    });
    let mut fixture = CdcFixture::new(&SERVER, &["*"], sql);
    let name = &fixture.name;
    fixture.run(&format!(
        "GRANT USAGE ON SCHEMA {name} TO reader; GRANT SELECT ON ALL TABLES IN SCHEMA {name} TO reader"
    ));

    let url = SERVER.url();
    let separator = if url.contains('?') { '&' } else { '?' };
    fixture.config.connection_string = Some(hermod_sdk::Secret::new(format!(
        "{url}{separator}options=-crole%3Dreader"
    )));
    fixture.config.snapshot = PostgresSnapshot::Only;
    fixture
}

/// The rows that an appending sink holds for each table, and the position after them.
#[derive(Default)]
struct Copied {
    tables: BTreeMap<String, Vec<String>>,
    truncates: usize,
    position: Option<Position>,
}

impl Copied {
    /// Reads up to `count` messages. Returns whether the source has ended.
    async fn read(&mut self, source: &mut PostgresCdcSource, mut count: usize) -> bool {
        while count > 0 {
            let limit = ReadLimit {
                messages: count,
                ..LIMIT
            };
            let batch = match timeout(TIMEOUT, source.read(limit)).await.unwrap() {
                Ok(ReadOutcome::Batch(batch)) => batch,
                Ok(ReadOutcome::End) => return true,
                Err(error) if error.is_reopen() => return false,
                Err(error) => panic!("{}", error.report()),
            };
            count -= batch.messages.len();
            self.position = Some(batch.position);

            for message in batch.messages {
                let rows = self.tables.entry(message.table.to_string()).or_default();
                match message.table_event() {
                    None => rows.push(payload(&message)),
                    Some(TableEvent::Truncate { .. }) => {
                        rows.clear();
                        self.truncates += 1;
                    }
                    Some(_) => {}
                }
            }
        }
        false
    }

    /// Opens the source, reads up to `count` messages, and drops it.
    async fn resume(&mut self, fixture: &CdcFixture<'_>, count: usize) -> bool {
        let mut source = fixture.open(self.position.clone()).await.unwrap();
        self.read(&mut source, count).await
    }

    fn assert_equals(&self, fixture: &CdcFixture<'_>, tables: &[&str]) {
        assert!(self.tables.keys().eq(tables), "{:?}", self.tables.keys());
        for (table, rows) in &self.tables {
            let expected = fixture.run(&format!("SELECT to_json(r) FROM {table} r"));
            let mut expected: Vec<_> = expected.lines().collect();
            let mut rows = rows.clone();
            expected.sort_unstable();
            rows.sort_unstable();
            assert!(
                rows == expected,
                "{table}: {} rows, expected {}",
                rows.len(),
                expected.len()
            );
        }
    }
}

/// Returns a pool of one connection, and a source behind it whose table `a` exceeds the read-ahead.
fn pooled_fixture() -> (PgBouncerTestServer, CdcFixture<'static>) {
    let server = PostgresTestServer::shared();
    let pooler = PgBouncerTestServer::start(server, &["default_pool_size = 1"]);
    let mut fixture = CdcFixture::new(
        server,
        &["*"],
        "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a SELECT generate_series(1, 10000);
         CREATE TABLE b AS SELECT 1 AS x, 2 AS y",
    );
    fixture.config.connection_string = Some(hermod_sdk::Secret::new(pooler.url("postgres")));
    fixture.config.snapshot = PostgresSnapshot::Only;
    (pooler, fixture)
}

#[tokio::test]
async fn i12_notices_renamed_columns_behind_a_pooler() {
    let (_pooler, fixture) = pooled_fixture();
    let mut source = fixture.open(None).await.unwrap();
    fixture.run(
        "ALTER TABLE b RENAME x TO z; ALTER TABLE b RENAME y TO x; ALTER TABLE b RENAME z TO y",
    );

    let mut copied = Copied::default();
    assert!(!copied.read(&mut source, 20_000).await);
    assert!(copied.resume(&fixture, 20_000).await);
    copied.assert_equals(&fixture, &["a", "b"]);
}

#[tokio::test]
#[ignore = "long: waits until the pool counts as exhausted"]
async fn i14_stalled_copy_returns_the_last_connection_of_a_pool() {
    let (pooler, fixture) = pooled_fixture();
    let mut source = fixture.open(None).await.unwrap();

    let (sink, connection) =
        tokio_postgres::connect(&pooler.url("postgres"), tokio_postgres::NoTls)
            .await
            .unwrap();
    tokio::select! {
        result = sink.batch_execute("SELECT 1") => result.unwrap(),
        result = connection => panic!("{result:?}"),
    }

    let mut copied = Copied::default();
    assert!(!copied.read(&mut source, 20_000).await);
    assert!(copied.resume(&fixture, 20_000).await);
    copied.assert_equals(&fixture, &["a", "b"]);
}

#[tokio::test]
async fn i2_copies_each_row_once_wherever_it_is_interrupted() {
    let fixture = fixture(
        "CREATE TABLE empty (id int);
         CREATE TABLE keyed (n int, name text, twice int GENERATED ALWAYS AS (n * 2) STORED, PRIMARY KEY (name, n));
         INSERT INTO keyed SELECT n, E'it''s\\\\' || n % 7 FROM generate_series(1, 1500) n;
         CREATE UNLOGGED TABLE keyless AS SELECT n % 5 AS n FROM generate_series(1, 2500) n;
         CREATE TABLE parted (n int) PARTITION BY LIST (n);
         CREATE TABLE parted_0 PARTITION OF parted FOR VALUES IN (0);
         CREATE TABLE parted_1 PARTITION OF parted DEFAULT;
         INSERT INTO parted SELECT n % 3 FROM generate_series(1, 1000) n",
    );
    assert!(
        PostgresCdcSource::check(&fixture.config)
            .await
            .unwrap()
            .is_empty()
    );
    PostgresCdcSource::probe(&fixture.config).await.unwrap();

    let mut copied = Copied::default();
    while !copied.resume(&fixture, 700).await {}
    copied.assert_equals(&fixture, &["empty", "keyed", "keyless", "parted"]);
    assert_eq!(copied.truncates, 0);

    let mut source = fixture.open(copied.position).await.unwrap();
    assert_eq!(source.read(LIMIT).await.unwrap(), ReadOutcome::End);
    let phases: Vec<_> = source.report().tables.iter().map(|it| it.phase).collect();
    assert_eq!(phases, [TablePhase::Copied; 4]);
}

#[tokio::test]
async fn i12_starts_over_where_resuming_would_be_wrong() {
    for (key, change, tables) in [
        ("", "UPDATE t SET n = n WHERE n = 1", &["t"][..]),
        ("", "DELETE FROM t WHERE n > 10", &["t"]),
        (
            "PRIMARY KEY",
            "ALTER TABLE t ADD flag int DEFAULT 1",
            &["t"],
        ),
        (
            "",
            "CREATE TABLE a AS SELECT 1 AS n; GRANT SELECT ON a TO reader",
            &["a", "t"],
        ),
    ] {
        let fixture = fixture(&format!(
            "CREATE TABLE t (n int {key}); INSERT INTO t SELECT generate_series(1, 100)"
        ));
        let mut copied = Copied::default();
        copied.resume(&fixture, 50).await;

        fixture.run(change);
        while !copied.resume(&fixture, usize::MAX).await {}
        copied.assert_equals(&fixture, tables);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_stalled_copy_lets_ddl_pass_and_misses_no_rewritten_table() {
    for change in [
        "ALTER TABLE a ALTER n SET DEFAULT 0",
        "ALTER TABLE b ALTER n TYPE bigint",
    ] {
        let fixture = fixture(
            "CREATE TABLE a (n int PRIMARY KEY); INSERT INTO a SELECT generate_series(1, 10000);
             CREATE TABLE b AS SELECT 1 AS n",
        );
        let mut copied = Copied::default();
        let mut source = fixture.open(None).await.unwrap();
        copied.read(&mut source, 1).await;

        fixture.run(change);
        assert!(!copied.read(&mut source, usize::MAX).await);
        while !copied.resume(&fixture, usize::MAX).await {}
        copied.assert_equals(&fixture, &["a", "b"]);
    }
}

#[tokio::test]
async fn i12_refuses_before_copying_anything_if_rows_are_hidden() {
    for (change, remedy) in [
        ("REVOKE SELECT ON t FROM reader", "GRANT SELECT"),
        ("ALTER TABLE t ENABLE ROW LEVEL SECURITY", "BYPASSRLS"),
    ] {
        let fixture = fixture("CREATE TABLE t (n int)");
        fixture.run(change);
        let report = fixture.open(None).await.err().unwrap().report();
        assert!(report.contains(remedy), "{report}");
    }
}

#[tokio::test]
async fn i12_capture_after_a_copy_replaces_its_rows() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (1), (2)",
    );
    fixture.config.snapshot = PostgresSnapshot::Only;
    let mut copied = Copied::default();
    while !copied.resume(&fixture, usize::MAX).await {}

    fixture.run("DELETE FROM t WHERE n = 1");
    fixture.config.snapshot = PostgresSnapshot::Initial;
    copied.resume(&fixture, 2).await;
    copied.assert_equals(&fixture, &["t"]);
}

#[tokio::test]
async fn reads_selected_sequences_of_a_schema_without_tables() {
    let mut fixture =
        fixture("CREATE TABLE t (n int); CREATE SCHEMA ids; CREATE SEQUENCE ids.invoice START 7");
    fixture.config.tables.push("ids.*".to_owned());

    let tables = PostgresCdcSource::table_source(&fixture.config, &fixture.context());
    let sequences = tables.sequences().await.unwrap();
    assert_eq!((&*sequences[0].name, sequences[0].next), ("invoice", 7));
}

#[tokio::test]
async fn i12_unreadable_sequence_prevents_a_cutover_but_not_a_copy() {
    let fixture = fixture("CREATE TABLE t (id serial PRIMARY KEY)");
    let tables = PostgresCdcSource::table_source(&fixture.config, &fixture.context());
    assert_eq!(tables.sequences().await.unwrap().len(), 1);

    let error = tables.cutover_watermark().await.err().unwrap();
    fixture.run(error.remedy().unwrap());
    tables.cutover_watermark().await.unwrap();
}
