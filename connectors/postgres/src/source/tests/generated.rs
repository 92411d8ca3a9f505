//! I12: generated columns, whether or not the server publishes them.

use super::*;

/// Returns the kinds of generated columns that the shared server has.
fn kinds() -> &'static [&'static str] {
    match shared().major_version() {
        ..18 => &["STORED"],
        _ => &["STORED", "VIRTUAL"],
    }
}

async fn open_replica(fixture: &CdcFixture<'_>) -> (PostgresCdcSource, UpsertReplica) {
    let (mut source, mut replica) = (fixture.open(None).await.unwrap(), UpsertReplica::default());
    converge(&mut source, &mut replica, fixture).await;
    (source, replica)
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_each_change_has_the_generated_values_of_its_time() {
    for kind in kinds() {
        let table = format!(
            r#"CREATE TABLE t (id int PRIMARY KEY, third numeric(6,1) GENERATED ALWAYS AS ("N" / 3.0) {kind}, "N" int,
            s text COLLATE "und-x-icu", loud text GENERATED ALWAYS AS (upper(s)) {kind}, one int GENERATED ALWAYS AS (1) {kind})"#
        );
        let mut fixture = CdcFixture::new(shared(), &["t"], &table);
        let mut source = fixture.open_without_snapshot().await;
        fixture.run(
            r#"INSERT INTO t (id, "N", s) VALUES (1, 1, 'ß''\'); UPDATE t SET "N" = 2, s = NULL; UPDATE t SET id = 2; DELETE FROM t"#,
        );
        let (rows, _) = read(&mut source, 5).await;
        let expected = [
            r#"{"id":1,"third":0.3,"N":1,"s":"ß'\\","loud":"SS'\\","one":1}"#,
            r#"{"id":1,"third":0.7,"N":2,"s":null,"loud":null,"one":1}"#,
            "",
            r#"{"id":2,"third":0.7,"N":2,"s":null,"loud":null,"one":1}"#,
            "",
        ];
        assert_eq!(
            rows.iter().map(payload).collect::<Vec<_>>(),
            expected,
            "{kind}"
        );
        assert_eq!(rows[1].operation, Operation::Update);
        assert_eq!(rows[4].before.as_deref(), Some(&br#"{"id":2}"#[..]));
        assert_eq!(source.report().warning, None);
        source.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_generated_columns_follow_toast_values_and_schema_changes() {
    for kind in kinds() {
        let table = format!(
            "CREATE TABLE t (id int PRIMARY KEY, n int, large text, size int GENERATED ALWAYS AS (length(large)) {kind}, \
             total int GENERATED ALWAYS AS (n + length(large)) {kind}); \
             INSERT INTO t SELECT 1, 1, string_agg(md5(i::text), '') FROM generate_series(1, 300) i"
        );
        let fixture = CdcFixture::new(shared(), &["t"], &table);
        let (mut source, mut replica) = open_replica(&fixture).await;
        for change in [
            "UPDATE t SET n = 2",
            "UPDATE t SET id = 2",
            "INSERT INTO t SELECT i, i, 'x' FROM generate_series(3, 3000) i",
            "ALTER TABLE t RENAME n TO m; UPDATE t SET m = 7 WHERE id < 5",
            &format!("ALTER TABLE t ADD twice int GENERATED ALWAYS AS (m * 2) {kind}"),
            "UPDATE t SET m = 8 WHERE id < 5",
        ] {
            fixture.run(change);
            converge(&mut source, &mut replica, &fixture).await;
        }
        source.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn old_row_of_a_keyless_table_has_its_generated_values() {
    let table = "CREATE TABLE t (n int, twice int GENERATED ALWAYS AS (n * 2) STORED); \
        ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)";
    let mut fixture = CdcFixture::new(shared(), &["t"], table);
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("UPDATE t SET n = 2; DELETE FROM t");
    let (rows, _) = read(&mut source, 2).await;
    assert_eq!(
        rows[0].before.as_deref(),
        Some(&br#"{"n":1,"twice":2}"#[..])
    );
    assert_eq!(payload(&rows[0]), r#"{"n":2,"twice":4}"#);
    assert_eq!(
        rows[1].before.as_deref(),
        Some(&br#"{"n":2,"twice":4}"#[..])
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_unpublished_column_with_a_user_defined_function_marks_its_table() {
    let table = "CREATE FUNCTION f(int) RETURNS int IMMUTABLE RETURN $1; \
        CREATE TABLE t (id int PRIMARY KEY, g int GENERATED ALWAYS AS (f(id)) STORED)";
    let mut fixture = CdcFixture::new(shared(), &["t"], table);
    fixture.run(&format!("CREATE PUBLICATION {} FOR TABLE t", fixture.name));
    let mut source = fixture.open(None).await.unwrap();
    fixture.run("INSERT INTO t VALUES (1)");
    let (rows, position) = read(&mut source, 1).await;
    assert_eq!(payload(&rows[0]), r#"{"id":1}"#);
    assert!(divergence(&source, "t").unwrap().contains("`g`"));
    source.close().await.unwrap();
    fixture.config.exclude_columns = vec!["t.g".to_owned()];
    let mut source = fixture.open(Some(position)).await.unwrap();
    assert_eq!(divergence(&source, "t"), None);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_position_of_a_release_that_omitted_generated_columns_marks_their_tables() {
    let tables = "CREATE TABLE t (id int PRIMARY KEY, g int GENERATED ALWAYS AS (id * 2) STORED); \
        CREATE TABLE u (id int PRIMARY KEY); INSERT INTO t VALUES (1)";
    let fixture = CdcFixture::new(shared(), &["t", "u"], tables);
    let mut source = fixture.open(None).await.unwrap();
    let mut position = decode_position(&read(&mut source, 1).await.1);
    source.close().await.unwrap();
    position.schemas = hermod_sdk::Text::new();
    let mut source = fixture
        .open(Some(Position::encode(1, &position)))
        .await
        .unwrap();
    assert!(divergence(&source, "t").unwrap().contains("`g`"));
    assert_eq!(divergence(&source, "u"), None);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_failing_virtual_column_blocks_no_row_on_postgresql_18() {
    let server = PostgresTestServer::start_version(18, &[("wal_level", "logical")]);
    let table = "CREATE TABLE t (id int PRIMARY KEY, g int GENERATED ALWAYS AS (6 / id) VIRTUAL)";
    let mut fixture = CdcFixture::new(&server, &["t"], table);
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (2), (0), (3)");
    let (rows, _) = read(&mut source, 3).await;
    let expected = [
        r#"{"id":2,"g":3}"#,
        r#"{"id":0,"g":null}"#,
        r#"{"id":3,"g":2}"#,
    ];
    assert_eq!(rows.iter().map(payload).collect::<Vec<_>>(), expected);
    assert!(divergence(&source, "t").unwrap().contains("22012"));
    source.close().await.unwrap();
}
