use std::collections::BTreeMap;

use hermod_sdk::{ColumnKind, Message};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

fn record(fields: &Value) -> Message {
    Message::new("id", fields.to_string().into_bytes())
}

fn infer(delimiter: Option<u8>, records: &[Value], options: &InferenceOptions) -> InferredTable {
    let mut profile = TableProfile::new(vec!["NULL".to_owned()], BTreeMap::new());
    profile.delimiter = delimiter;
    for fields in records {
        profile.add(&record(fields)).unwrap();
    }
    profile.finish(options).unwrap()
}

fn convert(table: &InferredTable, fields: &Value) -> Value {
    let mut message = record(fields);
    table.convert(&mut message);
    assert_eq!(message.unreadable(), None, "{fields}");
    message.payload.value().unwrap().clone()
}

/// Returns the type and the values of a column whose cells are separated by `|`.
fn column(delimiter: u8, cells: &str, options: &InferenceOptions) -> String {
    let records: Vec<_> = cells.split('|').map(|cell| json!({"a": cell})).collect();
    let table = infer(Some(delimiter), &records, options);
    let values: Vec<_> = records
        .iter()
        .map(|fields| convert(&table, fields)["a"].to_string().replace('"', ""))
        .collect();
    format!("{:?} {}", table.schema.columns()[0].kind, values.join("|"))
}

#[test]
fn column_gets_the_type_that_all_its_values_have() {
    for (delimiter, cells, expected) in [
        (b',', "1| -2 ||NULL", "Integer 1|-2|null|null"),
        (b',', "1|9.50|.5", "Decimal 1|9.50|0.5"),
        (b',', "1,234|1,234.50", "Decimal 1234|1234.50"),
        (b',', "1.234", "Decimal 1.234"),
        (b';', "1.234|1 234,5", "Decimal 1234|1234.5"),
        (b',', "TRUE|false", "Boolean true|false"),
        (b',', "1/2/2026|1/13/2026", "Date 2026-01-02|2026-01-13"),
        (b',', "1/2/2026|13/1/2026", "Date 2026-02-01|2026-01-13"),
        (b';', "01.02.2026|3 Oct 2026", "Date 2026-02-01|2026-10-03"),
        (
            b',',
            "2026-01-02|2026-01-02 12:05 AM",
            "DateTime 2026-01-02T00:00:00|2026-01-02T00:05:00",
        ),
        (
            b',',
            "2026-01-02T10:00:00+02:00",
            "Instant 2026-01-02T08:00:00Z",
        ),
        (
            b',',
            "2024-02-29 1:00:00.50 PM +00|2000-02-29T10:00Z",
            "Instant 2024-02-29T13:00:00.5Z|2000-02-29T10:00:00Z",
        ),
        (b',', "1.5E3|−2e-1", "Decimal 1.5e+3|-2e-1"),
    ] {
        assert_eq!(
            column(delimiter, cells, &InferenceOptions::default()),
            expected
        );
    }
}

#[test]
fn i12_codes_and_mixed_or_ambiguous_columns_stay_as_written() {
    for cells in [
        "120|007",
        "+4917012",
        "12E3",
        "555 123 456",
        "192.168.100.200",
        "12345678901234567890",
        "1.50|n/a",
        "1,234",
        "1,234|1.234",
        "1/2/2026",
        "13/1/2026|1/13/2026",
        "2026-02-30",
        "1900-02-29",
        "2026-04-31",
        "0000-01-01",
        "2026-01-02T10:00:00.123456789",
        "2026-01-02T10:00:00|2026-01-02T10:00:00Z",
    ] {
        let found = column(b',', cells, &InferenceOptions::default());
        assert_eq!(found, format!("Text {cells}"));
    }
}

#[test]
fn options_resolve_an_ambiguity_that_a_warning_names() {
    let records = [json!({"a": "1.234", "b": "1/2/2026"})];
    let mut options = InferenceOptions::default();
    let warnings = infer(Some(b';'), &records, &options).warnings;
    assert!(warnings[0].to_string().contains("decimal_comma"));
    assert!(warnings[1].to_string().contains("date_order"));

    options.decimal_comma = Some(true);
    options.date_order = Some(DateOrder::DayFirst);
    let table = infer(Some(b';'), &records, &options);
    assert_eq!(
        convert(&table, &records[0]),
        json!({"a": 1234, "b": "2026-02-01"})
    );
}

#[test]
fn i12_float_is_chosen_only_if_it_keeps_every_digit() {
    let options = InferenceOptions {
        float_decimals: true,
        ..InferenceOptions::default()
    };
    assert_eq!(column(b',', "9.50", &options), "Float 9.50");
    assert!(column(b',', "9.50|9007199254740993", &options).starts_with("Decimal"));
}

#[test]
fn warning_names_the_record_that_keeps_numbers_text() {
    let records = ["1", "n/a", "3"].map(|cell| json!({"a": cell}));
    let table = infer(Some(b','), &records, &InferenceOptions::default());
    assert!(table.warnings[0].to_string().contains("record 2"));
}

#[test]
fn json_values_keep_their_types() {
    let records = [
        json!({"$serde_json::private::Number": "5"}),
        json!({"a": "1", "b": 1}),
        json!({"c": [1]}),
    ];
    let table = infer(None, &records, &InferenceOptions::default());
    let kinds: Vec<_> = table
        .schema
        .columns()
        .iter()
        .map(|column| column.kind)
        .collect();
    assert_eq!(
        kinds,
        [ColumnKind::Text, ColumnKind::Integer, ColumnKind::Json]
    );
}

