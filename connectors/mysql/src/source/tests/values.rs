//! Every column type must produce the same value from the binlog and from a snapshot, matching what
//! the table holds.

use hermod_sdk::{ColumnKind, Message};
use serde_json::json;

use super::{CdcReader, MySql, SourceServer, TestServer, create_database, factory, payload};

/// Column type, SQL literal, and expected JSON. The expected value `200 ä` is a placeholder for a
/// string of 200 `ä` characters.
const VALUES: [(&str, &str, &str); 68] = [
    ("tinyint", "-128", "-128"),
    ("tinyint unsigned", "255", "255"),
    ("smallint", "-32768", "-32768"),
    ("smallint unsigned", "65535", "65535"),
    ("mediumint", "-8388608", "-8388608"),
    ("mediumint unsigned", "16777215", "16777215"),
    ("int", "-2147483648", "-2147483648"),
    ("int(9) unsigned zerofill", "42", "42"),
    ("bigint", "-9223372036854775808", "-9223372036854775808"),
    (
        "bigint unsigned",
        "18446744073709551615",
        "18446744073709551615",
    ),
    ("float", "0.1", "0.1"),
    ("float", "16777217", "16777216"),
    ("float", "-1.5e30", "-1.5e+30"),
    ("double", "0.1", "0.1"),
    (
        "double",
        "1.7976931348623157e308",
        "1.7976931348623157e+308",
    ),
    ("double", "-123456789.123456789", "-123456789.12345679"),
    ("decimal(10,2)", "12.5", "12.50"),
    ("decimal(10,2)", "-0.01", "-0.01"),
    ("decimal(10,0)", "0", "0"),
    (
        "decimal(65,30)",
        "-12345678901234567890123456789012345.123456789012345678901234567890",
        "-12345678901234567890123456789012345.123456789012345678901234567890",
    ),
    ("decimal(9,9)", "0.000000001", "0.000000001"),
    ("decimal(8,3) unsigned zerofill", "1.5", "1.500"),
    ("year", "2026", "2026"),
    ("year", "0", "0"),
    ("date", "'2026-12-20'", r#""2026-12-20""#),
    ("date", "'0000-00-00'", r#""0000-00-00""#),
    ("date", "'2026-00-00'", r#""2026-00-00""#),
    ("date", "'0001-01-01'", r#""0001-01-01""#),
    ("date", "'9999-12-31'", r#""9999-12-31""#),
    ("time", "'-838:59:59'", r#""-838:59:59""#),
    ("time", "'838:59:59'", r#""838:59:59""#),
    ("time(1)", "'-00:00:00.5'", r#""-00:00:00.5""#),
    ("time(3)", "'-10:11:12.345'", r#""-10:11:12.345""#),
    ("time(6)", "'10:11:12.000001'", r#""10:11:12.000001""#),
    (
        "datetime",
        "'2026-12-20 10:11:12'",
        r#""2026-12-20T10:11:12""#,
    ),
    (
        "datetime(2)",
        "'2026-12-20 10:11:12.25'",
        r#""2026-12-20T10:11:12.25""#,
    ),
    (
        "datetime(4)",
        "'2026-12-20 10:11:12.5'",
        r#""2026-12-20T10:11:12.5""#,
    ),
    (
        "datetime(6)",
        "'9999-12-31 23:59:59.999999'",
        r#""9999-12-31T23:59:59.999999""#,
    ),
    (
        "datetime",
        "'0000-00-00 00:00:00'",
        r#""0000-00-00 00:00:00""#,
    ),
    (
        "datetime(3)",
        "'2026-00-00 00:00:00'",
        r#""2026-00-00 00:00:00""#,
    ),
    (
        "timestamp NULL",
        "'2026-12-20 18:11:12'",
        r#""2026-12-20T10:11:12Z""#,
    ),
    (
        "timestamp(6) NULL",
        "'2026-12-20 18:11:12.1'",
        r#""2026-12-20T10:11:12.1Z""#,
    ),
    (
        "timestamp NULL",
        "'0000-00-00 00:00:00'",
        r#""0000-00-00 00:00:00""#,
    ),
    ("bit(1)", "1", "1"),
    ("bit(12)", "b'100000000001'", "2049"),
    ("bit(64)", "18446744073709551615", "18446744073709551615"),
    (
        "enum('a','it''s \"b\"')",
        "'it''s \"b\"'",
        r#""it's \"b\"""#,
    ),
    ("enum('ä','ö') CHARACTER SET latin1", "'ö'", r#""ö""#),
    ("enum('a','b')", "0", r#""""#),
    ("set('x','y','z')", "'x,z'", r#""x,z""#),
    ("set('x','y')", "''", r#""""#),
    ("char(5)", "'ab  '", r#""ab""#),
    ("char(255)", "repeat('ä', 200)", "200 ä"),
    ("varchar(20)", "'a\\n\\t\\\\\"\\0'", r#""a\n\t\\\"\u0000""#),
    ("varchar(300)", "'😀'", r#""😀""#),
    ("varchar(20) CHARACTER SET latin1", "'€ä'", r#""€ä""#),
    ("varchar(20) CHARACTER SET cp850", "'äß'", r#""äß""#),
    ("varchar(20) CHARACTER SET koi8r", "'привет'", r#""привет""#),
    ("varchar(20) CHARACTER SET gbk", "'中文'", r#""中文""#),
    ("varchar(20) CHARACTER SET sjis", "'日本'", r#""日本""#),
    ("varchar(20) CHARACTER SET utf16", "'a中😀'", r#""a中😀""#),
    ("varchar(20) CHARACTER SET utf32", "'a中😀'", r#""a中😀""#),
    ("tinytext", "'tiny'", r#""tiny""#),
    ("longtext", "repeat('ä', 200)", "200 ä"),
    ("binary(4)", "x'ff00'", r#""/wAAAA==""#),
    ("varbinary(4)", "x'ff00'", r#""/wA=""#),
    ("blob", "x'00ff'", r#""AP8=""#),
    (
        "point",
        "point(1,2)",
        r#""AAAAAAEBAAAAAAAAAAAA8D8AAAAAAAAAQA==""#,
    ),
];

const MARIADB_VALUES: &[(&str, &str, &str)] = &[
    ("json", "'{\"a\": [1, 2]}'", r#""{\"a\": [1, 2]}""#),
    ("varchar(300) COMPRESSED", "repeat('ä', 200)", "200 ä"),
    ("text COMPRESSED", "'short'", r#""short""#),
    ("blob COMPRESSED", "''", r#""""#),
    (
        "uuid",
        "'123e4567-e89b-12d3-a456-426655440000'",
        r#""123e4567-e89b-12d3-a456-426655440000""#,
    ),
    (
        "inet6",
        "'2001:db8::ff00:42:8329'",
        r#""2001:db8::ff00:42:8329""#,
    ),
    ("inet4", "'192.0.2.0'", r#""192.0.2.0""#),
];

const MYSQL_VALUES: &[(&str, &str, &str)] = &[
    (
        "json",
        r#"'{"a": [1, 2.5, null], "ä": {}}'"#,
        r#"{"a":[1,2.5,null],"ä":{}}"#,
    ),
    ("json", "'18446744073709551615'", "18446744073709551615"),
    ("json", r#"'"text"'"#, r#""text""#),
    ("varchar(20) CHARACTER SET gb18030", "'中😀'", r#""中😀""#),
];

/// Reads the same rows once from the binlog and once from a snapshot.
async fn read_binlog_and_snapshot(
    server: &dyn TestServer,
    db: &str,
    count: usize,
) -> [Vec<Message>; 2] {
    let mut reads = Vec::new();
    for snapshot in ["log", "initial"] {
        let factory = factory(server, db, &json!({"snapshot": snapshot}));
        let mut reader = CdcReader::open(&factory, None).await;
        reads.push(reader.read(count).await);
        reader.close().await;
    }
    reads.try_into().unwrap()
}

#[tokio::test]
async fn every_type_is_identical_in_binlog_and_snapshot() {
    let server = SourceServer::lenient();
    let db = create_database(server);
    let specific = if server.is_mariadb() {
        MARIADB_VALUES
    } else {
        MYSQL_VALUES
    };
    let cases = [&VALUES[..], specific].concat();
    let columns = cases.iter().enumerate();
    let columns: Vec<_> = columns
        .map(|(index, (kind, ..))| format!("c{index} {kind}"))
        .collect();
    let values: Vec<_> = cases.iter().map(|(_, value, _)| *value).collect();
    server.sql(&format!(
        "CREATE TABLE {db}.t (id int PRIMARY KEY, {}) ROW_FORMAT=DYNAMIC; \
         INSERT INTO {db}.t VALUES (1, {}); INSERT INTO {db}.t (id) VALUES (2)",
        columns.join(", "),
        values.join(", ")
    ));
    let [binlog, snapshot] = read_binlog_and_snapshot(server, &db, 2).await;
    let repeated = format!("\"{}\"", "ä".repeat(200));
    for (messages, origin) in [(&binlog, "log"), (&snapshot, "copy")] {
        let row: serde_json::Map<String, serde_json::Value> =
            serde_json::from_str(&payload(&messages[0])).unwrap();
        assert_eq!(row.len(), cases.len() + 1);
        for (index, (kind, value, expected)) in cases.iter().enumerate() {
            let expected = if *expected == "200 ä" {
                &repeated
            } else {
                *expected
            };
            let expected: serde_json::Value = serde_json::from_str(expected).unwrap();
            assert_eq!(
                row[&format!("c{index}")],
                expected,
                "{kind} {value} from the {origin}"
            );
        }
    }
    for (binlog, snapshot) in binlog.iter().zip(&snapshot) {
        assert_eq!(payload(binlog), payload(snapshot));
        assert_eq!(binlog.key, snapshot.key);
        let (binlog, snapshot) = (
            binlog.row().unwrap().shape(),
            snapshot.row().unwrap().shape(),
        );
        for (binlog, snapshot) in binlog.columns().iter().zip(snapshot.columns()) {
            assert_eq!(binlog, snapshot);
        }
        assert_eq!(binlog.id(), snapshot.id());
    }
}

#[tokio::test]
async fn keys_are_strings_or_arrays_and_column_names_are_escaped() {
    let server = SourceServer::lenient();
    let db = create_database(server);
    server.sql(&format!(
        "CREATE TABLE {db}.a (`a\"b` varchar(9) PRIMARY KEY, `ä` int as (1) virtual); \
         INSERT INTO {db}.a (`a\"b`) VALUES ('x\"y'); \
         CREATE TABLE {db}.b (v int, b varchar(9), a int, PRIMARY KEY (a, b)); \
         INSERT INTO {db}.b VALUES (1, 'x\"y', 7); \
         CREATE TABLE {db}.c (v int); INSERT INTO {db}.c VALUES (1)"
    ));
    let [binlog, mut snapshot] = read_binlog_and_snapshot(server, &db, 3).await;
    // A snapshot starts with the keyless tables.
    snapshot.rotate_left(1);
    for messages in [binlog, snapshot] {
        let keys: Vec<_> = messages
            .iter()
            .map(|message| message.key.as_deref())
            .collect();
        assert_eq!(keys, [Some(&b"x\"y"[..]), Some(br#"["x\"y",7]"#), None]);
        assert_eq!(payload(&messages[0]), r#"{"a\"b":"x\"y","ä":1}"#);
        let tables: Vec<_> = messages.iter().map(|message| &*message.table).collect();
        assert_eq!(tables, ["a", "b", "c"]);
        assert!(messages.iter().all(|message| message.database == db));
    }
}

#[tokio::test]
async fn i12_east_asian_text_is_identical_in_binlog_and_snapshot() {
    let server = SourceServer::lenient();
    let db = create_database(server);
    let charsets = [
        "sjis", "cp932", "ujis", "eucjpms", "gb2312", "gbk", "big5", "euckr",
    ];
    let columns = charsets.map(|name| format!("{name} text CHARACTER SET {name}"));
    let text = "a〜～−‖¢£¬・―·•∼ｱ丂中한";
    let values = charsets.map(|name| format!("CONVERT(_utf8mb4 '{text}' USING {name})"));
    server.sql(&format!(
        "CREATE TABLE {db}.t (id int PRIMARY KEY, {}); INSERT IGNORE INTO {db}.t VALUES (1, {})",
        columns.join(", "),
        values.join(", ")
    ));
    let [binlog, snapshot] = read_binlog_and_snapshot(server, &db, 1).await;
    assert_eq!(payload(&binlog[0]), payload(&snapshot[0]));
    assert!(payload(&binlog[0]).contains(r#""ujis":"a〜"#));
}

#[tokio::test]
async fn zero_dates_are_values_not_null() {
    let server = SourceServer::lenient();
    let db = create_database(server);
    server.sql(&format!(
        "CREATE TABLE {db}.t (id int PRIMARY KEY, d date NOT NULL); INSERT INTO {db}.t (id) VALUES (1)"
    ));
    for messages in read_binlog_and_snapshot(server, &db, 1).await {
        assert_eq!(payload(&messages[0]), r#"{"id":1,"d":"0000-00-00"}"#);
        let (_, column) = messages[0].row().unwrap().column("d").unwrap();
        assert!(!column.nullable && column.kind == ColumnKind::Date);
    }
}

#[tokio::test]
async fn unsigned_integers_keep_high_bit_in_rows_and_keys() {
    let server = SourceServer::lenient();
    let db = create_database(server);
    server.sql(&format!(
        "CREATE TABLE {db}.t (id bigint unsigned PRIMARY KEY); INSERT INTO {db}.t VALUES (18446744073709551615)"
    ));
    for messages in read_binlog_and_snapshot(server, &db, 1).await {
        assert_eq!(
            messages[0].key.as_deref(),
            Some(&b"18446744073709551615"[..])
        );
        assert_eq!(payload(&messages[0]), r#"{"id":18446744073709551615}"#);
    }
}

#[tokio::test]
async fn timestamps_are_utc_regardless_of_server_time_zone() {
    let server = SourceServer::lenient();
    let db = create_database(server);
    assert_eq!(server.sql("SELECT @@GLOBAL.time_zone"), "+08:00");
    server.sql(&format!(
        "CREATE TABLE {db}.t (id int PRIMARY KEY, at timestamp NULL, wall datetime); \
         INSERT INTO {db}.t VALUES (1, '2026-12-20 18:00:00', '2026-12-20 18:00:00')"
    ));
    for messages in read_binlog_and_snapshot(server, &db, 1).await {
        let row = r#"{"id":1,"at":"2026-12-20T10:00:00Z","wall":"2026-12-20T18:00:00"}"#;
        assert_eq!(payload(&messages[0]), row);
    }
}

#[tokio::test]
#[ignore = "long: a server for one column type"]
async fn columns_after_vector_keep_their_character_sets_on_mysql_9() {
    let server = MySql::start_version_9();
    server.run(
        "CREATE TABLE t (id int PRIMARY KEY, v vector(1), a varchar(9), b varbinary(2), c varchar(9) CHARSET latin1); \
         INSERT INTO t VALUES (1, string_to_vector('[1]'), 'ä', x'00ff', 'ö')",
    );
    for messages in read_binlog_and_snapshot(&server, "test", 1).await {
        let row = r#"{"id":1,"v":"AACAPw==","a":"ä","b":"AP8=","c":"ö"}"#;
        assert_eq!(payload(&messages[0]), row);
    }
}

#[tokio::test]
#[ignore = "long: a rarer case"]
async fn i12_changes_and_snapshot_rows_tell_whether_their_key_has_case() {
    let server = SourceServer::lenient();
    for (key, is_sensitive) in [
        ("varchar(9) COLLATE utf8mb4_bin", true),
        ("char(9) COLLATE latin1_general_cs", true),
        ("varchar(9) COLLATE utf8mb4_general_ci", false),
        ("varbinary(9)", true),
    ] {
        let db = create_database(server);
        server.sql(&format!(
            "CREATE TABLE {db}.t (note text COLLATE utf8mb4_bin, k {key} PRIMARY KEY); \
             INSERT INTO {db}.t VALUES ('', '1')"
        ));

        for messages in read_binlog_and_snapshot(server, &db, 1).await {
            let column = messages[0].row().unwrap().shape().column("k").unwrap();
            assert_eq!(messages[0].key_ignores_case(column), !is_sensitive, "{key}");
        }
    }
}
