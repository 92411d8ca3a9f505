//! The rows of a block equal those that the stream has for the same values.

use hermod_connectors_kit::block::expand;
use hermod_sdk::BlockEncoding;

use super::*;

const ROWS: usize = 5000;

/// Each type of a binary block, its edge values, and an expression that varies with the row `n`.
#[rustfmt::skip]
const TYPES: &[(&str, &[&str], &str)] = &[
    ("boolean", &[], "n % 2 = 0"),
    ("smallint", &["-32768", "32767", "0"], "n"),
    ("integer", &["-2147483648", "2147483647"], "hashint4(n)"),
    ("bigint", &["-9223372036854775808", "9223372036854775807"], "hashint4extended(n, 1)"),
    ("numeric", &["NaN", "Infinity", "-Infinity", "0", "0.00000", "10000", "-0.0001", "1e-16383", "9e131071"], "hashint4(n) || 'e' || n % 60 - 40"),
    ("numeric(12,2)", &["0", "-9999999999.99", "NaN"], "n / 7.0"),
    ("text", &["", "\\N", "\\.", "\t\n\r\u{8}\u{b}\u{c}\"\\", "ünï 😀"], "chr(n)"),
    ("varchar(9)", &["", " a "], "n"),
    ("char(5)", &["", "é"], "n"),
    ("bytea", &["", "\\x00ff5c"], "int4send(n)"),
    ("date", &["infinity", "-infinity", "4714-11-24 BC", "0001-12-31 BC", "0001-01-01", "5874897-12-31"], "date '2000-01-01' + hashint4(n) / 1000"),
    ("time", &["00:00", "24:00", "23:59:59.999999", "00:00:10.10"], "time '00:00' + n * interval '17.00301 s'"),
    ("timestamp", &["infinity", "-infinity", "4714-11-24 BC", "294276-12-31 23:59:59.999999", "1999-12-31 23:59:59.5"], "timestamp '2000-01-01' + hashint4(n) * interval '61.00007 s'"),
    ("timestamptz(3)", &["infinity", "-infinity", "0001-01-01 00:00+01", "10000-01-01 00:00+00"], "to_timestamp(hashint4(n) * 61.007)"),
    ("uuid", &["A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"], "md5(n::text)"),
    ("json", &[" null ", "{\"a\": 1,\n \"a\":2}"], "to_json(n)"),
    ("jsonb", &["null", "1.10", "\"\\t\""], "jsonb_build_array(n)"),
];

/// Returns a query for rows that start with the edge values and a NULL in each column.
fn rows_query(extra_columns: &str) -> String {
    let mut query = format!("SELECT n AS id, int4send(n) AS \"bi\"\"nary\"{extra_columns}");
    for (index, (name, edges, varying)) in TYPES.iter().enumerate() {
        let literals: Vec<_> = edges.iter().map(|edge| format!("'{edge}'")).collect();
        query.push_str(&format!(
            ", (CASE WHEN n <= {} THEN (ARRAY[{}]::text[])[n] ELSE ({varying})::text END)::{name} AS c{index}",
            edges.len() + 1,
            literals.join(", ")
        ));
    }
    format!("{query} FROM generate_series(1, {ROWS}) n")
}

