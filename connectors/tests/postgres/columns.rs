//! Server-generated columns and missing message fields.

use hermod_connectors::{PostgresMissing, PostgresOptions};
use hermod_sdk::{
    Column, ColumnKind, ErrorKind, Message, Operation, RowMetadata, RowSchema, apply_new_defaults,
};
use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::{batch, context, create_schema, message, open, open_as, outcome_codes, shared, write};

/// Builds a configuration with the defaults of a newly created sink.
fn config(server: &PostgresTestServer, table: &str, mut overrides: Value) -> Value {
    if overrides.get("missing").is_none() {
        overrides["missing"] = "default".into();
    }
    super::config(server, table, overrides)
}

/// Maps each field to a column of the same name. The first is the key.
fn columns(names: &[&str]) -> Value {
    let column = |name: &&str| json!({"source_field": name, "target_column": name, "is_primary_key": *name == names[0]});
    names.iter().map(column).collect()
}

#[tokio::test]
async fn identity_keys_generated_always_use_message_values() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, item text NOT NULL); \
         CREATE TABLE {schema}.u (item text PRIMARY KEY, id bigint GENERATED ALWAYS AS IDENTITY)"
    ));
    for mode in ["auto", "upsert"] {
        let overrides = json!({"columns": columns(&["id", "item"]), "operation_mode": mode});
        let mut sink = open(&config(shared(), &table, overrides)).await;
        let start = if mode == "auto" { 1 } else { 11 };
        // Covers `COPY`, a merge, and a merge with a missing field.
        for (index, payload) in [
            r#"{"id": 41, "item": "book"}"#,
            r#"{"id": 41, "item": "big book"}"#,
            r#"{"id": 41}"#,
            r#"{"item": "numbered"}"#,
        ]
        .into_iter()
        .enumerate()
        {
            let batch = batch(start + index as u64, [message("x", payload)]);
            assert_eq!(
                outcome_codes(&write(&mut sink, &batch).await),
                "w",
                "{payload}"
            );
        }
    }
    let actual = shared().psql(&format!("SELECT id, item FROM {table} ORDER BY id"));
    assert_eq!(actual, "1|numbered\n2|numbered\n41|big book");

    // An identity column outside the key is written only on insert.
    let overrides = json!({"columns": columns(&["item", "id"])});
    let mut cx = context(1);
    cx.sink = "u".into();
    let mut sink = open_as(&config(shared(), &format!("{schema}.u"), overrides), cx)
        .await
        .unwrap();
    for (start, id) in [(1, 7), (2, 8)] {
        let payload = format!(r#"{{"item": "book", "id": {id}}}"#);
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(start, [message("x", &payload)])).await),
            "w"
        );
    }
    assert_eq!(
        shared().psql(&format!("SELECT * FROM {schema}.u")),
        "book|7"
    );
}

#[tokio::test]
async fn rejects_generated_column_by_name() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED)"
    ));
    let overrides = json!({"columns": columns(&["id", "twice"])});
    let error = open_as(&config(shared(), &table, overrides), context(1))
        .await
        .err()
        .unwrap();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(error.report().contains("`twice`"), "{}", error.report());
    let mut sink = open(&config(
        shared(),
        &table,
        json!({"columns": columns(&["id"])}),
    ))
    .await;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, [message("x", r#"{"id": 4}"#)])).await),
        "w"
    );
    assert_eq!(shared().psql(&format!("SELECT * FROM {table}")), "4|8");
}

