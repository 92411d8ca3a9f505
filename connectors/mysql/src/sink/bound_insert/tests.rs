//! Compares parameters with literals on a real server, for every pair of a type and a value.

use hermod_connectors_kit::value::{SourceType, SourceValue};
use hermod_connectors_sql::{name::SqlTableName, sink::table::SqlTableColumn};
use hermod_sdk::{ColumnKind, Secret};
use hermod_testkit::MariaDbTestServer;

use super::*;
use crate::{
    client::MysqlSession,
    sink::{MysqlOptions, describe::describe, store::connect},
};

const TYPES: &[&str] = &[
    "tinyint",
    "int unsigned",
    "bigint",
    "bigint unsigned",
    "bit(8)",
    "bit(64)",
    "year",
    "decimal(5,2)",
    "decimal(65,0)",
    "decimal(65,30)",
    "float",
    "float(7,3)",
    "double",
    "char(3)",
    "char(36)",
    "varchar(40) CHARACTER SET latin1",
    "varchar(40) CHARACTER SET utf8mb3",
    "varchar(40) CHARACTER SET utf16",
    "text",
    "enum('a','2','1','')",
    "set('a','b','1')",
    "json",
    "uuid",
    "date",
    "time",
    "time(6)",
    "datetime",
    "datetime(6)",
    "timestamp NULL",
    "timestamp(3) NULL",
    "binary(3)",
    "varbinary(8)",
    "blob",
    "geometry",
];

/// Each is tried as a JSON number and as a string.
const NUMBERS: &[&str] = &[
    "0",
    "-0",
    "-0.0",
    "1",
    "2",
    "-1",
    "70",
    "128",
    "256",
    "2026",
    "1.0",
    "0.1",
    "1.005",
    "-999.995",
    "1e2",
    "1e-320",
    "1e400",
    "3.4028236e38",
    "16777217",
    "1767225600",
    "9223372036854775807",
    "-9223372036854775808",
    "9223372036854775808",
    "18446744073709551615",
    "18446744073709551616",
    "0.1234567890123456789012345678905",
    "12345678901234567890123456789012345.12345678901234567890123456789",
    "99999999999999999999999999999999999999999999999999999999999999999",
];

const STRINGS: &[&str] = &[
    "",
    " ",
    "a",
    "A",
    "a,b",
    "abc ",
    "007",
    "12abc",
    "it's \\ \"x\" \0 \n ?",
    "é",
    "😀",
    "123e4567-e89b-12d3-a456-426614174000",
    "2026-01-31",
    "2026-02-30",
    "2026-00-00",
    "0000-00-00",
    "0000-00-00 00:00:00",
    "0001-01-01 00:00:00",
    "26-1-2",
    "01.02.2026",
    "2026-01-31 00:00:00",
    "2026-01-31 12:34:56",
    "2026-01-31T12:34:56.123456+02:00",
    "2026-12-31 23:59:59.5",
    "2026-12-31 23:59:59.9999995",
    "9999-12-31 23:59:59.999999",
    "2026-01-31 12:34:56 junk",
    "1969-12-31 23:59:59",
    "2040-01-01 00:00:00",
    "12:34",
    "12:34:56",
    "12:34:56.9999995",
    "12:34:56+02",
    "-00:00:00.5",
    "-838:59:59",
    "839:00:00",
    "1 02:03:04",
];

const OTHER_JSON: &[&str] = &["null", "true", "false", "[1, 2.50]", r#"{"é": "😀\n"}"#];

const POINT: [u8; 25] = *b"\0\0\0\0\x01\x01\0\0\0\0\0\0\0\0\0\xf0\x3f\0\0\0\0\0\0\0\x40";
const BYTES: &[&[u8]] = &[b"", b"\0", b"\xff'\\", b"0123456789", &POINT];

/// Returns the column's only value, in a form that shows any difference, and removes it.
async fn take_stored(session: &mut MysqlSession, column: &SqlTableColumn) -> Vec<Option<Vec<u8>>> {
    let query = match column.spec.kind {
        // A `float` is printed with only six digits.
        ColumnKind::Float => "SELECT CAST(v AS DOUBLE) FROM t",
        _ => "SELECT v, HEX(v) FROM t",
    };
    let row = session.row(query).await.unwrap();
    session.run("DELETE FROM t").await.unwrap();
    let row = row.expect("a row was inserted");
    row.fields()
        .map(|field| field.map(<[u8]>::to_vec))
        .collect()
}

/// Returns a description of each cell that a parameter stores differently from a literal.
async fn find_differences(
    session: &mut MysqlSession,
    column_type: &str,
    cells: &[SourceValue<'_>],
) -> Vec<String> {
    let create = format!("CREATE TABLE t (v {column_type}) CHARACTER SET utf8mb4");
    session.run(&create).await.unwrap();
    let name = SqlTableName {
        schema: None,
        table: "t".to_owned(),
    };
    let table = describe(session, &name).await.unwrap().unwrap();
    let column = &table.columns[0];
    let shape = InsertShape::new(&table, &[0], 1);
    let statement = session.prepare(&shape.sql()).await.unwrap();
    session.run("BEGIN").await.unwrap();

    let mut differences = Vec::new();
    let mut compared_values = 0;
    for cell in cells {
        let Ok(value) = column
            .domain
            .admit(*cell, SourceType::default())
            .map(SqlRowCell::Value)
        else {
            continue;
        };
        let mut parameters = MysqlParameterList::default();
        bind(&value, &mut parameters);
        session.send_execute(&statement, &parameters).await.unwrap();
        // The sink tries rejected parameters again as literals.
        if let Err(error) = session.read_response().await {
            assert!(error.code().is_some(), "{error}");
            continue;
        }
        let bound = take_stored(session, column).await;
        compared_values += 1;

        let insert = format!(
            "INSERT INTO t VALUES ({})",
            crate::sink::value::literal(&value)
        );
        let expected = match session.run(&insert).await {
            Ok(()) => Ok(take_stored(session, column).await),
            Err(error) => Err(error.to_string()),
        };
        if expected.as_ref() != Ok(&bound) {
            differences.push(format!(
                "{column_type}, {cell:?}: {bound:?}, not {expected:?}"
            ));
        }
    }

    assert!(compared_values > 0, "nothing was bound for {column_type}");
    session.run("DROP TABLE t").await.unwrap();
    differences
}

#[tokio::test]
async fn parameters_are_stored_like_literals() {
    let server = MariaDbTestServer::start_mariadb(&[]);
    let database = server.database();
    let options = MysqlOptions::new(Secret::new(database.url()));
    let (mut session, _) = connect(&options.connect_options().unwrap()).await.unwrap();

    let quote = |text: &&str| serde_json::to_string(text).unwrap();
    let strings: Vec<_> = NUMBERS.iter().chain(STRINGS).map(quote).collect();
    let json = NUMBERS
        .iter()
        .chain(OTHER_JSON)
        .copied()
        .chain(strings.iter().map(String::as_str));
    let cells: Vec<_> = json
        .map(SourceValue::Json)
        .chain(BYTES.iter().copied().map(SourceValue::Bytes))
        .collect();

    let mut differences = Vec::new();
    for column_type in TYPES {
        differences.extend(find_differences(&mut session, column_type, &cells).await);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