async fn assert_blocks_equal_stream(extra_columns: &str, identity: &str, encoding: BlockEncoding) {
    let query = rows_query(extra_columns);
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        &format!("CREATE TABLE t AS {query}; ALTER TABLE t {identity}"),
    );
    let mut source = fixture.open(None).await.unwrap();
    source.allow_blocks(true);

    let (first, _) = read(&mut source, 1).await;
    assert_eq!(first[0].block().unwrap().encoding, encoding);
    let mut copied = expand(&first[0]).unwrap();
    source.allow_blocks(false);
    copied.extend(read(&mut source, ROWS - copied.len()).await.0);

    let locations = fixture.run("SELECT translate(ctid::text, '(,)', '.:') FROM t ORDER BY ctid");
    fixture.run("CREATE TEMP TABLE old AS TABLE t; TRUNCATE t; INSERT INTO t TABLE old");
    let (streamed, _) = read(&mut source, 1 + ROWS).await;
    source.close().await.unwrap();

    for ((row, change), location) in copied.iter().zip(&streamed[1..]).zip(locations.lines()) {
        assert_eq!(payload(row), payload(change));
        assert_eq!(row.key, change.key);
        assert_eq!(row.metadata, change.metadata);
        assert!(row.has_same_table(change));
        assert!(row.id.ends_with(location), "{} at {location}", row.id);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_binary_block_has_exactly_the_rows_of_the_stream() {
    for identity in [
        r#"ADD PRIMARY KEY ("bi""nary")"#,
        r#"ADD PRIMARY KEY ("bi""nary", id)"#,
    ] {
        assert_blocks_equal_stream("", identity, BlockEncoding::PostgresBinary).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_text_block_has_exactly_the_rows_of_the_stream() {
    let columns = ", 1e23::float8 / n AS ratio, ARRAY[box '(1,1),(0,0)', NULL] AS boxes, ARRAY[chr(n)] AS texts";
    assert_blocks_equal_stream(
        columns,
        "REPLICA IDENTITY FULL",
        BlockEncoding::PostgresText,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_snapshot_resumes_after_a_block_and_within_one() {
    let setup =
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 9000)";
    let fixture = CdcFixture::new(shared(), &["t"], setup);
    let mut position = None;
    let mut rows = Vec::new();
    for (allows_blocks, messages) in [(true, 1), (false, 4), (false, 4900)] {
        let mut source = fixture.open(position).await.unwrap();
        source.allow_blocks(allows_blocks);
        let (received, end) = read(&mut source, messages).await;
        source.close().await.unwrap();
        rows.extend(received.iter().flat_map(|message| expand(message).unwrap()));
        position = Some(end);
    }
    assert!(rows.iter().map(key).eq((1..=9000).map(|id| id.to_string())));
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_snapshot_resumes_within_one_of_several_ranges() {
    // With four rows per page, the interruption is in the second range of four.
    let setup = "CREATE TABLE t (id int PRIMARY KEY, note text) WITH (fillfactor = 10); \
                 INSERT INTO t SELECT n, repeat('x', 150) FROM generate_series(1, 16000) n";
    let fixture = CdcFixture::new(shared(), &["t"], setup);
    assert_eq!(fixture.run("SELECT pg_relation_size('t') / 8192"), "4000");

    let mut position = None;
    let mut rows = Vec::new();
    for count in [5001, 10_999] {
        let mut source = fixture.open(position).await.unwrap();
        let (received, end) = read(&mut source, count).await;
        source.close().await.unwrap();
        rows.extend(received);
        position = Some(end);
    }

    let ids = (1..=16_000).map(|id| id.to_string());
    assert!(rows.iter().map(key).eq(ids));
}

// On one thread, so that the copy cannot start before blocks are allowed.
#[tokio::test]
async fn i2_one_off_copy_resumes_after_the_last_key_of_a_block() {
    let setup = "CREATE TABLE t (id int, at timestamptz, PRIMARY KEY (at, id)); \
        INSERT INTO t SELECT n, to_timestamp(n / 3 * 0.5) FROM generate_series(1, 8200) n";
    let mut fixture = CdcFixture::new(shared(), &["t"], setup);
    fixture.config.snapshot = PostgresSnapshot::Only;
    let mut source = fixture.open(None).await.unwrap();
    let (expected, _) = read(&mut source, 8200).await;

    let mut position = None;
    let mut rows = Vec::new();
    for messages in [1, 1 + 8] {
        let mut source = fixture.open(position).await.unwrap();
        source.allow_blocks(true);
        let (received, end) = read(&mut source, messages).await;
        rows.extend(received.iter().flat_map(|message| expand(message).unwrap()));
        position = Some(end);
    }

    assert!(rows.iter().map(payload).eq(expected.iter().map(payload)));
    for (number, row) in rows.iter().enumerate() {
        assert!(row.id.ends_with(&format!(":{number}")), "{}", row.id);
    }
}