#[tokio::test]
async fn missing_field_uses_default_or_keeps_value_and_explicit_null_is_null() {
    let schema = create_schema();
    for (missing, expected) in [
        (
            json!({"missing": "default"}),
            "1|5|note|new\n2|5||new\n3|||new\n4|7|other|new",
        ),
        (json!({"missing": "null"}), "1|||\n2|||\n3|||\n4|||"),
        // YAML's `missing: null`.
        (json!({"missing": null}), "1|||\n2|||\n3|||\n4|||"),
    ] {
        let table = format!("{schema}.t");
        shared().psql(&format!(
            "DROP TABLE IF EXISTS {table}; DROP TABLE IF EXISTS {schema}.hermod_tokens; \
             CREATE TABLE {table} (id int PRIMARY KEY, n int DEFAULT 5, note text, state text DEFAULT 'new'); \
             INSERT INTO {table} VALUES (4, 7, 'other', 'new')"
        ));
        let mut overrides = missing.clone();
        overrides["columns"] = columns(&["id", "n", "note", "state"]);
        let mut sink = open(&config(shared(), &table, overrides)).await;
        let messages = [
            r#"{"id": 1, "note": "note"}"#,
            r#"{"id": 2}"#,
            r#"{"id": 3, "n": null}"#,
            r#"{"id": 4}"#,
            r#"{"id": 1}"#,
        ];
        let messages = messages.map(|payload| message("x", payload));
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(1, messages)).await),
            "wwwww"
        );
        let actual = shared().psql(&format!("SELECT * FROM {table} ORDER BY id"));
        assert_eq!(actual, expected, "{missing}");
    }
}

#[test]
fn new_sinks_use_defaults_for_missing_fields_and_existing_sinks_write_null() {
    let schema = hermod_connectors::sink("postgres").unwrap().schema();
    let mut new_sink = json!({"type": "postgres", "config": {"table": "t"}});
    let stored: PostgresOptions = serde_json::from_value(new_sink["config"].clone()).unwrap();
    assert_eq!(stored.missing, PostgresMissing::Null);
    apply_new_defaults(new_sink.as_object_mut().unwrap(), &schema, None);
    let new_sink: PostgresOptions = serde_json::from_value(new_sink["config"].clone()).unwrap();
    assert_eq!(new_sink.missing, PostgresMissing::Default);
}

#[tokio::test]
async fn update_can_omit_not_null_column() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE DOMAIN {schema}.word AS text NOT NULL CHECK (VALUE <> ''); \
         CREATE TABLE {table} (id int PRIMARY KEY, name text NOT NULL, word {schema}.word, price int); \
         INSERT INTO {table} VALUES (1, 'one', 'w', 1)"
    ));
    let overrides = json!({"columns": columns(&["id", "name", "word", "price"])});
    let mut sink = open(&config(shared(), &table, overrides)).await;
    let messages = [
        r#"{"id": 1, "price": 2}"#,
        r#"{"id": 2, "price": 2}"#,
        r#"{"id": 1, "price": 3}"#,
    ];
    let messages = messages.map(|payload| message("x", payload).with_operation(Operation::Update));
    // The second message has no existing row to update and no `name` to insert one.
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages.clone())).await),
        "wxr"
    );
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, messages.into_iter().skip(2))).await),
        "w"
    );
    assert_eq!(
        shared().psql(&format!("SELECT * FROM {table}")),
        "1|one|w|3"
    );
}

#[tokio::test]
async fn inserts_apply_defaults_in_log_order() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (no serial, item text, at timestamptz DEFAULT '2000-01-01', n int DEFAULT 5)"
    ));
    let overrides = json!({"operation_mode": "insert", "columns": columns(&["item", "at", "n"])});
    let mut sink = open(&config(shared(), &table, overrides)).await;
    let messages = [
        r#"{"item": "a", "at": 0, "n": 1}"#,
        r#"{"item": "b"}"#,
        r#"{"item": "c", "at": null, "n": 2}"#,
        r#"{"item": "d", "n": 3}"#,
    ];
    let messages = messages.map(|payload| message("x", payload));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "wwww"
    );
    assert_eq!(
        shared().psql(&format!(
            "SELECT no, item, date(at), n FROM {table} ORDER BY no"
        )),
        "1|a|1970-01-01|1\n2|b|2000-01-01|5\n3|c||2\n4|d|2000-01-01|3"
    );
}