#[test]
fn row_does_not_depend_on_how_its_record_is_spelled() {
    let table = infer(
        None,
        &[json!({"day": "2026-01-02", "n": 1.5, "list": [], "note": "a"})],
        &InferenceOptions::default(),
    );
    let deep = format!(r#"{{"list":{}{}}}"#, "[".repeat(127), "]".repeat(127));
    for (text, row) in [
        (
            r#" {"list": [1, "\u0041"], "n": "x", "d\u0061y": "2026\/1\/2", "n": 1E1}"#,
            Some(r#"{"day":"2026-01-02","n":1e+1,"list":[1,"A"],"note":null}"#),
        ),
        (
            "\u{feff}{\"note\":\"\\u00e4\\\"\"}",
            Some(r#"{"day":null,"n":null,"list":null,"note":"ä\""}"#),
        ),
        (r#"{"note":"\ud800"}"#, None),
        (r#"{"note":"a""#, None),
        (&deep, None),
    ] {
        let mut message = Message::new("id", text.as_bytes().to_vec());
        table.convert(&mut message);
        assert_eq!(message.unreadable().is_none(), row.is_some(), "{text}");
        assert_eq!(message.payload.bytes(), row.unwrap_or(text));
    }
}

#[test]
fn i12_later_record_that_does_not_fit_is_rejected_unchanged() {
    let table = infer(
        Some(b','),
        &[json!({"a": "1"})],
        &InferenceOptions::default(),
    );
    for fields in [
        json!({"a": "007"}),
        json!({"a": "1.5"}),
        json!({"a": "1,000"}),
        json!({"b": "1"}),
    ] {
        let mut message = record(&fields);
        table.convert(&mut message);
        assert!(message.unreadable().is_some(), "{fields}");
        assert_eq!(message.payload.value().unwrap(), &fields);
    }
}

#[test]
fn i12_rejected_record_has_its_other_values_converted_for_a_replay() {
    let table = infer(
        Some(b';'),
        &[json!({"day": "13.02.2024", "count": "1", "price": "1.234,56", "note": "a"})],
        &InferenceOptions::default(),
    );
    let mut message =
        record(&json!({"day": "01.02.2024", "count": "x", "price": "1.500", "note": "NULL"}));

    table.convert(&mut message);

    assert!(message.unreadable().is_some());
    assert_eq!(
        message.payload.value().unwrap(),
        &json!({"day": "2024-02-01", "count": "x", "price": 1500, "note": null})
    );
}

proptest! {
    #[test]
    fn every_inspected_value_fits_its_column(cells in "[0-9]{0,4}([-.,:/ eT|’][0-9]{0,4}){0,5}") {
        for delimiter in *b",;" {
            column(delimiter, &cells, &InferenceOptions::default());
        }
    }
}

/// Returns the values of a column whose type is set, with `!` for each rejected one, or the error.
fn assigned_column(assigned: FileColumnType, cells: &str) -> String {
    let mut messages: Vec<_> = cells
        .split('|')
        .map(|cell| record(&json!({"a": cell})))
        .collect();
    let mut profile = TableProfile::new(Vec::new(), BTreeMap::from([("a".to_owned(), assigned)]));
    profile.delimiter = Some(b',');
    for message in &messages {
        profile.add(message).unwrap();
    }
    let table = match profile.finish(&InferenceOptions::default()) {
        Ok(table) => table,
        Err(error) => return error.report(),
    };

    let mut values = Vec::new();
    for message in &mut messages {
        table.convert(message);
        values.push(match message.unreadable() {
            Some(_) => "!".to_owned(),
            None => excerpt(&message.payload.value().unwrap()["a"]),
        });
    }
    values.join("|")
}

#[test]
fn i12_value_that_lacks_the_assigned_type_is_rejected_and_never_changed() {
    use FileColumnType::{Boolean, Date, DateTime, Decimal, Float, Instant, Integer, Text};

    for (assigned, cells, expected) in [
        (Integer, "1|007|2.5|n/a|", "1|!|!|!|null"),
        (Integer, "1|1.234", "1|!"),
        (Decimal, "1|x|1,234.567", "1|!|1234.567"),
        (Float, "0.5|0.12345678901234567890123", "0.5|!"),
        (Text, "1.10|2", "1.10|2"),
        (Boolean, "Yes|0|2", "true|false|!"),
        (Date, "13/1/2026|x|2026-01-02 10:00", "2026-01-13|!|!"),
        (
            DateTime,
            "2026-01-02|2026-01-02T10:00Z",
            "2026-01-02T00:00:00|!",
        ),
        (Instant, "2026-01-02 10:00", "!"),
    ] {
        assert_eq!(assigned_column(assigned, cells), expected, "{cells}");
    }
}

#[test]
fn i12_assigned_type_does_not_settle_an_ambiguous_notation() {
    for (assigned, cells, option) in [
        (FileColumnType::Date, "1/2/2026", "date_order"),
        (FileColumnType::Date, "13/1/2026|1/13/2026", "date_order"),
        (FileColumnType::Integer, "1,234", "decimal_comma"),
        (FileColumnType::Decimal, "1.5|2,5|1,234", "decimal_comma"),
    ] {
        assert!(assigned_column(assigned, cells).contains(option), "{cells}");
    }
}
