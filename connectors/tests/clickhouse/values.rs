//! Values arrive exactly, or are rejected with their column's name.

use hermod_sdk::internal::EmptyStringFields;
use serde_json::json;

use super::{
    HELD_REQUESTS, SourceTable, Target, assert_contains, event,
    events::{TRACEABLE, numbers},
};

/// A type, a value that fits, how the server prints it, and values that do not fit.
const CASES: &[(&str, &str, &str, &[&str])] = &[
    (
        "Int32",
        "-2147483648",
        "-2147483648",
        &["3000000000", "2147483648", "1.5", r#""""#],
    ),
    ("UInt8", "2.55e2", "255", &["256", "-1", "-1.0"]),
    (
        "UInt64",
        "18446744073709551615",
        "18446744073709551615",
        &["18446744073709551616"],
    ),
    ("Int256", r#""-129""#, "-129", &["1e77"]),
    (
        "Decimal(10, 2)",
        "-1.230",
        "-1.23",
        &["1.239", "100000000", r#""NaN""#],
    ),
    ("Decimal(76, 38)", "-0.5", "-0.5", &["1e38", "1e-39"]),
    ("Float32", "0.1", "0.1", &["16777217", "1e39"]),
    (
        "Float64",
        r#""-Infinity""#,
        "-inf",
        &["9007199254740993", "1e400"],
    ),
    ("Bool", "true", "true", &["2"]),
    ("String", r#""\u00e9""#, "é", &["null", r#""\ud800""#]),
    ("FixedString(2)", r#""ab""#, "ab", &[r#""a""#, r#""abc""#]),
    (
        "Date",
        r#""2149-06-06""#,
        "2149-06-06",
        &[r#""2024-02-30""#, r#""2149-06-07""#, r#""1969-12-31""#],
    ),
    (
        "Date32",
        r#""0001-01-01""#,
        "0001-01-01",
        &[
            r#""infinity""#,
            r#""10000-01-01""#,
            r#""2024-01-01T10:00:00""#,
        ],
    ),
    (
        "DateTime('UTC')",
        "1700000000000",
        "2023-11-14 22:13:20",
        &["1700000000.5", "-1", "20240229"],
    ),
    (
        "DateTime64(3, 'UTC')",
        r#""1960-01-01T02:00:00.25+02:00""#,
        "1960-01-01 00:00:00.250",
        &[r#""2024-01-01T00:00:00.0001Z""#],
    ),
    (
        "DateTime64(9, 'UTC')",
        "0",
        "1970-01-01 00:00:00.000000000",
        &[r#""2263-01-01""#],
    ),
    (
        "UUID",
        r#""00112233-4455-6677-8899-aabbccddeeff""#,
        "00112233-4455-6677-8899-aabbccddeeff",
        &["1"],
    ),
    (
        "Enum8('a, b' = -3, 'c' = 1)",
        r#""a, b""#,
        "a, b",
        &[r#""d""#],
    ),
    ("IPv4", r#""192.0.2.1""#, "192.0.2.1", &[r#""::1""#]),
    ("IPv6", r#""2001:db8::1""#, "2001:db8::1", &["1"]),
    (
        "Array(Nullable(Int8))",
        "[1, null]",
        "[1,NULL]",
        &["[128]", "null", "[[1]]"],
    ),
    (
        "Map(String, UInt8)",
        r#"{"a": 1}"#,
        "{'a':1}",
        &[r#"{"a":-1}"#],
    ),
];

#[tokio::test]
async fn i12_no_value_is_wrapped_rounded_or_clamped() {
    let mut columns = Vec::new();
    let mut events = Vec::new();
    let mut rejected_columns = Vec::new();
    for (index, (type_name, good, _, bad)) in CASES.iter().enumerate() {
        columns.push(format!("c{index} {type_name}"));
        for value in bad.iter().chain([good]) {
            events.push(event(&format!(r#"{{"n":{index},"c{index}":{value}}}"#)));
        }
        rejected_columns.extend(bad.iter().map(|_| format!("column `c{index}`")));
    }

    let target = Target::with_table(&format!(
        "(n UInt8, {}) ENGINE = MergeTree ORDER BY n",
        columns.join(", ")
    ));
    let reasons = target.open().await.try_write(&events).await.unwrap();

    for (index, (type_name, _, printed, _)) in CASES.iter().enumerate() {
        assert_eq!(
            target.query(&format!("SELECT c{index} FROM $.t WHERE n = {index}")),
            *printed,
            "{type_name}"
        );
    }
    assert_eq!(reasons.len(), rejected_columns.len());
    for (reason, column) in reasons.iter().zip(rejected_columns) {
        assert_contains(reason, &column);
    }
    assert_eq!(target.query("SELECT DISTINCT _part FROM $.t"), "all_1_1_0");
}

#[tokio::test]
async fn missing_fields_get_defaults_and_unknown_ones_can_be_refused() {
    let mut target = Target::with_table(
        "(n Int8, d Nullable(Int8) DEFAULT n + 1, m Int8 MATERIALIZED 7, p Point) ENGINE = MergeTree ORDER BY n",
    );
    target.config["on_new_column"] = "refuse".into();

    let events = [r#"{"N":1}"#, r#"{"n":2,"d":null}"#, r#"{"n":3,"extra":1}"#].map(event);
    let rejected = target.open().await.try_write(&events).await.unwrap();

    assert_contains(&rejected[0], "field `extra`");
    assert_eq!(
        target.query("SELECT n, d, m FROM $.t ORDER BY n"),
        r"1,2,7 2,\N,7"
    );
}

#[tokio::test]
async fn i12_the_users_string_columns_get_the_empty_strings_of_a_file() {
    let target = Target::with_table(
        "(n Int8, a String, b Nullable(String), c Nullable(Date)) ENGINE = MergeTree ORDER BY n",
    );
    let rows = [(1, false), (2, true)].map(|(n, are_cells)| {
        let mut row = event(&format!(r#"{{"n":{n},"a":null,"b":null,"c":null}}"#));
        let names = ["a", "b", "c"].map(String::from).to_vec();
        EmptyStringFields { names, are_cells }.mark(&mut row);
        row
    });

    target.open().await.write(&rows).await;
    assert_eq!(
        target.query("SELECT a = '', b IS NULL, c IS NULL FROM $.t ORDER BY n"),
        "1,0,1 1,1,1"
    );
}

#[tokio::test]
async fn i12_replacing_a_value_with_null_is_counted() {
    let target = Target::new(json!({"on_unsupported_value": "set_null"}));
    let row = SourceTable::new("*id:integer d:date").insert(r#"{"id":1,"d":"0000-00-00"}"#);

    let mut writer = target.open().await;
    writer.write(&[row]).await;
    assert_eq!(target.current("id, d"), r"1,\N");
    let notices = writer.sink.take_notices();
    let replaced = notices.iter().find(|notice| notice.values == Some(1));
    assert_contains(&replaced.unwrap().detail, "column `d`");
}

#[tokio::test]
async fn coerce_rounds_events_and_lets_a_default_replace_null() {
    let mut target = Target::with_table(
        "(at DateTime('UTC'), v Array(Float32), n Int8 DEFAULT 7) ENGINE = MergeTree ORDER BY at",
    );
    target.config["on_unsupported_value"] = "coerce".into();

    let row = event(r#"{"at":"2026-01-05T10:00:00.123Z","v":[0.3333333333333333],"n":null}"#);
    target.open().await.write(&[row]).await;
    assert_eq!(
        target.query("SELECT at, v, n FROM $.t"),
        "2026-01-05 10:00:00,[0.33333334],7"
    );
}

#[tokio::test]
async fn i12_plain_decimals_can_be_multiplied_and_widen_only_without_loss() {
    let table = SourceTable::new("*id:integer a:decimal b:decimal");
    let target = Target::new(json!({}));
    let mut writer = target.open().await;
    writer
        .write(&[table.insert(r#"{"id":1,"a":19.99,"b":3}"#)])
        .await;
    assert_eq!(target.current("a * b"), "59.97");

    let long = "0.33333333333333333333";
    writer
        .write(&[table.insert(&format!(r#"{{"id":2,"a":{long},"b":-1e38}}"#))])
        .await;
    assert_eq!(target.current("id, a"), format!("1,19.99 2,{long}"));

    let row = table.insert(&format!(r#"{{"id":3,"a":0,"b":{long}}}"#));
    assert_contains(&writer.try_write(&[row]).await.unwrap()[0], "column `b`");
    assert_eq!(
        target.current("id, b"),
        format!("1,3 2,-1{}", "0".repeat(38))
    );
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_an_array_is_exact_as_json_and_native_in_an_array_column() {
    let table = SourceTable::new("*id:integer a:integer[]");
    let rows = [
        r#"{"id":1,"a":[1,null]}"#,
        r#"{"id":2,"a":null}"#,
        r#"{"id":3,"a":[[1],[2]]}"#,
    ]
    .map(|row| table.insert(row));

    let target = Target::new(json!({}));
    let mut writer = target.open().await;
    writer.write(&rows[..1]).await;
    target.query(
        "ALTER TABLE $.t ADD COLUMN list Array(Nullable(Int64)) \
         ALIAS JSONExtract(ifNull(a, ''), 'Array(Nullable(Int64))')",
    );
    assert_eq!(target.current("list"), "[1,NULL]");
    writer.write(&rows[1..]).await;
    assert_eq!(target.current("id, a"), r"1,[1,null] 2,\N 3,[[1],[2]]");

    let target = Target::with_table(
        "(id Int64, a Array(Nullable(Int64)), ver UInt128, del UInt8) \
         ENGINE = ReplacingMergeTree(ver, del) ORDER BY id",
    );
    let rejected = target.open().await.try_write(&rows).await.unwrap();
    assert_eq!(target.current("id, a"), "1,[1,NULL]");
    assert_eq!(rejected.concat().matches("column `a`").count(), 2);
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_text_does_not_lose_its_prefix_in_a_numeric_column() {
    let table = SourceTable::new("v:text");
    let rows =
        ["007", "+49", "-01", "0", "70"].map(|text| table.insert(&json!({"v": text}).to_string()));

    for type_name in ["Int32", "Decimal(9, 2)", "Float64"] {
        let target = Target::with_table(&format!(
            "(v {type_name}) ENGINE = MergeTree ORDER BY tuple()"
        ));
        let rejected = target.open().await.try_write(&rows).await.unwrap();
        assert_eq!(rejected.concat().matches("leading zero").count(), 3);
        assert_eq!(target.query("SELECT v FROM $.t ORDER BY v"), "0 70");
    }
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_a_large_insert_has_the_same_values_as_small_ones() {
    let mut columns = vec!["n Int32, pad String".to_owned()];
    let mut fields = Vec::new();
    for (index, (type_name, good, ..)) in CASES.iter().enumerate() {
        if !good.starts_with(['[', '{']) {
            columns.push(format!(
                "a{index} {type_name}, b{index} Nullable({type_name})"
            ));
            fields.push(format!(r#""a{index}":{good},"b{index}":{good}"#));
        }
    }
    let events: Vec<_> = (0..1200)
        .map(|n| {
            let some = fields[n % fields.len()..].join(",");
            event(&format!(r#"{{"n":{n},"pad":"{}",{some}}}"#, "x".repeat(n)))
        })
        .collect();

    let mut tables = Vec::new();
    for (len, format) in [(1200, "FORMAT Native"), (600, "FORMAT RowBinary")] {
        let target = Target::with_table(&TRACEABLE.replace("n Int32", &columns.join(", ")));
        let mut writer = target.open().await;
        for batch in events.chunks(len) {
            writer.write(batch).await;
        }

        let mut inserts = target.server.statements();
        inserts.retain(|sql| sql.starts_with(&target.expand("INSERT INTO `$`.`t`")));
        assert_contains(&inserts[0], format);
        tables.push(target.query("SELECT * FROM $.t ORDER BY n"));
    }
    assert_eq!(tables[0], tables[1]);
}

#[tokio::test]
async fn i12_a_large_insert_is_refused_if_its_column_was_narrowed_on_the_way() {
    let _guard = HELD_REQUESTS.lock().await;
    let target = Target::with_table(&TRACEABLE.replace("BY n", "BY tuple()"));
    let mut writer = target.open().await;
    target
        .server
        .hold_request(&target.expand("`$`.`t` (`n`) FORMAT Native"));
    writer.try_write(&numbers(1..=1000)).await.unwrap_err();

    target.query("ALTER TABLE $.t MODIFY COLUMN n Int8");
    target.server.release_requests();
    assert_eq!(target.query("SELECT count() FROM $.t"), "0");
}