/// Generates pseudorandom messages with a few keys, fields that are set, null or missing, and
/// occasional deletes.
fn random_messages(state: &mut u32, count: usize) -> Vec<Message> {
    let mut next_below = |limit: u32| {
        // Linear congruential generator from Numerical Recipes.
        *state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (*state >> 8) % limit
    };
    let mut next_message = || {
        // `1.0` and `1` are the same key.
        let key = ["1", "\"1.0\"", "2", "3"][next_below(4) as usize];
        let mut payload = format!("{{\"id\": {key}");
        for (name, value) in [
            ("n", "7"),
            ("note", "\"x\""),
            ("list", "\"{1,2}\""),
            ("doc", "{\"a\": [1]}"),
        ] {
            match next_below(5) {
                0 => payload += &format!(", \"{name}\": null"),
                1 | 2 => payload += &format!(", \"{name}\": {value}"),
                _ => {}
            }
        }
        let message = message("x", &(payload + "}"));
        match next_below(6) {
            0 => message.with_operation(Operation::Delete),
            1 => message.with_operation(Operation::Update),
            _ => message,
        }
    };
    (0..count).map(|_| next_message()).collect()
}

#[tokio::test]
async fn batch_has_same_result_as_writing_messages_individually() {
    let schema = create_schema();
    let mut sinks = Vec::new();
    for name in ["whole", "single"] {
        let table = format!("{schema}.{name}");
        shared().psql(&format!(
            "CREATE TABLE {table} (id int PRIMARY KEY, n int NOT NULL DEFAULT 5, note text DEFAULT 'd', list int[], doc jsonb)"
        ));
        let overrides = json!({"columns": columns(&["id", "n", "note", "list", "doc"])});
        let mut cx = context(1);
        cx.sink = name.into();
        sinks.push(
            open_as(&config(shared(), &table, overrides), cx)
                .await
                .unwrap(),
        );
    }
    let (mut state, mut seq) = (11, 1);
    for round in 0..40 {
        // A null in `n` would be rejected, and this test only compares written rows.
        let mut messages = random_messages(&mut state, 1 + round % 9);
        messages.retain(|message| {
            !String::from_utf8_lossy(&message.payload.bytes()).contains("\"n\": null")
        });
        let Some(count) = u64::try_from(messages.len())
            .ok()
            .filter(|count| *count > 0)
        else {
            continue;
        };
        let full_batch = batch(seq, messages.clone());
        assert!(!outcome_codes(&write(&mut sinks[0], &full_batch).await).contains(['x', 'r']));
        for (message_seq, message) in (seq..).zip(messages.clone()) {
            assert_eq!(
                outcome_codes(&write(&mut sinks[1], &batch(message_seq, [message])).await),
                "w"
            );
        }
        seq += count;
        let rows = |name| shared().psql(&format!("SELECT * FROM {schema}.{name} ORDER BY id"));
        assert_eq!(rows("whole"), rows("single"), "round {round}: {messages:?}");
    }
}

#[tokio::test]
async fn converts_epoch_numbers_to_timestamps() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (id int PRIMARY KEY, tz timestamptz, ts timestamp, day date)"
    ));
    let overrides = json!({"columns": columns(&["id", "tz", "ts", "day"])});
    let mut sink = open(&config(shared(), &table, overrides)).await;
    let numbers = [
        "1709200800",
        "1709200800123",
        "1709200800123456",
        "1709200800123456789",
        "-1",
        "-99999999999",
        "0",
        "\"1709200800.5\"",
    ];
    let messages = numbers.iter().enumerate().map(|(id, time)| {
        message(
            "x",
            &format!(r#"{{"id": {id}, "tz": {time}, "ts": {time}, "day": {time}}}"#),
        )
    });
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "wwwwwwww"
    );
    let actual = shared().psql(&format!(
        "SET TimeZone = 'UTC'; SELECT tz, ts, day FROM {table} ORDER BY id"
    ));
    assert_eq!(
        actual,
        "2024-02-29 10:00:00+00|2024-02-29 10:00:00|2024-02-29\n\
         2024-02-29 10:00:00.123+00|2024-02-29 10:00:00.123|2024-02-29\n\
         2024-02-29 10:00:00.123456+00|2024-02-29 10:00:00.123456|2024-02-29\n\
         2024-02-29 10:00:00.123456+00|2024-02-29 10:00:00.123456|2024-02-29\n\
         1969-12-31 23:59:59+00|1969-12-31 23:59:59|1969-12-31\n\
         1200-02-15 14:13:21+00 BC|1200-02-15 14:13:21 BC|1200-02-15 BC\n\
         1970-01-01 00:00:00+00|1970-01-01 00:00:00|1970-01-01\n\
         2024-02-29 10:00:00.5+00|2024-02-29 10:00:00.5|2024-02-29"
    );
}

#[tokio::test]
async fn converts_json_arrays_and_rejects_fractional_integers() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (id bigint PRIMARY KEY, tags text[], grid int[], facts jsonb[], days date[])"
    ));
    let overrides = json!({"columns": columns(&["id", "tags", "grid", "facts", "days"])});
    let mut sink = open(&config(shared(), &table, overrides)).await;
    let rows = [
        r#"{"id": 1.0, "tags": ["a,b", "\"\\", null, "NULL", "\t\n"], "grid": [[1, 2.0], [3, 4]], "facts": [{"a": [1]}, "x"], "days": ["2024-02-29", 0]}"#,
        r#"{"id": 2e0, "tags": [], "grid": [], "facts": [], "days": null}"#,
        r#"{"id": 3, "tags": "{p,q}", "grid": [[1], [2, 3]]}"#,
        r#"{"id": 4.5, "tags": []}"#,
    ];
    let messages = rows.iter().map(|row| message("x", row));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "wwxr"
    );
    let actual = shared().psql(&format!(
        "SELECT id, tags = ARRAY['a,b', E'\"\\\\', NULL, 'NULL', E'\\t\\n'], grid, facts[1]->'a', facts[2], days FROM {table} \
         ORDER BY id"
    ));
    assert_eq!(
        actual,
        "1|t|{{1,2},{3,4}}|[1]|\"x\"|{2024-02-29,1970-01-01}\n2|f|{}|||"
    );
    let last = batch(4, [message("x", rows[3])]);
    assert_eq!(outcome_codes(&write(&mut sink, &last).await), "x");
}

#[tokio::test]
async fn binary_source_columns_are_written_as_bytes() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (id bytea PRIMARY KEY, raw bytea, list bytea[], spelled text, word bytea)"
    ));
    let column = |name: &'static str, kind, list| {
        let mut column = Column::new(name, kind);
        column.list = list;
        column
    };
    let row_schema = RowSchema::new(vec![
        column("id", ColumnKind::Bytes, false),
        column("raw", ColumnKind::Bytes, false),
        column("list", ColumnKind::Bytes, true),
        column("word", ColumnKind::Text, false),
    ]);
    let row = |operation, payload: &str| {
        message("x", payload)
            .with_operation(operation)
            .with_row(RowMetadata::new(row_schema.clone()))
    };
    let mut mapped = columns(&["id", "raw", "list", "word"]);
    mapped[1]["source_field"] = "/raw".into();
    let as_text = json!({"source_field": "raw", "target_column": "spelled"});
    mapped.as_array_mut().unwrap().push(as_text);
    let mut sink = open(&config(shared(), &table, json!({"columns": mapped}))).await;
    let messages = [
        row(
            Operation::Create,
            r#"{"id": "AP8=", "raw": "w6k=", "list": ["AQ==", null], "word": "AQ=="}"#,
        ),
        row(Operation::Create, r#"{"id": "AA==", "raw": null}"#),
        row(Operation::Delete, r#"{"id": "AA=="}"#),
        // Not a CDC row, so the string is not base64-decoded.
        message("x", r#"{"id": "AP8=", "raw": "AP8="}"#),
        row(Operation::Create, r#"{"id": "AQ==", "raw": "no base64"}"#),
    ];
    let outcomes = write(&mut sink, &batch(1, messages)).await;
    assert_eq!(outcome_codes(&outcomes), "wwwwx");
    let reason = format!("{:?}", outcomes[4]);
    assert!(
        reason.contains("`raw`") && reason.contains("not valid base64"),
        "{reason}"
    );
    let rows = shared().psql(&format!("SELECT * FROM {table} ORDER BY id"));
    let expected = [
        r#"\x00ff|\xc3a9|{"\\x01",NULL}|é|\x41513d3d"#,
        r"\x4150383d|\x4150383d||AP8=|",
    ];
    assert_eq!(rows, expected.join("\n"));
}

#[tokio::test]
async fn i4_changes_apply_in_order_to_keys_that_only_the_server_finds_equal() {
    let table = format!("{}.t", create_schema());
    shared().psql(&format!(
        "CREATE TABLE {table} (day date PRIMARY KEY, a int, b int)"
    ));
    let mut sink = open(&config(
        shared(),
        &table,
        json!({"columns": columns(&["day", "a", "b"])}),
    ))
    .await;

    let messages = [
        message("x", r#"{"day": "2026-01-01T09:00", "a": 1, "b": 1}"#),
        message("x", r#"{"day": "2026-01-01T08:00"}"#).with_operation(Operation::Delete),
        message("x", r#"{"day": "2026-01-02T09:00", "a": 1, "b": 1}"#),
        message("x", r#"{"day": "2026-01-02T08:00", "a": 2}"#),
        message("x", r#"{"day": "2026-01-02T07:00", "b": 3}"#),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "wwwww"
    );
    assert_eq!(shared().psql(&format!("TABLE {table}")), "2026-01-02|2|3");
}

#[tokio::test]
async fn offset_stays_next_to_a_table_that_is_later_in_the_search_path() {
    let first = create_schema();
    let second = create_schema();
    shared().psql(&format!(
        "CREATE ROLE {first}_user LOGIN SUPERUSER; ALTER ROLE {first}_user SET search_path = {first}, {second}; \
         CREATE TABLE {second}.t (id varchar(1) PRIMARY KEY, data json)"
    ));
    let url = shared()
        .url()
        .replace("postgres@", &format!("{first}_user@"));
    let mut sink = open(&json!({"connection_string": url, "table": "t"})).await;

    // A column that is widened takes longer values without a restart.
    shared().psql(&format!("ALTER TABLE {second}.t ALTER id TYPE text"));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, [message("long", " {}")])).await),
        "w"
    );
    assert_eq!(super::rows(&format!("{second}.t")), "long= {}");
    assert_eq!(super::committed_offsets(&second), "n1/1|1|1");
}

#[tokio::test]
async fn key_comes_from_the_before_image_and_a_change_without_one_is_rejected() {
    let table = format!("{}.t", create_schema());
    let mut sink = open(&config(
        shared(),
        &table,
        json!({"columns": columns(&["id", "note"])}),
    ))
    .await;

    let mut delete = super::delete("x");
    delete.before = Some(r#"{"id": 1}"#.into());
    let messages = [
        message("x", r#"{"id": 1}"#),
        message("x", r#"{"id": 2}"#),
        delete,
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "www"
    );

    for operation in [Operation::Update, Operation::Delete] {
        let keyless = message("x", r#"{"note": "a"}"#).with_operation(operation);
        let outcomes = format!("{:?}", write(&mut sink, &batch(4, [keyless])).await);
        assert!(
            outcomes.contains("no value for key column `id`"),
            "{outcomes}"
        );
    }
    assert_eq!(shared().psql(&format!("TABLE {table}")), "2|");
}
